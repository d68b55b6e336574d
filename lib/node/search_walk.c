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
 * Owner: shard 0's thread, but for `look`, which is a job's. */
#include "node/search.h"

enum {
    WINDOW_FIRST = 4096, /* offsets */
    FEW_BYTES = 128 << 10,
    WINDOW_MAX = 1 << 30,
    IDLE_READS_MAX = 20, /* that bring nothing, of FETCH_WAIT_MS each */
    FETCH_WAIT_MS = 100
};

enum { ASK_BOUNDS, ASK_ENDS, ASK_TIMES, ASKED };

static const chronik_loop *loop_of(const node_search *s) { return s->node->shards[0].loop; }
static cnk_shard *shard_of(const node_search *s) { return s->node->shards[0].broker; }
static uint64_t now_ns(const node_search *s) { return loop_of(s)->ops->now_ns(loop_of(s)->self); }

static void go_on(node_search *s);
static bool is_read(const search_target *t);
static void push(node_search *s, search_target *t);

/* ---- offsets ---------------------------------------------------------------------------------------------------------- */

static int64_t asked_of_all(const node_search *s) {
    return s->lists == ASK_BOUNDS ? CNK_OFFSET_BOUNDS
           : s->lists == ASK_ENDS ? CNK_OFFSET_LATEST
                                  : cnk_query_times_of(s->query).from_ms;
}

/* An index is one topic's, and no later one's of the same name. */
static cnk_route route_of(const search_target *t) {
    const cnk_text none = {NULL, 0};
    return (cnk_route){.topic = t->look ? none : t->topic, .topic_id = t->topic_id, .partition = t->partition};
}

static void part_for(cnk_list_offsets_part *part, const search_target *t, int64_t timestamp) {
    *part = (cnk_list_offsets_part){.route = route_of(t), .leader_epoch = -1, .timestamp = timestamp};
}

/* What a question has brought for a target. */
static void answered(node_search *s, search_target *t, const cnk_list_offsets_part *p) {
    if (t->error) return;
    t->error = p->error;
    if (p->error) return;
    if (s->lists == ASK_BOUNDS) {
        t->newest_ms = p->record_timestamp;
        if (t->start < p->start) t->start = p->start;
        if (t->end > p->offset) t->end = p->offset;
    } else if (s->lists == ASK_ENDS) {
        t->held = p->offset < t->end;
        if (t->held) t->end = p->offset;
        if (t->start > t->end) t->start = t->end;
        t->floor = t->start;
        t->low = t->at = t->high = t->end;
        t->step = WINDOW_FIRST;
        t->settled_ms = INT64_MIN;
    } else { /* nothing before the first record of that time, and nothing at all where there is none */
        const int64_t first = p->offset < 0 ? t->low : p->offset;
        if (first > t->floor) t->floor = first < t->low ? first : t->low;
    }
}

static void all_answered(cnk_list_offsets *op) {
    node_search *s = op->arg;
    for (size_t i = 0; i < s->target_count; i++) answered(s, &s->targets[i], &s->parts[i]);
    s->lists++;
    if (s->lists == ASK_TIMES && asked_of_all(s) <= 0) s->lists++;
    for (size_t i = 0; s->lists == ASKED && i < s->target_count; i++) {
        search_target *t = &s->targets[i];
        t->start = t->floor;
        if (is_read(t)) continue;
        if (s->terms) t->look = cnk_index_look_new(s->node, &t->topic_id, t->partition, t->low);
        push(s, t);
    }
    go_on(s);
}

static void one_answered(cnk_list_offsets *op) {
    node_search *s = op->arg;
    answered(s, s->now, &s->parts[0]);
    go_on(s);
}

static void ask(node_search *s, size_t count, void (*done)(cnk_list_offsets *op)) {
    s->list = (cnk_list_offsets){.context = &s->caller.context,
                                 .read_committed = true,
                                 .any_replica = true,
                                 .parts = s->parts,
                                 .part_count = count,
                                 .done = done,
                                 .arg = s};
    const int rc = cnk_broker_list_offsets(shard_of(s), &s->list);
    if (rc == CNK_PENDING) return;
    for (size_t i = 0; rc < 0 && i < count; i++) s->parts[i].error = rc;
    done(&s->list);
}

static void ask_all(node_search *s) {
    for (size_t i = 0; i < s->target_count; i++) part_for(&s->parts[i], &s->targets[i], asked_of_all(s));
    ask(s, s->target_count, all_answered);
}

/* ---- reading ---------------------------------------------------------------------------------------------------------- */

static void fetch_over(node_search *s) {
    if (s->fetched_open) cnk_broker_fetch_end(&s->fetch);
    s->fetched_open = false;
}

/* The next window, further back, once one has been read. */
static void window_next(search_target *t) {
    const int64_t step = t->step < WINDOW_MAX ? (int64_t)t->step : WINDOW_MAX;
    t->high = t->low;
    t->low = t->high - t->floor > step ? t->high - step : t->floor;
    t->at = t->low;
}

static void looked(chronik_job *job) {
    node_search *s = CNK_CONTAINER(job, node_search, job);
    search_target *t = s->now;
    const int64_t from = t->at;
    cnk_fetched_free(&s->fetched);
    fetch_over(s);
    s->reads++;
    if (s->next > t->at) {
        t->idle = 0;
        t->at = s->next < t->high ? s->next : t->high;
        /* As many offsets as fit into a read, by what these took. */
        const uint64_t bytes = s->part.bytes + 1, offsets = (uint64_t)(s->next - from);
        t->step = offsets * SEARCH_FETCH_BYTES / bytes + 1;
        if (t->step > WINDOW_MAX) t->step = WINDOW_MAX;
    } else if (++t->idle > IDLE_READS_MAX) {
        t->error = CHRONIK_ECORRUPTMESSAGE;
    }
    go_on(s);
}

/* True: there are records to look for; the scan stands at the next batch. */
static bool open_batch(node_search *s) {
    const search_target *t = s->now;
    const cnk_search_place place = {t->topic, t->partition};
    for (;;) {
        const int rc = cnk_fetched_batch(&s->fetched);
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

static int64_t look(chronik_job *job) {
    node_search *s = CNK_CONTAINER(job, node_search, job);
    const chronik_io *io = s->node->io;
    const uint64_t until = io->jobs_ops->now_ns(io->jobs) + SEARCH_STEP_NS;
    cnk_record record;
    while (!atomic_load(&s->stopped)) {
        if (!s->scanning && !open_batch(s)) break;
        int rc = cnk_scan_next(&s->scan, &record);
        if (rc == CNK_SCAN_FOUND) {
            s->found++;
            if (s->bars.wanted) cnk_bars_add(&s->bars, record.timestamp, s->begun_ms);
            const int counted = s->aggs ? cnk_aggs_add(s->aggs, &s->scan.place, &record) : 0;
            if (counted) {
                s->error = counted;
                break;
            }
            rc = cnk_page_offer(&s->page, s->now, &record) ? CHRONIK_ENOMEM : rc;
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
    s->next = cnk_fetched_next_offset(&s->fetched);
    return CHRONIK_JOB_DONE;
}

static void fetch_done(cnk_fetch *op) {
    node_search *s = op->arg;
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
        cnk_fetched_set(&s->fetched, p->slices, p->slice_count, t->at, INT64_MAX);
        cnk_fetched_set_aborted(&s->fetched, p->aborted, p->aborted_count);
        s->job = (chronik_job){.loop = loop_of(s), .step = look, .done = looked};
        s->node->io->jobs_ops->submit(s->node->io->jobs, CHRONIK_LANE_COMPUTE, &s->job);
        return;
    }
    fetch_over(s);
    go_on(s);
}

static void fetch(node_search *s) {
    search_target *t = s->now;
    s->fetched = (cnk_fetched){0};
    /* Of a few records that an index names, no more than these. */
    const bool few = t->look && (uint64_t)(t->high - t->at) < t->step / 16;
    s->part = (cnk_fetch_part){
        .route = route_of(t), .leader_epoch = -1, .offset = t->at, .bytes_max = few ? FEW_BYTES : SEARCH_FETCH_BYTES};
    s->fetch = (cnk_fetch){.context = &s->caller.context,
                           .read_committed = true,
                           .any_replica = true,
                           .max_wait_ms = FETCH_WAIT_MS,
                           .min_bytes = 1,
                           .bytes_max = SEARCH_FETCH_BYTES,
                           .parts = &s->part,
                           .part_count = 1,
                           .done = fetch_done,
                           .arg = s};
    const int rc = cnk_broker_fetch(shard_of(s), &s->fetch);
    s->fetched_open = rc >= 0;
    if (rc == CNK_PENDING) return;
    if (rc < 0) s->part.error = rc;
    fetch_done(&s->fetch);
}

/* ---- the index ---------------------------------------------------------------------------------------------------------- */

static int64_t ask_index(chronik_job *job) {
    node_search *s = CNK_CONTAINER(job, node_search, job);
    cnk_index_look_on(s->now->look, s->terms, s->now->floor);
    return CHRONIK_JOB_DONE;
}

static void index_asked(chronik_job *job) { go_on(CNK_CONTAINER(job, node_search, job)); }

/* The next window, further back, passing over what the index rules out. False: it has to be asked first. */
static bool window_named(node_search *s, search_target *t) {
    index_look *look = t->look;
    const int64_t step = t->step < WINDOW_MAX ? (int64_t)t->step : WINDOW_MAX;
    if (look->next == look->count && look->below > t->floor) {
        s->job = (chronik_job){.loop = loop_of(s), .step = ask_index, .done = index_asked};
        s->node->io->jobs_ops->submit(s->node->io->jobs, CHRONIK_LANE_READ, &s->job);
        return false;
    }
    t->low = t->high = t->at = t->floor;
    if (look->next == look->count || look->ranges[look->next].to <= t->floor) return true; /* nothing is left */
    cnk_offsets *range = &look->ranges[look->next];
    t->high = range->to;
    if (range->to - range->from > step) {
        t->low = range->to -= step;
    } else {
        t->low = range->from;
        look->next++;
    }
    if (t->low < t->floor) t->low = t->floor;
    t->at = t->low;
    return true;
}

/* ---- which comes next ------------------------------------------------------------------------------------------------- */

static bool is_read(const search_target *t) { return t->error || (t->at >= t->high && t->low <= t->floor); }

/* s->open is a heap: the one whose next records are the newest comes first. */
static void push(node_search *s, search_target *t) {
    size_t i = s->open_count++;
    for (; i > 0 && s->open[(i - 1) / 2]->newest_ms < t->newest_ms; i = (i - 1) / 2) s->open[i] = s->open[(i - 1) / 2];
    s->open[i] = t;
}

static search_target *pop(node_search *s) {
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
static search_target *choose(node_search *s) {
    if (s->now && !is_read(s->now)) {
        if (s->now->at < s->now->high) return s->now;
        push(s, s->now);
    }
    return s->open_count > 0 ? pop(s) : NULL;
}

/* The page cannot become better by older records, and as many have been counted as somebody wants to know of. */
static bool has_enough(const node_search *s) {
    return !s->aggs && !s->page.ascending && cnk_page_is_full(&s->page) &&
           (s->track < 0 || s->found >= (uint64_t)s->track);
}

/* Nobody waits any more, or a limit has been reached; but each search reads something, so that one which goes on with what another has left
 * gets to an end. */
static bool is_over(node_search *s) {
    if (!s->waiter || s->node->shards[0].draining) {
        atomic_store(&s->stopped, true);
        return true;
    }
    if (s->error) return true;
    s->timed_out = s->reads > 0 && (now_ns(s) >= s->deadline_ns || s->bytes >= SEARCH_READ_BYTES_MAX);
    return s->timed_out;
}

static void step(node_search *s) {
    const bool asks = s->lists < ASKED && !(s->lists == ASK_ENDS && s->kind == SEARCH_TOPICS);
    if (asks && !is_over(s)) {
        ask_all(s);
        return;
    }
    const bool done = asks || s->kind == SEARCH_TOPICS || is_over(s) || (s->page.wanted == 0 && has_enough(s));
    s->now = done ? NULL : choose(s);
    if (!s->now) {
        s->walked(s);
        return;
    }
    if (s->now->at >= s->now->high) {
        const int64_t oldest_ms = has_enough(s) ? s->page.hits[0]->record.timestamp : INT64_MIN;
        if (oldest_ms >= 0 && oldest_ms > s->now->settled_ms) {
            s->now->settled_ms = oldest_ms;
            part_for(&s->parts[0], s->now, oldest_ms);
            ask(s, 1, one_answered);
            return;
        }
        if (!s->now->look) {
            window_next(s->now);
        } else if (!window_named(s, s->now)) {
            return;
        } else if (is_read(s->now)) {
            s->again = true;
            return;
        }
    }
    fetch(s);
}

/* What is answered at once comes back here from inside, and there may be many of them. */
static void go_on(node_search *s) {
    s->again = true;
    if (s->going) return;
    s->going = true;
    while (s->again) {
        s->again = false;
        step(s);
    }
    s->going = false;
}

void cnk_search_walk(node_search *s) {
    s->parts = cnk_calloc(s->target_count + 1, sizeof *s->parts);
    s->open = cnk_calloc(s->target_count + 1, sizeof(search_target *));
    if (s->node->index && s->node->index->parts.count > 0 && s->kind != SEARCH_TOPICS)
        (void)cnk_terms_of(s->query, &s->terms); /* without memory for them all is scanned */
    if (!s->parts || !s->open) s->error = CHRONIK_ENOMEM;
    if (s->error || s->target_count == 0)
        s->walked(s);
    else
        go_on(s);
}
