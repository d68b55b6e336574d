/* Chooses faults that every client of Kafka has to survive. The thread of the only shard. */
#ifndef CNK_CONTROLS_CHAOS_H
#define CNK_CONTROLS_CHAOS_H

#include "broker/kafka/faults.h"
#include "testkit/controls/testkit.h"

/* Turns chaos on, and forgets all of an earlier one. Returns 0 or ENOMEM. */
int cnk_testkit_chaos_begin(cnk_testkit *kit, int64_t seed);
/* Turns it off, if it is on. */
void cnk_testkit_chaos_end(cnk_testkit *kit);
/* Chooses the fault of a request that no rule has hit. Returns as the hook `decide` does. */
int cnk_testkit_chaos_decide(cnk_testkit *kit, cnk_kafka_intercepted *request);
/* Writes `seed` and the arrays `redelivered` and `spared`, if chaos is on. */
void cnk_testkit_chaos_write(const cnk_testkit *kit, cnk_writer *to);

#endif
