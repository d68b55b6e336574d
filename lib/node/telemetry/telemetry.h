/* The state of a node's metrics and of its export of spans. Shard 0's thread. */
#ifndef CNK_TELEMETRY_TELEMETRY_H
#define CNK_TELEMETRY_TELEMETRY_H

#include "node/runtime/runtime.h"

typedef struct cnk_telemetry {
    cnk_runtime *rt;
    const struct cnk_transport *transport;
    const struct cnk_query_service *searches;
    const struct cnk_executor *executor;
    const struct cnk_views *views;
    struct telemetry_tracing *tracing; /* span_export.c's; NULL: off */
    struct telemetry_tracing *pushes;  /* span_export.c's, for clients' metrics; NULL: off */
    struct telemetry_metrics *metrics; /* metrics.c's, kept from one scrape to the next; NULL: none yet */
    struct telemetry_survey *survey;   /* group_lag.c's; NULL: none runs */
} cnk_telemetry;

#endif
