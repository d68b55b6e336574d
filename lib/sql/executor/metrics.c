/* Writes the metrics of SQL. Shard 0's thread. */
#include "platform/base/prometheus.h"
#include "sql/executor/executor.h"

void cnk_executor_metrics_put(const cnk_executor *e, cnk_writer *w) {
    static const char *const names[CNK_EXECUTOR_OUTCOMES] = {"whole", "invalid",   "timeout",
                                                             "limit", "abandoned", "failed"};
    cnk_latency_counts latency = {{0}, 0};
    cnk_prometheus_head(w, "chronik_sql_queries_total", "counter", "SQL queries, by outcome.");
    for (size_t i = 0; i < CNK_EXECUTOR_OUTCOMES; i++) {
        cnk_prometheus_series(w, "chronik_sql_queries_total", "outcome", names[i], strlen(names[i]));
        cnk_prometheus_value(w, cnk_counter_get(&e->outcomes[i]));
    }
    cnk_prometheus_one(w, "chronik_sql_running", "gauge", "SQL queries that run.", e->queries.running_count);
    cnk_prometheus_one(w, "chronik_sql_waiting", "gauge", "SQL queries that wait for their turn.",
                       e->queries.waiting_count);
    cnk_prometheus_one(w, "chronik_sql_streams", "gauge", "SQL streams that have not delivered all their rows.",
                       e->stream_count);
    cnk_prometheus_head(w, "chronik_sql_latency_seconds", "histogram", "From an SQL query's arrival to its answer.");
    cnk_latency_read(&e->latency, &latency);
    cnk_prometheus_latency(w, "chronik_sql_latency_seconds", "", &latency);
    cnk_prometheus_one(w, "chronik_sql_records_total", "counter", "Offsets that queries and views have read.",
                       atomic_load(&e->records));
    cnk_prometheus_one(w, "chronik_sql_memory_bytes", "gauge", "Memory of the running statements.",
                       atomic_load(&e->memory_bytes));
    cnk_prometheus_one(w, "chronik_sql_scratch_bytes", "gauge", "Disk space of SQL's scratch files.",
                       atomic_load(&e->scratch_bytes.all));
    cnk_prometheus_one(w, "chronik_sql_scratch_written_bytes_total", "counter", "Bytes written to SQL's scratch files.",
                       atomic_load(&e->scratch_written));
}
