/* See worker.h. A poll stores the group's options, makes the missing topics, and joins. Heartbeats then go on
 * until the worker is closed, or has not polled for max.poll.interval.ms.
 *
 * An assignment only tells the worker that the group has a state. It reads all partitions, so that no job waits for a
 * member that is busy or dead. */
#include "node/client/worker.h"

#include <stdio.h>
#include <string.h>

#include "broker/core/broker.h"
#include "node/client/made_topic.h"
#include "platform/base/assert.h"
#include "platform/base/error.h"
#include "replication/meta/group_config.h"
#include "replication/meta/group_settings.h"

#define START_OPTION "share.auto.offset.reset"
enum { BEAT_DEADLINE_MS = 3000 }; /* in a cluster; a stop waits for the heartbeat */

static bool passes(int error) {
    return cnk_client_group_passes(error) || cnk_client_leader_passes(error) || error == CHRONIK_ENOTCONTROLLER ||
           error == CHRONIK_ETOPICEXISTS;
}

static client_worker *preparing_worker(cnk_service_task *task) {
    return CNK_CONTAINER(task, client_worker, member.preparing);
}

bool cnk_client_worker_member_is_busy(const client_worker *w) {
    return cnk_service_task_is_busy(&w->member.preparing) || cnk_service_task_is_busy(&w->member.beating);
}

static void step_ended(client_worker *w, int error, cnk_text why, cnk_text subject) {
    worker_member *m = &w->member;
    const uint64_t now = cnk_client_worker_now(w);
    if (error) m->retry_ns = now + cnk_client_worker_retry_ns(w);
    CNK_ASSERT(!cnk_client_worker_member_is_busy(w));
    cnk_client_worker_wake(w);
    cnk_client_outage_note(&m->outage, error, m->asked_ns);
    if (!error || (passes(error) && !cnk_client_outage_is_long(&m->outage, now))) return;
    if (why.len == 0) why = cnk_text_of(chronik_strerror(error));
    cnk_error(&w->poll.error, error, 0, "%.*s (%s)", (int)why.len, why.p, subject.p);
    m->outage.error = 0;
}

/* ---- options ---------------------------------------------------------------------------------------------------- */

/* Both return NULL if the option is not set. */
static const char *wanted_option(const client_worker *w, const char *name) {
    for (size_t i = 0; i < w->option_count; i++)
        if (strcmp(w->options[i].name.p, name) == 0) return w->options[i].value.p;
    return NULL;
}

static const char *stored_option(const client_worker *w, const char *name) {
    const cnk_meta_group *group = cnk_meta_group_find(cnk_shard_image(w->shard->broker), w->group);
    for (size_t i = 0; group && i < group->config_count; i++)
        if (strcmp(group->configs[i].name, name) == 0) return group->configs[i].value;
    return NULL;
}

/* A worker that has stored its options once does not undo a later change of their values. */
static bool options_are_stored(const client_worker *w, size_t count) {
    for (size_t i = 0; i < count; i++) {
        const char *value = stored_option(w, w->options[i].name.p);
        if (!value || (!w->has_stored && strcmp(value, w->options[i].value.p) != 0)) return false;
    }
    return true;
}

/* Only a shared worker has a user, who may lack rights. These three return false after they have set the poll's error. */
static bool may(client_worker *w, cnk_right right, cnk_resource resource, const char *name) {
    char why[CNK_RUNTIME_WHY_BYTES];
    if (!w->takes.user || cnk_runtime_caller_may(w->takes.user, right, resource, name, why)) return true;
    cnk_error(&w->poll.error, resource == CNK_RESOURCE_GROUP ? CHRONIK_EGROUPAUTH : CHRONIK_ETOPICAUTH, 0, "%s", why);
    cnk_client_worker_wake(w);
    return false;
}

static bool may_create(client_worker *w, const char *topic) {
    return cnk_meta_topic_any(cnk_shard_image(w->shard->broker), topic, strlen(topic)) ||
           cnk_shard_may_create_topic(&w->context, cnk_text_of(topic)) ||
           may(w, CNK_RIGHT_CREATE, CNK_RESOURCE_TOPIC, topic);
}

/* The defaults need no right. The dead letters' options need those of Kafka's port, unless the group has them already. */
static bool may_configure(client_worker *w) {
    const char *letters = wanted_option(w, CNK_GROUP_DEAD_LETTER_TOPIC);
    return !w->takes.user || options_are_stored(w, w->takes.option_count) ||
           (may(w, CNK_RIGHT_ALTER_CONFIGS, CNK_RESOURCE_GROUP, w->group.p) &&
            may(w, CNK_RIGHT_WRITE, CNK_RESOURCE_TOPIC, letters) && may_create(w, letters));
}

static void options_ended(client_worker *w) {
    const cnk_alter_topic *altered = &w->member.altered;
    step_ended(w, altered->error, cnk_text_of(altered->error_text), altered->name);
}

static void configured(cnk_service_task *task) {
    client_worker *w = preparing_worker(task);
    w->member.configured = w->member.altered.error == 0;
    if (w->member.configured && !w->takes.user) w->has_stored = true;
    w->member.configured_ns = cnk_client_worker_now(w);
    options_ended(w);
}

static void configured_by_user(cnk_service_task *task) {
    const client_worker *w = preparing_worker(task);
    for (size_t i = 0; w->member.altered.error == 0 && i < w->option_count; i++)
        cnk_shard_audit_change(&w->context, "take", "group", w->group, w->options[i].name);
    configured(task);
}

static void validated(cnk_service_task *task) {
    client_worker *w = preparing_worker(task);
    w->member.validated = w->member.altered.error == 0;
    w->option_count = w->takes.option_count; /* the defaults are chosen anew */
    options_ended(w);
}

static void add_default(client_worker *w, const char *name, const char *value) {
    if (wanted_option(w, name) || stored_option(w, name)) return;

    w->member.changes[w->option_count] = CNK_CHANGE_DEFAULT;
    w->options[w->option_count++] = (cnk_topic_setting){cnk_text_of(name), cnk_text_of(value)};
}

/* Sets the options in member.altered. `needed` false: it only calls `done`. */
static void alter(client_worker *w, bool needed, cnk_service_step *done) {
    static const uint8_t set = CNK_CHANGE_SET;
    worker_member *m = &w->member;
    m->altered.changes = m->altered.group ? m->changes : &set;
    m->alter = (cnk_alter_configs){.context = &w->context,
                                   .timeout_ms = CALL_TIMEOUT_MS,
                                   .validate_only = done == validated,
                                   .topics = &m->altered,
                                   .topic_count = 1};
    if (needed)
        cnk_service_alter_configs(&m->preparing, &m->alter, done);
    else
        done(&m->preparing);
}

static void described(cnk_service_task *task) {
    client_worker *w = CNK_CONTAINER(task, client_worker, member.beating);
    const cnk_group_request *call = &w->member.beat.call;
    const int32_t most = cnk_meta_group_settings(cnk_shard_image(w->shard->broker), w->group).share.members_max;
    const char *why = "";
    int error = call->head.error;
    if (error == CHRONIK_EGROUPNOTFOUND) {
        error = 0;
    } else if (error == 0 && call->type != CNK_GROUP_SHARE) {
        error = CHRONIK_EGROUPNOTFOUND;
        why = "this group is not a share group; choose another name";
    } else if (error == 0 && call->member_count >= (size_t)most) {
        error = CHRONIK_EGROUPFULL;
        why = "the group is full; see group.share.max.size";
    }
    w->member.checked = error == 0;
    step_ended(w, error, cnk_text_of(why), w->group);
    cnk_broker_group_end(&w->member.beat);
}

static uint64_t beat_deadline_ns(const client_worker *w) {
    const uint64_t extra_ms = w->closed ? 0 : cnk_shard_slowness_ms(w->shard->broker);
    return w->member.asked_ns + (BEAT_DEADLINE_MS + extra_ms) * WORKER_NS_OF_MS;
}

/* The options must be stored before the join. So a take first asks whether the group would refuse that join. */
static void check_group(client_worker *w) {
    worker_member *m = &w->member;
    m->context = w->context;
    if (cnk_client_worker_in_cluster(w)) m->context.deadline_ns = beat_deadline_ns(w);
    m->beat = (cnk_group_call){.context = &m->context, .partition = -1};
    m->beat.call = (cnk_group_request){.head = {.kind = CNK_GROUP_DESCRIBE, .key = w->group}};
    cnk_service_group(&m->beating, &m->beat, described);
}

static bool lacks_letter_topic(const client_worker *w) {
    const char *letters = wanted_option(w, CNK_GROUP_DEAD_LETTER_TOPIC);
    return letters && letters[0] && !cnk_meta_topic_any(cnk_shard_image(w->shard->broker), letters, strlen(letters));
}

/* A refused take changes no option. So it validates the options, creates their dead-letter topic, and stores them last. */
static void configure(client_worker *w) {
    if (!may_configure(w)) return;
    if (w->from_start) add_default(w, START_OPTION, "earliest");
    add_default(w, WORKER_ISOLATION_OPTION, "read_committed");
    w->member.altered =
        (cnk_alter_topic){.group = true, .name = w->group, .settings = w->options, .setting_count = w->option_count};
    const bool needed = !options_are_stored(w, w->option_count);
    if (needed && w->takes.user && !w->member.checked && cnk_broker_group_partitions(w->shard->broker) > 0) {
        w->option_count = w->takes.option_count; /* the defaults are chosen anew */
        check_group(w);
    } else if (needed && w->takes.user && lacks_letter_topic(w)) {
        alter(w, true, validated);
    } else {
        alter(w, needed, needed && w->takes.user ? configured_by_user : configured);
    }
}

/* INT64_MAX: for ever. 0: there is no such topic. */
static int64_t kept_ms(const client_worker *w, const char *name) {
    const cnk_meta_topic *topic = cnk_meta_topic_any(cnk_shard_image(w->shard->broker), name, strlen(name));
    if (!topic) return 0;
    return topic->settings.delete_ && topic->settings.retention_ms >= 0 ? topic->settings.retention_ms : INT64_MAX;
}

static void retention_raised(cnk_service_task *task) {
    client_worker *w = preparing_worker(task);
    w->member.made_letters = w->member.altered.error != 0;
    options_ended(w);
}

/* Dead letters are kept at least as long as their jobs would have been. */
static void raise_retention(client_worker *w, const char *letters) {
    worker_member *m = &w->member;
    int64_t longest_ms = 0;
    pthread_mutex_lock(&w->mutex);
    CNK_LIST_EACH (l, &w->topics) {
        const int64_t ms = kept_ms(w, CNK_CONTAINER(l, worker_topic, node)->name);
        if (ms > longest_ms) longest_ms = ms;
    }
    pthread_mutex_unlock(&w->mutex);
    snprintf(m->retention_ms, sizeof m->retention_ms, "%lld", longest_ms == INT64_MAX ? -1 : (long long)longest_ms);
    m->retention = (cnk_topic_setting){cnk_text_of("retention.ms"), cnk_text_of(m->retention_ms)};
    m->altered = (cnk_alter_topic){.name = cnk_text_of(letters), .settings = &m->retention, .setting_count = 1};
    alter(w, longest_ms > kept_ms(w, letters), retention_raised);
}

/* ---- topics ----------------------------------------------------------------------------------------------------- */

static void created(cnk_service_task *task) {
    client_worker *w = preparing_worker(task);
    const cnk_ensure_topic *op = &w->member.create;
    const bool is_new = op->topic.error == 0 && op->topic.partitions_made > 0;
    if (w->takes.user && op->purpose != CNK_FOR_INTERNAL && is_new)
        cnk_shard_audit_change(&w->context, "take", "topic", op->topic.name, cnk_text_of("created"));
    if (!w->takes.user && op->purpose == CNK_FOR_USER && is_new)
        cnk_client_warn_of_made_topic(w->shard->rt, "worker", op->topic.name);
    step_ended(w, op->topic.error, cnk_text_of(op->topic.error_text), op->topic.name);
}

/* Returns the largest max.message.bytes of the worker's topics. */
static uint32_t job_bytes_max(client_worker *w) {
    uint32_t most = 0;
    pthread_mutex_lock(&w->mutex);
    CNK_LIST_EACH (l, &w->topics) {
        const char *name = CNK_CONTAINER(l, worker_topic, node)->name;
        const cnk_meta_topic *topic = cnk_meta_topic_any(cnk_shard_image(w->shard->broker), name, strlen(name));
        if (topic && topic->settings.max_message_bytes > most) most = topic->settings.max_message_bytes;
    }
    pthread_mutex_unlock(&w->mutex);
    return most;
}

static void create(client_worker *w, const char *name, cnk_topic_purpose purpose) {
    worker_member *m = &w->member;
    if (purpose != CNK_FOR_INTERNAL && !may_create(w, name)) return;
    m->create = (cnk_ensure_topic){.context = &w->context, .purpose = purpose, .topic.name = cnk_text_of(name)};
    if (purpose == CNK_FOR_LETTERS) {
        m->made_letters = true;
        m->create.topic.settings = m->letter_options.settings;
        m->create.topic.setting_count =
            cnk_delivery_letter_topic(w->shard->broker, job_bytes_max(w), &m->letter_options);
    }
    cnk_service_ensure_topic(&m->preparing, &m->create, created);
}

/* False: all is ready for the join. */
static bool set_up(client_worker *w, const char *missing) {
    const char *letters = wanted_option(w, CNK_GROUP_DEAD_LETTER_TOPIC);
    if (missing && w->takes.user) return true; /* the topic is deleted, which ends its takes */

    const bool creates_first = w->member.validated && lacks_letter_topic(w);
    w->member.validated = false;
    if (!w->member.configured && !creates_first)
        configure(w);
    else if (missing)
        create(w, missing, CNK_FOR_USER);
    else if (lacks_letter_topic(w))
        create(w, letters, CNK_FOR_LETTERS);
    else if (letters && w->member.made_letters)
        raise_retention(w, letters);
    else if (cnk_broker_group_partitions(w->shard->broker) == 0)
        create(w, CNK_COORD_GROUPS_TOPIC, CNK_FOR_INTERNAL);
    else
        return false;
    return true;
}

/* ---- heartbeats ------------------------------------------------------------------------------------------------- */

static void beaten(cnk_service_task *task) {
    client_worker *w = CNK_CONTAINER(task, client_worker, member.beating);
    worker_member *m = &w->member;
    const cnk_group_request *call = &m->beat.call;
    int error = call->head.error;
    m->epoch = error ? CNK_MEMBER_JOINS : call->ret_generation; /* a join is always valid, and costs no lock */
    if (call->generation == CNK_MEMBER_LEAVES) {
        m->known = false;
        m->epoch = error = 0;
    } else if (!error) {
        m->assigned |= call->heartbeat.ret_assignment.count > 0;
        const uint64_t interval_ns = (uint64_t)call->heartbeat.ret_interval_ms * WORKER_NS_OF_MS;
        m->beat_ns = cnk_client_worker_now(w) + (m->assigned ? interval_ns : cnk_client_worker_retry_ns(w));
    } else if (!passes(error)) {
        m->assigned = false;
        if (call->generation != CNK_MEMBER_JOINS) error = 0; /* the group has dropped the member */
    }
    step_ended(w, error, call->ret_message, w->group);
    cnk_broker_group_end(&m->beat);
    cnk_free(m->names);
    m->names = NULL;
}

static int tell_topics(client_worker *w, cnk_group_heartbeat *h) {
    worker_member *m = &w->member;
    pthread_mutex_lock(&w->mutex);
    h->has_topics = true;
    h->topics.at = m->names = cnk_calloc(w->topic_count, sizeof *m->names);
    CNK_LIST_EACH (l, &w->topics)
        if (m->names) m->names[h->topics.count++] = cnk_text_of(CNK_CONTAINER(l, worker_topic, node)->name);
    pthread_mutex_unlock(&w->mutex);
    m->topics_told = h->topics.count;
    return m->names ? 0 : CHRONIK_ENOMEM;
}

static void beat(client_worker *w, int32_t epoch) {
    worker_member *m = &w->member;
    const bool in_cluster = cnk_client_worker_in_cluster(w);
    m->known = true;
    m->context = w->context;
    if (in_cluster) m->context.deadline_ns = beat_deadline_ns(w);
    m->beat = (cnk_group_call){.context = &m->context, .partition = -1};
    m->beat.call = (cnk_group_request){.head = {.kind = CNK_GROUP_MEMBER_HEARTBEAT, .key = w->group},
                                       .type = CNK_GROUP_SHARE,
                                       .version = 1,
                                       .member_id = cnk_text_of(m->id),
                                       .generation = epoch,
                                       .client_id = w->context.client_id,
                                       .client_host = cnk_text_of(in_cluster ? m->host : "/"),
                                       .rebalance_timeout_ms = -1};
    if (epoch == CNK_MEMBER_JOINS) m->beat.call.head.error = tell_topics(w, &m->beat.call.heartbeat);
    if (m->beat.call.head.error)
        beaten(&m->beating);
    else
        cnk_service_group(&m->beating, &m->beat, beaten);
}

uint64_t cnk_client_worker_member_advance(client_worker *w, const char *missing) {
    worker_member *m = &w->member;
    if (cnk_client_worker_member_is_busy(w) || w->canceled) return UINT64_MAX;
    const uint64_t now = m->asked_ns = cnk_client_worker_now(w);
    const bool polled = cnk_client_worker_is_polled(w);
    const uint64_t idle_ns = cnk_shard_run_ns(w->shard->broker) - w->poll.ended_ns;
    if (w->closed || (!polled && idle_ns >= (uint64_t)w->poll_interval_ms * WORKER_NS_OF_MS)) {
        m->assigned = false;
        if (m->known) beat(w, CNK_MEMBER_LEAVES);
        return UINT64_MAX;
    }
    if (now < m->retry_ns) return m->retry_ns;
    if (m->topics_told != w->topic_count) m->epoch = CNK_MEMBER_JOINS;
    const bool joins = m->epoch == CNK_MEMBER_JOINS;
    if (!joins && now >= m->beat_ns)
        beat(w, m->epoch);
    else if ((polled ? !set_up(w, missing) : m->assigned) && joins)
        beat(w, CNK_MEMBER_JOINS);
    return !cnk_client_worker_member_is_busy(w) && !joins ? m->beat_ns : UINT64_MAX;
}

void cnk_client_worker_member_cancel(client_worker *w) {
    cnk_service_task_cancel(w->canceled ? &w->member.beating : &w->member.preparing);
}
