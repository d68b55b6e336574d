/* The first steps of a producer's start, commit and abort. Its shard's thread. */
#ifndef CNK_CLIENT_PRODUCER_TXN_H
#define CNK_CLIENT_PRODUCER_TXN_H

#include "node/client/producer.h"

void cnk_client_producer_start(chronik_producer *p);
void cnk_client_producer_commit(chronik_producer *p);
void cnk_client_producer_abort(chronik_producer *p);

#endif
