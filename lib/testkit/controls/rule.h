/* A fault's rule: the requests that it matches, its effect, and its form in JSON. Pure. */
#ifndef CNK_CONTROLS_RULE_H
#define CNK_CONTROLS_RULE_H

#include "broker/kafka/faults.h"
#include "platform/base/json.h"

typedef struct testkit_rule {
    int64_t id; /* 0: it only counts the faults of one kind that chaos has chosen */
    const cnk_kafka_message *api;
    cnk_text topic, group, transactional_id, client_id; /* null: any */
    int32_t partition, node;                            /* -1: any */
    int64_t skip, count, fired;
    cnk_kafka_effect effect;
} testkit_rule;

/* Returns whether the effect changes anything. Otherwise its rule only counts requests. */
static inline bool cnk_testkit_is_fault(cnk_kafka_effect e) { return e.error || e.delay_ms || e.drop; }

/* Reads a body that has been checked as a TestFault, or the output of cnk_testkit_rule_write. Borrows its texts. EINVAL
 * says why Kafka could not have such a fault. */
int cnk_testkit_rule_read(const cnk_json_value *object, chronik_error *err, testkit_rule *ret_rule);
/* Writes the rule as an object, without the members that it leaves open. */
void cnk_testkit_rule_write(cnk_writer *to, const testkit_rule *rule);
/* Returns whether the request has the rule's API, client and names. */
bool cnk_testkit_rule_matches(const testkit_rule *rule, const cnk_kafka_intercepted *request);

#endif
