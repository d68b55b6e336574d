/* What /metrics tells of searches. */
#include <string.h>

#include "platform/base/prometheus.h"
#include "search/indexer/indexer.h"
#include "search/query/query.h"

void cnk_query_metrics_put(const cnk_query_service *all, cnk_writer *w) {
    static const char *const names[SEARCH_OUTCOMES] = {"whole", "partial", "failed", "abandoned"};
    cnk_latency_counts latency = {{0}, 0};
    cnk_prometheus_head(w, "chronik_searches_total", "counter", "Searches over HTTP, by outcome.");
    for (size_t i = 0; i < SEARCH_OUTCOMES; i++) {
        cnk_prometheus_series(w, "chronik_searches_total", "outcome", names[i], strlen(names[i]));
        cnk_prometheus_value(w, cnk_counter_get(&all->outcomes[i]));
    }
    cnk_prometheus_one(w, "chronik_search_bytes_total", "counter",
                       "Bytes of records that searches have looked through.", cnk_counter_get(&all->bytes));
    cnk_prometheus_head(w, "chronik_search_latency_seconds", "histogram", "From a search's turn to its answer.");
    cnk_latency_read(&all->latency, &latency);
    cnk_prometheus_latency(w, "chronik_search_latency_seconds", "", &latency);
    cnk_prometheus_one(w, "chronik_search_tasks_total", "counter", "Tasks into which searches were cut.",
                       cnk_counter_get(&all->tasks));
    cnk_prometheus_one(w, "chronik_search_sampled_records_total", "counter",
                       "Records that searches have parsed for the weights of scores.", cnk_counter_get(&all->sampled));
    cnk_prometheus_one(w, "chronik_search_sample_cache_bytes", "gauge",
                       "Memory that spares repeated searches this parsing.", all->tallies.bytes);
    cnk_prometheus_one(w, "chronik_search_keys_read_total", "counter",
                       "Records that searches have read to find replaced documents.", cnk_counter_get(&all->keys_read));
    cnk_prometheus_one(w, "chronik_search_key_cache_bytes", "gauge",
                       "Memory that spares repeated searches this reading.", all->keys.bytes);
    const cnk_indexer *index = all->indexer;
    cnk_prometheus_one(w, "chronik_search_index_cache_bytes", "gauge", "Memory of the splits that are kept open.",
                       index ? index->cache.bytes : 0);
    cnk_prometheus_one(w, "chronik_search_index_cache_misses_total", "counter",
                       "Times that a search had to read a split's directory.",
                       index ? cnk_counter_get(&index->cache.misses) : 0);
    cnk_prometheus_one(w, "chronik_search_index_bytes", "gauge", "Disk space of the indexes of searchable topics.",
                       index ? index->bytes : 0);
    cnk_prometheus_one(w, "chronik_search_indexed_bytes_total", "counter", "Bytes of records that have been indexed.",
                       index ? cnk_counter_get(&index->text) : 0);
    cnk_prometheus_one(w, "chronik_search_unindexed_records", "gauge",
                       "Records of searchable partitions led here that the index does not cover.",
                       index ? cnk_indexer_unindexed_total(index) : 0);
    cnk_prometheus_one(w, "chronik_search_index_budget_bytes", "gauge", "Disk space that the indexes may take.",
                       index ? index->bytes_max : 0);
    cnk_prometheus_one(w, "chronik_search_index_copied_bytes_total", "counter",
                       "Bytes of splits copied from other nodes.", index ? cnk_counter_get(&index->copied_bytes) : 0);
    cnk_prometheus_one(w, "chronik_search_index_splits", "gauge", "Parts of the indexes, here or in the object store.",
                       index ? index->splits : 0);
    cnk_prometheus_one(w, "chronik_search_index_merges_total", "counter", "Times that splits were merged into one.",
                       index ? cnk_counter_get(&index->merges) : 0);
    cnk_prometheus_one(w, "chronik_search_index_stored_bytes", "gauge", "Bytes of the splits in the object store.",
                       index ? index->stored_bytes : 0);
    cnk_prometheus_one(w, "chronik_search_index_store_failures_total", "counter",
                       "Uploads, listings and deletions of splits that failed.",
                       index ? cnk_counter_get(&index->store_failures) : 0);
    cnk_prometheus_one(w, "chronik_search_index_store_reads_total", "counter", "Reads of splits in the object store.",
                       index ? cnk_counter_get(&index->store_reads) : 0);
    cnk_prometheus_one(w, "chronik_search_index_store_read_bytes_total", "counter", "Bytes that these reads brought.",
                       index ? cnk_counter_get(&index->store_read_bytes) : 0);
    cnk_prometheus_one(w, "chronik_search_index_damaged_total", "counter",
                       "Times that a split was damaged or missing. Its records are scanned instead.",
                       index ? cnk_counter_get(&index->damaged) : 0);
}
