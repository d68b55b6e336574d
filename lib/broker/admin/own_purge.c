/* Wraps cnk_broker_purge_topics for callers that keep no operation, and counts its purges by their reason. */
#include "broker/admin/own_purge.h"

#include "broker/admin/op_deleted.h"
#include "platform/base/mem.h"

enum { TIMEOUT_MS = 5000 };

typedef struct request {
    cnk_purge_topics op;
    cnk_shard *shard;
    cnk_purge_reason reason;
    cnk_purge_topic topics[];
} request;

static void on_purged(cnk_purge_topics *op) {
    request *r = CNK_CONTAINER(op, request, op);
    cnk_wait *wait = op->arg;
    uint64_t purged = 0;
    int code = 0;
    for (size_t i = 0; i < op->topic_count; i++) {
        purged += op->topics[i].error == 0;
        if (code == 0) code = op->topics[i].error;
    }
    atomic_fetch_add(&cnk_publisher_undo_state(r->shard->broker->publisher)->purges[r->reason], purged);
    cnk_free(r);
    if (wait) wait->run(wait, code);
}

int cnk_admin_own_purge(cnk_shard *shard, const cnk_own_purge *purge) {
    const size_t count = purge->topic_count < CNK_CREATE_TOPICS_MAX ? purge->topic_count : CNK_CREATE_TOPICS_MAX;
    request *r = cnk_malloc(sizeof *r + count * sizeof *r->topics);
    if (r == NULL) return CHRONIK_ENOMEM;
    r->shard = shard;
    r->reason = purge->reason;
    for (size_t i = 0; i < count; i++)
        r->topics[i] =
            (cnk_purge_topic){.topic_id = purge->topics[i]->id, .deleted_ms = purge->topics[i]->deleted->deleted_ms};
    r->op = (cnk_purge_topics){.timeout_ms = TIMEOUT_MS,
                               .reason = purge->text,
                               .topics = r->topics,
                               .topic_count = count,
                               .done = on_purged,
                               .arg = purge->wait};
    const int rc = cnk_broker_purge_topics(shard, &r->op);
    if (rc != CNK_PENDING) cnk_free(r);
    return rc;
}
