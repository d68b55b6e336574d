/* Says why a queue holds records back or loses them: in the log, in the list of problems, and in the group's description. For the shard's thread. */
#ifndef CNK_DELIVERY_TROUBLE_H
#define CNK_DELIVERY_TROUBLE_H

#include "broker/delivery/queue.h"

/* Logs the queue's news. Returns the time at which more is due, or 0. */
int64_t cnk_delivery_trouble_log(cnk_share_queue *q);
/* Lists a blocked queue, and stopped keys, as problems. Returns the time at which to call it again, or 0. */
int64_t cnk_delivery_trouble_raise(cnk_share_queue *q);
/* Logs and remembers that the group has got no queue, for lack of memory. */
void cnk_delivery_trouble_refused(cnk_shard *shard, cnk_text group);

/* Gives sentences from cnk_malloc, or nothing if all is well. `q` is NULL if the group has no queue in the partition.
 * Returns 0 or ENOMEM. */
int cnk_delivery_trouble_describe(cnk_shard *shard, cnk_text group, const cnk_share_queue *q, cnk_text *ret_text);
/* Whether only a fetch is missing for a delivery; see cnk_share_counts. `q` is as above. */
bool cnk_delivery_trouble_is_unfetched(cnk_shard *shard, cnk_text group, const cnk_share_queue *q);

#endif
