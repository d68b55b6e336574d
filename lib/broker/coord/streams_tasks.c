/* Moves a member of a streams group towards its target, by the table in heartbeat.c.
 *
 * Invariants: an active task has one owner. No process has a task twice, in whatever role, since its members share the
 * task's directory. A member that has to give up a task still has it.
 *
 * A standby that is to become active keeps running until the task is free. Then its role changes in one step.
 *
 * Owner: the instance's shard. */
#include "broker/coord/streams.h"

/* The key under which part->owners counts a task in one process. */
static cnk_assigned in_process(cnk_assigned task, uint64_t process_hash) {
    cnk_store_be64(&task.topic, cnk_load_be64(&task.topic) ^ process_hash);
    return task;
}

static size_t holders(const cnk_part *part, cnk_assigned task, uint64_t process_hash) {
    const cnk_assigned key = in_process(task, process_hash);
    return cnk_part_owners(part, &key);
}

enum { SETS = 2 * CNK_TASK_ROLES };

static cnk_assignment set_at(const cnk_streams_tasks *tasks, size_t n) {
    return n % 2 ? tasks->revoking[n / 2] : tasks->assigned[n / 2];
}

int cnk_streams_tasks_count(const cnk_streams_member *member, int change) {
    int rc = 0;
    for (size_t n = 0; n < SETS; n++) {
        const cnk_assignment set = set_at(&member->current, n);
        for (size_t i = 0; i < set.count && rc == 0; i++) {
            cnk_assigned key = in_process(set.at[i], member->process_hash);
            rc = cnk_part_own(member->head.part, (cnk_assignment){&key, 1}, change);
        }
    }
    return rc;
}

bool cnk_streams_tasks_clash(const cnk_streams_member *member, cnk_text other_process) {
    const uint64_t hash = cnk_hash_bytes(other_process.p, other_process.len);
    for (size_t n = 0; n < SETS; n++) {
        const cnk_assignment set = set_at(&member->current, n);
        for (size_t i = 0; i < set.count; i++)
            if (holders(member->head.part, set.at[i], hash) > 0) return true;
    }
    return false;
}

bool cnk_streams_tasks_have(const cnk_assignment sets[CNK_TASK_ROLES], const cnk_assigned *task) {
    for (size_t role = 0; role < CNK_TASK_ROLES; role++)
        if (cnk_assignment_find(sets[role], task)) return true;
    return false;
}

bool cnk_streams_tasks_equal(const cnk_assignment a[CNK_TASK_ROLES], const cnk_assignment b[CNK_TASK_ROLES]) {
    for (size_t role = 0; role < CNK_TASK_ROLES; role++)
        if (!cnk_assignment_equal(a[role], b[role])) return false;
    return true;
}

static bool may_own(const cnk_streams_heartbeat *h, const cnk_assignment *sets) {
    for (size_t role = 0; role < CNK_TASK_ROLES; role++)
        for (size_t i = 0; i < sets[role].count; i++)
            if (h->owned[role].at == NULL || cnk_streams_tasks_have(h->owned, &sets[role].at[i])) return true;
    return false;
}

static void add(cnk_assignment *set, cnk_assigned task) { set->at[set->count++] = task; }

static void give_up(const cnk_streams_member *member, cnk_streams_tasks *next) {
    for (size_t role = 0; role < CNK_TASK_ROLES; role++)
        for (size_t i = 0; i < member->current.assigned[role].count; i++) {
            const cnk_assigned *task = &member->current.assigned[role].at[i];
            const bool stays = cnk_assignment_find(member->target.assigned[role], task) ||
                               (role == CNK_TASK_STANDBY && cnk_assignment_find(member->head.target, task));
            add(stays ? &next->assigned[role] : &next->revoking[role], *task);
        }
}

/* The member's own copy does not count: it is given up, or changes its role. */
static bool is_free(const cnk_streams_member *member, size_t role, const cnk_assigned *task) {
    const cnk_part *part = member->head.part;
    const size_t own = cnk_streams_tasks_have(member->current.assigned, task) ||
                       cnk_streams_tasks_have(member->current.revoking, task);
    const size_t just_freed = cnk_assignment_find(member->head.current.revoking, task) != NULL;
    if (holders(part, *task, member->process_hash) > own) return false;
    return role != CNK_TASK_ACTIVE || cnk_part_owners(part, task) <= just_freed;
}

static cnk_member_state take_free(const cnk_streams_member *member, int32_t epoch, cnk_streams_tasks *next) {
    cnk_member_state state = CNK_MEMBER_STABLE;
    for (size_t role = 0; role < CNK_TASK_ROLES; role++) next->assigned[role].count = next->revoking[role].count = 0;
    for (size_t role = 0; role <= CNK_TASK_STANDBY; role++)
        for (size_t i = 0; i < member->target.assigned[role].count; i++) {
            const cnk_assigned *task = &member->target.assigned[role].at[i];
            const cnk_assigned *had = cnk_assignment_find(member->current.assigned[role], task);
            if (had || is_free(member, role, task)) {
                add(&next->assigned[role], had ? *had : (cnk_assigned){task->topic, task->partition, epoch});
                continue;
            }
            state = CNK_MEMBER_UNRELEASED;
            if (cnk_assignment_find(member->current.assigned[CNK_TASK_STANDBY], task))
                add(&next->assigned[CNK_TASK_STANDBY], *task);
        }
    cnk_assignment_sort(&next->assigned[CNK_TASK_STANDBY]);
    return state;
}

int cnk_streams_tasks_reconcile(const cnk_streams_member *member, cnk_group_request *call, cnk_coord_out *out) {
    const cnk_part *part = member->head.part;
    const cnk_member_current *now = &member->head.current;
    if (now->state == CNK_MEMBER_STABLE && now->epoch == part->target_epoch) return 0;
    if (may_own(call->more, member->current.revoking)) return 0;
    cnk_copier memory = {&call->head.arena, 0};
    cnk_member_current next = {.epoch = now->epoch, .previous_epoch = call->generation, .state = CNK_MEMBER_UNREVOKED};
    cnk_streams_tasks tasks = {0};
    for (size_t role = 0; role < CNK_TASK_ROLES; role++) {
        const size_t has = member->current.assigned[role].count;
        tasks.assigned[role].at =
            cnk_copier_array(&memory, has + member->target.assigned[role].count, sizeof(cnk_assigned));
        tasks.revoking[role].at = cnk_copier_array(&memory, has, sizeof(cnk_assigned));
    }
    if (memory.error) return memory.error;
    give_up(member, &tasks);
    if (!may_own(call->more, tasks.revoking)) {
        next.epoch = part->target_epoch;
        next.state = take_free(member, next.epoch, &tasks);
    }
    const bool same = cnk_streams_tasks_equal(tasks.assigned, member->current.assigned);
    if (same && next.epoch == now->epoch && next.state == now->state) return 0;
    call->heartbeat.ret_has_assignment = !same;
    cnk_part_writer w = cnk_part_writer_of(part, out);
    cnk_streams_current_write(cnk_part_value(&w), cnk_streams_group_of(part)->topology, &next, &tasks);
    cnk_part_put(&w, CNK_PART_CURRENT, member->head.id);
    return w.error;
}
