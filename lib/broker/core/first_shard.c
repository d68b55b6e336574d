/* See first_shard.h. */
#include "broker/core/first_shard.h"

#include "broker/housekeeping/clock.h"
#include "broker/housekeeping/limits.h"
#include "broker/housekeeping/retention.h"
#include "broker/housekeeping/store_watch.h"
#include "broker/shard/problems.h"
#include "broker/housekeeping/txn_watchdog.h"

bool cnk_broker_first_hold(cnk_shard *first) {
    if (first->stopping) return false;
    cnk_shard_hold(first);
    return true;
}

void cnk_broker_first_release(cnk_shard *first) { cnk_shard_release(first); }

void cnk_broker_first_survey(cnk_shard *first) {
    cnk_housekeeping_watchdog_survey(first);
    cnk_housekeeping_clock_survey(first);
    cnk_housekeeping_limits_survey(first);
    cnk_housekeeping_store_survey(first);
    cnk_housekeeping_retention_survey(first);

    if (cnk_broker_upgrade_due(first->broker))
        cnk_shard_problem(
            first, CNK_PROBLEM_UPGRADE_DUE, "",
            "the cluster has not recorded its nodes' keys, so that 0.1.6 can still join it, in clear text");
}

int64_t cnk_broker_first_trusted_ms(cnk_shard *first) { return cnk_housekeeping_clock_trusted_ms(first, INT64_MAX); }
