/* Sends spans and clients' metrics to a collector. Shard 0's thread, or no loop runs. */
#ifndef CNK_TELEMETRY_SPAN_EXPORT_H
#define CNK_TELEMETRY_SPAN_EXPORT_H

#include "node/telemetry/telemetry.h"

/* Starts the exports for which the options name an endpoint. If one cannot work, the log says why. */
void cnk_telemetry_tracing_open(cnk_telemetry *telemetry);
/* Sends the last spans and metrics of a node that stops. Call it until it returns true. */
bool cnk_telemetry_tracing_settled(cnk_telemetry *telemetry);
/* Ends both exports, and frees their state. */
void cnk_telemetry_tracing_close(cnk_telemetry *telemetry);
/* Gives the numbers of spans that were sent and dropped, or zeros if tracing is off. */
void cnk_telemetry_tracing_count(const cnk_telemetry *telemetry, uint64_t *ret_sent, uint64_t *ret_dropped);
/* Gives the numbers of clients' pushes that were sent and dropped, or zeros if that export is off. */
void cnk_telemetry_pushes_count(const cnk_telemetry *telemetry, uint64_t *ret_sent, uint64_t *ret_dropped);

#endif
