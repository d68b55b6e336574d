/* What a search asks the index, and does with the answer: windows for the ranges that are to be scanned, and records that the index has judged.
 *
 * What the index has counted must not be counted again, by this search or by one that goes on with what is left. So the scan skips all between
 * the ranges of such an answer, and the search does not end at its deadline until they are read. They lie in one run.
 *
 * Owner: shard 0's thread, but for `ask_index` and what it calls, which are a job's. */
#include "query/index_scan.h"

#include "indexer/indexer.h"
#include "indexer/lookup.h"
#include "indexer/remote_read.h"
#include "query/hits.h"
#include "query/jobs.h"
#include "query/query.h"
#include "tier/tier.h"

enum { JUDGING_NS = 5 * SEARCH_STEP_NS }; /* each question reads the lists of its words again */

static bool is_by_score(const query_search *s) { return s->scorer && s->page.kind.by_score && s->page.kind.descending; }

void cnk_query_terms_make(query_search *s) {
    const bool hits = s->page.wanted > 0, newest = s->page.kind.by_time && s->page.kind.descending;
    const cnk_terms_use use = {.by_score = is_by_score(s),
                               .takes = !s->scorer,
                               .all = s->aggs || s->track > 0 || (hits && !newest),
                               .rows = s->aggs || s->bars.wanted || hits,
                               .aggs = s->aggs,
                               .order = hits ? s->page.order : NULL};
    if (s->service->indexer && s->service->indexer->parts.count > 0 && s->kind != SEARCH_TOPICS)
        (void)cnk_terms_of(s->query, &use, &s->terms); /* without memory for them all is scanned */
}

/* Splits keep the records that compaction removes. */
static int64_t exact_from(const query_search *s, const search_target *t) {
    const cnk_meta_topic *topic = cnk_meta_topic_by_id(cnk_shard_image(s->rt->shards[0].broker), &t->topic_id);
    if (INDEX_BUG(COUNTS_GONE)) return 0;
    if (!topic || topic->settings.compact || t->partition >= topic->partition_count) return INT64_MAX;
    return s->rt->tier ? cnk_tier_dirt_of(s->rt->tier, topic->partitions[t->partition].stream, 0).clean_to : 0;
}

void cnk_query_look_begin(query_search *s, search_target *t) {
    t->look = s->terms ? cnk_indexer_lookup_new(s->service->indexer, &t->topic_id, t->partition, t->low) : NULL;
    if (t->look) t->look->exact_from = exact_from(s, t);
}

/* ---- in a job --------------------------------------------------------------------------------------------------------- */

static uint64_t job_now_ns(const query_search *s) { return s->rt->io->jobs_ops->now_ns(s->rt->io->jobs); }

static void on_row(void *arg, const cnk_record *bare, const cnk_values *known) {
    query_search *s = arg;
    if (bare->timestamp < s->now->newest_ms) s->now->newest_ms = bare->timestamp;
    if (!s->error) s->error = cnk_query_take_match(s, bare, known);
}

static void on_count(void *arg, uint64_t records) {
    query_search *s = arg;
    s->found += records;
    s->judged += records;
}

static bool goes_on(void *arg) {
    query_search *s = arg;
    const bool may_end = s->page.wanted == 0 || (s->page.kind.by_time && s->page.kind.descending);
    return !s->error && !atomic_load(&s->stopped) && !(may_end && cnk_query_has_enough(s)) &&
           job_now_ns(s) < s->asked_ns + JUDGING_NS;
}

static cnk_bar bar_of(const query_search *s, int64_t below) {
    return is_by_score(s) && cnk_query_has_enough(s) ? cnk_query_hits_bar(&s->page, s->now, below)
                                                     : (cnk_bar){0, false};
}

static int64_t ask_index(chronik_job *job) {
    query_search *s = CNK_CONTAINER(job, query_search, job);
    index_look *look = s->now->look;
    const cnk_split_taker taker = {{s->now->topic, s->now->partition}, on_row, on_count, goes_on, s};
    const cnk_split_question question = {.terms = s->terms,
                                         .within = {s->now->floor, look->below},
                                         .scorer = is_by_score(s) ? s->scorer : NULL,
                                         .bar = bar_of(s, look->below),
                                         .taker = &taker};
    s->asked_ns = job_now_ns(s);
    cnk_indexer_lookup_on(look, question, s->far);
    return CHRONIK_JOB_DONE;
}

/* ---- windows ---------------------------------------------------------------------------------------------------------- */

static void index_asked(chronik_job *job) {
    query_search *s = CNK_CONTAINER(job, query_search, job);
    search_target *t = s->now;
    if (t->look->count == 0) t->low = t->at = t->high = t->look->below; /* a search that ends here has come so far */
    s->reads += t->look->count == 0;
    cnk_query_go_on(s);
}

static void store_asked(void *arg) { cnk_query_go_on(arg); }

/* For the target at hand, and for those that come soon. False: no memory; the split is scanned. */
static bool ask_store(query_search *s) {
    if (!s->far) s->far = cnk_indexer_remote_new(s->service->indexer, s->terms, &s->stopped);
    if (!s->far) return false;
    cnk_indexer_remote_begin(s->far);
    bool room = cnk_indexer_remote_add(s->far, s->now->look, s->now->floor);
    for (size_t i = 0; room && i < s->open_count; i++)
        if (s->open[i]->look) room = cnk_indexer_remote_add(s->far, s->open[i]->look, s->open[i]->floor);
    return cnk_indexer_remote_fetch(s->far, store_asked, s);
}

static bool may_place(const query_search *s, const cnk_split_range *range) {
    return cnk_bar_passes(bar_of(s, range->to), range->best);
}

/* The window of the next range, as far as it is not read yet, and of those close behind it. */
static void window_of_ranges(const query_search *s, search_target *t) {
    index_look *look = t->look;
    const cnk_split_range *range = &look->ranges[look->next];
    const int64_t step = cnk_query_window_take(t), near = (int64_t)t->step / SEARCH_NEAR_SHARE;
    t->high = range->to < t->low ? range->to : t->low;
    if (t->high - range->from > step) {
        t->low = t->high - step;
        return;
    }
    t->low = range->from;
    for (size_t i = ++look->next; i < look->count; i++) {
        range = &look->ranges[i];
        if (t->low - range->to > near || t->high - range->from > step) return;
        if (!may_place(s, range)) continue;
        t->low = range->from;
        look->next = i + 1;
    }
}

bool cnk_query_window_named(query_search *s, search_target *t) {
    index_look *look = t->look;
    s->skipped |= is_by_score(s) && cnk_query_has_enough(s);
    while (look->next < look->count && !may_place(s, &look->ranges[look->next])) look->next++;
    if (look->next == look->count && look->below > t->floor) {
        s->asked_index = true;
        if (cnk_indexer_lookup_waits(look, s->far) && ask_store(s)) return false;
        s->job = (chronik_job){.loop = s->rt->shards[0].loop, .step = ask_index, .done = index_asked};
        s->rt->io->jobs_ops->submit(s->rt->io->jobs, CHRONIK_LANE_READ, &s->job);
        return false;
    }
    if (look->next == look->count || look->ranges[look->next].to <= t->floor ||
        t->low <= t->floor) { /* nothing is left */
        t->low = t->high = t->at = t->floor;
        return true;
    }
    window_of_ranges(s, t);
    if (t->low < t->floor) t->low = t->floor;
    t->at = t->low;
    return true;
}

bool cnk_query_is_counting(search_target *t) {
    index_look *look = t ? t->look : NULL;
    if (!look || !look->counted || t->error || INDEX_BUG(ENDS_COUNTING)) return false;
    if (t->at < t->high || (look->next < look->count && t->low > t->floor)) return true;
    t->low = t->at = t->high = look->below > t->floor ? look->below : t->floor;
    look->counted = false;
    return false;
}
