/* The steps of a task. Each is one of these:
 *
 *  - Ask the log for the first offset that is as late as the page's last hit, and search nothing below it. Timestamps need not grow with the
 *    offsets, so older records alone are no reason to stop.
 *  - Ask the index, in a job. It counts the sure matches, and names ranges for the scan. Fetch the bytes that it lacks from the store.
 *  - Fetch a window of such ranges, or of offsets without a split, and scan it in a job. Ranges whose scores cannot reach the page are skipped.
 *
 * If a split fails, the task drops all that it has collected and begins again. It then scans that split's offsets.
 * Owner: shard 0's thread. task.h marks the members that a job has; no other member changes meanwhile. */
#include "search/query/task.h"

#include "schemas/decode/evolution.h"
#include "search/match/decoded.h"
#include "search/query/decoding.h"
#include "search/query/hits.h"
#include "search/query/jobs.h"

enum {
    ROUND_WAVES = 8, /* over which rounds grow */
    KEPT_STEPS = 8   /* by a task that is cut */
};

static void move_to(search_task *task, int64_t offset) { task->low = task->at = task->high = offset; }

static void lookup_end(search_task *task) {
    cnk_indexer_lookup_free(task->lookup);
    task->lookup = NULL;
    task->counting = false;
}

static bool may_place(const search_task *task, const cnk_split_range *range) {
    return cnk_bar_passes(cnk_query_collector_bar(&task->collector, range->to), range->best);
}

/* Between windows: passes over the offsets that the index has ruled out. */
static void pass_on(search_task *task) {
    index_lookup *l = task->lookup;
    while (l->next < l->count && !may_place(task, &l->ranges[l->next])) l->next++;
    if (l->next < l->count && l->ranges[l->next].to > task->from && task->low > task->from) return;
    const int64_t below = l->below > task->from ? l->below : task->from;
    if (below < task->low) move_to(task, below);
    task->counting = false;
    if (task->low <= l->stretch.offsets.from || task->low <= task->from) lookup_end(task);
}

static void step_end(search_task *task) {
    query_search *s = task->search;
    if (task->from < task->target->floor) task->from = task->target->floor;
    if (task->at >= task->high) move_to(task, task->low);
    if (task->at >= task->high && task->lookup) pass_on(task);
    cnk_query_decoding_note(s, task->target, &task->collector.decoder);
    task->matched = task->collector.counts.found > 0;
    task->page_bytes = task->collector.page.bytes;
    task->aggs_bytes = task->collector.aggs ? cnk_aggs_bytes(task->collector.aggs) : 0;
    task->store = cnk_indexer_remote_bytes(task->lookup ? task->lookup->remote : NULL);
    const bool done = task->error || (task->at >= task->high && task->low <= task->from);
    task->state = done ? TASK_DONE : task->store.lacking > 0 ? TASK_LACKING : TASK_READY;
    cnk_query_go_on(s);
}

/* A step goes down to the offset. A task's last one may be short, and then tells nothing. */
static void note_pace(search_task *task, int64_t offset) {
    const bool last = offset <= task->from;
    if (offset >= task->low) return;
    task->slow |= !last;
    if (!last || task->low - offset > task->target->pace) task->target->pace = task->low - offset;
}

/* Under a bar, records may be passed over without being counted. */
static void note_skipping(const search_task *task) {
    if (task->lookup && cnk_query_is_by_score(task->search) && cnk_query_collector_has_enough(&task->collector))
        task->search->skipped = true;
}

/* ---- the log's times ------------------------------------------------------------------------------------------------------ */

static void time_answered(cnk_list_offsets *op) {
    search_task *task = CNK_CONTAINER(op, search_task, times.op);
    task->target->settling = false;
    task->error = task->time.error;
    if (!task->error) cnk_query_floor_raise(task->target, task->time.offset);
    step_end(task);
}

/* False: the floor is as high as the page allows. */
static bool ask_time(search_task *task) {
    query_search *s = task->search;
    search_target *t = task->target;
    const search_hit *last =
        cnk_query_is_newest_first(s) && cnk_query_has_enough(s) ? cnk_query_hits_last(&s->page) : NULL;
    if (!last || last->record.timestamp < 0 || last->record.timestamp <= t->settled_ms) return false;
    t->settled_ms = last->record.timestamp;
    t->settling = true;
    task->time = cnk_query_time_part(t, t->settled_ms);
    cnk_query_times_ask(s, &task->times, &task->time, 1, cnk_query_is_all_here(t), time_answered);
    return true;
}

/* ---- the index ------------------------------------------------------------------------------------------------------------ */

static int64_t ask_index(chronik_job *job) {
    search_task *task = CNK_CONTAINER(job, search_task, job.job);
    search_collector *c = &task->collector;
    const cnk_split_taker taker = cnk_query_collector_taker(c);
    const cnk_split_question question = {.terms = task->search->terms,
                                         .within = {task->from, task->low},
                                         .scorer = cnk_query_is_by_score(task->search) ? c->scorer : NULL,
                                         .bar = cnk_query_collector_bar(c, task->low),
                                         .taker = &taker};
    task->lookup->schemas = task->search->decoding.wanted ? &c->decoder.schemas : NULL;
    cnk_indexer_lookup_step(task->lookup, question);
    if (task->lookup->waits && !c->error) task->job.waits = &c->decoder;
    c->counts.unreadable += task->lookup->unreadable;
    if (!c->error) c->error = cnk_decode_evolution_note(&c->decoder.schemas);
    task->job.error = c->error;
    return CHRONIK_JOB_DONE;
}

static void index_answered(search_job *job) {
    search_task *task = CNK_CONTAINER(job, search_task, job);
    const index_lookup *l = task->lookup;
    if (l->error) {
        lookup_end(task);
        cnk_query_collector_clear(&task->collector);
        move_to(task, task->to);
    } else {
        note_skipping(task);
        if (l->count == 0 || l->below > task->from) note_pace(task, l->below);
        task->counting = l->counted;
        move_to(task, l->above);
    }
    step_end(task);
}

/* The first waves read little of a split from the store, since its newest hits may be enough. */
static uint64_t round_bytes_of(const query_search *s) {
    return (s->tasks.wave < ROUND_WAVES ? s->tasks.wave : ROUND_WAVES) * s->service->round_bytes;
}

static void store_answered(void *task) { step_end(task); }

/* ---- the scan ------------------------------------------------------------------------------------------------------------- */

/* True: there are records to look for; the scan stands at the next batch. */
static bool open_batch(search_task *task) {
    search_collector *c = &task->collector;
    const cnk_search_place place = {task->target->topic, task->target->partition};
    const cnk_batch *b = &task->fetch.batches.batch;
    for (;;) {
        const int rc = cnk_log_batch_reader_batch(&task->fetch.batches);
        if (rc == 0 || (rc == 1 && b->base_offset >= task->high)) return false;
        if (rc == 1 && cnk_scan_open(&task->scan, task->search->query, &c->matcher, &place, b, task->at, task->high,
                                     SEARCH_OPENED_BYTES) == 0)
            break;
        c->counts.unread++;
        if (rc == CHRONIK_ENOMEM) return false;
    }
    task->scan.skips = task->lookup ? cnk_indexer_lookup_skips : NULL;
    task->scan.arg = task->lookup;
    task->scan.skips_tombstones = task->target->needs_values;
    cnk_decode_scan_attach(&task->scan, &c->decoder);
    task->scanning = true;
    task->bytes += b->len;
    if (b->max_timestamp < c->counts.oldest_ms) c->counts.oldest_ms = b->max_timestamp;
    return true;
}

static void close_batch(search_task *task) {
    search_collector *c = &task->collector;
    c->counts.unreadable += task->scan.unreadable;
    c->counts.met_broken |= (c->aggs && cnk_aggs_met_broken(c->aggs)) || c->matcher.met_broken || task->scan.met_cut;
    c->matcher.met_broken = false;

    cnk_scan_close(&task->scan);
    task->scanning = false;
}

static int64_t scan(chronik_job *job) {
    search_task *task = CNK_CONTAINER(job, search_task, job.job);
    const query_search *s = task->search;
    search_collector *c = &task->collector;
    const uint64_t until = cnk_query_now_ns(s) + SEARCH_STEP_NS;
    cnk_record record;
    while (!c->error && !atomic_load(&s->stopped) && (task->scanning || open_batch(task))) {
        c->decoder.work = 0;
        const int rc = cnk_scan_next(&task->scan, &record);
        if (rc == CHRONIK_EAGAIN) {
            task->job.waits = &c->decoder;
            return CHRONIK_JOB_DONE;
        }
        if (rc == CNK_SCAN_FOUND) cnk_query_collect(c, &record);
        c->counts.unread += rc < 0;
        if (rc <= 0) close_batch(task);
        if (cnk_query_now_ns(s) >= until) return 0;
    }
    if (task->scanning) close_batch(task);
    if (!c->error) c->error = cnk_decode_evolution_note(&c->decoder.schemas);
    task->job.error = c->error;
    return CHRONIK_JOB_DONE;
}

static void read_end(search_task *task) {
    cnk_service_scan *f = &task->fetch;
    task->error = f->error;
    task->at = f->next < task->high ? f->next : task->high;
    if (f->deleted) cnk_query_floor_raise(task->target, f->next);
    cnk_service_scan_end(f);
    note_skipping(task);
    step_end(task);
}

static void scanned(search_job *job) {
    search_task *task = CNK_CONTAINER(job, search_task, job);
    task->search->bytes += task->bytes;
    task->bytes = 0;
    read_end(task);
}

static void fetched(cnk_service_scan *f) {
    search_task *task = CNK_CONTAINER(f, search_task, fetch);
    if (f->error || f->deleted || f->next == f->offset) {
        read_end(task);
        return;
    }
    /* As many offsets as fit into a read, by what these took. */
    const uint64_t step =
        (uint64_t)(f->next - f->offset) * task->search->service->fetch_bytes / (f->part.bytes + 1) + 1;
    task->target->step = step < SEARCH_WINDOW_MAX ? step : SEARCH_WINDOW_MAX;
    cnk_query_job_submit(task->search, &task->job, scan, scanned);
}

/* ---- windows -------------------------------------------------------------------------------------------------------------- */

static void window_set(search_task *task, int64_t low, int64_t high) {
    if ((uint64_t)(high - low) > task->target->step / 2) note_pace(task, low);
    task->low = task->at = low > task->from ? low : task->from;
    task->high = high;
}

/* The next range, as far as it is not read yet, and those close behind it. */
static void window_of_ranges(search_task *task) {
    index_lookup *l = task->lookup;
    const cnk_split_range *range = &l->ranges[l->next];
    const int64_t step = cnk_query_window_take(task->target), near = (int64_t)task->target->step / SEARCH_NEAR_SHARE;
    const int64_t high = range->to < task->low ? range->to : task->low;
    int64_t low = range->from;
    if (high - low > step) {
        window_set(task, high - step, high);
        return;
    }
    for (size_t i = ++l->next; i < l->count; i++) {
        range = &l->ranges[i];
        if (low - range->to > near || high - range->from > step) break;
        if (!may_place(task, range)) continue;
        low = range->from;
        l->next = i + 1;
    }
    window_set(task, low, high);
}

/* Begins a lookup, or sets a window where no split helps. */
static void stretch_next(search_task *task) {
    const search_target *t = task->target;
    const index_stretch stretch = cnk_indexer_stretch(t->look, (cnk_offsets){task->from, task->low});
    const int64_t low = task->low - (int64_t)t->step;
    if (stretch.covered) task->lookup = cnk_indexer_lookup_new(t->look, stretch, &task->search->tasks.ending);
    if (!task->lookup) window_set(task, low > stretch.offsets.from ? low : stretch.offsets.from, task->low);
}

/* ---- its life ------------------------------------------------------------------------------------------------------------- */

void cnk_query_task_begin(search_task *task, query_search *s, search_target *t, cnk_offsets offsets) {
    task->search = s;
    task->target = t;
    task->state = TASK_READY;
    task->from = offsets.from;
    task->to = offsets.to;
    task->slow = false;
    task->matched = false;
    task->page_bytes = task->aggs_bytes = 0;
    task->store = (index_remote_bytes){0};
    task->error = 0;
    move_to(task, offsets.to);
    cnk_query_decoder_begin(s, t, &task->collector.decoder);
    cnk_query_collector_clear(&task->collector);
}

/* Between windows. True: it has set the next one. */
static bool step_back(search_task *task) {
    if (ask_time(task)) return false;
    if (task->from < task->target->floor) task->from = task->target->floor;
    note_skipping(task);
    if (task->lookup) pass_on(task); /* the bar may have risen, or another task has taken offsets */
    if (task->low <= task->from) {
        step_end(task);
        return false;
    }
    if (!task->lookup) stretch_next(task);
    if (task->lookup && task->lookup->next == task->lookup->count) {
        task->lookup->round_bytes = round_bytes_of(task->search);
        cnk_query_job_submit(task->search, &task->job, ask_index, index_answered);
        return false;
    }
    if (task->lookup) window_of_ranges(task);
    return true;
}

void cnk_query_task_step(search_task *task) {
    query_search *s = task->search;
    if (task->state == TASK_LACKING) {
        task->state = TASK_FETCHING;
        task->store.held += task->store.lacking;
        cnk_indexer_remote_fetch(task->lookup->remote, store_answered, task);
        return;
    }
    const int rc = cnk_query_collector_prepare(&task->collector, s, task->target);
    if (rc) {
        s->error = rc;
        cnk_query_go_on(s);
        return;
    }
    task->state = TASK_BUSY;
    if (task->at < task->high || step_back(task))
        cnk_query_fetch_range(s, &task->fetch, task->target, (cnk_offsets){task->at, task->high}, fetched);
}

/* Another task would fetch the same pieces from the store again. */
int64_t cnk_query_task_cut_at(const search_task *task, bool idle) {
    const int64_t half = (task->low - task->from) / 2, pace = task->target->pace;
    if (!task->slow || task->counting || (task->lookup && task->lookup->remote)) return task->from;
    if (half / KEPT_STEPS > pace) return task->low - pace * KEPT_STEPS;
    return idle && half > pace / 2 ? task->low - half : task->from;
}

void cnk_query_task_end(search_task *task) {
    lookup_end(task);
    cnk_query_collector_clear(&task->collector);
}
