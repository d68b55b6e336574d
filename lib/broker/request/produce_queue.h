/* Produce on any node: each partition's queue on the caller's shard. For that shard's thread. */
#ifndef CNK_REQUEST_PRODUCE_QUEUE_H
#define CNK_REQUEST_PRODUCE_QUEUE_H

#include "broker/request/op_produce.h"
#include "broker/shard/shard.h"

#define CNK_PRODUCE_QUEUE_IDLE_MS 60000u /* an unused queue keeps its epoch for so long */

/* Takes a new part. cnk_produce_close follows, perhaps from inside. */
void cnk_produce_queue_add(cnk_produce_part *part);
/* Takes back a part that this node's replica has answered. Returns true if the queue keeps it for another try. */
bool cnk_produce_queue_take_back(cnk_produce_part *part);
/* Gives up a part whose operation has a stop code. Does nothing to a part that is with this node's replica. */
void cnk_produce_queue_give_up(cnk_produce_part *part);

/* Advances each queue that is due. The shard must have queues. */
void cnk_produce_queues_flush(cnk_shard *shard);
/* Wakes all queues, so that they notice the shard's stop. */
void cnk_produce_queues_stop(cnk_shard *shard);
/* Frees the shard's queues, if it has any. */
void cnk_produce_queues_free(cnk_shard *shard);

#endif
