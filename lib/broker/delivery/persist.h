/* Loads and stores a queue's window at its coordinator. For the partition's shard. */
#ifndef CNK_DELIVERY_PERSIST_H
#define CNK_DELIVERY_PERSIST_H

#include "broker/delivery/queue.h"

/* Starts the next call, if one is due and none is under way. It may drop the queue. */
void cnk_delivery_persist(cnk_share_queue *q);
/* When the queue next asks whether its state has been deleted or reset; or CNK_WINDOW_NEVER. */
int64_t cnk_delivery_check_ms(const cnk_share_queue *q);

#endif
