/* Checks a pack from its first byte to its last, for fsck. Reads all of it; takes nothing for granted but the limits.
 *
 * The same walk lists what is whole, so that a new pack can be made of it. What is lost leaves an empty entry
 * (CNK_PACK_KIND_LOST): its index stays taken, and its offsets are skipped behind it. Readers pass over it, as over any entry
 * without offsets. Of a damaged row block no row is known; an empty entry at its first index and one at its last stand for
 * all of them, but for those that a rescuer finds. */
#include "storage/segment/pack.h"

#include <stdarg.h>
#include <stdio.h>

#include "platform/base/crc32c.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "storage/segment/pack_format.h"
#include "storage/segment/rescue.h"

#define CHECK_READ_BYTES (4u << 20)

typedef struct check {
    cnk_pack *pack;
    void (*say)(void *arg, const char *sentence);
    void *arg;
    uint8_t *block_buf, *buf;
    uint64_t buf_from, buf_len;      /* the file's bytes that buf holds */
    cnk_pack_list *whole;            /* NULL: nothing is listed */
    const bool *leave_out;           /* sections that are passed over; NULL: none */
    const uint64_t *up_to;           /* for each section, the last index that is listed; NULL: all are */
    const cnk_pack_rescuer *rescuer; /* may be NULL */
    cnk_pack_report report;
    chronik_error *err;
} check;

static int check_all(check *k);
static int check_header(check *k);
static int check_section(check *k, const cnk_pack_section *s);

CHRONIK_PRINTF(2, 3) static void say(check *k, const char *format, ...) {
    char text[400];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    if (k->say) k->say(k->arg, text);
}

int cnk_pack_check(const chronik_io *io, const char *path, void (*say_fn)(void *arg, const char *sentence),
                   void *say_arg, chronik_error *err, cnk_pack_report *ret_report) {
    check k = {.say = say_fn, .arg = say_arg, .err = err};
    chronik_error why = CHRONIK_ERROR_INIT;
    int rc = cnk_pack_open(io, path, &why, &k.pack);
    if (rc == CHRONIK_EIO) rc = cnk_pack_open(io, path, &why, &k.pack);
    if (rc) {
        say(&k, "%s", why.text);
        return cnk_error_because(err, rc, &why);
    }
    rc = check_all(&k);
    if (rc == 0 && (k.report.bad_blocks || k.report.bad_entries))
        rc = cnk_error(err, CHRONIK_ECORRUPT, 0, "%s: %llu row blocks and %llu entries are damaged", path,
                       (unsigned long long)k.report.bad_blocks, (unsigned long long)k.report.bad_entries);
    if (rc == 0) *ret_report = k.report;
    cnk_pack_unref(k.pack);
    return rc;
}

int cnk_pack_salvage(cnk_pack *pack, const bool *leave_out, chronik_error *err, cnk_pack_list *ret_whole,
                     cnk_pack_report *ret_report) {
    return cnk_pack_salvage_up_to(pack, leave_out, NULL, err, ret_whole, ret_report);
}

static const char *name_of(const check *k) { return k->pack->path ? k->pack->path : "a missing pack"; }

static int list_whole(check *k, cnk_pack_report *ret_report) {
    int rc = check_all(k);
    if (rc == 0) rc = cnk_pack_list_end(k->whole);
    if (rc == CHRONIK_EINVAL) rc = CHRONIK_ECORRUPT; /* its rows break the rules of order */
    if (rc && k->err && !k->err->code) cnk_error(k->err, rc, 0, "%s: what is whole of it cannot be listed", name_of(k));
    if (rc == 0) *ret_report = k->report;
    return rc;
}

int cnk_pack_salvage_up_to(cnk_pack *pack, const bool *leave_out, const uint64_t *up_to, chronik_error *err,
                           cnk_pack_list *ret_whole, cnk_pack_report *ret_report) {
    check k = {.pack = pack, .whole = ret_whole, .leave_out = leave_out, .up_to = up_to, .err = err};
    return list_whole(&k, ret_report);
}

int cnk_pack_rescue(cnk_pack *pack, const bool *leave_out, const cnk_pack_rescuer *rescuer, chronik_error *err,
                    cnk_pack_list *ret_whole, cnk_pack_report *ret_report) {
    check k = {.pack = pack, .whole = ret_whole, .leave_out = leave_out, .rescuer = rescuer, .err = err};
    return list_whole(&k, ret_report);
}

static int check_all(check *k) {
    k->block_buf = cnk_pages_alloc(CNK_PACK_BLOCK_BUFFER_BYTES);
    k->buf = cnk_pages_alloc(CHECK_READ_BYTES);
    int rc = k->block_buf && k->buf ? 0 : cnk_error(k->err, CHRONIK_ENOMEM, 0, "%s: no memory to check it", name_of(k));
    if (rc == 0 && k->pack->blocks) rc = check_header(k);
    for (uint32_t i = 0; rc == 0 && i < k->pack->section_count; i++)
        if (!k->leave_out || !k->leave_out[i]) rc = check_section(k, &k->pack->sections[i]);
    if (k->block_buf) cnk_pages_free(k->block_buf, CNK_PACK_BLOCK_BUFFER_BYTES);
    if (k->buf) cnk_pages_free(k->buf, CHECK_READ_BYTES);
    return rc;
}

static int check_header(check *k) {
    size_t skew;
    int rc = cnk_pack_read(k->pack, 0, CNK_PACK_ALIGN, k->buf, NULL, &skew);
    if (rc) rc = cnk_pack_read(k->pack, 0, CNK_PACK_ALIGN, k->buf, k->err, &skew);
    if (rc) return rc;
    const uint8_t *h = k->buf;
    if (cnk_load_le64(h) == PACK_MAGIC && cnk_load_le16(h + 8) == PACK_VERSION && cnk_load_le16(h + 10) == 0 &&
        memcmp(h + 16, k->pack->uid, 16) == 0 && cnk_load_le64(h + 32) == k->pack->seq &&
        cnk_load_le32(h + 40) == cnk_crc32c(0, h, 40))
        return 0;
    say(k, "%s: the header is damaged, or of another pack; nothing is lost by that alone", k->pack->path);
    k->report.bad_blocks++;
    return 0;
}

/* The CRC of [pos, pos + len), read in large pieces that go on from one payload to the next. Where one cannot be read, it
 * is tried again with no more than the payload needs: its neighbours may be whole. EIO, ECORRUPT (the file ends before). */
static int crc_of(check *k, uint64_t pos, uint32_t len, uint32_t *ret_crc) {
    uint32_t crc = 0;
    while (len > 0) {
        if (pos < k->buf_from || pos >= k->buf_from + k->buf_len) {
            uint64_t from = pos / CNK_PACK_ALIGN * CNK_PACK_ALIGN, left = cnk_pack_bytes(k->pack) - from;
            size_t want = left < CHECK_READ_BYTES ? (size_t)left : CHECK_READ_BYTES, skew;
            size_t need = CNK_PACK_SPAN(pos, (uint64_t)len);
            k->buf_len = 0;
            int rc = cnk_pack_read(k->pack, from, want, k->buf, k->err, &skew);
            if (rc && need < want) want = need;
            if (rc) rc = cnk_pack_read(k->pack, from, want, k->buf, k->err, &skew);
            if (rc) return rc;
            k->buf_from = from;
            k->buf_len = want;
        }
        uint64_t have = k->buf_from + k->buf_len - pos;
        uint32_t n = have < len ? (uint32_t)have : len;
        crc = cnk_crc32c(crc, k->buf + (pos - k->buf_from), n);
        pos += n;
        len -= n;
    }
    *ret_crc = crc;
    return 0;
}

/* One stands for the first entry of the range, and one for the last. */
static int list_lost_range(cnk_pack_list *list, uint64_t first_index, uint64_t last_index, uint32_t first_term,
                           uint32_t last_term, int64_t first_offset, int64_t end_offset) {
    int rc =
        first_index < last_index ? cnk_pack_list_lost(list, first_index, first_term, first_offset, first_offset) : 0;
    return rc ? rc : cnk_pack_list_lost(list, last_index, last_term, first_offset, end_offset);
}

/* What an earlier repair has left. */
static void say_lost(check *k, const cnk_pack_section *s, const cnk_pack_row *row) {
    const int64_t end_offset = (int64_t)cnk_load_le64(row->aux);
    if (end_offset <= row->base_offset) return; /* it had taken no offsets */
    k->report.lost_ranges++;
    say(k, "%s: stream %016llx: offsets %lld to %lld are empty; they were lost before this pack was made",
        k->pack->path, (unsigned long long)s->stream, (long long)row->base_offset, (long long)(end_offset - 1));
}

static void tell_loss(const check *k, const cnk_pack_section *s, int64_t offset, int64_t end_offset) {
    char text[120];
    if (!k->rescuer || !k->rescuer->say || end_offset <= offset) return;

    snprintf(text, sizeof text, "lost: stream %016llx, offsets %lld to %lld", (unsigned long long)s->stream,
             (long long)offset, (long long)(end_offset - 1));
    k->rescuer->say(k->rescuer->say_arg, text);
}

static int check_row(check *k, const cnk_pack_section *s, const cnk_pack_row *row) {
    uint32_t crc = 0;
    int rc = crc_of(k, row->pos, row->len, &crc);
    if (rc && rc != CHRONIK_EIO && rc != CHRONIK_ECORRUPT) return rc;
    const bool lost = rc || (row->len > 0 && crc != row->crc);
    k->report.entries++;
    k->report.payload_bytes += row->len;
    if (row->kind == CNK_PACK_KIND_LOST) say_lost(k, s, row);

    if (k->rescuer && (lost || row->len == 0)) {
        cnk_pack_row rebuilt = *row;
        const int made = k->rescuer->rebuild(k->rescuer->find_arg, &rebuilt);
        if (made) return made < 0 ? made : cnk_pack_list_row(k->whole, &rebuilt, rebuilt.pos);
    }

    if (lost) {
        uint64_t pos = row->pos;
        const char *path = cnk_pack_where(k->pack, &pos);
        k->report.bad_entries++;
        tell_loss(k, s, row->base_offset, row->base_offset + row->count);
        say(k, "%s: stream %016llx, offsets %lld to %lld (index %llu): the payload at %llu %s", path,
            (unsigned long long)s->stream, (long long)row->base_offset, (long long)(row->base_offset + row->count - 1),
            (unsigned long long)row->index, (unsigned long long)pos, rc ? "cannot be read" : "fails its checksum");
    }
    if (!k->whole || (k->up_to && row->index > k->up_to[s - k->pack->sections])) return 0;
    return lost ? cnk_pack_list_lost(k->whole, row->index, row->term, row->base_offset, row->base_offset + row->count)
                : cnk_pack_list_row(k->whole, row, row->pos);
}

/* What the block has, as far as it can be walked; c->row is then the last row. */
static int check_rows(check *k, const cnk_pack_section *s, uint32_t block, cnk_pack_cursor *c) {
    const uint8_t *bytes;
    int rc = cnk_pack_block_read(k->pack, block, k->block_buf, k->err, &bytes);
    if (rc == CHRONIK_EIO) rc = cnk_pack_block_read(k->pack, block, k->block_buf, k->err, &bytes);
    if (rc == 0) rc = cnk_pack_cursor_init(c, k->pack, s, block, bytes);
    if (rc) return rc;
    while ((rc = cnk_pack_cursor_next(c)) > 0)
        if ((rc = check_row(k, s, &c->row)) != 0) return rc;
    if (rc) return rc;
    const cnk_pack_block_row *b = &k->pack->blocks[block];
    bool last = block + 1 == s->block_first + s->block_count;
    if (c->next_offset != b->end_offset) return CHRONIK_ECORRUPT;
    return !last || (c->row.index == s->last_index && c->row.term == s->last_term && c->next_offset == s->end_offset &&
                     c->data_pos == c->data_end && c->control_pos == c->control_end)
               ? 0
               : CHRONIK_ECORRUPT;
}

/* The found rows of a stretch of a section. */
typedef struct finds {
    const cnk_pack_row *rows;
    size_t count;
    bool is_all; /* of the section, so offsets without a row had no records */
} finds;

static int find_rows(check *k, const cnk_pack_section *s, const cnk_pack_section *gap, finds *f) {
    uint64_t bytes = 0;
    const int rc = k->rescuer ? k->rescuer->find(k->rescuer->find_arg, s, &f->rows, &f->count) : 0;
    if (rc) return rc;

    for (size_t i = 0; i < f->count; i++) bytes += f->rows[i].len;
    f->is_all = bytes == s->data_bytes;

    for (; f->count > 0 && f->rows[0].base_offset < gap->first_offset; f->count--) f->rows++;
    while (f->count > 0 && f->rows[f->count - 1].base_offset + f->rows[f->count - 1].count > gap->end_offset)
        f->count--;
    return 0;
}

/* The lost ranges between found rows. Each gets an empty entry, by which later checks name it. */
static uint64_t count_holes(const finds *f) {
    uint64_t count = 0;
    for (size_t i = 1; i < f->count && !f->is_all; i++)
        count += f->rows[i].base_offset > f->rows[i - 1].base_offset + f->rows[i - 1].count;
    return count;
}

/* Lists a stretch without rows. Found entries get the highest indexes possible, so that no trim takes one too early. */
static int list_gap(check *k, const cnk_pack_section *s, const cnk_pack_section *gap) {
    finds f = {0};
    int rc = find_rows(k, s, gap, &f);
    if (rc) return rc;

    const bool ends_early =
        f.count == 0 || f.rows[f.count - 1].base_offset + f.rows[f.count - 1].count < gap->end_offset;
    if (f.count == 0 || f.count + ends_early > gap->last_index - gap->first_index + 1) {
        if (!f.is_all || f.count > 0) tell_loss(k, s, gap->first_offset, gap->end_offset);
        return list_lost_range(k->whole, gap->first_index, gap->last_index, gap->first_term, gap->last_term,
                               gap->first_offset, gap->end_offset);
    }

    uint64_t index = gap->last_index + 1 - ends_early - f.count;
    const bool lists_holes = count_holes(&f) > 0 && count_holes(&f) <= index - gap->first_index;
    if (lists_holes) index -= count_holes(&f);

    int64_t offset = gap->first_offset;
    if (index > gap->first_index)
        rc = cnk_pack_list_lost(k->whole, gap->first_index, gap->first_term, offset,
                                f.is_all ? offset : f.rows[0].base_offset);

    for (size_t i = 0; rc == 0 && i < f.count; i++) {
        cnk_pack_row row = f.rows[i];
        if (row.term < gap->first_term) row.term = gap->first_term;
        if (row.term > gap->last_term) row.term = gap->last_term;
        if (!f.is_all) tell_loss(k, s, offset, row.base_offset);
        if (lists_holes && i > 0 && row.base_offset > offset)
            rc = cnk_pack_list_lost(k->whole, index++, row.term, offset, row.base_offset);

        row.index = index++;
        offset = row.base_offset + row.count;
        if (rc == 0) rc = check_row(k, s, &row);
    }
    if (rc || !ends_early) return rc;

    if (f.is_all) offset = gap->end_offset;
    tell_loss(k, s, offset, gap->end_offset);
    return cnk_pack_list_lost(k->whole, index, gap->last_term, offset, gap->end_offset);
}

/* The block's rows, after those that have been listed, are lost. */
static int list_lost_rows(check *k, const cnk_pack_section *s, uint32_t block) {
    const cnk_pack_block_row *b = &k->pack->blocks[block];
    const cnk_pack_list *l = k->whole;
    const bool last = block + 1 == s->block_first + s->block_count, any = l->sections[l->section_count].entries > 0;
    const uint64_t last_index = last ? s->last_index : b[1].first_index - 1;
    const uint64_t next_index = any && l->last.index >= b->first_index ? l->last.index + 1 : b->first_index;
    const int64_t offset = any && l->next_offset > b->base_offset ? l->next_offset : b->base_offset;
    const uint32_t term = any ? l->last.term : s->first_term;
    if (next_index > last_index) return 0;

    const cnk_pack_section gap = {.first_index = next_index,
                                  .last_index = last_index,
                                  .first_offset = offset,
                                  .end_offset = b->end_offset,
                                  .first_term = term,
                                  .last_term = last ? s->last_term : term};
    return list_gap(k, s, &gap);
}

static int check_section(check *k, const cnk_pack_section *s) {
    k->report.sections++;
    int rc = k->whole ? cnk_pack_list_section(k->whole, s->stream) : 0;
    if (rc == 0 && !k->pack->blocks) {
        k->report.bad_blocks += s->block_count;
        return list_gap(k, s, s);
    }

    for (uint32_t i = s->block_first; rc == 0 && i < s->block_first + s->block_count; i++) {
        cnk_pack_cursor c;
        rc = check_rows(k, s, i, &c);
        if (rc != CHRONIK_ECORRUPT && rc != CHRONIK_EIO) continue;
        const cnk_pack_block_row *b = &k->pack->blocks[i];
        k->report.bad_blocks++;
        say(k, "%s: stream %016llx, offsets %lld to %lld: the row block at %llu %s", k->pack->path,
            (unsigned long long)s->stream, (long long)b->base_offset, (long long)(b->end_offset - 1),
            (unsigned long long)b->pos, rc == CHRONIK_EIO ? "cannot be read" : "is damaged");
        rc = k->whole ? list_lost_rows(k, s, i) : 0;
    }
    return rc;
}
