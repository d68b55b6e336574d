/* Idempotency keys (K15): where the batch of each key is, so that a retry is recognised.
 *
 * A key is no part of its batch. It stands in the aux of the batch's WAL row, with the leader's clock (see log.c).
 *
 * Rows get consecutive numbers from 1, and stand in a ring. Each row names the row before it in its hash bucket. A chain
 * ends at a number below `first`, so forgetting the oldest row changes nothing else.
 *
 * The keys of copies (copy_tag.h) stand in a second ring. Stored states and links have both rings as one list.
 *
 * Invariants
 *  - Rows are in the order of their offsets. Those from `first` to `committed` are committed; those up to `end` are pending.
 *  - Only a commit forgets keys, and only committed ones. So a truncation just drops the newest rows.
 *  - No limit takes a key within CNK_LOG_RETRY_S. The leader refuses new keys instead.
 *  - Keys decide only what a leader appends. So replicas that forget different keys still have equal logs.
 *
 * Owner: the thread of the stream's shard. */
#include <stdlib.h>

#include "platform/base/assert.h"
#include "platform/base/mem.h"
#include "storage/log/copy_tag.h"
#include "storage/log/internal.h"
#include "storage/log/link.h"

enum { CAPACITY_MIN = 4, STORED_ROW_BYTES = 26, TRIM_SHARE = 64 /* a full shard forgets so small a part at once */ };

typedef struct key_row {
    int64_t id, base_offset;
    uint64_t previous; /* the number of the bucket's next older row */
    uint32_t time_s, count;
    uint32_t body; /* only in the memory of the leader that has appended the batch; 0: not known */
    uint16_t tag;
} key_row;

struct cnk_log_keys {
    cnk_log *log;
    cnk_list node;     /* in the shard's `keyed` */
    key_row *rows;     /* by number, modulo the capacity */
    uint64_t *buckets; /* the number of each one's newest row */
    size_t capacity;   /* of both: 0 or a power of two */
    uint64_t first, committed, end;
    struct cnk_log_keys *copies; /* the log's second ring; NULL in that one */
};

/* The two highest bits are 10, so the id is below -1. */
static int64_t id_of(uint64_t key) { return INT64_MIN + (int64_t)(key >> 2); }

static key_row *row_at(const cnk_log_keys *keys, uint64_t number) { return &keys->rows[number & (keys->capacity - 1)]; }

static uint64_t *bucket_of(const cnk_log_keys *keys, int64_t id) {
    return &keys->buckets[cnk_hash_u64((uint64_t)id) & (keys->capacity - 1)];
}

static int64_t kept_until_s(const key_row *row) { return (int64_t)row->time_s + CNK_LOG_KEY_KEPT_S; }

static bool is_expired(const cnk_log_shard *shard, const key_row *row, uint32_t now_s) {
    const int64_t until_s = kept_until_s(row);
    return now_s > until_s && (!shard->trusted_ms || shard->trusted_ms(shard->trusted_arg) / 1000 > until_s);
}

static void put(cnk_log_keys *keys, uint64_t number, key_row row) {
    uint64_t *bucket = bucket_of(keys, row.id);
    row.previous = *bucket;
    *bucket = number;
    *row_at(keys, number) = row;
}

static int resize(cnk_log_keys *keys, size_t capacity) {
    const cnk_log_keys old = *keys;
    key_row *rows = cnk_calloc(capacity, sizeof *rows);
    uint64_t *buckets = rows ? cnk_calloc(capacity, sizeof *buckets) : NULL;
    if (buckets == NULL) {
        cnk_free(rows);
        return CHRONIK_ENOMEM;
    }
    keys->rows = rows;
    keys->buckets = buckets;
    keys->capacity = capacity;
    for (uint64_t n = old.first; n < old.end; n++) put(keys, n, *row_at(&old, n));
    cnk_free(old.rows);
    cnk_free(old.buckets);
    return 0;
}

/* ---- appending -------------------------------------------------------------------------------------------------- */

static cnk_log_keys *ring_for(const cnk_log *log, uint16_t tag) {
    return tag == CNK_LOG_COPY_TAG ? log->keys->copies : log->keys;
}

int cnk_log_key_ready(cnk_log *log) {
    if (log->keys == NULL) {
        cnk_log_keys *rings = cnk_malloc(2 * sizeof *rings);
        if (rings == NULL) return CHRONIK_ENOMEM;

        rings[0] = rings[1] = (cnk_log_keys){.log = log, .first = 1, .committed = 1, .end = 1};
        rings[0].copies = &rings[1];
        if (log->shard->keyed.next == NULL) cnk_list_init(&log->shard->keyed);
        cnk_list_push_back(&log->shard->keyed, &rings->node);
        log->keys = rings;
    }

    for (cnk_log_keys *keys = log->keys; keys; keys = keys->copies)
        if (keys->end - keys->first == keys->capacity &&
            resize(keys, keys->capacity > 0 ? keys->capacity * 2 : CAPACITY_MIN) != 0)
            return CHRONIK_ENOMEM;
    return 0;
}

/* A key that has expired may have come again with another tag. */
static key_row *find(const cnk_log_keys *keys, int64_t id) {
    key_row *newest = NULL;
    for (; keys && keys->capacity > 0; keys = keys->copies) {
        uint64_t n = *bucket_of(keys, id);
        while (n >= keys->first && row_at(keys, n)->id != id) n = row_at(keys, n)->previous;
        if (n >= keys->first && (!newest || row_at(keys, n)->base_offset > newest->base_offset))
            newest = row_at(keys, n);
    }
    return newest;
}

/* Returns the index of the batch's entry, or 0 if that is committed. */
static uint64_t index_of(const cnk_log *log, const key_row *row) {
    for (size_t i = 0; row->base_offset >= log->high_watermark && i < log->pending_count; i++)
        if (pending_at(log, i)->end_offset > row->base_offset) return pending_at(log, i)->index;
    return 0;
}

static uint32_t seconds_of(cnk_log_key key) {
    const int64_t seconds = key.now_ms / 1000;
    return seconds < 0 ? 0 : seconds > UINT32_MAX ? UINT32_MAX : (uint32_t)seconds;
}

bool cnk_log_key_find(const cnk_log *log, cnk_log_key key, cnk_log_original *ret_original) {
    const key_row *row = find(log->keys, id_of(key.hash));
    if (row == NULL || is_expired(log->shard, row, seconds_of(key))) return false;

    /* A key without a tag is a name that is meant to be used again. To keep it in doubt of the clock would drop a new batch. */
    if (row->tag == 0 && seconds_of(key) > kept_until_s(row)) return false;

    *ret_original = (cnk_log_original){index_of(log, row), row->base_offset, (int32_t)row->count, row->tag};
    return true;
}

uint32_t cnk_log_key_body(const cnk_log *log, uint64_t key) { return find(log->keys, id_of(key))->body; }

void cnk_log_key_body_set(cnk_log *log, uint64_t key, uint32_t body) {
    key_row *row = find(log->keys, id_of(key));
    if (row) row->body = body;
}

void cnk_log_key_stamp(cnk_log_key key, cnk_wal_entry *entry) {
    cnk_store_le64(entry->aux, (uint64_t)id_of(key.hash));
    cnk_store_le16(entry->aux + 8, key.tag);
    cnk_store_le32(entry->aux + 12, seconds_of(key));
}

void cnk_log_key_append(cnk_log *log, const cnk_wal_entry *entry) {
    cnk_log_keys *keys = log->keys ? ring_for(log, cnk_load_le16(entry->aux + 8)) : NULL;
    CNK_ASSERT(keys != NULL && keys->end - keys->first < keys->capacity); /* cnk_log_key_ready came before */
    put(keys, keys->end++,
        (key_row){.id = (int64_t)cnk_load_le64(entry->aux),
                  .base_offset = entry->base_offset,
                  .time_s = cnk_load_le32(entry->aux + 12),
                  .count = entry->count,
                  .tag = cnk_load_le16(entry->aux + 8)});
}

void cnk_log_keys_truncated(cnk_log *log) {
    const int64_t end = log->pending_count ? pending_at(log, log->pending_count - 1)->end_offset : log->high_watermark;
    for (cnk_log_keys *keys = log->keys; keys; keys = keys->copies)
        while (keys->end > keys->committed && row_at(keys, keys->end - 1)->base_offset >= end) {
            const key_row *row = row_at(keys, --keys->end);
            *bucket_of(keys, row->id) = row->previous;
        }
}

/* ---- forgetting ------------------------------------------------------------------------------------------------- */

static uint64_t held(const cnk_log_keys *keys) { return keys->committed - keys->first; }

static void count_held(cnk_log_shard *shard, int64_t change) {
    shard->keys += (uint64_t)change;
    if (shard->keys_gauge) cnk_counter_add(shard->keys_gauge, (uint64_t)change);
}

/* A clock that was set back must not keep all keys until it has caught up. */
static bool may_evict(const cnk_log_keys *keys, uint32_t now_s) {
    return held(keys) > 0 && llabs((int64_t)now_s - row_at(keys, keys->first)->time_s) > CNK_LOG_RETRY_S;
}

/* Forgets the keys that have expired, and the oldest ones beyond `kept_max`. */
static void trim(cnk_log_keys *keys, uint64_t kept_max, uint32_t now_s) {
    cnk_log_shard *shard = keys->log->shard;
    const uint64_t first = keys->first;
    for (; held(keys) > 0; keys->first++) {
        if (is_expired(shard, row_at(keys, keys->first), now_s)) continue;
        if (held(keys) <= kept_max || !may_evict(keys, now_s)) break;
        if (shard->keys_evicted) cnk_counter_add(shard->keys_evicted, 1);
    }
    if (keys->first == first) return;
    count_held(shard, -(int64_t)(keys->first - first));
    cnk_wal_stream_changed(keys->log->stream); /* or checkpoints would keep an idle log's keys for ever */
    size_t capacity = keys->capacity;
    while (capacity > CAPACITY_MIN && keys->end - keys->first < capacity / 4) capacity /= 2;
    if (capacity < keys->capacity) (void)resize(keys, capacity);
}

/* Trims the rings with the most keys, of copies or of clients. Returns false if that does not suffice. */
static bool trim_rings(cnk_log_shard *shard, bool of_copies, uint32_t now_s) {
    for (uint64_t kept_max = UINT64_MAX; shard->keys > shard->keys_max - shard->keys_max / TRIM_SHARE;) {
        uint64_t most = 0;
        CNK_LIST_EACH (node, &shard->keyed) {
            cnk_log_keys *clients = CNK_CONTAINER(node, cnk_log_keys, node),
                         *keys = of_copies ? clients->copies : clients;
            trim(clients, UINT64_MAX, now_s);
            trim(keys, kept_max, now_s);
            if (held(keys) > most && may_evict(keys, now_s)) most = held(keys);
        }
        if (most == 0) return false;
        kept_max = most - (most + TRIM_SHARE - 1) / TRIM_SHARE;
    }
    return true;
}

/* Expired keys go first, then those of copies, then those of the logs with the most. So a flood in one partition spares the quiet
 * ones. */
static void trim_shard(cnk_log_shard *shard, uint32_t now_s) {
    if (shard->keys_stuck_s != now_s && !trim_rings(shard, true, now_s) && !trim_rings(shard, false, now_s))
        shard->keys_stuck_s = now_s;
}

static bool has_room_for_keys(const cnk_log_shard *shard) {
    return shard->keys_max == 0 || shard->keys < CNK_LOG_LIMIT_FACTOR * shard->keys_max;
}

bool cnk_log_is_at_idempotence_limit(const cnk_log *log) {
    return !has_room_for_keys(log->shard) || cnk_log_producers_exceed(log, CNK_LOG_LIMIT_FACTOR);
}

bool cnk_log_takes_key(cnk_log *log, int64_t now_ms) {
    if (!has_room_for_keys(log->shard)) trim_shard(log->shard, seconds_of((cnk_log_key){.now_ms = now_ms}));
    return has_room_for_keys(log->shard);
}

/* A place in both rings of a log. */
typedef struct walk {
    uint64_t client, copy;
} walk;

/* Returns the next committed row by offset, or NULL. */
static const key_row *next_row(const cnk_log_keys *keys, walk *w) {
    const key_row *client = w->client < keys->committed ? row_at(keys, w->client) : NULL;
    const key_row *copy = w->copy < keys->copies->committed ? row_at(keys->copies, w->copy) : NULL;
    const bool is_copy = copy && (!client || copy->base_offset < client->base_offset);

    (*(is_copy ? &w->copy : &w->client))++;
    return is_copy ? copy : client;
}

void cnk_log_keys_committed(cnk_log *log) {
    cnk_log_shard *shard = log->shard;
    for (cnk_log_keys *keys = log->keys; keys; keys = keys->copies)
        while (keys->committed < keys->end && row_at(keys, keys->committed)->base_offset < log->high_watermark) {
            const uint32_t now_s = row_at(keys, keys->committed++)->time_s;
            count_held(shard, 1);
            trim(log->keys, CNK_LOG_KEYS_MAX, now_s);
            trim(log->keys->copies, CNK_LOG_KEYS_MAX, now_s);
            if (shard->keys_max > 0 && shard->keys > shard->keys_max) trim_shard(shard, now_s);
        }
}

void cnk_log_keys_free(cnk_log *log) {
    if (log->keys == NULL) return;

    for (cnk_log_keys *keys = log->keys; keys; keys = keys->copies) {
        count_held(log->shard, -(int64_t)held(keys));
        cnk_free(keys->rows);
        cnk_free(keys->buckets);
    }
    cnk_list_remove(&log->keys->node);
    cnk_free(log->keys);
}

/* ---- the stored state: snapshot.c has the format ------------------------------------------------------------------ */

bool cnk_log_has_keys(const cnk_log *log) { return log->keys && held(log->keys) + held(log->keys->copies) > 0; }

void cnk_log_keys_write(const cnk_log *log, cnk_writer *out) {
    const cnk_log_keys *keys = log->keys;
    cnk_write_le32(out, (uint32_t)(held(keys) + held(keys->copies)));

    walk w = {keys->first, keys->copies->first};
    for (const key_row *row; (row = next_row(keys, &w)) != NULL;) {
        cnk_write_le64(out, (uint64_t)row->id);
        cnk_write_le64(out, (uint64_t)row->base_offset);
        cnk_write_le32(out, row->time_s);
        cnk_write_le32(out, row->count);
        cnk_write_le16(out, row->tag);
    }
}

int cnk_log_keys_read(cnk_log *log, cnk_reader *r) {
    const uint32_t count = cnk_read_le32(r);
    int64_t end = 0;
    if (count == 0 || count > cnk_reader_left(r) / STORED_ROW_BYTES) return CHRONIK_ECORRUPT;
    for (uint32_t i = 0; i < count; i++) {
        key_row row = {.id = (int64_t)cnk_read_le64(r)};
        row.base_offset = (int64_t)cnk_read_le64(r);
        row.time_s = cnk_read_le32(r);
        row.count = cnk_read_le32(r);
        row.tag = cnk_read_le16(r);
        if (!log_is_key(row.id) || row.base_offset < end || row.count == 0 || row.count > INT32_MAX ||
            row.count > log->high_watermark - row.base_offset)
            return CHRONIK_ECORRUPT;
        if (cnk_log_key_ready(log) != 0) return CHRONIK_ENOMEM;

        cnk_log_keys *keys = ring_for(log, row.tag);
        put(keys, keys->end++, row);
        end = row.base_offset + row.count;
    }
    cnk_log_keys_committed(log);
    return 0;
}

/* ---- for links: a row has the key's id, and the tag above the offset ------------------------------------------- */

enum { OFFSET_BITS = 48 };

static uint64_t first_from(const cnk_log_keys *keys, int64_t from) {
    uint64_t low = keys->first, high = keys->committed;
    while (low < high) {
        const uint64_t middle = low + (high - low) / 2;
        if (row_at(keys, middle)->base_offset < from)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

size_t cnk_log_keys_in(const cnk_log *log, int64_t from, int64_t end, cnk_log_aborted *rows, size_t max) {
    const cnk_log_keys *keys = log->keys;
    if (keys == NULL) return 0;

    size_t count = 0;
    walk w = {first_from(keys, from), first_from(keys->copies, from)};
    for (const key_row *r; (r = next_row(keys, &w)) != NULL && r->base_offset < end;)
        if (count++ < max)
            rows[count - 1] =
                (cnk_log_aborted){r->id, (int64_t)((uint64_t)r->tag << OFFSET_BITS | (uint64_t)r->base_offset)};
    return count;
}

int64_t cnk_log_key_of_row(cnk_log_aborted row, cnk_log_key *ret_key) {
    const uint64_t hash = (uint64_t)row.producer_id << 2 | 1;
    *ret_key = (cnk_log_key){.hash = id_of(hash) == row.producer_id ? hash : 0,
                             .tag = (uint16_t)((uint64_t)row.first_offset >> OFFSET_BITS)};
    return row.first_offset & ((INT64_C(1) << OFFSET_BITS) - 1);
}

int cnk_log_copy_add_key(cnk_log *log, cnk_log_key key, cnk_log_append *append) {
    const int rc = cnk_log_key_ready(log);
    if (rc == 0) cnk_log_key_stamp(key, &append->entry);
    return rc;
}
