/* See read_cache.h. The cache is a ring of slots, each for one chunk of a file. A read of the disk takes the oldest slots.
 *
 * - A slot never becomes stale. It holds only synced bytes, which are not rewritten while their file is in use. Its key has the file's
 *   number, and a recycled file gets a new one.
 * - A read that continues an earlier one brings twice as many chunks. So any number of scans read ahead, and random reads do not.
 * - Each payload's CRC is checked. After any failure the payload is read alone, and only that read reports an error.
 * - The mutex is never held while the disk is read. */
#include "storage/wal/read_cache.h"

#include "platform/base/cancel.h"
#include "platform/base/crc32c.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "storage/wal/internal.h"

enum {
    CHUNK_BYTES = 16 << 10,
    SLOTS = CNK_WAL_READ_CACHE_BYTES / CHUNK_BYTES,
    RUN_CHUNKS_MAX = (1 << 20) / CHUNK_BYTES
};

typedef struct slot {
    uint64_t key;
    uint32_t len;        /* the valid bytes, from the chunk's start */
    uint32_t run_chunks; /* of the read that brought it */
    bool is_filling;
} slot;

struct cnk_wal_read_cache {
    pthread_mutex_t mutex;
    uint8_t *data; /* NULL until the first read */
    cnk_map by_key;
    size_t oldest;
    slot slots[SLOTS];
};

cnk_wal_read_cache *cnk_wal_read_cache_new(void) {
    cnk_wal_read_cache *cache = cnk_calloc(1, sizeof *cache);
    if (cache) pthread_mutex_init(&cache->mutex, NULL);
    return cache;
}

void cnk_wal_read_cache_free(cnk_wal_read_cache *cache) {
    if (!cache) return;

    cnk_pages_free(cache->data, CNK_WAL_READ_CACHE_BYTES);
    cnk_map_free(&cache->by_key);
    pthread_mutex_destroy(&cache->mutex);
    cnk_free(cache);
}

static uint64_t least(uint64_t a, uint64_t b) { return a < b ? a : b; }
static uint64_t chunks_until(uint64_t pos) { return (pos + CHUNK_BYTES - 1) / CHUNK_BYTES; }
static uint64_t key_of(const cnk_wal_file *file, uint64_t chunk) { return file->number << 32 | chunk; }

static uint8_t *data_of(const cnk_wal_read_cache *cache, const slot *s) {
    return cache->data + (size_t)(s - cache->slots) * CHUNK_BYTES;
}

/* Empties up to `count` slots in a row for a read. Returns their number; 0 if a slow read still has the first one. [mutex] */
static size_t take_slots(cnk_wal_read_cache *cache, size_t count, slot **ret_first) {
    if (cache->oldest == SLOTS) cache->oldest = 0;
    slot *first = &cache->slots[cache->oldest];
    size_t taken = 0;

    for (; taken < least(count, SLOTS - cache->oldest) && !first[taken].is_filling; taken++) {
        slot *s = &first[taken];
        if (cnk_map_get(&cache->by_key, s->key) == s) cnk_map_remove(&cache->by_key, s->key);
        *s = (slot){.is_filling = true};
    }

    cache->oldest += taken ? taken : 1;
    *ret_first = first;
    return taken;
}

/* Reads this chunk, the others up to `end_pos`, and perhaps more. Returns the chunk's slot, or NULL. [mutex], which it releases meanwhile. */
static const slot *fill(cnk_wal_read_cache *cache, cnk_wal_file *file, uint64_t chunk, uint64_t end_pos) {
    if (!cache->data) cache->data = cnk_pages_alloc(CNK_WAL_READ_CACHE_BYTES);
    if (!cache->data) return NULL;

    const slot *before = chunk > 0 ? cnk_map_get(&cache->by_key, key_of(file, chunk - 1)) : NULL;
    const uint64_t needed = chunks_until(end_pos) - chunk, ahead = before ? 2 * (uint64_t)before->run_chunks : 0;
    const uint64_t from = chunk * CHUNK_BYTES, synced = cnk_wal_file_fill_of(file).used;
    if (synced < end_pos) return NULL;

    const uint64_t wanted = least(least(ahead > needed ? ahead : needed, RUN_CHUNKS_MAX), chunks_until(synced) - chunk);
    slot *first;
    const size_t count = take_slots(cache, (size_t)wanted, &first);
    if (count == 0) return NULL;

    CNK_DEFER_CANCEL();
    uint8_t *to = data_of(cache, first);
    pthread_mutex_unlock(&cache->mutex);
    const int64_t got = cnk_wal_file_read_raw(file, from, (size_t)least(count * CHUNK_BYTES, synced - from), to, NULL);
    pthread_mutex_lock(&cache->mutex);

    uint64_t left = got > 0 ? (uint64_t)got : 0;
    for (slot *s = first; s < first + count; left -= s->len, s++) {
        *s = (slot){key_of(file, chunk++), (uint32_t)least(left, CHUNK_BYTES), (uint32_t)wanted, false};
        if (s->len > 0) (void)cnk_map_put(&cache->by_key, s->key, s); /* without memory it is read again */
    }
    return first;
}

int cnk_wal_read_cache_read(cnk_wal_read_cache *cache, cnk_wal_file *file, uint64_t pos, uint32_t len, uint32_t crc,
                            void *buf, chronik_error *err) {
    uint32_t copied = 0, found_crc = 0;

    for (bool goes_on = true; goes_on && copied < len;) {
        const uint64_t chunk = (pos + copied) / CHUNK_BYTES, at = (pos + copied) % CHUNK_BYTES;
        const uint32_t bytes = (uint32_t)least(len - copied, CHUNK_BYTES - at);

        pthread_mutex_lock(&cache->mutex);
        const slot *s = cnk_map_get(&cache->by_key, key_of(file, chunk));
        if (!s || s->len < at + bytes) s = fill(cache, file, chunk, pos + len);
        goes_on = s && s->len >= at + bytes;
        if (goes_on) {
            found_crc = cnk_crc32c_copy(found_crc, (uint8_t *)buf + copied, data_of(cache, s) + at, bytes);
            copied += bytes;
        }
        pthread_mutex_unlock(&cache->mutex);
    }
    if (copied == len && found_crc == crc) return 0;

    CNK_DEFER_CANCEL();
    chronik_error why = CHRONIK_ERROR_INIT;
    return cnk_error_if_failed(err, cnk_wal_file_read(file, pos, len, crc, buf, &why), &why);
}
