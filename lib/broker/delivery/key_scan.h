/* Reads an ordered queue's records into plain blocks, and their keys into its index (J20 to J25). For the partition's shard. */
#ifndef CNK_DELIVERY_KEY_SCAN_H
#define CNK_DELIVERY_KEY_SCAN_H

#include "broker/delivery/queue.h"

/* Returns a plain block that tells about the offset. It lasts until the next read. If none is kept and no read is under way, it
 * starts one. NULL: a read is under way, or has failed. */
const cnk_plain *cnk_delivery_scan_block(cnk_share_queue *q, int64_t offset, uint64_t tenant);

/* Extends the index until it has so many free heads, and reaches `until` and all locks. It ends earlier at a limit, at a read
 * that takes time, and after a few reads, so that the shard's other work goes on. Returns 0 or ENOMEM. */
int cnk_delivery_scan(cnk_share_queue *q, int64_t heads, int64_t until, uint64_t tenant);

#endif
