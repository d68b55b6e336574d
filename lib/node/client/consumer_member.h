/* A consumer's membership in its group. Its shard's thread. */
#ifndef CNK_CLIENT_CONSUMER_MEMBER_H
#define CNK_CLIENT_CONSUMER_MEMBER_H

#include "node/client/call.h"
#include "node/client/consumer.h"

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

#endif
