/* Makes a segment from the packs' entries of a stream, and puts it into the object store.
 *
 *     list the rows ─► lay out the object, compute its checksum ─► put it, with payloads read from the packs ─► open it
 *
 * The same rows and uid give the same bytes. So a replica that still has the entries can replace an object that the store has lost.
 *
 * Nothing is written to the disk. Several uploads may run at once, each in its own job. Each one takes its packs into use. */
#include <stdio.h>

#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "storage/tier/internal.h"
#include "storage/tier/space.h"

enum { PACKS_MAX = 64, WINDOW_BYTES = 1 << 20 };
#define BYTE_NS_MAX 250u /* the pace leaves each upload 4 MB/s, so that its request does not time out */

typedef struct upload {
    cnk_tier *t;
    cnk_tier_upload *asked;
    const cnk_pack *lost; /* the segment that is made again; NULL: a new one is made */
    uint64_t last_index;  /* no entry behind it */
    chronik_error *err;
    struct {
        cnk_pack *pack; /* in use */
        const cnk_pack_section *s;
    } from[PACKS_MAX];
    uint32_t count, at; /* at: the one whose rows are listed */
    cnk_pack_list list;
    uint64_t next, bytes;
    uint8_t *rows;
    bool full; /* what comes next is not for this one */
    /* what has been read last */
    uint8_t *window;
    size_t window_len;
    uint32_t window_of;
    uint64_t window_pos;
    int failed; /* reading a pack */
} upload;

/* Takes into use the packs that have the entries from the first one on, without a gap. */
static void gather(upload *u) {
    uint64_t next = u->asked->first_index, bytes = 0;
    cnk_tier_lock(u->t);
    const tier_stream *s = cnk_tier_found_locked(u->t, u->asked->group);
    for (size_t i = 0; s && i < s->count && u->count < PACKS_MAX && bytes <= u->asked->bytes_max; i++) {
        const tier_section *x = &s->sections[i];
        if (x->s->last_index < next) continue;
        if (next > u->last_index) break;
        if (x->s->first_index > next && u->count > 0)
            break; /* what lies between them is missing: no segment hides that */
        u->from[u->count].pack = cnk_tier_pack_use_locked(u->t, x->in);
        u->from[u->count++].s = x->s;
        next = x->s->last_index + 1;
        bytes += x->s->control_bytes + x->s->data_bytes;
    }
    cnk_tier_unlock(u->t);
}

static bool fits(const upload *u, const cnk_pack_row *row) {
    if (row->index > u->last_index) return false;
    if (u->list.entry_count > 0 && u->bytes + row->len > u->asked->bytes_max) return false;
    return row->kind != CNK_PACK_KIND_DATA || row->base_offset + row->count <= u->asked->end;
}

static int list_block(upload *u, uint32_t block) {
    const cnk_pack *pack = u->from[u->at].pack;
    const uint8_t *bytes = NULL;
    cnk_pack_cursor c;
    int rc = cnk_pack_block_read(pack, block, u->rows, u->err, &bytes);
    if (rc == 0) rc = cnk_pack_cursor_init(&c, pack, u->from[u->at].s, block, bytes);
    while (rc == 0 && !u->full && (rc = cnk_pack_cursor_next(&c)) > 0) {
        rc = 0;
        if (c.row.index < u->next) continue;
        u->full = !fits(u, &c.row);
        if (u->full) break;
        rc = cnk_pack_list_row(&u->list, &c.row, (uint64_t)u->at << TIER_SOURCE_SHIFT | c.row.pos);
        u->next = c.row.index + 1;
        u->bytes += c.row.len;
    }
    return rc;
}

static int list_rows(upload *u) {
    u->rows = cnk_pages_alloc(CNK_PACK_BLOCK_BUFFER_BYTES);
    int rc = u->rows ? cnk_pack_list_section(&u->list, CNK_STREAM_GROUP(u->asked->group)) : CHRONIK_ENOMEM;
    for (u->next = u->asked->first_index; rc == 0 && u->at < u->count && !u->full; u->at++) {
        const cnk_pack_section *s = u->from[u->at].s;
        rc = cnk_tier_pack_load(u->t, u->from[u->at].pack, u->err);
        for (uint32_t b = s->block_first; rc == 0 && !u->full && b < s->block_first + s->block_count; b++)
            rc = list_block(u, b);
    }
    if (rc == 0) rc = cnk_pack_list_end(&u->list);
    if (rc == 0 && (u->list.section_count == 0 || u->list.sections[0].data_bytes == 0))
        rc = CHRONIK_ENOTFOUND; /* what has no record goes with those that follow */
    return rc;
}

/* Uploads keep to the pace, unless the space of their pack is wanted. */
static bool is_paced(cnk_tier *t, const cnk_pack *pack) {
    if (!t->options.sleep || atomic_load(&t->stopping)) return false;
    cnk_tier_lock(t);
    const bool presses = pack->seq <= t->wanted_seq || atomic_load(&t->crowded);
    cnk_tier_unlock(t);
    return !presses;
}

/* A slow upload must not hold deleted packs while the disk needs their space. The next one reads the packs that have replaced them. */
static bool is_outdated(const upload *u) {
    bool holds = false;
    if (u->lost || !cnk_tier_space_is_short(u->t)) return false;

    cnk_tier_lock(u->t);
    const tier_stream *s = cnk_tier_found_locked(u->t, u->asked->group);
    const bool is_deleted = !s || s->first_wanted >= u->next;
    for (uint32_t i = 0; i < u->count; i++) holds |= u->from[i].pack->owner == NULL;
    cnk_tier_unlock(u->t);

    return is_deleted || (holds && cnk_tier_space_need(u->t) == CNK_SPACE_URGENT);
}

/* Fills the window from `pos` on. In a scattered pack, other streams' payloads follow the `wanted` bytes. */
static int read_window(upload *u, uint32_t of, uint64_t pos, size_t wanted) {
    cnk_tier *t = u->t;
    const cnk_pack *pack = u->from[of].pack;
    const bool paced = is_paced(t, pack);
    const uint64_t end = pos < pack->file_bytes ? pack->file_bytes : cnk_pack_bytes(pack);
    size_t skew = 0, n = paced ? cnk_wal_pace_step(t->wal, CNK_WORK_UPLOAD, WINDOW_BYTES) : WINDOW_BYTES;
    n -= (size_t)(pos % CNK_PACK_ALIGN);
    if (n > end - pos) n = (size_t)(end - pos);
    if (n > wanted && pack->scattered && pos >= pack->file_bytes) n = wanted;
    u->window_len = 0;
    const int rc = cnk_pack_read(pack, pos, n, u->window, u->err, &skew);
    if (rc) return rc;
    u->window_of = of;
    u->window_pos = pos - skew;
    u->window_len = n + skew;
    if (!paced) cnk_wal_pace_bypass(t->wal);
    const uint64_t ns = paced ? cnk_wal_pace_pay(t->wal, CNK_WORK_UPLOAD, n) : 0, ns_max = (uint64_t)n * BYTE_NS_MAX;
    if (ns > 0) t->options.sleep(t->io, ns < ns_max ? ns : ns_max);
    return 0;
}

/* A piece of a payload, which is read with what comes behind it: bodies are sent from front to back. */
static int read_source(void *arg, uint64_t src, void *buf, size_t len) {
    upload *u = arg;
    const uint32_t of = (uint32_t)(src >> TIER_SOURCE_SHIFT);
    uint64_t pos = src & ((UINT64_C(1) << TIER_SOURCE_SHIFT) - 1);
    for (uint8_t *to = buf; len > 0;) {
        if (u->window_len == 0 || u->window_of != of || pos < u->window_pos || pos >= u->window_pos + u->window_len) {
            u->failed = read_window(u, of, pos, len);
            if (u->failed) return u->failed;
        }
        const size_t at = (size_t)(pos - u->window_pos), there = u->window_len - at, n = there < len ? there : len;
        memcpy(to, u->window + at, n);
        to += n;
        pos += n;
        len -= n;
    }
    return 0;
}

typedef struct body {
    upload *u;
    const cnk_pack_image *image;
} body;

static int read_body(void *arg, uint64_t pos, void *buf, size_t len) {
    const body *b = arg;
    if (is_outdated(b->u)) return CHRONIK_ENOTFOUND;

    return cnk_pack_image_read(b->image, pos, buf, len, read_source, b->u);
}

/* Readers' way to it: the store has it, whole as far as its end says, and it is this one. */
static int verify(const upload *u, const char *key) {
    const cnk_segment *s = &u->asked->segment;
    cnk_pack *known = cnk_segment_pack(s, u->t->options.objects, key), *opened = NULL;
    if (!known) return CHRONIK_ENOMEM;
    int rc = cnk_pack_open_long(known->io, key, s->bytes, u->err, &opened);
    if (rc == 0 && cnk_pack_complete(known, opened))
        rc = cnk_error(u->err, CHRONIK_ECORRUPT, 0, "%s: the store has something else than was put there", key);
    cnk_pack_unref(opened);
    cnk_pack_unref(known);
    return rc;
}

/* The directory's checksum covers those of the rows, which have those of the payloads. */
static bool is_same(const cnk_segment *made, const cnk_pack *lost) {
    return made->bytes == lost->file_bytes && made->directory_pos == lost->directory_pos &&
           made->directory_len == lost->directory_len && made->directory_crc == lost->directory_crc;
}

/* EEXIST: an earlier try of this very call, whose answer was lost; for nobody else has the uid that is in the key. */
static int put(upload *u) {
    cnk_tier_upload *a = u->asked;
    char key[CNK_TIER_KEY_BYTES];
    uint8_t uid[16];
    cnk_pack_image *image = NULL;
    uint32_t crc = 0;
    if (u->lost)
        memcpy(uid, u->lost->uid, sizeof uid);
    else
        u->t->io->entropy(u->t->io->entropy_self, uid, sizeof uid);
    int rc = cnk_pack_image_new(&u->list, uid, a->term, u->err, &a->segment, &crc, &image);
    if (rc) return rc;
    u->window = cnk_pages_alloc(WINDOW_BYTES + CNK_PACK_ALIGN);
    if (u->lost && !is_same(&a->segment, u->lost)) {
        rc = CHRONIK_ENOTFOUND;
    } else if (u->window) {
        body b = {u, image};
        const chronik_store_body object = {
            .size = sizeof object, .length = a->segment.bytes, .crc32c = crc, .read = read_body, .arg = &b};
        a->key(a->arg, &a->segment, key);
        rc = a->store->put(a->store_self, key, &object, u->lost == NULL, u->err);
        if (rc == 0 || rc == CHRONIK_EEXIST) rc = verify(u, key);
    } else {
        rc = CHRONIK_ENOMEM;
    }
    cnk_pack_image_free(image);
    return rc;
}

static int run(cnk_tier *t, cnk_tier_upload *asked, const cnk_pack *lost, chronik_error *err) {
    chronik_error why = CHRONIK_ERROR_INIT;
    upload *u = cnk_calloc(1, sizeof *u);
    if (!u) return cnk_error(err, CHRONIK_ENOMEM, 0, "no memory for an upload");
    u->t = t;
    u->asked = asked;
    u->lost = lost;
    u->last_index = lost ? lost->sections->last_index : UINT64_MAX;
    u->err = &why;
    cnk_pack_list_init(&u->list);
    gather(u);
    int rc = u->count > 0 ? list_rows(u) : CHRONIK_ENOTFOUND;
    if (rc == CHRONIK_EINVAL) rc = CHRONIK_ECORRUPT; /* the rows break the rules of order */
    if (rc == 0) rc = put(u);
    while (u->count > 0) cnk_tier_pack_unuse(t, u->from[--u->count].pack);
    cnk_tier_lock(t);
    t->stats.uploads += rc == 0;
    t->stats.uploaded_bytes += rc == 0 ? asked->segment.bytes : 0;
    t->stats.upload_failures += rc != 0 && rc != CHRONIK_ENOTFOUND && !lost;
    cnk_tier_unlock(t);
    cnk_pack_list_free(&u->list);
    if (u->rows) cnk_pages_free(u->rows, CNK_PACK_BLOCK_BUFFER_BYTES);
    if (u->window) cnk_pages_free(u->window, WINDOW_BYTES + CNK_PACK_ALIGN);
    cnk_free(u);
    if (rc && !why.text[0]) cnk_error(&why, rc, 0, "nothing can be uploaded: %s", chronik_strerror(rc));
    return rc ? cnk_error_because(err, rc, &why) : 0;
}

int cnk_tier_upload_run(cnk_tier *t, cnk_tier_upload *asked, chronik_error *err) { return run(t, asked, NULL, err); }

static void key_of_lost(void *arg, const cnk_segment *segment, char *ret_key) {
    (void)segment;
    snprintf(ret_key, CNK_TIER_KEY_BYTES, "%s", ((const cnk_pack *)arg)->path);
}

int cnk_tier_segment_replace(cnk_tier *t, uint64_t group, const chronik_store_ops *store, void *store_self,
                             chronik_error *err) {
    chronik_error why = CHRONIK_ERROR_INIT;
    cnk_tier_upload asked = {.store = store,
                             .store_self = store_self,
                             .group = group,
                             .end = INT64_MAX,
                             .bytes_max = UINT64_MAX,
                             .key = key_of_lost};
    tier_found f;
    bool checked = false;
    int rc = cnk_tier_page_replace(t, &asked, err);
    if (rc != CHRONIK_ENOTFOUND) return rc;
    cnk_tier_lock(t);
    rc = cnk_tier_segment_due_locked(t, group, err, &f, &checked);
    cnk_tier_unlock(t);
    if (rc) return rc;
    cnk_pack *lost = f.pack;
    if (checked) {
        cnk_tier_pack_unuse(t, lost);
        return CHRONIK_ENOTFOUND;
    }
    asked.first_index = f.s->first_index;
    asked.arg = lost;
    rc = run(t, &asked, lost, &why);
    if (rc == CHRONIK_ENOTFOUND)
        rc = cnk_error(&why, CHRONIK_ECORRUPT, 0,
                       "%s is lost, and this disk has only a part of it: see chronik-recovery(7)",
                       strrchr(lost->path, '/') ? strrchr(lost->path, '/') + 1 : lost->path);
    cnk_tier_pack_unuse(t, lost);
    return rc ? cnk_error_because(err, rc, &why) : 0;
}

void cnk_tier_upload_failed(cnk_tier *t) {
    cnk_tier_lock(t);
    t->stats.upload_failures++;
    cnk_tier_unlock(t);
}
