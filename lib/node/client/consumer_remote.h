/* A consumer's partitions that other nodes lead. The consumer's shard, without its mutex. */
#ifndef CNK_CLIENT_CONSUMER_REMOTE_H
#define CNK_CLIENT_CONSUMER_REMOTE_H

#include "node/client/consumer.h"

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

#endif
