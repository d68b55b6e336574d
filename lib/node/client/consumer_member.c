/* A consumer's membership in a group, by the protocol that network clients use (JoinGroup, SyncGroup, Heartbeat, LeaveGroup).
 *
 *   OUT ── a poll ──► JOINING: join ─► the leader divides the partitions ─► sync ──► IN ── the group rebalances ──► the next poll tells
 *    ▲                                                                                 of it (REVOKED), the one after that joins again
 *    └── another member has the partitions: the session was over, or the program did not poll for too long ◄──────────┘
 *
 * The program keeps its partitions until it polls after REVOKED, so it can finish and commit. The timer sends heartbeats, whatever the
 * program does; if it does not poll for max.poll.interval.ms the member leaves, as Kafka's clients do.
 *
 * In a cluster, joins and leaves wait for earlier commits, which they could overtake.
 * Calls may be sent again, so each has its own copy of the member's id.
 *
 * Owner: the consumer's shard. */
#include "node/client/consumer_parts.h"

#include <stdio.h>
#include <string.h>

#include "broker/core/broker.h"
#include "node/client/call.h"
#include "node/client/consumer.h"
#include "node/client/consumer_protocol.h"
#include "node/runtime/runtime.h"
#include "node/runtime/state.h"
#include "platform/base/mem.h"

enum { SESSION_MS = 10000, HEARTBEAT_MS = 1000, RETRY_MS = 100 };
enum { BRIEF_MS = 3000 }; /* in a cluster: the deadline of the calls that a stop waits for */
#define NS_OF_MS UINT64_C(1000000)

static void join(chronik_consumer *c);

/* ---- calls to the coordinator --------------------------------------------------------------------------------------
 * Each holds the consumer, and the node's stop, until the end of its step. A step that may start the next call frees
 * the response first. */

static void hold(chronik_consumer *c) {
    cnk_client_consumer_ref(c);
    atomic_fetch_add(&c->rt->calls_open, 1);
}

static void release(chronik_consumer *c) {
    cnk_runtime *rt = c->rt;
    if (c->gone && !cnk_client_member_asks(c))
        cnk_list_remove(&c->link); /* from the shard's list of those that depart */
    cnk_client_consumer_unref(c);
    atomic_fetch_sub(&rt->calls_open, 1);
}

static void start(chronik_consumer *c, cnk_service_task *task, cnk_group_call *op, cnk_service_step *next) {
    hold(c);
    if (!op->context) op->context = &c->context;
    op->partition = -1;
    op->call.head.key = (cnk_text){c->group, strlen(c->group)};
    cnk_service_group(task, op, next);
}

static bool is_joining(const client_member *m) {
    return cnk_service_task_is_busy(&m->joining) || cnk_service_task_is_busy(&m->creating);
}

bool cnk_client_member_asks(const chronik_consumer *c) {
    const client_member *m = &c->member;
    return is_joining(m) || cnk_service_task_is_busy(&m->beating) || m->left_id;
}

static const cnk_context *brief(const chronik_consumer *c, cnk_context *context) {
    *context = c->context;
    if (cnk_client_consumer_in_cluster(c))
        context->deadline_ns =
            cnk_client_consumer_now(c) + (BRIEF_MS + cnk_shard_slowness_ms(c->shard->broker)) * NS_OF_MS;
    return context;
}

static void note_answer(chronik_consumer *c, int error, uint64_t asked_ns) {
    const bool missing = cnk_client_consumer_in_cluster(c) && cnk_client_group_passes(error);
    cnk_client_outage_note(&c->member.outage, missing ? error : 0, asked_ns);
}

/* A copy of the member's id for `op`; NULL: no memory. */
static const char *op_id(client_member *m) {
    if (!m->id) return "";
    char *id = cnk_arena_alloc(&m->arena, strlen(m->id) + 1);
    return id ? memcpy(id, m->id, strlen(m->id) + 1) : NULL;
}

static void identify(const chronik_consumer *c, cnk_group_request *call, const char *id) {
    const client_member *m = &c->member;
    call->version = 5;
    call->member_id = (cnk_text){id, strlen(id)};
    call->instance_id = c->instance ? (cnk_text){c->instance, strlen(c->instance)} : (cnk_text){NULL, 0};
    call->generation = m->generation;
    call->retention_ms = -1;
}

/* NULL: the coordinator gives a new one. */
static void id_set(chronik_consumer *c, const cnk_text *id, int32_t generation) {
    client_member *m = &c->member;
    char *text = id && id->p ? cnk_calloc(1, id->len + 1) : NULL;
    if (text) memcpy(text, id->p, id->len);
    pthread_mutex_lock(&c->mutex);
    cnk_free(m->id);
    m->id = text;
    m->generation = generation;
    pthread_mutex_unlock(&c->mutex);
}

static void left(cnk_service_task *task) {
    chronik_consumer *c = CNK_CONTAINER(task, chronik_consumer, member.leaving);
    cnk_broker_group_end(&c->member.leave);
    cnk_free(c->member.left_id);
    c->member.left_id = NULL;
    release(c);
}

/* A static member stays in the group, and finds its partitions again when it comes back. */
static void leave(chronik_consumer *c) {
    client_member *m = &c->member;
    if (c->instance || !m->id || m->left_id) return;
    pthread_mutex_lock(&c->mutex);
    m->left_id = m->id;
    m->id = NULL;
    pthread_mutex_unlock(&c->mutex);
    m->self = (cnk_coord_member){.id = {m->left_id, strlen(m->left_id)}};
    m->leave = (cnk_group_call){.call = {.head = {.kind = CNK_GROUP_LEAVE}, .members = &m->self, .member_count = 1}};
    m->leave.call.version = 3;
    m->leave_waits = true;
    if (cnk_list_empty(&c->commits)) cnk_client_member_commits_done(c);
}

void cnk_client_member_commits_done(chronik_consumer *c) {
    client_member *m = &c->member;
    if (!m->leave_waits) return;
    m->leave_waits = false;
    m->leave.context = brief(c, &m->leave_context);
    start(c, &m->leaving, &m->leave, left);
}

/* ---- joining ------------------------------------------------------------------------------------------------------- */

static void join_later(chronik_consumer *c, uint64_t ms) {
    c->member.state = MEMBER_OUT;
    c->member.retry_ns = cnk_client_consumer_now(c) + ms * NS_OF_MS;
    cnk_client_consumer_schedule(c);
}

/* The coordinator's no. What passes is asked again; the poll hears of all else. */
static void refused(chronik_consumer *c, int error) {
    client_member *m = &c->member;
    m->state = MEMBER_OUT;
    if (c->gone) return;
    note_answer(c, error, m->asked_ns);
    if (error == CHRONIK_EUNKNOWNMEMBER || error == CHRONIK_EGENERATION) id_set(c, NULL, -1);
    if (cnk_client_group_passes(error) || error == CHRONIK_EREBALANCE || error == CHRONIK_EUNKNOWNMEMBER ||
        error == CHRONIK_EGENERATION)
        join_later(c, RETRY_MS);
    else if (c->call && c->stage == POLL_PARKED)
        cnk_client_poll_fail(c->call, error, NULL);
}

static int own(void *arg, cnk_text topic, int32_t partition) {
    chronik_consumer *c = arg;
    char name[CNK_TOPIC_NAME_MAX + 1];
    if (topic.len > CNK_TOPIC_NAME_MAX || partition < 0) return CHRONIK_EGROUPPROTOCOL;
    memcpy(name, topic.p, topic.len);
    name[topic.len] = 0;
    return cnk_client_slot_own(c, name, partition) ? 0 : CHRONIK_ENOMEM;
}

static void synced(cnk_service_task *task) {
    chronik_consumer *c = CNK_CONTAINER(task, chronik_consumer, member.joining);
    client_member *m = &c->member;
    int error = task->error;
    if (!error) {
        pthread_mutex_lock(&c->mutex);
        error = cnk_client_assignment_read(m->op.call.ret_assignment, own, c);
        pthread_mutex_unlock(&c->mutex);
    }
    cnk_broker_group_end(&m->op);

    if (error) {
        refused(c, error);
    } else {
        m->outage.error = 0;
        m->state = MEMBER_IN;
        m->assigned = true;
        m->rejoins = false;
        m->beat_ns = cnk_client_consumer_now(c) + HEARTBEAT_MS * NS_OF_MS;
        cnk_run_clock_watch(cnk_shard_run_clock(c->shard->broker), SESSION_MS);
        cnk_client_consumer_schedule(c);
        cnk_client_poll_unpark(c);
    }
    release(c);
}

static int32_t partitions_of(void *arg, cnk_text topic) {
    const chronik_consumer *c = arg;
    const cnk_view view = cnk_shard_view_of(c->shard->broker, &c->context);
    const cnk_meta_topic *t = cnk_shard_view_topic(&view, topic, NULL);
    return t ? t->partition_count : 0;
}

/* Of the consumer's topics: the leader joins again when there are more. */
static int64_t partitions_now(chronik_consumer *c) {
    int64_t all = 0;
    pthread_mutex_lock(&c->mutex);
    CNK_LIST_EACH (l, &c->subscriptions) {
        const char *topic = CNK_CONTAINER(l, client_subscription, node)->topic;
        all += partitions_of(c, (cnk_text){topic, strlen(topic)});
    }
    pthread_mutex_unlock(&c->mutex);
    return all;
}

static void sync(chronik_consumer *c, cnk_coord_member *members, size_t count) {
    client_member *m = &c->member;
    const char *id = op_id(m);
    m->asked_ns = cnk_client_consumer_now(c);
    if (!id) {
        refused(c, CHRONIK_ENOMEM);
        return;
    }
    m->op = (cnk_group_call){.call = {.head = {.kind = CNK_GROUP_SYNC}, .members = members, .member_count = count}};
    identify(c, &m->op.call, id);
    m->op.call.protocol_type = (cnk_text){"consumer", 8};
    m->op.call.protocol_name = (cnk_text){"range", 5};
    start(c, &m->joining, &m->op, synced);
}

static void joined(cnk_service_task *task) {
    chronik_consumer *c = CNK_CONTAINER(task, chronik_consumer, member.joining);
    client_member *m = &c->member;
    cnk_group_request *call = &m->op.call;
    int error = task->error;
    cnk_coord_member *members = NULL;
    size_t count = 0;
    const bool named =
        error ==
        CHRONIK_EMEMBERIDREQUIRED; /* a member knows its name before it waits for others, so that it can leave */
    if (named) id_set(c, &call->ret_member_id, -1);
    if (named && !m->id) error = CHRONIK_ENOMEM;
    if (named && c->gone) leave(c);
    if (!error) {
        id_set(c, &call->ret_member_id, call->ret_generation);
        m->leads = m->id && cnk_text_equal(call->ret_leader, call->ret_member_id);
        if (!m->id) error = CHRONIK_ENOMEM;
    }
    if (!error && m->leads) {
        /* The call's memory ends with it: what the sync says is copied by the assignment. */
        count = call->member_count;
        members = cnk_arena_alloc(&m->arena, (count + 1) * sizeof *members);
        error = members ? cnk_client_range_assign(&call->head.arena, call->members, count, partitions_of, c)
                        : CHRONIK_ENOMEM;
        for (size_t i = 0; i < count && !error; i++) {
            const cnk_coord_member *from = &call->members[i];
            char *id = cnk_arena_alloc(&m->arena, from->id.len + from->assignment.len + 1);
            if (!id) error = CHRONIK_ENOMEM;
            if (error) break;
            memcpy(id, from->id.p, from->id.len);
            memcpy(id + from->id.len, from->assignment.p, from->assignment.len);
            members[i] =
                (cnk_coord_member){.id = {id, from->id.len}, .assignment = {id + from->id.len, from->assignment.len}};
        }
        m->partitions = partitions_now(c);
    }
    cnk_broker_group_end(&m->op);

    if (named && m->id && !c->gone)
        join(c);
    else if (error)
        refused(c, error);
    else if (!c->gone)
        sync(c, members, count);
    release(c);
}

static void topic_made(cnk_service_task *task) {
    chronik_consumer *c = CNK_CONTAINER(task, chronik_consumer, member.creating);
    if (task->error)
        refused(c, CHRONIK_ECOORDINATORUNAVAILABLE);
    else if (!c->gone)
        join(c);
    release(c);
}

/* The topic that groups live in is made with the first one. */
static void make_topic(chronik_consumer *c) {
    client_member *m = &c->member;
    hold(c);
    m->create = (cnk_ensure_topic){
        .context = &c->context, .purpose = CNK_FOR_INTERNAL, .topic.name = cnk_text_of(CNK_COORD_GROUPS_TOPIC)};
    cnk_service_ensure_topic(&m->creating, &m->create, topic_made);
}

/* The subscription, in the member's memory; NULL: there is none. */
static cnk_coord_protocol *protocol(chronik_consumer *c) {
    client_member *m = &c->member;
    size_t count = 0, bytes = 10;
    pthread_mutex_lock(&c->mutex);
    c->resubscribed = false;
    CNK_LIST_EACH (l, &c->subscriptions) {
        bytes += 2 + strlen(CNK_CONTAINER(l, client_subscription, node)->topic);
        count++;
    }
    cnk_text *topics = cnk_arena_alloc(&m->arena, count * sizeof *topics + 1);
    void *room = cnk_arena_alloc(&m->arena, bytes);
    cnk_coord_protocol *p = cnk_arena_alloc(&m->arena, sizeof *p);
    size_t n = 0;
    CNK_LIST_EACH (l, &c->subscriptions) {
        const char *topic = CNK_CONTAINER(l, client_subscription, node)->topic;
        bool known = !topics;
        for (size_t i = 0; i < n && !known; i++) known = strcmp(topics[i].p, topic) == 0;
        if (!known) topics[n++] = (cnk_text){topic, strlen(topic)};
    }
    pthread_mutex_unlock(&c->mutex);
    if (!topics || !room || !p) return NULL;
    cnk_writer w;
    cnk_writer_fixed(&w, room, bytes);
    cnk_client_subscription_write(&w, topics, n);
    *p = (cnk_coord_protocol){.name = {"range", 5}, .metadata = {room, w.len}};
    return p;
}

static void join(chronik_consumer *c) {
    client_member *m = &c->member;
    cnk_shard *shard = c->shard->broker;
    if (!cnk_list_empty(&c->commits)) {
        join_later(c, RETRY_MS);
        return;
    }
    m->state = MEMBER_JOINING;
    m->asked_ns = cnk_client_consumer_now(c);
    m->retry_ns = UINT64_MAX;
    if (cnk_broker_group_partitions(shard) == 0) {
        make_topic(c);
        return;
    }
    cnk_arena_reset(&m->arena);
    const cnk_coord_protocol *p = protocol(c);
    const char *id = op_id(m);
    if (!p || !id) {
        refused(c, CHRONIK_ENOMEM);
        return;
    }
    const cnk_coord_settings *limits = &cnk_broker_settings(cnk_shard_broker(shard))->groups;
    m->op = (cnk_group_call){.call = {.head = {.kind = CNK_GROUP_JOIN}, .protocols = p, .protocol_count = 1}};
    identify(c, &m->op.call, id);
    if (!m->id && !c->instance) m->op.context = brief(c, &m->op_context); /* it only asks for an id */
    m->op.call.generation = -1;
    m->op.call.client_id = c->context.client_id;
    snprintf(m->host, sizeof m->host, "/node-%u", (unsigned)c->rt->identity.node_id);
    m->op.call.client_host = cnk_text_of(cnk_client_consumer_in_cluster(c) ? m->host : "/");
    m->op.call.protocol_type = (cnk_text){"consumer", 8};
    m->op.call.rebalance_timeout_ms = c->poll_interval_ms;
    m->op.call.session_timeout_ms = SESSION_MS < limits->session_min_ms   ? limits->session_min_ms
                                    : SESSION_MS > limits->session_max_ms ? limits->session_max_ms
                                                                          : SESSION_MS;
    start(c, &m->joining, &m->op, joined);
}

/* ---- a poll's part ------------------------------------------------------------------------------------------------- */

void cnk_client_member_standing_set(chronik_consumer *c, enum member_standing standing) {
    pthread_mutex_lock(&c->mutex);
    c->member.standing = standing;
    pthread_mutex_unlock(&c->mutex);
}

static bool has_partitions(chronik_consumer *c) {
    bool any = false;
    pthread_mutex_lock(&c->mutex);
    CNK_LIST_EACH (l, &c->slots) any |= CNK_CONTAINER(l, client_slot, node)->owned;
    pthread_mutex_unlock(&c->mutex);
    return any;
}

static void give_up_partitions(chronik_consumer *c) {
    pthread_mutex_lock(&c->mutex);
    CNK_LIST_EACH (l, &c->slots) {
        client_slot *slot = CNK_CONTAINER(l, client_slot, node);
        if (slot->owned) slot->epoch++;
        slot->owned = slot->missing = false;
    }
    c->txn.revoked |= c->txn.taken;
    c->member.standing = STANDING_NONE;
    c->member.is_reclaiming = false;
    pthread_mutex_unlock(&c->mutex);
}

/* True: the poll has ended with the error of a long outage. */
static bool tell_outage(chronik_consumer *c) {
    client_member *m = &c->member;
    const uint64_t now = cnk_client_consumer_now(c);
    if (!cnk_client_outage_is_long(&m->outage, now)) return false;
    m->outage.since_ns = now;
    cnk_client_poll_fail(c->call, CHRONIK_ECOORDINATORUNAVAILABLE, NULL);
    return true;
}

bool cnk_client_member_prepare(chronik_consumer *c, client_call *call) {
    client_member *m = &c->member;
    if (m->outage.error && tell_outage(c)) return false;
    pthread_mutex_lock(&c->mutex);
    const bool resubscribed = c->resubscribed;
    pthread_mutex_unlock(&c->mutex);
    m->polled_ns = cnk_shard_run_ns(c->shard->broker);
    m->rejoins |= m->state == MEMBER_IN && resubscribed;
    if (m->lost || (m->rejoins && m->state == MEMBER_IN)) {
        if (!m->told && !m->assigned && has_partitions(c)) {
            m->told = true;
            cnk_client_member_standing_set(c, STANDING_REVOKED);
            cnk_client_poll_tell(call, CHRONIK_EVENT_REVOKED, m->lost);
            return false;
        }
        give_up_partitions(c);
        m->told = m->assigned = m->rejoins = false;
        m->lost = 0;
        m->state = MEMBER_OUT;
        m->retry_ns = 0;
    }
    if (m->state == MEMBER_IN) return true;
    c->stage = POLL_PARKED;
    if (m->state == MEMBER_OUT && m->retry_ns <= cnk_client_consumer_now(c) && !is_joining(m)) join(c);
    if (c->call == call && c->stage == POLL_PARKED) cnk_client_consumer_schedule(c);
    return false;
}

/* ---- heartbeats ---------------------------------------------------------------------------------------------------- */

static void beaten(cnk_service_task *task) {
    chronik_consumer *c = CNK_CONTAINER(task, chronik_consumer, member.beating);
    client_member *m = &c->member;
    const bool current =
        m->state == MEMBER_IN && m->beat.call.generation == m->generation && m->id && strcmp(m->id, m->beat_id) == 0;
    const int error = current ? task->error : 0;
    cnk_broker_group_end(&m->beat);
    note_answer(c, task->error, m->beat_asked_ns);
    if (error == CHRONIK_EREBALANCE) m->rejoins = true;
    if (error == CHRONIK_EUNKNOWNMEMBER || error == CHRONIK_EGENERATION || error == CHRONIK_EFENCEDINSTANCE) {
        m->lost = error;
        id_set(c, NULL, m->is_reclaiming ? 0 : -1); /* an empty group would accept a commit without a generation */
    }
    if (!cnk_client_group_passes(error)) m->is_reclaiming = false;
    if (m->rejoins || m->lost || m->outage.error) cnk_client_poll_hurry(c);
    release(c);
}

static void beat(chronik_consumer *c, uint64_t now) {
    client_member *m = &c->member;
    const char *id = m->id ? m->id : "";
    if (cnk_service_task_is_busy(&m->beating)) return;
    cnk_free(m->beat_id);
    m->beat_id = cnk_memdup(id, strlen(id) + 1);
    if (!m->beat_id) return;
    m->beat_asked_ns = now;
    m->beat = (cnk_group_call){.call = {.head = {.kind = CNK_GROUP_HEARTBEAT}}};
    identify(c, &m->beat.call, m->beat_id);
    start(c, &m->beating, &m->beat, beaten);
}

/* Without memory, the member stays lost. */
void cnk_client_member_resume(chronik_consumer *c) {
    const chronik_loop *loop = c->shard->loop;
    client_member *m = &c->member;
    if (!m->is_reclaiming || m->state != MEMBER_OUT || c->gone) return;
    if (!c->timer && loop->ops->timer_new(loop->self, cnk_client_consumer_timer, c, &c->timer)) {
        m->is_reclaiming = false;
        return;
    }

    m->state = MEMBER_IN;
    m->lost = 0;
    m->told = m->rejoins = m->standing == STANDING_REVOKED;
    m->polled_ns = cnk_shard_run_ns(c->shard->broker);
    cnk_client_member_tick(c, cnk_client_consumer_now(c));
}

/* The others wait in their joins, where nobody can tell them for whom. */
static void warn_if_awaited(chronik_consumer *c, uint64_t idle_ns) {
    enum { AWAITED_BEATS = 5000 / HEARTBEAT_MS + 1 };
    client_member *m = &c->member;
    m->idle_beats = m->rejoins && !c->call ? m->idle_beats + 1 : 0;
    if (m->idle_beats != AWAITED_BEATS) return;
    cnk_runtime_log(
        c->rt, CHRONIK_LOG_WARN,
        "the group '%.200s' waits for its member %.300s, a consumer of this process that does not poll. The "
        "other members get no records for up to %lld s more. Poll that consumer, or close it",
        c->group, m->id ? m->id : "", (long long)(c->poll_interval_ms - (int64_t)(idle_ns / NS_OF_MS)) / 1000);
}

void cnk_client_member_tick(chronik_consumer *c, uint64_t now) {
    client_member *m = &c->member;
    if (c->gone || !c->group || !c->shares) return;
    if (c->stage == POLL_PARKED && tell_outage(c)) return;
    if (m->state == MEMBER_OUT && c->call && c->stage == POLL_PARKED && now >= m->retry_ns && !is_joining(m)) {
        join(c);
        return;
    }
    if (m->state != MEMBER_IN || m->lost || now < m->beat_ns) return;
    m->beat_ns = now + HEARTBEAT_MS * NS_OF_MS;
    cnk_run_clock_watch(cnk_shard_run_clock(c->shard->broker), SESSION_MS);

    const uint64_t idle_ns = cnk_shard_run_ns(c->shard->broker) - m->polled_ns;
    if (!c->call && idle_ns > (uint64_t)c->poll_interval_ms * NS_OF_MS) { /* the program may be stuck */
        leave(c);
        m->lost = CHRONIK_EUNKNOWNMEMBER;
        m->is_reclaiming = false;
        id_set(c, NULL, -1);
        return;
    }
    warn_if_awaited(c, idle_ns);
    if (m->leads && partitions_now(c) != m->partitions) {
        m->rejoins = true;
        cnk_client_poll_hurry(c);
    }
    beat(c, now);
}

uint64_t cnk_client_member_due(const chronik_consumer *c) {
    const client_member *m = &c->member;
    if (!c->group || !c->shares) return UINT64_MAX;
    if (m->state == MEMBER_IN && !m->lost) return m->beat_ns;
    return m->state == MEMBER_OUT && c->stage == POLL_PARKED ? m->retry_ns : UINT64_MAX;
}

void cnk_client_member_cancel(chronik_consumer *c) {
    client_member *m = &c->member;
    cnk_service_task_cancel(&m->leaving);
    cnk_service_task_cancel(&m->beating);
    cnk_service_task_cancel(&m->joining);
    cnk_service_task_cancel(&m->creating);
}

void cnk_client_member_end(chronik_consumer *c) {
    client_member *m = &c->member;
    if (m->state == MEMBER_JOINING && !m->id && !c->instance) { /* the join ends soon, and then leaves */
        cnk_service_task_cancel(&m->beating);
        return;
    }
    const bool in = m->state != MEMBER_OUT && !m->lost;
    cnk_client_member_cancel(c);
    if (in && !m->is_handed_over) leave(c);
}
