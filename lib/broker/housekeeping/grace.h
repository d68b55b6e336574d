/* The check before any limit deletes: can the clock be trusted, and has the limit just become stricter? For the shard's thread. */
#ifndef CNK_HOUSEKEEPING_GRACE_H
#define CNK_HOUSEKEEPING_GRACE_H

#include "broker/shard/shard.h"
#include "replication/meta/limit.h"

/* Judges a limit of a partition, whose topic has these settings by limits.h. */
cnk_limit_verdict cnk_housekeeping_grace_of_partition(const cnk_partition *p, const cnk_meta_topic *topic,
                                                      const cnk_topic_settings *settings, cnk_limit which);
/* Judges a limit that belongs to no topic. `limit` is this node's option. */
cnk_limit_verdict cnk_housekeeping_grace_of_node(cnk_shard *shard, cnk_limit which, int64_t limit);
/* Judges only the clock, for a limit that somebody has asked to apply now. */
cnk_limit_verdict cnk_housekeeping_grace_waived(cnk_shard *shard, int64_t limit);

/* Returns whether the two versions of a topic differ in their holds on the limit. */
bool cnk_housekeeping_grace_differs(const cnk_meta_topic *old, const cnk_meta_topic *topic, cnk_limit which);
/* Exempts the shard's empty partitions from the holds of a changed topic. */
void cnk_housekeeping_grace_changed(cnk_shard *shard, const cnk_meta_topic *topic);

#endif
