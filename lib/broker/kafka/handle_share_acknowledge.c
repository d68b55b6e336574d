/* ShareAcknowledge: acknowledges records within a session that a ShareFetch has opened, and may end that session. */
#include "broker/kafka/share_request.h"

static void add_topic(cnk_kafka_share *s, const cnk_share_acknowledge_request_acknowledge_topic *topic) {
    for (int32_t i = 0; i < topic->partitions.count; i++) {
        const cnk_share_acknowledge_request_acknowledge_partition *p = &topic->partitions.items[i];
        cnk_kafka_share_add(s, &topic->topic_id, p->partition_index, false, false);
        for (int32_t n = 0; n < p->acknowledgement_batches.count; n++) {
            const cnk_share_acknowledge_request_acknowledgement_batch *b = &p->acknowledgement_batches.items[n];
            cnk_kafka_share_add_acks(s, b->first_offset, b->last_offset, b->acknowledge_types.items,
                                     b->acknowledge_types.count);
        }
    }
}

int cnk_kafka_handle_share_acknowledge(cnk_kafka_request *r) {
    cnk_share_acknowledge_request in;
    cnk_kafka_share *s = cnk_kafka_share_new(r);
    const int code = s ? cnk_kafka_request_decode(r, &in) : CHRONIK_ENOMEM;
    if (code) return code;
    s->group = in.group_id;
    s->member = in.member_id;
    s->epoch = in.share_session_epoch;
    s->renews = in.is_renew_ack;
    const bool opens = s->epoch == CNK_KAFKA_SHARE_EPOCH_INITIAL;
    const int16_t refusal = cnk_kafka_share_admit(s, opens ? CNK_KAFKA_INVALID_SHARE_SESSION_EPOCH : CNK_KAFKA_NONE);
    if (refusal) return cnk_kafka_share_refuse(s, refusal);
    for (int32_t t = 0; t < in.topics.count; t++) add_topic(s, &in.topics.items[t]);
    return cnk_kafka_share_start(s);
}
