/* StreamsGroupDescribe (KIP-1071): groups, their topologies, and each member's current and target tasks. */
#include "broker/coord/streams_request.h"
#include "broker/kafka/assignments.h"

#define DESCRIPTION_NOT_STORED 1

typedef cnk_streams_group_describe_response_described_group group_out;

typedef struct describe_state {
    cnk_kafka_groups groups;
    cnk_streams_group_describe_request in;
} describe_state;

/* The four lists below return their items, and set the count. */
static void *list_pairs(cnk_copier *memory, cnk_key_values pairs, int32_t *ret_count) {
    cnk_streams_group_describe_response_key_value *to = cnk_kafka_items(memory, pairs.count, sizeof *to, ret_count);
    for (int32_t i = 0; i < *ret_count; i++) {
        to[i].key = cnk_kafka_string_from(pairs.at[i].key);
        to[i].value = cnk_kafka_string_from(pairs.at[i].value);
    }
    return to;
}

static void *list_names(cnk_copier *memory, cnk_topology_topics topics, int32_t *ret_count) {
    cnk_kafka_string *to = cnk_kafka_items(memory, topics.count, sizeof *to, ret_count);
    for (int32_t i = 0; i < *ret_count; i++) to[i] = cnk_kafka_string_from(topics.at[i].name);
    return to;
}

static void *list_topics(cnk_copier *memory, const cnk_topology *t, cnk_topology_topics topics, int32_t *ret_count) {
    cnk_streams_group_describe_response_topic_info *to = cnk_kafka_items(memory, topics.count, sizeof *to, ret_count);
    for (int32_t i = 0; i < *ret_count; i++) {
        const cnk_topology_topic *from = &topics.at[i];
        to[i].name = cnk_kafka_string_from(from->name);
        to[i].partitions = t->status == CNK_STREAMS_READY ? from->size->partitions : from->partitions;
        to[i].replication_factor = from->replication;
        to[i].topic_configs.items = list_pairs(memory, from->configs, &to[i].topic_configs.count);
    }
    return to;
}

static void *list_offsets(cnk_copier *memory, const cnk_topology *t, cnk_task_offsets offsets, int32_t *ret_count) {
    cnk_streams_group_describe_response_task_offset *to = cnk_kafka_items(memory, offsets.count, sizeof *to, ret_count);
    for (int32_t i = 0; i < *ret_count; i++) {
        to[i].subtopology_id = cnk_kafka_string_from(cnk_topology_find(t, &offsets.at[i].task.topic)->id);
        to[i].partition = offsets.at[i].task.partition;
        to[i].offset = offsets.at[i].offset;
    }
    return to;
}

static void fill_topology(cnk_copier *memory, const cnk_topology *t,
                          cnk_streams_group_describe_response_topology *out) {
    out->epoch = t->epoch;
    CNK_KAFKA_ITEMS(memory, out->subtopologies, t->count);
    for (int32_t i = 0; i < out->subtopologies.count; i++) {
        cnk_streams_group_describe_response_subtopology *to = &out->subtopologies.items[i];
        const cnk_topology_topics *topics = t->at[i].topics;
        to->subtopology_id = cnk_kafka_string_from(t->at[i].id);
        to->source_topics.items = list_names(memory, topics[CNK_USE_SOURCE], &to->source_topics.count);
        to->repartition_sink_topics.items =
            list_names(memory, topics[CNK_USE_SINK], &to->repartition_sink_topics.count);
        to->state_changelog_topics.items =
            list_topics(memory, t, topics[CNK_USE_CHANGELOG], &to->state_changelog_topics.count);
        to->repartition_source_topics.items =
            list_topics(memory, t, topics[CNK_USE_REPARTITION], &to->repartition_source_topics.count);
    }
}

static void fill_tasks(cnk_copier *memory, const cnk_numbered_list *tasks,
                       cnk_streams_group_describe_response_assignment *out) {
    CNK_KAFKA_NUMBERED(memory, out->active_tasks, subtopology_id, tasks[CNK_TASK_ACTIVE]);
    CNK_KAFKA_NUMBERED(memory, out->standby_tasks, subtopology_id, tasks[CNK_TASK_STANDBY]);
}

static void fill_member(cnk_copier *memory, const cnk_group_request *call, int32_t index,
                        cnk_streams_group_describe_response_member *out) {
    const cnk_streams_description *group = call->more;
    const cnk_member_description *m = &call->ret_description.members[index];
    const cnk_streams_member_description *more = &group->members[index];
    *out = (cnk_streams_group_describe_response_member){
        .member_id = cnk_kafka_string_from(m->id),
        .member_epoch = m->current.epoch,
        .instance_id = cnk_kafka_string_from(m->info.instance_id),
        .rack_id = cnk_kafka_string_from(m->info.rack),
        .client_id = cnk_kafka_string_from(m->info.client_id),
        .client_host = cnk_kafka_string_from(m->info.client_host),
        .topology_epoch = more->process.topology_epoch,
        .process_id = cnk_kafka_string_from(more->process.id),
        .user_endpoint.count = -1,
    };
    if (more->process.host.p && CNK_KAFKA_ITEMS(memory, out->user_endpoint, 1)) {
        out->user_endpoint.items->host = cnk_kafka_string_from(more->process.host);
        out->user_endpoint.items->port = more->process.port;
    }
    out->client_tags.items = list_pairs(memory, more->process.tags, &out->client_tags.count);
    out->task_offsets.items =
        list_offsets(memory, group->topology, more->offsets[CNK_TASK_OFFSET], &out->task_offsets.count);
    out->task_end_offsets.items =
        list_offsets(memory, group->topology, more->offsets[CNK_TASK_END_OFFSET], &out->task_end_offsets.count);
    fill_tasks(memory, more->assigned, &out->assignment);
    fill_tasks(memory, more->target, &out->target_assignment);
}

static void fill(cnk_kafka_request *r, cnk_copier *memory, cnk_group_request *call, group_out *out) {
    const describe_state *s = r->op;
    const cnk_topology *t = call->head.error ? NULL : ((const cnk_streams_description *)call->more)->topology;
    if (t && !cnk_kafka_may_describe_all(r, t->names)) {
        call->head.error = CHRONIK_ETOPICAUTH;
        call->ret_message = cnk_text_of("The topology has a topic that this user may not describe.");
    }
    *out = (group_out){.group_id = cnk_kafka_string_from(call->head.key),
                       .error_code = cnk_kafka_group_error(call->head.error),
                       .error_message = cnk_kafka_string_from(call->ret_message),
                       .topology.count = -1,
                       .topology_description.count = -1,
                       .authorized_operations = CNK_KAFKA_OPERATIONS_UNASKED,
                       .assignor_name = CNK_KAFKA_STRING_NULL};
    if (out->error_code) return;
    out->group_state = cnk_kafka_string_of(cnk_coord_state_names[call->ret_state]);
    out->group_epoch = call->ret_description.epoch;
    out->assignment_epoch = call->ret_description.target_epoch;
    out->assignor_name = cnk_kafka_string_from(call->ret_description.assignor);
    if (s->in.include_topology_description) out->topology_description_status = DESCRIPTION_NOT_STORED;
    if (s->in.include_authorized_operations)
        out->authorized_operations =
            cnk_kafka_operations(r, CNK_RESOURCE_GROUP, out->group_id, CNK_KAFKA_GROUP_OPERATIONS);
    if (t && CNK_KAFKA_ITEMS(memory, out->topology, 1)) fill_topology(memory, t, out->topology.items);
    CNK_KAFKA_ITEMS(memory, out->members, call->ret_description.member_count);
    for (int32_t i = 0; i < out->members.count; i++) fill_member(memory, call, i, &out->members.items[i]);
}

static int answer(cnk_kafka_request *r) {
    const describe_state *s = r->op;
    cnk_copier memory = {&r->arena, 0};
    cnk_streams_group_describe_response out = {0};
    CNK_KAFKA_ITEMS(&memory, out.groups, s->groups.count);
    for (int32_t i = 0; i < out.groups.count; i++) fill(r, &memory, &s->groups.calls[i].call, &out.groups.items[i]);
    return memory.error ? memory.error : cnk_kafka_answer(r, &out);
}

int cnk_kafka_handle_streams_group_describe(cnk_kafka_request *r) {
    describe_state *s = cnk_kafka_request_alloc(r, 1, sizeof *s);
    const int code = s ? cnk_kafka_request_decode(r, &s->in) : CHRONIK_ENOMEM;
    return code ? code
                : cnk_kafka_groups_describe(r, &s->groups, CNK_GROUP_STREAMS, s->in.group_ids.items,
                                            (size_t)s->in.group_ids.count, answer);
}
