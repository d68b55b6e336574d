/* See store.h. The segments that were opened last stay open, so a read mostly takes one request. */
#include "storage/log/store.h"

#include <pthread.h>
#include <stdio.h>

#include "platform/base/crc32c.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "storage/store/handle.h"

enum { PREFIX_MAX = 512, PLACE_BYTES = PREFIX_MAX + 32, KEY_BYTES = PLACE_BYTES + 80, OPEN_MAX = 8 };

struct cnk_log_store {
    chronik_store *handle;
    cnk_store store;
    cnk_objects *objects;
    char place[PLACE_BYTES]; /* {prefix}/{stream} */
    pthread_mutex_t mutex;
    cnk_pack *open[OPEN_MAX]; /* [mutex] */
    size_t opened;            /* [mutex] */
};

int cnk_log_store_new(const chronik_io *io, chronik_store *store, const char *prefix, uint64_t stream,
                      chronik_error *err, cnk_log_store **ret_store) {
    const size_t len = strlen(prefix);
    if (len > PREFIX_MAX) return cnk_error(err, CHRONIK_EINVAL, 0, "the prefix is longer than %d bytes", PREFIX_MAX);
    cnk_log_store *s = cnk_calloc(1, sizeof *s);
    if (!s) return cnk_error(err, CHRONIK_ENOMEM, 0, "no memory for the log's store");
    pthread_mutex_init(&s->mutex, NULL);
    snprintf(s->place, sizeof s->place, "%s%s%llu", prefix, len > 0 && prefix[len - 1] != '/' ? "/" : "",
             (unsigned long long)stream);
    int rc = cnk_store_key_check(s->place, err);
    if (!rc) rc = cnk_store_handle_ref(store, err);
    if (!rc) {
        s->handle = store;
        s->store.ops = chronik_store_ops_get(store, &s->store.self);
        if (cnk_objects_new(io, &s->store, false, &s->objects))
            rc = cnk_error(err, CHRONIK_ENOMEM, 0, "no memory for the log's store");
    }
    if (rc)
        cnk_log_store_free(s);
    else
        *ret_store = s;
    return rc;
}

void cnk_log_store_free(cnk_log_store *s) {
    if (!s) return;
    for (size_t i = 0; i < OPEN_MAX; i++) cnk_pack_unref(s->open[i]);
    cnk_objects_free(s->objects);
    chronik_store_free(s->handle);
    pthread_mutex_destroy(&s->mutex);
    cnk_free(s);
}

/* ---- objects -------------------------------------------------------------------------------------------------------- */

static const char *key_of(const cnk_log_store *s, const cnk_segment *segment, char ret_key[KEY_BYTES]) {
    snprintf(ret_key, KEY_BYTES, "%s/%020lld-%020lld.%016llx.segment", s->place,
             (long long)segment->section.first_offset, (long long)segment->section.end_offset - 1,
             (unsigned long long)cnk_load_be64(segment->uid));
    return ret_key;
}

/* For the errors of packs, whose own texts are missing or speak of a node. */
static int explain(int rc, const char *key, chronik_error *err) {
    if (rc == CHRONIK_ECORRUPT)
        return cnk_error(err, rc, 0, "%s is damaged in the store; restore the object, or trim the log past it", key);
    if (rc == CHRONIK_ENOTFOUND)
        return cnk_error(err, rc, 0, "the store lacks %s; check the store and the prefix, or trim the log past it",
                         key);
    if (rc == CHRONIK_ENOMEM || rc == CHRONIK_EUNSUPPORTED)
        return cnk_error(err, rc, 0, "%s: %s", key, chronik_strerror(rc));
    return rc;
}

static int open_segment(const cnk_log_store *s, const cnk_segment *segment, chronik_error *err, cnk_pack **ret_pack) {
    char key[KEY_BYTES];
    cnk_pack *pack = cnk_segment_pack(segment, cnk_objects_io(s->objects), key_of(s, segment, key)), *found = NULL;
    int rc = pack ? cnk_pack_open_long(pack->io, key, segment->bytes, err, &found) : CHRONIK_ENOMEM;
    if (!rc) rc = cnk_pack_complete(pack, found);
    cnk_pack_unref(found);
    if (rc)
        cnk_pack_unref(pack);
    else
        *ret_pack = pack;
    (void)explain(rc, key, err);
    return rc;
}

int cnk_log_store_check(cnk_log_store *s, const cnk_segment *segment, chronik_error *err) {
    cnk_pack *pack = NULL;
    const int rc = open_segment(s, segment, err, &pack);
    cnk_pack_unref(pack);
    return rc;
}

/* EEXIST: the store has repeated a request whose answer was lost, for nobody else has the nonce. */
int cnk_log_store_put(cnk_log_store *s, const cnk_segment *segment, const chronik_store_body *body, bool again,
                      chronik_error *err) {
    char key[KEY_BYTES];
    chronik_error why = CHRONIK_ERROR_INIT;
    int rc = s->store.ops->put(s->store.self, key_of(s, segment, key), body, !again, &why);
    if (rc && rc != CHRONIK_EEXIST) return cnk_error_because(err, rc, &why);
    rc = cnk_log_store_check(s, segment, err);
    if (rc != CHRONIK_ECORRUPT && rc != CHRONIK_ENOTFOUND) return rc;
    return cnk_error(err, rc, 0, "the store does not return %s as it was put; its records stay on the disk", key);
}

int cnk_log_store_remove(cnk_log_store *s, const cnk_segment *segment, chronik_error *err) {
    char key[KEY_BYTES];
    return s->store.ops->remove(s->store.self, key_of(s, segment, key), err);
}

/* ---- open segments -------------------------------------------------------------------------------------------------- */

static cnk_pack *cache_find(cnk_log_store *s, const cnk_segment *segment) {
    cnk_pack *pack = NULL;
    pthread_mutex_lock(&s->mutex);
    for (size_t i = 0; i < OPEN_MAX && !pack; i++)
        if (s->open[i] && memcmp(s->open[i]->uid, segment->uid, sizeof segment->uid) == 0)
            pack = cnk_pack_ref(s->open[i]);
    pthread_mutex_unlock(&s->mutex);
    return pack;
}

static void cache_add(cnk_log_store *s, cnk_pack *pack) {
    pthread_mutex_lock(&s->mutex);
    cnk_pack **slot = &s->open[s->opened++ % OPEN_MAX];
    cnk_pack_unref(*slot);
    *slot = cnk_pack_ref(pack);
    pthread_mutex_unlock(&s->mutex);
}

/* An open segment keeps the end of its object. After an error that must be read again. */
static void cache_drop(cnk_log_store *s, const cnk_pack *pack) {
    pthread_mutex_lock(&s->mutex);
    for (size_t i = 0; i < OPEN_MAX; i++) {
        if (s->open[i] != pack) continue;
        cnk_pack_unref(s->open[i]);
        s->open[i] = NULL;
    }
    pthread_mutex_unlock(&s->mutex);
}

/* ---- reading -------------------------------------------------------------------------------------------------------- */

typedef struct reading {
    const cnk_pack *pack;
    int64_t offset, since_ms;
    uint32_t bytes_max;
    chronik_error *err;
    cnk_pack_row *rows; /* their batches lie side by side */
    size_t count, capacity, len;
    bool full;
} reading;

static bool is_skipped(const reading *r, int64_t end_offset, int64_t max_timestamp) {
    return r->count == 0 && (end_offset <= r->offset || (r->since_ms >= 0 && max_timestamp < r->since_ms));
}

static int choose_in_block(reading *r, uint32_t block, uint8_t *buffer) {
    const uint8_t *bytes = NULL;
    cnk_pack_cursor c;
    int rc = cnk_pack_block_read(r->pack, block, buffer, r->err, &bytes);
    if (!rc) rc = cnk_pack_cursor_init(&c, r->pack, r->pack->sections, block, bytes);
    if (rc) return rc;
    while ((rc = cnk_pack_cursor_next(&c)) > 0) {
        if (is_skipped(r, c.row.base_offset + c.row.count, c.row.max_timestamp)) continue;
        r->full = r->count > 0 && r->len + c.row.len > r->bytes_max;
        if (r->full) return 0;
        if (cnk_array_reserve((void **)&r->rows, &r->capacity, r->count + 1, sizeof *r->rows)) return CHRONIK_ENOMEM;
        r->rows[r->count++] = c.row;
        r->len += c.row.len;
    }
    return rc;
}

static int choose_rows(reading *r) {
    uint8_t *buffer = cnk_pages_alloc(CNK_PACK_BLOCK_BUFFER_BYTES);
    int rc = buffer ? 0 : CHRONIK_ENOMEM;
    for (uint32_t i = 0; !rc && !r->full && i < r->pack->block_count; i++)
        if (!is_skipped(r, r->pack->blocks[i].end_offset, r->pack->blocks[i].max_timestamp))
            rc = choose_in_block(r, i, buffer);
    cnk_pages_free(buffer, CNK_PACK_BLOCK_BUFFER_BYTES);
    return rc == CHRONIK_ECORRUPT && r->count > 0 ? 0 : rc;
}

static int read_rows(const reading *r, cnk_log_batches *batches) {
    const chronik_io *io = r->pack->io;
    uint8_t *data = cnk_malloc(r->len);
    if (!data) return CHRONIK_ENOMEM;
    const int64_t got = io->disk_ops->read(io->disk, r->pack->file, data, r->len, r->rows->pos, r->err);
    size_t sound = 0;
    for (const cnk_pack_row *row = r->rows; row < r->rows + r->count; row++) {
        if ((int64_t)(sound + row->len) > got || cnk_crc32c(0, data + sound, row->len) != row->crc) break;
        sound += row->len;
    }
    if (sound == 0) {
        cnk_free(data);
        return got < 0 ? (int)got : CHRONIK_ECORRUPT;
    }
    batches->data = data;
    batches->len = sound;
    return 0;
}

int cnk_log_store_read(cnk_log_store *s, const cnk_segment *segment, int64_t since_ms, uint32_t bytes_max,
                       chronik_error *err, cnk_log_batches *batches) {
    cnk_pack *pack = cache_find(s, segment);
    if (!pack) {
        const int rc = open_segment(s, segment, err, &pack);
        if (rc) return rc;
        cache_add(s, pack);
    }
    reading r = {.pack = pack, .offset = batches->offset, .since_ms = since_ms, .bytes_max = bytes_max, .err = err};
    int rc = choose_rows(&r);
    if (!rc && r.count > 0) rc = read_rows(&r, batches);
    if (explain(rc, pack->path, err)) cache_drop(s, pack);
    cnk_free(r.rows);
    cnk_pack_unref(pack);
    return rc;
}
