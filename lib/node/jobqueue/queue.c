/* A queue's policy and its topics. The policy is stored before the job topic exists, so no worker finds jobs without it. */
#include "node/jobqueue/queue.h"

#include <stdio.h>
#include <stdlib.h>

#include "node/client/call_sync.h"
#include "node/client/proxy.h"
#include "node/client/queue_calls.h"
#include "node/jobqueue/describe.h"
#include "node/jobqueue/errors.h"
#include "node/runtime/queue.h"
#include "node/runtime/state.h"
#include "platform/base/assert.h"
#include "platform/base/cancel.h"
#include "platform/base/due.h"
#include "platform/base/error.h"
#include "platform/base/suffix.h"
#include "platform/conf/setting.h"
#include "platform/io/posix.h"
#include "replication/meta/group_config.h"
#include "replication/meta/retention_group.h"

#define ATTEMPTS "share.delivery.count.limit"
enum { GIVEN_MAX = 32, LETTER_HEADERS_BYTES = 128 << 10, GROUP_PATIENCE_MS = 2000 };

/* clang-format off */
/* These replace no stored option. */
static const char *const retry_defaults[] = {
    ATTEMPTS,                        "10",
    "share.redelivery.delay.ms",     "10000",
    "share.redelivery.delay.max.ms", "3600000",
    NULL};

static const char *const worker_defaults[] = {
    "group.protocol",                            "share",
    "lock.renew.ms",                             "-1",
    "max.poll.interval.ms",                      "2147483647",
    "max.poll.records",                          "1",
    "share.auto.offset.reset",                   "earliest",
    "share.renew.acknowledge.enable",            "true",
    "errors.deadletterqueue.copy.record.enable", "true",
    NULL};

static const char *const letter_options[] = {
    "cleanup.policy",        "delete",
    CNK_TOPIC_TAKES_LETTERS, "true",
    "retention.bytes",       "-1",
    "retention.ms",          "-1",
    NULL};
/* clang-format on */

#define JOB_OPTIONS(q) ((const char *const[]){"cleanup.policy", "delete", CNK_RETENTION_GROUP, (q)->name, NULL})

/* ---- settings ----------------------------------------------------------------------------------------------------- */

static const char *get(const queue_settings *s, const char *name) {
    for (size_t i = 0; i < s->count; i++)
        if (strcmp(s->at[2 * i], name) == 0) return s->at[2 * i + 1];
    return NULL;
}

static void put(queue_settings *s, const char *name, const char *value) {
    size_t i = 0;
    while (i < s->count && strcmp(s->at[2 * i], name) != 0) i++;
    CNK_ASSERT(i < QUEUE_SETTINGS_MAX);

    s->at[2 * i] = name;
    s->at[2 * i + 1] = value;
    s->count += i == s->count;
}

static void put_all(queue_settings *s, const char *const *pairs) {
    for (; pairs[0]; pairs += 2) put(s, pairs[0], pairs[1]);
}

const char *cnk_jobqueue_letters(const chronik_jobqueue *q, const chronik_event *topic) {
    const char *given = get(&q->given, CNK_GROUP_DEAD_LETTER_TOPIC);
    if (given) return given;

    const char *stored = cnk_jobqueue_stored(topic, CNK_GROUP_DEAD_LETTER_TOPIC);
    return stored[0] ? stored : q->letters;
}

long cnk_jobqueue_poll_jobs(const chronik_jobqueue *q) {
    const char *given = get(&q->given, "max.poll.records");
    return given ? strtol(given, NULL, 10) : 1;
}

/* `topic` is the description of the job topic, or NULL. */
static void put_worker_settings(queue_settings *s, const chronik_jobqueue *q, const chronik_event *topic) {
    put_all(s, worker_defaults);
    put_all(s, q->given.at);
    put(s, CNK_GROUP_DEAD_LETTER_TOPIC, cnk_jobqueue_letters(q, topic));
}

/* Stores the options that the group lacks. */
static int store_policy(const chronik_jobqueue *q, chronik_error *err) {
    queue_settings all = {0}, policy = {0};
    put_all(&all, retry_defaults);
    put_worker_settings(&all, q, NULL);

    for (const char **s = all.at; s[0]; s += 2)
        if (cnk_group_option_find(s[0], &(cnk_topic_option){0})) put(&policy, s[0], s[1]);

    chronik_queue *waiter;
    const int rc = cnk_queue_new_waiter(err, &waiter);
    if (rc) return rc;
    return cnk_client_await(waiter, cnk_client_group_defaults(q->node, q->name, policy.at, waiter, NULL), err, NULL);
}

/* Any value but `none` counts, so that the broker refuses a misspelt one. */
static bool wants_order(const chronik_jobqueue *q) {
    const char *order = get(&q->given, CNK_GROUP_ORDER);
    return order && strcmp(order, "none") != 0;
}

/* Turns order on before the program adds a job, since any other worker would run the jobs in any order (J27). `topic` is the
 * description of the job topic, or NULL. */
static int store_order(const chronik_jobqueue *q, const chronik_event *topic, chronik_error *err) {
    const char *order = get(&q->given, CNK_GROUP_ORDER), *on_failure = get(&q->given, CNK_GROUP_ORDER_ON_FAILURE);
    if (!wants_order(q) || strcmp(order, cnk_jobqueue_stored(topic, CNK_GROUP_ORDER)) == 0) return 0;

    const char *const options[] = {CNK_GROUP_ORDER, order, on_failure ? CNK_GROUP_ORDER_ON_FAILURE : NULL, on_failure,
                                   NULL};
    chronik_error why = CHRONIK_ERROR_INIT;
    chronik_queue *waiter;
    int rc = cnk_queue_new_waiter(&why, &waiter);
    if (!rc) rc = cnk_client_await(waiter, cnk_client_group_set(q->node, q->name, options, waiter, NULL), &why, NULL);
    if (!rc) return 0;

    const bool is_old = rc == CHRONIK_EUNSUPPORTED && cnk_proxy_of_node(q->node);
    return cnk_error(err, rc, 0, "cannot store " CNK_GROUP_ORDER ": %s", is_old ? CNK_JOBQUEUE_OLD_SERVER : why.text);
}

/* ---- topics ------------------------------------------------------------------------------------------------------- */

static int check_topic(const char *name, const chronik_event *topic, const char *const *needed, chronik_error *err) {
    char lacking[sizeof err->text] = "";

    for (; needed[0]; needed += 2) {
        const size_t len = strlen(lacking);
        if (strcmp(cnk_jobqueue_value(topic, needed[0]), needed[1]) == 0) continue;
        snprintf(lacking + len, sizeof lacking - len, "%s%s=%s", len ? ", " : "", needed[0], needed[1]);
    }

    if (!lacking[0]) return 0;
    return cnk_error(err, CHRONIK_EINVAL, 0, "the existing topic %s could lose jobs. Alter it to have %s", name,
                     lacking);
}

/* Returns EUNKNOWNTOPIC if the topic is missing. */
static int check_letters(const chronik_jobqueue *q, const char *name, chronik_error *err) {
    chronik_event *topic = NULL;
    int rc = chronik_topic_describe_sync(q->node, name, err, &topic);
    if (!rc) rc = check_topic(name, topic, letter_options, err);

    chronik_event_free(topic);
    return rc;
}

/* A dead letter has its job uncompressed, and more headers. `repairs`: an existing topic gets the options too. */
static int create_letters(const chronik_jobqueue *q, const chronik_event *jobs, bool repairs, chronik_error *err) {
    const long long most = 2 * strtoll(cnk_jobqueue_value(jobs, "max.message.bytes"), NULL, 10) + LETTER_HEADERS_BYTES;
    char bytes[24];
    snprintf(bytes, sizeof bytes, "%lld", most < INT32_MAX ? most : INT32_MAX);

    queue_settings settings = {0};
    put_all(&settings, letter_options);
    put(&settings, "max.message.bytes", bytes);

    chronik_topic_options options = CHRONIK_TOPIC_OPTIONS_INIT;
    options.settings = settings.at;
    const int rc = chronik_topic_create_sync(q->node, q->letters, &options, err);
    return rc == CHRONIK_ETOPICEXISTS && repairs ? chronik_topic_alter_sync(q->node, q->letters, &options, err) : rc;
}

/* A program that only adds jobs must go on with an invalid value. The worker reports such a value. */
static int store_policy_or_warn(const chronik_jobqueue *q, chronik_error *err) {
    const int rc = store_policy(q, err);
    if (rc != CHRONIK_EINVALIDCONFIG && rc != CHRONIK_EPOLICY) return rc;

    cnk_runtime_log(cnk_runtime_of(cnk_proxy_here(q->node)), CHRONIK_LOG_WARN,
                    "queue %s has no delays and dead letters until its own worker starts: %s", q->name, err->text);
    return 0;
}

/* A group's options outlast both the group and its topic. */
static void warn_of_inherited(const chronik_jobqueue *q, const chronik_event *topic) {
    for (const char *const *s = retry_defaults; s[0]; s += 2) {
        const char *stored = cnk_jobqueue_stored(topic, s[0]), *given = get(&q->given, s[0]);
        const char *wanted = given ? given : s[1];
        if (!stored[0] || strcmp(stored, wanted) == 0) continue;

        cnk_runtime_log(cnk_runtime_of(cnk_proxy_here(q->node)), CHRONIK_LOG_WARN,
                        "queue %s is new, but keeps its group's earlier %s=%s instead of %s. A worker that names the "
                        "setting replaces it",
                        q->name, s[0], stored, wanted);
    }
}

/* An open that will be refused stores no policy, since the next open would inherit its dead-letter topic. */
static int create_jobs(const chronik_jobqueue *q, chronik_error *err, chronik_event **ret_topic) {
    const char *letters = get(&q->given, CNK_GROUP_DEAD_LETTER_TOPIC);
    if (cnk_topic_name_check(q->name, strlen(q->name), err) ||
        (letters && cnk_topic_name_check(letters, strlen(letters), err)))
        return CHRONIK_EINVALIDTOPIC;

    int rc = letters ? check_letters(q, letters, err) : 0;
    if (!rc || rc == CHRONIK_EUNKNOWNTOPIC) rc = store_order(q, NULL, err);
    if (!rc) rc = store_policy_or_warn(q, err);

    chronik_topic_options options = CHRONIK_TOPIC_OPTIONS_INIT;
    options.settings = JOB_OPTIONS(q);
    if (wants_order(q)) options.partitions = 1; /* so that unique jobs keep their order too (J25) */
    if (!rc) rc = chronik_topic_create_sync(q->node, q->name, &options, err);
    if (!rc) rc = chronik_topic_describe_sync(q->node, q->name, err, ret_topic);
    if (!rc) warn_of_inherited(q, *ret_topic);
    return rc;
}

/* ---- opening ------------------------------------------------------------------------------------------------------ */

static int keep(chronik_jobqueue *q, const char *prefix, const char *text, chronik_error *err, const char **ret_copy) {
    char *copy = cnk_arena_alloc(&q->arena, strlen(prefix) + strlen(text) + 1);
    if (!copy) {
        cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
        return CHRONIK_ENOMEM;
    }

    stpcpy(stpcpy(copy, prefix), text);
    *ret_copy = copy;
    return 0;
}

/* Takes a setting as a node takes its options. A consumer and its group know only dots and plain numbers. */
static int keep_setting(chronik_jobqueue *q, const char *name, const char *value, chronik_error *err) {
    const char *option = NULL;
    int rc = keep(q, "", name, err, &option);
    if (rc) return rc;
    for (char *at = strchr(option, '_'); at; at = strchr(at, '_')) *at = '.';

    const bool is_time = cnk_ends_with(option, ".ms");
    const cnk_conf_option form = {
        .name = option, .type = is_time ? CNK_CONF_MS : CNK_CONF_BYTES, .min = -1, .max = INT64_MAX, .unit = ""};
    char plain[24];
    int64_t number = 0;
    if ((is_time || cnk_ends_with(option, ".bytes")) && cnk_conf_setting_parse(&form, value, NULL, &number) == 0) {
        snprintf(plain, sizeof plain, "%lld", (long long)number);
        value = plain;
    }

    rc = keep(q, "", value, err, &value);
    if (!rc) put(&q->given, option, value);
    return rc;
}

static int keep_arguments(chronik_jobqueue *q, const char *name, const char *const *s, chronik_error *err) {
    int rc = keep(q, "", name, err, &q->name);
    if (!rc) rc = keep(q, "dlq.", name, err, &q->letters);
    if (!rc) rc = keep(q, name, CNK_DUE_TOPIC_SUFFIX, err, &q->scheduled);

    for (; !rc && s && s[0]; s += 2) {
        if (!s[1]) return cnk_error(err, CHRONIK_EINVAL, 0, "the setting %s has no value", s[0]);
        if (q->given.count == GIVEN_MAX)
            return cnk_error(err, CHRONIK_EINVAL, 0, "a queue takes at most %d settings", GIVEN_MAX);

        rc = keep_setting(q, s[0], s[1], err);
    }
    return rc;
}

/* A consumer checks the names, and stores nothing before its first poll. */
static int check_settings(const chronik_jobqueue *q, chronik_error *err) {
    queue_settings settings = {0};
    chronik_consumer *consumer = NULL;
    put_worker_settings(&settings, q, NULL);

    const int rc = chronik_consumer_new(q->node, q->name, settings.at, err, &consumer);
    chronik_consumer_free(consumer);
    return rc;
}

static int set_up(chronik_jobqueue *q, chronik_error *err) {
    chronik_event *jobs = NULL;
    int rc = q->given.count > 0 ? check_settings(q, err) : 0;

    if (!rc) rc = chronik_topic_describe_sync(q->node, q->name, err, &jobs);
    if (rc == CHRONIK_EUNKNOWNTOPIC) rc = create_jobs(q, err, &jobs);
    if (!rc) rc = check_topic(q->name, jobs, JOB_OPTIONS(q), err);

    if (!rc) rc = keep(q, "", cnk_jobqueue_letters(q, jobs), err, &q->letters);
    if (!rc) rc = check_letters(q, q->letters, err);
    if (jobs && rc == CHRONIK_EUNKNOWNTOPIC) rc = create_letters(q, jobs, false, err);
    if (!rc) rc = store_order(q, jobs, err);

    chronik_event_free(jobs);
    return rc;
}

static void warn_of_start(const chronik_jobqueue *q) {
    const char *start = get(&q->given, "share.auto.offset.reset");
    if (start && strcmp(start, "earliest") != 0)
        cnk_runtime_log(
            cnk_runtime_of(cnk_proxy_here(q->node)), CHRONIK_LOG_WARN,
            "queue %s skips jobs that are added before its first worker starts. Leave share.auto.offset.reset out",
            q->name);
}

/* Adding jobs needs no coordinator, so the open waits only briefly for one. The counts report the same trouble. */
static void warn_of_group(const chronik_jobqueue *q) {
    chronik_queue *events = NULL;
    chronik_event *group = NULL;
    if (chronik_queue_new(NULL, &events)) return;

    const bool has_answer = chronik_group_describe(q->node, q->name, events, NULL) == 0 &&
                            chronik_queue_poll(events, GROUP_PATIENCE_MS, &group) == 1;
    if (has_answer && cnk_jobqueue_group_is_taken(group))
        cnk_runtime_log(cnk_runtime_of(cnk_proxy_here(q->node)), CHRONIK_LOG_WARN,
                        "queue %s: " CNK_JOBQUEUE_GROUP_IS_TAKEN, q->name, q->name);

    chronik_event_free(group);
    chronik_queue_free(events);
}

int chronik_jobqueue_open(chronik_node *node, const char *name, const char *const *settings, chronik_error *err,
                          chronik_jobqueue **ret_jobqueue) {
    CNK_DEFER_CANCEL();
    if (!node || !name || !ret_jobqueue)
        return cnk_error(err, CHRONIK_EINVAL, 0, "node, name and ret_jobqueue must not be NULL");

    chronik_jobqueue *q = cnk_calloc(1, sizeof *q);
    if (!q) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    q->node = node;
    q->refs = 1;
    cnk_arena_init(&q->arena, 512, 0);
    atomic_fetch_add(&cnk_runtime_of(q->node)->holders, CNK_RUNTIME_HOLDER);

    chronik_error why = CHRONIK_ERROR_INIT;
    const uint64_t began_ns = cnk_posix_now_ns();
    int rc = keep_arguments(q, name, settings, &why);
    if (!rc) rc = set_up(q, &why);
    while (cnk_jobqueue_retries(rc, began_ns)) rc = set_up(q, &why);

    if (rc) {
        chronik_jobqueue_free(q);
        return cnk_error_because(err, rc, &why);
    }
    warn_of_start(q);
    warn_of_group(q);
    *ret_jobqueue = q;
    return 0;
}

void chronik_jobqueue_free(chronik_jobqueue *q) {
    if (!q || atomic_fetch_sub(&q->refs, 1) != 1) return;
    cnk_runtime *rt = cnk_runtime_of(q->node);

    cnk_arena_free(&q->arena);
    cnk_free(q);
    if (!cnk_forked(rt->process)) cnk_runtime_release(rt, CNK_RUNTIME_HOLDER);
}

const char *chronik_jobqueue_dead_letters(const chronik_jobqueue *q) { return q ? q->letters : NULL; }

/* ---- adding jobs -------------------------------------------------------------------------------------------------- */

static int restore(const chronik_jobqueue *q, const chronik_event *jobs, chronik_error *err) {
    chronik_topic_options options = CHRONIK_TOPIC_OPTIONS_INIT;
    options.settings = JOB_OPTIONS(q);

    int rc = store_order(q, NULL, err);
    if (!rc) rc = chronik_topic_alter_sync(q->node, q->name, &options, err);
    if (!rc) rc = create_letters(q, jobs, true, err);
    return rc ? rc : store_policy_or_warn(q, err);
}

/* The broker itself protects the successor of a deleted topic. */
int chronik_jobqueue_repair_sync(chronik_jobqueue *q, chronik_error *err) {
    CNK_DEFER_CANCEL();
    if (!q) return cnk_error(err, CHRONIK_EINVAL, 0, "jobqueue must not be NULL");

    chronik_error why = CHRONIK_ERROR_INIT;
    chronik_event *jobs = NULL;
    int rc = chronik_topic_describe_sync(q->node, q->name, &why, &jobs);

    if (!rc && strcmp(cnk_jobqueue_value(jobs, CNK_RETENTION_GROUP), q->name) != 0) {
        const uint64_t began_ns = cnk_posix_now_ns();
        do rc = restore(q, jobs, &why);
        while (cnk_jobqueue_retries(rc, began_ns));
    }

    chronik_event_free(jobs);
    return rc ? cnk_error_because(err, rc, &why) : 0;
}

/* The first job of a topic may have created it, without the queue's options. */
static int check_after_adding(chronik_jobqueue *q, int64_t offset, chronik_error *err) {
    chronik_error why = CHRONIK_ERROR_INIT;
    const int rc = offset == 0 ? chronik_jobqueue_repair_sync(q, &why) : 0;
    if (!rc) return 0;

    return cnk_error(err, cnk_jobqueue_error_is(rc, ERROR_UNCERTAIN) ? rc : CHRONIK_ESTORAGE, 0,
                     "the jobs are stored, but the queue's topics cannot be checked: %s", why.text);
}

int chronik_jobqueue_add_sync(chronik_jobqueue *q, const chronik_record *jobs, size_t job_count, chronik_error *err,
                              int64_t *ret_offset) {
    if (!q) return cnk_error(err, CHRONIK_EINVAL, 0, "jobqueue must not be NULL");

    int64_t offset = -1;
    int rc = chronik_produce_sync(q->node, q->name, -1, jobs, job_count, err, &offset);
    if (!rc) rc = check_after_adding(q, offset, err);
    if (!rc && ret_offset) *ret_offset = offset;
    return rc;
}

/* Each partition remembers its own keys. Partition 0 is the one choice that added partitions do not change. */
static int produce_unique(const chronik_jobqueue *q, const chronik_record *job, const char *unique, chronik_error *err,
                          chronik_event **ret_event) {
    chronik_queue *waiter;
    int rc = cnk_queue_new_waiter(err, &waiter);
    if (rc) return rc;

    rc = cnk_client_produce_unique(q->node, q->name, 0, job, 1, unique, waiter, NULL);
    return cnk_client_explain_records(cnk_client_await(waiter, rc, err, ret_event), job, 1, err);
}

int chronik_jobqueue_add_unique_sync(chronik_jobqueue *q, const chronik_record *job, const char *unique,
                                     chronik_error *err, int64_t *ret_offset, int *ret_is_new) {
    CNK_DEFER_CANCEL();
    if (!q || !job) return cnk_error(err, CHRONIK_EINVAL, 0, "jobqueue and job must not be NULL");
    if (!unique || !unique[0]) return cnk_error(err, CHRONIK_EINVAL, 0, "a unique job needs a name that is not empty");

    chronik_event *event = NULL;
    chronik_error why = CHRONIK_ERROR_INIT;
    const uint64_t began_ns = cnk_posix_now_ns();
    int rc;
    do rc = produce_unique(q, job, unique, &why, &event);
    while (rc == CHRONIK_EAGAIN && cnk_jobqueue_pauses(began_ns));
    if (rc) return cnk_error_because(err, rc, &why);

    const int64_t offset = event->a, repeated = event->b;
    chronik_event_free(event);
    rc = check_after_adding(q, offset, err);
    if (rc) return rc;

    if (ret_offset) *ret_offset = offset;
    if (ret_is_new) *ret_is_new = repeated == 0;
    return 0;
}

/* ---- a worker's consumer ------------------------------------------------------------------------------------------ */

static queue_settings absent_defaults(const chronik_event *topic) {
    queue_settings absent = {0};
    for (const char *const *s = retry_defaults; s[0]; s += 2)
        if (!cnk_jobqueue_stored(topic, s[0])[0]) put(&absent, s[0], s[1]);
    return absent;
}

/* Describes the job topic with a whole policy, which a stored queue may lack. */
static int describe_policy(const chronik_jobqueue *q, chronik_error *err, chronik_event **topic) {
    int rc = chronik_topic_describe_sync(q->node, q->name, err, topic);
    if (rc == CHRONIK_EUNKNOWNTOPIC) return create_jobs(q, err, topic);
    if (rc || absent_defaults(*topic).count == 0) return rc;

    rc = store_policy(q, err);
    if (rc) return rc;

    chronik_event_free(*topic);
    *topic = NULL;
    return chronik_topic_describe_sync(q->node, q->name, err, topic);
}

int cnk_jobqueue_consumer_new(const chronik_jobqueue *q, chronik_error *err, chronik_consumer **ret_consumer,
                              long *ret_attempts) {
    chronik_event *topic = NULL;
    int rc = describe_policy(q, err, &topic);

    queue_settings settings = absent_defaults(topic);
    put_worker_settings(&settings, q, topic);

    chronik_consumer *consumer = NULL;
    if (!rc) rc = chronik_consumer_new(q->node, q->name, settings.at, err, &consumer);
    if (!rc) rc = chronik_consumer_subscribe(consumer, q->name, -1, CHRONIK_OFFSET_START, err);

    if (rc) {
        chronik_consumer_free(consumer);
    } else {
        const char *attempts = get(&settings, ATTEMPTS);
        *ret_attempts = strtol(attempts ? attempts : cnk_jobqueue_stored(topic, ATTEMPTS), NULL, 10);
        *ret_consumer = consumer;
    }
    chronik_event_free(topic);
    return rc;
}
