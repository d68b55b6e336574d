/* See first_shard.h. */
#include "broker/core/first_shard.h"

#include "broker/housekeeping/clock.h"
#include "broker/shard/features.h"
#include "broker/shard/problems.h"
#include "broker/housekeeping/txn_watchdog.h"

bool cnk_broker_first_hold(cnk_shard *first) {
    if (first->stopping) return false;
    cnk_shard_hold(first);
    return true;
}

void cnk_broker_first_release(cnk_shard *first) { cnk_shard_release(first); }

void cnk_broker_first_want_feature(cnk_shard *first, cnk_feature feature) {
    (void)cnk_shard_feature_ready(first, feature);
}

void cnk_broker_first_survey(cnk_shard *first) {
    cnk_housekeeping_watchdog_survey(first);

    cnk_clock_doubt doubt;
    (void)cnk_housekeeping_clock_judge(first, INT64_MAX, &doubt);

    if (doubt.lag_ms > CNK_CLOCK_USUAL_LAG_MS)
        cnk_shard_problem(
            first, CNK_PROBLEM_CLOCK_JUMPED, "",
            "the clock is %lld days ahead of its earlier readings. Data expires by it in %lld minutes at the latest",
            (long long)(doubt.lag_ms / 86400000), (long long)(doubt.left_ms / 60000));
}
