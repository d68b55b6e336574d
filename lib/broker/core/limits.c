/* See limits.h. */
#include "broker/core/limits.h"

#include "broker/housekeeping/limits.h"
#include "broker/shard/publish.h"
#include "replication/meta/keeps.h"
#include "replication/meta/tiering.h"

cnk_topic_settings cnk_broker_limits_with(cnk_shard *shard, const cnk_meta_topic *topic, cnk_meta_config *configs,
                                          size_t config_count) {
    const cnk_meta_options *options = cnk_publisher_meta_options(shard->broker->publisher);
    const cnk_keeps keeps =
        cnk_keeps_in_force(shard->image, options->node_id, cnk_keeps_of_node(shard->image, options));
    cnk_meta_topic changed = {
        .name = topic->name, .expires = topic->expires, .configs = configs, .config_count = config_count};
    changed.settings = cnk_keeps_settings(shard->image, options->node_id, &keeps,
                                          cnk_meta_has_tiering(shard->image, options), &changed);
    return cnk_housekeeping_limits_agreed(shard, &changed);
}
