/* Brokers' options that change while brokers run: the table of them, and what an image holds.
 *
 * Names, types, defaults and allowed values are Kafka's. An option that gives topics their default is checked like the
 * topics' own (topic_config.c); the others stand here. What is in neither table cannot change while a broker runs.
 *
 * A row of an image has all options that are set for one node, or for all of them (CNK_META_ALL_BROKERS). It never
 * changes, and versions of the image share it. The table is constant. Any thread. */
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "platform/base/assert.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "platform/conf/conf.h"
#include "replication/meta/internal.h"
#include "replication/meta/option_text.h"

#define ANY_LOW (-HUGE_VAL)
#define ANY_HIGH HUGE_VAL
#define LONG_MAX_TEXT "9223372036854775807"
#define THREADS "Accepted for compatibility: see shards."
#define INTERVAL "The least time between two assignments of a group."
#define OFFLOAD "Whether large assignments may be computed on another thread."
#define CLEANER "Accepted for compatibility: compaction reads and writes as the disk likes it, in one thread."

static const cnk_broker_option table[] = {
    {{"background.threads", CNK_CONFIG_INT, "10", NULL, 1, INT32_MAX, NULL, THREADS}},
    {{"errors.deadletterqueue.auto.create.topics.enable", CNK_CONFIG_BOOLEAN, "false", NULL, 0, 0, NULL,
      "Whether topics for dead letters are made where they are missing."}},
    {{"errors.deadletterqueue.topic.name.prefix", CNK_CONFIG_STRING, "dlq.", NULL, 0, 0, NULL,
      "What the names of topics for dead letters begin with."}},
    {{"follower.replication.throttled.rate", CNK_CONFIG_LONG, LONG_MAX_TEXT, NULL, 0, ANY_HIGH, NULL,
      "Accepted for compatibility: see leader.replication.throttled.rate."}},
    {{"group.consumer.assignment.interval.ms", CNK_CONFIG_INT, "1000", NULL, 0, INT32_MAX, NULL, INTERVAL}},
    {{"group.consumer.assignor.offload.enable", CNK_CONFIG_BOOLEAN, "true", NULL, 0, 0, NULL, OFFLOAD}},
    {{"group.share.assignment.interval.ms", CNK_CONFIG_INT, "1000", NULL, 0, INT32_MAX, NULL, INTERVAL}},
    {{"group.share.assignor.offload.enable", CNK_CONFIG_BOOLEAN, "true", NULL, 0, 0, NULL, OFFLOAD}},
    {{"group.streams.assignment.interval.ms", CNK_CONFIG_INT, "1000", NULL, 0, INT32_MAX, NULL, INTERVAL}},
    {{"group.streams.assignor.offload.enable", CNK_CONFIG_BOOLEAN, "true", NULL, 0, 0, NULL, OFFLOAD}},
    {{"leader.replication.throttled.rate", CNK_CONFIG_LONG, LONG_MAX_TEXT, NULL, 0, ANY_HIGH, NULL,
      "Bytes a second that a node gives to new replicas. Where unset: 64 MiB while clients produce, else no limit."}},
    {{"log.cleaner.backoff.ms", CNK_CONFIG_LONG, "15000", NULL, 0, ANY_HIGH, NULL,
      "How often partitions are looked for that are to be compacted."}},
    {{"log.cleaner.dedupe.buffer.size", CNK_CONFIG_LONG, "134217728", NULL, 0, ANY_HIGH, NULL,
      "Memory for keys while a partition is compacted, 24 bytes for each."}},
    {{"log.cleaner.hours", CNK_CONFIG_STRING, "", NULL, 0, 0, NULL,
      "The hours of the day, UTC, in which compaction may begin: 22-6. Empty: all."}},
    {{"log.cleaner.io.buffer.load.factor", CNK_CONFIG_DOUBLE, "0.9", NULL, 0, ANY_HIGH, NULL, CLEANER}},
    {{"log.cleaner.io.buffer.size", CNK_CONFIG_INT, "524288", NULL, 0, INT32_MAX, NULL, CLEANER}},
    {{"log.cleaner.io.max.bytes.per.second", CNK_CONFIG_DOUBLE, "1.7976931348623157E308", NULL, 0, ANY_HIGH, NULL,
      "The most that compaction reads in a second."}},
    {{"log.cleaner.threads", CNK_CONFIG_INT, "1", NULL, 0, INT32_MAX, NULL, CLEANER}},
    {{"max.connection.creation.rate", CNK_CONFIG_INT, "2147483647", NULL, 1, INT32_MAX, NULL,
      "The most new connections in a second."}},
    {{"max.connections", CNK_CONFIG_INT, "2147483647", NULL, 1, INT32_MAX, NULL,
      "Connections at one time; more are closed at once. The limit of open files counts too."}},
    {{"max.connections.per.ip", CNK_CONFIG_INT, "2147483647", NULL, 0, INT32_MAX, NULL,
      "The most connections from one address."}},
    {{"max.connections.per.ip.overrides", CNK_CONFIG_STRING, "", NULL, 0, 0, NULL,
      "The most connections from single addresses."}},
    {{"num.io.threads", CNK_CONFIG_INT, "8", NULL, 1, INT32_MAX, NULL, THREADS}},
    {{"num.network.threads", CNK_CONFIG_INT, "3", NULL, 1, INT32_MAX, NULL, THREADS}},
    {{"num.recovery.threads.per.data.dir", CNK_CONFIG_INT, "2", NULL, 1, INT32_MAX, NULL, THREADS}},
    {{"num.replica.fetchers", CNK_CONFIG_INT, "1", NULL, 1, INT32_MAX, NULL, THREADS}},
    {{"producer.id.expiration.ms", CNK_CONFIG_INT, "86400000", NULL, 1, INT32_MAX, NULL,
      "How long an idle idempotent producer is remembered, by the timestamp of its last message."}},
    {{"replica.alter.log.dirs.io.max.bytes.per.second", CNK_CONFIG_LONG, LONG_MAX_TEXT, NULL, 0, ANY_HIGH, NULL,
      "Accepted for compatibility: a node has one data directory."}},
};

#define IDLE "Accepted for compatibility."
#define JAVA "Accepted for compatibility: there is no Java here."
#define LOGIN "Accepted for compatibility: the broker itself never logs in with Kerberos or OAuth."
#define STORE "Accepted for compatibility: see chronik-store(7)."

/* Kafka's other options that change at run time: stored and shown, and without effect. Those that narrow access or hold keys are not here,
 * since they would seem to hold. */
static const cnk_topic_option idle[] = {
    {"config.providers", CNK_CONFIG_LIST, "", NULL, 0, 0, NULL, JAVA},
    {"follower.fetch.last.tiered.offset.enable", CNK_CONFIG_BOOLEAN, "false", NULL, 0, 0, NULL, STORE},
    {"group.coordinator.cached.buffer.max.bytes", CNK_CONFIG_INT, "1048588", NULL, 524288, INT32_MAX, NULL, IDLE},
    {"metric.reporters", CNK_CONFIG_LIST, "", NULL, 0, 0, NULL, JAVA},
    {"remote.fetch.max.wait.ms", CNK_CONFIG_INT, "500", NULL, 1, INT32_MAX, NULL, STORE},
    {"remote.list.offsets.request.timeout.ms", CNK_CONFIG_LONG, "30000", NULL, 1, ANY_HIGH, NULL, STORE},
    {"remote.log.index.file.cache.total.size.bytes", CNK_CONFIG_LONG, "1073741824", NULL, 1, ANY_HIGH, NULL, STORE},
    {"remote.log.manager.copier.thread.pool.size", CNK_CONFIG_INT, "10", NULL, 1, INT32_MAX, NULL, STORE},
    {"remote.log.manager.copy.max.bytes.per.second", CNK_CONFIG_LONG, LONG_MAX_TEXT, NULL, 1, ANY_HIGH, NULL,
     "Accepted for compatibility: see object.store.upload.rate."},
    {"remote.log.manager.expiration.thread.pool.size", CNK_CONFIG_INT, "10", NULL, 1, INT32_MAX, NULL, STORE},
    {"remote.log.manager.fetch.max.bytes.per.second", CNK_CONFIG_LONG, LONG_MAX_TEXT, NULL, 1, ANY_HIGH, NULL, STORE},
    {"remote.log.manager.follower.thread.pool.size", CNK_CONFIG_INT, "2", NULL, 1, INT32_MAX, NULL, STORE},
    {"remote.log.reader.threads", CNK_CONFIG_INT, "10", NULL, 1, INT32_MAX, NULL, STORE},
    {"sasl.kerberos.kinit.cmd", CNK_CONFIG_STRING, "/usr/bin/kinit", NULL, 0, 0, NULL, LOGIN},
    {"sasl.kerberos.min.time.before.relogin", CNK_CONFIG_LONG, "60000", NULL, ANY_LOW, ANY_HIGH, NULL, LOGIN},
    {"sasl.kerberos.principal.to.local.rules", CNK_CONFIG_LIST, "DEFAULT", NULL, 0, 0, NULL, LOGIN},
    {"sasl.kerberos.service.name", CNK_CONFIG_STRING, NULL, NULL, 0, 0, NULL, LOGIN},
    {"sasl.kerberos.ticket.renew.jitter", CNK_CONFIG_DOUBLE, "0.05", NULL, ANY_LOW, ANY_HIGH, NULL, LOGIN},
    {"sasl.kerberos.ticket.renew.window.factor", CNK_CONFIG_DOUBLE, "0.8", NULL, ANY_LOW, ANY_HIGH, NULL, LOGIN},
    {"sasl.login.refresh.buffer.seconds", CNK_CONFIG_SHORT, "300", NULL, INT16_MIN, INT16_MAX, NULL, LOGIN},
    {"sasl.login.refresh.min.period.seconds", CNK_CONFIG_SHORT, "60", NULL, INT16_MIN, INT16_MAX, NULL, LOGIN},
    {"sasl.login.refresh.window.factor", CNK_CONFIG_DOUBLE, "0.8", NULL, ANY_LOW, ANY_HIGH, NULL, LOGIN},
    {"sasl.login.refresh.window.jitter", CNK_CONFIG_DOUBLE, "0.05", NULL, ANY_LOW, ANY_HIGH, NULL, LOGIN},
    {"sasl.mechanism.inter.broker.protocol", CNK_CONFIG_STRING, "GSSAPI", NULL, 0, 0, NULL,
     "Accepted for compatibility: nodes log in with cluster.secret."},
    {"share.coordinator.cached.buffer.max.bytes", CNK_CONFIG_INT, "1048588", NULL, 524288, INT32_MAX, NULL, IDLE},
    {"ssl.endpoint.identification.algorithm", CNK_CONFIG_STRING, "https", NULL, 0, 0, NULL,
     "Accepted for compatibility: a node always checks the name in the certificate of a node that it dials."},
    {"ssl.keymanager.algorithm", CNK_CONFIG_STRING, "SunX509", NULL, 0, 0, NULL, JAVA},
    {"ssl.protocol", CNK_CONFIG_STRING, "TLSv1.3", NULL, 0, 0, NULL,
     "Accepted for compatibility: see ssl.enabled.protocols."},
    {"ssl.secure.random.implementation", CNK_CONFIG_STRING, NULL, NULL, 0, 0, NULL, JAVA},
    {"ssl.truststore.type", CNK_CONFIG_STRING, "PEM", NULL, 0, 0, NULL,
     "Accepted for compatibility: the file's contents decide."},
    {"transaction.partition.verification.enable", CNK_CONFIG_BOOLEAN, "true", NULL, 0, 0, NULL, IDLE},
};

#define COUNT (sizeof table / sizeof table[0])
#define IDLE_COUNT (sizeof idle / sizeof idle[0])

enum { NAME_BYTES_MAX = 200, CONFIGS_MAX = 1000 }; /* names with a listener are not bounded by the tables */

static void from_topic(const cnk_topic_option *topic, cnk_broker_option *ret_option);
static bool is_of_one(const char *name);
static size_t position(const cnk_meta_image *image, int32_t node, bool *ret_found);
static const char *among(const cnk_meta_config *configs, size_t count, const char *name);

/* ---- the table -------------------------------------------------------------------------------------------------- */

bool cnk_broker_option_at(size_t i, cnk_broker_option *ret_option) {
    if (i < COUNT) {
        *ret_option = table[i];
        return true;
    }
    i -= COUNT;
    if (i < IDLE_COUNT) {
        *ret_option = (cnk_broker_option){.row = idle[i]};
        return true;
    }
    i -= IDLE_COUNT;
    for (size_t t = 0; t < cnk_topic_option_count(); t++) {
        const cnk_topic_option *topic = cnk_topic_option_at(t);
        if (topic->broker_name == NULL || i-- > 0) continue;
        from_topic(topic, ret_option);
        return true;
    }
    return false;
}

/* Whether the name is listener.name.LISTENER.OPTION, and a listener may have the option. */
static bool is_of_listener(const char *name, size_t len, const char *option) {
    const size_t prefix = strlen(CNK_META_LISTENER_PREFIX);
    if (len <= prefix || memcmp(name, CNK_META_LISTENER_PREFIX, prefix) != 0) return false;

    const size_t n = strlen(option);
    return len > prefix + n + 1 && len <= NAME_BYTES_MAX && name[len - n - 1] == '.' &&
           memcmp(name + len - n, option, n) == 0 && (is_of_one(option) || strcmp(option, "num.network.threads") == 0);
}

/* A start asks this for each pair of options, so the first letter decides where it can. */
static inline bool is_named(const char *name, size_t len, const char *option) {
    if (name[0] == option[0] && strlen(option) == len && memcmp(option, name, len) == 0) return true;
    return name[0] == CNK_META_LISTENER_PREFIX[0] && is_of_listener(name, len, option);
}

bool cnk_broker_option_find(const char *name, size_t len, cnk_broker_option *ret_option) {
    if (len == 0) return false;
    for (size_t i = 0; i < COUNT; i++)
        if (is_named(name, len, table[i].row.name)) return cnk_broker_option_at(i, ret_option);
    for (size_t i = 0; i < IDLE_COUNT; i++)
        if (is_named(name, len, idle[i].name)) return cnk_broker_option_at(COUNT + i, ret_option);
    const cnk_topic_option *topic;
    for (size_t i = 0; (topic = cnk_topic_option_at(i)); i++) {
        if (!topic->broker_name || !is_named(name, len, topic->broker_name)) continue;
        from_topic(topic, ret_option);
        return true;
    }
    return false;
}

/* "22-6": two hours of the day. */
static bool are_hours(const char *value, size_t len) {
    unsigned from = 24, to = 24;
    char text[8], rest = 0;
    if (len == 0) return true;
    snprintf(text, sizeof text, "%.*s", (int)(len < 7 ? len : 7), value);
    return len <= 5 && value[0] >= '0' && value[0] <= '9' && sscanf(text, "%2u-%2u%c", &from, &to, &rest) == 2 &&
           from < 24 && to < 24;
}

int cnk_broker_option_check(const char *name, const char *value, size_t len, int32_t node, chronik_error *err) {
    cnk_broker_option option;
    if (node == CNK_META_ALL_BROKERS && is_of_one(name))
        return cnk_error(err, CHRONIK_EINVALIDREQUEST, 0,
                         "Cannot update these configs at default cluster level, broker id must be specified: [%s]",
                         name);
    const bool is_dynamic = cnk_broker_option_find(name, strlen(name), &option);
    if (!is_dynamic && (strstr(name, "ssl.keystore.") || strstr(name, "ssl.truststore.")))
        return cnk_error(
            err, CHRONIK_EINVALIDREQUEST, 0,
            "Cannot update these configs dynamically: [%.80s]. Replace the file, which the node reloads by "
            "itself (tls.reload.ms). Another path or password takes a restart",
            name);
    if (!is_dynamic)
        return cnk_error(err, CHRONIK_EINVALIDREQUEST, 0, "Cannot update these configs dynamically: [%s]", name);
    if (strcmp(name, "ssl.truststore.type") == 0)
        return cnk_error(err, CHRONIK_EINVALIDREQUEST, 0,
                         "%s changes only for one listener. Put %sLISTENER. before it.", name,
                         CNK_META_LISTENER_PREFIX);
    if (cnk_topic_option_check(&option.row, value, len, err) != 0 ||
        cnk_meta_option_check_entries(&option.row, (cnk_text){value, len}, err) != 0)
        return CHRONIK_EINVALIDREQUEST;
    if (strcmp(name, "log.cleaner.hours") == 0 && !are_hours(value, len))
        return cnk_error(err, CHRONIK_EINVALIDREQUEST, 0,
                         "log.cleaner.hours are two hours of the day, UTC, as in 22-6, not '%.*s'",
                         (int)(len < 60 ? len : 60), value);
    if (strcmp(name, "max.connections.per.ip.overrides") == 0 &&
        cnk_conf_address_limit((cnk_text){value, len}, "", &(int64_t){0}, err))
        return CHRONIK_EINVALIDREQUEST;
    return 0;
}

/* Behind four of them stand others (hours, minutes): they have a default for topics, and none of their own. */
static void from_topic(const cnk_topic_option *topic, cnk_broker_option *ret_option) {
    static const char *const none[] = {"log.flush.interval.ms", "log.retention.ms", "log.roll.jitter.ms",
                                       "log.roll.ms"};
    *ret_option = (cnk_broker_option){.row = *topic};
    ret_option->row.name = topic->broker_name;
    ret_option->row.broker_name = NULL;
    for (size_t i = 0; i < sizeof none / sizeof none[0]; i++)
        if (strcmp(none[i], topic->broker_name) == 0) ret_option->row.default_value = NULL;
}

/* Kafka's options that each broker has for itself; those that end with a dot are whole families. */
static bool is_of_one(const char *name) {
    static const char *const names[] = {"cordoned.log.dirs",       "listener.", "listeners",
                                        "principal.builder.class", "sasl.",     "ssl."};
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        const size_t len = strlen(names[i]);
        if (names[i][len - 1] == '.' ? strncmp(name, names[i], len) == 0 : strcmp(name, names[i]) == 0) return true;
    }
    return false;
}

/* ---- in an image ------------------------------------------------------------------------------------------------ */

const cnk_meta_broker *cnk_meta_broker_find(const cnk_meta_image *image, int32_t node) {
    bool found;
    const size_t at = position(image, node, &found);
    return found ? image->brokers[at] : NULL;
}

const char *cnk_meta_broker_config(const cnk_meta_image *image, int32_t node, const char *name) {
    const cnk_meta_broker *b = cnk_meta_broker_find(image, node);
    return b ? among(b->configs, b->config_count, name) : NULL;
}

const char *cnk_meta_broker_value(const cnk_meta_image *image, const cnk_meta_options *options, const char *name) {
    const char *value = cnk_meta_broker_config(image, options->node_id, name);
    if (value == NULL) value = cnk_meta_broker_config(image, CNK_META_ALL_BROKERS, name);
    return value || options->broker_value == NULL ? value : options->broker_value(options->arg, name);
}

static const char *among(const cnk_meta_config *configs, size_t count, const char *name) {
    for (size_t i = 0; i < count; i++)
        if (strcmp(configs[i].name, name) == 0) return configs[i].value;
    return NULL;
}

int cnk_broker_options_agree(const cnk_meta_image *image, const cnk_meta_options *options, int32_t node,
                             const cnk_meta_config *configs, size_t config_count, chronik_error *err) {
    static const char *const names[] = {"log.cleaner.min.compaction.lag.ms", "log.cleaner.max.compaction.lag.ms"};
    const int32_t levels[] = {options->node_id, CNK_META_ALL_BROKERS};
    long long lag[2];
    if (config_count > CONFIGS_MAX)
        return cnk_error(err, CHRONIK_EINVALIDREQUEST, 0, "A broker has at most %d options of its own; delete some.",
                         CONFIGS_MAX);
    for (int i = 0; i < 2; i++) {
        cnk_broker_option option;
        const char *value = NULL;
        for (int l = 0; l < 2 && value == NULL; l++)
            value = levels[l] == node ? among(configs, config_count, names[i])
                                      : cnk_meta_broker_config(image, levels[l], names[i]);
        if (value == NULL && options->broker_value) value = options->broker_value(options->arg, names[i]);
        if (value == NULL && cnk_broker_option_find(names[i], strlen(names[i]), &option))
            value = option.row.default_value;
        lag[i] = value ? strtoll(value, NULL, 10) : 0;
    }
    if (lag[0] <= lag[1]) return 0;
    return cnk_error(err, CHRONIK_EINVALIDREQUEST, 0,
                     "conflict topic config setting min.compaction.lag.ms (%lld) > max.compaction.lag.ms (%lld)",
                     lag[0], lag[1]);
}

int cnk_meta_broker_new(int32_t node, size_t configs, cnk_meta_broker **ret_broker) {
    cnk_meta_broker *b = cnk_calloc(1, sizeof *b);
    if (b == NULL) return CHRONIK_ENOMEM;
    atomic_init(&b->refs, 1);
    b->node = node;
    b->configs = cnk_calloc(configs ? configs : 1, sizeof *b->configs);
    if (b->configs == NULL) {
        cnk_free(b);
        return CHRONIK_ENOMEM;
    }
    b->config_count = configs;
    *ret_broker = b;
    return 0;
}

void cnk_meta_broker_unref(cnk_meta_broker *b) {
    if (b == NULL || atomic_fetch_sub_explicit(&b->refs, 1, memory_order_acq_rel) != 1) return;
    for (size_t i = 0; i < b->config_count; i++) {
        cnk_free(b->configs[i].name);
        cnk_free(b->configs[i].value);
    }
    cnk_free(b->configs);
    cnk_free(b);
}

int cnk_meta_image_broker_set(cnk_meta_image *image, cnk_meta_broker *broker) {
    bool found;
    const size_t at = position(image, broker->node, &found), rest = image->broker_count - at;
    if (found) {
        cnk_meta_broker_unref(image->brokers[at]);
        image->brokers[at] = broker;
    } else {
        cnk_meta_broker **more = cnk_realloc(image->brokers, (image->broker_count + 1) * sizeof(cnk_meta_broker *));
        if (more == NULL) return CHRONIK_ENOMEM;
        image->brokers = more;
        memmove(more + at + 1, more + at, rest * sizeof(cnk_meta_broker *));
        more[at] = broker;
        image->broker_count++;
    }
    if (broker->config_count > 0) return 0;
    image->broker_count--; /* nothing is set any more: no row */
    memmove(image->brokers + at, image->brokers + at + 1, (image->broker_count - at) * sizeof(cnk_meta_broker *));
    cnk_meta_broker_unref(broker);
    return 0;
}

/* They are few: one for each node that has options of its own. */
static size_t position(const cnk_meta_image *image, int32_t node, bool *ret_found) {
    size_t at = 0;
    while (at < image->broker_count && image->brokers[at]->node < node) at++;
    *ret_found = at < image->broker_count && image->brokers[at]->node == node;
    return at;
}
