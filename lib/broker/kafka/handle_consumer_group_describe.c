/* ConsumerGroupDescribe (KIP-848): groups, their members, and each member's current and target assignment. */
#include "broker/kafka/assignments.h"

typedef cnk_consumer_group_describe_response_described_group group_out;

typedef struct describe_state {
    cnk_kafka_groups groups;
    cnk_consumer_group_describe_request in;
} describe_state;

/* Deleted topics are left out. */
static int fill_assignment(cnk_kafka_request *r, cnk_assignment set,
                           cnk_consumer_group_describe_response_assignment *out) {
    const cnk_view view = cnk_kafka_request_view(r);
    out->topic_partitions.items =
        cnk_kafka_request_alloc(r, cnk_assignment_topic_count(set), sizeof *out->topic_partitions.items);
    if (!out->topic_partitions.items) return CHRONIK_ENOMEM;
    for (size_t at = 0; at < set.count;) {
        cnk_consumer_group_describe_response_topic_partitions *to =
            &out->topic_partitions.items[out->topic_partitions.count];
        const cnk_meta_topic *topic = cnk_shard_view_topic(&view, (cnk_text){NULL, 0}, &set.at[at].topic);
        to->partitions.items = cnk_kafka_assignment_next(r, set, &at, &to->partitions.count);
        if (!to->partitions.items) return CHRONIK_ENOMEM;
        if (!topic) continue;
        to->topic_id = topic->id;
        to->topic_name = cnk_kafka_string_of(topic->name);
        out->topic_partitions.count++;
    }
    return 0;
}

/* A member owns a partition until it has given it up. */
static int fill_owned(cnk_kafka_request *r, const cnk_member_current *current,
                      cnk_consumer_group_describe_response_assignment *out) {
    cnk_assignment owned = {
        cnk_kafka_request_alloc(r, current->assigned.count + current->revoking.count, sizeof *owned.at), 0};
    if (!owned.at) return CHRONIK_ENOMEM;
    for (size_t i = 0; i < current->assigned.count; i++) owned.at[owned.count++] = current->assigned.at[i];
    for (size_t i = 0; i < current->revoking.count; i++) owned.at[owned.count++] = current->revoking.at[i];
    cnk_assignment_sort(&owned);
    return fill_assignment(r, owned, out);
}

static int fill_member(cnk_kafka_request *r, const cnk_member_description *m,
                       cnk_consumer_group_describe_response_member *out) {
    out->member_id = cnk_kafka_string_from(m->id);
    out->instance_id = cnk_kafka_string_from(m->info.instance_id);
    out->rack_id = cnk_kafka_string_from(m->info.rack);
    out->member_epoch = m->current.epoch;
    out->member_type = m->classic ? 0 : 1;
    out->client_id = cnk_kafka_string_from(m->info.client_id);
    out->client_host = cnk_kafka_string_from(m->info.client_host);
    out->subscribed_topic_regex = cnk_kafka_string_from(m->info.regex);
    out->subscribed_topic_names.items = cnk_kafka_names(r, m->info.topics);
    out->subscribed_topic_names.count = (int32_t)m->info.topics.count;
    if (!out->subscribed_topic_names.items || fill_owned(r, &m->current, &out->assignment)) return CHRONIK_ENOMEM;
    return fill_assignment(r, m->target, &out->target_assignment);
}

static int fill(cnk_kafka_request *r, const describe_state *s, cnk_group_request *call, group_out *out) {
    const cnk_group_description *group = &call->ret_description;
    cnk_kafka_description_check(r, call);
    *out = (group_out){.error_code = cnk_kafka_group_error(call->head.error),
                       .error_message = cnk_kafka_string_from(call->ret_message),
                       .group_id = cnk_kafka_string_from(call->head.key),
                       .group_state = CNK_KAFKA_STRING(""),
                       .assignor_name = CNK_KAFKA_STRING(""),
                       .authorized_operations = CNK_KAFKA_OPERATIONS_UNASKED};
    if (out->error_code) return 0;
    if (s->in.include_authorized_operations)
        out->authorized_operations =
            cnk_kafka_operations(r, CNK_RESOURCE_GROUP, out->group_id, CNK_KAFKA_GROUP_OPERATIONS);
    out->group_state = cnk_kafka_string_of(cnk_coord_state_names[call->ret_state]);
    out->group_epoch = group->epoch;
    out->assignment_epoch = group->target_epoch;
    out->assignor_name = cnk_kafka_string_from(group->assignor);
    out->members.items = cnk_kafka_request_alloc(r, group->member_count, sizeof *out->members.items);
    out->members.count = (int32_t)group->member_count;
    int code = out->members.items ? 0 : CHRONIK_ENOMEM;
    for (size_t i = 0; i < group->member_count && code == 0; i++)
        code = fill_member(r, &group->members[i], &out->members.items[i]);
    return code;
}

static int answer(cnk_kafka_request *r) {
    const describe_state *s = r->op;
    cnk_consumer_group_describe_response out = {.groups.count = (int32_t)s->groups.count};
    out.groups.items = cnk_kafka_request_alloc(r, s->groups.count, sizeof *out.groups.items);
    int code = out.groups.items ? 0 : CHRONIK_ENOMEM;
    for (size_t i = 0; i < s->groups.count && code == 0; i++)
        code = fill(r, s, &s->groups.calls[i].call, &out.groups.items[i]);
    return code ? code : cnk_kafka_answer(r, &out);
}

int cnk_kafka_handle_consumer_group_describe(cnk_kafka_request *r) {
    describe_state *s = cnk_kafka_request_alloc(r, 1, sizeof *s);
    int code = s ? cnk_kafka_request_decode(r, &s->in) : CHRONIK_ENOMEM;
    if (code) return code;
    return cnk_kafka_groups_describe(r, &s->groups, CNK_GROUP_CONSUMER, s->in.group_ids.items,
                                     (size_t)s->in.group_ids.count, answer);
}
