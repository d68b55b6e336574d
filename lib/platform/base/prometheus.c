/* Prometheus' text format 0.0.4. */
#include "platform/base/prometheus.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "platform/base/ascii.h"
#include "platform/base/put.h"

void cnk_prometheus_head(cnk_writer *w, const char *name, const char *type, const char *help) {
    char text[512];
    snprintf(text, sizeof text, "# HELP %s %s\n# TYPE %s %s\n", name, help, name, type);
    cnk_put(w, text);
}

void cnk_prometheus_value(cnk_writer *w, uint64_t value) {
    char text[32];
    snprintf(text, sizeof text, " %" PRIu64 "\n", value);
    cnk_put(w, text);
}

void cnk_prometheus_number(cnk_writer *w, double value) {
    char text[40];
    cnk_snprintf(text, sizeof text, " %.15g\n", value);
    cnk_put(w, text);
}

void cnk_prometheus_one(cnk_writer *w, const char *name, const char *type, const char *help, uint64_t value) {
    cnk_prometheus_head(w, name, type, help);
    cnk_put(w, name);
    cnk_prometheus_value(w, value);
}

/* In a value a backslash, a quote and a line feed are escaped. */
void cnk_prometheus_label(cnk_writer *w, const char *label, const char *value, size_t len) {
    cnk_put(w, label);
    cnk_put(w, "=\"");
    for (size_t i = 0; i < len; i++) {
        if (value[i] == '\\' || value[i] == '"') cnk_put(w, "\\");
        cnk_write_bytes(w, value[i] == '\n' ? "\\n" : &value[i], value[i] == '\n' ? 2 : 1);
    }
    cnk_put(w, "\"");
}

void cnk_prometheus_series(cnk_writer *w, const char *name, const char *label, const char *value, size_t len) {
    cnk_put(w, name);
    cnk_put(w, "{");
    cnk_prometheus_label(w, label, value, len);
    cnk_put(w, "}");
}

/* One histogram of a family; its label, "" or `api="Fetch",`, stands before the bound. Buckets are cumulative. */
typedef struct histogram {
    const uint64_t *buckets;
    size_t count;
    double (*bound)(size_t i);
    double sum;
} histogram;

static double latency_bound(size_t i) { return (double)cnk_latency_bounds_ns[i] / 1e9; }
static double sizes_bound(size_t i) { return (double)(UINT64_C(1) << 2 * i); }

static void put_histogram(cnk_writer *w, const char *name, const char *label, const histogram *h) {
    char text[256], bound[32];
    uint64_t below = 0;
    for (size_t i = 0; i < h->count; i++) {
        cnk_snprintf(bound, sizeof bound, "%.10g", i + 1 < h->count ? h->bound(i) : 0.0);
        below += h->buckets[i];
        snprintf(text, sizeof text, "%s_bucket{%sle=\"%s\"} %" PRIu64 "\n", name, label,
                 i + 1 < h->count ? bound : "+Inf", below);
        cnk_put(w, text);
    }
    int own = label[0] ? (int)strlen(label) - 1 : 0; /* without the comma */
    const char *open = own ? "{" : "", *end = own ? "}" : "";
    cnk_snprintf(text, sizeof text, "%s_sum%s%.*s%s %.15g\n", name, open, own, label, end, h->sum);
    cnk_put(w, text);
    snprintf(text, sizeof text, "%s_count%s%.*s%s %" PRIu64 "\n", name, open, own, label, end, below);
    cnk_put(w, text);
}

void cnk_prometheus_latency(cnk_writer *w, const char *name, const char *label, const cnk_latency_counts *l) {
    histogram h = {l->buckets, CNK_LATENCY_BUCKETS, latency_bound, (double)l->sum_ns / 1e9};
    put_histogram(w, name, label, &h);
}

void cnk_prometheus_sizes(cnk_writer *w, const char *name, const char *help, const cnk_sizes_counts *s) {
    histogram h = {s->buckets, CNK_SIZES_BUCKETS, sizes_bound, (double)s->sum};
    cnk_prometheus_head(w, name, "histogram", help);
    put_histogram(w, name, "", &h);
}
