/* The tasks of a search.
 *
 *     the partition whose next records are the newest ─► a task claims a window, or a stretch of splits ─► its steps (task.c) ─► joined
 *
 * Waves: where the first hits may be enough, one task runs at first, and each join allows one more. So 1, 2, 4 … run at a time, up to the search's
 * share of the threads. A task that waits for the store needs no thread.
 *
 * Cuts: a task that turns out to be long keeps a few steps, and a new task takes the rest. Newer offsets get a thread first. So all threads work
 * side by side, and a deadline drops little.
 *
 * Joins: a task is joined only after all newer offsets of its partition. So the offsets that have been searched are always the newest. At the
 * deadline the other tasks are dropped with all their matches, and `_chronik.left` names their offsets. Each search joins something, so that a
 * client that goes on with the rest gets to an end.
 *
 * Owner: shard 0's thread. The search's aggregations belong to the job of the first task in `joining`. */
#include "search/query/schedule.h"

#include "search/query/decoding.h"
#include "search/query/jobs.h"
#include "search/query/reserve.h"
#include "search/query/task.h"

enum {
    PARKED_PER_THREAD = 4,      /* tasks that are done, and wait with their matches for a join */
    STORE_FEW_BYTES = 64 << 10, /* such a round is fetched in any wave */
    STORE_WAVE_BYTES = SEARCH_STORE_BYTES / SEARCH_THREADS_MAX
};

typedef struct census {
    size_t tasks, in[TASK_STATES], parked;
    uint64_t page_bytes, aggs_bytes, store_bytes;
} census;

static search_task *task_of(cnk_list *link) { return CNK_CONTAINER(link, search_task, link); }
static bool is_away(const search_task *task) { return task->state == TASK_BUSY || task->state == TASK_FETCHING; }

/* ---- the partitions ------------------------------------------------------------------------------------------------------- */

static bool may_claim(const search_target *t) { return !t->error && !t->settling && t->claimed > t->floor; }

/* s->open is a heap by `queued_ms`, the newest first. */
static void push(query_search *s, search_target *t) {
    if (t->queued || !may_claim(t)) return;
    size_t i = s->open_count++;
    t->queued = true;
    t->queued_ms = t->newest_ms;
    for (; i > 0 && s->open[(i - 1) / 2]->queued_ms < t->queued_ms; i = (i - 1) / 2) s->open[i] = s->open[(i - 1) / 2];
    s->open[i] = t;
}

static search_target *pop(query_search *s) {
    search_target *first = s->open[0], *moved = s->open[--s->open_count];
    size_t i = 0;
    for (size_t child; (child = 2 * i + 1) < s->open_count; i = child) {
        if (child + 1 < s->open_count && s->open[child + 1]->queued_ms > s->open[child]->queued_ms) child++;
        if (s->open[child]->queued_ms <= moved->queued_ms) break;
        s->open[i] = s->open[child];
    }
    s->open[i] = moved;
    first->queued = false;
    return first;
}

/* NULL: nothing is left to claim. A target's time only falls, so it is enough to correct the first one's place. */
static search_target *newest(query_search *s) {
    while (s->open_count > 0 && (!may_claim(s->open[0]) || s->open[0]->newest_ms < s->open[0]->queued_ms))
        push(s, pop(s));
    return s->open_count > 0 ? s->open[0] : NULL;
}

void cnk_query_schedule_add(query_search *s, search_target *t) {
    t->claimed = t->low;
    push(s, t);
}

/* ---- tasks come and go ---------------------------------------------------------------------------------------------------- */

/* It stands behind `after`, so a partition's tasks stay in order, the newest first. NULL: no memory; the search has failed. */
static search_task *task_add(query_search *s, cnk_list *after, search_target *t, cnk_offsets offsets) {
    cnk_list *spare = cnk_list_pop_front(&s->tasks.spare);
    search_task *task = spare ? task_of(spare) : cnk_calloc(1, sizeof *task);
    if (!task) {
        s->error = CHRONIK_ENOMEM;
        cnk_query_go_on(s);
        return NULL;
    }
    cnk_query_task_begin(task, s, t, offsets);
    cnk_list_push_front(after, &task->link);
    cnk_counter_add(&s->service->tasks, 1);
    return task;
}

static void task_drop(query_search *s, search_task *task) {
    cnk_query_task_end(task);
    cnk_list_remove(&task->link);
    cnk_list_push_front(&s->tasks.spare, &task->link);
}

static search_task *claim(query_search *s) {
    search_target *t = newest(s);
    if (!t) return NULL;
    index_stretch stretch = cnk_indexer_stretch(t->look, (cnk_offsets){t->floor, t->claimed});
    const int64_t low = stretch.covered ? 0 : t->claimed - cnk_query_window_take(t);
    if (stretch.offsets.from < low) stretch.offsets.from = low;
    t->claimed = stretch.offsets.from;
    return task_add(s, s->tasks.open.prev, t, stretch.offsets);
}

/* True: a new task has its older offsets. */
static bool cut(query_search *s, search_task *task, bool idle) {
    const int64_t at = cnk_query_task_cut_at(task, idle);
    search_task *rest = at > task->from ? task_add(s, &task->link, task->target, (cnk_offsets){task->from, at}) : NULL;
    if (!rest) return false;
    rest->slow = true;
    task->from = at;
    return true;
}

/* ---- joins ---------------------------------------------------------------------------------------------------------------- */

static int64_t join_aggs(chronik_job *job) {
    search_task *task = CNK_CONTAINER(job, search_task, job.job);
    if (!atomic_load(&task->search->stopped)) task->job.error = cnk_aggs_join(task->search->aggs, task->collector.aggs);
    cnk_query_collector_clear(&task->collector);
    return CHRONIK_JOB_DONE;
}

static void aggs_joined(search_job *job) {
    query_search *s = job->search;
    s->memory.aggs_bytes = cnk_aggs_bytes(s->aggs);
    task_drop(s, CNK_CONTAINER(job, search_task, job));
    if (!cnk_list_empty(&s->tasks.joining))
        cnk_query_job_submit(s, &task_of(s->tasks.joining.next)->job, join_aggs, aggs_joined);
    cnk_query_go_on(s);
}

/* Hits are joined after each step, since they raise the bar. Aggregations are joined once. A window is left half read only at the end. */
static bool may_join(const query_search *s, const search_task *task, bool late) {
    const search_target *t = task->target;
    if (task->to != t->low || t->at < t->high) return false;
    if (task->state == TASK_DONE) return true;
    if (task->counting) return false;
    return (task->high < task->to || task->at > task->low) && (late || (!s->aggs && task->at >= task->high));
}

static void join(query_search *s, search_task *task, bool last) {
    search_target *t = task->target;
    const search_counts *counts = &task->collector.counts;
    if (counts->oldest_ms < t->newest_ms) t->newest_ms = counts->oldest_ms;
    if ((counts->unreadable > 0 || counts->met_broken) && cnk_query_aggregates_fields(s)) t->lacks_fields = true;
    const bool has_key = s->by_key && task->collector.page.count > 0;
    const int rc = cnk_query_collector_join(&task->collector, s);
    if (rc) s->error = rc;
    task->page_bytes = 0;
    t->error = task->error;
    t->low = task->low > t->floor ? task->low : t->floor;
    t->at = task->at;
    t->high = task->high;
    if (has_key) t->floor = t->low; /* earlier records of the key are replaced, whatever their timestamps */
    task->to = task->low;
    s->tasks.joined = true;
    if (s->tasks.wave < SEARCH_THREADS_MAX) s->tasks.wave++;
    if (s->aggs && task->matched) {
        if (cnk_list_empty(&s->tasks.joining)) cnk_query_job_submit(s, &task->job, join_aggs, aggs_joined);
        cnk_list_remove(&task->link);
        cnk_list_push_back(&s->tasks.joining, &task->link);
    } else if (last) {
        task_drop(s, task);
    }
}

static void join_all(query_search *s, bool late) {
    CNK_LIST_EACH (l, &s->tasks.open) {
        search_task *task = task_of(l);
        if (is_away(task)) continue;
        push(s, task->target); /* it may have left the heap while it was settling */
        if (task->target->error || task->to <= task->target->floor)
            task_drop(s, task);
        else if (may_join(s, task, late))
            join(s, task, late || task->state == TASK_DONE);
    }
}

/* ---- waves ---------------------------------------------------------------------------------------------------------------- */

static census census_of(query_search *s) {
    census c = {0};
    CNK_LIST_EACH (l, &s->tasks.joining) {
        c.parked++;
        c.aggs_bytes += task_of(l)->aggs_bytes;
    }
    CNK_LIST_EACH (l, &s->tasks.open) {
        const search_task *task = task_of(l);
        c.tasks++;
        c.in[task->state]++;
        c.parked += task->state == TASK_DONE && task->matched;
        c.page_bytes += task->page_bytes;
        c.aggs_bytes += task->aggs_bytes;
        c.store_bytes += task->store.held;
    }
    return c;
}

static size_t width_of(const query_search *s) {
    const size_t share = (s->service->threads + s->service->scheduled - 1) / s->service->scheduled;
    return s->tasks.wave < share ? s->tasks.wave : share;
}

static uint64_t scaled(const query_search *s, uint64_t bytes) {
    return cnk_budget_scale(&s->rt->budget, CNK_BUDGET_REQUESTS, bytes);
}

/* Directories and dictionaries are fetched for many splits at once, since a rare word needs them all. Long lists wait for their wave. */
static bool has_room_for(const query_search *s, const census *c, index_remote_bytes bytes) {
    const bool few = bytes.for_directory || bytes.lacking <= STORE_FEW_BYTES;
    return c->store_bytes + bytes.lacking <= scaled(s, few ? SEARCH_STORE_BYTES : s->tasks.wave * STORE_WAVE_BYTES);
}

/* No limit on memory holds the first task back, since the others may wait for its join. */
static void run(query_search *s, census c) {
    const size_t width = width_of(s);
    const uint64_t held = c.page_bytes + (s->rt->budget.requests.is_strict ? c.aggs_bytes : 0);
    const bool crowded = c.parked >= PARKED_PER_THREAD * s->service->threads || held > scaled(s, SEARCH_HITS_BYTES);
    size_t busy = c.in[TASK_BUSY], active = busy + c.in[TASK_READY];
    for (cnk_list *l = s->tasks.open.next; l != &s->tasks.open; l = l->next) { /* also those that are cut off */
        search_task *task = task_of(l);
        const bool first = l == s->tasks.open.next;
        if (task->target->settling || (crowded && !first)) continue;
        if (task->state == TASK_LACKING && (first || has_room_for(s, &c, task->store))) {
            c.store_bytes += task->store.lacking;
            cnk_query_task_step(task);
        } else if (task->state == TASK_READY && busy < width) {
            const bool more = width > 1 && c.tasks < SEARCH_TASKS_MAX && cut(s, task, active < width && !newest(s));
            active += more;
            c.tasks += more;
            busy++;
            cnk_query_task_step(task);
        }
    }
    for (search_task *task; !crowded && busy < width && c.tasks < SEARCH_TASKS_MAX && (task = claim(s));
         c.tasks++, busy++)
        cnk_query_task_step(task);
}

void cnk_query_schedule_begin(query_search *s) {
    const bool may_skip = !s->aggs && s->track < INT64_MAX;
    cnk_list_init(&s->tasks.open);
    cnk_list_init(&s->tasks.joining);
    cnk_list_init(&s->tasks.spare);
    s->tasks.wave = may_skip ? 1 : SEARCH_THREADS_MAX;
    s->tasks.joined = false;
    atomic_store(&s->tasks.ending, false);
    s->service->scheduled++;
}

static void schedule_end(query_search *s) {
    CNK_LIST_EACH (l, &s->tasks.open) task_drop(s, task_of(l));
    CNK_LIST_EACH (l, &s->tasks.spare) {
        cnk_query_collector_free(&task_of(l)->collector);
        cnk_free(task_of(l));
    }
    s->open_count = 0;
    s->service->scheduled--;
}

bool cnk_query_schedule_step(query_search *s) {
    const bool late = cnk_query_now_ns(s) >= s->deadline_ns || s->bytes >= SEARCH_READ_BYTES_MAX;
    if (!cnk_query_check_given_up(s)) join_all(s, late);
    const census c = census_of(s);
    cnk_query_reserve_work(s, c.page_bytes + c.aggs_bytes + c.store_bytes);
    const bool timed_out = late && s->tasks.joined;
    const bool ends = timed_out || cnk_query_check_given_up(s) || (s->page.wanted == 0 && cnk_query_has_enough(s));
    if (!ends && (c.tasks > 0 || newest(s))) {
        run(s, c);
        return true;
    }
    atomic_store(&s->tasks.ending, true);
    if (c.in[TASK_BUSY] + c.in[TASK_FETCHING] > 0 || !cnk_list_empty(&s->tasks.joining)) return true;
    s->timed_out |= timed_out;
    schedule_end(s);
    return false;
}
