/* Reads entries of every kind by their index: for members of a group that were away for longer than the log reaches back.
 *
 * Callers take an I/O error for damage, so a read that fails with one is repeated once.
 *
 * Any thread may read, and blocks. */
#include "platform/base/crc32c.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "storage/tier/internal.h"
#include "storage/tier/losses.h"
#include "storage/tier/missing.h"
#include "storage/tier/sweep.h"

#define WINDOW_BYTES ((size_t)128 << 10) /* read at once */
#define LEFT_ROWS_MAX 16384u             /* of cnk_tier_entries_left */

typedef tier_found place;

typedef struct window { /* a piece of a pack */
    const cnk_pack *pack;
    uint8_t *pages;
    size_t capacity, skew, len;
    uint64_t from;
} window;

void cnk_tier_entries_free(cnk_tier_entries *e) {
    cnk_free(e->rows);
    cnk_writer_free(&e->bytes);
    *e = (cnk_tier_entries){0};
}

static int find(cnk_tier *t, uint64_t stream, uint64_t index, chronik_error *err, place *ret) {
    int rc = CHRONIK_ENOTFOUND;
    cnk_tier_lock(t);
    const tier_stream *s = cnk_tier_found_locked(t, stream);
    const tier_section *x = cnk_tier_section_of_locked(t, s, stream, index);
    if (x) rc = cnk_tier_use_locked(t, x, (tier_spot){.stream = stream, .index = index}, err, ret);
    cnk_tier_unlock(t);
    return rc;
}

static cnk_tier_stretch hole_at(cnk_tier *t, uint64_t stream, uint64_t index) {
    cnk_tier_stretch found = {0};

    cnk_tier_lock(t);
    const tier_stream *s = cnk_tier_found_locked(t, stream);
    for (uint32_t i = 0; s && i < s->hole_count; i++) {
        const tier_hole *h = &s->holes[i];
        if (h->first_index <= index && index <= h->last_index)
            found = (cnk_tier_stretch){h->last_index, h->first_offset, h->end_offset};
    }
    cnk_tier_unlock(t);
    return found;
}

static cnk_tier_stretch block_stretch(const place *p, uint32_t block) {
    const cnk_pack_block_row *b = &p->pack->blocks[block];
    const bool is_last = block + 1 == p->s->block_first + p->s->block_count;
    return (cnk_tier_stretch){is_last ? p->s->last_index : b[1].first_index - 1, b->base_offset, b->end_offset};
}

/* From the row's payload on, as much as the window holds, but not beyond the file that it is in. */
static int read_window(const cnk_pack *pack, const cnk_pack_row *row, window *w, chronik_error *err) {
    const uint64_t end = row->pos < pack->file_bytes ? pack->file_bytes : cnk_pack_bytes(pack);
    size_t len = row->len > WINDOW_BYTES || (pack->scattered && row->pos >= pack->file_bytes) ? row->len : WINDOW_BYTES;
    if (row->pos < end && len > end - row->pos) len = (size_t)(end - row->pos);
    const size_t span = CNK_PACK_SPAN(row->pos, len);
    w->len = 0;
    if (span > w->capacity) {
        if (w->pages) cnk_pages_free(w->pages, w->capacity);
        w->pages = cnk_pages_alloc(span);
        w->capacity = w->pages ? span : 0;
        if (!w->pages) return cnk_error(err, CHRONIK_ENOMEM, 0, "%s: no memory to read it", pack->path);
    }

    int rc = cnk_pack_read(pack, row->pos, len, w->pages, err, &w->skew);
    if (rc == CHRONIK_EIO) { /* the bad sector may lie behind this payload */
        len = row->len;
        rc = cnk_pack_read(pack, row->pos, len, w->pages, err, &w->skew);
    }
    if (rc) return rc;

    w->pack = pack;
    w->from = row->pos;
    w->len = len;
    return 0;
}

static int take_payload(const cnk_pack *pack, const cnk_pack_row *row, window *w, cnk_writer *to, chronik_error *err) {
    const bool there = w->pack == pack && row->pos >= w->from && row->pos + row->len <= w->from + w->len;
    const int rc = there ? 0 : read_window(pack, row, w, err);
    if (rc) return rc;

    const uint8_t *bytes = w->pages + w->skew + (row->pos - w->from);
    if (cnk_crc32c(0, bytes, row->len) != row->crc)
        return cnk_error(err, CHRONIK_ECORRUPT, 0, "%s: the payload of an entry fails its checksum", pack->path);
    cnk_write_bytes(to, bytes, row->len);
    return to->error;
}

static int take_row(const cnk_pack *pack, const cnk_pack_row *row, window *w, cnk_tier_entries *ret,
                    chronik_error *err) {
    int rc = cnk_array_reserve((void **)&ret->rows, &ret->capacity, ret->count + 1, sizeof *ret->rows);
    if (rc == 0 && row->len > 0) rc = take_payload(pack, row, w, &ret->bytes, err);
    if (rc) {
        ret->unread = (cnk_tier_stretch){row->index, row->base_offset, row->base_offset + row->count};
        return rc;
    }

    cnk_wal_place *to = &ret->rows[ret->count++];
    *to = (cnk_wal_place){.entry = {.index = row->index,
                                    .term = row->term,
                                    .kind = row->kind,
                                    .count = row->count,
                                    .base_offset = row->base_offset,
                                    .max_timestamp = row->max_timestamp,
                                    .len = row->len},
                          .crc = row->crc};
    memcpy(to->entry.aux, row->aux, sizeof to->entry.aux);
    return 0;
}

/* An empty one that stands where compaction has removed an entry; not one in whose place offsets are lost. */
static bool stands_in(const cnk_pack_row *row) {
    return row->kind == CNK_PACK_KIND_LOST && (int64_t)cnk_load_le64(row->aux) <= row->base_offset;
}

/* Of the block that has *next, or would have it. What is not there any more is passed over. */
static int read_left(cnk_tier *t, const place *p, uint64_t *next, uint64_t last, uint32_t bytes_max, window *w,
                     cnk_tier_entries *ret, bool *ret_full, chronik_error *err) {
    const uint32_t block = cnk_pack_block_of_index(p->pack, p->s, *next), end = p->s->block_first + p->s->block_count;
    tier_rows *rows = NULL;
    cnk_pack_cursor c;
    ret->unread = block_stretch(p, block);

    int rc = cnk_tier_rows_get(t, p->pack, p->instance, block, end, err, &rows);
    int more = rc ? 0 : cnk_pack_cursor_init(&c, p->pack, p->s, block, rows->bytes);
    if (rc == 0 && more == 0) more = cnk_pack_cursor_next(&c);
    for (; rc == 0 && more > 0; more = cnk_pack_cursor_next(&c)) {
        if (c.row.index < *next) continue;
        *ret_full = c.row.index > last || ret->count >= LEFT_ROWS_MAX ||
                    (ret->count > 0 && ret->bytes.len + c.row.len > bytes_max);
        if (c.row.index > last) *next = last + 1; /* what lies between has been compacted away */
        if (*ret_full) break;
        if (!stands_in(&c.row)) rc = take_row(p->pack, &c.row, w, ret, err);
        if (rc == 0) *next = c.row.index + 1;
    }
    cnk_tier_rows_unref(rows);
    if (rc != 0 || more < 0) return rc ? rc : more;
    if (!*ret_full) *next = block_stretch(p, block).last_index + 1;
    return 0;
}

static int read_range(cnk_tier *t, uint64_t stream, uint64_t index, uint64_t last, uint32_t bytes_max, bool may_sort,
                      cnk_tier_entries *ret, uint64_t *ret_next, chronik_error *err) {
    window w = {0};
    bool full = false;
    int rc = 0;
    ret->count = 0;
    cnk_writer_free(&ret->bytes);
    cnk_writer_growing(&ret->bytes, 0);
    *ret_next = index;
    while (rc == 0 && !full && *ret_next <= last) {
        place p = {0};
        rc = find(t, stream, *ret_next, err, &p);
        if (rc) ret->unread = hole_at(t, stream, *ret_next);
        if (rc == CHRONIK_ENOTFOUND)
            rc = cnk_error(err, CHRONIK_ECORRUPT, 0, "stream %llu: no pack has entry %llu", (unsigned long long)stream,
                           (unsigned long long)*ret_next);
        if (rc) break;

        ret->unread = (cnk_tier_stretch){p.s->last_index, p.s->first_offset, p.s->end_offset};
        rc = p.open ? 0 : cnk_tier_pack_load(t, p.pack, err);
        const size_t had = ret->bytes.len;
        if (rc == 0) rc = read_left(t, &p, ret_next, last, bytes_max, &w, ret, &full, err);
        if (may_sort) cnk_tier_sweep_alone(t, &p, ret->bytes.len - had);
        cnk_tier_pack_unuse(t, p.pack);
    }
    if (w.pages) cnk_pages_free(w.pages, w.capacity);
    if (*ret_next > last + 1) *ret_next = last + 1;
    return rc;
}

int cnk_tier_entries_left(cnk_tier *t, uint64_t stream, uint64_t index, uint64_t last, uint32_t bytes_max,
                          cnk_tier_entries *ret, uint64_t *ret_next, chronik_error *err) {
    const int rc = read_range(t, stream, index, last, bytes_max, true, ret, ret_next, err);
    return rc == CHRONIK_EIO ? read_range(t, stream, index, last, bytes_max, true, ret, ret_next, err) : rc;
}

int cnk_tier_range_check_step(cnk_tier *t, cnk_tier_range_check *r, uint32_t bytes_max, chronik_error *err,
                              uint64_t *ret_bytes) {
    cnk_tier_entries e = {0};
    const int rc = read_range(t, r->stream, r->next_index, r->last_index, bytes_max, false, &e, &r->next_index, err);

    const cnk_wal_entry *last = e.count > 0 ? &e.rows[e.count - 1].entry : NULL;
    if (last && last->base_offset + last->count > r->next_offset) r->next_offset = last->base_offset + last->count;
    *ret_bytes = e.bytes.len;
    cnk_tier_entries_free(&e);
    return rc;
}

uint64_t cnk_tier_index_before(cnk_tier *t, uint64_t stream, int64_t offset) {
    uint64_t index = 1;
    cnk_tier_lock(t);
    const tier_stream *s = cnk_tier_found_locked(t, stream);
    for (size_t i = 0; s && i < s->count && s->sections[i].s->first_offset < offset; i++)
        index = s->sections[i].s->first_index;
    cnk_tier_unlock(t);
    return index;
}

/* Of the block that has *next. *ret_gap: an entry is missing. */
static int read_block(cnk_tier *t, const place *p, uint64_t *next, uint32_t bytes_max, window *w, cnk_tier_entries *ret,
                      bool *ret_gap, chronik_error *err) {
    const uint32_t block = cnk_pack_block_of_index(p->pack, p->s, *next);
    tier_rows *rows = NULL;
    cnk_pack_cursor c;
    int rc = cnk_tier_rows_get(t, p->pack, p->instance, block, p->s->block_first + p->s->block_count, err, &rows);
    int more = rc ? 0 : cnk_pack_cursor_init(&c, p->pack, p->s, block, rows->bytes);
    if (rc == 0 && more == 0) more = cnk_pack_cursor_next(&c);
    for (; rc == 0 && more > 0 && !*ret_gap; more = cnk_pack_cursor_next(&c)) {
        if (c.row.index < *next) continue;
        if (ret->count > 0 && ret->bytes.len + c.row.len > bytes_max) break;
        *ret_gap = c.row.index > *next || c.row.kind == CNK_PACK_KIND_LOST;
        if (!*ret_gap) rc = take_row(p->pack, &c.row, w, ret, err);
        if (!*ret_gap && rc == 0) ++*next;
    }
    cnk_tier_rows_unref(rows);
    return rc ? rc : more < 0 ? more : 0;
}

static int read_gapless(cnk_tier *t, uint64_t stream, uint64_t index, uint32_t bytes_max, cnk_tier_entries *ret,
                        chronik_error *err) {
    window w = {0};
    bool gap = false;
    int rc = 0;
    ret->count = 0;
    cnk_writer_free(&ret->bytes);
    cnk_writer_growing(&ret->bytes, 0);
    for (uint64_t next = index, before = 0; rc == 0 && !gap && next != before && ret->bytes.len < bytes_max;) {
        place p = {0};
        before = next;
        rc = find(t, stream, next, err, &p);
        if (rc) break;
        rc = p.open ? 0 : cnk_tier_pack_load(t, p.pack, err);
        const size_t had = ret->bytes.len;
        if (rc == 0) rc = read_block(t, &p, &next, bytes_max, &w, ret, &gap, err);
        cnk_tier_sweep_alone(t, &p, ret->bytes.len - had);
        cnk_tier_pack_unuse(t, p.pack);
    }
    if (w.pages) cnk_pages_free(w.pages, w.capacity);
    return ret->count > 0 ? 0 : rc ? rc : CHRONIK_ENOTFOUND;
}

int cnk_tier_entries_read(cnk_tier *t, uint64_t stream, uint64_t index, uint32_t bytes_max, cnk_tier_entries *ret,
                          chronik_error *err) {
    const int rc = read_gapless(t, stream, index, bytes_max, ret, err);
    return rc == CHRONIK_EIO ? read_gapless(t, stream, index, bytes_max, ret, err) : rc;
}

/* Compaction keeps the entry that begins a term. So a removed entry has the term of the row before it. */
uint32_t cnk_tier_term_at(cnk_tier *t, uint64_t stream, uint64_t index) {
    chronik_error why = CHRONIK_ERROR_INIT;
    place p = {0};
    if (find(t, stream, index, &why, &p)) return 0;

    tier_rows *rows = NULL;
    cnk_pack_cursor c;
    int rc = p.open ? 0 : cnk_tier_pack_load(t, p.pack, &why);
    const uint32_t block = rc ? 0 : cnk_pack_block_of_index(p.pack, p.s, index);
    if (rc == 0) rc = cnk_tier_rows_get(t, p.pack, p.instance, block, block + 1, &why, &rows);
    if (rc == 0) rc = cnk_pack_cursor_init(&c, p.pack, p.s, block, rows->bytes);

    uint32_t term = 0;
    while (rc >= 0 && (rc = cnk_pack_cursor_next(&c)) > 0 && c.row.index <= index)
        term = c.row.kind == CNK_PACK_KIND_LOST ? 0 : c.row.term;

    cnk_tier_rows_unref(rows);
    cnk_tier_pack_unuse(t, p.pack);
    return rc < 0 ? 0 : term;
}

uint64_t cnk_tier_unstored_index(cnk_tier *t, uint64_t group, uint64_t index) {
    cnk_tier_lock(t);
    const uint64_t stored = cnk_tier_stored_to_locked(t, group, index, false);
    cnk_tier_unlock(t);
    return stored + 1;
}
