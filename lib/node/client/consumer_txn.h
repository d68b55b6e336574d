/* A consumer whose offsets a producer commits. Any thread, unless noted. */
#ifndef CNK_CLIENT_CONSUMER_TXN_H
#define CNK_CLIENT_CONSUMER_TXN_H

#include "node/client/consumer.h"

/* Returns false if the consumer has a producer already. */
bool cnk_client_consumer_bind(chronik_consumer *c, const struct chronik_producer *producer);
void cnk_client_consumer_unbind(chronik_consumer *c);
/* Fills `offsets` and `revoked` of a producer's commit. Returns 0 or ENOMEM. */
int cnk_client_consumer_txn_offsets(chronik_consumer *c, client_call *call);
/* Moves the consumer back to its group's offsets, if it still has this producer. The shard's thread. */
void cnk_client_consumer_rewind(chronik_consumer *c, const struct chronik_producer *producer);

#endif
