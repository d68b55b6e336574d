/* Makes a pack's directory again where the end of the file is damaged: from the row blocks, which say of what stream they
 * are, where their payloads begin, and all else that the directory repeats.
 *
 * They lie back to back behind the last payload. A payload may hold the bytes of such a block, too; so the last ones count,
 * and only if the payloads that they tell of fill the file exactly up to the first of them. Where a row block is damaged as
 * well, nothing fits, and nothing is made. */
#include <stdlib.h>

#include "platform/base/crc32c.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "storage/segment/pack_format.h"

#define READ_BYTES ((size_t)4 << 20)
#define BUFFER_BYTES (READ_BYTES + CNK_PACK_BLOCK_BUFFER_BYTES) /* with the beginning of a block that goes on */

typedef struct found {
    cnk_pack_block_row row;
    uint64_t stream;
} found;

typedef struct rebuild {
    cnk_pack *pack;
    found *blocks; /* by position */
    size_t count, capacity;
    uint8_t *buf;
} rebuild;

/* Is there a row block? Its length, or 0. */
static uint32_t block_at(const uint8_t *p, size_t left) {
    if (left < PACK_BLOCK_HEADER_BYTES || cnk_load_le32(p + 8) != PACK_BLOCK_ROWS)
        return 0; /* and no must-understand bit */
    const uint32_t len = cnk_load_le32(p + 4), rows = cnk_load_le32(p + 12);
    if (len <= PACK_BLOCK_HEADER_BYTES || len > CNK_PACK_ROW_BLOCK_BYTES_MAX || len > left) return 0;
    if (rows == 0 || rows > len) return 0;
    return cnk_load_le32(p) == cnk_crc32c(0, p + 4, len - 4) ? len : 0;
}

static int block_found(rebuild *r, uint64_t pos, const uint8_t *p, uint32_t len) {
    if (cnk_array_reserve((void **)&r->blocks, &r->capacity, r->count + 1, sizeof *r->blocks)) return CHRONIK_ENOMEM;
    r->blocks[r->count++] = (found){.stream = cnk_load_le64(p + 16),
                                    .row = {.pos = pos,
                                            .len = len,
                                            .rows = cnk_load_le32(p + 12),
                                            .first_index = cnk_load_le64(p + 24),
                                            .base_offset = (int64_t)cnk_load_le64(p + 32),
                                            .max_timestamp = INT64_MIN,
                                            .data_pos = cnk_load_le64(p + 48),
                                            .crc = cnk_load_le32(p)}};
    return 0;
}

/* Looks at each byte of the file. What cannot be read counts as zeros. */
static int find_blocks(rebuild *r) {
    const cnk_pack *p = r->pack;
    uint64_t from = CNK_PACK_ALIGN, at = from; /* where the buffer begins; what is looked at */
    for (size_t have = 0; from + have < p->file_bytes;) {
        const uint64_t left = p->file_bytes - from - have;
        size_t n = left < READ_BYTES ? (size_t)left : READ_BYTES, skew;
        if (cnk_pack_read(p, from + have, n, r->buf + have, NULL, &skew)) memset(r->buf + have, 0, n);
        have += n;
        const uint64_t end = from + have;
        const uint64_t stop = end == p->file_bytes ? end : end - CNK_PACK_ROW_BLOCK_BYTES_MAX;
        while (at < stop) {
            const uint8_t *bytes = r->buf + (at - from);
            const uint32_t len = block_at(bytes, (size_t)(end - at));
            if (len && block_found(r, at, bytes, len)) return CHRONIK_ENOMEM;
            at += len ? len : 1;
        }
        const size_t done = (size_t)(at - from) / CNK_PACK_ALIGN * CNK_PACK_ALIGN;
        memmove(r->buf, r->buf + done, have - done);
        from += done;
        have -= done;
    }
    return 0;
}

/* Goes through a block's rows, which makes its row, and its section's, complete. The section's lengths are as yet the most
 * that they can be. */
static int walk_block(rebuild *r, cnk_pack_section *s, uint64_t *ret_control_bytes, uint64_t *ret_data_bytes) {
    cnk_pack *p = r->pack;
    const uint32_t n = s->block_first + s->block_count;
    cnk_pack_block_row *b = &p->blocks[n];
    cnk_pack_cursor c;
    const uint8_t *bytes;
    int rc = cnk_pack_block_read(p, n, r->buf, NULL, &bytes);
    if (rc == 0) rc = cnk_pack_cursor_init(&c, p, s, n, bytes);
    if (rc) return rc;
    const uint64_t data_from = c.data_pos - b->data_pos;
    while ((rc = cnk_pack_cursor_next(&c)) > 0) {
        if (s->entries++ == 0) s->first_term = c.row.term;
        if (c.row.kind == CNK_PACK_KIND_DATA && c.row.max_timestamp > b->max_timestamp)
            b->max_timestamp = c.row.max_timestamp;
    }
    if (b->max_timestamp > s->max_timestamp) s->max_timestamp = b->max_timestamp;
    b->end_offset = s->end_offset = c.next_offset;
    s->last_index = c.row.index;
    s->last_term = c.row.term;
    s->block_count++;
    *ret_control_bytes = c.control_pos - s->pos;
    *ret_data_bytes = c.data_pos - data_from;
    return rc;
}

/* Makes the sections of the pack's blocks, in the order of the file. ECORRUPT: they do not fill it up to the first block. */
static int make_sections(rebuild *r, const found *blocks) {
    cnk_pack *p = r->pack;
    uint64_t pos = CNK_PACK_ALIGN;
    p->section_count = 0;
    for (uint32_t i = 0; i < p->block_count;) {
        cnk_pack_section *s = &p->sections[p->section_count++];
        const uint64_t most = cnk_pack_bytes(p);
        uint64_t control = 0, data = 0;
        *s = (cnk_pack_section){.stream = blocks[i].stream,
                                .pos = pos,
                                .control_bytes = most,
                                .data_bytes = most,
                                .max_timestamp = INT64_MIN,
                                .first_index = blocks[i].row.first_index,
                                .first_offset = blocks[i].row.base_offset,
                                .block_first = i};
        for (; i < p->block_count && blocks[i].stream == s->stream; i++) {
            int rc = walk_block(r, s, &control, &data);
            if (rc) return rc;
        }
        s->control_bytes = control;
        s->data_bytes = data;
        pos += control + (p->in_place ? 0 : data);
        if (pos > p->directory_pos) return CHRONIK_ECORRUPT;
    }
    return pos == blocks[0].row.pos ? 0 : CHRONIK_ECORRUPT;
}

static int section_order(const void *a, const void *b) {
    const cnk_pack_section *x = a, *y = b;
    return x->stream < y->stream ? -1 : x->stream > y->stream;
}

/* Takes the last blocks that lie back to back. */
static int take_blocks(rebuild *r) {
    cnk_pack *p = r->pack;
    size_t n = r->count;
    while (n > 0 && (n == r->count || r->blocks[n - 1].row.pos + r->blocks[n - 1].row.len == r->blocks[n].row.pos)) n--;
    const size_t count = r->count - n;
    if (count == 0 || count > CNK_PACK_ROWS_MAX) return CHRONIK_ECORRUPT;
    cnk_free(p->blocks);
    cnk_free(p->sections);
    p->blocks = cnk_calloc(count, sizeof *p->blocks);
    p->sections = cnk_calloc(count, sizeof *p->sections);
    if (!p->blocks || !p->sections) return CHRONIK_ENOMEM;
    for (size_t i = 0; i < count; i++) p->blocks[i] = r->blocks[n + i].row;
    p->block_count = (uint32_t)count;
    p->directory_pos = r->blocks[r->count - 1].row.pos + r->blocks[r->count - 1].row.len;
    int rc = CHRONIK_ECORRUPT;
    /* Only the directory said whether payloads may lie beside the pack: where there is such a file, or else, where the rows fit. */
    for (int in_place = p->source != NULL; rc == CHRONIK_ECORRUPT && in_place < 2; in_place++) {
        p->in_place = in_place;
        rc = make_sections(r, &r->blocks[n]);
    }
    if (rc) return rc;
    qsort(p->sections, p->section_count, sizeof *p->sections, section_order);
    for (uint32_t i = 0; i < p->section_count; i++)
        if (!cnk_pack_section_sound(p, &p->sections[i]) || (i && p->sections[i].stream == p->sections[i - 1].stream))
            return CHRONIK_ECORRUPT;
    return 0;
}

int cnk_pack_rebuild(cnk_pack *p) {
    rebuild r = {.pack = p, .buf = cnk_pages_alloc(BUFFER_BYTES)};
    p->file_bytes = p->file_bytes / CNK_PACK_ALIGN * CNK_PACK_ALIGN;
    int rc = r.buf ? find_blocks(&r) : CHRONIK_ENOMEM;
    if (rc == 0) rc = take_blocks(&r);
    if (r.buf) cnk_pages_free(r.buf, BUFFER_BYTES);
    cnk_free(r.blocks);
    return rc;
}
