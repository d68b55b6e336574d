/* The phases of a search on one node:
 *
 *     the partitions' bounds ─► their first offsets in the query's time ─► live documents ─► a sample for scores ─► tasks ─► the records of bare hits
 *
 * Records are read as a consumer reads them, up to the last stable offset. Owner: shard 0's thread. */
#include "search/query/scan.h"

#include "platform/base/mem.h"
#include "search/indexer/lookup.h"
#include "search/query/collect.h"
#include "search/query/decoding.h"
#include "search/query/fetch_hits.h"
#include "search/query/jobs.h"
#include "search/query/live.h"
#include "search/query/partitioners.h"
#include "search/query/reserve.h"
#include "search/query/sample.h"
#include "search/query/schedule.h"
#include "search/match/text.h"
#include "storage/tier/tier.h"
#include "broker/service/stale_copy.h"

enum {
    STEP_FIRST_BYTES = 1024, /* of a record, until a read has told */
    WINDOW_FIRST = 128       /* offsets, where the newest records may be enough */
};

enum { ASK_BOUNDS, ASK_TIMES_HERE, ASK_TIMES_AT_LEADERS, ASKED };

static void phase_begin(query_search *s, void (*step)(query_search *s)) {
    s->step = step;
    cnk_query_go_on(s);
}

/* ---- the last phases ---------------------------------------------------------------------------------------------------- */

static void finish(query_search *s) {
    cnk_query_reserve_work(s, 0);
    if (!cnk_query_check_given_up(s) && cnk_query_fetch_hits(s)) return;
    cnk_query_bare_free(&s->bare);
    for (size_t i = 0; i < s->target_count; i++) {
        search_target *t = &s->targets[i];
        if (!t->error && t->unconfirmed) t->error = CHRONIK_ELEADERUNAVAILABLE;
        if (!t->error && t->lacks_schemas && !s->by_key) t->error = SEARCH_ENOSCHEMAS;
        if (!t->error && t->lacks_fields) t->error = SEARCH_ENOFIELDS;
    }
    s->walked(s);
}

static void run_tasks(query_search *s) {
    if (!cnk_query_schedule_step(s)) phase_begin(s, finish);
}

static void take_sample(query_search *s) {
    if (s->scorer && !s->sample.settled && s->open_count > 0 && !cnk_query_check_given_up(s) && cnk_query_sample(s))
        return;
    cnk_query_schedule_begin(s);
    phase_begin(s, run_tasks);
}

static void find_live(query_search *s) {
    if (cnk_query_live_find(s)) return;
    if (s->service->indexer) s->service->indexer->cache.lent_bytes = s->service->keys.bytes;
    phase_begin(s, take_sample);
}

/* ---- the index ---------------------------------------------------------------------------------------------------------- */

static void terms_make(query_search *s) {
    const bool hits = s->page.wanted > 0;
    const cnk_terms_use use = {.by_score = cnk_query_is_by_score(s),
                               .takes = !s->scorer || cnk_query_is_by_score(s),
                               .all = s->aggs || s->track > 0 || (hits && !cnk_query_is_newest_first(s)),
                               .rows = s->aggs || s->bars.wanted || hits,
                               .aggs = s->aggs,
                               .order = hits ? s->page.order : NULL};
    if (s->by_key && s->decoding.session.decode && !cnk_text_is_plain(s->request.key))
        return; /* splits may have it decoded */
    if (s->service->indexer && s->service->indexer->parts.count > 0 && s->kind != SEARCH_TOPICS)
        (void)cnk_terms_of(s->query, &use, &s->terms); /* without memory for them all is scanned */
}

/* Splits keep the records that compaction removes. They choose hits by time, so they cannot tell the last record of a key. */
static int64_t exact_from(const query_search *s, const search_target *t) {
    const cnk_meta_topic *topic = cnk_meta_topic_by_id(cnk_shard_image(s->rt->shards[0].broker), &t->topic_id);
    if (t->has_documents) return 0; /* live.c tells where documents have gone */
    if (!topic || topic->settings.compact || s->by_key || t->partition >= topic->partition_count) return INT64_MAX;
    return s->rt->tier ? cnk_tier_compaction_reach(s->rt->tier, topic->partitions[t->partition].stream) : 0;
}

static void target_begin(query_search *s, search_target *t) {
    t->begun = true;
    t->start = t->floor;
    if (t->error || t->low <= t->floor || s->kind == SEARCH_TOPICS) return;
    const index_key key = {t->topic_id, t->partition};
    if (s->service->indexer)
        s->unindexed += cnk_indexer_unindexed(s->service->indexer, &key, (cnk_offsets){t->floor, t->low});
    if (s->terms) t->look = cnk_indexer_look_new(s->service->indexer, &t->topic_id, t->partition, exact_from(s, t));
    cnk_query_schedule_add(s, t);
}

/* ---- offsets ------------------------------------------------------------------------------------------------------------ */

/* Whether the question at hand, which is asked of all targets, is for this one. */
static bool is_asked(const query_search *s, const search_target *t) {
    if (t->afar || t->begun || t->error) return false;
    return s->lists == ASK_BOUNDS || (t->start < t->end && cnk_query_is_all_here(t) == (s->lists == ASK_TIMES_HERE));
}

static void take_bound(const query_search *s, search_target *t, const cnk_service_bound *b) {
    t->error = b->error;
    if (b->error) return;
    const int64_t end = s->kind == SEARCH_TOPICS && b->high_watermark > b->end ? b->high_watermark : b->end;
    t->unconfirmed = b->unconfirmed;
    t->local_end = b->local_end;
    t->log_start = b->start;
    t->log_end = b->end;
    t->newest_ms = b->newest_ms;
    t->stale = b->behind_ms >= CNK_SERVICE_STALE_MS;
    t->held = end < t->end && end < b->high_watermark;
    if (t->start < b->start) t->start = b->start;
    if (t->end > end) t->end = end;
    if (t->start > t->end) t->start = t->end;
    t->floor = t->start;
    t->low = t->at = t->high = t->end;
    t->step = s->service->fetch_bytes / STEP_FIRST_BYTES;
    t->window = s->page.kind.by_time && !s->aggs && s->track <= 0 ? WINDOW_FIRST + s->page.wanted : t->step;
    t->settled_ms = INT64_MIN;
}

static void all_answered(query_search *s) {
    s->lists = s->kind != SEARCH_TOPICS && cnk_query_times_of(s->query).from_ms > 0 ? s->lists + 1 : ASKED;
    for (size_t i = 0; s->lists == ASKED && i < s->target_count; i++)
        if (!s->targets[i].afar && !s->targets[i].begun) target_begin(s, &s->targets[i]);
    cnk_query_go_on(s);
}

static void bounds_answered(cnk_service_bounds *op) {
    query_search *s = CNK_CONTAINER(op, query_search, bounds);
    for (size_t i = 0, part = 0; i < s->target_count; i++)
        if (is_asked(s, &s->targets[i])) take_bound(s, &s->targets[i], &op->parts[part++]);
    all_answered(s);
}

static void times_answered(cnk_list_offsets *op) {
    query_search *s = CNK_CONTAINER(op, query_search, times.op);
    const cnk_list_offsets_part *part = s->parts;
    for (search_target *t = s->targets; t < s->targets + s->target_count; t++) {
        if (!is_asked(s, t)) continue;
        t->error = part->error;
        if (!t->error) cnk_query_floor_raise(t, part->offset);
        part++;
    }
    all_answered(s);
}

static void ask_bounds(query_search *s) {
    cnk_service_bounds *op = &s->bounds;
    op->context = &s->caller.context;
    op->done = bounds_answered;
    op->patient = cnk_shard_is_query_node(s->rt->shards[0].broker);
    op->part_count = 0;
    for (size_t i = 0; i < s->target_count; i++)
        if (is_asked(s, &s->targets[i])) op->parts[op->part_count++].route = cnk_query_route(&s->targets[i]);
    cnk_service_bounds_find(s->rt->shards[0].broker, op);
}

static void ask_times(query_search *s) {
    const int64_t from_ms = cnk_query_times_of(s->query).from_ms;
    size_t count = 0;
    for (size_t i = 0; i < s->target_count; i++)
        if (is_asked(s, &s->targets[i])) s->parts[count++] = cnk_query_time_part(&s->targets[i], from_ms);
    cnk_query_times_ask(s, &s->times, s->parts, count, s->lists == ASK_TIMES_HERE, times_answered);
}

static void ask_offsets(query_search *s) {
    if (cnk_query_check_given_up(s) || s->target_count == 0)
        phase_begin(s, finish);
    else if (s->lists == ASK_BOUNDS)
        ask_bounds(s);
    else if (s->lists < ASKED)
        ask_times(s);
    else
        phase_begin(s, find_live);
}

/* A request for a key finds its newest record by itself. */
static void mark_documents(query_search *s) {
    const cnk_meta_image *image = cnk_shard_image(s->rt->shards[0].broker);
    const bool by_place = (s->kind == SEARCH_DOCUMENT || s->kind == SEARCH_VALUE) && !s->by_key;
    for (size_t i = 0; (s->kind == SEARCH_HITS || s->kind == SEARCH_COUNT || by_place) && i < s->target_count; i++) {
        const cnk_meta_topic *topic = cnk_meta_topic_by_id(image, &s->targets[i].topic_id);
        s->targets[i].has_documents = topic && topic->settings.compact;
        s->targets[i].needs_values = true;
        if (s->targets[i].has_documents) cnk_query_partitioners_begin(&s->targets[i], topic);
    }
}

static void prepare(query_search *s) {
    if (s->form.documents) mark_documents(s);
    s->parts = cnk_calloc(s->target_count + 1, sizeof *s->parts);
    s->bounds.parts = cnk_calloc(s->target_count + 1, sizeof *s->bounds.parts);
    s->open = cnk_calloc(s->target_count + 1, sizeof(search_target *));
    s->page.query = s->query;
    if (!s->error && s->page.wanted > 0 && (s->page.kind.scores || s->tracks_scores))
        s->error = cnk_scorer_new(s->query, &s->scorer);
    if (!s->error) s->error = cnk_query_decoding_begin(s);
    terms_make(s);
    if (!s->parts || !s->bounds.parts || !s->open) s->error = CHRONIK_ENOMEM;
}

void cnk_query_scan(query_search *s) {
    if (!s->step) prepare(s);
    s->lists = ASK_BOUNDS;
    phase_begin(s, ask_offsets);
}
