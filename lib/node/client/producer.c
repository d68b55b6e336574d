/* A producer's life, and its public functions. They run on the caller's thread; producer.h has the states. */
#include "node/client/producer.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/client/call_keyed.h"
#include "node/client/call_sync.h"
#include "node/client/consumer_parts.h"
#include "node/client/producer_queue.h"
#include "node/client/proxy.h"
#include "node/runtime/state.h"
#include "platform/base/error.h"

enum { TIMEOUT_DEFAULT_MS = 60000 };

/* ---- life ---------------------------------------------------------------------------------------------------------- */

static int read_settings(const char *const *s, chronik_error *err, int32_t *ret_timeout_ms) {
    for (; s && s[0]; s += 2) {
        char *end;
        if (!s[1]) return cnk_error(err, CHRONIK_EINVAL, 0, "the setting %s has no value", s[0]);
        const long long ms = strtoll(s[1], &end, 10);
        if (strcmp(s[0], "transaction.timeout.ms") != 0 || *end || ms < 1 || ms > INT32_MAX)
            return cnk_error(err, CHRONIK_EINVAL, 0,
                             "%s=%s: a producer takes transaction.timeout.ms, from 1 to 2147483647", s[0], s[1]);
        *ret_timeout_ms = (int32_t)ms;
    }
    return 0;
}

static int check_new(cnk_runtime *rt, const char *id, const chronik_consumer *consumer, chronik_error *err) {
    if (cnk_forked(rt->process)) return cnk_runtime_forked(err);
    if (!id || !id[0] || strlen(id) > CHRONIK_PRODUCER_ID_MAX)
        return cnk_error(err, CHRONIK_EINVAL, 0, "a transactional id has 1 to %d bytes", CHRONIK_PRODUCER_ID_MAX);
    if (consumer && (consumer->rt != rt || !consumer->group))
        return cnk_error(err, CHRONIK_EINVAL, 0, "a producer's consumer needs a group, and the same node");
    if (consumer && consumer->worker)
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "a share consumer takes no part in transactions. Use chronik_consumer_pass_on");
    const int state = atomic_load(&rt->state);
    if (state == CNK_RUNTIME_READY) return 0;
    return cnk_error(err, state < CNK_RUNTIME_READY ? CHRONIK_EBUSY : CHRONIK_ESHUTDOWN, 0, "the node is not ready");
}

int chronik_producer_new(chronik_node *node, const char *transactional_id, chronik_consumer *consumer,
                         const char *const *settings, chronik_error *err, chronik_producer **ret_producer) {
    cnk_runtime *rt = cnk_runtime_of(node);
    int32_t timeout_ms = TIMEOUT_DEFAULT_MS;
    if (!node || !ret_producer) return cnk_error(err, CHRONIK_EINVAL, 0, "node and ret_producer must not be NULL");
    CNK_PROXY_ASK(node, PRODUCER_NEW, ret_producer, {transactional_id}, {consumer}, {settings});
    int rc = check_new(rt, transactional_id, consumer, err);
    if (!rc) rc = read_settings(settings, err, &timeout_ms);
    if (rc) return rc;
    chronik_producer *p = cnk_calloc(1, sizeof *p);
    if (!p) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    if (consumer && !cnk_client_consumer_bind(consumer, p)) {
        cnk_free(p);
        return cnk_error(err, CHRONIK_EBUSY, 0, "the consumer has another producer. Free that first");
    }
    if (consumer) cnk_client_consumer_ref(consumer);
    atomic_fetch_add(&rt->holders, CNK_RUNTIME_HOLDER);
    snprintf(p->group, sizeof p->group, CNK_COORD_PRODUCER_GROUP "%s", transactional_id);
    p->id = cnk_text_of(p->group + strlen(CNK_COORD_PRODUCER_GROUP));
    p->rt = rt;
    p->shard = consumer ? consumer->shard : &rt->shards[cnk_hash_bytes(p->id.p, p->id.len) % rt->shard_count];
    p->consumer = consumer;
    p->timeout_ms = timeout_ms;
    p->refs = 1;
    p->queue.task = cnk_service_task_inner(p->shard->broker);
    cnk_list_init(&p->queue.calls);
    cnk_list_init(&p->sends.batches);
    *ret_producer = p;
    return 0;
}

/* If the abort cannot begin, the coordinator's timeout ends the transaction. */
void chronik_producer_free(chronik_producer *p) {
    chronik_queue *unread = NULL;
    client_call *call;
    if (!p || cnk_forked(p->rt->process) || cnk_proxy_frees(p)) return;
    if (p->consumer) cnk_client_consumer_unbind(p->consumer);
    (void)cnk_queue_new_waiter(NULL, &unread);
    chronik_queue_no_wait(unread);
    if (unread && cnk_call_new(cnk_runtime_node(p->rt), CHRONIK_EVENT_DONE, NULL, -1, unread, NULL, &call) == 0)
        (void)cnk_client_producer_post(p, call, cnk_client_producer_abort);
    chronik_queue_free(unread);
    cnk_client_producer_unref(p);
}

void cnk_client_producer_unref(chronik_producer *p) {
    if (atomic_fetch_sub(&p->refs, 1) != 1) return;
    cnk_runtime *rt = p->rt;
    cnk_client_producer_sends_clear(p);
    if (p->consumer) cnk_client_consumer_unref(p->consumer);
    cnk_free(p);
    cnk_runtime_release(rt, CNK_RUNTIME_HOLDER);
}

/* ---- calls --------------------------------------------------------------------------------------------------------- */

static int check_handle(const chronik_producer *p) {
    return !p ? CHRONIK_EINVAL : cnk_forked(p->rt->process) ? CHRONIK_EFORKED : 0;
}

/* The next commit learns that a send has failed at once. Returns rc. */
static int note_send(chronik_producer *p, int rc) {
    if (p && rc && rc != CHRONIK_EAGAIN) atomic_store(&p->refused, rc);
    return rc;
}

int chronik_producer_send(chronik_producer *p, const char *topic, int32_t partition, const chronik_record *records,
                          size_t record_count, chronik_queue *queue, void *opaque) {
    CNK_PROXY_CALL(p, PRODUCER_SEND, {topic}, {.n = partition}, {records}, {.n = (int64_t)record_count});
    client_call *call;
    int rc = check_handle(p);
    if (rc) return rc;
    if (atomic_load(&p->busy)) return CHRONIK_EBUSY;
    if (!topic || partition < -1 || !records || !record_count) return note_send(p, CHRONIK_EINVAL);
    rc = cnk_client_keyed_admit(cnk_runtime_node(p->rt), topic, partition, records, record_count, queue, opaque, &call);
    if (!rc) atomic_store(&p->sent, true);
    return note_send(p, rc ? rc : cnk_client_producer_post(p, call, cnk_client_producer_send));
}

/* The producer is busy with this call, so it cannot enter or leave COMMITTING meanwhile. */
static int post_exclusive(chronik_producer *p, producer_step *begin, int64_t position, chronik_queue *queue,
                          void *opaque) {
    client_call *call;
    int rc = cnk_call_new(cnk_runtime_node(p->rt), CHRONIK_EVENT_DONE, NULL, -1, queue, opaque, &call);
    if (rc) return rc;
    if (begin == cnk_client_producer_commit && p->consumer && p->state != PRODUCER_COMMITTING)
        rc = cnk_client_consumer_txn_offsets(p->consumer, call);
    if (rc) {
        cnk_call_free(call);
        return rc;
    }
    call->u.txn.position = position;
    call->u.txn.send_error = atomic_exchange(&p->refused, 0);
    return cnk_client_producer_post(p, call, begin);
}

static int call_exclusive(chronik_producer *p, producer_step *begin, int64_t position, chronik_queue *queue,
                          void *opaque) {
    int rc = check_handle(p);
    if (rc) return rc;
    if (atomic_exchange(&p->busy, true)) return CHRONIK_EBUSY;
    rc = post_exclusive(p, begin, position, queue, opaque);
    if (rc) atomic_store(&p->busy, false);
    return rc;
}

int chronik_producer_start(chronik_producer *p, chronik_queue *queue, void *opaque) {
    CNK_PROXY_CALL(p, PRODUCER_START, {0});
    return call_exclusive(p, cnk_client_producer_start, CHRONIK_POSITION_NONE, queue, opaque);
}

int chronik_producer_commit(chronik_producer *p, int64_t position, chronik_queue *queue, void *opaque) {
    if (position < CHRONIK_POSITION_DELETE) return CHRONIK_EINVAL;
    CNK_PROXY_CALL(p, PRODUCER_COMMIT, {.n = position});
    return call_exclusive(p, cnk_client_producer_commit, position, queue, opaque);
}

int chronik_producer_abort(chronik_producer *p, chronik_queue *queue, void *opaque) {
    CNK_PROXY_CALL(p, PRODUCER_ABORT, {0});
    return call_exclusive(p, cnk_client_producer_abort, CHRONIK_POSITION_NONE, queue, opaque);
}

/* ---- calls that wait ----------------------------------------------------------------------------------------------- */

static int await(chronik_queue *queue, int started, chronik_error *err, int64_t *ret_a) {
    chronik_event *event;
    const int rc = cnk_client_await(queue, started, err, &event);
    if (started == CHRONIK_EBUSY) return cnk_error(err, rc, 0, "a start, commit or abort is under way. Wait for it");
    if (rc) return rc;
    if (ret_a) *ret_a = event->a;
    chronik_event_free(event);
    return 0;
}

int chronik_producer_start_sync(chronik_producer *p, chronik_error *err, int64_t *ret_position) {
    chronik_queue *queue;
    const int rc = cnk_queue_new_waiter(err, &queue);
    return rc ? rc : await(queue, chronik_producer_start(p, queue, NULL), err, ret_position);
}

int chronik_producer_send_sync(chronik_producer *p, const char *topic, int32_t partition, const chronik_record *records,
                               size_t record_count, chronik_error *err, int64_t *ret_offset) {
    chronik_queue *queue;
    const int rc = cnk_queue_new_waiter(err, &queue);
    if (rc) return note_send(p, rc);
    const int started = chronik_producer_send(p, topic, partition, records, record_count, queue, NULL);
    const int result = await(queue, started, err, ret_offset);
    if (result != CHRONIK_EINVAL || record_count) return cnk_client_explain_records(result, records, record_count, err);
    return cnk_error(err, result, 0, "there are no records. Give at least one");
}

int chronik_producer_commit_sync(chronik_producer *p, int64_t position, chronik_error *err) {
    chronik_queue *queue;
    const int rc = cnk_queue_new_waiter(err, &queue);
    return rc ? rc : await(queue, chronik_producer_commit(p, position, queue, NULL), err, NULL);
}

int chronik_producer_abort_sync(chronik_producer *p, chronik_error *err) {
    chronik_queue *queue;
    const int rc = cnk_queue_new_waiter(err, &queue);
    return rc ? rc : await(queue, chronik_producer_abort(p, queue, NULL), err, NULL);
}
