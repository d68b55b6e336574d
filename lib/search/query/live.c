/* Before a search for documents, each compacted partition is read from the search's first offset to the log's end. A map has the newest offset of
 * each key. The offsets that leave it go onto the target's list `replaced`. Only that list outlives the partition's turn.
 *
 * A partition that exceeds the search's time, its bytes or SEARCH_KEYS_BYTES has failed: it never yields a deleted document.
 * Owner: shard 0's thread, but for `take_keys`, which is a job's. */
#include "search/query/live.h"

#include <stdlib.h>
#include <string.h>

#include "search/query/jobs.h"
#include "search/query/partitioners.h"
#include "search/query/reserve.h"

enum { KEYS_CHUNK_BYTES = 64 << 10 };

static uint64_t keys_bytes(const search_live *l) {
    return l->keys.total + l->newest.capacity * sizeof(cnk_map_slot) + l->replaced * sizeof(int64_t);
}

static int compare_offsets(const void *a, const void *b) {
    const int64_t x = *(const int64_t *)a, y = *(const int64_t *)b;
    return (x > y) - (x < y);
}

bool cnk_query_is_live(const search_target *t, const cnk_record *r) {
    return r->value &&
           !(t->replaced && bsearch(&r->offset, t->replaced, t->replaced_count, sizeof *t->replaced, compare_offsets));
}

static int take_key(search_live *l, const cnk_record *r) {
    search_target *t = l->target;
    const size_t len = (size_t)r->key_len;
    int64_t *newest = cnk_map_get_bytes(&l->newest, r->key, len);
    if (keys_bytes(l) > SEARCH_KEYS_BYTES) return CHRONIK_ETOOLARGE;
    if (newest) {
        if (cnk_array_reserve((void **)&t->replaced, &l->capacity, t->replaced_count + 1, sizeof *newest))
            return CHRONIK_ENOMEM;
        t->replaced[t->replaced_count++] = *newest;
        l->replaced++;
    } else {
        cnk_query_partitioners_try(t, r->key, len);
        newest = cnk_arena_alloc(&l->keys, sizeof *newest + len);
        if (!newest || cnk_map_put_bytes(&l->newest, memcpy(newest + 1, r->key, len), len, newest))
            return CHRONIK_ENOMEM;
    }
    *newest = r->offset;
    return 0;
}

static int take_batch(search_live *l) {
    cnk_records records;
    cnk_record r;
    int rc = cnk_records_open(&l->fetch.batches.batch, SEARCH_OPENED_BYTES, &records);
    if (rc) return rc == CHRONIK_ENOMEM ? rc : CHRONIK_ECORRUPTMESSAGE;
    l->bytes += (uint64_t)(records.end - records.p);
    while (!rc && (rc = cnk_records_next(&records, &r)) == 1)
        rc = r.key && r.offset >= l->at && r.offset < l->target->log_end ? take_key(l, &r) : 0;
    cnk_records_close(&records);
    return rc;
}

static int64_t take_keys(chronik_job *job) {
    query_search *s = CNK_CONTAINER(job, query_search, live.job.job);
    search_live *l = &s->live;
    const uint64_t until = cnk_query_now_ns(s) + SEARCH_STEP_NS;
    for (int rc; !l->error && !atomic_load(&s->stopped) && (rc = cnk_log_batch_reader_batch(&l->fetch.batches)) != 0;) {
        l->error = rc < 0 ? rc : take_batch(l);
        if (cnk_query_now_ns(s) >= until) return 0;
    }
    if (l->fetch.next >= l->target->log_end && l->target->replaced)
        qsort(l->target->replaced, l->target->replaced_count, sizeof(int64_t), compare_offsets);
    return CHRONIK_JOB_DONE;
}

static void keys_taken(search_job *job) {
    search_live *l = &job->search->live;
    l->target->error = l->error;
    l->at = l->fetch.next;
    cnk_query_reserve_work(job->search, keys_bytes(l));
    cnk_service_scan_end(&l->fetch);
    cnk_query_go_on(job->search);
}

static void fetched(cnk_service_scan *f) {
    query_search *s = f->arg;
    s->live.error = f->error;
    cnk_query_job_submit(s, &s->live.job, take_keys, keys_taken);
}

/* False: there is none. */
static bool target_next(query_search *s) {
    search_live *l = &s->live;
    cnk_map_free(&l->newest);
    cnk_arena_free(&l->keys);
    while (l->next < s->open_count && !s->open[l->next]->has_documents) l->next++;
    const bool more = l->next < s->open_count && !cnk_query_check_given_up(s);
    *l = (search_live){.target = more ? s->open[l->next] : NULL,
                       .next = more ? l->next + 1 : 0,
                       .replaced = l->replaced,
                       .bytes = l->bytes};
    cnk_arena_init(&l->keys, KEYS_CHUNK_BYTES, 0);
    if (more) l->at = l->target->floor;
    return more;
}

bool cnk_query_live_find(query_search *s) {
    search_live *l = &s->live;
    do {
        search_target *t = l->target;
        if (!t || t->error || l->at >= t->log_end || cnk_query_check_given_up(s)) continue;
        if (cnk_query_now_ns(s) < s->deadline_ns && l->bytes < SEARCH_READ_BYTES_MAX) {
            cnk_query_fetch_range(s, &l->fetch, t, (cnk_offsets){l->at, t->log_end}, fetched);
            return true;
        }
        t->error = CHRONIK_ETIMEDOUT;
        s->timed_out = true;
    } while (target_next(s));
    return false;
}
