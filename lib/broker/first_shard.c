/* See first_shard.h. */
#include "broker/first_shard.h"

#include "shard/features.h"

bool cnk_broker_first_hold(cnk_shard *first) {
    if (first->stopping) return false;
    cnk_shard_hold(first);
    return true;
}

void cnk_broker_first_release(cnk_shard *first) { cnk_shard_release(first); }

void cnk_broker_first_want_feature(cnk_shard *first, cnk_feature feature) {
    (void)cnk_shard_feature_ready(first, feature);
}
