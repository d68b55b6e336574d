/* The functions that a consumer's files share. consumer.h has its state. */
#ifndef CNK_CLIENT_CONSUMER_PARTS_H
#define CNK_CLIENT_CONSUMER_PARTS_H

#include "node/client/call.h"
#include "node/client/consumer.h"

/* consumer_commit.c: a consumer's commits. */
/* Makes the zeroed `to` a commit of the records that the program has taken. Each partition is a topic of the request, and
 * a row of the call. With the consumer's mutex. Returns 0 or ENOMEM. */
int cnk_client_commit_fill(chronik_consumer *c, client_call *call, cnk_group_request *to);
/* Takes the offsets of deleted topics out of a filled request. They would replace those of a new topic with the same
 * name. The shard's thread. */
void cnk_client_commit_drop_deleted(client_call *call, cnk_group_request *request);

/* consumer_member.c: a consumer's membership in its group. Its shard's thread. */
bool cnk_client_member_prepare(chronik_consumer *c,
                               client_call *call); /* false: the poll waits, or has been answered */
/* Notes the event that tells the program of its partitions. It takes the mutex. */
void cnk_client_member_standing_set(chronik_consumer *c, enum member_standing standing);
/* Begins the heartbeats of a member that comes from another server. It ignores any other. */
void cnk_client_member_resume(chronik_consumer *c);
void cnk_client_member_tick(chronik_consumer *c, uint64_t now);
uint64_t cnk_client_member_due(const chronik_consumer *c); /* UINT64_MAX: nothing is */
void cnk_client_member_end(chronik_consumer *c);           /* leaves the group; what is under way comes home later */
bool cnk_client_member_asks(const chronik_consumer *c);    /* something is under way */
void cnk_client_member_cancel(chronik_consumer *c);        /* all of that */
void cnk_client_member_commits_done(chronik_consumer *c);  /* no commit is under way */

/* consumer_poll.c: a consumer's poll. */
void cnk_client_poll_go_on(client_call *call);
void cnk_client_poll_cancel(client_call *call);
void cnk_client_poll_hurry(chronik_consumer *c); /* what it waits for may have changed */
/* The poll's event: its partitions are those that the consumer has, with their positions. */
void cnk_client_poll_tell(client_call *call, int type, int error);
void cnk_client_poll_fail(client_call *call, int error, const char *text);
void cnk_client_consumer_timer(void *consumer);
void cnk_client_consumer_schedule(chronik_consumer *c);
void cnk_client_poll_unpark(chronik_consumer *c); /* what it waited for is there */
/* Ends the time of the poll under way, if the consumer is interrupted. */
void cnk_client_poll_heed_interrupt(chronik_consumer *c);

/* consumer_remote.c: a consumer's partitions that other nodes lead. The consumer's shard, without its mutex. */
/* Follows seeks, pauses, assignments and leaders, and starts fetches. Afterwards `slot->remote` is set for the partitions
 * that the poll must not fetch itself. Returns 0 or ENOMEM. */
int cnk_client_remote_update(chronik_consumer *c);
bool cnk_client_remote_ready(const chronik_consumer *c); /* an answer or an error waits */
/* Puts the oldest answer or error into call->u.fetch.part, and returns its partition. Records are lent to the call.
 * Only directly after cnk_client_remote_update, if one is ready. */
client_slot *cnk_client_remote_take(chronik_consumer *c, client_call *call);
/* Between polls: gives answers back if other fetches lack memory. */
void cnk_client_remote_tick(chronik_consumer *c);
uint64_t cnk_client_remote_due(const chronik_consumer *c); /* the time of the next tick; UINT64_MAX: none */
void cnk_client_remote_end(chronik_consumer *c);           /* the consumer is detached */

/* consumer_txn.c: a consumer whose offsets a producer commits. Any thread, unless noted. */
/* Returns false if the consumer has a producer already. */
bool cnk_client_consumer_bind(chronik_consumer *c, const struct chronik_producer *producer);
void cnk_client_consumer_unbind(chronik_consumer *c);
/* Fills `offsets` and `revoked` of a producer's commit. Returns 0 or ENOMEM. */
int cnk_client_consumer_txn_offsets(chronik_consumer *c, client_call *call);
/* Moves the consumer back to its group's offsets, if it still has this producer. The shard's thread. */
void cnk_client_consumer_rewind(chronik_consumer *c, const struct chronik_producer *producer);

#endif
