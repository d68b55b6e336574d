/* The internal topics that coordinators live in are made with the first question for one. */
#include "broker/kafka/internal.h"

static void created(cnk_create_topics *op) {
    cnk_kafka_own_topic *t = CNK_CONTAINER(op, cnk_kafka_own_topic, create);
    cnk_kafka_request_finish(t->request, t->go_on(t->request, t->topic.error));
}

int cnk_kafka_own_topic_make(cnk_kafka_request *r, cnk_kafka_own_topic *t, const char *name,
                             int (*go_on)(cnk_kafka_request *r, int error)) {
    t->request = r;
    t->go_on = go_on;
    t->topic.name = (cnk_text){name, strlen(name)};
    t->topic.partitions = t->topic.replication = -1;
    t->create.context = &r->context;
    t->create.timeout_ms = CNK_KAFKA_AUTO_CREATE_MS;
    t->create.automatic = t->create.coordinator = true;
    t->create.topics = &t->topic;
    t->create.topic_count = 1;
    t->create.done = created;
    const int code = cnk_broker_create_topics(cnk_kafka_request_shard(r), &t->create);
    if (code == CNK_PENDING) return code;
    if (code < 0) t->topic.error = code;
    return CNK_DONE;
}

void cnk_kafka_own_topic_cancel(cnk_kafka_own_topic *t) { cnk_broker_create_topics_cancel(&t->create); }
