/* Writes the metrics of SQL. Shard 0's thread. */
#ifndef CNK_EXECUTOR_METRICS_H
#define CNK_EXECUTOR_METRICS_H

#include "sql/executor/executor.h"

/* Appends these metrics in Prometheus' format. */
void cnk_executor_metrics_put(const cnk_executor *executor, cnk_writer *w);

#endif
