/* Streams groups (KIP-1071): the state that their records make.
 *
 * Owner: the instance's shard. */
#include "broker/coord/streams.h"

static uint64_t endpoint_hash(const cnk_streams_member *member) {
    const cnk_streams_process *process = &member->process;
    if (process->host.p == NULL) return 0;
    uint64_t hash = cnk_hash_u64(cnk_hash_bytes(process->host.p, process->host.len) + process->port);
    for (size_t role = 0; role < CNK_TASK_ROLES; role++) {
        const cnk_assignment set = member->current.assigned[role];
        hash = cnk_hash_u64(hash + cnk_hash_bytes(set.at, set.count * sizeof *set.at));
    }
    return hash;
}

static int member_set(cnk_streams_group *group, cnk_streams_member *member, cnk_part_role role, const void *more) {
    static const cnk_streams_tasks no_tasks;
    static const cnk_streams_process no_process;
    const cnk_streams_tasks *tasks = more ? more : &no_tasks;
    const cnk_streams_process *process = more ? more : &no_process;
    if (role == CNK_PART_TARGET) {
        member->target = *tasks;
        return 0;
    }
    const int rc = cnk_streams_tasks_count(member, -1);
    group->endpoints_hash -= endpoint_hash(member);
    if (role == CNK_PART_CURRENT)
        member->current = *tasks;
    else
        member->process = *process;
    member->process_hash = cnk_hash_bytes(member->process.id.p, member->process.id.len);
    group->endpoints_hash += endpoint_hash(member);
    return rc ? rc : cnk_streams_tasks_count(member, 1);
}

static int topology_set(cnk_streams_group *group, cnk_topology *topology) {
    cnk_part_job_abandon(group->part.assigning);
    cnk_part_names_free(&group->part.topics);
    group->topology = topology;
    group->resolved = false;
    return topology ? cnk_part_subscribe(&group->part, topology->names, 1) : 0;
}

static int applied(cnk_part *part, cnk_part_member *member, const cnk_part_record *old, const cnk_part_record *record) {
    cnk_streams_group *group = cnk_streams_group_of(part);
    const cnk_part_role role = record ? record->role : old->role;
    void *more = record ? record->more : NULL;
    if (member) return member_set(group, cnk_streams_member_at(&member->node), role, more);
    if (role == CNK_PART_EPOCH && more) group->basis = *(const cnk_streams_basis *)more;
    return role == CNK_PART_EXTRA ? topology_set(group, more) : 0;
}

static void member_free(cnk_part_member *member) {
    for (size_t kind = 0; kind < CNK_TASK_OFFSET_KINDS; kind++)
        cnk_free(cnk_streams_member_at(&member->node)->offsets[kind].at);
}

static bool not_ready(const cnk_part *part) {
    const cnk_streams_group *group = cnk_streams_group_of(part);
    return group->topology == NULL || group->topology->epoch != group->basis.ready_epoch;
}

static uint32_t epoch_tags(const cnk_part *part, cnk_writer *w) {
    return cnk_streams_basis_write(w, cnk_streams_group_of(part)->basis);
}

/* The active task that reads the partition. */
static const cnk_assigned *owned(const cnk_part_member *member, const cnk_coord_topic *topic, int32_t partition) {
    const cnk_topology *t = cnk_streams_group_of(member->part)->topology;
    const cnk_text *name = t ? cnk_names_find(t->names, topic->name) : NULL;
    const cnk_subtopology *reader = name ? t->readers[name - t->names.at] : NULL;
    if (reader == NULL) return NULL;
    const cnk_assigned task = {reader->key, partition, 0},
                       *found = cnk_assignment_find(member->current.assigned, &task);
    return found ? found : cnk_assignment_find(member->current.revoking, &task);
}

/* Only its name is used: see streams_target.c. */
static cnk_assignor assignor(const cnk_part *part, const char **ret_name) {
    (void)part;
    *ret_name = "sticky";
    return NULL;
}

const cnk_part_kind cnk_streams_kind = {
    .type = CNK_GROUP_STREAMS,
    .keys = {[CNK_PART_EPOCH] = 17,
             [CNK_PART_MEMBER] = 19,
             [CNK_PART_TARGET_EPOCH] = 20,
             [CNK_PART_TARGET] = 21,
             [CNK_PART_CURRENT] = 22,
             [CNK_PART_EXTRA] = 23},
    .part_size = sizeof(cnk_streams_group),
    .member_size = sizeof(cnk_streams_member),
    .read = cnk_streams_record_read,
    .heartbeat = cnk_streams_heartbeat_step,
    .describe = cnk_streams_describe_step,
    .applied = applied,
    .member_free = member_free,
    .not_ready = not_ready,
    .epoch_tags = epoch_tags,
    .owned = owned,
    .partitions = cnk_streams_describe_inputs,
    .assignor = assignor,
};
