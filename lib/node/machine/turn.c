/* See turn.h. All of a machine's work happens in turns. A message of the host, a tick, or the end of an operation causes one.
 *
 *     opening ─► open ─► failed: operations are cancelled ─► ended: the last DONEs, then the last event
 *
 * The machine counts as one long call of its node. So a stop cancels it, and waits for its end. */
#include "node/machine/turn.h"

#include "node/machine/apply.h"
#include "node/machine/job.h"
#include "node/machine/open.h"

static void answer_all(const chronik_machine *m, cnk_list *jobs) {
    CNK_LIST_EACH (link, jobs)
        cnk_machine_job_answer(CNK_CONTAINER(link, machine_job, link), m->failure.code, m->failure.text);
}

/* Ends the machine, unless another turn is certain to come. */
static void wind_down(chronik_machine *m) {
    if (!m->canceled) cnk_machine_ops_cancel(m);
    m->canceled = true;
    if (m->scheduled || !cnk_list_empty(&m->busy)) return;
    pthread_mutex_lock(&m->mutex);
    const bool posted = m->posted;
    m->ended = m->failure.code;
    answer_all(m, &m->waiting);
    answer_all(m, &m->running);
    answer_all(m, &m->early);
    answer_all(m, &m->inbox);
    pthread_mutex_unlock(&m->mutex);
    if (posted) return;
    m->loop->ops->timer_free(m->loop->self, m->tick);
    cnk_call_answer(m->call, m->failure.code, m->failure.text);
    cnk_machine_unref(m);
}

static void tell_leader(chronik_machine *m) {
    const cnk_meta_topic *topic = cnk_machine_topic(m);
    const cnk_leader now = topic ? cnk_leader_of(topic->partitions[CNK_MACHINE_COMMANDS].leader) : m->leader;
    if (now.id == m->leader.id && (now.id < 0 || now.epoch == m->leader.epoch)) return;
    chronik_event *event = cnk_machine_event_new(CHRONIK_EVENT_LEADER, m->opaque);
    if (!event) return; /* the next turn tries again */
    event->a = now.id;
    event->b = now.epoch;
    m->leader = now;
    cnk_queue_push(m->queue, event);
}

static void run_turn(chronik_post *post) {
    chronik_machine *m = CNK_CONTAINER(post, chronik_machine, turn);
    m->scheduled = false;
    cnk_machine_ops_continue(m);

    pthread_mutex_lock(&m->mutex);
    const bool applied = m->applied == m->delivered;
    if (m->freed) cnk_machine_fail(m, CHRONIK_ECANCELED, "the host has freed it");
    m->commands = m->reads = NULL;
    for (cnk_list *link; (link = cnk_list_turn(&m->inbox, &m->early));)
        CNK_CONTAINER(link, machine_job, link)->op.deadline_ns = cnk_machine_time_ns(m, m->timeout_ms);
    pthread_mutex_unlock(&m->mutex);

    if (m->failure.code != 0) {
        wind_down(m);
    } else if (m->open) {
        tell_leader(m);
        for (cnk_list *link; (link = cnk_list_turn(&m->early, &m->running));) {
            machine_job *job = CNK_CONTAINER(link, machine_job, link);
            job->start(&job->op);
        }
        if (applied && !m->reading) cnk_machine_apply_next(&m->reader);
    }
}

static void on_message(chronik_post *post) {
    chronik_machine *m = CNK_CONTAINER(post, chronik_machine, post);
    pthread_mutex_lock(&m->mutex);
    m->posted = false;
    pthread_mutex_unlock(&m->mutex);
    cnk_machine_schedule(m);
}

static void on_tick(void *arg) {
    chronik_machine *m = arg;
    cnk_machine_tick_in(m, MACHINE_TICK_MS);
    cnk_machine_jobs_expire(m);
    cnk_machine_ops_resume(m);
    cnk_machine_schedule(m);
}

static void on_stop(client_call *call) { cnk_machine_fail(call->u.machine, CHRONIK_ESHUTDOWN, "its node stops"); }

static void attach(chronik_post *post) {
    client_call *call = CNK_CONTAINER(post, client_call, post);
    chronik_machine *m = call->u.machine;
    m->shard = call->shard->broker;
    pthread_mutex_lock(&m->mutex);
    m->loop = call->shard->loop;
    pthread_mutex_unlock(&m->mutex);
    on_message(&m->post);
    if (call->shard->draining) {
        on_stop(call);
    } else if (m->loop->ops->timer_new(m->loop->self, on_tick, m, &m->tick) != 0) {
        cnk_machine_fail(m, CHRONIK_ENOMEM, "out of memory");
    } else {
        (void)cnk_call_begin(call);
        cnk_machine_tick_in(m, MACHINE_TICK_MS);
        cnk_machine_open(&m->reader);
    }
}

int cnk_machine_start(chronik_machine *m, client_call *call) {
    cnk_list *const lists[] = {&m->inbox, &m->waiting, &m->early,  &m->running,
                               &m->busy,  &m->paused,  &m->landed, &m->rooms};
    for (size_t i = 0; i < sizeof lists / sizeof lists[0]; i++) cnk_list_init(lists[i]);
    m->reader.machine = m->restore.newest.op.machine = m->writer.newest.op.machine = m;
    m->failure = (chronik_error)CHRONIK_ERROR_INIT;
    m->leader = (cnk_leader){-1, -1};
    m->turn.run = run_turn;
    m->post.run = on_message;
    m->posted = true; /* the call is the first message */
    m->call = call;
    call->u.machine = m;
    call->waits = true;
    call->cancel = on_stop;
    call->context.anywhere = CNK_ANYWHERE_MACHINE;
    call->context.machine = true;
    atomic_fetch_add(&m->refs, 1);
    const int rc = cnk_call_send(call, attach);
    if (rc != 0) atomic_fetch_sub(&m->refs, 1);
    return rc;
}
