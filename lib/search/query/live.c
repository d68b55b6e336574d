/* Before a search for documents, each compacted partition is read from the search's first offset to the log's end. A map has the newest offset of
 * each key. The offsets that leave it go onto the target's list `replaced`. So do offsets without a record, since the index may still have one.
 *
 * Most keys of a log occur once. If the map grows too large for that, two other passes replace the first:
 *
 *     PASS_ALL ─► PASS_FILTER: all keys go into a filter ─► PASS_REPEATS: its suspects go into the map; only their zones are read
 *
 * The next search resumes with the same keys (kept_keys.c), in PASS_ALL or PASS_FILTER. It begins again if the newer records have a gap,
 * where compaction may have removed a tombstone, or if they fill the filter.
 *
 * A partition that exceeds the search's time or SEARCH_KEYS_BYTES has failed: it never yields a deleted document.
 * Owner: shard 0's thread, but for `take_keys`, which is a job's. */
#include "search/query/live.h"

#include <stdlib.h>
#include <string.h>

#include "search/query/jobs.h"
#include "search/query/kept_keys.h"
#include "search/query/key_filter.h"
#include "search/query/partitioners.h"
#include "search/query/reserve.h"

enum { FEW_KEYS_BYTES = 4 << 20, KEYS_PER_REPLACED = 8, RECORDS_AHEAD = 32 };
enum { GAP_OFFSETS_MAX = 1 << 20 }; /* on the lists of a search; a further gap makes its zones doubted */
enum { AT_LENGTH = 8, AT_LAST_DELTA = 23, AT_COUNT = 57 }; /* in a batch's header */

/* Offsets outside the zones count for the nearest. */
static uint32_t zone_of(const search_zones *z, int64_t offset) {
    const int64_t zone = offset > z->first ? (offset - z->first) >> z->shift : 0;
    return zone < SEARCH_ZONES ? (uint32_t)zone : SEARCH_ZONES - 1;
}

static void doubt(search_zones *z, int64_t from, int64_t to) {
    if (from < to) memset(z->doubted + zone_of(z, from), true, zone_of(z, to - 1) - zone_of(z, from) + 1);
}

bool cnk_query_live_doubts(const search_target *t, cnk_offsets offsets) {
    if (!t->zones) return true;

    const uint32_t first = zone_of(t->zones, offsets.from), last = zone_of(t->zones, offsets.to - 1);
    return memchr(t->zones->doubted + first, true, last - first + 1) != NULL;
}

static uint64_t keys_bytes(const search_live *l) {
    return l->keys.arena.total + l->keys.newest.capacity * sizeof(cnk_map_slot) + l->replaced * sizeof(int64_t);
}

static int compare_offsets(const void *a, const void *b) {
    const int64_t x = *(const int64_t *)a, y = *(const int64_t *)b;
    return (x > y) - (x < y);
}

/* Looks only at the first `count` offsets of the list. */
static int64_t replaced_before(const search_target *t, size_t count, int64_t offset) {
    size_t from = 0;
    while (from < count) {
        const size_t middle = from + (count - from) / 2;
        if (t->replaced[middle] < offset)
            from = middle + 1;
        else
            count = middle;
    }
    return from > 0 ? t->replaced[from - 1] : -1;
}

int64_t cnk_query_replaced_before(const search_target *t, int64_t offset) {
    return replaced_before(t, t->replaced_count, offset);
}

bool cnk_query_is_live(const search_target *t, const cnk_record *r) {
    return cnk_query_replaced_before(t, r->offset + 1) != r->offset;
}

static int replace(search_live *l, int64_t offset) {
    search_target *t = l->target;
    if (cnk_array_reserve((void **)&t->replaced, &l->capacity, t->replaced_count + 1, sizeof offset))
        return CHRONIK_ENOMEM;

    t->replaced[t->replaced_count++] = offset;
    l->replaced++;
    return 0;
}

/* Notes that the offsets from `seen` up to this one have no record. PASS_REPEATS meets most gaps for a second time. */
static int take_gap(search_live *l, int64_t end) {
    int rc = 0;
    if (end > l->seen && l->replaced + (uint64_t)(end - l->seen) > GAP_OFFSETS_MAX) {
        doubt(l->target->zones, l->seen, end);
        l->seen = end;
    }

    for (; l->seen < end && !rc; l->seen++)
        if (replaced_before(l->target, l->sorted, l->seen + 1) != l->seen) rc = replace(l, l->seen);
    return rc;
}

static size_t filter_slots(const search_target *t) { return cnk_query_filter_slots((uint64_t)(t->log_end - t->floor)); }

static bool is_map_full(const search_live *l) {
    const uint64_t bytes = keys_bytes(l);
    const uint64_t gaps =
        l->replaced < GAP_OFFSETS_MAX ? l->replaced : GAP_OFFSETS_MAX; /* at most; they cost no key its place */
    if (bytes > SEARCH_KEYS_BYTES + gaps * sizeof(int64_t)) return true;

    const bool are_unique = l->keys.repeats < l->keys.newest.count / KEYS_PER_REPLACED;
    return l->pass == PASS_ALL && are_unique && bytes > FEW_KEYS_BYTES &&
           bytes > filter_slots(l->target) * sizeof(uint32_t);
}

static int take_key(search_live *l, const cnk_record *r) {
    search_target *t = l->target;
    const size_t len = (size_t)r->key_len;
    int64_t *newest = cnk_map_get_bytes(&l->keys.newest, r->key, len);
    if (newest && *newest >= r->offset) return 0; /* an earlier search has taken it */
    if (is_map_full(l)) return CHRONIK_ETOOLARGE;
    if (newest) {
        if (replace(l, *newest)) return CHRONIK_ENOMEM;
        l->keys.repeats++;
    } else {
        cnk_query_partitioners_try(t, r->key, len);
        newest = cnk_arena_alloc(&l->keys.arena, sizeof *newest + len);
        if (!newest || cnk_map_put_bytes(&l->keys.newest, memcpy(newest + 1, r->key, len), len, newest))
            return CHRONIK_ENOMEM;
    }
    *newest = r->offset;
    return 0;
}

static int take_record(search_live *l, const cnk_record *r) {
    const cnk_text key = {(const char *)r->key, (size_t)r->key_len};
    const int rc = take_gap(l, r->offset);
    l->seen = r->offset + 1;
    if (rc || !r->key) return rc;

    if (l->pass == PASS_REPEATS) return cnk_query_filter_repeats(l->keys.filter, key) ? take_key(l, r) : 0;
    if (l->pass == PASS_ALL) return take_key(l, r);

    cnk_query_partitioners_try(l->target, r->key, key.len);
    return cnk_query_filter_add(l->keys.filter, key, zone_of(l->target->zones, r->offset));
}

/* Returns the first offset from this one on that the pass needs, or one from the log's end on. */
static int64_t next_needed(const search_live *l, int64_t offset) {
    const search_zones *z = l->target->zones;
    uint32_t zone = zone_of(z, offset);
    if (l->pass != PASS_REPEATS || l->keys.filter->has_repeats[zone]) return offset;

    while (zone < SEARCH_ZONES && !l->keys.filter->has_repeats[zone]) zone++;
    return zone < SEARCH_ZONES ? z->first + ((int64_t)zone << z->shift) : l->target->log_end;
}

/* Returns the end of the needed offsets that begin with this one. */
static int64_t needed_end(const search_live *l, int64_t offset) {
    const search_zones *z = l->target->zones;
    uint32_t zone = zone_of(z, offset);
    if (l->pass != PASS_REPEATS) return l->target->log_end;

    while (zone < SEARCH_ZONES && l->keys.filter->has_repeats[zone]) zone++;
    return z->first + ((int64_t)zone << z->shift);
}

/* Reads ahead, since each key misses the cache in the filter. Returns 1 if more records may follow, 0, or an error. */
static int take_some(search_live *l, cnk_records *records) {
    cnk_record ahead[RECORDS_AHEAD], *end = ahead;
    int more = 1;
    for (; end < ahead + RECORDS_AHEAD && (more = cnk_records_next(records, end)) == 1; end++)
        if (l->keys.filter && end->key)
            cnk_query_filter_prefetch(l->keys.filter, (cnk_text){(const char *)end->key, (size_t)end->key_len});

    int rc = 0;
    l->taken += (uint64_t)(end - ahead);
    for (const cnk_record *r = ahead; r < end && !rc; r++)
        if (r->offset >= l->at && r->offset < l->target->log_end) rc = take_record(l, r);
    return rc ? rc : more;
}

static int take_batch(search_live *l) {
    cnk_records records;
    int rc = cnk_records_open(&l->fetch.batches.batch, SEARCH_OPENED_BYTES, &records);
    if (rc) return rc == CHRONIK_ENOMEM ? rc : CHRONIK_ECORRUPTMESSAGE;
    for (rc = 1; rc == 1;) rc = take_some(l, &records);
    cnk_records_close(&records);
    return rc;
}

/* Sorts the offsets that were added since the last call, and merges them with the others. Returns 0 or ENOMEM. */
static int sort_replaced(search_live *l) {
    search_target *t = l->target;
    size_t old = l->sorted, added = t->replaced_count - old;
    if (added == 0) return 0;

    qsort(t->replaced + old, added, sizeof *t->replaced, compare_offsets);
    l->sorted = t->replaced_count;
    if (old == 0) return 0;

    int64_t *tail = cnk_malloc(added * sizeof *tail);
    if (!tail) return CHRONIK_ENOMEM;
    memcpy(tail, t->replaced + old, added * sizeof *tail);
    for (int64_t *to = t->replaced + l->sorted; added > 0;)
        *--to = old > 0 && t->replaced[old - 1] > tail[added - 1] ? t->replaced[--old] : tail[--added];
    cnk_free(tail);
    return 0;
}

static int64_t take_keys(chronik_job *job) {
    query_search *s = CNK_CONTAINER(job, query_search, live.job.job);
    search_live *l = &s->live;
    const uint64_t until = cnk_query_now_ns(s) + SEARCH_STEP_NS;
    for (int rc; !l->error && !atomic_load(&s->stopped) && (rc = cnk_log_batch_reader_batch(&l->fetch.batches)) != 0;) {
        l->error = rc < 0 ? rc : take_batch(l);
        if (cnk_query_now_ns(s) >= until) return 0;
    }

    if (!l->error && !atomic_load(&s->stopped))
        l->error = take_gap(l, l->fetch.next < l->target->log_end ? l->fetch.next : l->target->log_end);
    if (!l->error && next_needed(l, l->fetch.next) >= l->target->log_end) l->error = sort_replaced(l);
    return CHRONIK_JOB_DONE;
}

/* Begins the partition again. One that has grown since the last search gets slots for further keys. */
static int filter_begin(search_live *l) {
    search_target *t = l->target;
    const size_t slots = cnk_query_filter_slots((uint64_t)(t->log_end - t->floor) * (l->is_resumed ? 2 : 1));
    cnk_query_keys_clear(&l->keys);
    l->replaced -= t->replaced_count;
    t->replaced_count = l->sorted = 0;
    l->is_resumed = false;
    l->pass = PASS_FILTER;
    l->at = t->floor;

    l->keys.filter = cnk_calloc(1, sizeof *l->keys.filter + slots * sizeof(uint32_t));
    if (!l->keys.filter) return CHRONIK_ENOMEM;
    l->keys.filter->size = slots;
    return 0;
}

/* Returns whether the fetched batches lack a record. Markers and aborted records count as records here. */
static bool has_gap(const cnk_service_scan *f) {
    int64_t next = f->offset;
    for (cnk_slices at = {f->part.slices, 0, f->part.bytes}; at.left >= CNK_BATCH_HEADER_BYTES;) {
        uint8_t head[CNK_BATCH_HEADER_BYTES];
        cnk_slices_copy(&at, head, sizeof head);
        const int64_t base = (int64_t)cnk_load_be64(head);
        const uint32_t count = cnk_load_be32(head + AT_COUNT);
        const size_t rest = cnk_load_be32(head + AT_LENGTH) + AT_LENGTH + sizeof(uint32_t) - sizeof head;
        if (base > next || count != cnk_load_be32(head + AT_LAST_DELTA) + 1 || rest > at.left) return true;

        next = base + count;
        cnk_slices_copy(&at, NULL, rest);
    }
    return next < f->next;
}

static void keys_taken(search_job *job) {
    search_live *l = &job->search->live;
    search_target *t = l->target;
    t->error = l->error;
    l->at = next_needed(l, l->fetch.next);

    const bool is_full = l->error == CHRONIK_ETOOLARGE && (l->pass == PASS_ALL || l->is_resumed);
    if (is_full || (!l->error && l->is_resumed && l->pass != PASS_REPEATS && has_gap(&l->fetch))) {
        t->error = filter_begin(l);
    } else if (l->pass == PASS_FILTER && l->at >= t->log_end) {
        l->pass = PASS_REPEATS;
        l->at = next_needed(l, t->floor);
    }

    cnk_counter_add(&job->search->service->keys_read, l->taken);
    l->taken = 0;
    cnk_service_scan_end(&l->fetch);
    cnk_query_go_on(job->search);
}

static void fetched(cnk_service_scan *f) {
    query_search *s = f->arg;
    s->live.error = f->error;
    s->live.seen = s->live.at;
    cnk_query_job_submit(s, &s->live.job, take_keys, keys_taken);
}

static int zones_new(search_target *t) {
    t->zones = cnk_calloc(1, sizeof *t->zones);
    if (!t->zones) return CHRONIK_ENOMEM;

    t->zones->first = t->floor;
    while ((t->log_end - t->floor) >> t->zones->shift >= SEARCH_ZONES) t->zones->shift++;
    return 0;
}

/* False: there is none. */
static bool target_next(query_search *s) {
    search_live *l = &s->live;
    if (l->keys.filter) memset(l->keys.filter->has_repeats, 0, sizeof l->keys.filter->has_repeats);
    if (l->target && !l->target->error && !cnk_query_check_given_up(s)) cnk_query_keys_keep(s);
    cnk_query_keys_clear(&l->keys);

    while (l->next < s->open_count && !s->open[l->next]->has_documents) l->next++;
    const bool more = l->next < s->open_count && !cnk_query_check_given_up(s);
    *l = (search_live){.target = more ? s->open[l->next] : NULL,
                       .next = more ? l->next + 1 : 0,
                       .replaced = l->replaced,
                       .keys = l->keys};
    if (!more) return false;

    l->at = l->target->floor;
    s->error = zones_new(l->target);
    if (!s->error) cnk_query_keys_resume(s);
    return true;
}

bool cnk_query_live_find(query_search *s) {
    search_live *l = &s->live;
    do {
        search_target *t = l->target;
        if (t) cnk_query_reserve_work(s, cnk_query_keys_bytes(&l->keys) + l->replaced * sizeof(int64_t));
        if (!t || t->error || l->at >= t->log_end || cnk_query_check_given_up(s)) continue;
        if (cnk_query_now_ns(s) < s->deadline_ns) {
            cnk_query_fetch_range(s, &l->fetch, t, (cnk_offsets){l->at, needed_end(l, l->at)}, fetched);
            return true;
        }
        t->error = CHRONIK_ETIMEDOUT;
        s->timed_out = true;
    } while (target_next(s));
    return false;
}
