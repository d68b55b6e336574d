/* See internal_topic.h. */
#include "broker/admin/internal_topic.h"

#include "broker/admin/op_topics.h"

enum { TIMEOUT_MS = 10000 };

typedef struct creation {
    cnk_create_topics op;
    cnk_create_topic topic;
} creation;

static void created(cnk_create_topics *op) {
    cnk_wait *wait = op->arg;
    const int code = op->topics[0].error;
    cnk_free(CNK_CONTAINER(op, creation, op));
    wait->run(wait, code);
}

int cnk_admin_internal_topic_create(cnk_shard *shard, const char *name, cnk_wait *wait) {
    static const cnk_context in_process = {0};
    creation *c = cnk_malloc(sizeof *c);
    if (c == NULL) return CHRONIK_ENOMEM;
    c->topic = (cnk_create_topic){.name = cnk_text_of(name), .partitions = -1, .replication = -1};
    c->op = (cnk_create_topics){.context = &in_process,
                                .timeout_ms = TIMEOUT_MS,
                                .automatic = true,
                                .coordinator = true,
                                .topics = &c->topic,
                                .topic_count = 1,
                                .done = created,
                                .arg = wait};
    const int rc = cnk_broker_create_topics(shard, &c->op);
    if (rc != CNK_PENDING) cnk_free(c);
    return rc;
}
