/* Reads a queue's next records and locks them for a fetch. For the partition's shard. */
#ifndef CNK_DELIVERY_ACQUIRE_H
#define CNK_DELIVERY_ACQUIRE_H

#include "broker/delivery/call.h"

/* Fills the part's answer with records that are in memory, and starts a read of the next ones if it has room left. */
void cnk_delivery_acquire(cnk_delivery_part *part);

/* About how many bytes the queue could deliver, up to `most`. */
uint32_t cnk_delivery_bytes_available(const cnk_share_queue *q, uint32_t most);

/* ---- what ordered queues share ---- */

/* Starts the queue's one read, with its isolation. `done` gets the queue in `arg`. Returns 0 or ENOMEM. */
int cnk_delivery_read_begin(cnk_share_queue *q, cnk_block asked);
/* Ends that read, deals with its error, and wakes the waiters. Returns whether the queue is in service, and the block is good. */
bool cnk_delivery_read_end(cnk_share_queue *q, const cnk_block *block);
/* Finishes the available offsets below the log's start. Returns 0 or ENOMEM. */
int cnk_delivery_skip_deleted(cnk_share_queue *q);
/* Whether the records have failed so often, or in such a way, that they come without others. */
bool cnk_delivery_is_suspect(const cnk_delivery_window *w, const cnk_window_span *s);
/* Adds a span, as it was before its lock, to the acquired ranges, which have room for it. */
void cnk_delivery_add_range(cnk_delivery_part *part, const cnk_window_span *s);

#endif
