/* Compares the options of topics, groups and brokers, as DescribeConfigs gives them on both sides. An option counts if
 * either side sets it. It blocks a promotion if it is a guard that the source's topic or group has, and that is weaker here.
 * A broker's option counts only if it is weaker here.
 *
 * Owner: shard 0. */
#include <stdio.h>
#include <stdlib.h>

#include "links/link/discover_options.h"
#include "links/link/sync_round.h"
#include "platform/base/ascii.h"
#include "replication/meta/group_config.h"
#include "replication/meta/letter_owner.h"
#include "replication/meta/letter_sources.h"
#include "replication/meta/schedule_topic.h"
#include "replication/meta/validation.h"
#include "replication/meta/view_topic.h"

typedef cnk_describe_configs_request_describe_configs_resource resource;
typedef cnk_describe_configs_response_describe_configs_result resource_options;
typedef cnk_describe_configs_response_describe_configs_resource_result source_option;

enum { RESOURCE_TOPIC = 2, RESOURCE_BROKER = 4, RESOURCE_GROUP = 32, BATCH = 128, TEXT_BYTES = 256 };

typedef struct subject {
    cnk_sync *sync;
    const char *name, *topics;
    const cnk_meta_topic *copy; /* NULL: it is a group */
    const resource_options *source;
} subject;

static void ask_for_groups(cnk_sync *s);

/* ---- guards: each function gets two values that differ, and returns whether the one here is weaker ---------------- */

static bool is_off(const char *here, const char *there) { return (void)there, strcasecmp(here, "false") == 0; }
static bool is_on(const char *here, const char *there) { return is_off(there, here); }
static bool is_empty(const char *here, const char *there) { return (void)there, !here[0]; }
static bool is_less(const char *here, const char *there) { return strtoll(here, NULL, 10) < strtoll(there, NULL, 10); }
static bool is_more(const char *here, const char *there) { return is_less(there, here); }
static bool reads_aborted(const char *here, const char *there) {
    return (void)here, strcasecmp(there, "read_committed") == 0;
}
static bool loses_order(const char *here, const char *there) { return (void)here, strcmp(there, "key") == 0; }
static bool skips_jobs(const char *here, const char *there) { return (void)there, strcmp(here, "skip") == 0; }
static bool is_shorter(const char *here, const char *there) {
    return here[0] != '-' && (there[0] == '-' || is_less(here, there));
}
static bool cleans_more(const char *here, const char *there) {
    return (strstr(here, "compact") && !strstr(there, "compact")) ||
           (strstr(here, "delete") && !strstr(there, "delete"));
}

static const struct {
    const char *name;
    bool (*is_weaker)(const char *here, const char *there);
} guards[] = {{"cleanup.policy", cleans_more},
              {"retention.ms", is_shorter},
              {"retention.bytes", is_shorter},
              {"retention.group", is_empty},
              {"schedule.target", is_empty},
              {"delete.retention.ms", is_less},
              {"min.compaction.lag.ms", is_less},
              {"min.insync.replicas", is_less},
              {"undo.ms", is_less},
              {"max.decompressed.message.bytes", is_more},
              {"confluent.key.schema.validation", is_off},
              {"confluent.value.schema.validation", is_off},
              {"key.payload.validation", is_off},
              {"value.payload.validation", is_off},
              {"remote.log.copy.disable", is_off},
              {"remote.storage.enable", is_on},
              {"searchable", is_on},
              {"share.isolation.level", reads_aborted},
              {CNK_GROUP_ORDER, loses_order},
              {CNK_GROUP_ORDER_ON_FAILURE, skips_jobs},
              {CNK_GROUP_DEAD_LETTER_TOPIC, is_empty}};

static bool is_weaker(const char *name, const char *here, const char *there) {
    for (size_t i = 0; i < sizeof guards / sizeof *guards; i++)
        if (strcmp(guards[i].name, name) == 0) return guards[i].is_weaker(here, there);
    return false;
}

/* ---- one topic or group ----------------------------------------------------------------------------------------- */

static bool is_own(int source) { return source == CNK_SOURCE_TOPIC || source == CNK_SOURCE_GROUP; }

static const char *string_of(cnk_kafka_string from, char ret_text[TEXT_BYTES]) {
    const cnk_text text = cnk_sync_text(from);
    snprintf(ret_text, TEXT_BYTES, "%.*s", text.len < TEXT_BYTES ? (int)text.len : TEXT_BYTES - 1, text.p);
    return ret_text;
}

/* A single node cannot take a cluster's default. */
static bool needs_more_nodes(const subject *x, const char *option) {
    const cnk_meta_nodes *nodes = x->sync->round.image->nodes;
    return (!nodes || nodes->count <= 1) && strcmp(option, "min.insync.replicas") == 0;
}

static cnk_difference_severity severity_of(const subject *x, const cnk_config_row *row, const source_option *theirs,
                                           const char *there) {
    const cnk_link *link = x->sync->link;
    const bool weakens = is_weaker(row->name, row->value, there);
    const discover_origin origin = x->copy ? cnk_discover_origin(link, x->copy, row->name, there) : DISCOVER_LOCAL;

    if (origin == DISCOVER_CHOSEN) return CNK_DIFFERENCE_ACCEPTED;
    if (origin == DISCOVER_ALWAYS) return weakens ? CNK_DIFFERENCE_PENDING : CNK_DIFFERENCE_LISTED;
    if (!is_own(theirs->config_source) && is_own(row->source)) return CNK_DIFFERENCE_ACCEPTED;
    if (!is_own(theirs->config_source))
        return needs_more_nodes(x, row->name) ? CNK_DIFFERENCE_NOTED : CNK_DIFFERENCE_LISTED;
    if (!weakens) return CNK_DIFFERENCE_LISTED;
    return origin == DISCOVER_IF_SET ? CNK_DIFFERENCE_PENDING : CNK_DIFFERENCE_BLOCKS;
}

static int compare_row(void *arg, const cnk_config_row *row) {
    const subject *x = arg;
    const source_option *theirs = cnk_discover_find(x->source, row->name);
    char there[TEXT_BYTES];
    if (!theirs || !row->value || cnk_text_is(cnk_sync_text(theirs->value), row->value)) return 0;

    string_of(theirs->value, there);
    if (row->type == CNK_CONFIG_BOOLEAN && strcasecmp(there, row->value) == 0) return 0;

    /* Brokers differ in many defaults, so only a weaker guard counts among these. */
    if (!is_own(row->source) && !is_own(theirs->config_source) &&
        (theirs->config_source == CNK_SOURCE_DEFAULT || !is_weaker(row->name, row->value, there)))
        return 0;

    cnk_compare_add(x->sync, severity_of(x, row, theirs, there), row->name, x->name, x->topics,
                    "The %s %.249s has %s=%s at the source, and '%.255s' here.", x->copy ? "topic" : "group", x->name,
                    row->name, there, row->value);
    return 0;
}

static void compare_unknown(const subject *x) {
    char name[TEXT_BYTES], value[TEXT_BYTES];

    for (int32_t i = 0; i < x->source->configs.count; i++) {
        const source_option *theirs = &x->source->configs.items[i];
        if (!is_own(theirs->config_source) || cnk_meta_is_view_option(string_of(theirs->name, name))) continue;
        if (x->copy ? cnk_topic_option_find(name, strlen(name)) != NULL
                    : cnk_group_option_find(name, &(cnk_topic_option){0}) || strcmp(name, CNK_GROUP_LETTER_OWNER) == 0)
            continue;

        if (x->copy && (cnk_meta_letter_source(name) || strcmp(name, CNK_SCHEDULE_OWNER) == 0)) {
            if (!cnk_meta_topic_config(x->copy, name) && (cnk_meta_letter_source(name) || x->copy->settings.schedules))
                cnk_compare_add(x->sync, CNK_DIFFERENCE_PENDING, name, x->name, x->topics,
                                "The topic %.249s lacks %s here, so it has fewer checks of rights.", x->name, name);
            continue;
        }

        const bool is_guard = cnk_meta_validation_check_dropped(name, string_of(theirs->value, value), NULL) != 0;
        cnk_compare_add(x->sync, is_guard ? CNK_DIFFERENCE_BLOCKS : CNK_DIFFERENCE_LISTED, name, x->name, x->topics,
                        "The %s %.249s has %s=%s at the source. That option does not exist here.",
                        x->copy ? "topic" : "group", x->name, name, value);
    }
}

/* The records that wait at the source are part of their target. */
static void compare_scheduling_topics(const subject *x) {
    char name[TEXT_BYTES];

    for (int32_t i = 0; i < x->source->configs.count; i++) {
        const source_option *theirs = &x->source->configs.items[i];
        if (!cnk_text_is(cnk_sync_text(theirs->name), CNK_SCHEDULE_TOPIC)) continue;

        string_of(theirs->value, name);
        const cnk_meta_topic *here = cnk_meta_topic_by_name(x->sync->round.image, name, strlen(name));
        if (here && cnk_meta_topic_config(here, CNK_LINK_MARK_FOLLOW)) continue;

        const bool comes = !here && cnk_link_matches(x->sync->link->settings.follow, name);
        cnk_compare_add(x->sync, comes ? CNK_DIFFERENCE_PENDING : CNK_DIFFERENCE_BLOCKS, "scheduled", name, x->topics,
                        "The source's topic %.249s holds scheduled records for %.249s, and has no copy. The link must "
                        "follow it, and its user must be allowed to read it.",
                        name, x->name);
    }
}

/* Returns the source's error code. */
static int16_t compare(subject *x) {
    const cnk_describe_configs_response *response = x->sync->response;
    cnk_shard *shard = x->sync->link->shard;

    for (int32_t i = 0; response && i < response->results.count && i < BATCH && !x->source; i++)
        if (cnk_text_is(cnk_sync_text(response->results.items[i].resource_name), x->name))
            x->source = &response->results.items[i];
    if (x->source == NULL) return CNK_KAFKA_UNKNOWN_SERVER_ERROR;
    if (x->source->error_code != 0) return x->source->error_code;

    if (x->copy)
        (void)cnk_broker_topic_configs(shard, NULL, cnk_text_of(x->name), compare_row, x); /* it may be deleted */
    else
        (void)cnk_broker_group_configs(shard, NULL, cnk_text_of(x->name), compare_row, x);
    compare_unknown(x);
    if (x->copy) compare_scheduling_topics(x);
    return 0;
}

static void ask(cnk_sync *s, resource *resources, int32_t count, cnk_sync_step *next) {
    const cnk_describe_configs_request request = {.resources = {resources, count}};
    cnk_sync_ask(s, (cnk_kclient_call){.node = CNK_KCLIENT_ANY_NODE}, &cnk_describe_configs_request_message, &request,
                 next);
}

/* ---- groups ----------------------------------------------------------------------------------------------------- */

static bool has_options(const cnk_sync *s, const cnk_sync_group *g) {
    if (g->has_options) return true;
    return g->commit_count > 0 && g->id.len > 0 && (g->share || !s->comparison.lacks_group_options);
}

static int16_t compare_group(cnk_sync *s, const cnk_sync_group *g) {
    cnk_writer topics;
    cnk_writer_growing(&topics, 0);
    for (size_t i = 0; i < g->commit_count; i++) {
        const cnk_sync_topic *t = g->commits[i].partition->topic;
        if (i > 0 && t == g->commits[i - 1].partition->topic) continue;
        cnk_write_bytes(&topics, t->meta->name, t->meta->name_len);
        cnk_write_u8(&topics, ',');
    }
    cnk_write_u8(&topics, 0);

    subject x = {.sync = s, .name = g->id.p, .topics = topics.error ? "" : (const char *)topics.data};
    const int16_t code = compare(&x);

    /* Only share groups have guards. */
    if (code != 0 && g->share)
        cnk_compare_add(s, CNK_DIFFERENCE_LISTED, "options", x.name, x.topics,
                        "The options of the share group %.200s are not compared (%s). The link's login needs "
                        "DescribeConfigs on the group.",
                        x.name, cnk_kafka_error_name(code));

    cnk_writer_free(&topics);
    return code;
}

/* Kafka before 4.0 has no options of groups, and logs each such request as an error. Other brokers may disconnect. */
static void on_groups(cnk_sync *s) {
    cnk_sync_group *g = s->round.group;
    bool is_unsupported = false;

    for (size_t count = 0; g && count < BATCH; g = g->next) {
        if (!has_options(s, g)) continue;
        if (s->response == NULL && g->share) {
            cnk_sync_give_up(s, "The source cannot be asked: %s", s->why);
            return;
        }

        const int16_t code = compare_group(s, g);
        is_unsupported |= code != 0 && code != CNK_KAFKA_GROUP_AUTHORIZATION_FAILED;
        count++;
    }

    s->comparison.lacks_group_options |= is_unsupported;
    s->round.group = g;
    ask_for_groups(s);
}

static void copy_to_groups(cnk_sync *s) { cnk_sync_copy_group_options(s, on_groups); }

static void ask_for_groups(cnk_sync *s) {
    resource resources[BATCH];
    int32_t count = 0;

    for (const cnk_sync_group *g = s->round.group; g && count < BATCH; g = g->next)
        if (has_options(s, g))
            resources[count++] = (resource){RESOURCE_GROUP, cnk_kafka_string_of(g->id.p), {NULL, -1}};

    if (count > 0)
        ask(s, resources, count, copy_to_groups);
    else
        cnk_sync_continue(s);
}

/* ---- topics ----------------------------------------------------------------------------------------------------- */

static bool has_source(const cnk_sync_topic *t) { return t->follows && t->source_partitions > 0; }

/* Below its minimum, Kafka takes records with acks=1, but its high watermark stands still. So no client sees them. */
static void compare_replicas(const subject *x, const cnk_sync_topic *t) {
    const source_option *there = cnk_discover_find(x->source, "min.insync.replicas");
    const char *here = cnk_meta_topic_config(t->meta, "min.insync.replicas");
    char text[TEXT_BYTES];

    if (there && t->least_in_sync > 0 && t->least_in_sync < strtol(string_of(there->value, text), NULL, 10))
        cnk_compare_add(x->sync, CNK_DIFFERENCE_PENDING, "replicas", x->name, x->name,
                        "%s is below its min.insync.replicas at the source, which hides the records that it has taken "
                        "with acks=1 since then. Bring its replicas back.",
                        x->name);

    if (here && strtol(here, NULL, 10) > t->meta->partitions[0].replica_count)
        cnk_compare_add(x->sync, CNK_DIFFERENCE_BLOCKS, "writes", x->name, x->name,
                        "%s has fewer replicas here than its min.insync.replicas, so it would refuse writes with "
                        "acks=all. Add replicas, or lower the option.",
                        x->name);
}

static void on_topics(cnk_sync *s) {
    if (s->response == NULL) {
        cnk_sync_give_up(s, "The source cannot be asked: %s", s->why);
        return;
    }

    for (size_t count = 0; s->comparison.next_topic < s->round.topic_count && count < BATCH;) {
        const cnk_sync_topic *t = &s->round.topics[s->comparison.next_topic++];
        const char *name = t->meta->name;
        if (!has_source(t)) continue;

        subject x = {.sync = s, .name = name, .topics = name, .copy = t->meta};
        const int16_t code = compare(&x);
        if (code == 0)
            compare_replicas(&x, t);
        else
            cnk_compare_add(s, CNK_DIFFERENCE_PENDING, "options", name, name,
                            "The options of %s cannot be compared: the source answers %s.", name,
                            cnk_kafka_error_name(code));
        count++;
    }
    cnk_compare_options(s);
}

void cnk_compare_options(cnk_sync *s) {
    cnk_sync_round *r = &s->round;
    resource resources[BATCH];
    int32_t count = 0;

    for (size_t i = s->comparison.next_topic; i < r->topic_count && count < BATCH; i++)
        if (has_source(&r->topics[i]))
            resources[count++] = (resource){RESOURCE_TOPIC, cnk_kafka_string_of(r->topics[i].meta->name), {NULL, -1}};

    r->group = r->groups;
    if (count > 0)
        ask(s, resources, count, on_topics);
    else
        ask_for_groups(s);
}

/* ---- brokers ---------------------------------------------------------------------------------------------------- */

#define ALLOW_EVERYONE "allow.everyone.if.no.acl.found"

enum { OFFSETS_MINUTES, RETENTION_MS, RETENTION_MINUTES, RETENTION_HOURS };

/* Only the first concerns data that the link has copied: mirrors have options of their own. */
static const struct {
    const char *name;
    bool (*is_weaker)(const char *here, const char *there); /* NULL: it is another unit of log.retention.ms */
    const char *effect;
} broker_guards[] = {
    [OFFSETS_MINUTES] = {"offsets.retention.minutes", is_shorter,
                         "An idle group would lose its commits earlier. Raise the option on each node here."},
    [RETENTION_MS] = {"log.retention.ms", is_shorter, "New topics keep fewer records here."},
    [RETENTION_MINUTES] = {"log.retention.minutes", NULL, NULL},
    [RETENTION_HOURS] = {"log.retention.hours", NULL, NULL},
    {"log.retention.bytes", is_shorter, "New topics keep fewer records here."},
    {"log.cleanup.policy", cleans_more, "New topics keep fewer records here."},
    {"log.cleaner.delete.retention.ms", is_less, "New topics lose their tombstones earlier here."},
    {"log.cleaner.min.compaction.lag.ms", is_less, "New topics are compacted earlier here."},
    {"producer.id.expiration.ms", is_less, "An idle producer is forgotten earlier here."},
    {"transactional.id.expiration.ms", is_less, "An idle transactional id is forgotten earlier here."},
    {"delete.topic.enable", is_on, "Clients can delete topics here."},
    {"auto.create.topics.enable", is_on, "Clients can create topics here by using them."}};

enum { BROKER_GUARDS = sizeof broker_guards / sizeof *broker_guards };

typedef struct broker_values {
    char of[BROKER_GUARDS][TEXT_BYTES]; /* "": unknown, or not set */
} broker_values;

static int take_broker_row(void *arg, const cnk_config_row *row) {
    broker_values *values = arg;
    for (size_t i = 0; row->value && i < BROKER_GUARDS; i++)
        if (strcmp(broker_guards[i].name, row->name) == 0) snprintf(values->of[i], TEXT_BYTES, "%s", row->value);
    return 0;
}

static void convert_retention(broker_values *values) {
    const bool has_minutes = values->of[RETENTION_MINUTES][0] != '\0';
    const char *text = values->of[has_minutes ? RETENTION_MINUTES : RETENTION_HOURS];
    if (values->of[RETENTION_MS][0] || !text[0]) return;

    const long long count = strtoll(text, NULL, 10), unit_ms = has_minutes ? 60000 : 3600000;
    snprintf(values->of[RETENTION_MS], TEXT_BYTES, "%lld", count < 0 || count > INT32_MAX ? -1 : count * unit_ms);
}

static void compare_broker(cnk_sync *s, const resource_options *source) {
    const source_option *everyone = cnk_discover_find(source, ALLOW_EVERYONE);
    if (everyone)
        s->round.without_acls = cnk_text_is(cnk_sync_text(everyone->value), "true") ? CNK_SYNC_OPEN : CNK_SYNC_CLOSED;

    broker_values here = {0}, there = {0};
    (void)cnk_broker_node_configs(s->link->shard, take_broker_row, &here); /* the callback never fails */
    for (size_t i = 0; i < BROKER_GUARDS; i++) {
        const source_option *theirs = cnk_discover_find(source, broker_guards[i].name);
        if (theirs) string_of(theirs->value, there.of[i]);
    }
    convert_retention(&here);
    convert_retention(&there);

    for (size_t i = 0; i < BROKER_GUARDS; i++) {
        if (!broker_guards[i].is_weaker || !here.of[i][0] || !there.of[i][0]) continue;
        if (strcasecmp(here.of[i], there.of[i]) == 0 || !broker_guards[i].is_weaker(here.of[i], there.of[i])) continue;

        const char *name = broker_guards[i].name;
        cnk_compare_add(s, i == OFFSETS_MINUTES ? CNK_DIFFERENCE_BLOCKS : CNK_DIFFERENCE_NOTED, "broker", name, "",
                        "The brokers have %s=%s at the source, and %s here. %s", name, there.of[i], here.of[i],
                        broker_guards[i].effect);
    }
}

static void note_unknown_brokers(cnk_sync *s, const char *why) {
    cnk_compare_add(s, CNK_DIFFERENCE_NOTED, "broker", "unknown", "",
                    "The brokers' options are not compared: %s. Check at least offsets.retention.minutes.", why);
}

/* Managed services hide these options, so a failure holds up nothing. Each round of a promotion asks again. */
static void on_broker(cnk_sync *s) {
    const cnk_describe_configs_response *response = s->response;
    const resource_options *source = response && response->results.count == 1 ? response->results.items : NULL;
    const char *why = NULL;

    if (source == NULL)
        why = "the source does not respond to DescribeConfigs";
    else if (source->error_code == CNK_KAFKA_CLUSTER_AUTHORIZATION_FAILED)
        why = "the link's login needs DescribeConfigs on the source's cluster";
    else if (source->error_code != 0)
        why = cnk_kafka_error_name(source->error_code);
    else if (!cnk_discover_find(source, broker_guards[OFFSETS_MINUTES].name))
        why = "the source does not tell all of them";

    if (source && source->error_code == 0) compare_broker(s, source);
    if (why) note_unknown_brokers(s, why);
    cnk_sync_continue(s);
}

/* Only a broker itself tells its options. The leader of any followed partition stands for all. */
void cnk_compare_brokers(cnk_sync *s) {
    int32_t node = -1;
    for (size_t i = 0; i < s->round.partition_count && node < 0; i++) node = s->round.partitions[i].leader;
    if (node < 0) {
        if (s->round.follows) note_unknown_brokers(s, "no followed partition has a leader at the source");
        cnk_sync_continue(s);
        return;
    }

    char name[TEXT_BYTES];
    cnk_kafka_string keys[BROKER_GUARDS + 1] = {[BROKER_GUARDS] = CNK_KAFKA_STRING(ALLOW_EVERYONE)};
    snprintf(name, sizeof name, "%d", (int)node);
    for (size_t i = 0; i < BROKER_GUARDS; i++) keys[i] = cnk_kafka_string_of(broker_guards[i].name);

    resource broker = {RESOURCE_BROKER, cnk_kafka_string_of(name), {keys, BROKER_GUARDS + 1}};
    const cnk_describe_configs_request request = {.resources = {&broker, 1}};
    cnk_sync_ask(s, (cnk_kclient_call){.node = node}, &cnk_describe_configs_request_message, &request, on_broker);
}
