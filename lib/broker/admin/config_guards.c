/* See config_guards.h. */
#include "broker/admin/config_guards.h"

#include <string.h>

#include "broker/shard/publish.h"
#include "broker/shard/view.h"
#include "platform/base/ascii.h"
#include "platform/conf/kafka_rules.h"
#include "replication/meta/tiering.h"
#include "storage/tier/tier.h"

#define POLICY "cleanup.policy"
#define DEFAULT_POLICY "log.cleanup.policy"
#define REMOTE "remote.storage.enable"

static const cnk_meta_image *head_of(const cnk_config_change *c) {
    return cnk_meta_image_head(cnk_publisher_meta(c->admin->home->broker->publisher));
}

static const cnk_meta_options *options_of(const cnk_config_change *c) {
    return cnk_publisher_meta_options(c->admin->home->broker->publisher);
}

static const char *own_value(const cnk_config_change *c, const char *name) {
    for (size_t i = 0; i < c->count; i++)
        if (strcmp(c->configs[i].name, name) == 0) return c->configs[i].value;
    return NULL;
}

/* ---- brokers ----------------------------------------------------------------------------------------------------- */

/* This node's configuration stands in for that of the others. */
static const char *broker_value(const void *arg, const char *name) {
    const cnk_config_change *c = arg;
    const cnk_meta_options *options = options_of(c);
    const char *value = own_value(c, name);
    if (!value && c->node != CNK_META_ALL_BROKERS)
        value = cnk_meta_broker_config(head_of(c), CNK_META_ALL_BROKERS, name);
    return value || !options->broker_value ? value : options->broker_value(options->arg, name);
}

static bool is_changed(const void *arg, const char *name) {
    const cnk_config_change *c = arg;
    const char *before = cnk_meta_broker_config(head_of(c), c->node, name), *after = own_value(c, name);
    return before && after ? strcmp(before, after) != 0 : before != after;
}

/* ---- compaction and the object store ------------------------------------------------------------------------------ */

static bool compacts(const char *policy) { return policy && strstr(policy, "compact"); }

static bool has_replica(const cnk_meta_partition *partition, int32_t node) {
    for (size_t i = 0; i < partition->replica_count; i++)
        if (partition->replicas[i] == node) return true;
    return false;
}

/* Segments in the store are never compacted, so they would keep the values of deleted keys. Only a replica knows its segments.
 * For other partitions Kafka's rule holds: remote storage must be off. */
static int check_stored(const cnk_config_change *c, const cnk_meta_topic *topic, const char *remote) {
    const cnk_broker_options *o = &c->admin->home->broker->options;
    bool is_known = true;
    if (topic->settings.compact || !o->tier || head_of(c)->features[CNK_FEATURE_SEGMENTS] == 0) return 0;

    for (int32_t i = 0; i < topic->partition_count; i++) {
        is_known &= has_replica(&topic->partitions[i], o->node_id);
        if (cnk_tier_group_has_segments(o->tier, topic->partitions[i].stream))
            return cnk_admin_refuse(c->item, CHRONIK_EINVALIDCONFIG,
                                    "Topic %.60s has records in the object store, which are never compacted. Copy them "
                                    "to a new compacted topic.",
                                    topic->name);
    }

    if (is_known || !topic->settings.stored || (remote && strcasecmp(remote, "false") == 0)) return 0;
    return cnk_admin_refuse(
        c->item, CHRONIK_EINVALIDCONFIG,
        "Topic %.60s may have records in the object store, which are never compacted. If it has none, set " REMOTE
        "=false too.",
        topic->name);
}

static int check_default_policy(const cnk_config_change *c) {
    static const cnk_context all_rights = {0};
    if (!is_changed(c, DEFAULT_POLICY) || !compacts(broker_value(c, DEFAULT_POLICY))) return 0;

    const cnk_view view = cnk_shard_view_of(&c->admin->home->broker->shards[0], &all_rights);
    const cnk_meta_topic *topic;
    for (size_t it = 0; (topic = cnk_shard_view_next(&view, &it)) != NULL;)
        if (!cnk_meta_topic_config(topic, POLICY) && check_stored(c, topic, NULL) != 0) return c->item->error;
    return 0;
}

int cnk_admin_check_config_guards(const cnk_config_change *c) {
    if (c->item->broker) {
        const cnk_conf_values values = {broker_value, is_changed, c, cnk_meta_has_tiering(head_of(c), options_of(c))};
        chronik_error err = CHRONIK_ERROR_INIT;
        const int rc = cnk_conf_rules_check(&values, &err);
        return rc != 0 ? cnk_admin_refuse(c->item, rc, "%s", err.text) : check_default_policy(c);
    }

    /* A link's mirror must follow its source's policy, or retention would delete the newest value of a key. */
    if (c->item->group || c->item->subscription || c->admin->link) return 0;

    const char *policy = own_value(c, POLICY);
    if (!policy) policy = cnk_meta_broker_value(head_of(c), options_of(c), DEFAULT_POLICY);
    return compacts(policy) ? check_stored(c, c->item->topic, own_value(c, REMOTE)) : 0;
}
