/* Writes the text of /metrics. Each family is there from the start, also without a sample. Shard 0's thread. */
#ifndef CNK_TELEMETRY_METRICS_H
#define CNK_TELEMETRY_METRICS_H

#include "node/telemetry/telemetry.h"

/* Appends the node's metrics in Prometheus' format. Errors stay in the writer. */
void cnk_telemetry_metrics_put(cnk_telemetry *telemetry, cnk_writer *to);
/* Frees the state that is kept from one scrape to the next. */
void cnk_telemetry_metrics_free(cnk_telemetry *telemetry);

#endif
