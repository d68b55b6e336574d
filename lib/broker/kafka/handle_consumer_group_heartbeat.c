/* ConsumerGroupHeartbeat (KIP-848): a member joins, reports its partitions, learns its assignment, or leaves. */
#include "broker/kafka/assignments.h"

typedef struct heartbeat_state {
    cnk_kafka_groups groups;
    cnk_consumer_group_heartbeat_request in;
} heartbeat_state;

static int fill_assignment(cnk_kafka_request *r, cnk_assignment set,
                           cnk_consumer_group_heartbeat_response_assignment *out) {
    cnk_consumer_group_heartbeat_response_topic_partitions *to =
        cnk_kafka_request_alloc(r, cnk_assignment_topic_count(set), sizeof *to);
    if (!to) return CHRONIK_ENOMEM;
    out->topic_partitions.items = to;
    out->topic_partitions.count = 0;
    for (size_t at = 0; at < set.count; to++, out->topic_partitions.count++) {
        to->topic_id = set.at[at].topic;
        to->partitions.items = cnk_kafka_assignment_next(r, set, &at, &to->partitions.count);
        if (!to->partitions.items) return CHRONIK_ENOMEM;
    }
    return 0;
}

static int answer(cnk_kafka_request *r) {
    const heartbeat_state *s = r->op;
    const cnk_group_request *call = &s->groups.calls[0].call;
    cnk_consumer_group_heartbeat_response out;
    cnk_consumer_group_heartbeat_response_assignment assignment;
    cnk_kafka_defaults(cnk_consumer_group_heartbeat_response_message.root, &out);
    out.error_code = cnk_kafka_group_error(call->head.error);
    out.error_message = cnk_kafka_string_from(call->ret_message);
    if (out.error_code) return cnk_kafka_answer(r, &out);
    out.member_id = cnk_kafka_string_from(call->ret_member_id);
    out.member_epoch = call->ret_generation;
    out.heartbeat_interval_ms = call->heartbeat.ret_interval_ms;
    if (call->heartbeat.ret_has_assignment) {
        if (fill_assignment(r, call->heartbeat.ret_assignment, &assignment)) return CHRONIK_ENOMEM;
        out.assignment.items = &assignment;
        out.assignment.count = 1;
    }
    return cnk_kafka_answer(r, &out);
}

static int collect_owned(cnk_kafka_request *r, const cnk_consumer_group_heartbeat_request *in, cnk_group_heartbeat *h) {
    const cnk_consumer_group_heartbeat_request_topic_partitions *topics = in->topic_partitions.items;
    size_t count = 0;
    for (int32_t t = 0; t < in->topic_partitions.count; t++) count += (size_t)topics[t].partitions.count;
    if (count > CNK_META_PARTITIONS_MAX) return cnk_kafka_too_many(r, CNK_META_PARTITIONS_MAX);
    h->has_owned = in->topic_partitions.count >= 0;
    h->owned.at = cnk_kafka_request_alloc(r, count, sizeof *h->owned.at);
    if (!h->owned.at) return CHRONIK_ENOMEM;
    for (int32_t t = 0; t < in->topic_partitions.count; t++)
        for (int32_t i = 0; i < topics[t].partitions.count; i++)
            h->owned.at[h->owned.count++] = (cnk_assigned){topics[t].topic_id, topics[t].partitions.items[i], 0};
    return 0;
}

int cnk_kafka_handle_consumer_group_heartbeat(cnk_kafka_request *r) {
    heartbeat_state *s = cnk_kafka_request_alloc(r, 1, sizeof *s);
    int code = s ? cnk_kafka_request_decode(r, &s->in) : CHRONIK_ENOMEM;
    if (code == 0) code = cnk_kafka_groups_alloc(r, &s->groups, 1, answer);
    if (code) return code;
    const cnk_consumer_group_heartbeat_request *in = &s->in;
    cnk_group_request *call = &s->groups.calls[0].call;
    code = cnk_kafka_heartbeat_begin(r, CNK_GROUP_CONSUMER, in->group_id, in->subscribed_topic_names.items,
                                     in->subscribed_topic_names.count, call);
    if (code == 0) code = collect_owned(r, in, &call->heartbeat);
    call->member_id = cnk_kafka_text_of(in->member_id);
    call->instance_id = cnk_kafka_text_of(in->instance_id);
    call->generation = in->member_epoch;
    call->rebalance_timeout_ms = in->rebalance_timeout_ms;
    call->heartbeat.rack = cnk_kafka_text_of(in->rack_id);
    call->heartbeat.regex = cnk_kafka_text_of(in->subscribed_topic_regex);
    call->heartbeat.assignor = cnk_kafka_text_of(in->server_assignor);
    return code ? code : cnk_kafka_groups_start(r, &s->groups);
}
