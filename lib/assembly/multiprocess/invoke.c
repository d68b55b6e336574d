/* See invoke.h. */
#include "assembly/multiprocess/invoke.h"

#include <chronik/admin.h>
#include <chronik/jobs.h>
#include <chronik/link.h>
#include <chronik/producer.h>
#include <chronik/sql.h>

#include "node/client/queue_calls.h"

#define P(i) (v->arguments[i].p)
#define N(i) (v->arguments[i].n)
#define INT(i) ((int32_t)N(i))
#define COUNT(i) ((size_t)N(i))
#define EVENT ((chronik_event *)P(0))
#define THEN v->queue, v->opaque

static int begin_call(cnk_proxy_op op, shared_invocation *v) {
    void *t = v->target;
    v->has_event = true;

    switch (op) {
    case CNK_PROXY_TOPIC_CREATE: return chronik_topic_create(t, P(0), P(1), THEN);
    case CNK_PROXY_TOPIC_ALTER: return chronik_topic_alter(t, P(0), P(1), THEN);
    case CNK_PROXY_TOPIC_DELETE: return chronik_topic_delete(t, P(0), THEN);
    case CNK_PROXY_TOPIC_DESCRIBE: return chronik_topic_describe(t, P(0), THEN);
    case CNK_PROXY_TOPIC_PREVIEW: return chronik_topic_preview(t, P(0), P(1), THEN);
    case CNK_PROXY_TOPIC_LIST_DELETED: return chronik_topic_list_deleted(t, THEN);
    case CNK_PROXY_TOPIC_RESTORE: return chronik_topic_restore(t, P(0), P(1), P(2), (unsigned)N(3), THEN);
    case CNK_PROXY_TOPIC_PURGE: return chronik_topic_purge(t, P(0), P(1), THEN);
    case CNK_PROXY_GROUP_DESCRIBE: return chronik_group_describe(t, P(0), THEN);
    case CNK_PROXY_GROUP_DEFAULTS: return cnk_client_group_defaults(t, P(0), P(1), THEN);
    case CNK_PROXY_GROUP_SET: return cnk_client_group_set(t, P(0), P(1), THEN);
    case CNK_PROXY_QUEUE_KEYS: return cnk_client_queue_keys(t, P(0), P(1), COUNT(2), N(3) != 0, THEN);
    case CNK_PROXY_SCHEDULE_COUNT: return cnk_client_schedule_count(t, P(0), THEN);
    case CNK_PROXY_SCHEDULE_LIST:
        if (COUNT(3) == 0) return cnk_client_schedule_topic(t, P(0), P(2), THEN);
        return cnk_client_schedule_list(t, P(0), P(1), P(2), COUNT(3), THEN);
    case CNK_PROXY_SCHEDULE_CANCEL: return cnk_client_schedule_cancel(t, P(0), P(1), THEN);
    case CNK_PROXY_STATS: return chronik_stats(t, THEN);
    case CNK_PROXY_OFFSET_FIND: return chronik_offset_find(t, P(0), INT(1), N(2), THEN);
    case CNK_PROXY_PRODUCE: return chronik_produce(t, P(0), INT(1), P(2), COUNT(3), THEN);
    case CNK_PROXY_PRODUCE_AT: return chronik_produce_at(t, P(0), INT(1), N(2), P(3), COUNT(4), THEN);
    case CNK_PROXY_PRODUCE_UNIQUE: return cnk_client_produce_unique(t, P(0), INT(1), P(2), COUNT(3), P(4), THEN);
    case CNK_PROXY_PRODUCE_BATCH: return chronik_produce_batch(t, P(0), INT(1), P(2), COUNT(3), THEN);
    case CNK_PROXY_FETCH: return chronik_fetch(t, P(0), INT(1), N(2), P(3), THEN);
    case CNK_PROXY_SEARCH: return chronik_search(t, P(0), P(1), THEN);
    case CNK_PROXY_REQUEST: return chronik_request(t, P(0), P(1), P(2), P(3), THEN);
    case CNK_PROXY_SQL: return chronik_sql(t, P(0), P(1), COUNT(2), INT(3), THEN);
    case CNK_PROXY_USER_SET: return chronik_user_set(t, P(0), P(1), THEN);
    case CNK_PROXY_ACL_SET: return chronik_acl_set(t, P(0), INT(1), THEN);
    case CNK_PROXY_CLUSTER_DESCRIBE: return chronik_cluster_describe(t, THEN);
    case CNK_PROXY_CLUSTER_CHANGE: return chronik_cluster_change(t, INT(0), INT(1), THEN);
    case CNK_PROXY_CLUSTER_RECOVER:
        return chronik_cluster_recover(t, P(0), COUNT(1) / sizeof(int32_t), (unsigned)N(2), THEN);
    case CNK_PROXY_LINK_FLUSH: return chronik_link_flush(t, P(0), INT(1), THEN);
    case CNK_PROXY_NODE_BACKUP: return chronik_node_backup(t, P(0), THEN);
    case CNK_PROXY_CONSUMER_POLL: return cnk_client_poll_jobs(t, INT(0), (int32_t)(N(0) >> 32), THEN);
    case CNK_PROXY_CONSUMER_COMMIT: return chronik_consumer_commit(t, THEN);
    case CNK_PROXY_CONSUMER_PASS_ON: return chronik_consumer_pass_on(t, EVENT, N(1), P(2), P(3), COUNT(4), THEN);
    case CNK_PROXY_PRODUCER_START: return chronik_producer_start(t, THEN);
    case CNK_PROXY_PRODUCER_SEND: return chronik_producer_send(t, P(0), INT(1), P(2), COUNT(3), THEN);
    case CNK_PROXY_PRODUCER_COMMIT: return chronik_producer_commit(t, N(0), THEN);
    case CNK_PROXY_PRODUCER_ABORT: return chronik_producer_abort(t, THEN);
    case CNK_PROXY_SQL_CURSOR_NEXT: return chronik_sql_cursor_next(t, THEN);
    default: return CHRONIK_EUNSUPPORTED;
    }
}

static int new_consumer(shared_invocation *v) {
    chronik_consumer *consumer = NULL;
    const int rc = chronik_consumer_new(v->target, P(0), P(1), &v->error, &consumer);

    v->made = consumer;
    v->made_kind = TARGET_CONSUMER;
    return rc;
}

static int new_producer(shared_invocation *v) {
    chronik_producer *producer = NULL;
    const int rc = chronik_producer_new(v->target, P(0), (chronik_consumer *)P(1), P(2), &v->error, &producer);

    v->made = producer;
    v->made_kind = TARGET_PRODUCER;
    return rc;
}

static int new_cursor(shared_invocation *v) {
    chronik_sql_cursor *cursor = NULL;
    const int rc = chronik_sql_cursor_new(v->target, P(0), P(1), COUNT(2), INT(3), &v->error, &cursor);

    v->made = cursor;
    v->made_kind = TARGET_CURSOR;
    return rc;
}

static int take_job(shared_invocation *v) {
    chronik_record job = CHRONIK_RECORD_INIT;
    const int rc = chronik_event_record(EVENT, &job);
    if (rc != 1) return rc;

    v->offset = job.offset;
    v->deliveries = chronik_event_deliveries(EVENT);
    return 0;
}

int cnk_shared_invoke(cnk_proxy_op op, shared_invocation *v) {
    void *t = v->target;
    v->offset = v->deliveries = -1;

    switch (op) {
    case CNK_PROXY_CONSUMER_NEW: return new_consumer(v);
    case CNK_PROXY_PRODUCER_NEW: return new_producer(v);
    case CNK_PROXY_SQL_CURSOR_NEW: return new_cursor(v);
    case CNK_PROXY_CONSUMER_SUBSCRIBE: return chronik_consumer_subscribe(t, P(0), INT(1), N(2), &v->error);
    case CNK_PROXY_CONSUMER_SEEK: return chronik_consumer_seek(t, P(0), INT(1), N(2), &v->error);
    case CNK_PROXY_CONSUMER_PAUSE: return chronik_consumer_pause(t, P(0), INT(1), &v->error);
    case CNK_PROXY_CONSUMER_RESUME: return chronik_consumer_resume(t, P(0), INT(1), &v->error);
    case CNK_PROXY_CONSUMER_ACK: return chronik_consumer_ack(t, EVENT, N(1), INT(2), N(3), &v->error);
    case CNK_PROXY_CONSUMER_EXPLAIN: return chronik_consumer_explain(t, EVENT, N(1), P(2), &v->error);
    case CNK_PROXY_CONSUMER_INTERRUPT: chronik_consumer_interrupt(t); return 0;
    case CNK_PROXY_EVENT_RECORD: return take_job(v);
    case CNK_PROXY_EVENT_FREE: return 0;
    default: return begin_call(op, v);
    }
}

void cnk_shared_invoke_free(shared_target kind, void *handle) {
    if (kind == TARGET_CONSUMER) chronik_consumer_free(handle);
    if (kind == TARGET_PRODUCER) chronik_producer_free(handle);
    if (kind == TARGET_CURSOR) chronik_sql_cursor_free(handle);
}
