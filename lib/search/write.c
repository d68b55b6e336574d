/* Writes the bytes of a split. With fixed writers it allocates nothing. */
#include "search/format.h"

enum { NUMBER_BYTES_MAX = 5, LONG_NUMBER_BYTES_MAX = 10, RECORDS_BYTES_MAX = 3 };

static uint8_t *put_number(uint8_t *to, uint64_t v) {
    for (; v >= 0x80; v >>= 7) *to++ = (uint8_t)(v | 0x80);
    *to++ = (uint8_t)v;
    return to;
}

void cnk_split_write_number(cnk_writer *to, uint64_t number) {
    if (cnk_writer_reserve(to, LONG_NUMBER_BYTES_MAX) == 0)
        to->len = (size_t)(put_number(to->data + to->len, number) - to->data);
}

/* One or two records take one byte: the place of the last, and that of the first. */
static uint8_t *put_records(uint8_t *to, split_records records) {
    const unsigned first = (unsigned)__builtin_ctz(records), last = 31 - (unsigned)__builtin_clz(records);
    if (records == (1u << first | 1u << last)) {
        *to = (uint8_t)(last << 4 | first);
        return to + 1;
    }
    *to = RECORDS_LONG;
    cnk_store_le16(to + 1, records);
    return to + RECORDS_BYTES_MAX;
}

static void block_begin(split_writer *w, search_term first) {
    uint8_t *row = cnk_write_space(&w->directory, TERM_BYTES);
    if (row) cnk_term_store(row, first);
    w->block_count++;
    w->block = w->blocks.len;
    w->open = true;
    w->before = (search_term){0, 0};
}

void cnk_split_write_block_end(split_writer *w) {
    if (!w->open || w->blocks.error) return;
    cnk_write_le32(&w->blocks, cnk_crc32c(0, w->blocks.data + w->block, w->blocks.len - w->block));
    cnk_write_le32(&w->directory, (uint32_t)(w->blocks.len - w->block));
    cnk_write_le64(&w->directory, w->passed + w->block);
    w->open = false;
}

void cnk_split_write_block(split_writer *w, search_term term) {
    cnk_split_write_block_end(w);
    block_begin(w, term);
}

/* How many bytes two terms begin with alike. */
static size_t shared_by(search_term a, search_term b) {
    if (a.head != b.head) return (size_t)__builtin_clzll(a.head ^ b.head) / 8;
    return a.tail == b.tail ? TERM_BYTES : TERM_HEAD_BYTES + (size_t)__builtin_clz(a.tail ^ b.tail) / 8;
}

static size_t length_of(search_term t) {
    if (t.tail) return TERM_BYTES - (size_t)__builtin_ctz(t.tail) / 8;
    return t.head ? TERM_HEAD_BYTES - (size_t)__builtin_ctzll(t.head) / 8 : 0;
}

void cnk_split_write_begin(split_writer *w, uint32_t documents, size_t block_bytes) {
    *w = (split_writer){
        .blocks = w->blocks, .directory = w->directory, .documents = documents, .block_bytes = block_bytes};
    (void)cnk_write_space(&w->directory, SPLIT_HEAD_BYTES);
}

void cnk_split_write_term(split_writer *w, search_term term, const split_postings *postings) {
    const uint32_t *documents = postings->documents, count = postings->count;
    const size_t bitmap = cnk_split_bitmap(w->documents);
    const size_t list_max = count > bitmap ? bitmap : (size_t)count * NUMBER_BYTES_MAX;
    uint8_t bytes[2 * TERM_BYTES] = {0};
    if (count >= w->block_bytes / 2)
        cnk_split_write_block_end(w); /* who looks for a neighbour need not read a long list */
    if (!w->open) block_begin(w, term);
    if (cnk_writer_reserve(&w->blocks,
                           1 + TERM_BYTES + NUMBER_BYTES_MAX + list_max + (size_t)count * (RECORDS_BYTES_MAX + 1)))
        return;
    const size_t shared = shared_by(w->before, term), all = length_of(term), len = all > shared ? all - shared : 0;
    uint8_t *at = w->blocks.data + w->blocks.len;
    cnk_term_store(bytes, term);
    *at++ = (uint8_t)(shared << 4 | len);
    memcpy(at, bytes + shared, TERM_BYTES);
    at = put_number(at + len, count);
    if (count > bitmap) {
        memset(at, 0, bitmap);
        for (uint32_t i = 0; i < count; i++) at[documents[i] / 8] |= (uint8_t)(1u << (documents[i] % 8));
        at += bitmap;
    } else {
        for (uint32_t i = 0, next = 0; i < count; next = documents[i++] + 1) at = put_number(at, documents[i] - next);
    }
    for (uint32_t i = 0; i < count; i++) at = put_records(at, postings->records[i]);
    for (uint32_t i = 0; i < count; i++) *at++ = postings->impacts[i];
    w->blocks.len = (size_t)(at - w->blocks.data);
    w->before = term;
    if (w->blocks.len - w->block >= w->block_bytes) cnk_split_write_block_end(w);
}

static void put_head(const split_writer *w, const cnk_split_place *place) {
    cnk_writer head;
    cnk_writer_fixed(&head, w->directory.data, SPLIT_HEAD_BYTES);
    cnk_write_uuid(&head, &place->topic);
    cnk_write_le32(&head, (uint32_t)place->partition);
    cnk_write_le32(&head, place->last_crc);
    cnk_write_le64(&head, (uint64_t)place->last_offset);
    cnk_write_le64(&head, (uint64_t)place->offsets.from);
    cnk_write_le64(&head, (uint64_t)place->offsets.to);
    cnk_write_le64(&head, (uint64_t)place->newest_ms);
    cnk_write_le64(&head, (uint64_t)place->made_ms);
    cnk_write_le64(&head, place->text);
    cnk_write_le32(&head, w->documents);
    cnk_write_le32(&head, w->block_count);
}

void cnk_split_write_end(split_writer *w, const cnk_split_place *place, const int64_t *starts, const uint32_t *marks) {
    cnk_writer *d = &w->directory;
    cnk_split_write_block_end(w);
    for (uint32_t i = 0; i < w->documents; i++) {
        const int64_t end = i + 1 < w->documents ? starts[i + 1] : place->offsets.to;
        const bool sparse = (split_records)marks[i] != cnk_records_first(end - starts[i]);
        const uint32_t flags = (marks[i] | (sparse ? DOCUMENT_SPARSE : 0)) >> DOCUMENT_OFFSETS;
        cnk_write_uvarint(d, (uint64_t)(starts[i] - starts[i > 0 ? i - 1 : 0]) << 3 | flags);
        if (sparse) cnk_write_le16(d, (split_records)marks[i]);
    }
    cnk_write_bytes(d, "CNKINDEX", 8);
    cnk_write_le32(d, SPLIT_VERSION);
    cnk_write_le32(d, 0);
    cnk_write_le64(d, w->passed + w->blocks.len + d->len + 16);
    cnk_write_le32(d, (uint32_t)d->len + 8);
    if (d->error) return;
    put_head(w, place);
    cnk_write_le32(d, cnk_crc32c(0, d->data, d->len));
}
