/* See config_guards.h. */
#include "broker/admin/config_guards.h"

#include <string.h>

#include "broker/shard/publish.h"
#include "platform/base/edit_distance.h"
#include "platform/conf/kafka_rules.h"
#include "replication/meta/tiering.h"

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

static void warn(const void *arg, const char *text) {
    const cnk_config_change *c = arg;
    if (!c->admin->validate_only)
        cnk_shard_notice(&c->admin->home->broker->shards[0], CHRONIK_EINVALIDCONFIG, "%s", text);
}

int cnk_admin_check_config_guards(const cnk_config_change *c) {
    if (!c->item->broker) return 0;

    const cnk_conf_values values = {broker_value, is_changed, warn, c, cnk_meta_has_tiering(head_of(c), options_of(c))};
    chronik_error err = CHRONIK_ERROR_INIT;
    const int rc = cnk_conf_rules_check(&values, &err);
    return rc != 0 ? cnk_admin_refuse(c->item, rc, "%s", err.text) : 0;
}

int cnk_admin_refuse_unknown_option(cnk_admin_item *item, const char *name) {
    const size_t len = strlen(name);
    const char *nearest = NULL;
    size_t least = len / 3 + 2;

    for (size_t i = 0; len <= CNK_EDIT_DISTANCE_BYTES_MAX && i < cnk_topic_option_count(); i++) {
        const char *known = cnk_topic_option_at(i)->name;
        const size_t distance = cnk_edit_distance(name, known, least);
        if (distance < least) nearest = known, least = distance;
    }

    if (!nearest) return cnk_admin_refuse(item, CHRONIK_EINVALIDCONFIG, "Unknown topic config name: %s", name);
    return cnk_admin_refuse(item, CHRONIK_EINVALIDCONFIG, "Unknown topic config name: %s; did you mean %s?", name,
                            nearest);
}
