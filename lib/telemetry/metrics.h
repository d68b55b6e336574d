/* The text of /metrics. Shard 0's thread. */
#ifndef CNK_TELEMETRY_METRICS_H
#define CNK_TELEMETRY_METRICS_H

#include "telemetry/telemetry.h"

void cnk_telemetry_metrics_put(cnk_telemetry *telemetry, cnk_writer *to); /* errors are the writer's */
void cnk_telemetry_metrics_free(cnk_telemetry *telemetry);

#endif
