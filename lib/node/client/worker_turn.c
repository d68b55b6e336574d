/* See worker.h.
 *
 * A poll delivers only when all earlier acknowledgements are settled, also those of other partitions. Otherwise a job
 * that kills the process would take the last attempt of a finished job with it. */

#include <stdio.h>

#include "node/client/worker.h"
#include "node/client/worker_lease.h"
#include "node/client/worker_source.h"
#include "node/client/worker_take.h"
#include "platform/base/error.h"

enum { GLANCE_MS = 100 }; /* of a poll with a timeout of 0 */

static uint64_t earlier(uint64_t a, uint64_t b) { return a < b ? a : b; }

/* ---- answers ---------------------------------------------------------------------------------------------------- */

static void answer_commits(client_worker *w, uint64_t unsettled) {
    if (cnk_list_empty(&w->commits)) return;
    pthread_mutex_lock(&w->mutex);
    const chronik_error failure = w->failed.error;
    CNK_LIST_EACH (l, &w->commits) {
        const uint64_t ticket = CNK_CONTAINER(l, client_call, commit_link)->jobs.ticket;
        if (ticket < unsettled && ticket >= w->failed.ticket) w->failed.error.code = 0;
    }
    pthread_mutex_unlock(&w->mutex);
    CNK_LIST_EACH (l, &w->commits) {
        client_call *call = CNK_CONTAINER(l, client_call, commit_link);
        if (call->jobs.ticket >= unsettled) continue;
        cnk_list_remove(l);
        cnk_call_answer(call, failure.code, failure.text);
    }
}

static void deliver(client_call *call, worker_lease *lease) {
    call->jobs.lease = lease;
    call->one = CLIENT_ROW(lease->source->topic->name, lease->source->route.partition);
    call->one.offset = lease->jobs[0].offset;
    call->rows = &call->one;
    call->row_count = 1;
    cnk_log_batch_reader_set(call->event.fetched, &lease->data, 1, call->one.offset,
                             lease->jobs[lease->count - 1].offset + 1);
}

static void end_poll(client_worker *w, int error, const char *text) {
    client_call *call = w->poll.call;
    if (w->poll.lease && error)
        cnk_client_lease_drop(w->poll.lease);
    else if (w->poll.lease)
        deliver(call, w->poll.lease);
    w->poll.lease = NULL;
    w->poll.call = NULL;
    w->poll.ended_ns = cnk_shard_run_ns(w->shard->broker);
    w->polling = false;
    cnk_call_answer(call, error, text);
}

static bool has_failure_to_tell(client_worker *w) {
    pthread_mutex_lock(&w->mutex);
    const bool has = w->failed.error.code != 0 && !w->failed.told;
    pthread_mutex_unlock(&w->mutex);
    return has;
}

/* Returns false if there is none. Otherwise the caller tells the program. */
static bool take_failure(client_worker *w, chronik_error *ret_failure) {
    pthread_mutex_lock(&w->mutex);
    const bool has = w->failed.error.code != 0 && !w->failed.told;
    if (has) *ret_failure = w->failed.error;
    w->failed.told |= has;
    pthread_mutex_unlock(&w->mutex);
    return has;
}

/* Returns NULL unless the worker's set-up or heartbeat is failing, or it waits for a scheduler. */
static const char *why_late(const client_worker *w) {
    const int error = w->member.outage.error;
    if (error == CHRONIK_ESTORAGE)
        return "the worker cannot join its group, since the node's disk is full or has failed";
    if (error) return chronik_strerror(error);
    return w->due.ask_ns != 0 ? "scheduled jobs may be due, but their scheduler is behind or has no leader" : NULL;
}

static bool is_at_end(client_worker *w) {
    if (!w->poll.sweeps || !cnk_client_sources_are_empty(w)) return false;
    return w->poll.call->jobs.timeout_ms != CHRONIK_UNTIL_END || cnk_client_due_have_arrived(w);
}

/* `complete`: the worker has a source for each partition, and may read them. */
static void answer_poll(client_worker *w, uint64_t unsettled, bool complete, bool late) {
    chronik_error failure;
    if (!w->poll.call || w->poll.fetching || w->poll.call->jobs.ticket >= unsettled) return;
    if (w->closed) {
        end_poll(w, w->close_error, NULL);
        cnk_client_worker_wake(w);
    } else if (take_failure(w, &failure)) {
        end_poll(w, failure.code, failure.text);
    } else if (w->poll.error.code != 0) {
        end_poll(w, w->poll.error.code, w->poll.error.text);
        w->poll.error.code = 0;
    } else if (w->poll.lease || (complete && is_at_end(w))) {
        end_poll(w, 0, NULL);
    } else if (late) {
        end_poll(w, w->poll.call->jobs.timeout_ms == CHRONIK_UNTIL_END ? CHRONIK_ETIMEDOUT : 0, why_late(w));
    }
}

/* ---- turns ------------------------------------------------------------------------------------------------------ */

static void end_worker(client_worker *w) {
    cnk_runtime *rt = w->rt;
    w->shard->loop->ops->timer_free(w->shard->loop->self, w->timer);
    cnk_list_remove(&w->link);
    cnk_client_worker_unref(w);
    atomic_fetch_sub(&rt->client->workers, 1);
    atomic_fetch_sub(&rt->calls_open, 1);
}

/* Without memory for the timer, the locks are not renewed until the next poll. */
static void adopt_claims(client_worker *w) {
    if (!atomic_exchange(&w->has_claimed, false)) return;

    (void)cnk_client_worker_make_timer(w);
    cnk_client_sources_adopt(w);
}

static void begin_close(client_worker *w, int poll_error) {
    adopt_claims(w);
    w->close_error = poll_error;
    pthread_mutex_lock(&w->mutex);
    w->closed = true;
    CNK_LIST_EACH (node, &w->sources) {
        worker_source *s = CNK_CONTAINER(node, worker_source, node);
        CNK_LIST_EACH (l, &s->leases) cnk_client_lease_close(CNK_CONTAINER(l, worker_lease, node));
    }
    pthread_mutex_unlock(&w->mutex);
    cnk_client_sources_cancel(w);
    cnk_client_due_cancel(w);
    cnk_client_worker_member_cancel(w);
}

/* A shared directory's stop waits for the running jobs, so no new ones may begin. */
static bool may_fetch(client_worker *w) {
    if (!w->member.assigned || w->poll.error.code != 0 || has_failure_to_tell(w)) return false;
    return w->takes.user || !cnk_client_worker_is_excused(w);
}

/* It may free the worker. */
static void turn(client_worker *w) {
    const uint64_t now = cnk_client_worker_now(w);
    adopt_claims(w);
    if (!w->closed) cnk_run_clock_watch(cnk_shard_run_clock(w->shard->broker), WORKER_TICK_MS * UINT64_C(2));
    if (w->takes.user && !w->closed && cnk_client_takes_have_ceased(w)) begin_close(w, 0);
    if (w->poll.call && !w->poll.sweeps && atomic_exchange(&w->is_interrupted, false)) w->poll.deadline_ns = 0;
    const bool polls = cnk_client_worker_is_polled(w) && !w->closed, late = now >= w->poll.deadline_ns;
    const char *missing = polls ? cnk_client_sources_update(w) : NULL;
    uint64_t next_ns = earlier(now + WORKER_TICK_MS * WORKER_NS_OF_MS, cnk_client_worker_member_advance(w, missing));
    if (w->takes.user) next_ns = earlier(next_ns, cnk_client_takes_advance(w, w->member.assigned && !missing, now));
    const bool looks = polls && !late && may_fetch(w);
    next_ns = earlier(next_ns, cnk_client_sources_advance(w, looks));
    const bool may_end = w->closed && !cnk_client_worker_member_is_busy(w) && !cnk_client_sources_are_busy(w) &&
                         !w->poll.lease && !w->due.op;
    pthread_mutex_lock(&w->mutex);
    const uint64_t unsettled = cnk_client_leases_sweep(w);
    w->ended = may_end && unsettled == UINT64_MAX && !w->waking;
    pthread_mutex_unlock(&w->mutex);
    answer_commits(w, unsettled);
    answer_poll(w, unsettled, w->member.assigned && !missing, late);
    if (w->poll.call && !late) next_ns = earlier(next_ns, w->poll.deadline_ns);
    if (w->poll.call && w->due.ask_ns > now) next_ns = earlier(next_ns, w->due.ask_ns);
    if (w->ended)
        end_worker(w);
    else if (w->timer)
        w->shard->loop->ops->timer_set(w->shard->loop->self, w->timer, next_ns);
}

static void on_timer(void *worker) { cnk_client_worker_wake(worker); }

int cnk_client_worker_make_timer(client_worker *w) {
    const chronik_loop *loop = w->shard->loop;
    return w->timer ? 0 : loop->ops->timer_new(loop->self, on_timer, w, &w->timer);
}

static void on_wake(chronik_post *post) {
    client_worker *w = CNK_CONTAINER(post, client_worker, turn);
    pthread_mutex_lock(&w->mutex);
    w->waking = false;
    pthread_mutex_unlock(&w->mutex);
    turn(w);
}

void cnk_client_worker_start(client_worker *w) {
    uint8_t entropy[sizeof(cnk_uuid)];
    cnk_uuid id;
    w->rt->io->entropy(w->rt->io->entropy_self, entropy, sizeof entropy);
    cnk_uuid_make(entropy, &id);
    cnk_uuid_format(&id, w->member.id);
    snprintf(w->member.host, sizeof w->member.host, "/node-%u", (unsigned)w->rt->identity.node_id);
    w->holder =
        cnk_broker_share_holder(w->group, cnk_text_of(w->member.id), w->context.principal, cnk_load_be64(entropy));
    w->member.preparing = w->member.beating = w->due.task = cnk_service_task_inner(w->shard->broker);
    w->turn.run = on_wake;
    atomic_fetch_add(&w->refs, 1);
    atomic_fetch_add(&w->rt->calls_open, 1);
    atomic_fetch_add(&w->rt->client->workers, 1);
    cnk_list_push_back(&cnk_client_shard_of(w->shard)->workers, &w->link);
    on_wake(&w->turn);
}

void cnk_client_worker_close(client_worker *w, int poll_error) {
    begin_close(w, poll_error);
    turn(w);
}

void cnk_client_shared_workers_close(cnk_runtime_shard *shard) {
    CNK_LIST_EACH (l, &cnk_client_shard_of(shard)->workers) {
        client_worker *w = CNK_CONTAINER(l, client_worker, link);
        if (w->takes.user && !w->closed) cnk_client_worker_close(w, CHRONIK_ESHUTDOWN);
    }
}

void cnk_client_workers_cancel(cnk_runtime_shard *shard) {
    CNK_LIST_EACH (l, &cnk_client_shard_of(shard)->workers) {
        client_worker *w = CNK_CONTAINER(l, client_worker, link);
        if (w->canceled) continue;
        w->canceled = true;
        cnk_client_sources_cancel(w);
        cnk_client_due_cancel(w);
        cnk_client_worker_member_cancel(w);
    }
}

/* ---- calls ------------------------------------------------------------------------------------------------------ */

static void run_poll(chronik_post *post) {
    client_call *call = CNK_CONTAINER(post, client_call, post);
    client_worker *w = call->jobs.worker;
    const int timeout_ms = call->jobs.timeout_ms;
    const int wait_ms = timeout_ms > 0 ? timeout_ms : timeout_ms == 0 ? GLANCE_MS : CALL_TIMEOUT_MS;
    w->poll.call = call;
    w->poll.number++;
    cnk_client_due_begin(w);
    w->poll.sweeps = timeout_ms == 0 || timeout_ms == CHRONIK_UNTIL_END;
    w->poll.deadline_ns =
        timeout_ms == -1 ? UINT64_MAX : cnk_client_worker_now(w) + (uint64_t)wait_ms * WORKER_NS_OF_MS;
    if (w->closed)
        end_poll(w, w->close_error, NULL);
    else if (cnk_client_worker_make_timer(w) != 0)
        end_poll(w, CHRONIK_ENOMEM, NULL);
    else
        turn(w);
}

static void run_commit(chronik_post *post) {
    client_call *call = CNK_CONTAINER(post, client_call, post);
    client_worker *w = call->jobs.worker;
    if (w->ended) {
        cnk_call_answer(call, CHRONIK_ESHUTDOWN, NULL);
        return;
    }
    cnk_list_push_back(&w->commits, &call->commit_link);
    turn(w);
}

static void call_free(client_call *call) {
    cnk_log_batch_reader_free(&call->u.fetch.got);
    if (call->jobs.lease) cnk_client_lease_drop(call->jobs.lease);
    cnk_client_worker_unref(call->jobs.worker);
}

int cnk_client_worker_call_new(client_worker *w, int type, chronik_queue *queue, void *opaque, client_call **ret_call) {
    client_call *call;
    const int rc = cnk_call_new(cnk_runtime_node(w->rt), type, NULL, -1, queue, opaque, &call);
    if (rc) return rc;
    atomic_fetch_add(&w->refs, 1);
    call->shard = w->shard;
    call->free = call_free;
    call->event.fetched = &call->u.fetch.got;
    call->jobs.worker = w;
    *ret_call = call;
    return 0;
}

static int send_call(client_worker *w, int type, int timeout_ms, chronik_queue *queue, void *opaque) {
    client_call *call;
    const int rc = cnk_client_worker_call_new(w, type, queue, opaque, &call);
    if (rc) return rc;
    call->jobs.timeout_ms = timeout_ms;
    pthread_mutex_lock(&w->mutex);
    call->jobs.ticket = w->ticket++;
    pthread_mutex_unlock(&w->mutex);
    return cnk_call_send(call, type == CHRONIK_EVENT_FETCHED ? run_poll : run_commit);
}

int cnk_client_worker_poll(client_worker *w, int timeout_ms, int32_t jobs_max, chronik_queue *queue, void *opaque) {
    if (w->topic_count == 0) return CHRONIK_EINVAL;
    if (atomic_exchange(&w->polling, true)) return CHRONIK_EBUSY;
    if (jobs_max > 0) w->records_max = jobs_max; /* the shard reads it only during a poll */
    atomic_fetch_add(&w->refs, 1); /* another thread may free the consumer while the call waits for room */
    const int rc = send_call(w, CHRONIK_EVENT_FETCHED, timeout_ms, queue, opaque);
    if (rc) w->polling = false;
    cnk_client_worker_unref(w);
    return rc;
}

int cnk_client_worker_commit(client_worker *w, chronik_queue *queue, void *opaque) {
    return send_call(w, CHRONIK_EVENT_COMMITTED, 0, queue, opaque);
}
