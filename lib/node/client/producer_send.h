/* A producer's sends. Its shard's thread. */
#ifndef CNK_CLIENT_PRODUCER_SEND_H
#define CNK_CLIENT_PRODUCER_SEND_H

#include "node/client/producer.h"

/* The first step of a call from cnk_client_keyed_admit. */
void cnk_client_producer_send(chronik_producer *p);
/* Returns the name of a topic that was deleted with records of the transaction, or NULL. It is valid until the transaction ends. */
const char *cnk_client_producer_deleted_topic(const chronik_producer *p);
/* Forgets the transaction's partitions. In the next epoch, their sequences begin at 0. No send is under way. */
void cnk_client_producer_sends_clear(chronik_producer *p);

#endif
