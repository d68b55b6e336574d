/* DescribeConfigs: the options of topics, of groups and of the node, and the source of each value.
 *
 * Any shard. Reads only an image and the broker's options. */
#include <stdlib.h>
#include <string.h>

#include "broker/shard/configs.h"
#include "broker/shard/publish.h"
#include "broker/shard/rights.h"
#include "broker/shard/standing.h"
#include "broker/shard/view.h"
#include "platform/base/assert.h"
#include "platform/base/json.h"
#include "replication/meta/extensions.h"
#include "replication/meta/group_config.h"
#include "replication/meta/letter_sources.h"
#include "replication/meta/schedule_topic.h"
#include "replication/meta/letter_owner.h"
#include "replication/meta/link_topic.h"
#include "replication/meta/view_topic.h"

#define MIN_INSYNC "min.insync.replicas"

static void broker_synonyms(const cnk_shard *shard, const cnk_meta_image *image, const char *name, cnk_config_row *row);
static const char *value_from(const cnk_shard *shard, const cnk_meta_image *image, const char *name, uint8_t source);
static const char *started_with(const cnk_shard *shard, const char *name, uint8_t source);
static const char *const *same_option(const char *name);
static void synonym_add(cnk_config_row *row, const char *name, const char *value, uint8_t source);
static const char *at_least_majority(const cnk_meta_topic *topic, const char *minimum);

static bool may_describe_sources(const cnk_context *context, const cnk_meta_topic *view) {
    const char *text = cnk_meta_topic_config(view, CNK_VIEW_TABLES);
    const cnk_json_value *tables = NULL;
    cnk_arena arena;
    cnk_arena_init(&arena, 4096, 0);

    bool may = text && cnk_json_tree(text, strlen(text), &arena, NULL, &tables) == 0;
    for (const cnk_json_value *table = may ? tables->first : NULL; table && may; table = table->next) {
        const cnk_json_value *topic = cnk_json_member(table, "topic");
        may = topic && cnk_shard_may_use(context, CNK_RIGHT_DESCRIBE, CNK_RESOURCE_TOPIC, topic->text);
    }

    cnk_arena_free(&arena);
    return may;
}

bool cnk_shard_hides_option(const cnk_context *context, const cnk_meta_topic *topic, const char *option) {
    if (!context || !context->asker || cnk_shard_standing(context->asker).super) return false;

    const bool tells = strcmp(option, CNK_VIEW_TABLES) == 0 || strcmp(option, CNK_VIEW_DECIMALS) == 0 ||
                       strcmp(option, CNK_VIEW_START) == 0 || strcmp(option, CNK_VIEW_COLUMNS) == 0;
    return tells && !may_describe_sources(context, topic);
}

/* A link also copies the owners, which are hidden options. */
static bool is_link(const cnk_context *context) {
    return context && cnk_text_is(context->client_id, CNK_LINK_CLIENT_ID);
}

/* Tells a link which topics must move with this one. The row counts as a default, so nothing copies it. */
static int each_scheduling_topic(const cnk_meta_image *image, cnk_text target,
                                 int (*each)(void *arg, const cnk_config_row *row), void *arg) {
    const cnk_meta_topic *topic;
    int rc = 0;
    for (size_t it = 0; rc == 0 && (topic = cnk_meta_schedule_next(image, target, &it)) != NULL;)
        rc = each(arg, &(cnk_config_row){.name = CNK_SCHEDULE_TOPIC,
                                         .value = topic->name,
                                         .type = CNK_CONFIG_STRING,
                                         .source = CNK_SOURCE_DEFAULT,
                                         .read_only = true,
                                         .doc = "A scheduling topic that has this topic as its target."});
    return rc;
}

int cnk_broker_topic_configs(cnk_shard *shard, const cnk_context *context, cnk_text topic,
                             int (*each)(void *arg, const cnk_config_row *row), void *arg) {
    const cnk_meta_options *options = cnk_publisher_meta_options(shard->broker->publisher);
    if (cnk_topic_name_check(topic.p, topic.len, NULL) != 0) return CHRONIK_EINVALIDTOPIC;
    cnk_view view = cnk_shard_view_of(shard, context);
    view.right = CNK_RIGHT_DESCRIBE_CONFIGS;
    const cnk_meta_image *image = view.image;
    const cnk_meta_topic *t = cnk_shard_view_topic(&view, topic, NULL);
    if (t == NULL) return CHRONIK_EUNKNOWNTOPIC;
    for (size_t i = 0; i < cnk_topic_option_count(); i++) {
        const cnk_topic_option *o = cnk_topic_option_at(i);
        const char *own = cnk_meta_topic_config(t, o->name);
        if (!own && strcmp(o->name, "internal.segment.bytes") == 0) continue;

        cnk_config_row row = {.name = o->name, .type = o->type, .doc = o->doc};
        if (own) synonym_add(&row, o->name, own, CNK_SOURCE_TOPIC);
        if (own) row.inherited = cnk_meta_option_value(image, options, NULL, 0, o);
        /* It was made while nothing expired, or is in an object store, and nobody has asked for a retention. MirrorMaker leaves out a
         * value whose source is the default, and its copy would expire. */
        const bool kept =
            !t->settings.retention_asked && t->settings.retention_ms < 0 && strcmp(o->name, "retention.ms") == 0;
        if (kept) synonym_add(&row, o->broker_name, "-1", CNK_SOURCE_ALL_BROKERS);
        if (o->broker_name) broker_synonyms(shard, image, o->broker_name, &row);
        row.value = cnk_meta_option_value(image, options, t->configs, t->config_count, o);
        row.source = row.synonym_count > 0 ? row.synonyms[0].source : CNK_SOURCE_DEFAULT;
        row.read_only = cnk_topic_option_is_read_only(o->name, own != NULL);
        if (kept) row.value = "-1";
        if (t->settings.stored && strcmp(o->name, "remote.storage.enable") == 0) row.value = "true";
        if (!own && strcmp(o->name, MIN_INSYNC) == 0) row.value = at_least_majority(t, row.value);
        int rc = each(arg, &row);
        if (rc != 0) return rc;
    }
    for (size_t i = 0; i < t->config_count; i++) {
        const bool is_source = cnk_meta_letter_source(t->configs[i].name) != NULL;
        const bool is_owner = is_link(context) && strcmp(t->configs[i].name, CNK_SCHEDULE_OWNER) == 0;
        const cnk_config_row row = {.name = t->configs[i].name,
                                    .value = t->configs[i].value,
                                    .type = CNK_CONFIG_STRING,
                                    .source = CNK_SOURCE_TOPIC,
                                    .read_only = true,
                                    .doc = is_source ? "Readers also need READ on this topic of jobs."
                                                     : "Part of a materialized view; see chronik-views(7)."};
        if (!is_source && !is_owner &&
            (!cnk_meta_is_view_option(row.name) || cnk_shard_hides_option(context, t, row.name)))
            continue;
        const int rc = each(arg, &row);
        if (rc != 0) return rc;
    }
    return is_link(context) ? each_scheduling_topic(image, topic, each, arg) : 0;
}

int cnk_broker_group_configs(cnk_shard *shard, const cnk_context *context, cnk_text group,
                             int (*each)(void *arg, const cnk_config_row *row), void *arg) {
    const cnk_meta_group *own = cnk_meta_group_find(shard->image, group);
    const cnk_group_settings s = cnk_meta_group_settings(shard->image, group);
    cnk_topic_option o;
    int rc = 0;
    for (size_t it = 0; rc == 0 && cnk_group_option_next(&it, &o);) {
        if (!s.dead_letter_topic_set && strcmp(o.name, CNK_GROUP_DEAD_LETTER_TOPIC) == 0)
            o.default_value = s.dead_letter_topic;
        if (!s.dead_letter_topic_set && strcmp(o.name, CNK_GROUP_DEAD_LETTER_COPY) == 0) o.default_value = "true";

        cnk_config_row row = {.name = o.name, .type = o.type, .doc = o.doc};
        for (size_t i = 0; own && i < own->config_count; i++)
            if (strcmp(own->configs[i].name, o.name) == 0)
                synonym_add(&row, o.name, own->configs[i].value, CNK_SOURCE_GROUP);
        if (o.broker_name) broker_synonyms(shard, shard->image, o.broker_name, &row);
        if (row.synonym_count == 0 || row.synonyms[row.synonym_count - 1].source != CNK_SOURCE_DEFAULT)
            synonym_add(&row, o.broker_name ? o.broker_name : o.name, o.default_value, CNK_SOURCE_DEFAULT);
        row.value = row.synonyms[0].value;
        row.source = row.synonyms[0].source;
        rc = each(arg, &row);
    }

    for (size_t i = 0; rc == 0 && own && is_link(context) && i < own->config_count; i++)
        if (strcmp(own->configs[i].name, CNK_GROUP_LETTER_OWNER) == 0)
            rc = each(arg, &(cnk_config_row){.name = CNK_GROUP_LETTER_OWNER,
                                             .value = own->configs[i].value,
                                             .type = CNK_CONFIG_STRING,
                                             .source = CNK_SOURCE_GROUP,
                                             .read_only = true});
    return rc;
}

/* Options of single listeners are shown where they are set. */
static int listeners_configs(const cnk_shard *shard, int (*each)(void *arg, const cnk_config_row *row), void *arg) {
    const cnk_meta_broker *own = cnk_meta_broker_find(shard->image, shard->broker->options.node_id);
    int rc = 0;
    for (size_t i = 0; own && i < own->config_count && rc == 0; i++) {
        const cnk_meta_config *c = &own->configs[i];
        cnk_broker_option o;
        if (strncmp(c->name, CNK_META_LISTENER_PREFIX, strlen(CNK_META_LISTENER_PREFIX)) != 0 ||
            !cnk_broker_option_find(c->name, strlen(c->name), &o))
            continue;
        cnk_config_row row = {
            .name = c->name, .value = c->value, .type = o.row.type, .source = CNK_SOURCE_BROKER, .doc = o.row.doc};
        synonym_add(&row, c->name, c->value, CNK_SOURCE_BROKER);
        rc = each(arg, &row);
    }
    return rc;
}

static int links_configs(const cnk_shard *shard, int (*each)(void *arg, const cnk_config_row *row), void *arg) {
    const cnk_meta_broker *all = cnk_meta_broker_find(shard->image, CNK_META_ALL_BROKERS);
    int rc = 0;
    for (size_t i = 0; all && i < all->config_count && rc == 0; i++) {
        const cnk_meta_config *c = &all->configs[i];
        if (!cnk_meta_is_link_option(c->name)) continue;
        cnk_config_row row = {.name = c->name,
                              .value = c->value,
                              .type = CNK_CONFIG_STRING,
                              .source = CNK_SOURCE_ALL_BROKERS,
                              .doc = "See chronik-links(7)."};
        synonym_add(&row, c->name, c->value, CNK_SOURCE_ALL_BROKERS);
        rc = each(arg, &row);
    }
    return rc;
}

int cnk_broker_node_configs(cnk_shard *shard, int (*each)(void *arg, const cnk_config_row *row), void *arg) {
    const cnk_broker_options *options = &shard->broker->options;
    for (size_t i = 0; i < options->config_count; i++) {
        const cnk_broker_config_row *o = &options->configs[i];
        cnk_broker_option dynamic;
        cnk_config_row row = {.name = o->name, .type = o->type, .sensitive = o->sensitive, .doc = o->doc};
        row.read_only = !cnk_broker_option_find(o->name, strlen(o->name), &dynamic);
        broker_synonyms(shard, shard->image, o->name, &row);
        const bool named = row.synonym_count > 0 && strcmp(row.synonyms[0].name, o->name) == 0;
        row.value = o->sensitive ? NULL : named ? row.synonyms[0].value : o->value;
        row.source = row.synonym_count > 0 ? row.synonyms[0].source : CNK_SOURCE_DEFAULT;
        for (size_t n = 0; o->sensitive && n < row.synonym_count; n++) row.synonyms[n].value = NULL;
        int rc = each(arg, &row);
        if (rc != 0) return rc;
    }
    const int rc = links_configs(shard, each, arg);
    return rc != 0 ? rc : listeners_configs(shard, each, arg);
}

int64_t cnk_shard_option(const cnk_shard *shard, const char *name, int64_t otherwise) {
    const char *value = cnk_meta_broker_config(shard->image, shard->broker->options.node_id, name);
    if (value == NULL) value = cnk_meta_broker_config(shard->image, CNK_META_ALL_BROKERS, name);
    return value ? strtoll(value, NULL, 10) : otherwise; /* it was checked when it was set */
}

/* Every write needs a majority of the replicas. Alerts on "under min ISR" compare with the value that is shown. */
static const char *at_least_majority(const cnk_meta_topic *topic, const char *minimum) {
    static const char *const majorities[] = {"1", "2", "3", "4", "5", "6", "7", "8"};
    _Static_assert(CNK_META_REPLICAS_MAX / 2 < sizeof majorities / sizeof majorities[0], "one for each majority");
    const int half = topic->partitions[0].replica_count / 2;
    return topic->settings.min_insync_replicas > half ? minimum : majorities[half];
}

/* In Kafka's order: by source, each with all names of the option; those before the name that is asked for are left out. */
static void broker_synonyms(const cnk_shard *shard, const cnk_meta_image *image, const char *name,
                            cnk_config_row *row) {
    static const uint8_t sources[] = {CNK_SOURCE_BROKER, CNK_SOURCE_ALL_BROKERS, CNK_SOURCE_STATIC_BROKER,
                                      CNK_SOURCE_DEFAULT};
    const char *const alone[] = {name, NULL}, *const *names = same_option(name);
    bool found = false;
    if (names == NULL) names = alone;
    for (size_t s = 0; s < sizeof sources; s++)
        for (size_t n = 0; names[n]; n++) {
            const char *value = value_from(shard, image, names[n], sources[s]);
            found |= value && strcmp(names[n], name) == 0;
            if (value && found) synonym_add(row, names[n], value, sources[s]);
        }
}

/* NULL: the option has no value from there. */
static const char *value_from(const cnk_shard *shard, const cnk_meta_image *image, const char *name, uint8_t source) {
    const char *value;
    switch (source) {
    case CNK_SOURCE_BROKER: return cnk_meta_broker_config(image, shard->broker->options.node_id, name);
    case CNK_SOURCE_ALL_BROKERS:
        value = cnk_meta_broker_config(image, CNK_META_ALL_BROKERS, name);
        if (value || strcmp(name, MIN_INSYNC) != 0) return value;
        /* Since Kafka 4.1 every cluster has it: what its controller was started with (KIP-966). */
        value = started_with(shard, name, CNK_SOURCE_STATIC_BROKER);
        return value ? value : started_with(shard, name, CNK_SOURCE_DEFAULT);
    case CNK_SOURCE_DEFAULT:
        value = cnk_meta_broker_config(image, CNK_META_FOUNDED, name);
        return value ? value : started_with(shard, name, source);
    default: return started_with(shard, name, source);
    }
}

static int by_name(const void *name, const void *row) {
    return strcmp(name, ((const cnk_broker_config_row *)row)->name);
}

const cnk_broker_config_row *cnk_broker_config_find(const cnk_broker *broker, const char *name) {
    const cnk_broker_options *o = &broker->options;
    return o->config_count ? bsearch(name, o->configs, o->config_count, sizeof *o->configs, by_name) : NULL;
}

static const char *started_with(const cnk_shard *shard, const char *name, uint8_t source) {
    const cnk_broker_config_row *row = cnk_broker_config_find(shard->broker, name);
    if (source != CNK_SOURCE_DEFAULT) return row && row->set ? row->value : NULL;
    if (row) return row->fallback;

    cnk_broker_option option;
    return cnk_broker_option_find(name, strlen(name), &option) ? option.row.default_value : NULL;
}

/* Options that say the same in other units, the stronger ones first. */
static const char *const *same_option(const char *name) {
    static const char *const groups[][4] = {{"log.retention.ms", "log.retention.minutes", "log.retention.hours"},
                                            {"log.roll.ms", "log.roll.hours"},
                                            {"log.roll.jitter.ms", "log.roll.jitter.hours"}};
    for (size_t g = 0; g < sizeof groups / sizeof groups[0]; g++)
        for (size_t n = 0; groups[g][n]; n++)
            if (strcmp(groups[g][n], name) == 0) return groups[g];
    return NULL;
}

static void synonym_add(cnk_config_row *row, const char *name, const char *value, uint8_t source) {
    CNK_ASSERT(row->synonym_count < CNK_CONFIG_SYNONYMS_MAX);
    row->synonyms[row->synonym_count++] = (cnk_config_synonym){name, value, source};
}

void cnk_broker_topic_resolve(const cnk_shard *shard, cnk_meta_topic *topic) {
    cnk_meta_topic_resolve(topic, shard->image, cnk_publisher_meta_options(shard->broker->publisher));
}
