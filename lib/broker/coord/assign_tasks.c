/* The assignor `sticky`. It places the active tasks, then the standbys, in the same way:
 *
 *   1. Each member gets a quota: an equal share of all copies so far.
 *   2. Claims are granted within the quota: first those of a task's last owner, then of its standbys, then of the members
 *      with the highest offsets. The members of a process share its state, so one may use another's claim.
 *   3. Each remaining copy goes to the member with the least load.
 *
 * The members' numbers of active tasks differ by one at most. No process gets a task twice.
 *
 * Any thread. */
#include "broker/coord/assign_tasks.h"

#include <stdlib.h>

enum { REPORTED = CNK_TASK_ROLES }; /* a claim's rank is the member's old role, or this */

typedef struct process {
    struct seat *first;
    size_t seats, load;
} process;

typedef struct seat {
    cnk_task_member *member;
    process *process;
    size_t load;
} seat;

typedef struct claim {
    size_t rank, task;
    int32_t partition;
    int64_t offset;
    seat *seat;
} claim;

typedef struct state {
    cnk_task_assign *a;
    seat *seats;
    claim *claims;
    size_t claim_count;
    seat **holders; /* `width` for each task; the first one is active */
    size_t width;
    size_t copies;       /* that a stateful task has after this round */
    size_t quota, spare; /* `spare` more members may exceed the quota by one */
} state;

static int by_process(const void *a, const void *b) {
    const cnk_task_member *x = a, *y = b;
    const int order = cnk_names_compare(x->process, y->process);
    return order ? order : cnk_names_compare(x->id, y->id);
}

/* Returns the number of processes. */
static size_t seats_fill(state *s, process *processes) {
    cnk_task_member *members = s->a->members;
    size_t count = 0;
    qsort(members, s->a->member_count, sizeof *members, by_process);
    for (size_t i = 0; i < s->a->member_count; i++) {
        if (i == 0 || cnk_names_compare(members[i - 1].process, members[i].process) != 0)
            processes[count++].first = &s->seats[i];
        s->seats[i] = (seat){&members[i], &processes[count - 1], 0};
        processes[count - 1].seats++;
    }
    return count;
}

/* Low partitions come first, so that a member keeps some tasks of each subtopology. */
static int by_strength(const void *a, const void *b) {
    const claim *x = a, *y = b;
    if (x->rank != y->rank) return x->rank < y->rank ? -1 : 1;
    if (x->partition != y->partition) return x->partition < y->partition ? -1 : 1;
    if (x->task != y->task) return x->task < y->task ? -1 : 1;
    if (x->offset != y->offset) return x->offset > y->offset ? -1 : 1;
    return (x->seat > y->seat) - (x->seat < y->seat);
}

static void claim_add(state *s, seat *by, size_t rank, const cnk_assigned *task, int64_t offset) {
    const cnk_assigned *found = cnk_assignment_find(s->a->tasks, task);
    if (found)
        s->claims[s->claim_count++] = (claim){rank, (size_t)(found - s->a->tasks.at), task->partition, offset, by};
}

static void claims_collect(state *s) {
    size_t count = 0;
    for (const cnk_task_member *m = s->a->members; m < s->a->members + s->a->member_count; m++)
        count += m->old[CNK_TASK_ACTIVE].count + m->old[CNK_TASK_STANDBY].count + m->offsets.count;
    s->claims = cnk_copier_array(&s->a->memory, count, sizeof *s->claims);
    if (s->claims == NULL) return;
    for (size_t n = 0; n < s->a->member_count; n++) {
        const cnk_task_member *m = &s->a->members[n];
        for (size_t role = 0; role <= CNK_TASK_STANDBY; role++)
            for (size_t i = 0; i < m->old[role].count; i++) claim_add(s, &s->seats[n], role, &m->old[role].at[i], -1);
        for (size_t i = 0; i < m->offsets.count; i++) {
            const cnk_task_offset *o = &m->offsets.at[i];
            const bool standby = cnk_assignment_find(m->old[CNK_TASK_STANDBY], &o->task) != NULL;
            claim_add(s, &s->seats[n], standby ? (size_t)CNK_TASK_STANDBY : (size_t)REPORTED, &o->task, o->offset);
        }
    }
    qsort(s->claims, s->claim_count, sizeof *s->claims, by_strength);
}

static size_t copies_of(const state *s, size_t task) { return s->a->stateful[task] ? s->copies : 1; }
static bool is_placed(const state *s, size_t task) {
    return s->holders[task * s->width + copies_of(s, task) - 1] != NULL;
}

static bool holds(const state *s, const process *p, size_t task) {
    seat *const *holders = &s->holders[task * s->width];
    for (size_t i = 0; i < s->width && holders[i]; i++)
        if (holders[i]->process == p) return true;
    return false;
}

static bool is_lighter(const seat *a, const seat *b) {
    if (a->load != b->load) return a->load < b->load;
    return (uint64_t)a->process->load * b->process->seats < (uint64_t)b->process->load * a->process->seats;
}

/* NULL: all their processes hold the task. */
static seat *lightest(const state *s, seat *first, size_t count, size_t task) {
    seat *best = NULL;
    for (seat *at = first; at < first + count; at++)
        if ((best == NULL || is_lighter(at, best)) && !holds(s, at->process, task)) best = at;
    return best;
}

static void place(state *s, seat *to, size_t task) {
    seat **holder = &s->holders[task * s->width];
    while (*holder) holder++;
    *holder = to;
    if (to->load == s->quota && s->spare > 0) s->spare--;
    to->load++;
    to->process->load++;
}

static void claims_grant(state *s, size_t rank, bool to_process) {
    for (const claim *c = s->claims; c < s->claims + s->claim_count; c++) {
        if (c->rank != rank || is_placed(s, c->task)) continue;
        const process *p = c->seat->process;
        seat *to = to_process ? lightest(s, p->first, p->seats, c->task) : lightest(s, c->seat, 1, c->task);
        if (to && to->load < s->quota + (s->spare > 0)) place(s, to, c->task);
    }
}

static void place_all(state *s, size_t copies) {
    const size_t members = s->a->member_count;
    size_t total = 0;
    s->copies = copies;
    for (size_t task = 0; task < s->a->tasks.count; task++) total += copies_of(s, task);
    s->quota = total / members;
    s->spare = total % members;
    for (size_t i = 0; i < members; i++) s->spare -= s->seats[i].load > s->quota;
    for (size_t rank = 0; rank <= REPORTED; rank++) {
        claims_grant(s, rank, false);
        claims_grant(s, rank, true);
    }
    for (size_t task = 0; task < s->a->tasks.count; task++)
        for (seat *to; !is_placed(s, task) && (to = lightest(s, s->seats, members, task)) != NULL;) place(s, to, task);
}

static void targets_fill(const state *s) {
    cnk_task_assign *a = s->a;
    for (size_t i = 0; i < a->member_count; i++)
        for (size_t role = 0; role <= CNK_TASK_STANDBY; role++)
            a->members[i].target[role] =
                (cnk_assignment){cnk_copier_array(&a->memory, s->seats[i].load, sizeof(cnk_assigned)), 0};
    for (size_t i = 0; a->memory.error == 0 && i < a->tasks.count * s->width; i++) {
        if (s->holders[i] == NULL) continue;
        cnk_assignment *to = &s->holders[i]->member->target[i % s->width ? CNK_TASK_STANDBY : CNK_TASK_ACTIVE];
        to->at[to->count++] = a->tasks.at[i / s->width];
    }
}

void cnk_assign_tasks(cnk_task_assign *a) {
    state s = {.a = a, .seats = cnk_copier_array(&a->memory, a->member_count, sizeof *s.seats)};
    process *processes = cnk_copier_array(&a->memory, a->member_count, sizeof *processes);
    if (a->memory.error || a->member_count == 0 || a->tasks.count == 0) return;
    s.width = seats_fill(&s, processes);
    if (s.width > a->standbys + 1) s.width = a->standbys + 1;
    if (s.width > CNK_ASSIGN_COPIES_MAX / a->tasks.count) s.width = CNK_ASSIGN_COPIES_MAX / a->tasks.count;
    s.holders = cnk_copier_array(&a->memory, a->tasks.count * s.width, sizeof *s.holders);
    claims_collect(&s);
    if (a->memory.error) return;
    place_all(&s, 1);
    if (s.width > 1) place_all(&s, s.width);
    targets_fill(&s);
}
