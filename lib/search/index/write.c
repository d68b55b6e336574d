/* A list's positions leave at once. Its blocks and their skip table wait until the list ends, and so take a few bytes for each document. */
#include "search/index/write.h"

enum { PACKED_AT_A_TIME = 1024 };

/* ---- lists ---------------------------------------------------------------------------------------------------------- */

static uint8_t shortest_of(const split_writer *w) {
    uint8_t shortest = UINT8_MAX;
    for (uint32_t i = 0; i < w->count; i++)
        if (w->lengths[w->numbers[i]] < shortest) shortest = w->lengths[w->numbers[i]];
    return shortest;
}

static block_impact impact_of(const split_writer *w) {
    block_impact impact = {1, {UINT8_MAX, UINT8_MAX, UINT8_MAX}};
    uint32_t most = 1;
    if (w->position_count == w->count) { /* each document has the term once */
        impact.shortest[0] = shortest_of(w);
        return impact;
    }

    for (uint32_t i = 0; i < w->count; i++)
        if (w->starts[i + 1] - w->starts[i] > most) most = w->starts[i + 1] - w->starts[i];
    impact.times = most < UINT8_MAX ? (uint8_t)most : UINT8_MAX;
    for (uint32_t i = 0; i < w->count; i++) {
        const uint32_t fewer = most < UINT8_MAX ? most - (w->starts[i + 1] - w->starts[i]) : 0;
        const uint8_t length = w->lengths[w->numbers[i]];
        uint8_t *shortest = &impact.shortest[fewer < IMPACT_LEVELS ? fewer : IMPACT_LEVELS - 1];
        if (length < *shortest) *shortest = length;
    }
    return impact;
}

static void put_positions(split_writer *w, const uint8_t *bytes, size_t len) {
    cnk_paged_write(&w->pages, bytes, len);
    w->position_bytes += len;
    if (w->position_bytes > UINT32_MAX) w->pages.out.error = CHRONIK_ETOOLARGE;
}

static void put_block(split_writer *w, const uint8_t *bytes, size_t len, uint32_t end, block_impact impact) {
    uint8_t row[SKIP_BYTES];
    cnk_write_bytes(&w->buffers[BUFFER_LIST], bytes, len);
    cnk_store_le32(row, end);
    cnk_store_le32(row + 4, (uint32_t)w->buffers[BUFFER_LIST].len);
    cnk_store_le32(row + 8, (uint32_t)w->position_bytes);
    memcpy(row + 12, &impact, sizeof impact);
    cnk_write_bytes(&w->buffers[BUFFER_SKIPS], row, sizeof row);
    w->list_documents += bytes[0];
}

static void block_end(split_writer *w) {
    uint8_t packed[PACKED_AT_A_TIME * 4], block[2 + 2 * SEQUENCE_BYTES_MAX];
    if (w->count == 0) return;
    const uint32_t width = cnk_packed_width(w->positions, w->position_count);
    for (uint32_t at = 0; at < w->position_count; at += PACKED_AT_A_TIME) {
        const uint32_t count = w->position_count - at < PACKED_AT_A_TIME ? w->position_count - at : PACKED_AT_A_TIME;
        put_positions(w, packed, (size_t)(cnk_packed_put(packed, w->positions + at, count, width) - packed));
    }
    block[0] = (uint8_t)w->count;
    block[1] = (uint8_t)width;
    uint8_t *end = cnk_sequence_put(block + 2, w->numbers, w->count, w->numbers[0]);
    end = cnk_sequence_put(end, w->starts + 1, w->count, 1);
    put_block(w, block, (size_t)(end - block), w->numbers[w->count - 1] + 1, impact_of(w));
    w->count = w->position_count = 0;
}

void cnk_split_write_occurrences(split_writer *w, const occurrence *o, size_t left, uint32_t shift) {
    for (;; block_end(w)) {
        uint32_t count = w->count, at = w->position_count, last = count > 0 ? w->numbers[count - 1] : UINT32_MAX;
        for (; left > 0; left--, o++) {
            const uint32_t document = o->document + shift;
            if ((count == SEQUENCE_MAX || at >= BLOCK_POSITIONS) && document != last) break;
            count += document != last;
            w->numbers[count - 1] = last = document;
            w->positions[at++] = o->position;
            w->starts[count] = at;
        }
        w->count = count;
        w->position_count = at;
        if (left == 0) return;
    }
}

void cnk_split_write_block(split_writer *w, const postings *from, uint32_t shift) {
    block_end(w);
    put_positions(w, from->positions, (size_t)from->skip.positions.len);
    put_block(w, from->bytes, (size_t)from->skip.block.len, from->skip.to + shift, from->skip.impact);
}

/* These two end the list at hand, and write the dictionary's part of it to `to`. */
static uint8_t *put_short_list(split_writer *w, uint8_t *to) {
    for (uint32_t i = 0, at = 0, before = 0; i < w->count; i++)
        for (; at < w->starts[i + 1]; at++) {
            to = cnk_varint_put(to, (w->numbers[i] - before) << 1 | (w->positions[at] > 0));
            if (w->positions[at] > 0) to = cnk_varint_put(to, w->positions[at]);
            before = w->numbers[i];
        }
    w->count = w->position_count = 0;
    return to;
}

static uint8_t *put_long_list(split_writer *w, uint8_t *to) {
    block_end(w);
    to = cnk_varint_put(to, w->list_documents);
    to = cnk_varint_put(to, w->pages.pos - w->position_bytes);
    to = cnk_varint_put(to, w->position_bytes);
    for (cnk_writer *part = &w->buffers[BUFFER_LIST]; part <= &w->buffers[BUFFER_SKIPS]; part++) {
        to = cnk_varint_put(to, part->len);
        cnk_paged_write(&w->pages, part->data, part->len);
        part->len = 0;
    }
    w->position_bytes = w->list_documents = 0;
    return to;
}

/* ---- the dictionary ------------------------------------------------------------------------------------------------- */

static size_t length_of(const index_word *word) {
    for (size_t end = WORD_BYTES; end > 0; end -= 8) {
        const uint64_t last = cnk_load_le64(word->bytes + end - 8);
        if (last) return end - (size_t)__builtin_clzll(last) / 8;
    }
    return 0;
}

static void dictionary_block_end(split_writer *w) {
    if (w->entry_bytes == 0) return;
    cnk_write_le64(&w->buffers[BUFFER_BLOCKS], w->pages.pos << 16 | w->entry_bytes);
    cnk_write_le32(&w->buffers[BUFFER_BLOCKS], (uint32_t)w->buffers[BUFFER_KEYS].len);
    cnk_paged_write(&w->pages, w->entries, w->entry_bytes);
    w->entry_bytes = w->field_count = 0;
}

/* Returns the place of the entry's list. */
static uint8_t *entry_begin(split_writer *w, const index_term *term) {
    const size_t len = length_of(&term->word), common = cnk_words_shared(&w->before, &term->word);
    const size_t shared = w->entry_bytes == 0 ? 0 : common < len ? common : len;
    uint8_t *to = w->entries + w->entry_bytes;
    size_t field = 0;
    if (w->entry_bytes == 0)
        cnk_write_bytes(&w->buffers[BUFFER_KEYS], term->word.bytes, common < len ? common + 1 : len);
    while (field < w->field_count && w->fields[field] != term->field) field++;
    if (field == w->field_count) field = ENTRY_FIELDS_MAX;
    cnk_store_le16(to, (uint16_t)(shared | (len - shared) << 5 | field << 10));
    memcpy(to + 2, term->word.bytes + shared, len - shared);
    to += 2 + len - shared;
    w->before = term->word;
    if (field < ENTRY_FIELDS_MAX) return to + 1;
    if (w->field_count < ENTRY_FIELDS_MAX) w->fields[w->field_count++] = term->field;
    cnk_store_le32(to, term->field);
    return to + 5;
}

static void entry_end(split_writer *w, uint8_t *list, const uint8_t *end, bool apart) {
    list[-1] = (uint8_t)((end - list) | (apart ? ENTRY_APART : 0));
    w->entry_bytes = (size_t)(end - w->entries);
    if (w->entry_bytes >= w->dictionary_block_bytes) dictionary_block_end(w);
}

void cnk_split_write_term(split_writer *w, const index_term *term) {
    const bool apart = w->list_documents > 0 || w->position_count > SHORT_LIST_MAX;
    uint8_t *list = entry_begin(w, term);
    entry_end(w, list, apart ? put_long_list(w, list) : put_short_list(w, list), apart);
}

void cnk_split_write_total(split_writer *w, uint32_t documents) {
    uint8_t *list = entry_begin(w, &(index_term){w->before, FIELD_TOTAL});
    entry_end(w, list, cnk_varint_put(list, documents), true);
}

void cnk_split_write_terms_end(split_writer *w) {
    dictionary_block_end(w);
    cnk_paged_end(&w->pages);
}

/* ---- columns, and the directory ------------------------------------------------------------------------------------- */

void cnk_split_write_chunk_bytes(split_writer *w, const void *bytes, size_t len) {
    cnk_write_bytes(&w->pages.out, bytes, len);
    w->columns_crc = cnk_crc32c(w->columns_crc, bytes, len);
    w->column_bytes += len;
}

void cnk_split_write_chunk_end(split_writer *w, uint32_t name, uint32_t run) {
    cnk_write_le32(&w->buffers[BUFFER_CHUNKS], name);
    cnk_write_le64(&w->buffers[BUFFER_CHUNKS], w->column_bytes << 16 | run);
}

void cnk_split_write_run(split_writer *w, const split_run *run) {
    cnk_writer *to = &w->buffers[BUFFER_RUNS];
    w->documents += run->rows;
    w->gap_bytes += (uint32_t)run->gaps.len;
    cnk_write_le64(to, (uint64_t)run->offsets.from);
    cnk_write_le64(to, (uint64_t)run->times.from_ms);
    cnk_write_le64(to, (uint64_t)run->times.to_ms);
    cnk_write_le32(to, run->unreadable);
    cnk_write_le32(to, run->marks | (run->listed ? RUN_LISTED : 0) | (run->for_documents ? RUN_FOR_DOCUMENTS : 0) |
                           (run->reads_envelopes ? RUN_READS_ENVELOPES : 0));
    cnk_write_le32(to, w->documents);
    cnk_write_le32(to, w->gap_bytes);
}

void cnk_split_write_field(split_writer *w, const split_field *field) {
    cnk_write_u8(&w->buffers[BUFFER_NAMES], (uint8_t)field->part);
    cnk_write_bytes(&w->buffers[BUFFER_NAMES], field->path.p, field->path.len);
    cnk_write_le32(&w->buffers[BUFFER_FIELDS], field->id);
    cnk_write_le32(&w->buffers[BUFFER_FIELDS], (uint32_t)w->buffers[BUFFER_NAMES].len);
}

static void put_head(split_writer *w, const cnk_split_place *place) {
    cnk_writer *to = &w->pages.out;
    cnk_write_uuid(to, &place->topic);
    cnk_write_le32(to, (uint32_t)place->partition);
    cnk_write_le32(to, place->last_crc);
    cnk_write_le64(to, (uint64_t)place->last_offset);
    cnk_write_le64(to, (uint64_t)place->offsets.from);
    cnk_write_le64(to, (uint64_t)place->offsets.to);
    cnk_write_le64(to, (uint64_t)place->newest_ms);
    cnk_write_le64(to, (uint64_t)place->made_ms);
    cnk_write_le64(to, place->text);
    cnk_write_le32(to, w->documents);
    cnk_write_le64(to, w->pages.pos);
    cnk_write_le32(to, w->columns_crc);
    cnk_write_u8(to, w->has_unnamed);
}

void cnk_split_write_end(split_writer *w, const cnk_split_place *place) {
    static const size_t row_bytes[] = {[BUFFER_RUNS] = SPLIT_RUN_BYTES,
                                       [BUFFER_FIELDS] = SPLIT_FIELD_BYTES,
                                       [BUFFER_BLOCKS] = SPLIT_BLOCK_BYTES,
                                       [BUFFER_CHUNKS] = SPLIT_CHUNK_BYTES};
    cnk_writer *to = &w->pages.out;
    const size_t begin = to->len;
    put_head(w, place);
    for (size_t i = 0; i <= BUFFER_CHUNKS; i++) {
        if (row_bytes[i]) cnk_write_le32(to, (uint32_t)(w->buffers[i].len / row_bytes[i]));
        cnk_write_bytes(to, w->buffers[i].data, w->buffers[i].len);
    }
    if (w->schemas.count > 0) {
        cnk_write_le32(to, w->schemas.count);
        cnk_write_bytes(to, w->schemas.rows, (size_t)w->schemas.count * CNK_SPLIT_SCHEMA_BYTES);
        cnk_write_le64(to, w->schemas.option);
    }
    const size_t tail = to->len - begin + CNK_SPLIT_TRAILER_BYTES;
    cnk_write_bytes(to, "CNKINDEX", 8);
    cnk_write_le32(to, CNK_SPLIT_VERSION);
    cnk_write_le32(to, w->schemas.count > 0 ? SPLIT_HAS_SCHEMAS : 0);
    cnk_write_le64(to, cnk_paged_size(w->pages.pos) + w->column_bytes + tail);
    cnk_write_le32(to, (uint32_t)tail);
    if (tail > CNK_SPLIT_TAIL_MAX) to->error = CHRONIK_ETOOLARGE;
    if (!to->error) cnk_write_le32(to, cnk_crc32c(0, to->data + begin, tail - 4));
}

int cnk_split_write_error(const split_writer *w) {
    for (size_t i = 0; i < WRITER_BUFFERS; i++)
        if (w->buffers[i].error) return w->buffers[i].error;
    return w->pages.out.error;
}
