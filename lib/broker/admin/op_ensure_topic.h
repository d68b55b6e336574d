/* Creates a topic on first use. broker/core/broker.h has the rules of all operations. */
#ifndef CNK_ADMIN_OP_ENSURE_TOPIC_H
#define CNK_ADMIN_OP_ENSURE_TOPIC_H

#include "broker/admin/op_topics.h"

typedef enum cnk_topic_purpose {
    CNK_FOR_USER,     /* EUNKNOWNTOPIC if auto.create.topics.enable is off, or if a link will copy the topic */
    CNK_FOR_INTERNAL, /* a coordinator's or a machine's topic */
    CNK_FOR_LETTERS,  /* a dead-letter topic. The result is that of an explicit creation, so it may be ETOPICEXISTS */
    CNK_FOR_INDEX     /* likewise, and the settings may have CNK_TOPIC_MAPPINGS */
} cnk_topic_purpose;

typedef struct cnk_ensure_topic {
    const cnk_context *context;
    cnk_topic_purpose purpose;
    cnk_create_topic topic; /* partitions and replication may be 0, for the default. partitions_made 0: it existed */
    int32_t timeout_ms;     /* 0: 30 s */
    bool validate_only;
    void (*done)(struct cnk_ensure_topic *op);
    void *arg;
    cnk_create_topics request; /* the broker's */
} cnk_ensure_topic;

/* Creates the topic unless it exists. The caller checks the right to create it; the context's quota applies. Returns
 * CNK_PENDING, or an error, which is then in topic.error too. */
int cnk_broker_ensure_topic(cnk_shard *shard, cnk_ensure_topic *op);
/* Ends the wait with ECANCELED. The topic may still appear. */
void cnk_broker_ensure_topic_cancel(cnk_ensure_topic *op);

#endif
