/* Opens a split's directory. Its bytes may be damaged, so all tables are checked once. */
#include "search/index/split.h"

#include "platform/base/mem.h"
#include "search/index/pages.h"

enum { CHECKED_AT_A_TIME = 64 * SPLIT_PAGE_PAYLOAD };

/* ---- rows ----------------------------------------------------------------------------------------------------------- */

/* A row of fields or blocks ends with the end of its text. */
static cnk_split_piece text_of(const cnk_split_table *t, size_t row_bytes, uint32_t i) {
    const uint32_t from = i > 0 ? cnk_load_le32(t->rows + i * row_bytes - 4) : 0;
    return (cnk_split_piece){from, (uint64_t)cnk_load_le32(t->rows + (i + 1) * row_bytes - 4) - from};
}

/* How many rows come before the key. */
static inline uint32_t rows_before(const cnk_split *s, uint32_t count, const void *key,
                                   bool (*is_before)(const cnk_split *s, uint32_t row, const void *key)) {
    uint32_t from = 0;
    while (from < count) {
        const uint32_t middle = from + (count - from) / 2;
        if (is_before(s, middle, key))
            from = middle + 1;
        else
            count = middle;
    }
    return from;
}

split_run cnk_split_run(const cnk_split *s, uint32_t run) {
    const uint8_t *row = s->runs.rows + (size_t)run * SPLIT_RUN_BYTES;
    const uint32_t first = run > 0 ? cnk_load_le32(row - 8) : 0, gaps = run > 0 ? cnk_load_le32(row - 4) : 0;
    const int64_t end = run + 1 < s->runs.count ? (int64_t)cnk_load_le64(row + SPLIT_RUN_BYTES) : s->place.offsets.to;
    return (split_run){.offsets = {(int64_t)cnk_load_le64(row), end},
                       .times = {(int64_t)cnk_load_le64(row + 8), (int64_t)cnk_load_le64(row + 16)},
                       .unreadable = cnk_load_le32(row + 24),
                       .marks =
                           cnk_load_le32(row + 28) & ~(uint32_t)(RUN_LISTED | RUN_FOR_DOCUMENTS | RUN_READS_ENVELOPES),
                       .for_documents = cnk_load_le32(row + 28) & RUN_FOR_DOCUMENTS,
                       .reads_envelopes = cnk_load_le32(row + 28) & RUN_READS_ENVELOPES,
                       .listed = cnk_load_le32(row + 28) & RUN_LISTED,
                       .first = first,
                       .rows = cnk_load_le32(row + 32) - first,
                       .gaps = {(uint64_t)s->documents + gaps, (uint64_t)cnk_load_le32(row + 36) - gaps}};
}

static bool run_is_before(const cnk_split *s, uint32_t run, const void *offset) {
    return cnk_split_run(s, run).offsets.from < *(const int64_t *)offset;
}

uint32_t cnk_split_runs_before(const cnk_split *s, int64_t offset) {
    return rows_before(s, s->runs.count, &offset, run_is_before);
}

split_field cnk_split_field(const cnk_split *s, uint32_t i) {
    const cnk_split_piece at = text_of(&s->fields, SPLIT_FIELD_BYTES, i);
    const uint8_t *name = s->fields.texts + at.pos;
    return (split_field){cnk_load_le32(s->fields.rows + (size_t)i * SPLIT_FIELD_BYTES), (search_part)name[0],
                         (cnk_text){(const char *)name + 1, (size_t)at.len - 1}};
}

static bool field_is_before(const cnk_split *s, uint32_t i, const void *id) {
    return cnk_split_field(s, i).id < *(const uint32_t *)id;
}

bool cnk_split_field_find(const cnk_split *s, uint32_t id, split_field *ret) {
    const uint32_t i = rows_before(s, s->fields.count, &id, field_is_before);
    if (i == s->fields.count || cnk_split_field(s, i).id != id) return false;
    *ret = cnk_split_field(s, i);
    return true;
}

bool cnk_split_may_hide_broken(const cnk_split *s) {
    const uint32_t whole_value = cnk_field_id(PART_VALUE, cnk_text_of(""));
    return s->has_raw_envelopes && (s->has_unnamed || cnk_split_field_find(s, whole_value, &(split_field){0}));
}

cnk_split_piece cnk_split_block(const cnk_split *s, uint32_t block) {
    const uint64_t both = cnk_load_le64(s->blocks.rows + (size_t)block * SPLIT_BLOCK_BYTES);
    return (cnk_split_piece){both >> 16, both & UINT16_MAX};
}

static int compare_block(const cnk_split *s, uint32_t block, const index_word *word) {
    const cnk_split_piece at = text_of(&s->blocks, SPLIT_BLOCK_BYTES, block);
    index_word key = {{0}};
    memcpy(key.bytes, s->blocks.texts + at.pos, (size_t)at.len);
    return cnk_words_compare(&key, word);
}

static bool block_is_before(const cnk_split *s, uint32_t i, const void *word) { return compare_block(s, i, word) < 0; }
static bool block_is_up_to(const cnk_split *s, uint32_t i, const void *word) { return compare_block(s, i, word) <= 0; }

void cnk_split_blocks(const cnk_split *s, const index_word *low, const index_word *high, uint32_t *ret_first,
                      uint32_t *ret_end) {
    const uint32_t before = rows_before(s, s->blocks.count, low, block_is_before);
    *ret_first = before > 0 ? before - 1 : 0;
    *ret_end = rows_before(s, s->blocks.count, high, block_is_up_to);
}

split_chunk cnk_split_chunk(const cnk_split *s, uint32_t i) {
    const uint8_t *row = s->chunks.rows + (size_t)i * SPLIT_CHUNK_BYTES;
    const uint64_t from = i > 0 ? cnk_load_le64(row - 8) >> 16 : 0, to = cnk_load_le64(row + 4) >> 16;
    return (split_chunk){cnk_load_le32(row), cnk_load_le16(row + 4), {s->columns.pos + from, to - from}};
}

static bool chunk_is_before(const cnk_split *s, uint32_t i, const void *key) {
    const split_chunk chunk = cnk_split_chunk(s, i), *other = key;
    return chunk.name != other->name ? chunk.name < other->name : chunk.run < other->run;
}

bool cnk_split_chunk_find(const cnk_split *s, uint32_t run, uint32_t name, cnk_split_piece *ret) {
    const uint32_t i = rows_before(s, s->chunks.count, &(split_chunk){.name = name, .run = run}, chunk_is_before);
    if (i == s->chunks.count || cnk_split_chunk(s, i).name != name || cnk_split_chunk(s, i).run != run) return false;
    *ret = cnk_split_chunk(s, i).at;
    return true;
}

/* ---- opening -------------------------------------------------------------------------------------------------------- */

uint32_t cnk_split_tail(const uint8_t trailer[CNK_SPLIT_TRAILER_BYTES], uint64_t size) {
    const uint32_t tail = cnk_load_le32(trailer + 24);
    const bool is_one = memcmp(trailer, "CNKINDEX", 8) == 0 && cnk_load_le64(trailer + 16) == size;
    return is_one && tail >= SPLIT_PLACE_BYTES + CNK_SPLIT_TRAILER_BYTES && tail <= size && tail <= CNK_SPLIT_TAIL_MAX
               ? tail
               : 0;
}

static bool read_place(cnk_reader *r, cnk_split_place *place) {
    place->topic = cnk_read_uuid(r);
    place->partition = (int32_t)cnk_read_le32(r);
    place->last_crc = cnk_read_le32(r);
    place->last_offset = (int64_t)cnk_read_le64(r);
    place->offsets.from = (int64_t)cnk_read_le64(r);
    place->offsets.to = (int64_t)cnk_read_le64(r);
    place->newest_ms = (int64_t)cnk_read_le64(r);
    place->made_ms = (int64_t)cnk_read_le64(r);
    place->text = cnk_read_le64(r);
    return place->partition >= 0 && place->offsets.from >= 0 && place->offsets.to > place->offsets.from;
}

static bool read_rows(cnk_reader *r, size_t row_bytes, cnk_split_table *t) {
    t->count = cnk_read_le32(r);
    if (t->count > cnk_reader_left(r) / row_bytes) return false;
    t->rows = cnk_read_bytes(r, t->count * row_bytes);
    return !r->error;
}

static bool read_texts(cnk_reader *r, size_t row_bytes, size_t text_max, cnk_split_table *t) {
    size_t all = 0;
    for (uint32_t i = 0; i < t->count; i++) {
        const uint64_t len = text_of(t, row_bytes, i).len;
        if (len == 0 || len > text_max) return false;
        all += (size_t)len;
    }
    t->texts = cnk_read_bytes(r, all);
    return !r->error;
}

static bool is_in_stream(const cnk_split *s, cnk_split_piece piece) {
    return cnk_split_piece_has((cnk_split_piece){0, s->stream_bytes}, piece);
}

/* Checks the runs, and sums them up. */
static bool read_runs(cnk_reader *r, cnk_split *s) {
    uint64_t documents = 0;
    if (!read_rows(r, SPLIT_RUN_BYTES, &s->runs) || s->runs.count > SPLIT_RUNS_MAX) return false;
    s->times = (cnk_query_times){INT64_MAX, INT64_MIN};
    for (uint32_t i = 0; i < s->runs.count; i++) {
        const split_run run = cnk_split_run(s, i);
        if (run.rows == 0 || run.rows > RUN_ROWS_MAX || run.unreadable > run.rows || !is_in_stream(s, run.gaps) ||
            run.offsets.from < s->place.offsets.from || run.offsets.to < run.offsets.from ||
            run.offsets.to - run.offsets.from < run.rows)
            return false;
        documents += run.rows;
        s->unreadable += run.unreadable;
        s->marks |= run.marks;
        s->has_unmarked |= !run.for_documents;
        s->has_read_envelopes |= run.reads_envelopes;
        s->has_raw_envelopes |= !run.reads_envelopes;
        s->has_unlisted |= !run.listed;
        s->has_unlisted_binary |= !run.listed && run.marks & (1u << MARK_PIECES | 1u << MARK_UNREADABLE);
        if (run.rows > s->rows_max) s->rows_max = run.rows;
        if (run.times.from_ms < s->times.from_ms) s->times.from_ms = run.times.from_ms;
        if (run.times.to_ms > s->times.to_ms) s->times.to_ms = run.times.to_ms;
    }
    return documents == s->documents && documents <= CNK_SPLIT_DOCUMENTS_MAX;
}

static bool are_rows_sound(const cnk_split *s) {
    for (uint32_t i = 0; i < s->fields.count; i++) {
        const split_field field = cnk_split_field(s, i);
        if (field.part < PART_KEY || field.part > PART_HEADER || (i > 0 && !field_is_before(s, i - 1, &field.id)))
            return false;
    }
    for (uint32_t i = 0; i < s->blocks.count; i++)
        if (!is_in_stream(s, cnk_split_block(s, i))) return false;
    for (uint32_t i = 0; i < s->chunks.count; i++) {
        const split_chunk chunk = cnk_split_chunk(s, i);
        if (chunk.run >= s->runs.count || !cnk_split_piece_has(s->columns, chunk.at)) return false;
    }
    return s->fields.count <= SPLIT_FIELDS_MAX;
}

static bool read_tables(cnk_reader *r, uint64_t body_bytes, cnk_split *s) {
    s->documents = cnk_read_le32(r);
    s->stream_bytes = cnk_read_le64(r);
    s->columns_crc = cnk_read_le32(r);
    s->has_unnamed = cnk_read_u8(r);
    s->columns.pos = cnk_paged_size(s->stream_bytes);
    s->columns.len = body_bytes - s->columns.pos;
    return s->stream_bytes <= body_bytes && s->columns.pos <= body_bytes && read_runs(r, s) &&
           read_rows(r, SPLIT_FIELD_BYTES, &s->fields) &&
           read_texts(r, SPLIT_FIELD_BYTES, SPLIT_NAME_BYTES_MAX, &s->fields) &&
           read_rows(r, SPLIT_BLOCK_BYTES, &s->blocks) && read_texts(r, SPLIT_BLOCK_BYTES, WORD_BYTES, &s->blocks) &&
           read_rows(r, SPLIT_CHUNK_BYTES, &s->chunks) && are_rows_sound(s);
}

static bool read_schemas(cnk_reader *r, cnk_split *s) {
    cnk_split_table table;
    if (!read_rows(r, CNK_SPLIT_SCHEMA_BYTES, &table)) return false;
    s->schemas = (cnk_split_schemas){table.rows, table.count, cnk_read_le64(r)};
    return !r->error;
}

/* Counts the records of version 3. Its documents have up to 16 offsets each. */
static bool read_version3(cnk_reader *r, cnk_split *s) {
    enum { BLOCK_BYTES = 24, OFFSETS = 16, UNKNOWN = 1, SPARSE = 4, FLAG_BITS = 3 };
    const uint32_t documents = cnk_read_le32(r);
    uint64_t left = (uint64_t)(s->place.offsets.to - s->place.offsets.from);
    unsigned records = 0; /* of the document before: a bit for each offset */
    if (!read_rows(r, BLOCK_BYTES, &(cnk_split_table){0}) || documents > cnk_reader_left(r)) return false;
    for (uint32_t i = 0; i <= documents; i++) {
        const uint64_t number = i < documents ? cnk_read_uvarint(r) : 0;
        const uint64_t gap = i < documents ? number >> FLAG_BITS : left;
        if (gap > left) return false;
        left -= gap;
        s->documents += (uint32_t)__builtin_popcount(gap < OFFSETS ? records & ((1u << gap) - 1) : records);
        if (number & UNKNOWN) s->marks |= 1u << MARK_UNKNOWN;
        records = number & SPARSE ? cnk_read_le16(r) : UINT16_MAX;
    }
    return !r->error;
}

int cnk_split_open(const uint8_t *tail, size_t len, uint64_t size, cnk_split *ret) {
    if (len < CNK_SPLIT_TRAILER_BYTES) return CHRONIK_ECORRUPT;
    cnk_reader r = cnk_reader_of(tail, len - CNK_SPLIT_TRAILER_BYTES);
    cnk_split s = {.size = size, .version = cnk_load_le32(r.end + 8)};
    if (cnk_split_tail(r.end, size) != len || cnk_crc32c(0, tail, len - 4) != cnk_load_le32(tail + len - 4))
        return CHRONIK_ECORRUPT;
    const uint32_t bits = cnk_load_le32(r.end + 12);
    if (s.version < 3 || s.version > CNK_SPLIT_VERSION || bits > SPLIT_HAS_SCHEMAS) return CHRONIK_EUNSUPPORTED;
    if (!read_place(&r, &s.place) || !(s.version == 3 ? read_version3(&r, &s) : read_tables(&r, size - len, &s)) ||
        (bits && !read_schemas(&r, &s)) || cnk_reader_left(&r) > 0)
        return CHRONIK_ECORRUPT;
    *ret = s;
    return 0;
}

int cnk_split_check(const cnk_split *s, cnk_split_read *read, void *arg) {
    if (s->version != CNK_SPLIT_VERSION) return CHRONIK_EUNSUPPORTED;
    split_window w = {.section = {0, s->stream_bytes}};
    uint8_t *bytes = cnk_malloc(CHECKED_AT_A_TIME);
    split_source source = {s, read, arg, bytes ? 0 : CHRONIK_ENOMEM};
    uint32_t crc = 0;
    for (uint64_t at = 0, len; at < s->stream_bytes && !source.error; at += len) {
        len = s->stream_bytes - at < CHECKED_AT_A_TIME ? s->stream_bytes - at : CHECKED_AT_A_TIME;
        (void)cnk_window_view(&source, &w, at, len);
    }
    for (uint64_t at = 0, len; at < s->columns.len && !source.error; at += len) {
        len = s->columns.len - at < CHECKED_AT_A_TIME ? s->columns.len - at : CHECKED_AT_A_TIME;
        source.error = read(arg, s->columns.pos + at, bytes, (size_t)len);
        if (!source.error) crc = cnk_crc32c(crc, bytes, (size_t)len);
    }
    if (crc != s->columns_crc) cnk_source_corrupt(&source);
    cnk_free(w.bytes);
    cnk_free(bytes);
    return source.error;
}
