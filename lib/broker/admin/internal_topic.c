/* See internal_topic.h. */
#include "broker/admin/internal_topic.h"

#include "broker/admin/op_ensure_topic.h"

enum { TIMEOUT_MS = 10000 };

static void created(cnk_ensure_topic *op) {
    cnk_wait *wait = op->arg;
    const int code = op->topic.error;
    cnk_free(op);
    wait->run(wait, code);
}

int cnk_admin_internal_topic_create(cnk_shard *shard, const char *name, cnk_wait *wait) {
    static const cnk_context in_process = {0};
    cnk_ensure_topic *op = cnk_malloc(sizeof *op);
    if (op == NULL) return CHRONIK_ENOMEM;
    *op = (cnk_ensure_topic){.context = &in_process,
                             .purpose = CNK_FOR_INTERNAL,
                             .topic.name = cnk_text_of(name),
                             .timeout_ms = TIMEOUT_MS,
                             .done = created,
                             .arg = wait};
    const int rc = cnk_broker_ensure_topic(shard, op);
    if (rc != CNK_PENDING) cnk_free(op);
    return rc;
}
