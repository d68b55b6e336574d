/* Reads the records of hits that the index has put on the page by their places alone. It comes last, so only those are read that stay.
 *
 *     take them off the page ─► by partition and offset ─► fetch those that lie close together ─► a job offers their records to the page
 *
 * A record that has been deleted meanwhile is missing from the page. Owner: shard 0's thread, but for `fill`, which is a job's. */
#include "query/fetch_hits.h"

#include <stdlib.h>

#include "base/mem.h"
#include "log/batch_reader.h"
#include "query/hits.h"
#include "query/jobs.h"
#include "query/query.h"

static int by_place(const void *a, const void *b) {
    const search_hit *x = *(search_hit *const *)a, *y = *(search_hit *const *)b;
    if (x->target != y->target) return x->target < y->target ? -1 : 1;
    return (x->record.offset > y->record.offset) - (x->record.offset < y->record.offset);
}

static search_target *target_of(const query_search *s) {
    return &s->targets[s->bare.hits[s->bare.next]->target - s->targets];
}

/* The next hit, if it is of the partition that is read and lies below the offset. */
static const search_hit *next_below(const query_search *s, int64_t offset) {
    const search_hit *hit = s->bare.next < s->bare.count ? s->bare.hits[s->bare.next] : NULL;
    return hit && hit->target == s->now && hit->record.offset < offset ? hit : NULL;
}

static void pass_below(query_search *s, int64_t offset) {
    while (next_below(s, offset)) s->bare.next++;
}

static void fill_from_batch(query_search *s) {
    const cnk_batch *b = &s->fetched.batch;
    const int64_t end = b->base_offset + b->last_offset_delta + 1;
    cnk_records records;
    cnk_record r;
    if (!next_below(s, end)) return;
    s->bytes += b->len;
    if (cnk_records_open(b, SEARCH_OPENED_BYTES, &records)) {
        s->unread++;
        return;
    }
    while (!s->error && next_below(s, end) && cnk_records_next(&records, &r) == 1) {
        pass_below(s, r.offset);
        const search_hit *hit = next_below(s, r.offset + 1);
        if (!hit) continue;
        s->error = cnk_query_hits_offer(&s->page, s->now, &r, hit->rank, 0);
        s->bare.next++;
    }
    cnk_records_close(&records);
}

static int64_t fill(chronik_job *job) {
    query_search *s = CNK_CONTAINER(job, query_search, job);
    const chronik_io *io = s->rt->io;
    const uint64_t until = io->jobs_ops->now_ns(io->jobs) + SEARCH_STEP_NS;
    for (int rc; !s->error && !atomic_load(&s->stopped) && (rc = cnk_log_batch_reader_batch(&s->fetched)) != 0;) {
        s->unread += rc < 0;
        if (rc == CHRONIK_ENOMEM) break;
        if (rc == 1) fill_from_batch(s);
        if (io->jobs_ops->now_ns(io->jobs) >= until) return 0;
    }
    s->next = cnk_log_batch_reader_next_offset(&s->fetched);
    return CHRONIK_JOB_DONE;
}

static void filled(chronik_job *job) {
    query_search *s = CNK_CONTAINER(job, query_search, job);
    s->now->idle = s->next > s->part.offset ? 0 : s->now->idle + 1;
    if (s->now->idle > SEARCH_IDLE_READS_MAX) s->now->error = cnk_query_idle_error(s);
    pass_below(s, s->now->error ? INT64_MAX : s->next);
    cnk_log_batch_reader_free(&s->fetched);
    cnk_query_fetch_end(s);
    cnk_query_go_on(s);
}

static void fetched(cnk_fetch *op) {
    query_search *s = op->arg;
    if (!s->part.error) {
        cnk_query_hand_over(s, s->part.offset, fill, filled);
        return;
    }
    const bool deleted = s->part.error == CHRONIK_EOFFSETRANGE && s->part.log_start_offset > s->part.offset;
    if (!deleted) s->now->error = s->part.error;
    pass_below(s, deleted ? s->part.log_start_offset : INT64_MAX);
    cnk_query_fetch_end(s);
    cnk_query_go_on(s);
}

bool cnk_query_fetch_hits(query_search *s) {
    search_bare *bare = &s->bare;
    if (!bare->begun) {
        bare->begun = true;
        s->error = cnk_query_hits_take_bare(&s->page, &bare->hits, &bare->count);
        if (bare->count > 1) qsort(bare->hits, bare->count, sizeof(search_hit *), by_place);
    }
    if (bare->next == bare->count) return false;
    search_target *t = s->now = target_of(s);
    const int64_t from = bare->hits[bare->next]->record.offset;
    int64_t last = from;
    for (size_t i = bare->next + 1; i < bare->count && bare->hits[i]->target == t; i++) {
        if (bare->hits[i]->record.offset - last > (int64_t)t->step / SEARCH_NEAR_SHARE) break;
        last = bare->hits[i]->record.offset;
    }
    cnk_query_fetch(s, t, from, cnk_query_bytes_for(t, last + 1 - from), fetched);
    return true;
}

void cnk_query_bare_free(search_bare *bare) {
    for (size_t i = 0; i < bare->count; i++) cnk_free(bare->hits[i]);
    cnk_free(bare->hits);
}
