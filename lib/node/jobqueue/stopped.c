/* Retries and skips the stopped keys of an ordered queue (J18). */
#include "node/client/call_sync.h"
#include "node/client/proxy.h"
#include "node/client/queue_calls.h"
#include "node/jobqueue/queue.h"
#include "node/runtime/queue.h"
#include "platform/base/cancel.h"
#include "platform/base/error.h"

/* A repeated skip could hit the key's next job. So the count waits while leaders change, and the action is sent once. */
static int change_keys(chronik_jobqueue *q, const void *key, size_t key_len, bool skips, chronik_error *err,
                       int64_t *ret_count) {
    chronik_jobqueue_counts counts = CHRONIK_JOBQUEUE_COUNTS_INIT;
    int rc = chronik_jobqueue_count_sync(q, err, &counts);
    if (rc) return rc;

    chronik_error why = CHRONIK_ERROR_INIT;
    chronik_event *event = NULL;
    chronik_queue *waiter;
    rc = cnk_queue_new_waiter(&why, &waiter);
    if (!rc)
        rc = cnk_client_await(waiter, cnk_client_queue_keys(q->node, q->name, key, key_len, skips, waiter, NULL), &why,
                              &event);

    if (rc == CHRONIK_EUNSUPPORTED && cnk_proxy_of_node(q->node)) return cnk_error(err, rc, 0, CNK_JOBQUEUE_OLD_SERVER);
    if (rc) return cnk_error_because(err, rc, &why);

    if (ret_count) *ret_count = event->a;
    chronik_event_free(event);
    return 0;
}

int chronik_jobqueue_retry_sync(chronik_jobqueue *q, const void *key, size_t key_len, chronik_error *err,
                                int64_t *ret_count) {
    CNK_DEFER_CANCEL();
    if (!q) return cnk_error(err, CHRONIK_EINVAL, 0, "jobqueue must not be NULL");
    return change_keys(q, key, key ? key_len : 0, false, err, ret_count);
}

int chronik_jobqueue_skip_sync(chronik_jobqueue *q, const void *key, size_t key_len, chronik_error *err,
                               int64_t *ret_count) {
    CNK_DEFER_CANCEL();
    if (!q || !key) return cnk_error(err, CHRONIK_EINVAL, 0, "a skip needs a queue, and a key");
    return change_keys(q, key, key_len, true, err, ret_count);
}
