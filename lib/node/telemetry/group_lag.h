/* The lag of the groups that this node coordinates, for /metrics. Shard 0's thread. */
#ifndef CNK_TELEMETRY_GROUP_LAG_H
#define CNK_TELEMETRY_GROUP_LAG_H

#include "node/telemetry/telemetry.h"

/* Appends the result of the last survey, and keeps the surveys running. */
void cnk_telemetry_group_lag_put(cnk_telemetry *telemetry, cnk_writer *to);
/* Replaces the shards' counts of waiting, delayed and archiving records, which cover only the queues in memory, with those of the
 * last survey, if there is one. `queues` is indexed by CNK_QUEUE_…. */
void cnk_telemetry_group_lag_count_queues(const cnk_telemetry *telemetry, uint64_t *queues);
/* Ends the surveys of a node that drains. Returns false until they have ended; call it again then. */
bool cnk_telemetry_group_lag_stop(cnk_telemetry *telemetry);

#endif
