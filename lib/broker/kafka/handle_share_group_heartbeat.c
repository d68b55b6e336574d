/* ShareGroupHeartbeat (KIP-932): a member joins, learns its assignment, or leaves. */
#include "broker/kafka/assignments.h"

typedef cnk_share_group_heartbeat_response_topic_partitions topic_out;

static int answer(cnk_kafka_request *r) {
    const cnk_group_request *call = &((const cnk_kafka_groups *)r->op)->calls[0].call;
    const cnk_assignment set = call->heartbeat.ret_assignment;
    cnk_share_group_heartbeat_response_assignment assignment = {{NULL, 0}};
    cnk_share_group_heartbeat_response out = {.error_code = cnk_kafka_group_error(call->head.error),
                                              .error_message = cnk_kafka_string_from(call->ret_message),
                                              .member_id = CNK_KAFKA_STRING_NULL,
                                              .assignment = {&assignment, -1}};
    if (out.error_code) return cnk_kafka_answer(r, &out);
    out.member_id = cnk_kafka_string_from(call->member_id);
    out.member_epoch = call->ret_generation;
    out.heartbeat_interval_ms = call->heartbeat.ret_interval_ms;
    if (!call->heartbeat.ret_has_assignment) return cnk_kafka_answer(r, &out);
    out.assignment.count = 1;
    assignment.topic_partitions.items = cnk_kafka_request_alloc(r, cnk_assignment_topic_count(set), sizeof(topic_out));
    if (!assignment.topic_partitions.items) return CHRONIK_ENOMEM;
    for (size_t at = 0; at < set.count;) {
        topic_out *topic = &assignment.topic_partitions.items[assignment.topic_partitions.count++];
        topic->topic_id = set.at[at].topic;
        topic->partitions.items = cnk_kafka_assignment_next(r, set, &at, &topic->partitions.count);
        if (!topic->partitions.items) return CHRONIK_ENOMEM;
    }
    return cnk_kafka_answer(r, &out);
}

/* NULL: the request is valid. */
static const char *fault_of(const cnk_share_group_heartbeat_request *in) {
    if (in->member_id.len < 1 || in->member_id.len > 36) return "A member's id has 1 to 36 bytes.";
    if (in->rack_id.len == 0) return "The rack is empty. Name one, or leave it out.";
    if (in->member_epoch < CNK_MEMBER_LEAVES) return "A member's epoch is -1 at least.";
    if (in->member_epoch == CNK_MEMBER_JOINS && in->subscribed_topic_names.count < 1)
        return "A member that joins must subscribe to a topic.";
    return NULL;
}

int cnk_kafka_handle_share_group_heartbeat(cnk_kafka_request *r) {
    cnk_share_group_heartbeat_request in;
    cnk_kafka_groups *groups = cnk_kafka_request_alloc(r, 1, sizeof *groups);
    int code = groups ? cnk_kafka_request_decode(r, &in) : CHRONIK_ENOMEM;
    if (code == 0) code = cnk_kafka_groups_alloc(r, groups, 1, answer);
    if (code) return code;
    cnk_group_request *call = &groups->calls[0].call;
    code = cnk_kafka_heartbeat_begin(r, CNK_GROUP_SHARE, in.group_id, in.subscribed_topic_names.items,
                                     in.subscribed_topic_names.count, call);
    call->member_id = cnk_kafka_text_of(in.member_id);
    call->generation = in.member_epoch;
    call->rebalance_timeout_ms = -1;
    call->heartbeat.rack = cnk_kafka_text_of(in.rack_id);
    if (call->head.error == 0 && fault_of(&in)) {
        call->head.error = CHRONIK_EINVALIDREQUEST;
        call->ret_message = cnk_text_of(fault_of(&in));
    }
    return code ? code : cnk_kafka_groups_start(r, groups);
}
