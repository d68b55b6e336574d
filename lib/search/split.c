/* Reads splits. Their bytes may be damaged: everything is checked before it is used. */
#include "base/mem.h"
#include "search/format.h"

#ifdef CNK_TEST_HOOKS
enum cnk_index_bug cnk_index_bug;
#endif

/* ---- the directory ---------------------------------------------------------------------------------------------------- */

uint32_t cnk_split_tail(const uint8_t trailer[CNK_SPLIT_TRAILER_BYTES], uint64_t size) {
    const uint32_t tail = cnk_load_le32(trailer + 24);
    const bool is_one = memcmp(trailer, "CNKINDEX", 8) == 0 && cnk_load_le64(trailer + 16) == size;
    return is_one && tail >= SPLIT_HEAD_BYTES + CNK_SPLIT_TRAILER_BYTES && tail <= size && tail <= CNK_SPLIT_TAIL_MAX
               ? tail
               : 0;
}

int cnk_split_open(const uint8_t *tail, size_t len, uint64_t size, cnk_split *ret) {
    cnk_split s = {.size = size, .end = tail + len - CNK_SPLIT_TRAILER_BYTES};
    if (len < SPLIT_HEAD_BYTES + CNK_SPLIT_TRAILER_BYTES || cnk_split_tail(s.end, size) != len ||
        cnk_crc32c(0, tail, len - 4) != cnk_load_le32(tail + len - 4))
        return CHRONIK_ECORRUPT;
    if (cnk_load_le32(s.end + 8) != SPLIT_VERSION || cnk_load_le32(s.end + 12) != 0) return CHRONIK_EUNSUPPORTED;
    cnk_reader r = cnk_reader_of(tail, (size_t)(s.end - tail));
    s.place.topic = cnk_read_uuid(&r);
    s.place.partition = (int32_t)cnk_read_le32(&r);
    s.place.last_crc = cnk_read_le32(&r);
    s.place.last_offset = (int64_t)cnk_read_le64(&r);
    s.place.offsets.from = (int64_t)cnk_read_le64(&r);
    s.place.offsets.to = (int64_t)cnk_read_le64(&r);
    s.place.newest_ms = (int64_t)cnk_read_le64(&r);
    s.place.made_ms = (int64_t)cnk_read_le64(&r);
    s.place.text = cnk_read_le64(&r);
    s.documents = cnk_read_le32(&r);
    s.blocks = cnk_read_le32(&r);
    s.block_rows = r.p;
    if (s.documents == 0 || s.documents > CNK_SPLIT_DOCUMENTS_MAX || s.blocks > cnk_reader_left(&r) / SPLIT_ROW_BYTES)
        return CHRONIK_ECORRUPT;
    s.starts = r.p + (size_t)s.blocks * SPLIT_ROW_BYTES;
    if (s.documents > (size_t)(s.end - s.starts) || s.place.partition < 0 || s.place.offsets.from < 0 ||
        s.place.offsets.to <= s.place.offsets.from)
        return CHRONIK_ECORRUPT;
    *ret = s;
    return 0;
}

int cnk_split_documents(const cnk_split *s, int64_t *starts, uint32_t *marks) {
    cnk_reader r = cnk_reader_of(s->starts, (size_t)(s->end - s->starts));
    int64_t at = s->place.offsets.from;
    for (uint32_t i = 0; i < s->documents; i++) {
        const uint64_t number = cnk_split_read_number(&r), gap = number >> 3;
        const uint32_t flags = (uint32_t)(number & 7) << DOCUMENT_OFFSETS;
        if (gap >= (uint64_t)(s->place.offsets.to - at) || (gap == 0) != (i == 0)) return CHRONIK_ECORRUPT;
        if (i > 0) marks[i - 1] &= ~(uint32_t)RECORDS_ALL | cnk_records_first((int64_t)gap);
        starts[i] = at += (int64_t)gap;
        marks[i] = (flags & ~(uint32_t)DOCUMENT_SPARSE) | (flags & DOCUMENT_SPARSE ? cnk_read_le16(&r) : RECORDS_ALL);
    }
    marks[s->documents - 1] &= ~(uint32_t)RECORDS_ALL | cnk_records_first(s->place.offsets.to - at);
    return r.error || cnk_reader_left(&r) > 0 ? CHRONIK_ECORRUPT : 0;
}

/* ---- blocks --------------------------------------------------------------------------------------------------------- */

search_term cnk_split_block_term(const cnk_split *s, uint32_t block) {
    return cnk_term_load(s->block_rows + (size_t)block * SPLIT_ROW_BYTES);
}

uint32_t cnk_split_blocks_before(const cnk_split *s, search_term term) {
    uint32_t from = 0, to = s->blocks;
    while (from < to) {
        const uint32_t middle = from + (to - from) / 2;
        if (cnk_term_compare(cnk_split_block_term(s, middle), term) < 0)
            from = middle + 1;
        else
            to = middle;
    }
    return from;
}

/* How many blocks begin with the term or before it. */
static uint32_t blocks_up_to(const cnk_split *s, search_term term) {
    const uint32_t before = cnk_split_blocks_before(s, term);
    return before + (before < s->blocks && cnk_term_compare(cnk_split_block_term(s, before), term) == 0);
}

void cnk_split_blocks(const cnk_split *s, search_term low, search_term high, uint32_t *ret_first, uint32_t *ret_end) {
    const uint32_t before = blocks_up_to(s, low);
    *ret_first = before > 0 ? before - 1 : 0;
    *ret_end = blocks_up_to(s, high);
}

cnk_split_piece cnk_split_block(const cnk_split *s, uint32_t block) {
    const uint8_t *row = s->block_rows + (size_t)block * SPLIT_ROW_BYTES + TERM_BYTES;
    return (cnk_split_piece){cnk_load_le64(row + 4), cnk_load_le32(row)};
}

void cnk_cursor_read(split_cursor *c, uint32_t block) {
    const cnk_split_piece at = cnk_split_block(c->split, block);
    const size_t len = (size_t)at.len;
    if (len < 4 || len > CNK_SPLIT_BLOCK_MAX || !cnk_split_piece_has((cnk_split_piece){0, c->split->size}, at))
        c->error = CHRONIK_ECORRUPT;
    if (!c->error && c->block_room < len) {
        cnk_free(c->block);
        c->block = cnk_malloc(len);
        c->block_room = c->block ? len : 0;
        if (!c->block) c->error = CHRONIK_ENOMEM;
    }
    if (!c->error) c->error = c->read(c->arg, at.pos, c->block, len);
    if (!c->error && cnk_crc32c(0, c->block, len - 4) != cnk_load_le32(c->block + len - 4) && !INDEX_BUG(TRUSTS_BLOCK))
        c->error = CHRONIK_ECORRUPT;
    c->rest = cnk_reader_of(c->error ? NULL : c->block, c->error ? 0 : len - 4);
    memset(c->bytes, 0, sizeof c->bytes);
}

int cnk_split_check(const cnk_split *s, cnk_split_read *read, void *arg) {
    split_cursor c = {.split = s, .read = read, .arg = arg};
    while (c.next < s->blocks && !c.error) cnk_cursor_read(&c, c.next++);
    cnk_free(c.block);
    return c.error;
}

/* ---- terms ---------------------------------------------------------------------------------------------------------- */

void cnk_cursor_seek(split_cursor *c, search_term low, search_term high) {
    cnk_split_blocks(c->split, low, high, &c->next, &c->end);
    c->rest = cnk_reader_of(NULL, 0);
}

bool cnk_cursor_next(split_cursor *c) {
    while (!c->error && cnk_reader_left(&c->rest) == 0 && c->next < c->end) cnk_cursor_read(c, c->next++);
    if (c->error || cnk_reader_left(&c->rest) == 0) return false;
    const uint8_t lengths = cnk_read_u8(&c->rest);
    const size_t shared = lengths >> 4, len = lengths & 15;
    const uint8_t *bytes = shared + len <= TERM_BYTES ? cnk_read_bytes(&c->rest, len) : NULL;
    if (!bytes) c->error = CHRONIK_ECORRUPT;
    if (!bytes) return false;
    for (size_t i = shared; i < TERM_BYTES; i++) c->bytes[i] = i - shared < len ? bytes[i - shared] : 0;
    c->term = cnk_term_load(c->bytes);
    return true;
}

static bool read_bitmap(split_cursor *c, uint32_t count, uint32_t *documents) {
    const size_t len = cnk_split_bitmap(c->split->documents);
    const uint8_t *bits = cnk_read_bytes(&c->rest, len);
    uint32_t n = 0;
    if (!bits || !documents) return bits != NULL;
    for (uint32_t i = 0; i < len; i++)
        for (unsigned left = bits[i]; left; left &= left - 1) {
            if (n == count) return false;
            documents[n++] = i * 8 + (uint32_t)__builtin_ctz(left);
        }
    return n == count && documents[n - 1] < c->split->documents;
}

static bool read_gaps(split_cursor *c, uint32_t count, uint32_t *documents) {
    for (uint32_t i = 0, next = 0; i < count; i++) {
        const uint64_t gap = cnk_split_read_number(&c->rest);
        if (gap >= c->split->documents - next) return false;
        next += (uint32_t)gap;
        if (documents) documents[i] = next;
        next++;
    }
    return true;
}

static bool read_records(split_cursor *c, uint32_t count, split_records *records) {
    cnk_reader *r = &c->rest;
    for (uint32_t i = 0; i < count; i++) {
        if (r->p == r->end) return false;
        const unsigned byte = *r->p++;
        const split_records some =
            byte == RECORDS_LONG ? cnk_read_le16(r) : (split_records)(1u << (byte >> 4) | 1u << (byte & 15));
        if (some == 0) return false;
        if (records) records[i] = some;
    }
    return true;
}

uint32_t cnk_cursor_list(split_cursor *c, uint32_t *documents, split_records *records, const uint8_t **ret_impacts) {
    const uint64_t count = cnk_split_read_number(&c->rest);
    const bool bitmap = count > cnk_split_bitmap(c->split->documents);
    const bool read = count <= c->split->documents &&
                      (bitmap ? read_bitmap : read_gaps)(c, (uint32_t)count, documents) &&
                      read_records(c, (uint32_t)count, records);
    *ret_impacts = read ? cnk_read_bytes(&c->rest, (size_t)count) : NULL;
    if (!read || c->rest.error) c->error = CHRONIK_ECORRUPT;
    return c->error ? 0 : (uint32_t)count;
}
