/* The way of a search through its partitions, from the newest records back.
 *
 *     bounds, ends, first offset in time of all partitions ─► the partition whose next records are the newest ─► fetch a window ─► a job
 *     looks through it ─► the next …
 *
 * Records are read as a consumer reads them, up to the last stable offset. The window grows until it holds SEARCH_FETCH_BYTES.
 *
 * Timestamps need not grow with the offsets. So once the page is full, a partition is not left because its records have become older than
 * the page, but because the broker's index of times says that all from there on back are: ListOffsets gives the first offset with a
 * timestamp as late as the last hit's.
 *
 * By score, a full page sets a bar, and what the index says cannot reach it is passed over. In other orders all that may match is judged.
 *
 * Owner: shard 0's thread, but for `look`, which is a job's. */
#include "query/scan.h"

#include "base/mem.h"
#include "indexer/lookup.h"
#include "log/batch_reader.h"
#include "query/fetch_hits.h"
#include "query/index_scan.h"
#include "query/jobs.h"
#include "query/query.h"
#include "query/sample.h"

enum {
    STEP_FIRST = 4096, /* offsets */
    WINDOW_FIRST = 128 /* where the newest records may be enough */
};

enum { ASK_BOUNDS, ASK_TIMES_HERE, ASK_TIMES_AT_LEADERS, ASKED };

static const chronik_loop *loop_of(const query_search *s) { return s->rt->shards[0].loop; }
static cnk_shard *shard_of(const query_search *s) { return s->rt->shards[0].broker; }
static uint64_t now_ns(const query_search *s) { return loop_of(s)->ops->now_ns(loop_of(s)->self); }

static bool is_read(const search_target *t);
static void push(query_search *s, search_target *t);

/* ---- offsets ---------------------------------------------------------------------------------------------------------- */

static void part_for(cnk_list_offsets_part *part, const search_target *t, int64_t timestamp) {
    *part = (cnk_list_offsets_part){.route = cnk_query_route(t), .leader_epoch = -1, .timestamp = timestamp};
}

static bool is_all_here(const search_target *t) { return t->end <= t->local_end; }

/* Whether the question at hand, which is asked of all targets, is for this one. */
static bool is_asked(const query_search *s, const search_target *t) {
    if (t->afar || t->error) return false;
    return s->lists == ASK_BOUNDS || (t->start < t->end && is_all_here(t) == (s->lists == ASK_TIMES_HERE));
}

static void take_bound(const query_search *s, search_target *t, const cnk_query_bound *b) {
    t->error = b->error;
    if (b->error) return;
    const int64_t end = s->kind == SEARCH_TOPICS && b->high_watermark > b->end ? b->high_watermark : b->end;
    t->unconfirmed = b->unconfirmed;
    t->local_end = b->local_end;
    t->newest_ms = b->newest_ms;
    t->held = end < t->end && end < b->high_watermark;
    if (t->start < b->start) t->start = b->start;
    if (t->end > end) t->end = end;
    if (t->start > t->end) t->start = t->end;
    t->floor = t->start;
    t->low = t->at = t->high = t->end;
    t->step = STEP_FIRST;
    t->window = s->page.kind.by_time && !s->aggs && s->track <= 0 ? WINDOW_FIRST + s->page.wanted : STEP_FIRST;
    t->settled_ms = INT64_MIN;
}

/* Nothing is read before the first record of that time, and nothing at all where there is none. */
static void take_time(search_target *t, const cnk_list_offsets_part *p) {
    if (!t->error) t->error = p->error;
    if (t->error) return;
    const int64_t first = p->offset < 0 ? t->low : p->offset;
    if (first > t->floor) t->floor = first < t->low ? first : t->low;
}

static void all_answered(query_search *s) {
    s->lists = s->kind != SEARCH_TOPICS && cnk_query_times_of(s->query).from_ms > 0 ? s->lists + 1 : ASKED;
    for (size_t i = 0; s->lists == ASKED && i < s->target_count; i++) {
        search_target *t = &s->targets[i];
        if (t->afar) continue;
        t->start = t->floor;
        if (is_read(t) || s->kind == SEARCH_TOPICS) continue;
        cnk_query_look_begin(s, t);
        push(s, t);
    }
    cnk_query_go_on(s);
}

static void bounds_answered(cnk_query_bounds *op) {
    query_search *s = CNK_CONTAINER(op, query_search, bounds);
    for (size_t i = 0, part = 0; i < s->target_count; i++)
        if (is_asked(s, &s->targets[i])) take_bound(s, &s->targets[i], &op->parts[part++]);
    all_answered(s);
}

static void times_answered(cnk_list_offsets *op) {
    query_search *s = op->arg;
    for (size_t i = 0, part = 0; i < s->target_count; i++)
        if (is_asked(s, &s->targets[i])) take_time(&s->targets[i], &s->parts[part++]);
    all_answered(s);
}

static void one_answered(cnk_list_offsets *op) {
    query_search *s = op->arg;
    take_time(s->now, &s->parts[0]);
    cnk_query_go_on(s);
}

static void ask(query_search *s, size_t count, bool here, void (*done)(cnk_list_offsets *op)) {
    s->list = (cnk_list_offsets){.context = cnk_query_context(s),
                                 .read_committed = true,
                                 .any_replica = here,
                                 .parts = s->parts,
                                 .part_count = count,
                                 .done = done,
                                 .arg = s};
    const int rc = count > 0 ? cnk_broker_list_offsets(shard_of(s), &s->list) : CNK_DONE;
    if (rc == CNK_PENDING) return;
    for (size_t i = 0; rc < 0 && i < count; i++) s->parts[i].error = rc;
    done(&s->list);
}

static void ask_bounds(query_search *s) {
    cnk_query_bounds *op = &s->bounds;
    op->context = &s->caller.context;
    op->done = bounds_answered;
    for (size_t i = 0; i < s->target_count; i++)
        if (is_asked(s, &s->targets[i])) op->parts[op->part_count++].route = cnk_query_route(&s->targets[i]);
    cnk_query_bounds_find(shard_of(s), op);
}

static void ask_times(query_search *s) {
    const int64_t from_ms = cnk_query_times_of(s->query).from_ms;
    size_t count = 0;
    for (size_t i = 0; i < s->target_count; i++)
        if (is_asked(s, &s->targets[i])) part_for(&s->parts[count++], &s->targets[i], from_ms);
    ask(s, count, s->lists == ASK_TIMES_HERE, times_answered);
}

/* ---- reading ---------------------------------------------------------------------------------------------------------- */

/* The next window, further back, once one has been read. */
static void window_next(search_target *t) {
    const int64_t step = cnk_query_window_take(t);
    t->high = t->low;
    t->low = t->high - t->floor > step ? t->high - step : t->floor;
    t->at = t->low;
}

static void looked(chronik_job *job) {
    query_search *s = CNK_CONTAINER(job, query_search, job);
    search_target *t = s->now;
    const int64_t from = t->at;
    cnk_log_batch_reader_free(&s->fetched);
    cnk_query_fetch_end(s);
    s->reads++;
    if (s->next > t->at) {
        t->idle = 0;
        t->at = s->next < t->high ? s->next : t->high;
        /* As many offsets as fit into a read, by what these took. */
        const uint64_t bytes = s->part.bytes + 1, offsets = (uint64_t)(s->next - from);
        t->step = offsets * SEARCH_FETCH_BYTES / bytes + 1;
        if (t->step > SEARCH_WINDOW_MAX) t->step = SEARCH_WINDOW_MAX;
    } else if (++t->idle > SEARCH_IDLE_READS_MAX) {
        t->error = cnk_query_idle_error(s);
    }
    cnk_query_go_on(s);
}

/* True: there are records to look for; the scan stands at the next batch. */
static bool open_batch(query_search *s) {
    const search_target *t = s->now;
    const cnk_search_place place = {t->topic, t->partition};
    for (;;) {
        const int rc = cnk_log_batch_reader_batch(&s->fetched);
        if (rc == 0) return false;
        const cnk_batch *b = &s->fetched.batch;
        if (rc == 1 && b->base_offset >= t->high) return false;
        if (rc == 1 &&
            cnk_scan_open(&s->scan, s->query, &s->matcher, &place, b, t->at, t->high, SEARCH_OPENED_BYTES) == 0)
            break;
        s->unread++;
        if (rc == CHRONIK_ENOMEM) return false;
    }
    s->scanning = true;
    s->bytes += s->fetched.batch.len;
    if (s->fetched.batch.max_timestamp < s->now->newest_ms) s->now->newest_ms = s->fetched.batch.max_timestamp;
    return true;
}

static int found(query_search *s, const cnk_record *record) {
    if (s->now->look && cnk_indexer_lookup_has_counted(s->now->look, record->offset)) return 0;
    s->found++;
    return cnk_query_take_match(s, record, NULL);
}

static int64_t look(chronik_job *job) {
    query_search *s = CNK_CONTAINER(job, query_search, job);
    const chronik_io *io = s->rt->io;
    const uint64_t until = io->jobs_ops->now_ns(io->jobs) + SEARCH_STEP_NS;
    cnk_record record;
    while (!atomic_load(&s->stopped)) {
        if (!s->scanning && !open_batch(s)) break;
        int rc = cnk_scan_next(&s->scan, &record);
        if (rc == CNK_SCAN_FOUND) {
            s->error = found(s, &record);
            if (s->error) break;
        }
        s->unread += rc < 0;
        if (rc <= 0) {
            cnk_scan_close(&s->scan);
            s->scanning = false;
        }
        if (io->jobs_ops->now_ns(io->jobs) >= until) return 0;
    }
    if (s->scanning) cnk_scan_close(&s->scan);
    s->scanning = false;
    s->next = cnk_log_batch_reader_next_offset(&s->fetched);
    return CHRONIK_JOB_DONE;
}

static void fetch_done(cnk_fetch *op) {
    query_search *s = op->arg;
    const cnk_fetch_part *p = &s->part;
    search_target *t = s->now;
    if (p->error == CHRONIK_EOFFSETRANGE && p->log_start_offset > t->at) { /* retention was faster */
        const int64_t start = p->log_start_offset;
        if (t->floor < start) t->floor = start < t->high ? start : t->high;
        if (t->low < t->floor) t->low = t->floor;
        t->at = t->floor > t->at ? t->floor : t->at;
    } else if (p->error) {
        t->error = p->error;
    } else {
        cnk_query_hand_over(s, t->at, look, looked);
        return;
    }
    cnk_query_fetch_end(s);
    cnk_query_go_on(s);
}

static void fetch(query_search *s) {
    const search_target *t = s->now;
    cnk_query_fetch(s, t, t->at, cnk_query_bytes_for(t, t->high - t->at), fetch_done);
}

/* ---- which comes next ------------------------------------------------------------------------------------------------- */

static bool is_read(const search_target *t) { return t->error || (t->at >= t->high && t->low <= t->floor); }

/* s->open is a heap: the one whose next records are the newest comes first. */
static void push(query_search *s, search_target *t) {
    size_t i = s->open_count++;
    for (; i > 0 && s->open[(i - 1) / 2]->newest_ms < t->newest_ms; i = (i - 1) / 2) s->open[i] = s->open[(i - 1) / 2];
    s->open[i] = t;
}

static search_target *pop(query_search *s) {
    search_target *first = s->open[0], *moved = s->open[--s->open_count];
    size_t i = 0;
    for (size_t child; (child = 2 * i + 1) < s->open_count; i = child) {
        if (child + 1 < s->open_count && s->open[child + 1]->newest_ms > s->open[child]->newest_ms) child++;
        if (s->open[child]->newest_ms <= moved->newest_ms) break;
        s->open[i] = s->open[child];
    }
    s->open[i] = moved;
    return first;
}

/* The one at hand until its window has been read; then the newest. NULL: all have been read. */
static search_target *choose(query_search *s) {
    if (s->now && !is_read(s->now)) {
        if (s->now->at < s->now->high || s->asked_index || cnk_query_is_counting(s->now)) return s->now;
        push(s, s->now);
    }
    while (s->open_count > 0 && s->open[0]->error) (void)pop(s);
    return s->open_count > 0 ? pop(s) : NULL;
}

static bool is_given_up(query_search *s) {
    if ((!s->waiter && s->number == 0) || s->rt->shards[0].draining) atomic_store(&s->stopped, true);
    return atomic_load(&s->stopped) || s->error;
}

/* Nobody waits any more, or a limit has been reached; but each search reads something, so that one which goes on with what another has left
 * gets to an end. */
static bool is_over(query_search *s) {
    if (is_given_up(s)) return true;
    s->timed_out = !cnk_query_is_counting(s->now) && s->reads > 0 &&
                   (now_ns(s) >= s->deadline_ns || s->bytes >= SEARCH_READ_BYTES_MAX);
    return s->timed_out;
}

static void finish(query_search *s) {
    s->timed_out |= s->afar.timed_out;
    if (!is_given_up(s) && cnk_query_fetch_hits(s)) return;
    for (size_t i = 0; i < s->target_count; i++)
        if (!s->targets[i].error && s->targets[i].unconfirmed) s->targets[i].error = CHRONIK_ELEADERUNAVAILABLE;
    s->walked(s);
}

static void step(query_search *s) {
    const bool asks = s->lists < ASKED;
    if (s->bare.begun) {
        finish(s);
        return;
    }
    if (asks && !is_over(s)) {
        if (s->lists == ASK_BOUNDS)
            ask_bounds(s);
        else
            ask_times(s);
        return;
    }
    const bool done =
        asks || s->kind == SEARCH_TOPICS || is_over(s) || (s->page.wanted == 0 && cnk_query_has_enough(s));
    if (!done && s->scorer && !s->sample.settled && cnk_query_sample(s)) return;
    s->now = done ? NULL : choose(s);
    s->asked_index = false;
    if (!s->now) {
        finish(s);
        return;
    }
    if (s->now->at >= s->now->high) {
        const int64_t oldest_ms = s->page.kind.by_time && s->page.kind.descending && cnk_query_has_enough(s)
                                      ? s->page.hits[0]->record.timestamp
                                      : INT64_MIN;
        if (oldest_ms >= 0 && oldest_ms > s->now->settled_ms) {
            s->now->settled_ms = oldest_ms;
            part_for(&s->parts[0], s->now, oldest_ms);
            ask(s, 1, is_all_here(s->now), one_answered);
            return;
        }
        if (!s->now->look) {
            window_next(s->now);
        } else if (!cnk_query_window_named(s, s->now)) {
            return;
        } else if (is_read(s->now)) {
            s->again = true;
            return;
        }
    }
    fetch(s);
}

void cnk_query_scan(query_search *s) {
    s->parts = cnk_calloc(s->target_count + 1, sizeof *s->parts);
    s->bounds.parts = cnk_calloc(s->target_count + 1, sizeof *s->bounds.parts);
    s->open = cnk_calloc(s->target_count + 1, sizeof(search_target *));
    s->page.query = s->query;
    s->step = step;
    if (!s->error && s->page.wanted > 0 && (s->page.kind.scores || s->tracks_scores))
        s->error = cnk_scorer_new(s->query, &s->scorer);
    cnk_query_terms_make(s);
    if (!s->parts || !s->bounds.parts || !s->open) s->error = CHRONIK_ENOMEM;
    if (s->error || s->target_count == 0)
        s->walked(s);
    else
        cnk_query_go_on(s);
}
