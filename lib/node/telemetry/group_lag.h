/* The lag of the groups that this node coordinates, for /metrics and the list of problems. Shard 0's thread. */
#ifndef CNK_TELEMETRY_GROUP_LAG_H
#define CNK_TELEMETRY_GROUP_LAG_H

#include "node/telemetry/telemetry.h"

/* Appends the result of the last survey, and keeps the surveys running. */
void cnk_telemetry_group_lag_put(cnk_telemetry *telemetry, cnk_writer *to);
/* Replaces the shards' counts of waiting, delayed, archiving and stopped records, which cover only the queues in memory, with those of the
 * last survey, if there is one. `queues` is indexed by CNK_QUEUE_…. */
void cnk_telemetry_group_lag_count_queues(const cnk_telemetry *telemetry, uint64_t *queues);
/* Raises a problem for each group that had lost unread records at the last survey, and starts the next one if it is due. That is
 * sooner if somebody `is_asking` for the problems. A survey also loads the queues that have stopped keys. */
void cnk_telemetry_group_lag_survey(cnk_telemetry *telemetry, bool is_asking);
/* Ends the surveys of a node that drains. Returns false until they have ended; call it again then. */
bool cnk_telemetry_group_lag_stop(cnk_telemetry *telemetry);

#endif
