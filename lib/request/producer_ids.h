/* Durable blocks of producer ids. */
#ifndef CNK_REQUEST_PRODUCER_IDS_H
#define CNK_REQUEST_PRODUCER_IDS_H

#include "shard/shard.h"

/* Proposes a block; 0: `wait` runs when it is committed */
int cnk_producer_block(cnk_broker *broker, cnk_wait *wait, int64_t *ret_from);
/* Called in each round of a cluster. Asks for the next block once the present one is half used. */
void cnk_producer_ids_round(cnk_shard *shard);
void cnk_producers_stop(cnk_shard *shard);

#endif
