/* The reasons of a queue's ARCHIVING records, until their dead letters are written (J10). They are in memory only.
 *
 * A reason is never replaced, and is freed only after its letter's batch. So the job that builds the batch borrows it.
 *
 * Owner: the queue's shard. */
#ifndef CNK_DELIVERY_REASONS_H
#define CNK_DELIVERY_REASONS_H

#include "broker/delivery/queue.h"

/* Keeps the reason of an applied acknowledgement, if that has given its record up and there is memory. */
void cnk_delivery_reason_keep(cnk_share_queue *q, const cnk_share_ack *ack);
/* Returns the record's reason. p NULL: it has none. */
cnk_text cnk_delivery_reason_find(const cnk_share_queue *q, int64_t offset);
/* Frees the record's reason, if it has one. */
void cnk_delivery_reason_forget(cnk_share_queue *q, int64_t offset);
/* Frees all reasons of the queue. */
void cnk_delivery_reasons_free(cnk_share_queue *q);

#endif
