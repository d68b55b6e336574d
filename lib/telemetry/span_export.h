/* Sends spans and clients' metrics to a collector. Shard 0's thread, or no loop runs. */
#ifndef CNK_TELEMETRY_SPAN_EXPORT_H
#define CNK_TELEMETRY_SPAN_EXPORT_H

#include "telemetry/telemetry.h"

void cnk_telemetry_tracing_open(cnk_telemetry *telemetry); /* where tracing cannot work, the log says why */
/* The node stops: sends the last spans; ask until it is true. */
bool cnk_telemetry_tracing_settled(cnk_telemetry *telemetry);
void cnk_telemetry_tracing_close(cnk_telemetry *telemetry);
void cnk_telemetry_tracing_count(const cnk_telemetry *telemetry, uint64_t *ret_sent, uint64_t *ret_dropped);
void cnk_telemetry_pushes_count(const cnk_telemetry *telemetry, uint64_t *ret_sent, uint64_t *ret_dropped);

#endif
