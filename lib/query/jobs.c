/* What all phases of a search's walk do: go on, fetch, hand records to a job, and take a match. Owner: shard 0's thread, or the search's job. */
#include "query/jobs.h"

#include "log/batch_reader.h"
#include "query/histogram.h"
#include "query/hits.h"
#include "query/query.h"

enum { FEW_BYTES = 48 << 10, FETCH_WAIT_MS = 100 };

/* What is answered at once comes back here from inside, and there may be many of them. */
void cnk_query_go_on(query_search *s) {
    s->again = true;
    if (s->going) return;
    s->going = true;
    while (s->again) {
        s->again = false;
        s->step(s);
    }
    s->going = false;
}

const cnk_context *cnk_query_context(query_search *s) {
    const chronik_loop *loop = s->rt->shards[0].loop;
    s->caller.context.deadline_ns = loop->ops->now_ns(loop->self) + SEARCH_TIMEOUT_MS * UINT64_C(1000000);
    return &s->caller.context;
}

void cnk_query_fetch(query_search *s, const search_target *t, int64_t offset, uint32_t bytes,
                     void (*done)(cnk_fetch *op)) {
    s->fetched = (cnk_log_batch_reader){0};
    s->part = (cnk_fetch_part){.route = cnk_query_route(t), .leader_epoch = -1, .offset = offset, .bytes_max = bytes};
    s->fetch = (cnk_fetch){.context = cnk_query_context(s),
                           .read_committed = true,
                           .any_replica = offset < t->local_end,
                           .max_wait_ms = FETCH_WAIT_MS,
                           .min_bytes = 1,
                           .bytes_max = SEARCH_FETCH_BYTES,
                           .parts = &s->part,
                           .part_count = 1,
                           .done = done,
                           .arg = s};
    const int rc = cnk_broker_fetch(s->rt->shards[0].broker, &s->fetch);
    s->fetched_open = rc >= 0;
    if (rc == CNK_PENDING) return;
    if (rc < 0) s->part.error = rc;
    done(&s->fetch);
}

void cnk_query_hand_over(query_search *s, int64_t offset, int64_t (*step)(chronik_job *job),
                         void (*done)(chronik_job *job)) {
    cnk_log_batch_reader_set(&s->fetched, s->part.slices, s->part.slice_count, offset, INT64_MAX);
    cnk_log_batch_reader_set_aborted(&s->fetched, s->part.aborted, s->part.aborted_count);
    s->job = (chronik_job){.loop = s->rt->shards[0].loop, .step = step, .done = done};
    s->rt->io->jobs_ops->submit(s->rt->io->jobs, CHRONIK_LANE_COMPUTE, &s->job);
}

void cnk_query_fetch_end(query_search *s) {
    if (s->fetched_open) cnk_broker_fetch_end(&s->fetch);
    s->fetched_open = false;
}

/* Of a few offsets, not much more than these is read. */
uint32_t cnk_query_bytes_for(const search_target *t, int64_t offsets) {
    if ((uint64_t)offsets >= t->step) return SEARCH_FETCH_BYTES;
    const uint64_t bytes = (uint64_t)offsets * SEARCH_FETCH_BYTES / t->step * 9 / 8 + FEW_BYTES;
    return bytes < SEARCH_FETCH_BYTES ? (uint32_t)bytes : SEARCH_FETCH_BYTES;
}

int64_t cnk_query_window_take(search_target *t) {
    const uint64_t offsets = t->window < t->step ? t->window : t->step;
    if (t->window < SEARCH_WINDOW_MAX) t->window *= 8;
    return (int64_t)offsets;
}

bool cnk_query_has_enough(const query_search *s) {
    return !s->aggs && cnk_query_hits_is_full(&s->page) && (s->track < 0 || s->found >= (uint64_t)s->track);
}

int cnk_query_take_match(query_search *s, const cnk_record *record, const cnk_values *known) {
    const cnk_search_place place = {s->now->topic, s->now->partition};
    cnk_text rank = {NULL, 0};
    float score = 0;
    if (s->bars.wanted) cnk_query_histogram_add(&s->bars, record->timestamp, s->begun_ms);
    int rc = s->aggs ? cnk_aggs_add(s->aggs, &place, record, known) : 0;
    if (rc || s->page.wanted == 0) return rc;
    if (s->scorer) rc = cnk_scorer_score(s->scorer, &s->matcher, record, &score);
    if (!rc && s->page.order) rc = cnk_order_rank(s->page.order, &s->matcher, &place, record, known, score, &rank);
    if (rc) return rc;
    if (!known) return cnk_query_hits_offer(&s->page, s->now, record, rank, score);
    return cnk_query_hits_offer_hit(&s->page,
                                    &(search_hit){.target = s->now, .bare = true, .rank = rank, .record = *record});
}
