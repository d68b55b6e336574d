/* ShareGroupDescribe (KIP-932): groups, their members, and each member's partitions. */
#include "broker/kafka/assignments.h"

typedef cnk_share_group_describe_response_described_group group_out;
typedef cnk_share_group_describe_response_member member_out;
typedef cnk_share_group_describe_response_topic_partitions topic_out;

typedef struct describe_state {
    cnk_kafka_groups groups;
    cnk_share_group_describe_request in;
} describe_state;

/* Deleted topics are left out. */
static int fill_member(cnk_kafka_request *r, const cnk_member_description *m, member_out *out) {
    const cnk_view view = cnk_kafka_request_view(r);
    const cnk_assignment set = m->current.assigned;
    topic_out *topics = cnk_kafka_request_alloc(r, cnk_assignment_topic_count(set), sizeof *topics);
    *out = (member_out){.member_id = cnk_kafka_string_from(m->id),
                        .rack_id = cnk_kafka_string_from(m->info.rack),
                        .member_epoch = m->current.epoch,
                        .client_id = cnk_kafka_string_from(m->info.client_id),
                        .client_host = cnk_kafka_string_from(m->info.client_host),
                        .subscribed_topic_names = {cnk_kafka_names(r, m->info.topics), (int32_t)m->info.topics.count},
                        .assignment.topic_partitions.items = topics};
    if (!topics || !out->subscribed_topic_names.items) return CHRONIK_ENOMEM;
    for (size_t at = 0; at < set.count;) {
        const cnk_meta_topic *topic = cnk_shard_view_topic(&view, (cnk_text){NULL, 0}, &set.at[at].topic);
        int32_t count, *partitions = cnk_kafka_assignment_next(r, set, &at, &count);
        if (!partitions) return CHRONIK_ENOMEM;
        if (topic)
            topics[out->assignment.topic_partitions.count++] =
                (topic_out){topic->id, cnk_kafka_string_of(topic->name), {partitions, count}};
    }
    return 0;
}

static int fill_group(cnk_kafka_request *r, const cnk_group_description *group, group_out *out) {
    out->group_epoch = group->epoch;
    out->assignment_epoch = group->target_epoch;
    out->assignor_name = cnk_kafka_string_from(group->assignor);
    out->members.items = cnk_kafka_request_alloc(r, group->member_count, sizeof(member_out));
    int code = out->members.items ? 0 : CHRONIK_ENOMEM;
    for (size_t i = 0; i < group->member_count && code == 0; i++)
        code = fill_member(r, &group->members[i], &out->members.items[out->members.count++]);
    return code;
}

static int answer(cnk_kafka_request *r) {
    const describe_state *s = r->op;
    group_out *groups = cnk_kafka_request_alloc(r, s->groups.count, sizeof *groups);
    if (!groups) return CHRONIK_ENOMEM;
    for (size_t i = 0; i < s->groups.count; i++) {
        cnk_group_request *call = &s->groups.calls[i].call;
        group_out *out = &groups[i];
        cnk_kafka_description_check(r, call);
        out->error_code = cnk_kafka_group_error(call->head.error);
        out->error_message = cnk_kafka_string_from(call->ret_message);
        out->group_id = s->in.group_ids.items[i];
        out->group_state = out->assignor_name = CNK_KAFKA_STRING("");
        out->authorized_operations = CNK_KAFKA_OPERATIONS_UNASKED;
        if (out->error_code) continue;
        out->group_state = cnk_kafka_string_of(cnk_coord_state_names[call->ret_state]);
        if (s->in.include_authorized_operations)
            out->authorized_operations =
                cnk_kafka_operations(r, CNK_RESOURCE_GROUP, out->group_id, CNK_KAFKA_GROUP_OPERATIONS);
        if (fill_group(r, &call->ret_description, out)) return CHRONIK_ENOMEM;
    }
    return cnk_kafka_answer(r, &(cnk_share_group_describe_response){.groups = {groups, s->in.group_ids.count}});
}

int cnk_kafka_handle_share_group_describe(cnk_kafka_request *r) {
    describe_state *s = cnk_kafka_request_alloc(r, 1, sizeof *s);
    const int code = s ? cnk_kafka_request_decode(r, &s->in) : CHRONIK_ENOMEM;
    if (code) return code;
    return cnk_kafka_groups_describe(r, &s->groups, CNK_GROUP_SHARE, s->in.group_ids.items,
                                     (size_t)s->in.group_ids.count, answer);
}
