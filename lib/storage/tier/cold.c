/* Reads entries that have left the WAL: implements cnk_log_cold of log/log.h.
 *
 * The path of a read:
 *   1. Find the stream's section under the catalog's mutex, and take its pack into use. Open the pack if it is closed.
 *   2. Get the row block, from the cache or with one read.
 *   3. Find a stretch of payloads that lie side by side. Read it in pieces into the caller's rope, and check each
 *      payload's CRC there. Readers of a scattered pack get slices of shared windows instead (sweep.c). Small stretches
 *      are copied from sheets, which neighbours share (sheets.c).
 *
 * Any thread may read. A read holds only its use of the pack and references to rows.
 *
 * Damage ends a read. The data before it is returned, and data behind it stays readable. */
#include "platform/base/assert.h"
#include "platform/base/crc32c.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "platform/io/file_limits.h"
#include "storage/store/store.h"
#include "storage/tier/internal.h"
#include "storage/tier/sheets.h"
#include "storage/tier/sweep.h"

#define READ_BYTES ((size_t)1 << 20) /* a piece: with what lies before and after it, it fits a chunk */

/* One stretch of neighbouring DATA rows in one block. */
typedef struct stretch {
    cnk_pack_cursor from; /* its row is the first one */
    uint32_t rows;        /* DATA rows */
    uint64_t pos, len;
    bool full; /* the next row does not fit, or lies behind `end` */
} stretch;

typedef tier_found found;

static uint64_t cold_bytes_hint(void *self, uint64_t stream, int64_t offset, int64_t end, uint64_t limit);
static int cold_read(void *self, uint64_t stream, int64_t offset, int64_t end, uint32_t bytes_max, bool one_always,
                     cnk_rope *out, int64_t *ret_next, chronik_error *err);
static int cold_find_timestamp(void *self, uint64_t stream, int64_t timestamp, int64_t offset, int64_t end,
                               int64_t *ret_base_offset, chronik_error *err);
static int cold_find_kept(void *self, uint64_t stream, int64_t end, cnk_log_keeper *keeper, chronik_error *err);
static bool cold_is_far(void *self, uint64_t stream, int64_t offset);

const cnk_log_cold cnk_tier_cold_ops = {sizeof(cnk_log_cold), NULL,           cold_bytes_hint, cold_read,
                                        cold_find_timestamp,  cold_find_kept, cold_is_far};

/* ---- finding ---- */

/* A lost page is no damage until its repair has failed. Clients retry after EAGAIN, and give up after ECORRUPT. */
static int use_for_reader_locked(cnk_tier *t, const tier_section *x, tier_spot spot, chronik_error *err,
                                 found *ret_found) {
    if (!x->in->page || x->in->page->is_beyond_repair) return cnk_tier_use_locked(t, x, spot, err, ret_found);

    chronik_error why = CHRONIK_ERROR_INIT;
    const int rc = cnk_tier_use_locked(t, x, spot, &why, ret_found);
    if (rc == CHRONIK_ECORRUPT)
        return cnk_error(err, CHRONIK_EAGAIN, 0, "%s; the node rebuilds it from its segments", why.text);

    return rc ? cnk_error_because(err, rc, &why) : 0;
}

/* Takes into use the pack with the first section that ends after the offset and begins below `end`. ENOTFOUND:
 * there is none; ECORRUPT: the offset is known to be missing. With `enters`, a page is read, and gives its segment. */
static int find_row(cnk_tier *t, uint64_t stream, int64_t offset, int64_t end, bool enters, chronik_error *err,
                    found *ret_found) {
    int rc = CHRONIK_ENOTFOUND;
    cnk_tier_lock(t);
    const tier_stream *s = cnk_tier_found_locked(t, stream);
    const tier_section *x = cnk_tier_section_at_locked(t, s, stream, offset);
    int hole = s ? cnk_tier_hole_check(s, offset, err) : 0;
    if (hole) {
        rc = hole;
    } else if (x && x->s->first_offset < end && enters) {
        rc = use_for_reader_locked(t, x, (tier_spot){.stream = stream, .offset = offset}, err, ret_found);
    } else if (x && x->s->first_offset < end) {
        *ret_found = cnk_tier_row_use_locked(t, x);
        rc = 0;
    }
    cnk_tier_unlock(t);
    return rc;
}

static int find(cnk_tier *t, uint64_t stream, int64_t offset, int64_t end, chronik_error *err, found *ret_found) {
    return find_row(t, stream, offset, end, true, err, ret_found);
}

/* Gives a page back for its segment with the offset. After an error nothing is in use. */
static int enter(cnk_tier *t, uint64_t stream, int64_t offset, chronik_error *err, found *f) {
    cnk_tier_pack_unuse(t, f->pack);
    return find(t, stream, offset, INT64_MAX, err, f);
}

static int open_found(cnk_tier *t, const found *f, chronik_error *err) {
    chronik_error why = CHRONIK_ERROR_INIT;
    int rc = f->open ? 0 : cnk_tier_pack_load(t, f->pack, &why);
    if (rc == 0) return 0;
    if (cnk_lacks_descriptors(why.sys_errno)) rc = CHRONIK_EAGAIN; /* readers wait, and the log says why */
    return cnk_error(err, rc, 0, "stream %016llx, offsets %lld to %lld: %s", (unsigned long long)f->s->stream,
                     (long long)f->s->first_offset, (long long)(f->s->end_offset - 1), why.text);
}

/* In a pack that is not open, the whole section. */
static uint64_t section_bytes_hint(const tier_section *x, int64_t offset, int64_t end) {
    const cnk_pack *p = x->in->pack;
    if (!p->file) return x->s->data_bytes;
    uint32_t from = cnk_pack_block_of_offset(p, x->s, offset), to = cnk_pack_block_of_offset(p, x->s, end);
    uint64_t low = from == UINT32_MAX ? x->s->data_bytes : p->blocks[from].data_pos;
    bool last = to == UINT32_MAX || to + 1 == x->s->block_first + x->s->block_count;
    return (last ? x->s->data_bytes : p->blocks[to + 1].data_pos) - low;
}

static uint64_t cold_bytes_hint(void *self, uint64_t stream, int64_t offset, int64_t end, uint64_t limit) {
    cnk_tier *t = self;
    uint64_t bytes = 0;
    cnk_tier_lock(t);
    const tier_stream *s = cnk_tier_found_locked(t, stream);
    if (s && cnk_tier_hole_check(s, offset, NULL)) bytes = 1; /* to be asked for, and then told */
    while (offset < end && bytes < limit) {
        const tier_section *x = cnk_tier_section_at_locked(t, s, stream, offset);
        if (!x || x->s->first_offset >= end) break;
        bytes += section_bytes_hint(x, offset, end);
        offset = x->s->end_offset > offset ? x->s->end_offset : offset + 1;
    }
    cnk_tier_unlock(t);
    return bytes < limit ? bytes : limit;
}

static bool cold_is_far(void *self, uint64_t stream, int64_t offset) {
    cnk_tier *t = self;
    cnk_tier_lock(t);
    const tier_section *x = cnk_tier_section_at_locked(t, cnk_tier_found_locked(t, stream), stream, offset);
    const bool far = x && x->in->far;
    cnk_tier_unlock(t);
    return far;
}

/* A reader has come to the offset in a segment. Near its end, the next segments are fetched ahead. */
static void fetch_ahead(cnk_tier *t, const found *f, uint64_t stream, int64_t offset) {
    cnk_objects_ahead ahead = cnk_objects_beyond(f->pack->io, f->pack->file, offset >= f->s->end_offset);
    for (offset = f->s->end_offset; ahead.windows > 0;) {
        found next;
        if (find(t, stream, offset, INT64_MAX, NULL, &next)) return;
        if (next.pack->io == f->pack->io)
            cnk_objects_fetch(next.pack->io, next.pack->path, next.pack->file_bytes, &ahead);
        else
            ahead.windows = 0;
        offset = next.s->end_offset;
        cnk_tier_pack_unuse(t, next.pack);
    }
}

/* ---- reading ---- */

/* The store has lost an open segment. That is damage unless the segment has been dropped: ENOTFOUND would mean "no more records". */
static int lost(cnk_tier *t, const found *f, chronik_error *err) {
    cnk_tier_lock(t);
    const bool wanted = f->pack->io != t->io && cnk_tier_section_of_locked(t, NULL, f->s->stream, f->s->last_index);
    cnk_tier_unlock(t);
    return wanted ? cnk_error(err, CHRONIK_ECORRUPT, 0, "%s is missing from the object store", f->pack->path)
                  : CHRONIK_ENOTFOUND;
}

/* An open segment keeps bytes of its object in memory. The operator may restore a damaged object, so those bytes must go.
 * Returns true if the read is to be repeated, since they may have been from before that. */
static bool close_damaged(cnk_tier *t, const found *f, int code, bool *has_repeated) {
    if (code != CHRONIK_ECORRUPT || f->pack->io == t->io) return false;

    const bool repeats = cnk_tier_pack_close(t, f->pack) && !*has_repeated;
    *has_repeated |= repeats;
    return repeats;
}

static int rows_damaged(const found *f, uint32_t block, int code, chronik_error *err) {
    const cnk_pack_block_row *b = &f->pack->blocks[block];
    return cnk_error(err, code, 0, "%s: stream %016llx, offsets %lld to %lld: the row block at %llu %s", f->pack->path,
                     (unsigned long long)f->s->stream, (long long)b->base_offset, (long long)(b->end_offset - 1),
                     (unsigned long long)b->pos,
                     code == CHRONIK_EUNSUPPORTED ? "was written by a newer version" : "is damaged");
}

/* The block's next DATA row that ends after the offset. 1, or 0 where there is none, or what is wrong with the rows. */
static int next_data(cnk_pack_cursor *c, int64_t offset) {
    int more;
    do more = cnk_pack_cursor_next(c);
    while (more > 0 && (c->row.kind != CNK_PACK_KIND_DATA || c->row.base_offset + c->row.count <= offset));
    return more;
}

/* Gathers DATA rows from the cursor's on, as many as are wanted and lie side by side. The cursor is then at the row behind them;
 * returns what next_data does. */
static int gather(cnk_pack_cursor *c, int64_t end, uint64_t bytes_max, bool one_always, stretch *ret_stretch) {
    stretch x = {.from = *c, .pos = c->row.pos};
    int more = 1;
    for (; more > 0; more = next_data(c, 0)) {
        const cnk_pack_row *r = &c->row;
        bool fits = x.len + r->len <= bytes_max || (one_always && x.rows == 0);
        x.full = r->base_offset >= end || !fits;
        if (x.full || r->pos != x.pos + x.len) break;
        x.rows++;
        x.len += r->len;
    }
    *ret_stretch = x;
    return more;
}

static int payload_damaged(const found *f, const cnk_pack_row *r, chronik_error *err) {
    uint64_t pos = r->pos;
    const char *path = cnk_pack_where(f->pack, &pos);
    return cnk_error(err, CHRONIK_ECORRUPT, 0,
                     "%s: stream %016llx, offsets %lld to %lld: the payload at %llu fails its checksum", path,
                     (unsigned long long)f->s->stream, (long long)r->base_offset,
                     (long long)(r->base_offset + r->count - 1), (unsigned long long)pos);
}

/* Adds a piece of a stretch to the rope, and says where it lies. It may shorten the piece. */
static int read_piece(cnk_tier *t, tier_sweep *sweep, const found *f, uint64_t pos, size_t *len, cnk_rope *out,
                      chronik_error *err, const uint8_t **ret_bytes) {
    const cnk_pack *pack = f->pack;
    size_t skew = 0;
    *ret_bytes = cnk_tier_sweep_bytes(t, sweep, pack, pos, len, out);
    if (*ret_bytes) return cnk_rope_add(out, *ret_bytes, *len);
    uint8_t *to = cnk_rope_room(out, CNK_PACK_SPAN(pos, *len));
    if (!to) return cnk_error(err, CHRONIK_ENOMEM, 0, "no memory for a read from a pack");
    const bool is_shared = cnk_tier_sheets_read(t, pack, f->instance, pos, *len, to);
    const int rc = is_shared ? 0 : cnk_pack_read(pack, pos, *len, to, err, &skew);
    *ret_bytes = to + skew;
    return rc ? rc : cnk_rope_add(out, to + skew, *len);
}

/* Reads the stretch in pieces that end with a page, so that the next one begins with one; checks CRCs where the bytes lie.
 * What is damaged, and all behind it, is not added. *end_offset follows what is. After an error, *bad_end follows the batch that has it. */
static int read_stretch(cnk_tier *t, tier_sweep *sweep, const found *f, const stretch *x, cnk_rope *out,
                        chronik_error *err, int64_t *end_offset, int64_t *bad_end) {
    cnk_pack_cursor c = x->from;
    uint32_t crc = 0, row_done = 0;
    size_t good = out->len;
    int rc = 0;
    for (uint64_t done = 0; rc == 0 && done < x->len;) {
        uint64_t left = x->len - done, pos = x->pos + done;
        size_t n = left <= READ_BYTES ? (size_t)left : READ_BYTES - (size_t)(pos % CNK_PACK_ALIGN);
        const uint8_t *bytes = NULL;
        rc = read_piece(t, sweep, f, pos, &n, out, err, &bytes);
        for (size_t at = 0; rc == 0 && at < n;) {
            size_t part = c.row.len - row_done < n - at ? c.row.len - row_done : n - at;
            crc = cnk_crc32c(crc, bytes + at, part);
            at += part;
            row_done += (uint32_t)part;
            if (row_done < c.row.len) continue;
            if (crc != c.row.crc) {
                rc = payload_damaged(f, &c.row, err);
                break;
            }
            good += row_done;
            *end_offset = c.row.base_offset + c.row.count;
            crc = row_done = 0;
            if (next_data(&c, 0) <= 0) break; /* the block's last row: the stretch ends with it */
        }
        done += n;
    }
    if (rc == CHRONIK_ECORRUPT) cnk_tier_sheets_forget(t, f->pack, f->instance);
    if (rc) cnk_rope_cut(out, good);
    if (rc) *bad_end = c.row.base_offset + c.row.count;
    return rc;
}

/* Lets the sweep read the stretch together with those that read_block will gather behind it. `c` and `more` are as `gather` left them. */
static void read_together(tier_sweep *sweep, const cnk_pack *pack, stretch x, cnk_pack_cursor c, int more, int64_t end,
                          uint64_t bytes_left, cnk_rope *out) {
    if (x.full || more <= 0) return; /* it is the last one */

    while (cnk_tier_sweep_add_stretch(sweep, pack, x.pos, x.len, out) && !x.full && more > 0) {
        bytes_left -= x.len;
        more = gather(&c, end, bytes_left, false, &x);
        if (more < 0) break;
    }
    cnk_tier_sweep_read_stretches(sweep, pack);
}

/* Reads from one block. *ret_next: the offset after it, or after what was read, where it is not all; *ret_full: nothing more is
 * wanted. After an error, *bad_end follows the batch or the block that has it. */
static int read_block(cnk_tier *t, tier_sweep *sweep, const found *f, uint32_t block, int64_t offset, int64_t end,
                      uint64_t bytes_max, bool one_always, cnk_rope *out, chronik_error *err, int64_t *ret_next,
                      bool *ret_full, int64_t *bad_end) {
    tier_rows *rows = NULL;
    cnk_pack_cursor c;
    *bad_end = f->pack->blocks[block].end_offset;
    int rc = cnk_tier_rows_get(t, f->pack, f->instance, block, f->s->block_first + f->s->block_count, err, &rows);
    if (rc == CHRONIK_ECORRUPT) rc = rows_damaged(f, block, rc, err);
    int more = rc ? 0 : cnk_pack_cursor_init(&c, f->pack, f->s, block, rows->bytes);
    if (rc == 0 && more == 0) more = next_data(&c, offset);
    if (more > 0 && c.row.base_offset >= end) offset = end; /* a gap reaches to the end */

    const size_t start = out->len;
    stretch x = {.rows = 0};
    while (rc == 0 && more > 0 && !x.full) {
        const uint64_t bytes_left = bytes_max - (out->len - start);
        more = gather(&c, end, bytes_left, one_always && out->len == start, &x);
        if (more < 0 || x.rows == 0) continue;

        if (!cnk_tier_sweep_advance(t, sweep, f, x.pos, x.len)) {
            x.full = true;
            continue;
        }
        if (cnk_tier_sweep_wants_stretches(sweep)) read_together(sweep, f->pack, x, c, more, end, bytes_left, out);
        rc = read_stretch(t, sweep, f, &x, out, err, &offset, bad_end);
    }
    cnk_tier_sweep_leave(t, sweep, f);
    if (more < 0) rc = rows_damaged(f, block, more, err);
    *ret_full = x.full;
    *ret_next = rc || x.full ? offset : f->pack->blocks[block].end_offset;
    cnk_tier_rows_unref(rows);
    return rc;
}

/* The end of the hole, or of the page of segments, in which `find` has failed. */
static int64_t unfound_end(cnk_tier *t, uint64_t stream, int64_t offset) {
    cnk_tier_lock(t);
    const tier_stream *s = cnk_tier_found_locked(t, stream);
    const tier_section *x = cnk_tier_section_at_locked(t, s, stream, offset);
    int64_t end = s ? cnk_tier_hole_end(s, offset) : offset;
    if (end == offset && x) end = x->s->end_offset;
    cnk_tier_unlock(t);
    return end;
}

static int cold_read(void *self, uint64_t stream, int64_t offset, int64_t end, uint32_t bytes_max, bool one_always,
                     cnk_rope *out, int64_t *ret_next, chronik_error *err) {
    cnk_tier *t = self;
    size_t start = out->len;
    tier_sweep sweep = {0};
    bool full = false, has_repeated = false;
    int64_t bad_end = offset;
    int rc = 0;
    while (rc == 0 && !full && offset < end && out->len - start < bytes_max) {
        found f;
        rc = find(t, stream, offset, end, err, &f);
        if (rc == CHRONIK_ECORRUPT || rc == CHRONIK_EIO) bad_end = unfound_end(t, stream, offset);
        if (rc) break;
        bad_end = f.s->end_offset;
        rc = open_found(t, &f, err);
        int64_t next = offset;
        if (rc == 0) {
            uint32_t block = cnk_pack_block_of_offset(f.pack, f.s, offset);
            CNK_ASSERT(block != UINT32_MAX);
            rc = read_block(t, &sweep, &f, block, offset, end, bytes_max - (out->len - start),
                            one_always && out->len == start, out, err, &next, &full, &bad_end);
            if (rc == CHRONIK_ENOTFOUND) bad_end = f.s->end_offset;
            if (rc == CHRONIK_ENOTFOUND) rc = lost(t, &f, err);
            if (rc == 0 && f.pack->io != t->io) fetch_ahead(t, &f, stream, next);
        }
        offset = rc || full || next > offset ? next : offset + 1;

        if (close_damaged(t, &f, rc, &has_repeated)) {
            rc = 0;
            full = false;
        }
        cnk_tier_pack_unuse(t, f.pack);
    }
    if (rc == CHRONIK_ENOTFOUND) rc = 0; /* the tier's part ends here */
    if (rc && out->len > start) rc = 0;  /* what is damaged is told when it is asked for first */
    if (ret_next) *ret_next = rc == CHRONIK_ECORRUPT || rc == CHRONIK_EIO ? bad_end : offset;
    cnk_tier_lock(t);
    t->stats.cold_reads++;
    t->stats.cold_bytes += out->len - start;
    cnk_tier_unlock(t);
    return rc;
}

/* ---- timestamps ---- */

/* The first DATA row of the block at or after the timestamp, in [offset, end): its base offset. ENOTFOUND. */
static int block_find_timestamp(cnk_tier *t, const found *f, uint32_t block, int64_t timestamp, int64_t offset,
                                int64_t end, int64_t *ret_base_offset, chronik_error *err) {
    tier_rows *rows = NULL;
    cnk_pack_cursor c;
    int rc = cnk_tier_rows_get(t, f->pack, f->instance, block, f->s->block_first + f->s->block_count, err, &rows);
    if (rc == CHRONIK_ENOTFOUND) return lost(t, f, err);
    if (rc == 0) rc = cnk_pack_cursor_init(&c, f->pack, f->s, block, rows->bytes);
    if (rc == 0)
        while ((rc = cnk_pack_cursor_next(&c)) > 0) {
            const cnk_pack_row *r = &c.row;
            if (r->kind != CNK_PACK_KIND_DATA || r->base_offset + r->count <= offset) continue;
            if (r->base_offset >= end) {
                rc = 0;
                break;
            }
            if (r->max_timestamp >= timestamp) break;
        }
    if (rc > 0) {
        *ret_base_offset = c.row.base_offset;
        rc = 0;
    } else if (rc == 0) {
        rc = CHRONIK_ENOTFOUND;
    } else {
        rc = rc == CHRONIK_ECORRUPT || rc == CHRONIK_EUNSUPPORTED ? rows_damaged(f, block, rc, err) : rc;
    }
    cnk_tier_rows_unref(rows);
    return rc;
}

static int section_find_timestamp(cnk_tier *t, const found *f, int64_t timestamp, int64_t offset, int64_t end,
                                  int64_t *ret_base_offset, chronik_error *err) {
    int rc = open_found(t, f, err);
    if (rc) return rc;
    uint32_t block = cnk_pack_block_of_offset(f->pack, f->s, offset), after = f->s->block_first + f->s->block_count;
    for (rc = CHRONIK_ENOTFOUND; block < after && rc == CHRONIK_ENOTFOUND; block++)
        if (f->pack->blocks[block].max_timestamp >= timestamp && f->pack->blocks[block].base_offset < end)
            rc = block_find_timestamp(t, f, block, timestamp, offset, end, ret_base_offset, err);
    return rc;
}

static int cold_find_timestamp(void *self, uint64_t stream, int64_t timestamp, int64_t offset, int64_t end,
                               int64_t *ret_base_offset, chronik_error *err) {
    cnk_tier *t = self;
    bool has_repeated = false;
    int rc = CHRONIK_ENOTFOUND;
    while (rc == CHRONIK_ENOTFOUND && offset < end) {
        found f;
        rc = find_row(t, stream, offset, end, false, err, &f);
        if (rc == 0 && f.page && f.s->max_timestamp >= timestamp) rc = enter(t, stream, offset, err, &f);
        if (rc) break;
        rc = CHRONIK_ENOTFOUND;
        if (f.s->max_timestamp >= timestamp)
            rc = section_find_timestamp(t, &f, timestamp, offset, end, ret_base_offset, err);

        if (close_damaged(t, &f, rc, &has_repeated))
            rc = CHRONIK_ENOTFOUND;
        else
            offset = f.s->end_offset > offset ? f.s->end_offset : offset + 1;
        cnk_tier_pack_unuse(t, f.pack);
    }
    return rc;
}

/* ---- what retention keeps ---- */

/* Where a stretch that is missing ends; else the offset. */
static int64_t hole_end(cnk_tier *t, uint64_t stream, int64_t offset) {
    cnk_tier_lock(t);
    const tier_stream *s = cnk_tier_found_locked(t, stream);
    if (s) offset = cnk_tier_hole_end(s, offset);
    cnk_tier_unlock(t);
    return offset;
}

static uint64_t block_bytes(const found *f, uint32_t block) {
    const cnk_pack_block_row *b = &f->pack->blocks[block];
    const bool last = block + 1 == f->s->block_first + f->s->block_count;
    return (last ? f->s->data_bytes : b[1].data_pos) - b->data_pos;
}

/* Bytes of the block's batches that end at or before the offset; 0 where its rows cannot be read. */
static uint64_t bytes_before(cnk_tier *t, const found *f, uint32_t block, int64_t offset) {
    tier_rows *rows = NULL;
    cnk_pack_cursor c;
    uint64_t bytes = 0;
    if (cnk_tier_rows_get(t, f->pack, f->instance, block, f->s->block_first + f->s->block_count, NULL, &rows)) return 0;
    if (cnk_pack_cursor_init(&c, f->pack, f->s, block, rows->bytes) == 0)
        while (cnk_pack_cursor_next(&c) > 0 && c.row.base_offset + c.row.count <= offset)
            if (c.row.kind == CNK_PACK_KIND_DATA) bytes += c.row.len;
    cnk_tier_rows_unref(rows);
    return bytes;
}

static uint64_t bytes_from(cnk_tier *t, const found *f, int64_t offset) {
    if (offset <= f->s->first_offset || open_found(t, f, NULL)) return f->s->data_bytes;
    uint32_t block = cnk_pack_block_of_offset(f->pack, f->s, offset);
    if (block == UINT32_MAX) return 0;
    return f->s->data_bytes - f->pack->blocks[block].data_pos - bytes_before(t, f, block, offset);
}

/* True: all rows of the block may go. What cannot be read does not keep the block. */
static bool rows_pass(cnk_tier *t, const found *f, uint32_t block, int64_t end, cnk_log_keeper *k) {
    tier_rows *rows = NULL;
    cnk_pack_cursor c;
    bool pass = true;
    const int64_t from = k->start;
    int more = cnk_tier_rows_get(t, f->pack, f->instance, block, f->s->block_first + f->s->block_count, NULL, &rows);
    if (more == 0) more = cnk_pack_cursor_init(&c, f->pack, f->s, block, rows->bytes);
    if (more == 0) more = next_data(&c, from);
    for (; more > 0 && pass; more = next_data(&c, from))
        pass = c.row.base_offset < end &&
               cnk_log_keeper_pass(k, c.row.max_timestamp, c.row.len, c.row.base_offset + (int64_t)c.row.count);
    cnk_tier_rows_unref(rows);
    return pass;
}

/* True: all of the section may go from the offset on. */
static bool section_pass(cnk_tier *t, const found *f, int64_t offset, int64_t end, cnk_log_keeper *k) {
    const cnk_pack_section *s = f->s;
    if (s->data_bytes == 0) return true;
    if (offset <= s->first_offset && s->end_offset <= end &&
        cnk_log_keeper_pass(k, s->max_timestamp, s->data_bytes, s->end_offset))
        return true;
    if (open_found(t, f, NULL)) return false;
    uint32_t block = cnk_pack_block_of_offset(f->pack, s, offset), after = s->block_first + s->block_count;
    if (block == UINT32_MAX) return true;
    for (bool whole = f->pack->blocks[block].base_offset >= offset; block < after; block++, whole = true) {
        const cnk_pack_block_row *b = &f->pack->blocks[block];
        if (whole && b->end_offset <= end &&
            cnk_log_keeper_pass(k, b->max_timestamp, block_bytes(f, block), b->end_offset))
            continue;
        if (!rows_pass(t, f, block, end, k)) return false;
    }
    return true;
}

/* True: the page's row is enough, because all its segments are counted, or all may go. */
static bool page_is_whole(const found *f, int64_t offset, int64_t end, bool counting, cnk_log_keeper trial) {
    const cnk_pack_section *s = f->s;
    return offset <= s->first_offset && s->end_offset <= end &&
           (counting || cnk_log_keeper_pass(&trial, s->max_timestamp, s->data_bytes, s->end_offset));
}

static int cold_find_kept(void *self, uint64_t stream, int64_t end, cnk_log_keeper *k, chronik_error *err) {
    cnk_tier *t = self;
    found f;
    int rc = 0;
    for (int counting = k->keep.bytes != UINT64_MAX; counting >= 0; counting--) {
        bool pass = true;
        for (int64_t offset = k->start; pass && offset < end;) {
            rc = find_row(t, stream, offset, end, false, NULL, &f);
            if (rc == CHRONIK_ENOTFOUND) break;
            if (rc == CHRONIK_ECORRUPT) {
                offset = hole_end(t, stream, offset);
                if (!counting) pass = cnk_log_keeper_pass(k, -1, 0, offset);
                continue;
            }
            if (rc == 0 && f.page && !page_is_whole(&f, offset, end, counting, *k))
                rc = enter(t, stream, offset, NULL, &f);
            if (rc) return cnk_error(err, rc, 0, "stream %016llx cannot be looked through", (unsigned long long)stream);
            if (counting)
                k->left += bytes_from(t, &f, offset);
            else
                pass = section_pass(t, &f, offset, end, k);
            offset = f.s->end_offset > offset ? f.s->end_offset : offset + 1;
            cnk_tier_pack_unuse(t, f.pack);
        }

        /* Compaction or a recovery may have left a gap before the WAL's first batch. */
        if (!counting && pass && k->reached < end) k->reached = end;
    }
    return 0;
}
