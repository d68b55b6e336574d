/* Chooses faults that every client of Kafka has to survive. The thread of the only shard. */
#ifndef CNK_CONTROLS_CHAOS_H
#define CNK_CONTROLS_CHAOS_H

#include "broker/kafka/faults.h"
#include "testkit/controls/facts.h"
#include "testkit/controls/testkit.h"

/* Follows an object's `chaos` and `seed`: turns chaos on or off, and forgets all of another one. Returns 0 or ENOMEM. */
int cnk_testkit_chaos_take(cnk_testkit *kit, const cnk_json_value *object);
/* Writes `chaos`, and `seed` if it is on. */
void cnk_testkit_chaos_write(const cnk_testkit *kit, cnk_writer *to);
/* Returns the time at which chaos began, which is its id on all nodes. Returns 0 if it is off. */
int64_t cnk_testkit_chaos_id(const cnk_testkit *kit);
/* Turns it off, if it is on. */
void cnk_testkit_chaos_end(cnk_testkit *kit);
/* Notes the facts of a request under chaos, also of one that a rule will hit. */
void cnk_testkit_chaos_observe(cnk_testkit *kit, const cnk_kafka_intercepted *request);
/* Chooses a request's fault. If a rule has given it one, only a delayed Produce may get more. Returns as the hook `decide` does. */
int cnk_testkit_chaos_decide(cnk_testkit *kit, cnk_kafka_intercepted *request);
/* Notes whether a fetch from this offset repeats records whose commit chaos has refused. */
void cnk_testkit_chaos_fetching(cnk_testkit *kit, const testkit_fact *fetch, int64_t offset);

#endif
