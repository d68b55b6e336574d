/* Copies a streams group's tasks, endpoints and topology into answers.
 *
 * Owner: the instance's shard. */
#include "broker/coord/streams.h"

/* Replaces the set's keys by names: those of subtopologies, or with an image those of topics. */
static cnk_numbered_list list_of(cnk_assignment set, const cnk_topology *t, const cnk_meta_image *image,
                                 cnk_copier *memory) {
    cnk_numbered_list list = {cnk_copier_array(memory, cnk_assignment_topic_count(set), sizeof *list.at), 0};
    int32_t *numbers = cnk_copier_array(memory, set.count, sizeof *numbers);
    for (size_t from = 0, end; memory->error == 0 && from < set.count; from = end) {
        const cnk_subtopology *s = cnk_topology_find(t, &set.at[from].topic);
        const cnk_meta_topic *topic = image ? cnk_meta_topic_by_id(image, &set.at[from].topic) : NULL;
        end = cnk_assignment_topic_end(set, from);
        if (s == NULL && topic == NULL) continue;
        for (size_t i = from; i < end; i++) numbers[i] = set.at[i].partition;
        list.at[list.count++] = (cnk_numbered){cnk_copier_text(memory, s ? s->id : cnk_text_of(topic->name)),
                                               numbers + from, (int32_t)(end - from)};
    }
    return list;
}

void cnk_streams_describe_tasks(const cnk_topology *t, const cnk_streams_tasks *tasks, cnk_copier *memory,
                                cnk_numbered_list ret_lists[CNK_TASK_ROLES]) {
    for (size_t role = 0; role < CNK_TASK_ROLES; role++)
        ret_lists[role] = list_of(tasks->assigned[role], t, NULL, memory);
}

/* Adds the partitions that these tasks of one subtopology read. Without an array it only counts them. */
static void inputs_add(const cnk_part *part, cnk_assignment tasks, cnk_assignment *to) {
    const cnk_subtopology *s = cnk_topology_find(cnk_streams_group_of(part)->topology, &tasks.at[0].topic);
    for (size_t use = 0; s && use <= CNK_USE_REPARTITION; use++)
        for (size_t n = 0; n < s->topics[use].count; n++) {
            const cnk_text name = s->topics[use].at[n].name;
            const cnk_meta_topic *topic = cnk_meta_topic_by_name(cnk_part_image(part), name.p, name.len);
            for (size_t i = 0; topic && i < tasks.count && tasks.at[i].partition < topic->partition_count;
                 i++, to->count++)
                if (to->at) to->at[to->count] = (cnk_assigned){topic->id, tasks.at[i].partition, tasks.at[i].epoch};
        }
}

static void inputs_walk(const cnk_part *part, cnk_assignment tasks, cnk_assignment *to) {
    for (size_t from = 0, end; from < tasks.count; from = end) {
        end = cnk_assignment_topic_end(tasks, from);
        inputs_add(part, (cnk_assignment){tasks.at + from, end - from}, to);
    }
}

cnk_assignment cnk_streams_describe_inputs(const cnk_part *part, cnk_assignment tasks, cnk_copier *memory) {
    cnk_assignment inputs = {0};
    inputs_walk(part, tasks, &inputs);
    inputs = (cnk_assignment){cnk_copier_array(memory, inputs.count, sizeof *inputs.at), 0};
    if (inputs.at) inputs_walk(part, tasks, &inputs);
    cnk_assignment_sort(&inputs);
    return inputs;
}

static cnk_numbered_list partitions_of(const cnk_streams_member *member, size_t role, cnk_copier *memory) {
    const cnk_part *part = member->head.part;
    return list_of(cnk_streams_describe_inputs(part, member->current.assigned[role], memory), NULL,
                   cnk_part_image(part), memory);
}

void cnk_streams_describe_endpoints(const cnk_streams_group *group, cnk_copier *memory, cnk_streams_heartbeat *h) {
    h->ret.endpoints = cnk_copier_array(memory, group->part.by_id.count, sizeof *h->ret.endpoints);
    if (h->ret.endpoints == NULL) return;
    CNK_LIST_EACH (node, &group->part.members) {
        const cnk_streams_member *member = cnk_streams_member_at(node);
        if (member->process.host.p == NULL) continue;
        cnk_streams_endpoint *to = &h->ret.endpoints[h->ret.endpoint_count++];
        to->host = cnk_copier_text(memory, member->process.host);
        to->port = member->process.port;
        to->active = partitions_of(member, CNK_TASK_ACTIVE, memory);
        to->standby = partitions_of(member, CNK_TASK_STANDBY, memory);
    }
}

const cnk_topology *cnk_streams_describe_topology(const cnk_streams_group *group, cnk_copier *memory) {
    cnk_topology *copy =
        group->topology ? cnk_topology_read(cnk_copier_text(memory, group->topology->bytes), memory) : NULL;
    if (copy) cnk_topology_resolve(copy, cnk_part_image(&group->part));
    return copy;
}

cnk_task_offsets cnk_streams_describe_offsets(cnk_task_offsets offsets, const cnk_topology *t, cnk_copier *memory) {
    cnk_task_offsets known = {cnk_copier_array(memory, offsets.count, sizeof *known.at), 0};
    for (size_t i = 0; known.at && i < offsets.count; i++)
        if (cnk_topology_find(t, &offsets.at[i].task.topic)) known.at[known.count++] = offsets.at[i];
    return known;
}

static cnk_streams_process process_copy(const cnk_streams_process *from, cnk_copier *memory) {
    cnk_streams_process to = *from;
    to.id = cnk_copier_text(memory, from->id.p ? from->id : cnk_text_of(""));
    to.host = cnk_copier_text(memory, from->host);
    to.tags.at = cnk_copier_array(memory, from->tags.count, sizeof *to.tags.at);
    for (size_t i = 0; to.tags.at && i < to.tags.count; i++) {
        to.tags.at[i].key = cnk_copier_text(memory, from->tags.at[i].key);
        to.tags.at[i].value = cnk_copier_text(memory, from->tags.at[i].value);
    }
    return to;
}

int cnk_streams_describe_step(cnk_groups *m, cnk_group_request *call, cnk_coord_out *out) {
    const cnk_part *part = cnk_part_find(m, call->head.key, call->type);
    cnk_streams_description *d = call->more;
    cnk_copier memory = {&call->head.arena, cnk_groups_describe_members(m, call, out)};
    if (part == NULL || d == NULL) return memory.error;
    d->topology = cnk_streams_describe_topology(cnk_streams_group_of(part), &memory);
    cnk_streams_member_description *to = d->members = cnk_copier_array(&memory, part->by_id.count, sizeof *to);
    if (to == NULL) return memory.error;
    CNK_LIST_EACH (node, &part->members) {
        const cnk_streams_member *member = cnk_streams_member_at(node);
        to->process = process_copy(&member->process, &memory);
        for (size_t kind = 0; kind < CNK_TASK_OFFSET_KINDS; kind++)
            to->offsets[kind] = cnk_streams_describe_offsets(member->offsets[kind], d->topology, &memory);
        cnk_streams_describe_tasks(d->topology, &member->current, &memory, to->assigned);
        cnk_streams_describe_tasks(d->topology, &member->target, &memory, to->target);
        to++;
    }
    return memory.error;
}
