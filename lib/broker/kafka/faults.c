/* Carries out the faults of a test's controls: see faults.h.
 *
 *     intercept ─► deciding ─► waiting ─► running ─► holding ─► finished
 *                              delay      handler    delay
 *                              before                after
 *
 * No later request of the connection begins before one with a fault has finished, as on Kafka, which reads a
 * connection's next request only after the last response. So nothing overtakes a delay, and a lost response has no
 * successors.
 *
 * Owner: the shard's thread. */
#include "broker/kafka/faults.h"

#include "broker/kafka/session.h"
#include "broker/testing/hooks.h"

typedef struct cnk_kafka_fault {
    cnk_kafka_intercepted seen;
    cnk_kafka_request *request;
    enum { DECIDING, WAITING, RUNNING, HOLDING } stage;
    chronik_timer *timer;
} cnk_kafka_fault;

static uint64_t now_ns(const cnk_kafka_request *r) {
    const chronik_loop *loop = r->conn->kafka->loop;
    return loop->ops->now_ns(loop->self);
}

static void wake_after(const cnk_kafka_fault *f, uint32_t ms) {
    const chronik_loop *loop = f->request->conn->kafka->loop;
    loop->ops->timer_set(loop->self, f->timer, now_ns(f->request) + ms * UINT64_C(1000000));
}

static void cancel(cnk_kafka_request *r) {
    cnk_kafka_fault *f = r->fault;
    if (f->stage == DECIDING)
        f->seen.cancel(&f->seen);
    else
        wake_after(f, 0);
}

static void detach(cnk_kafka_request *r) {
    const chronik_loop *loop = r->conn->kafka->loop;
    loop->ops->timer_free(loop->self, r->fault->timer);
    cnk_list_remove(&r->fault->seen.node);
    r->conn->running_produce += r->api->key == CNK_KAFKA_API_PRODUCE;
    r->fault = NULL;
}

/* ---- before the handler ----------------------------------------------------------------------------------------- */

/* Returns what a handler returns. */
static int run(cnk_kafka_request *r) {
    cnk_kafka_fault *f = r->fault;
    const cnk_kafka_effect e = f->seen.effect;
    f->stage = RUNNING;
    r->cancel = NULL;

    if (r->conn->closed || (e.drop && !e.after)) return CHRONIK_ECLOSED;
    if (f->seen.response && !e.after) {
        const int code = cnk_kafka_answer(r, f->seen.response);
        return code ? code : CNK_DONE;
    }

    if (!e.error && !e.after && !f->seen.produced && !f->seen.wait_ms_max) detach(r);
    return cnk_kafka_request_handle(r);
}

static void on_timer(void *fault) {
    cnk_kafka_fault *f = fault;
    cnk_kafka_request *r = f->request;
    cnk_kafka_conn *c = r->conn;
    if (f->stage == HOLDING) {
        cnk_kafka_request_finish(r, 0);
        return;
    }

    CNK_ASSERT(f->stage == WAITING);
    r->home = r->pinned;
    r->context.begun_ns = now_ns(r); /* its timeouts begin here, as after a slow network */
    const int code = run(r);
    if (code != CNK_PENDING) {
        cnk_kafka_request_finish(r, code == CNK_DONE ? 0 : code);
        return;
    }

    r->home = NULL;
    cnk_kafka_receive_pump(c);
    cnk_kafka_conn_wake(c);
}

void cnk_kafka_decided(cnk_kafka_intercepted *request) {
    cnk_kafka_fault *f = CNK_CONTAINER(request, cnk_kafka_fault, seen);
    CNK_ASSERT(f->stage == DECIDING);
    f->stage = WAITING;
    wake_after(f, request->effect.after || f->request->conn->closed ? 0 : request->effect.delay_ms);
}

void cnk_kafka_end_delay(cnk_kafka_intercepted *request) {
    const cnk_kafka_fault *f = CNK_CONTAINER(request, cnk_kafka_fault, seen);
    request->effect.delay_ms = 0;
    if (f->stage == WAITING || f->stage == HOLDING) wake_after(f, 0);
}

static bool is_forgotten(const cnk_fetch_request *in, const cnk_fetch_request_fetch_topic *topic) {
    for (int32_t t = 0; t < in->forgotten_topics_data.count; t++) {
        const cnk_fetch_request_forgotten_topic *gone = &in->forgotten_topics_data.items[t];
        if (!cnk_text_equal(cnk_kafka_text_of(gone->topic), cnk_kafka_text_of(topic->topic)) ||
            memcmp(&gone->topic_id, &topic->topic_id, sizeof gone->topic_id) != 0)
            continue;

        for (int32_t i = 0; i < gone->partitions.count; i++)
            if (gone->partitions.items[i] == topic->partitions.items[0].partition) return true;
    }
    return false;
}

/* An incremental fetch names only the partitions that have changed. */
static int add_session_partitions(cnk_kafka_request *r, cnk_fetch_request *in) {
    const cnk_kafka_session *session = cnk_kafka_session_find(r->conn->kafka, in->session_id);
    if (!session || session->epoch != in->session_epoch) return 0;

    const size_t named = (size_t)in->topics.count;
    cnk_fetch_request_fetch_topic *topics = cnk_kafka_request_alloc(r, named + session->by_key.count, sizeof *topics);
    cnk_fetch_request_fetch_partition *next = cnk_kafka_request_alloc(r, session->by_key.count, sizeof *next);
    if (!topics || !next) return CHRONIK_ENOMEM;
    if (named > 0) memcpy(topics, in->topics.items, named * sizeof *topics);
    in->topics.items = topics;

    const cnk_kafka_session_part *p;
    for (size_t it = 0; (p = cnk_map_next(&session->by_key, &it)) != NULL; next++) {
        next->partition = (int32_t)p->key.partition;
        topics[in->topics.count] =
            (cnk_fetch_request_fetch_topic){.topic = {p->key.topic->name, (int32_t)p->key.topic->name_len},
                                            .topic_id = p->key.topic->id,
                                            .partitions = {next, 1}};
        if (!is_forgotten(in, &topics[in->topics.count])) in->topics.count++;
    }
    return 0;
}

/* NULL: it cannot be decoded, which its handler reports. */
static const void *decode(cnk_kafka_request *r) {
    const cnk_reader body = r->body;
    void *message = cnk_kafka_request_alloc(r, 1, r->api->request->root->size);
    int code = message ? cnk_kafka_request_decode(r, message) : CHRONIK_ENOMEM;
    r->body = body;

    if (code == 0 && r->api->key == CNK_KAFKA_API_FETCH) code = add_session_partitions(r, message);
    return code ? NULL : message;
}

int cnk_kafka_intercept(cnk_kafka_request *r) {
    cnk_kafka *k = r->conn->kafka;
    const cnk_test_hooks *test = r->conn->test;
    const bool is_ordinary =
        r->version >= r->api->version_min && r->version <= r->api->version_max && !r->conn->bare && !r->home->skimmed;
    const void *message = is_ordinary && test->intercepts(test->kit, r->api->key) ? decode(r) : NULL;
    if (!message) return cnk_kafka_request_handle(r);

    cnk_kafka_fault *f = cnk_kafka_request_alloc(r, 1, sizeof *f);
    if (!f || k->loop->ops->timer_new(k->loop->self, on_timer, f, &f->timer) != 0) return CHRONIK_ENOMEM;
    f->seen = (cnk_kafka_intercepted){k->shard, &r->context, r->api->request,     r->version,
                                      message,  &r->arena,   .only.partition = -1};
    cnk_list_init(&f->seen.node);
    f->request = r;
    r->fault = f;
    r->conn->running_produce -= r->api->key == CNK_KAFKA_API_PRODUCE; /* so no later one overlaps */

    const int code = test->decide(test->kit, &f->seen);
    if (code < 0) return code;
    if (code == CNK_DONE && (f->seen.effect.after || f->seen.effect.delay_ms == 0)) return run(r);

    cnk_kafka_request_pin(r);
    r->cancel = cancel;
    if (code == CNK_DONE) cnk_kafka_decided(&f->seen);
    return CNK_PENDING;
}

bool cnk_kafka_fault_waits(const cnk_kafka_request *r) { return r->fault->stage != RUNNING; }

/* ---- Produce and Fetch, which fail by partition ----------------------------------------------------------------- */

/* Returns the error that a partition gets, or 0. The log repeats the library's retriable errors for later batches. */
static int error_of(const cnk_kafka_fault *f, const cnk_route *route) {
    static const int retriable[] = {CHRONIK_ETIMEDOUT, CHRONIK_ESTORAGE, CHRONIK_ENOTENOUGHREPLICAS, CHRONIK_ENOTLEADER,
                                    CHRONIK_ECONCURRENTTXN};
    const cnk_route *only = &f->seen.only;
    const bool has_topic = route->topic.p ? cnk_text_equal(route->topic, only->topic)
                                          : memcmp(&route->topic_id, &only->topic_id, sizeof only->topic_id) == 0;
    if (!f->seen.effect.error || (only->topic.p && !has_topic)) return 0;
    if (only->partition >= 0 && only->partition != route->partition) return 0;

    for (size_t i = 0; i < sizeof retriable / sizeof *retriable; i++)
        if (cnk_kafka_error(retriable[i]) == f->seen.effect.error) return retriable[i];
    return CNK_KAFKA_VERBATIM + f->seen.effect.error;
}

void cnk_kafka_fault_produce(const cnk_kafka_request *r, const cnk_kafka_produce_request *in) {
    if (r->fault->seen.effect.after) return;
    for (uint32_t i = 0; i < in->part_count; i++) in->parts[i].refusal = error_of(r->fault, &in->parts[i].route);
}

void cnk_kafka_fault_produced(const cnk_kafka_request *r, const cnk_kafka_produce_request *in) {
    cnk_kafka_intercepted *seen = &r->fault->seen;
    if (seen->produced && !r->conn->closed) seen->produced(seen, in->parts, in->part_count);

    for (uint32_t i = 0; i < in->part_count; i++) {
        cnk_produce_part *p = &in->parts[i];
        const int error = error_of(r->fault, &p->route);
        if (!error || p->error != p->refusal) continue; /* an error of its own stays */

        p->error = error;
        p->error_text = CNK_KAFKA_FAULT_TEXT;
        p->route.leader.id = -1;
    }
}

bool cnk_kafka_fault_fails(const cnk_kafka_request *r) {
    return r->fault->seen.effect.error != 0 && r->fault->seen.response == NULL;
}

int32_t cnk_kafka_fault_wait_ms(const cnk_kafka_request *r, int32_t asked_ms) {
    const int32_t max_ms = r->fault->seen.wait_ms_max;
    return max_ms > 0 && max_ms < asked_ms ? max_ms : asked_ms;
}

void cnk_kafka_fault_fetched(const cnk_kafka_request *r, const cnk_fetch *op) {
    for (size_t i = 0; i < op->part_count; i++) {
        cnk_fetch_part *p = &op->parts[i];
        const int error = error_of(r->fault, &p->route);
        if (!error) continue;

        p->error = error;
        p->redirected = false;
        p->route.leader.id = -1;
    }
}

/* ---- after the handler ------------------------------------------------------------------------------------------ */

bool cnk_kafka_fault_holds(cnk_kafka_request *r, int *code) {
    cnk_kafka_fault *f = r->fault;
    const cnk_kafka_effect e = f->seen.effect;
    const bool applies = e.after && *code == 0 && !r->conn->closed;
    if (applies && e.delay_ms > 0 && f->stage == RUNNING) {
        f->stage = HOLDING;
        r->home = NULL;
        r->cancel = cancel;
        wake_after(f, e.delay_ms);
        return true;
    }

    if (applies && e.drop) *code = CHRONIK_ECLOSED;
    if (applies && f->seen.response) {
        r->piece_count = r->piece_from = 0;
        r->answer_bytes = 0;
        *code = cnk_kafka_answer(r, f->seen.response);
    }

    detach(r);
    return false;
}
