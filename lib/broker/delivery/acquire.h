/* Reads a queue's next records and locks them for a fetch. For the partition's shard. */
#ifndef CNK_DELIVERY_ACQUIRE_H
#define CNK_DELIVERY_ACQUIRE_H

#include "broker/delivery/call.h"

/* Fills the part's answer with records that are in memory, and starts a read of the next ones if it has room left. */
void cnk_delivery_acquire(cnk_delivery_part *part);

/* About how many bytes the queue could deliver, up to `most`. */
uint32_t cnk_delivery_bytes_available(const cnk_share_queue *q, uint32_t most);

#endif
