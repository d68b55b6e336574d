/* Writes a queue's ARCHIVING records to its group's dead-letter topic. For the partition's shard. */
#ifndef CNK_DELIVERY_DEAD_LETTERS_H
#define CNK_DELIVERY_DEAD_LETTERS_H

#include "broker/delivery/queue.h"

void cnk_delivery_letters_send(cnk_share_queue *q);   /* takes the next step, if one is due */
void cnk_delivery_letters_pin(cnk_share_queue *q);    /* keeps the lead until a batch's end is committed */
void cnk_delivery_letters_cancel(cnk_share_queue *q); /* the queue is dropped; steps under way end by themselves */
/* Whether the batch under way has the offset. Then its job will be finished. */
bool cnk_delivery_letters_have(const cnk_share_queue *q, int64_t offset);

#endif
