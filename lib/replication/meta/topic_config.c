/* The table of topic options: Kafka's names, types, defaults and allowed values, and ours beside them.
 *
 * One table serves the check at creation, the resolved settings of the data path, and DescribeConfigs. Sorted by name.
 * Constant; any thread. */
#include <errno.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "platform/base/ascii.h"
#include "platform/base/assert.h"
#include "platform/base/error.h"
#include "platform/codec/codec.h"
#include "platform/sql_syntax/pg_types.h"
#include "replication/meta/extensions.h"
#include "replication/meta/group_settings.h"
#include "replication/meta/internal.h"
#include "replication/meta/link_topic.h"
#include "replication/meta/retention_group.h"
#include "replication/meta/schedule_topic.h"
#include "replication/meta/tiering.h"
#include "replication/meta/validation.h"
#include "replication/meta/view_topic.h"

#define ANY_LOW (-HUGE_VAL)
#define ANY_HIGH HUGE_VAL
#define LONG_MAX_TEXT "9223372036854775807"

static const char *const policies[] = {"compact", "delete", NULL};
static const char *const codecs[] = {"uncompressed", "zstd", "lz4", "snappy", "gzip", "producer", NULL};
static const char *const reader_schemas[] = {"writer", "latest", NULL};
static const char *const replica_pairs[] = {"[partitionId]:[brokerId]", NULL}; /* not these words: a format */
static const char *const logical_types[] = {"standard", "all", NULL};
static const char *const strategies[] = {CNK_VALIDATION_STRATEGIES "TopicNameStrategy",
                                         CNK_VALIDATION_STRATEGIES "RecordNameStrategy",
                                         CNK_VALIDATION_STRATEGIES "TopicRecordNameStrategy", NULL};
static const char *const search_orders[] = {"newest", "score", NULL};
static const char *const timestamp_types[] = {"CreateTime", "LogAppendTime", NULL};

static const cnk_topic_option table[] = {
    {"cleanup.policy", CNK_CONFIG_LIST, "delete", "log.cleanup.policy", 0, 0, policies,
     "What becomes of old records: removed by age and size (delete), or all but the newest of each key (compact)."},
    {"compression.gzip.level", CNK_CONFIG_INT, "-1", "compression.gzip.level", -1, 9, NULL,
     "The gzip level where the broker compresses; -1: the library's default."},
    {"compression.lz4.level", CNK_CONFIG_INT, "9", "compression.lz4.level", 1, 17, NULL,
     "The LZ4 level where the broker compresses."},
    {"compression.type", CNK_CONFIG_STRING, "producer", "compression.type", 0, 0, codecs,
     "How batches are stored: as the producer sent them (producer), or with this codec."},
    {"compression.zstd.level", CNK_CONFIG_INT, "3", "compression.zstd.level", -131072, 22, NULL,
     "The zstd level where the broker compresses."},
    {"confluent.key.schema.validation", CNK_CONFIG_BOOLEAN, "false", NULL, 0, 0, NULL,
     "Refuse a key unless it has the id of a schema in the topic's subject."},
    {"confluent.key.subject.name.strategy", CNK_CONFIG_STRING, CNK_VALIDATION_STRATEGIES "TopicNameStrategy", NULL, 0,
     0, strategies, "How that subject is named: by the topic, by the record, or by both."},
    {"confluent.value.schema.validation", CNK_CONFIG_BOOLEAN, "false", NULL, 0, 0, NULL,
     "Refuse a value unless it has the id of a schema in the topic's subject."},
    {"confluent.value.subject.name.strategy", CNK_CONFIG_STRING, CNK_VALIDATION_STRATEGIES "TopicNameStrategy", NULL, 0,
     0, strategies, "How that subject is named: by the topic, by the record, or by both."},
    {"delete.retention.ms", CNK_CONFIG_LONG, "86400000", "log.cleaner.delete.retention.ms", 0, ANY_HIGH, NULL,
     "How long a tombstone stays in a compacted topic."},
    {"errors.deadletterqueue.group.enable", CNK_CONFIG_BOOLEAN, "false", NULL, 0, 0, NULL,
     "Whether share groups may write their dead letters to this topic."},
    {"file.delete.delay.ms", CNK_CONFIG_LONG, "60000", "log.segment.delete.delay.ms", 0, ANY_HIGH, NULL,
     "Accepted for compatibility: partitions have no files of their own."},
    {"flush.messages", CNK_CONFIG_LONG, LONG_MAX_TEXT, "log.flush.interval.messages", 1, ANY_HIGH, NULL,
     "Accepted for compatibility: every acknowledged record is synced."},
    {"flush.ms", CNK_CONFIG_LONG, LONG_MAX_TEXT, "log.flush.interval.ms", 0, ANY_HIGH, NULL,
     "Accepted for compatibility: every acknowledged record is synced."},
    {"follower.replication.throttled.replicas", CNK_CONFIG_LIST, "", NULL, 0, 0, replica_pairs,
     "Accepted for compatibility: leader.replication.throttled.rate applies to all new replicas."},
    {"index.interval.bytes", CNK_CONFIG_INT, "4096", "log.index.interval.bytes", 0, INT32_MAX, NULL,
     "Accepted for compatibility."},
    {"internal.segment.bytes", CNK_CONFIG_INT, "1073741824", NULL, 1, INT32_MAX, NULL,
     "Replaces segment.bytes, for tests that were written for Kafka. It is listed only while it is set."},
    {"key.payload.validation", CNK_CONFIG_BOOLEAN, "false", NULL, 0, 0, NULL,
     "Refuse a key unless all of it matches its schema."},
    {"leader.replication.throttled.replicas", CNK_CONFIG_LIST, "", NULL, 0, 0, replica_pairs,
     "Accepted for compatibility: leader.replication.throttled.rate applies to all new replicas."},
    {"local.retention.bytes", CNK_CONFIG_LONG, "-2", "log.local.retention.bytes", -2, ANY_HIGH, NULL,
     "Bytes of a partition to keep on local disk where older data is in the object store; -2: as retention.bytes."},
    {"local.retention.ms", CNK_CONFIG_LONG, "-2", "log.local.retention.ms", -2, ANY_HIGH, NULL,
     "Age of data to keep on local disk where older data is in the object store; -2: as retention.ms."},
    {"max.compaction.lag.ms", CNK_CONFIG_LONG, LONG_MAX_TEXT, "log.cleaner.max.compaction.lag.ms", 1, ANY_HIGH, NULL,
     "The longest time that a record may stay uncompacted."},
    {"max.decompressed.message.bytes", CNK_CONFIG_INT, "2147483639", "max.decompressed.message.bytes", 1, 2147483639,
     NULL, "The most that a compressed record batch may hold, decompressed."},
    {"max.message.bytes", CNK_CONFIG_INT, "1048588", "message.max.bytes", 0, INT32_MAX, NULL,
     "The largest record batch that a producer may send."},
    {"message.timestamp.after.max.ms", CNK_CONFIG_LONG, "3600000", "log.message.timestamp.after.max.ms", 0, ANY_HIGH,
     NULL, "How far a record's timestamp may be ahead of the broker's clock."},
    {"message.timestamp.before.max.ms", CNK_CONFIG_LONG, LONG_MAX_TEXT, "log.message.timestamp.before.max.ms", 0,
     ANY_HIGH, NULL, "How far a record's timestamp may be behind the broker's clock."},
    {"message.timestamp.type", CNK_CONFIG_STRING, "CreateTime", "log.message.timestamp.type", 0, 0, timestamp_types,
     "Whose clock stamps a record: the producer's (CreateTime) or the broker's (LogAppendTime)."},
    {"min.cleanable.dirty.ratio", CNK_CONFIG_DOUBLE, "0.5", "log.cleaner.min.cleanable.ratio", 0, 1, NULL,
     "The part of a log that must be uncompacted before it is compacted."},
    {"min.compaction.lag.ms", CNK_CONFIG_LONG, "0", "log.cleaner.min.compaction.lag.ms", 0, ANY_HIGH, NULL,
     "The shortest time that a record stays uncompacted."},
    {"min.insync.replicas", CNK_CONFIG_INT, "1", "min.insync.replicas", 1, INT32_MAX, NULL,
     "How many replicas must have a record before acks=all is answered."},
    {"preallocate", CNK_CONFIG_BOOLEAN, "false", "log.preallocate", 0, 0, NULL, "Accepted for compatibility."},
    {"remote.copy.lag.bytes", CNK_CONFIG_LONG, "-1", "log.remote.copy.lag.bytes", -1, ANY_HIGH, NULL,
     "Accepted for compatibility: uploads do not wait for newer data."},
    {"remote.copy.lag.ms", CNK_CONFIG_LONG, "0", "log.remote.copy.lag.ms", -1, ANY_HIGH, NULL,
     "Accepted for compatibility: uploads do not wait for data to age."},
    {"remote.log.copy.disable", CNK_CONFIG_BOOLEAN, "false", NULL, 0, 0, NULL, "Stop copying to the object store."},
    {"remote.log.delete.on.disable", CNK_CONFIG_BOOLEAN, "false", NULL, 0, 0, NULL,
     "Accepted for compatibility: records in the object store stay there until they expire."},
    {"remote.storage.enable", CNK_CONFIG_BOOLEAN, "false", NULL, 0, 0, NULL, "Copy old data to the object store."},
    {"retention.bytes", CNK_CONFIG_LONG, "-1", "log.retention.bytes", ANY_LOW, ANY_HIGH, NULL,
     "Bytes of a partition to keep; -1: no limit."},
    {CNK_RETENTION_GROUP, CNK_CONFIG_STRING, "", NULL, 0, 0, NULL,
     "A share group whose unfinished records are kept beyond retention.ms and retention.bytes."},
    {"retention.ms", CNK_CONFIG_LONG, "604800000", "log.retention.ms", -1, ANY_HIGH, NULL,
     "How long records are kept; -1: for ever."},
    {CNK_SCHEDULE_RECORDS_MAX, CNK_CONFIG_INT, "2000000", NULL, 1, 20000000, NULL,
     "With schedule.target: new records are refused while so many wait."},
    {CNK_SCHEDULE_TARGET, CNK_CONFIG_STRING, "", NULL, 0, 0, NULL,
     "Records wait here until their timestamps, and are then copied to this topic. It is set at the creation."},
    {"schema.logical.types", CNK_CONFIG_STRING, "all", NULL, 0, 0, logical_types,
     "With standard, decoded Avro leaves Debezium's dates, times and decimals, and a uuid on fixed, as they are "
     "stored."},
    {"search.order", CNK_CONFIG_STRING, "newest", "default.search.order", 0, 0, search_orders,
     "Which hits come first below /_documents, unless a search sorts: the newest, or those with the best score."},
    {"searchable", CNK_CONFIG_BOOLEAN, "false", "default.searchable", 0, 0, NULL,
     "Index the topic for full-text search."},
    {"searchable.enabled", CNK_CONFIG_BOOLEAN, "false", NULL, 0, 0, NULL, "Another name of searchable."},
    {"segment.bytes", CNK_CONFIG_INT, "1073741824", "log.segment.bytes", 14, INT32_MAX, NULL,
     "So many new bytes of a partition can be compacted."},
    {"segment.index.bytes", CNK_CONFIG_INT, "10485760", "log.index.size.max.bytes", 4, INT32_MAX, NULL,
     "Accepted for compatibility."},
    {"segment.jitter.ms", CNK_CONFIG_LONG, "0", "log.roll.jitter.ms", 0, ANY_HIGH, NULL, "Accepted for compatibility."},
    {"segment.ms", CNK_CONFIG_LONG, "604800000", "log.roll.ms", 1, ANY_HIGH, NULL,
     "Records of this age can be compacted."},
    {SQL_COLUMNS_OPTION, CNK_CONFIG_STRING, "", NULL, 0, 0, NULL,
     "The types of fields in SQL, such as: at timestamptz, total numeric."},
    {"sql.reader.schema", CNK_CONFIG_STRING, "latest", NULL, 0, 0, reader_schemas,
     "With writer, SQL, searches and new views read Avro and Protobuf records without the names and defaults of later "
     "versions."},
    {"unclean.leader.election.enable", CNK_CONFIG_BOOLEAN, "false", "unclean.leader.election.enable", 0, 0, NULL,
     "Accepted for compatibility: a replica without the committed records never leads."},
    {"undo.ms", CNK_CONFIG_LONG, "0", "undo.ms", 0, ANY_HIGH, NULL,
     "How long the topic can be restored after its deletion; 0: the deletion is final."},
    {"value.payload.validation", CNK_CONFIG_BOOLEAN, "false", NULL, 0, 0, NULL,
     "Refuse a value unless all of it matches its schema."},
    {"value.schema", CNK_CONFIG_STRING, "", NULL, 0, 0, NULL,
     "The subject whose latest schema decodes values without a schema's id: SUBJECT, or SUBJECT:Message for Protobuf."},
};

const cnk_topic_option cnk_topic_mappings = {CNK_TOPIC_MAPPINGS, CNK_CONFIG_STRING, "", NULL, 0, 0, NULL, ""};

#define COUNT (sizeof table / sizeof table[0])

static bool word_equal(const char *word, const char *value, size_t len);
static bool word_of(const char *const *choices, const char *value, size_t len);
static int check_number(const cnk_topic_option *option, const char *value, size_t len, chronik_error *err);
static int check_list(const cnk_topic_option *option, const char *value, size_t len, chronik_error *err);
static int check_replicas(const cnk_topic_option *option, const char *value, size_t len, chronik_error *err);
static int refuse(const cnk_topic_option *option, const char *value, size_t len, const char *why, chronik_error *err);
static void choices_text(const char *const *choices, char *out, size_t size);

typedef struct sources { /* of a topic's values */
    const cnk_meta_image *image;
    const cnk_meta_options *options;
    const cnk_meta_config *configs;
    size_t config_count;
} sources;
static const char *value_of(const sources *from, const char *name);

size_t cnk_topic_option_count(void) { return COUNT; }

const cnk_topic_option *cnk_topic_option_at(size_t i) { return i < COUNT ? &table[i] : NULL; }

const cnk_topic_option *cnk_topic_option_find(const char *name, size_t len) {
    for (size_t i = 0; i < COUNT; i++)
        if (word_equal(table[i].name, name, len)) return &table[i];
    return NULL;
}

bool cnk_topic_option_is_read_only(const char *name, bool is_set) {
    static const char *const prefixes[] = {"confluent.", "key.",  CNK_RETENTION_GROUP, "schema.", "search", "sql.",
                                           "undo.",      "value."};
    if (strncmp(name, "schedule.", strlen("schedule.")) == 0) return true; /* a tool's copy must not schedule too */

    /* Filters that were written for earlier releases list the other options by name. */
    if (is_set) return strcmp(name, "sql.reader.schema") == 0;

    for (size_t i = 0; i < sizeof prefixes / sizeof *prefixes; i++)
        if (strncmp(name, prefixes[i], strlen(prefixes[i])) == 0) return true;
    return false;
}

/* MirrorMaker copies them. After a refusal its producer would create the topic with the default retention. */
bool cnk_topic_option_is_foreign(const char *name) {
    static const char *const dropped[] = {"message.downconversion.enable", "message.format.version",
                                          "message.timestamp.difference.max.ms", NULL};
    if (cnk_topic_option_find(name, strlen(name))) return false;
    return word_of(dropped, name, strlen(name)) || strncmp(name, "confluent.", strlen("confluent.")) == 0 ||
           cnk_topic_option_replacement(name) != NULL;
}

const char *cnk_topic_option_replacement(const char *name) {
    return strncmp(name, "columnar.", strlen("columnar.")) == 0 ? "SQL reads every topic as it is; see chronik-sql(7)"
                                                                : NULL;
}

int cnk_topic_option_check(const cnk_topic_option *option, const char *value, size_t len, chronik_error *err) {
    char why[224], words[192];
    if (len > CNK_META_CONFIG_VALUE_MAX) return refuse(option, value, 32, "The value is too long", err);
    const char *remedy =
        strcmp(option->name, SQL_COLUMNS_OPTION) == 0 ? cnk_sql_declarations_check((cnk_text){value, len}) : NULL;
    if (remedy) return refuse(option, value, len < 32 ? len : 32, remedy, err);
    switch (option->type) {
    case CNK_CONFIG_BOOLEAN:
        if (!(len == 4 && strncasecmp(value, "true", 4) == 0) && !(len == 5 && strncasecmp(value, "false", 5) == 0))
            return refuse(option, value, len, "Expected value to be either true or false", err);
        return 0;
    case CNK_CONFIG_INT:
    case CNK_CONFIG_LONG:
    case CNK_CONFIG_SHORT:
    case CNK_CONFIG_DOUBLE: return check_number(option, value, len, err);
    case CNK_CONFIG_LIST: return check_list(option, value, len, err);
    default:
        if (option->choices == NULL || word_of(option->choices, value, len)) return 0;
        choices_text(option->choices, words, sizeof words);
        snprintf(why, sizeof why, "String must be one of: %s", words);
        return refuse(option, value, len, why, err);
    }
}

static const char *config_of(const cnk_meta_config *configs, size_t count, const char *name) {
    for (size_t i = 0; i < count; i++)
        if (strcmp(configs[i].name, name) == 0) return configs[i].value;
    return NULL;
}

const char *cnk_meta_schedule_fixed(const char *option) {
    static const cnk_meta_config fixed[] = {{"cleanup.policy", "delete"},
                                            {"max.decompressed.message.bytes", "67108864"},
                                            {"message.timestamp.after.max.ms", "315576000000"}, /* ten years */
                                            {"message.timestamp.before.max.ms", LONG_MAX_TEXT},
                                            {"message.timestamp.type", "CreateTime"},
                                            {"remote.storage.enable", "false"},
                                            {"retention.bytes", "-1"},
                                            {CNK_RETENTION_GROUP, ""},
                                            {"retention.ms", "-1"}};
    return config_of(fixed, sizeof fixed / sizeof *fixed, option);
}

static bool schedules(const cnk_meta_config *configs, size_t count) {
    const char *target = config_of(configs, count, CNK_SCHEDULE_TARGET);
    return target && target[0];
}

const char *cnk_meta_option_value(const cnk_meta_image *image, const cnk_meta_options *options,
                                  const cnk_meta_config *configs, size_t config_count, const cnk_topic_option *option) {
    const char *fixed = schedules(configs, config_count) ? cnk_meta_schedule_fixed(option->name) : NULL;
    if (fixed) return fixed;

    for (size_t i = 0; i < config_count; i++)
        if (strcmp(configs[i].name, option->name) == 0) return configs[i].value;
    const char *value = option->broker_name ? cnk_meta_broker_value(image, options, option->broker_name) : NULL;
    if (value == NULL && option->broker_name && image->broker_count > 0)
        value = cnk_meta_broker_config(image, CNK_META_FOUNDED, option->broker_name);
    return value ? value : option->default_value;
}

const char *cnk_meta_retention_group(const cnk_meta_topic *topic) {
    const char *group = cnk_meta_topic_config(topic, CNK_RETENTION_GROUP);
    return group && group[0] ? group : NULL;
}

bool cnk_meta_retention_group_is(const cnk_meta_topic *topic, const char *group) {
    const char *own = cnk_meta_retention_group(topic);
    return own && strcmp(own, group) == 0;
}

bool cnk_meta_topic_is_ordered_queue(const cnk_meta_image *image, const cnk_meta_topic *topic) {
    const char *group = cnk_meta_retention_group(topic);
    return (group && cnk_meta_group_settings(image, cnk_text_of(group)).ordered) ||
           cnk_meta_group_settings(image, (cnk_text){topic->name, topic->name_len}).ordered;
}

int cnk_topic_options_agree(const cnk_meta_image *image, const cnk_meta_options *options,
                            const cnk_meta_config *configs, size_t config_count, chronik_error *err) {
    const sources from = {image, options, configs, config_count};
    const long long least = strtoll(value_of(&from, "min.compaction.lag.ms"), NULL, 10);
    const long long most = strtoll(value_of(&from, "max.compaction.lag.ms"), NULL, 10);
    if (least > most)
        return cnk_error(err, CHRONIK_EINVALIDCONFIG, 0,
                         "conflict topic config setting min.compaction.lag.ms (%lld) > max.compaction.lag.ms (%lld)",
                         least, most);
    if (value_of(&from, CNK_RETENTION_GROUP)[0] && strstr(value_of(&from, "cleanup.policy"), "compact"))
        return cnk_error(err, CHRONIK_EINVALIDCONFIG, 0,
                         "Compaction would delete unfinished jobs. %s needs cleanup.policy=delete.",
                         CNK_RETENTION_GROUP);
    const char *remote = config_of(configs, config_count, "remote.storage.enable");
    if (remote == NULL || strcasecmp(remote, "true") != 0) return 0;
    if (!cnk_meta_has_tiering(image, options))
        return cnk_error(
            err, CHRONIK_EINVALIDCONFIG, 0,
            "Tiered Storage functionality is disabled in the broker. Topic cannot be configured with remote "
            "log storage.");
    if (strstr(value_of(&from, "cleanup.policy"), "compact") != NULL)
        return cnk_error(err, CHRONIK_EINVALIDCONFIG, 0, "Remote log storage is unsupported for the compacted topics");
    return 0;
}

/* Where there is an object store, every topic is in it that can be, unless it says that it does not want to. */
static void resolve_store(cnk_meta_topic *topic, const sources *from) {
    cnk_topic_settings *s = &topic->settings;
    const char *remote = cnk_meta_topic_config(topic, "remote.storage.enable");
    const bool unwanted = s->schedules || (remote && strcasecmp(remote, "false") == 0) ||
                          strcasecmp(value_of(from, "remote.log.copy.disable"), "true") == 0;
    s->stored = cnk_meta_has_tiering(from->image, from->options) && s->delete_ && !s->compact && !unwanted;
    s->local_retention_ms = strtoll(value_of(from, "local.retention.ms"), NULL, 10);
    s->local_retention_bytes = strtoll(value_of(from, "local.retention.bytes"), NULL, 10);
}

/* A topic that was made while nothing expired keeps its records, unless somebody has asked for something else. So does one in an object
 * store; also in a start that knows of none, though there has been one: or a forgotten option would delete years. */
static void resolve_retention(cnk_meta_topic *topic, const sources *from) {
    cnk_topic_settings *s = &topic->settings;
    s->retention_ms = strtoll(value_of(from, "retention.ms"), NULL, 10);
    s->retention_bytes = strtoll(value_of(from, "retention.bytes"), NULL, 10);
    s->own_ms = cnk_meta_topic_config(topic, "retention.ms") != NULL;
    s->own_bytes = cnk_meta_topic_config(topic, "retention.bytes") != NULL;
    s->retention_asked = s->own_ms || s->own_bytes ||
                         cnk_meta_broker_value(from->image, from->options, "log.retention.ms") ||
                         cnk_meta_broker_value(from->image, from->options, "log.retention.bytes");
    s->keeps_jobs = cnk_meta_retention_group(topic) != NULL;
    s->has_default_age = !s->own_ms && !cnk_meta_broker_value(from->image, from->options, "log.retention.ms");
    s->frees_space = s->retention_ms == 0 && !s->own_ms; /* people write 0 for "no limit" */
    if (s->frees_space) s->retention_ms = -1;
    s->retention_old = s->retention_asked && !topic->expires;
    const bool stores = cnk_meta_has_tiering(from->image, from->options) ||
                        from->image->features[CNK_FEATURE_SEGMENTS] > 0 || from->image->store_tiers;
    if (!s->retention_asked && (!topic->expires || stores)) s->retention_ms = s->retention_bytes = -1;
}

/* Returns whether somebody has set the option, for the topic or for the broker. */
static bool is_set(const sources *from, const char *name, const char *broker_name) {
    const cnk_meta_image *image = from->image;
    return config_of(from->configs, from->config_count, name) ||
           cnk_meta_broker_value(image, from->options, broker_name) ||
           (image->broker_count > 0 && cnk_meta_broker_config(image, CNK_META_FOUNDED, broker_name));
}

static uint8_t link_of(const cnk_meta_topic *topic) {
    if (cnk_meta_topic_config(topic, CNK_LINK_MARK_FORWARD)) return CNK_TOPIC_FORWARDED;
    if (!cnk_meta_topic_config(topic, CNK_LINK_MARK_FOLLOW)) return CNK_TOPIC_UNLINKED;
    return cnk_meta_topic_config(topic, CNK_LINK_MARK_PROMOTED) ? CNK_TOPIC_PROMOTED : CNK_TOPIC_FOLLOWING;
}

/* Values were checked when they were set; those from another version that are not understood become 0 or false. */
void cnk_meta_topic_resolve(cnk_meta_topic *topic, const cnk_meta_image *image, const cnk_meta_options *options) {
    const sources from = {image, options, topic->configs, topic->config_count};
    cnk_topic_settings *s = &topic->settings;
    long long bytes = strtoll(value_of(&from, "max.message.bytes"), NULL, 10);
    const char *policy = value_of(&from, "cleanup.policy");
    const char *codec = value_of(&from, "compression.type");
    s->view = cnk_meta_topic_config(topic, CNK_VIEW_QUERY) != NULL;
    s->schedules = schedules(topic->configs, topic->config_count);
    s->link = link_of(topic);
    s->closed = cnk_meta_topic_config(topic, CNK_LINK_MARK_CLOSED) != NULL;
    s->max_message_bytes = bytes > 0 && bytes <= INT32_MAX ? (uint32_t)bytes : 0;
    s->max_decompressed_bytes = (uint32_t)strtoul(value_of(&from, "max.decompressed.message.bytes"), NULL, 10);
    s->timestamp_before_max_ms = strtoll(value_of(&from, "message.timestamp.before.max.ms"), NULL, 10);
    s->timestamp_after_max_ms = strtoll(value_of(&from, "message.timestamp.after.max.ms"), NULL, 10);
    s->append_time = strcmp(value_of(&from, "message.timestamp.type"), "LogAppendTime") == 0;
    s->compact = strstr(policy, "compact") && !cnk_meta_retention_group(topic); /* the default policy may change */
    s->delete_ = strstr(policy, "delete") != NULL;
    s->min_insync_replicas = (int32_t)strtol(value_of(&from, "min.insync.replicas"), NULL, 10);
    resolve_retention(topic, &from);
    resolve_store(topic, &from);
    cnk_meta_validation_resolve(topic);
    s->dead_letters = strcasecmp(value_of(&from, "errors.deadletterqueue.group.enable"), "true") == 0;
    s->searchable = strcasecmp(value_of(&from, "searchable"), "true") == 0 ||
                    strcasecmp(value_of(&from, "searchable.enabled"), "true") == 0;
    s->orders_by_score = strcasecmp(value_of(&from, "search.order"), "score") == 0;
    s->dirty_ratio = strtod(value_of(&from, "min.cleanable.dirty.ratio"), NULL);
    s->delete_retention_ms = strtoll(value_of(&from, "delete.retention.ms"), NULL, 10);
    s->lag_min_ms = strtoll(value_of(&from, "min.compaction.lag.ms"), NULL, 10);
    s->lag_max_ms = strtoll(value_of(&from, "max.compaction.lag.ms"), NULL, 10);
    s->has_tombstone_deadline = is_set(&from, "delete.retention.ms", "log.cleaner.delete.retention.ms") ||
                                is_set(&from, "max.compaction.lag.ms", "log.cleaner.max.compaction.lag.ms");
    s->segment_ms = strtoll(value_of(&from, "segment.ms"), NULL, 10);
    const char *segment = cnk_meta_topic_config(topic, "internal.segment.bytes");
    s->segment_bytes = strtoll(segment ? segment : value_of(&from, "segment.bytes"), NULL, 10);
    s->undo_ms = strtoll(value_of(&from, "undo.ms"), NULL, 10);
    s->codec = CNK_TOPIC_CODEC_PRODUCER;
    s->codec_level = CNK_CODEC_LEVEL_DEFAULT;
    static const struct {
        const char *name;
        uint8_t number;
        const char *level;
    } numbers[] = {{"uncompressed", CNK_CODEC_NONE, NULL},
                   {"gzip", CNK_CODEC_GZIP, "compression.gzip.level"},
                   {"snappy", CNK_CODEC_SNAPPY, NULL},
                   {"lz4", CNK_CODEC_LZ4, "compression.lz4.level"},
                   {"zstd", CNK_CODEC_ZSTD, "compression.zstd.level"}};
    for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++) {
        if (strcmp(codec, numbers[i].name) != 0) continue;
        s->codec = numbers[i].number;
        if (numbers[i].level) s->codec_level = (int)strtol(value_of(&from, numbers[i].level), NULL, 10);
        if (!cnk_codec_level_valid(s->codec, s->codec_level)) s->codec_level = CNK_CODEC_LEVEL_DEFAULT;
    }
}

static const char *value_of(const sources *from, const char *name) {
    const cnk_topic_option *option = cnk_topic_option_find(name, strlen(name));
    CNK_ASSERT(option != NULL);
    return cnk_meta_option_value(from->image, from->options, from->configs, from->config_count, option);
}

static bool word_equal(const char *word, const char *value, size_t len) {
    return strlen(word) == len && memcmp(word, value, len) == 0;
}

static bool word_of(const char *const *choices, const char *value, size_t len) {
    for (size_t i = 0; choices[i]; i++)
        if (word_equal(choices[i], value, len)) return true;
    return false;
}

static int check_number(const cnk_topic_option *option, const char *value, size_t len, chronik_error *err) {
    static const char *const type_names[] = {[CNK_CONFIG_INT] = "INT",
                                             [CNK_CONFIG_SHORT] = "SHORT",
                                             [CNK_CONFIG_LONG] = "LONG",
                                             [CNK_CONFIG_DOUBLE] = "DOUBLE"};
    char text[64], why[96], *end = NULL;
    snprintf(why, sizeof why, "Not a number of type %s", type_names[option->type]);
    if (len == 0 || len >= sizeof text) return refuse(option, value, len, why, err);
    memcpy(text, value, len);
    text[len] = 0;
    errno = 0;
    double number;
    if (option->type == CNK_CONFIG_DOUBLE) {
        number = strtod(text, &end);
    } else {
        long long whole = strtoll(text, &end, 10);
        number = (double)whole;
        if (option->type == CNK_CONFIG_INT && (whole < INT32_MIN || whole > INT32_MAX)) errno = ERANGE;
    }
    if (*end != 0 || end == text || errno != 0 || isnan(number) || text[0] == ' ' || strpbrk(text, "xX"))
        return refuse(option, value, len, why, err);
    if (number < option->low || (option->low < 0 && option->high == 9 && number == 0)) {
        cnk_snprintf(why, sizeof why, "Value must be at least %.15g", option->low);
        return refuse(option, value, len, why, err);
    }
    if (number > option->high) {
        cnk_snprintf(why, sizeof why, "Value must be no more than %.15g", option->high);
        return refuse(option, value, len, why, err);
    }
    return 0;
}

static int check_list(const cnk_topic_option *option, const char *value, size_t len, chronik_error *err) {
    char why[160], words[128];
    if (option->choices == NULL) return 0;
    if (option->choices == replica_pairs) return check_replicas(option, value, len, err);
    for (size_t from = 0; from <= len;) {
        size_t to = from;
        while (to < len && value[to] != ',') to++;
        size_t a = from, b = to;
        while (a < b && value[a] == ' ') a++;
        while (b > a && value[b - 1] == ' ') b--;
        if (!word_of(option->choices, value + a, b - a) && len > 0) {
            choices_text(option->choices, words, sizeof words);
            snprintf(why, sizeof why, "String must be one of: %s", words);
            return refuse(option, value + a, b - a, why, err);
        }
        from = to + 1;
    }
    return 0;
}

static size_t digits(const char *text, size_t len) {
    size_t n = 0;
    while (n < len && text[n] >= '0' && text[n] <= '9') n++;
    return n;
}

/* "*", or partition:broker pairs; "" is none. */
static int check_replicas(const cnk_topic_option *option, const char *value, size_t len, chronik_error *err) {
    if (len == 0 || word_equal("*", value, len)) return 0;
    for (size_t at = 0;; at++) { /* a comma */
        size_t n = digits(value + at, len - at);
        bool good = n > 0 && at + n < len && value[at + n] == ':';
        at += n + 1;
        if (good) good = (n = digits(value + at, len - at)) > 0 && (at + n == len || value[at + n] == ',');
        if (!good)
            return refuse(option, value, len,
                          "It must be the literal '*' or a list of replicas in the following format: "
                          "[partitionId]:[brokerId],[partitionId]:[brokerId],...",
                          err);
        at += n;
        if (at == len) return 0;
    }
}

/* Kafka's sentence (ConfigException). */
static int refuse(const cnk_topic_option *option, const char *value, size_t len, const char *why, chronik_error *err) {
    return cnk_error(err, CHRONIK_EINVALIDCONFIG, 0, "Invalid value %.*s for configuration %s: %s",
                     (int)(len > 64 ? 64 : len), value, option->name, why);
}

static void choices_text(const char *const *choices, char *out, size_t size) {
    size_t at = 0;
    out[0] = 0;
    for (size_t i = 0; choices[i] && at < size; i++)
        at += (size_t)snprintf(out + at, size - at, "%s%s", i ? ", " : "", choices[i]);
}
