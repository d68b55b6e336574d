/* The functions of chronik/jobs.h. */
#include <chronik/jobs.h>

#include "node/client/call_keyed.h"
#include "node/client/call_sync.h"
#include "node/client/consumer.h"
#include "node/client/proxy.h"
#include "node/client/worker_lease.h"
#include "node/runtime/state.h"
#include "platform/base/error.h"

_Static_assert(CHRONIK_ACK_ACCEPT == (int)CNK_ACK_ACCEPT && CHRONIK_ACK_RENEW == (int)CNK_ACK_RENEW, "Kafka's numbers");
_Static_assert(CHRONIK_ACK_RETURN == (int)CNK_ACK_UNTAKEN, "the broker's number");

int chronik_event_deliveries(const chronik_event *event) {
    const worker_lease *lease = cnk_client_lease_of(event);
    if (cnk_event_copy_of(event)) return cnk_event_copy_of(event)->deliveries;
    return lease ? lease->deliveries : 0;
}

static int check_lease(const chronik_consumer *c, const worker_lease *lease, chronik_error *err) {
    if (c && cnk_forked(c->rt->process)) {
        (void)cnk_runtime_forked(err);
        return CHRONIK_EFORKED;
    }
    if (c && lease && lease->source->worker == c->worker) return 0;
    cnk_error(err, CHRONIK_EINVAL, 0, "the event must come from a poll of this consumer, with group.protocol=share");
    return CHRONIK_EINVAL;
}

/* With the mutex. *ret_urgent: the lock may expire before the worker's next turn. */
static int check_job(const worker_lease *lease, worker_job *job, bool *ret_urgent) {
    const client_worker *w = lease->source->worker;
    if (w->closed) return CHRONIK_ESHUTDOWN;
    if (!job && !lease->data.iov_base) return CHRONIK_ERECORDSTATE; /* a reclaimed lease lacks its finished jobs */
    if (!job || job->state == JOB_UNTAKEN) return CHRONIK_EINVAL;
    const uint64_t now_ns = cnk_run_clock_at(lease->clock, cnk_client_worker_now_anywhere(w));
    if (job->state != JOB_OPEN || cnk_client_lease_close_late(lease, job, now_ns)) return CHRONIK_ERECORDSTATE;
    *ret_urgent = job->expires_ns < now_ns + WORKER_NS_OF_MS * WORKER_TICK_MS * 2;
    return 0;
}

static int refuse_job(int rc, int64_t offset, chronik_error *err) {
    const char *why = chronik_strerror(rc);
    if (rc == CHRONIK_EINVAL) why = "chronik_event_record has not returned it from this event";
    if (rc == CHRONIK_ERECORDSTATE) why = "the job is acknowledged already, or its lock has expired";
    return cnk_error(err, rc, 0, "offset %lld: %s", (long long)offset, why);
}

int chronik_consumer_ack(chronik_consumer *c, chronik_event *event, int64_t offset, int how, int64_t delay_ms,
                         chronik_error *err) {
    CNK_PROXY_ASK(c, CONSUMER_ACK, NULL, {event}, {.n = offset}, {.n = how}, {.n = delay_ms});
    worker_lease *lease = cnk_client_lease_of(event);
    int rc = check_lease(c, lease, err);
    if (rc) return rc;
    if (how < CHRONIK_ACK_ACCEPT || how > CHRONIK_ACK_RETURN)
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "%d is none of CHRONIK_ACK_ACCEPT, _RELEASE, _REJECT, _RENEW and _RETURN", how);
    if (delay_ms < -1 || delay_ms > (how == CHRONIK_ACK_RELEASE ? CNK_SHARE_DELAY_MAX_MS : 0))
        return cnk_error(err, CHRONIK_EINVAL, 0, "only a release takes a delay, of up to a day. Otherwise pass -1");
    client_worker *w = c->worker;
    worker_job *job = cnk_client_lease_find(lease, offset);
    bool urgent = false;
    pthread_mutex_lock(&w->mutex);
    rc = check_job(lease, job, &urgent);
    if (rc == 0) {
        job->asked = true;
        cnk_client_lease_ack(lease, job, (cnk_share_ack_type)how, (int32_t)delay_ms);
    }
    pthread_mutex_unlock(&w->mutex);
    if (rc) return refuse_job(rc, offset, err);
    if (urgent || w->polling || how == CHRONIK_ACK_RENEW) cnk_client_worker_wake(w);
    return 0;
}

int chronik_consumer_explain(chronik_consumer *c, chronik_event *event, int64_t offset, const char *reason,
                             chronik_error *err) {
    if (!reason) return cnk_error(err, CHRONIK_EINVAL, 0, "reason must not be NULL");
    char text[CNK_SHARE_REASON_BYTES_MAX + 1];
    text[cnk_broker_share_reason_fit(cnk_text_of(reason), text)] = 0;

    CNK_PROXY_ASK(c, CONSUMER_EXPLAIN, NULL, {event}, {.n = offset}, {text});
    worker_lease *lease = cnk_client_lease_of(event);
    int rc = check_lease(c, lease, err);
    if (rc) return rc;

    char *copy = cnk_strdup(text);
    if (!copy) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");

    worker_job *job = cnk_client_lease_find(lease, offset);
    pthread_mutex_lock(&c->worker->mutex);
    rc = check_job(lease, job, &(bool){false});
    char *unused = rc ? copy : job->reason;
    if (rc == 0) job->reason = copy;
    pthread_mutex_unlock(&c->worker->mutex);

    cnk_free(unused);
    return rc ? refuse_job(rc, offset, err) : 0;
}

/* ---- passing on --------------------------------------------------------------------------------------------------
 * A PASSING job keeps its lease and its worker alive. */

static void end_passing(worker_lease *lease, worker_job *job, int error) {
    client_worker *w = lease->source->worker;
    cnk_share_ack_type ack = CNK_ACK_ACCEPT;
    if (error) ack = cnk_client_worker_is_excused(w) ? CNK_ACK_UNTAKEN : CNK_ACK_RELEASE;
    pthread_mutex_lock(&w->mutex);
    if (job->superseded)
        job->state = JOB_CLOSED;
    else if (error && lease->abandoned && w->deserted)
        cnk_client_lease_excuse(lease, job);
    else if (error == 0 || lease->abandoned)
        cnk_client_lease_ack(lease, job, ack, -1);
    else
        job->state = JOB_OPEN;
    pthread_mutex_unlock(&w->mutex);
    cnk_client_worker_wake(w);
}

static void on_outcome(client_call *call, int error) {
    call->outcome = NULL;
    end_passing(call->jobs.lease, call->jobs.job, error);
}

/* One port's appends become durable in order, so the acknowledgement cannot overtake the output. */
static void on_appended(client_call *call) {
    if (call->outcome && !cnk_client_worker_in_cluster(call->jobs.worker)) on_outcome(call, 0);
}

static bool has_one_port(const cnk_runtime *rt) { return rt->shard_count == 1; }

int chronik_consumer_pass_on(chronik_consumer *c, chronik_event *event, int64_t offset, const char *topic,
                             const chronik_record *records, size_t record_count, chronik_queue *queue, void *opaque) {
    CNK_PROXY_CALL(c, CONSUMER_PASS_ON, {event}, {.n = offset}, {topic}, {records}, {.n = (int64_t)record_count});
    worker_lease *lease = cnk_client_lease_of(event);
    client_call *call;
    int rc = check_lease(c, lease, NULL);
    if (rc) return rc;
    if (!topic || !records || !record_count) return CHRONIK_EINVAL;
    rc = cnk_client_keyed_admit(cnk_runtime_node(c->rt), topic, -1, records, record_count, queue, opaque, &call);
    if (rc) return rc;
    client_worker *w = c->worker;
    worker_job *job = cnk_client_lease_find(lease, offset);
    pthread_mutex_lock(&w->mutex);
    rc = check_job(lease, job, &(bool){false});
    if (rc == 0) cnk_client_lease_pass(lease, job);
    pthread_mutex_unlock(&w->mutex);
    if (rc) {
        cnk_call_free(call);
        return rc;
    }
    call->shard = w->shard;
    call->jobs = (struct client_call_jobs){.worker = w, .lease = lease, .job = job};
    call->outcome = on_outcome;
    if (has_one_port(w->rt)) call->u.keyed.appended = on_appended;
    rc = cnk_client_keyed_send(call);
    if (rc) end_passing(lease, job, rc);
    return rc;
}

int chronik_consumer_pass_on_sync(chronik_consumer *c, chronik_event *event, int64_t offset, const char *topic,
                                  const chronik_record *records, size_t record_count, chronik_error *err) {
    chronik_queue *queue;
    int rc = cnk_queue_new_waiter(err, &queue);
    if (rc) return rc;
    rc = chronik_consumer_pass_on(c, event, offset, topic, records, record_count, queue, NULL);
    return cnk_client_explain_records(cnk_client_await(queue, rc, err, NULL), records, record_count, err);
}
