/* A collector has a page, counts, aggregations and a scorer of its own, so tasks share nothing that changes.
 *
 * Before each job it gets a copy of the last hit on the search's page: the bar. A hit behind the bar can never reach that page.
 * Owner: its task's job, or shard 0's thread between jobs. A job reads only the request from the search, and `stopped`. */
#include "search/query/collect.h"

#include "search/query/histogram.h"
#include "search/query/hits.h"
#include "search/query/jobs.h"
#include "search/query/live.h"

/* ---- between jobs ------------------------------------------------------------------------------------------------------- */

static void counts_clear(search_collector *c) { c->counts = (search_counts){.oldest_ms = INT64_MAX}; }

void cnk_query_collector_clear(search_collector *c) {
    counts_clear(c);
    cnk_query_hits_clear(&c->page);
    cnk_aggs_free(c->aggs);
    c->aggs = NULL;
}

int cnk_query_collector_prepare(search_collector *c, const query_search *s, const search_target *t) {
    c->search = s;
    c->target = t;
    c->found_before = s->found;
    c->page.last_one = s->by_key;
    int rc = cnk_query_hits_follow(&c->page, &s->page);
    if (!rc && s->scorer && !c->scorer) rc = cnk_scorer_fork(s->scorer, &c->scorer);
    if (!rc && s->aggs && !c->aggs) rc = cnk_aggs_fork(s->aggs, &c->aggs);
    return rc;
}

int cnk_query_collector_join(search_collector *c, query_search *s) {
    s->found += c->counts.found;
    s->judged += c->counts.judged;
    s->unread += c->counts.unread;
    s->unreadable += c->counts.unreadable;
    cnk_query_histogram_join(&s->bars, &c->counts.bars);
    counts_clear(c);
    if (c->page.count > 0) cnk_query_hits_admit_tie(s, c->page.hits[0]);
    return cnk_query_hits_join(&s->page, &c->page);
}

void cnk_query_collector_free(search_collector *c) {
    cnk_query_hits_free(&c->page);
    cnk_aggs_free(c->aggs);
    cnk_scorer_free(c->scorer);
    cnk_matcher_free(&c->matcher);
    cnk_decoder_free(&c->decoder);
}

/* ---- the bar ------------------------------------------------------------------------------------------------------------ */

static bool is_enough(const query_search *s, const search_page *page, uint64_t found) {
    return !s->aggs && (page->wanted == 0 || cnk_query_hits_last(page)) &&
           (s->track < 0 || found >= (uint64_t)s->track);
}

bool cnk_query_has_enough(const query_search *s) { return is_enough(s, &s->page, s->found); }

bool cnk_query_collector_has_enough(const search_collector *c) {
    return is_enough(c->search, &c->page, c->found_before + c->counts.found);
}

cnk_bar cnk_query_collector_bar(const search_collector *c, int64_t below) {
    const bool has_bar = cnk_query_is_by_score(c->search) && cnk_query_collector_has_enough(c);
    return has_bar ? cnk_query_hits_bar(&c->page, c->target, below) : (cnk_bar){0};
}

/* ---- matches ------------------------------------------------------------------------------------------------------------ */

static cnk_search_place place_of(const search_collector *c) {
    return (cnk_search_place){c->target->topic, c->target->partition};
}

/* `known` NULL: the record is whole; else it is bare. The order looks at `decoded`. */
static int offer(search_collector *c, const cnk_record *record, const cnk_record *decoded, const cnk_values *known,
                 float score) {
    const cnk_search_place place = place_of(c);
    search_hit hit = {.target = c->target, .bare = true, .score = score, .record = *record};
    const int rc =
        c->page.order ? cnk_order_rank(c->page.order, &c->matcher, &place, decoded, known, score, &hit.rank) : 0;
    if (rc) return rc;
    return known ? cnk_query_hits_offer_hit(&c->page, &hit)
                 : cnk_query_hits_offer(&c->page, c->target, record, &c->decoder, hit.rank, score);
}

void cnk_query_collect(search_collector *c, const cnk_record *record) {
    const cnk_search_place place = place_of(c);
    float score = 0;
    if (!cnk_query_is_live(c->target, record)) return;
    c->counts.found++;
    if (c->search->bars.wanted)
        cnk_query_histogram_add(&c->counts.bars, record->timestamp, record->timestamp, 1, c->search->begun_ms);
    const cnk_record *decoded = c->search->decoding.for_matches ? cnk_decoder_read(&c->decoder, record) : record;
    c->error = !decoded ? CHRONIK_ENOMEM : c->aggs ? cnk_aggs_add(c->aggs, &place, decoded, NULL) : 0;
    if (c->error || c->page.wanted == 0) return;
    if (c->scorer) c->error = cnk_scorer_score(c->scorer, &c->matcher, decoded, &score);
    if (!c->error) c->error = offer(c, record, decoded, NULL, score);
}

/* ---- the index's matches ------------------------------------------------------------------------------------------------ */

static int on_hit(void *arg, const cnk_record *bare, const cnk_values *known) {
    search_collector *c = arg;
    if (bare->timestamp < c->counts.oldest_ms) c->counts.oldest_ms = bare->timestamp;
    return offer(c, bare, bare, known, 0);
}

static int on_scored(void *arg, int64_t offset, float score) {
    search_collector *c = arg;
    const cnk_record bare = {.offset = offset, .key_len = -1, .value_len = -1};
    return c->page.wanted > 0 ? offer(c, &bare, &bare, &(cnk_values){0}, score) : 0;
}

static bool on_times(void *arg, int64_t from_ms, int64_t to_ms, uint64_t records) {
    search_collector *c = arg;
    return cnk_query_histogram_add(&c->counts.bars, from_ms, to_ms, records, c->search->begun_ms);
}

static bool last_hit(void *arg, cnk_text *ret_rank, int64_t *ret_timestamp) {
    const search_hit *last = cnk_query_hits_last(&((const search_collector *)arg)->page);
    if (!last) return false;
    *ret_rank = last->rank;
    *ret_timestamp = last->record.timestamp;
    return true;
}

static bool loses_ties(void *arg, int64_t offset) {
    const search_collector *c = arg;
    const bool oldest_first = c->page.kind.by_time && !c->page.kind.descending;
    return !oldest_first && cnk_query_hits_last(&c->page) && cnk_query_hits_bar(&c->page, c->target, offset + 1).above;
}

static cnk_bar bar_below(void *arg, int64_t below) {
    const search_collector *c = arg;
    cnk_bar bar = cnk_query_hits_last(&c->page) ? cnk_query_hits_bar(&c->page, c->target, below) : (cnk_bar){0};
    bar.counts = !cnk_query_collector_has_enough(c);
    return bar;
}

static void on_count(void *arg, uint64_t records) {
    search_collector *c = arg;
    c->counts.found += records;
    c->counts.judged += records;
}

static bool goes_on(void *arg) {
    const search_collector *c = arg;
    const bool may_end = c->page.wanted == 0 || (cnk_query_is_newest_first(c->search) && c->page.count > 0);
    return !c->error && !atomic_load(&c->search->stopped) && !(may_end && cnk_query_collector_has_enough(c)) &&
           cnk_query_now_ns(c->search) < c->until_ns;
}

static bool doubts(void *arg, cnk_offsets offsets) {
    return cnk_query_live_doubts(((const search_collector *)arg)->target, offsets);
}

static int64_t replaced_before(void *arg, int64_t offset) {
    return cnk_query_replaced_before(((const search_collector *)arg)->target, offset);
}

cnk_split_taker cnk_query_collector_taker(search_collector *c) {
    const bool hits = c->page.wanted > 0 && !c->scorer;
    c->until_ns = cnk_query_now_ns(c->search) + c->search->service->step_ns;
    c->columns = (column_collector){.aggs = c->aggs,
                                    .hit = hits ? on_hit : NULL,
                                    .order = hits ? c->page.order : NULL,
                                    .oldest_first = !c->page.kind.descending,
                                    .last_hit = last_hit,
                                    .loses_ties = loses_ties,
                                    .times = c->search->bars.wanted ? on_times : NULL,
                                    .arg = c};
    return (cnk_split_taker){.place = place_of(c),
                             .collector = hits || c->aggs || c->columns.times ? &c->columns : NULL,
                             .count = on_count,
                             .goes_on = goes_on,
                             .bar = bar_below,
                             .scored = on_scored,
                             .doubts = c->target->has_documents ? doubts : NULL,
                             .replaced_before = c->target->has_documents ? replaced_before : NULL,
                             .skips_tombstones = c->target->needs_values,
                             .arg = c};
}
