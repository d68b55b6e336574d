/* Reads the records of hits that the index has put on the page by their places alone. It comes last, so only those are read that stay.
 *
 *     take them off the page ─► by partition and offset ─► groups that lie close together ─► fetch many groups at once ─► one job offers their
 *     records to the page
 *
 * A record that has been deleted meanwhile is missing from the page. Owner: shard 0's thread. The job has the page, the counts and the groups. */
#include "search/query/fetch_hits.h"

#include <stdlib.h>

#include "platform/base/mem.h"
#include "search/query/decoding.h"
#include "search/query/hits.h"
#include "search/query/jobs.h"

enum { GROUPS_MAX = 32 }; /* at a time */

typedef struct search_group {
    search_hit **next, **end; /* hits that are still bare */
    bool fetched;
    cnk_service_scan fetch;
} search_group;

static int by_place(const void *a, const void *b) {
    const search_hit *x = *(search_hit *const *)a, *y = *(search_hit *const *)b;
    if (x->target != y->target) return x->target < y->target ? -1 : 1;
    return (x->record.offset > y->record.offset) - (x->record.offset < y->record.offset);
}

static bool has_below(const search_group *g, int64_t offset) {
    return g->next < g->end && (*g->next)->record.offset < offset;
}

static void pass_below(search_group *g, int64_t offset) {
    while (has_below(g, offset)) g->next++;
}

/* ---- in the job --------------------------------------------------------------------------------------------------------- */

static int fill_from_batch(query_search *s, search_group *g) {
    const cnk_batch *b = &g->fetch.batches.batch;
    const int64_t end = b->base_offset + b->last_offset_delta + 1;
    cnk_records records;
    cnk_record r;
    int rc = 0;
    if (!has_below(g, end)) return 0;
    cnk_query_decoder_begin(s, (*g->next)->target, &s->decoding.decoder);
    if (!s->bare.again) s->bytes += b->len;
    if (cnk_records_open(b, SEARCH_OPENED_BYTES, &records)) {
        s->unread++;
        return 0;
    }
    while (!rc && has_below(g, end) && cnk_records_next(&records, &r) == 1) {
        pass_below(g, r.offset);
        if (!has_below(g, r.offset + 1)) continue;
        rc = cnk_decoder_find(&s->decoding.decoder, &r);
        if (rc) break;
        const search_hit *hit = *g->next++;
        rc = cnk_query_hits_offer(&s->page, hit->target, &r, &s->decoding.decoder, hit->rank, hit->score);
    }
    cnk_records_close(&records);
    return rc;
}

static int64_t fill(chronik_job *job) {
    query_search *s = CNK_CONTAINER(job, query_search, bare.job.job);
    search_bare *bare = &s->bare;
    const uint64_t until = cnk_query_now_ns(s) + SEARCH_STEP_NS;
    while (bare->filled < bare->group_count && !bare->job.error && !atomic_load(&s->stopped)) {
        search_group *g = &bare->groups[bare->filled];
        const int rc = bare->again                      ? 1
                       : g->fetched && g->next < g->end ? cnk_log_batch_reader_batch(&g->fetch.batches)
                                                        : 0;
        s->unread += rc < 0;
        bare->filled += rc == 0 || rc == CHRONIK_ENOMEM;
        if (rc == 1) cnk_query_job_fail(&bare->job, fill_from_batch(s, g), &s->decoding.decoder);
        bare->again = bare->job.waits != NULL;
        if (bare->again) break;
        if (cnk_query_now_ns(s) >= until) return 0;
    }
    return CHRONIK_JOB_DONE;
}

/* ---- rounds ------------------------------------------------------------------------------------------------------------- */

/* After a failed fetch, the partition's other hits are not tried either. */
static void fail(query_search *s, const search_target *t, int error) {
    s->targets[t - s->targets].error = error;
    while (s->bare.next < s->bare.count && s->bare.hits[s->bare.next]->target == t) s->bare.next++;
}

static void filled(search_job *job) {
    query_search *s = job->search;
    bool moved = false;
    for (search_group *g = s->bare.groups; g < s->bare.groups + s->bare.group_count; g++) {
        if (!g->fetched) continue;
        if (g->fetch.error) fail(s, g->end[-1]->target, g->fetch.error);
        pass_below(g, g->fetch.error ? INT64_MAX : g->fetch.next);
        if (moved) g->fetch.idle = 0; /* an earlier group may have taken its memory */
        moved |= g->fetch.next > g->fetch.offset;
        cnk_service_scan_end(&g->fetch);
        g->fetched = false;
    }
    cnk_query_go_on(s);
}

static void one_less(query_search *s) {
    if (--s->bare.missing == 0) cnk_query_job_submit(s, &s->bare.job, fill, filled);
}

static void fetched(cnk_service_scan *f) { one_less(f->arg); }

static bool is_near(const search_hit *a, const search_hit *b) {
    return a->target == b->target &&
           b->record.offset - a->record.offset <= (int64_t)a->target->step / SEARCH_NEAR_SHARE;
}

static void group_next(search_bare *bare, search_group *g) {
    g->next = &bare->hits[bare->next++];
    while (bare->next < bare->count && is_near(bare->hits[bare->next - 1], bare->hits[bare->next])) bare->next++;
    g->end = &bare->hits[bare->next];
}

static int begin(query_search *s) {
    search_bare *bare = &s->bare;
    const int rc = cnk_query_hits_take_bare(&s->page, &bare->hits, &bare->count);
    const size_t groups = bare->count < GROUPS_MAX ? bare->count : GROUPS_MAX;
    if (rc || groups == 0) return rc;
    qsort(bare->hits, bare->count, sizeof(search_hit *), by_place);
    bare->groups = cnk_calloc(groups, sizeof *bare->groups);
    if (bare->groups) bare->group_count = groups;
    return bare->groups ? 0 : CHRONIK_ENOMEM;
}

bool cnk_query_fetch_hits(query_search *s) {
    search_bare *bare = &s->bare;
    const uint64_t bytes_max = cnk_budget_scale(&s->rt->budget, CNK_BUDGET_REQUESTS, SEARCH_FETCH_BYTES);
    uint64_t bytes = 0;
    if (!bare->hits) s->error = begin(s);
    bare->missing = 1;
    bare->filled = 0;
    for (size_t i = 0; i < bare->group_count && bytes < bytes_max; i++) {
        search_group *g = &bare->groups[i];
        if (g->next == g->end && bare->next < bare->count) group_next(bare, g);
        if (g->next == g->end) continue;
        const cnk_offsets offsets = {(*g->next)->record.offset, g->end[-1]->record.offset + 1};
        g->fetched = true;
        bare->missing++;
        cnk_query_fetch_range(s, &g->fetch, (*g->next)->target, offsets, fetched);
        bytes += g->fetch.bytes;
    }
    if (bytes > 0) one_less(s);
    return bytes > 0;
}

void cnk_query_bare_free(search_bare *bare) {
    for (size_t i = 0; i < bare->count; i++) cnk_free(bare->hits[i]);
    cnk_free(bare->hits);
    cnk_free(bare->groups);
    *bare = (search_bare){0};
}
