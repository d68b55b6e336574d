/* See op_ensure_topic.h. topics.c applies the rules that the request's flags select, on the metadata's leader. */
#include "broker/admin/op_ensure_topic.h"

enum { TIMEOUT_MS = 30000 };

static void on_created(cnk_create_topics *request) {
    cnk_ensure_topic *op = request->arg;
    op->done(op);
}

int cnk_broker_ensure_topic(cnk_shard *shard, cnk_ensure_topic *op) {
    if (op->topic.partitions == 0) op->topic.partitions = -1;
    if (op->topic.replication == 0) op->topic.replication = -1;
    op->request = (cnk_create_topics){.context = op->context,
                                      .timeout_ms = op->timeout_ms ? op->timeout_ms : TIMEOUT_MS,
                                      .validate_only = op->validate_only,
                                      .automatic = op->purpose == CNK_FOR_USER || op->purpose == CNK_FOR_INTERNAL,
                                      .coordinator = op->purpose == CNK_FOR_INTERNAL,
                                      .index = op->purpose == CNK_FOR_INDEX,
                                      .topics = &op->topic,
                                      .topic_count = 1,
                                      .done = on_created,
                                      .arg = op};

    const int rc = cnk_broker_create_topics(shard, &op->request);
    if (rc < 0) op->topic.error = rc;
    return rc;
}

void cnk_broker_ensure_topic_cancel(cnk_ensure_topic *op) { cnk_broker_create_topics_cancel(&op->request); }
