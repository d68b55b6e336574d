/* Writes the metrics of searches and of the index. Shard 0's thread. */
#ifndef CNK_QUERY_METRICS_H
#define CNK_QUERY_METRICS_H

#include "search/query/query.h"

/* Appends these metrics in Prometheus' format. */
void cnk_query_metrics_put(const cnk_query_service *all, cnk_writer *w);

#endif
