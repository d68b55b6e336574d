/* Prometheus' text format. The functions write to a writer, which keeps their errors. */
#ifndef CNK_BASE_PROMETHEUS_H
#define CNK_BASE_PROMETHEUS_H

#include "platform/base/bytes.h"
#include "platform/base/metric.h"

/* Writes the HELP and TYPE lines of a metric family. */
void cnk_prometheus_head(cnk_writer *w, const char *name, const char *type, const char *help);
/* Writes a whole family that has one series without labels. */
void cnk_prometheus_one(cnk_writer *w, const char *name, const char *type, const char *help, uint64_t value);
/* Writes label="value", and escapes the value. */
void cnk_prometheus_label(cnk_writer *w, const char *label, const char *value, size_t len);
/* Begins the line of a series with one label, and escapes the label's value. */
void cnk_prometheus_series(cnk_writer *w, const char *name, const char *label, const char *value, size_t len);
/* Ends the line of a series with an integer. */
void cnk_prometheus_value(cnk_writer *w, uint64_t value);
/* Ends the line of a series with a number of up to 15 significant digits. */
void cnk_prometheus_number(cnk_writer *w, double value);
/* Writes a histogram of latencies in seconds, without HELP and TYPE. `label` is "", or ends in a comma:
 * `api="Fetch",`. */
void cnk_prometheus_latency(cnk_writer *w, const char *name, const char *label, const cnk_latency_counts *counts);
/* Writes a whole family that has one histogram of sizes. */
void cnk_prometheus_sizes(cnk_writer *w, const char *name, const char *help, const cnk_sizes_counts *counts);

#endif
