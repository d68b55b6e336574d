/* Makes and drops a shard's queues of share groups, and passes events to them. For the shard's thread. */
#ifndef CNK_DELIVERY_QUEUES_H
#define CNK_DELIVERY_QUEUES_H

#include "broker/shard/shard.h"

struct cnk_share_queue;

/* Makes shard->delivery, which cnk_free frees. Returns 0 or ENOMEM. */
int cnk_delivery_open(cnk_shard *shard);
/* Fills in the module's figures. Any thread. */
void cnk_delivery_stats(const cnk_shard *shard, cnk_shard_stats *ret_stats);

/* Makes the group's queue in a partition that this node leads. Returns 0, ENOMEM, or EAGAIN at the limit on memory. */
int cnk_delivery_queue_new(cnk_partition *p, cnk_text group, uint64_t tenant, struct cnk_share_queue **ret_queue);

/* Wakes the fetches that wait in a partition's queues, when it has new records or a majority has confirmed its
 * leader. */
void cnk_delivery_moved(const cnk_partition *p);
/* Lets the shard's queues read their groups' options at once. The locks of a queue that gets an order must be stored (J27). */
void cnk_delivery_options_changed(cnk_shard *shard);
/* Drops the queues of a partition that is gone, or that this node has ceased to lead. */
void cnk_delivery_resign(cnk_partition *p);
/* Drops all queues of a shard that stops. */
void cnk_delivery_stop(cnk_shard *shard);
/* Lets go of the shard's cached blocks, and frees those without a reference. */
void cnk_delivery_close(cnk_shard *shard);

#endif
