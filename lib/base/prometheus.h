/* Prometheus' text format. The functions write to a writer, which keeps their errors. */
#ifndef CNK_BASE_PROMETHEUS_H
#define CNK_BASE_PROMETHEUS_H

#include "base/bytes.h"
#include "base/metric.h"

void cnk_prometheus_head(cnk_writer *w, const char *name, const char *type, const char *help); /* of a family */
void cnk_prometheus_one(cnk_writer *w, const char *name, const char *type, const char *help, uint64_t value);
void cnk_prometheus_series(cnk_writer *w, const char *name, const char *label, const char *value, size_t len);
void cnk_prometheus_value(cnk_writer *w, uint64_t value); /* ends the line of a series */
void cnk_prometheus_number(cnk_writer *w, double value);  /* likewise */
/* A histogram; `label`: "", or `api="Fetch",`. */
void cnk_prometheus_latency(cnk_writer *w, const char *name, const char *label, const cnk_latency_counts *counts);
void cnk_prometheus_sizes(cnk_writer *w, const char *name, const char *help, const cnk_sizes_counts *counts);

#endif
