/* What the files that make /metrics share. `cnk_metrics_…` write to a writer, which keeps their errors. */
#ifndef CNK_NODE_METRICS_H
#define CNK_NODE_METRICS_H

#include <stddef.h>
#include <stdint.h>

#include "base/bytes.h"
#include "base/map.h"
#include "base/metric.h"
#include "meta/meta.h"
#include "tier/tier.h"

/* ---- metrics_text.c ---------------------------------------------------------------------------------------------- */

void cnk_metrics_head(cnk_writer *w, const char *name, const char *type, const char *help); /* of a family */
void cnk_metrics_one(cnk_writer *w, const char *name, const char *type, const char *help, uint64_t value);
void cnk_metrics_series(cnk_writer *w, const char *name, const char *label, const char *value, size_t len);
void cnk_metrics_value(cnk_writer *w, uint64_t value); /* ends the line of a series */
void cnk_metrics_number(cnk_writer *w, double value);  /* likewise */
/* A histogram; `label`: "", or `api="Fetch",`. */
void cnk_metrics_latency(cnk_writer *w, const char *name, const char *label, const cnk_latency_counts *counts);
void cnk_metrics_sizes(cnk_writer *w, const char *name, const char *help, const cnk_sizes_counts *counts);

/* ---- metrics_topics.c -------------------------------------------------------------------------------------------- */

typedef struct topic_counts {
    uint64_t messages_in, bytes_in, bytes_out, partitions, packed_bytes, oldest_s, held_s;
} topic_counts;

typedef struct metrics_topics { /* what is remembered from one look to the next; zeroes: nothing yet */
    cnk_map seen;               /* id → topic_seen */
    size_t named;
    uint64_t looks;
    topic_counts other;
} metrics_topics;

void cnk_metrics_topics(cnk_writer *w, metrics_topics *topics, cnk_tier *tier, const cnk_meta_image *image,
                        size_t named_max);
void cnk_metrics_topics_free(metrics_topics *topics);

/* ---- metrics_process.c ------------------------------------------------------------------------------------------- */

double cnk_metrics_process_started(void); /* Unix time; 0: not known */
void cnk_metrics_process(cnk_writer *w, double started);

#endif
