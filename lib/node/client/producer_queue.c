/* See producer_queue.h. While the queue has a call, exactly one of these is pending: the deferred step, an operation, or a
 * pause. Steps run only from run_steps, so a stop that cancels one call never sees another one answered. */
#include "node/client/producer_queue.h"

#include "platform/base/assert.h"
#include "platform/base/backoff.h"
#include "platform/base/error.h"

enum { PAUSE_MAX_MS = 100 };
enum { GRACE_MS = 500 }; /* a forwarded operation ends at the deadline by itself, with a better error */
#define NS_OF_MS UINT64_C(1000000)

static uint64_t now_ns(const chronik_producer *p) { return p->shard->loop->ops->now_ns(p->shard->loop->self); }

void cnk_client_producer_move(chronik_producer *p, int to) {
    static const unsigned from[] = {
        [PRODUCER_NEW] = ~0u,
        [PRODUCER_READY] = ~(1u << PRODUCER_OPEN),
        [PRODUCER_OPEN] = 1u << PRODUCER_READY | 1u << PRODUCER_OPEN,
        [PRODUCER_ABORTABLE] = 1u << PRODUCER_READY | 1u << PRODUCER_OPEN | 1u << PRODUCER_COMMITTING,
        [PRODUCER_COMMITTING] = 1u << PRODUCER_OPEN,
    };
    CNK_ASSERT(from[to] >> p->state & 1);
    p->state = to;
}

static void on_timer(void *arg) {
    chronik_producer *p = arg;
    p->queue.on_time(p);
}

/* Returns false without memory. */
static bool timer_set(chronik_producer *p, uint64_t at_ns, producer_step *on_time) {
    const chronik_loop *loop = p->shard->loop;
    if (!p->queue.timer && loop->ops->timer_new(loop->self, on_timer, p, &p->queue.timer)) return false;
    p->queue.on_time = on_time;
    loop->ops->timer_set(loop->self, p->queue.timer, at_ns);
    return true;
}

static void run_steps(chronik_post *post) {
    chronik_producer *p = CNK_CONTAINER(post, chronik_producer, queue.post);
    atomic_fetch_add(&p->refs, 1);
    do {
        client_call *call = cnk_client_producer_call(p);
        producer_step *step = p->queue.next;
        p->queue.next = NULL;
        if (!step) {
            step = call->producer.begin;
            call->context.deadline_ns = now_ns(p) + CALL_TIMEOUT_MS * NS_OF_MS;
            p->queue.pause_ms = 1;
        }
        step(p);
    } while (!p->queue.next && !cnk_list_empty(&p->queue.calls));
    if (!p->queue.next) {
        p->shard->loop->ops->timer_free(p->shard->loop->self, p->queue.timer);
        p->queue.timer = NULL;
    }
    cnk_client_producer_unref(p);
}

static void defer_steps(chronik_producer *p) {
    if (p->queue.timer) (void)timer_set(p, UINT64_MAX, NULL);
    p->queue.post.run = run_steps;
    p->shard->loop->ops->defer(p->shard->loop->self, &p->queue.post);
}

void cnk_client_producer_resume(cnk_service_task *task) {
    defer_steps(CNK_CONTAINER(task, chronik_producer, queue.task));
}

static void cancel_operation(chronik_producer *p) { cnk_service_task_cancel(&p->queue.task); }

/* ---- calls --------------------------------------------------------------------------------------------------------- */

static void on_stop(client_call *call) {
    call->producer.of->queue.stopping = true;
    cancel_operation(call->producer.of);
}

static void release(const client_call *call) {
    if (call->event.type == CHRONIK_EVENT_DONE) atomic_store(&call->producer.of->busy, false);
    cnk_client_producer_unref(call->producer.of);
}

static void run_enqueue(chronik_post *post) {
    client_call *call = CNK_CONTAINER(post, client_call, post);
    if (call->shard->draining) release(call);
    if (!cnk_call_begin(call)) return;
    chronik_producer *p = call->producer.of;
    if (cnk_list_empty(&p->queue.calls)) defer_steps(p);
    cnk_list_push_back(&p->queue.calls, &call->producer.link);
}

int cnk_client_producer_post(chronik_producer *p, client_call *call, producer_step *begin) {
    call->shard = p->shard;
    call->cancel = on_stop;
    call->producer.of = p;
    call->producer.begin = begin;
    atomic_fetch_add(&p->refs, 1);
    const int rc = cnk_call_send(call, run_enqueue);
    if (rc) atomic_fetch_sub(&p->refs, 1); /* the owner has another */
    return rc;
}

client_call *cnk_client_producer_pop(chronik_producer *p) {
    client_call *call = cnk_client_producer_call(p);
    cnk_list_remove(&call->producer.link);
    release(call);
    return call;
}

/* ---- waiting ------------------------------------------------------------------------------------------------------- */

void cnk_client_producer_await(chronik_producer *p, producer_step *next) {
    p->queue.next = next;
    if (!cnk_service_task_is_busy(&p->queue.task)) return;

    const uint64_t at_ns = cnk_client_producer_call(p)->context.deadline_ns + GRACE_MS * NS_OF_MS;
    if (p->queue.stopping || !timer_set(p, at_ns, cancel_operation)) cancel_operation(p);
}

static void create(chronik_producer *p, const char *topic, cnk_topic_purpose purpose, bool validate_only,
                   producer_step *next) {
    p->create = (cnk_ensure_topic){.context = &cnk_client_producer_call(p)->context,
                                   .purpose = purpose,
                                   .topic.name = cnk_text_of(topic),
                                   .validate_only = validate_only};
    cnk_service_ensure_topic(&p->queue.task, &p->create, cnk_client_producer_resume);
    cnk_client_producer_await(p, next);
}

void cnk_client_producer_create(chronik_producer *p, const char *topic, cnk_topic_purpose purpose,
                                producer_step *next) {
    create(p, topic, purpose, false, next);
}

void cnk_client_producer_validate(chronik_producer *p, const char *topic, producer_step *next) {
    create(p, topic, CNK_FOR_USER, true, next);
}

/* Each operation of a producer is idempotent, so an open outcome is retriable too. */
bool cnk_client_producer_retriable(int error) {
    switch (error) {
    case CHRONIK_ECONCURRENTTXN:
    case CHRONIK_EUNSTABLEOFFSET:
    case CHRONIK_ENOTCOORDINATOR:
    case CHRONIK_ECOORDINATORLOADING:
    case CHRONIK_ECOORDINATORUNAVAILABLE:
    case CHRONIK_ENOTCONTROLLER:
    case CHRONIK_ELEADERUNAVAILABLE:
    case CHRONIK_ENOTENOUGHREPLICAS: /* also: the leader cannot reach the coordinator */
    case CHRONIK_ESHUTDOWN:          /* of the coordinator's node */
    case CHRONIK_ECANCELED:
    case CHRONIK_ETIMEDOUT:
    case CHRONIK_ESTORAGE:
    case CHRONIK_ENOMEM:
    case CHRONIK_EAGAIN: return true;
    default: return false;
    }
}

bool cnk_client_producer_retry(chronik_producer *p, int error, producer_step *step) {
    if (!cnk_client_producer_retriable(error) || p->queue.stopping) return false;
    const uint64_t at_ns = now_ns(p) + p->queue.pause_ms * NS_OF_MS;
    if (at_ns >= cnk_client_producer_call(p)->context.deadline_ns) return false;
    if (!timer_set(p, at_ns, defer_steps)) return false;
    p->queue.pause_ms = (uint32_t)cnk_backoff(p->queue.pause_ms, 1, PAUSE_MAX_MS);
    p->queue.next = step;
    return true;
}

/* ---- failures ------------------------------------------------------------------------------------------------------ */

void cnk_client_producer_refuse(chronik_producer *p) {
    client_call *call = cnk_client_producer_pop(p);
    if (p->queue.stopping)
        cnk_call_answer(call, CHRONIK_ESHUTDOWN, NULL);
    else if (p->state == PRODUCER_COMMITTING)
        cnk_call_answer(call, CHRONIK_ETXNSTATE, "The outcome of the last commit is open. Commit again, or start");
    else if (p->cause.code)
        cnk_call_answer(call, p->cause.code, p->cause.text);
    else
        cnk_call_answer(call, CHRONIK_ETXNSTATE, "The producer is not started. Start it first");
}

void cnk_client_producer_fail(chronik_producer *p, const char *part, int error, const char *why) {
    if (p->state == PRODUCER_NEW || p->state == PRODUCER_ABORTABLE) return;
    if (error == CHRONIK_EPRODUCEREPOCH || error == CHRONIK_EPRODUCERFENCED)
        why = "transaction.timeout.ms has passed, or a newer producer has the id";
    cnk_client_producer_move(p, PRODUCER_ABORTABLE);
    cnk_error(&p->cause, CHRONIK_ETXNABORTABLE, 0, "Abort the transaction. %s has failed: %s", part,
              why && why[0] ? why : chronik_strerror(error));
}
