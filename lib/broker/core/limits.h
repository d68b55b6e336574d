/* The limits that retention would follow after a change of a topic's options. For the shard's thread. */
#ifndef CNK_BROKER_LIMITS_H
#define CNK_BROKER_LIMITS_H

#include "broker/shard/context.h"

/* Returns the topic's settings if it had exactly these valid options, with the most careful defaults of all nodes. Only
 * the settings of retention and compaction hold. */
cnk_topic_settings cnk_broker_limits_with(cnk_shard *shard, const cnk_meta_topic *topic, cnk_meta_config *configs,
                                          size_t config_count);

#endif
