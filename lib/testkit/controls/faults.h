/* A node's rules for faults, and the hooks that apply them. evidence.h keeps them through restarts. The thread of the only shard. */
#ifndef CNK_CONTROLS_FAULTS_H
#define CNK_CONTROLS_FAULTS_H

#include "testkit/controls/facts.h"
#include "testkit/controls/rule.h"
#include "testkit/controls/testkit.h"

enum { TESTKIT_RULES_MAX = 1000 }; /* of the test's; so many more count the faults of chaos */

typedef struct testkit_faults {
    cnk_list rules; /* the oldest first */
    size_t own_count, chaos_count;
    int64_t last_id;
    struct testkit_chaos *chaos; /* NULL: it is off */
    testkit_facts evidence;
    struct testkit_message *telling; /* of the newest evidence, until all nodes have it */
    int64_t changed_ns;              /* when a control has last changed the rules or chaos; 0: never */
} testkit_faults;

/* Copies a rule behind the others. Returns 0, ENOMEM, or ETOOLARGE if there are too many. */
int cnk_testkit_faults_add(cnk_testkit *kit, const testkit_rule *rule);
/* Removes the rules with this id, and ends their delays. Returns whether there was one. */
bool cnk_testkit_faults_remove(cnk_testkit *kit, int64_t id);
/* Removes all rules, and ends chaos. */
void cnk_testkit_faults_clear(cnk_testkit *kit);
/* Returns whether a rule has hit a Produce that has not finished. */
bool cnk_testkit_faults_hold_produce(const cnk_testkit *kit);
/* Writes the rules as the array `faults`. */
void cnk_testkit_faults_write(const cnk_testkit *kit, cnk_writer *to);
/* Makes the rules those of a state's array `faults`. They keep its counts only if it `is_own`. Returns 0 or ENOMEM. */
int cnk_testkit_faults_take(cnk_testkit *kit, const cnk_json_value *state, bool is_own);

/* Gives the request an effect, with its error response. Returns 0 or ENOMEM. */
int cnk_testkit_faults_apply(cnk_kafka_intercepted *request, cnk_kafka_effect effect);
/* Counts a fault that chaos has given this request. `group` may be null. */
void cnk_testkit_faults_count(cnk_testkit *kit, const cnk_kafka_intercepted *request, cnk_kafka_effect effect,
                              cnk_text group);

/* Serves as the hook `intercepts`. */
bool cnk_testkit_faults_intercept(const cnk_testkit *kit, int key);
/* Serves as the hook `decide`. The first fault that fires wins, and chaos comes last. */
int cnk_testkit_faults_decide(cnk_testkit *kit, cnk_kafka_intercepted *request);

#endif
