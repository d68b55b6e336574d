/* ShareFetch: acknowledges records, then acquires the next ones from the partitions of its session. The answer lends the
 * broker's memory until it is sent. */
#include "broker/kafka/session.h"
#include "broker/kafka/share_request.h"

enum { BATCH_OPTIMIZED, RECORD_LIMIT }; /* ShareAcquireMode (KIP-1206) */

static void add_acknowledged(cnk_kafka_share *s, const cnk_share_fetch_request_fetch_topic *topic) {
    for (int32_t i = 0; i < topic->partitions.count; i++) {
        const cnk_share_fetch_request_fetch_partition *p = &topic->partitions.items[i];
        if (p->acknowledgement_batches.count > 0)
            cnk_kafka_share_add(s, &topic->topic_id, p->partition_index, false, false);
        for (int32_t n = 0; n < p->acknowledgement_batches.count; n++) {
            const cnk_share_fetch_request_acknowledgement_batch *b = &p->acknowledgement_batches.items[n];
            cnk_kafka_share_add_acks(s, b->first_offset, b->last_offset, b->acknowledge_types.items,
                                     b->acknowledge_types.count);
        }
    }
}

/* A request that renews locks fetches nothing (KIP-1222). */
static bool is_valid(const cnk_kafka_share *s, const cnk_share_fetch_request *in) {
    if (in->is_renew_ack && (in->max_bytes || in->min_bytes || in->max_records || in->max_wait_ms)) return false;
    if (in->share_acquire_mode != BATCH_OPTIMIZED && in->share_acquire_mode != RECORD_LIMIT) return false;
    return s->epoch != CNK_KAFKA_SHARE_EPOCH_INITIAL || s->ack_count == 0;
}

static uint32_t at_most(int32_t value, uint32_t most) {
    return value < 0 ? 0 : (uint32_t)value < most ? (uint32_t)value : most;
}

static void add_fetched(cnk_kafka_share *s, const cnk_share_fetch_request *in) {
    const int32_t configured = s->request->conn->kafka->options.fetch_bytes_max;
    for (size_t i = 0; i < s->session->count; i++) {
        const cnk_kafka_share_entry *e = &s->session->entries[i];
        cnk_kafka_share_add(s, &e->topic_id, e->partition, true, !e->verified);
    }
    s->op.max_wait_ms = in->max_wait_ms;
    s->op.bytes_max = at_most(in->max_bytes, cnk_kafka_fetch_bytes_max(s->request));
    if (configured > 0) s->op.bytes_max = at_most(configured, s->op.bytes_max);
    s->op.min_bytes = at_most(in->min_bytes, s->op.bytes_max);
    /* A client that has no room for records must not lock any: each lock uses up a delivery. */
    s->op.records_max = in->max_bytes > 0 && cnk_kafka_throttle_may_acquire(s->request) ? in->max_records : 0;
    s->op.exact = in->share_acquire_mode == RECORD_LIMIT;
    s->op.range_records = s->op.exact ? 0 : in->batch_size;
}

int cnk_kafka_handle_share_fetch(cnk_kafka_request *r) {
    cnk_share_fetch_request in;
    cnk_kafka_share *s = cnk_kafka_share_new(r);
    int code = s ? cnk_kafka_request_decode(r, &in) : CHRONIK_ENOMEM;
    if (code) return code;
    s->group = in.group_id;
    s->member = in.member_id;
    s->epoch = in.share_session_epoch;
    s->renews = in.is_renew_ack;
    s->max_wait_ms = in.max_wait_ms;
    for (int32_t t = 0; t < in.topics.count; t++) add_acknowledged(s, &in.topics.items[t]);
    const int16_t refusal = cnk_kafka_share_admit(s, is_valid(s, &in) ? CNK_KAFKA_NONE : CNK_KAFKA_INVALID_REQUEST);
    if (refusal) return cnk_kafka_share_refuse(s, refusal);
    code = cnk_kafka_share_session_update(r->conn, s->session, &in);
    if (code) return code == CHRONIK_ETOOLARGE ? cnk_kafka_too_many(r, CNK_KAFKA_SHARE_PARTITIONS_MAX) : code;
    if (!s->renews && s->epoch != CNK_KAFKA_SHARE_EPOCH_FINAL) add_fetched(s, &in);
    return cnk_kafka_share_start(s);
}
