/* What /metrics tells of topics. The first metrics.topics.max of them that a look finds have series of their own, until they
 * are deleted; those of all others are added up as OTHER, which is no topic's name. So that this sum never goes down, it is
 * kept, and grows by what each of these topics has gained since the last look. */
#include "node/telemetry/metrics_topics.h"

#include <stddef.h>
#include <string.h>

#include "platform/base/mem.h"
#include "platform/base/prometheus.h"
#include "platform/io/system.h"
#include "replication/meta/machine_topic.h"

#define OTHER "(other)"

typedef struct topic_seen {
    cnk_list node; /* among those that are gone */
    cnk_uuid id;
    bool named;
    uint64_t look; /* the last that has found it */
    topic_counts counts;
} topic_seen;

static topic_counts count_topic(cnk_tier *tier, int64_t now_ms, const cnk_meta_topic *topic) {
    topic_counts c = {.partitions = (uint64_t)topic->partition_count};
    for (int32_t i = 0; i < topic->partition_count; i++) {
        const cnk_meta_leader *l = topic->partitions[i].leader;
        c.messages_in += cnk_counter_get(&l->messages_in);
        c.bytes_in += cnk_counter_get(&l->bytes_in);
        c.bytes_out += cnk_counter_get(&l->bytes_out);
        const cnk_tier_kept kept = cnk_tier_kept_of(tier, topic->partitions[i].stream);
        const uint64_t age_s =
            kept.oldest_ms >= 0 && kept.oldest_ms < now_ms ? (uint64_t)(now_ms - kept.oldest_ms) / 1000 : 0;
        const int64_t held_ms = atomic_load_explicit(&l->held_since_ms, memory_order_relaxed);
        const uint64_t held_s = held_ms >= 0 && held_ms < now_ms ? (uint64_t)(now_ms - held_ms) / 1000 : 0;
        if (held_s > c.held_s) c.held_s = held_s;
        c.packed_bytes += kept.bytes;
        if (age_s > c.oldest_s) c.oldest_s = age_s;
    }
    return c;
}

static topic_seen *see(metrics_topics *m, const cnk_meta_topic *topic, size_t named_max) {
    topic_seen *seen = cnk_map_get_bytes(&m->seen, topic->id.bytes, sizeof topic->id.bytes);
    if (seen) return seen;
    seen = cnk_calloc(1, sizeof *seen);
    if (!seen) return NULL;
    seen->id = topic->id;
    if (cnk_map_put_bytes(&m->seen, seen->id.bytes, sizeof seen->id.bytes, seen) != 0) {
        cnk_free(seen);
        return NULL;
    }
    seen->named = m->named < named_max;
    m->named += seen->named;
    return seen;
}

static void forget_gone(metrics_topics *m) {
    cnk_list gone;
    topic_seen *seen;
    cnk_list_init(&gone);
    for (size_t it = 0; (seen = cnk_map_next(&m->seen, &it)) != NULL;)
        if (seen->look != m->looks) cnk_list_push_back(&gone, &seen->node);
    for (cnk_list *l; (l = cnk_list_pop_front(&gone)) != NULL;) {
        seen = CNK_CONTAINER(l, topic_seen, node);
        m->named -= seen->named;
        cnk_map_remove_bytes(&m->seen, seen->id.bytes, sizeof seen->id.bytes);
        cnk_free(seen);
    }
}

/* The coordinators' topics are left out. */
static void look_at_topics(metrics_topics *m, cnk_tier *tier, const cnk_meta_image *image, size_t named_max) {
    const int64_t now_ms = cnk_wall_ms();
    m->looks++;
    m->other.partitions = m->other.packed_bytes = m->other.oldest_s = m->other.held_s = 0;
    for (size_t i = 0; i < image->topic_count; i++) {
        const cnk_meta_topic *topic = image->by_name[i];
        if (!topic->online || (topic->internal && !cnk_meta_is_machine(topic))) continue;
        topic_seen *seen = see(m, topic, named_max);
        if (!seen) continue; /* no memory: at the next look */
        topic_counts now = count_topic(tier, now_ms, topic);
        if (!seen->named) {
            m->other.messages_in += now.messages_in - seen->counts.messages_in;
            m->other.bytes_in += now.bytes_in - seen->counts.bytes_in;
            m->other.bytes_out += now.bytes_out - seen->counts.bytes_out;
            m->other.partitions += now.partitions;
            m->other.packed_bytes += now.packed_bytes;
            if (now.oldest_s > m->other.oldest_s) m->other.oldest_s = now.oldest_s;
            if (now.held_s > m->other.held_s) m->other.held_s = now.held_s;
        }
        seen->counts = now;
        seen->look = m->looks;
    }
    forget_gone(m);
}

void cnk_telemetry_metrics_topics(cnk_writer *w, metrics_topics *m, cnk_tier *tier, const cnk_meta_image *image,
                                  size_t named_max) {
    static const struct {
        const char *name, *type, *help;
        size_t at;
    } rows[] = {
        {"chronik_topic_messages_in_total", "counter", "Messages that producers have appended.",
         offsetof(topic_counts, messages_in)},
        {"chronik_topic_bytes_in_total", "counter", "Bytes of record batches that producers have appended.",
         offsetof(topic_counts, bytes_in)},
        {"chronik_topic_bytes_out_total", "counter", "Bytes of record batches served.",
         offsetof(topic_counts, bytes_out)},
        {"chronik_topic_partitions", "gauge", "Partitions.", offsetof(topic_counts, partitions)},
        {"chronik_topic_packed_bytes", "gauge", "Bytes in packs; newer records are in the write-ahead log.",
         offsetof(topic_counts, packed_bytes)},
        {"chronik_topic_oldest_seconds", "gauge", "Age of the oldest records in packs, to within a pack.",
         offsetof(topic_counts, oldest_s)},
        {"chronik_topic_transaction_wait_seconds", "gauge",
         "How long readers of committed records have waited for the oldest open transaction.",
         offsetof(topic_counts, held_s)},
    };
    look_at_topics(m, tier, image, named_max);
    for (size_t r = 0; r < sizeof rows / sizeof rows[0]; r++) {
        uint64_t value;
        cnk_prometheus_head(w, rows[r].name, rows[r].type, rows[r].help);
        for (size_t i = 0; i < image->topic_count; i++) {
            const cnk_meta_topic *topic = image->by_name[i];
            const topic_seen *seen = cnk_map_get_bytes(&m->seen, topic->id.bytes, sizeof topic->id.bytes);
            if (!seen || !seen->named) continue;
            memcpy(&value, (const char *)&seen->counts + rows[r].at, sizeof value);
            cnk_prometheus_series(w, rows[r].name, "topic", topic->name, topic->name_len);
            cnk_prometheus_value(w, value);
        }
        memcpy(&value, (const char *)&m->other + rows[r].at, sizeof value);
        cnk_prometheus_series(w, rows[r].name, "topic", OTHER, sizeof OTHER - 1);
        cnk_prometheus_value(w, value);
    }
}

void cnk_telemetry_metrics_topics_free(metrics_topics *m) {
    topic_seen *seen;
    for (size_t it = 0; (seen = cnk_map_next(&m->seen, &it)) != NULL;) cnk_free(seen);
    cnk_map_free(&m->seen);
}
