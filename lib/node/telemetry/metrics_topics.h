/* The metrics of topics. */
#ifndef CNK_TELEMETRY_METRICS_TOPICS_H
#define CNK_TELEMETRY_METRICS_TOPICS_H

#include "platform/base/map.h"
#include "replication/meta/meta.h"
#include "storage/tier/tier.h"

typedef struct topic_counts {
    uint64_t messages_in, bytes_in, bytes_out, partitions, packed_bytes, oldest_s, held_s;
} topic_counts;

typedef struct metrics_topics { /* what is remembered from one look to the next; zeroes: nothing yet */
    cnk_map seen;               /* id → topic_seen */
    size_t named;
    uint64_t looks;
    topic_counts other;
} metrics_topics;

void cnk_telemetry_metrics_topics(cnk_writer *w, metrics_topics *topics, cnk_tier *tier, const cnk_meta_image *image,
                                  size_t named_max);
void cnk_telemetry_metrics_topics_free(metrics_topics *topics);

#endif
