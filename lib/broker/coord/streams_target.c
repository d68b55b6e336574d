/* Keeps the target of a streams group up to date, as target.c does for the other types. While the topology's topics are
 * not ready, the target is empty.
 *
 * Owner: the instance's shard. */
#include "broker/coord/assign_tasks.h"
#include "broker/coord/streams.h"
#include "broker/coord/target.h"

#define CHUNK_BYTES (16u << 10)

typedef struct tasks_job {
    cnk_part_job head;
    cnk_task_assign assign;
    int32_t epoch;
} tasks_job;

static void tasks_collect(const cnk_topology *t, cnk_task_assign *a) {
    size_t count = 0;
    for (size_t i = 0; i < t->count; i++) count += (size_t)t->at[i].tasks;
    a->tasks.at = cnk_copier_array(&a->memory, count, sizeof *a->tasks.at);
    a->stateful = cnk_copier_array(&a->memory, count, sizeof *a->stateful);
    for (size_t i = 0; a->memory.error == 0 && i < t->count; i++)
        for (int32_t partition = 0; partition < t->by_key[i]->tasks; partition++) {
            a->stateful[a->tasks.count] = t->by_key[i]->topics[CNK_USE_CHANGELOG].count > 0;
            a->tasks.at[a->tasks.count++] = (cnk_assigned){t->by_key[i]->key, partition, 0};
        }
}

static void members_collect(const cnk_streams_group *group, cnk_task_assign *a) {
    a->members = cnk_copier_array(&a->memory, group->part.by_id.count, sizeof *a->members);
    if (a->members == NULL) return;
    CNK_LIST_EACH (node, &group->part.members) {
        const cnk_streams_member *member = cnk_streams_member_at(node);
        cnk_task_member *to = &a->members[a->member_count++];
        to->id = cnk_copier_text(&a->memory, member->head.id);
        to->instance_id = cnk_copier_text(&a->memory, member->head.info.instance_id);
        to->process = cnk_copier_text(&a->memory, member->process.id);
        to->offsets = cnk_streams_describe_offsets(member->offsets[CNK_TASK_OFFSET], group->topology, &a->memory);
        for (size_t role = 0; role < CNK_TASK_ROLES; role++)
            to->old[role] = cnk_copier_assignment(&a->memory, member->target.assigned[role]);
    }
}

static void run(cnk_part_job *head) { cnk_assign_tasks(&CNK_CONTAINER(head, tasks_job, head)->assign); }

static int finish(cnk_part_job *head, cnk_coord_out *out) {
    const tasks_job *job = CNK_CONTAINER(head, tasks_job, head);
    const cnk_task_assign *a = &job->assign;
    if (a->memory.error) return a->memory.error;
    cnk_part_writer w = cnk_part_writer_of(head->part, out);
    for (const cnk_task_member *result = a->members; result < a->members + a->member_count; result++) {
        const cnk_part_member *member = cnk_part_member_of(head->part, result->id);
        if (member == NULL) member = cnk_part_instance(head->part, result->instance_id);
        if (member == NULL ||
            cnk_streams_tasks_equal(cnk_streams_member_at(&member->node)->target.assigned, result->target))
            continue;
        cnk_streams_target_write(cnk_part_value(&w), cnk_streams_group_of(head->part)->topology, result->target);
        cnk_part_put(&w, CNK_PART_TARGET, member->id);
    }
    cnk_part_put_target_epoch(&w, job->epoch);
    return w.error;
}

static int assign(cnk_streams_group *group, cnk_coord_out *out) {
    cnk_part *part = &group->part;
    tasks_job *job = cnk_calloc(1, sizeof *job);
    if (job == NULL) return CHRONIK_ENOMEM;
    *job = (tasks_job){.head = {.run = run, .finish = finish, .part = part},
                       .assign = {.memory.arena = &job->head.arena, .standbys = (size_t)group->basis.standbys},
                       .epoch = part->epoch};
    cnk_arena_init(&job->head.arena, CHUNK_BYTES, 0);
    if (group->topology->status == CNK_STREAMS_READY) tasks_collect(group->topology, &job->assign);
    members_collect(group, &job->assign);
    return cnk_target_run(&job->head, (uint64_t)job->assign.tasks.count * job->assign.member_count, out);
}

static int put_epoch(cnk_streams_group *group, cnk_streams_basis basis, uint64_t hash, cnk_coord_out *out) {
    const cnk_streams_basis stored = group->basis;
    group->basis = basis; /* for the record's tags */
    const int rc = cnk_target_put_epoch(&group->part, hash, out);
    group->basis = stored;
    return rc;
}

int cnk_streams_target_advance(cnk_streams_group *group, cnk_coord_out *out) {
    cnk_part *part = &group->part;
    const cnk_meta_image *image = cnk_part_image(part);
    const uint64_t hash = image->version == part->checked_version ? part->topics_hash : cnk_target_topics_hash(part);
    if (!group->resolved || group->resolved_hash != hash) cnk_topology_resolve(group->topology, image);
    group->resolved = true;
    group->resolved_hash = hash;
    const cnk_streams_basis basis = {group->topology->status == CNK_STREAMS_READY ? group->topology->epoch : -1,
                                     cnk_meta_group_settings(image, cnk_group_id(part->group)).standby_replicas};
    if (hash != part->topics_hash || basis.ready_epoch != group->basis.ready_epoch ||
        basis.standbys != group->basis.standbys)
        return cnk_coord_image_current(part->group->groups->instance) ? put_epoch(group, basis, hash, out)
                                                                      : CHRONIK_ECOORDINATORLOADING;
    part->checked_version = image->version;
    return out->now_ns >= group->delayed_until_ns && cnk_target_is_due(part, out->now_ms) ? assign(group, out) : 0;
}
