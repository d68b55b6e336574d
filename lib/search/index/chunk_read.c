/* Reads heads and blocks. Their bytes may be damaged or forged, so each cell that leaves this file is valid. */
#include "search/index/chunk_read.h"

#include "platform/base/mem.h"

enum { BLOCK_ENTRY_BYTES = 40, FIELD_ENTRY_BYTES = 4, CRC_BYTES = 4, LIST_CELL_BYTES_MIN = 3 };

int cnk_columns_new(const column_source *source, column_reader **ret_reader) {
    column_reader *r = cnk_calloc(1, sizeof *r);
    if (!r) return CHRONIK_ENOMEM;
    r->source = *source;
    *ret_reader = r;
    return 0;
}

static void column_free(run_column *c) {
    void *const all[] = {c->body.p, c->planes.p, c->text_bytes.p, c->texts.p, c->cells.p, c->spans.p, c};
    for (size_t i = 0; i < sizeof all / sizeof all[0]; i++) cnk_free(all[i]);
}

void cnk_columns_free(column_reader *r) {
    if (!r) return;
    for (size_t i = 0; i < COLUMN_SLOTS; i++)
        if (r->columns[i]) column_free(r->columns[i]);
    cnk_matcher_free(&r->matcher);
    void *const all[] = {r->run_head.p, r->head.p, r->matches.p, r->hit_values.p, r->hit_texts.p, r};
    for (size_t i = 0; i < sizeof all / sizeof all[0]; i++) cnk_free(all[i]);
}

void cnk_columns_seek(column_reader *r, uint32_t run, uint32_t rows) {
    if (r->open && r->run == run && r->rows == rows) return;
    r->run = run;
    r->rows = rows;
    r->blocks = cnk_block_count(rows);
    r->visit++;
    r->open = false;
}

static bool is_in_record(search_part part) { return part == PART_KEY || part == PART_VALUE || part == PART_HEADER; }

void cnk_columns_names(const search_field *field, uint32_t ret_names[2]) {
    ret_names[0] = field && is_in_record(field->part) ? cnk_chunk_name(field->part, field->path) : CHUNK_OF_RUN;
    ret_names[1] = ret_names[0] + CHUNK_BODY;
}

/* ---- bytes ------------------------------------------------------------------------------------------------------------ */

bool cnk_chunk_ok(column_reader *r, int error) {
    if (!r->error) r->error = error;
    return error == 0;
}

static bool corrupt(column_reader *r) {
    cnk_chunk_ok(r, CHRONIK_ECORRUPT);
    return false;
}

void *cnk_chunk_reserve(column_reader *r, chunk_buffer *buffer, size_t bytes) {
    if (buffer->p && bytes <= buffer->room) return buffer->p;
    cnk_free(buffer->p);
    buffer->room = bytes + bytes / 4 + 8;
    buffer->p = cnk_malloc(buffer->room);
    if (!buffer->p) cnk_chunk_ok(r, CHRONIK_ENOMEM);
    return buffer->p;
}

static bool check_crc(column_reader *r, const void *p, size_t len, uint32_t crc) {
    return cnk_crc32c(0, p, len) == crc || corrupt(r);
}

static bool read_head(column_reader *r, uint32_t name, chunk_buffer *to, cnk_reader *ret_head) {
    cnk_split_piece piece;
    if (!r->source.locate(r->source.arg, r->run, name, &piece) || piece.len < CRC_BYTES || piece.len > CHUNK_HEAD_MAX)
        return corrupt(r);
    const size_t len = piece.len - CRC_BYTES;
    uint8_t *p = cnk_chunk_reserve(r, to, piece.len);
    if (!p || !cnk_chunk_ok(r, r->source.read(r->source.arg, piece.pos, p, piece.len))) return false;
    *ret_head = cnk_reader_of(p, len);
    return check_crc(r, p, len, cnk_load_le32(p + len));
}

static bool read_body(const run_column *c, uint32_t at, uint32_t len, void *to) {
    column_reader *r = c->reader;
    cnk_split_piece piece;
    if (len == 0) return true;
    if (!r->source.locate(r->source.arg, r->run, c->name + CHUNK_BODY, &piece) || at + len > piece.len)
        return corrupt(r);
    return cnk_chunk_ok(r, r->source.read(r->source.arg, piece.pos + at, to, len));
}

/* ---- heads ------------------------------------------------------------------------------------------------------------ */

static bool is_valid(const column_block *b, uint32_t rows, uint32_t texts) {
    if (b->count == 0 || b->len % 8 || b->len > CHUNKS_BYTES_MAX - b->at) return false;
    if (b->layout == LAYOUT_LIST) return b->count <= CHUNK_CELLS_MAX && b->count <= b->len / LIST_CELL_BYTES_MIN;
    if (b->min > b->max || b->count > rows || b->trim_width > CHUNK_TRIM_WIDTH_MAX ||
        !cnk_cell_is_valid(cnk_block_least(b), texts) || !cnk_cell_is_valid(cnk_block_greatest(b), texts))
        return false;
    if (b->layout == LAYOUT_SEQUENCE) return b->count == rows && cnk_block_code_max(b) == rows - 1 && !b->trim_width;
    return b->layout == LAYOUT_PLANES && b->len == cnk_block_planes(b, rows) * cnk_mask_words(rows) * 8;
}

/* *at moves through the body. */
static bool parse_blocks(run_column *c, cnk_reader *head, uint32_t *at) {
    column_reader *r = c->reader;
    for (uint32_t i = 0; i < r->blocks; i++) {
        column_block *b = &c->blocks[i];
        *b = (column_block){.layout = cnk_read_u8(head), .at = *at};
        const uint8_t *p = b->layout == LAYOUT_EMPTY ? NULL : cnk_read_bytes(head, BLOCK_ENTRY_BYTES);
        if (!p) continue;
        b->form = p[0] % FORMS;
        b->places = p[0] / FORMS;
        b->trim_width = p[1];
        b->count = cnk_load_le32(p + 2);
        b->min = (int64_t)cnk_load_le64(p + 6);
        b->max = (int64_t)cnk_load_le64(p + 14);
        b->sum = (exact_uint)cnk_load_le16(p + 30) << 64 | cnk_load_le64(p + 22);
        b->len = cnk_load_le32(p + 32);
        b->crc = cnk_load_le32(p + 36);
        if (!is_valid(b, cnk_block_rows(r->rows, i), c->text_count)) return corrupt(r);
        *at += b->len;
    }
    return !head->error || corrupt(r);
}

/* The slot's column, without the content of an earlier run. */
static run_column *column_reset(column_reader *r, uint32_t slot) {
    if (!r->columns[slot]) r->columns[slot] = cnk_calloc(1, sizeof(run_column));
    run_column *c = r->columns[slot];
    if (!c) {
        cnk_chunk_ok(r, CHRONIK_ENOMEM);
        return NULL;
    }
    c->reader = r;
    c->eager = (uint32_t)__builtin_popcount(c->checked) > r->blocks / 2;
    c->fetched = c->checked = c->loaded = 0;
    c->has_texts = true;
    return c;
}

/* Timestamps or offsets: each row has one whole number. */
static bool parse_run_column(column_reader *r, uint32_t slot, cnk_reader *head, uint32_t *at) {
    run_column *c = column_reset(r, slot);
    if (!c || !parse_blocks(c, head, at)) return false;
    for (uint32_t i = 0; i < r->blocks; i++) {
        const column_block *b = &c->blocks[i];
        if (!cnk_block_has_codes(b) || b->form != FORM_NUMBER || b->places || b->count != cnk_block_rows(r->rows, i))
            return corrupt(r);
    }
    c->visit = r->visit;
    return true;
}

static bool parse_fields(column_reader *r, cnk_reader *head) {
    for (r->field_count = 0; cnk_reader_left(head) > 0; r->field_count++) {
        const uint8_t *p = cnk_read_bytes(head, FIELD_ENTRY_BYTES);
        if (!p || r->field_count == CHUNK_FIELDS_MAX || !is_in_record((search_part)p[0])) return corrupt(r);
        const size_t len = cnk_load_le16(p + 2);
        r->fields[r->field_count] =
            (run_field){(search_part)p[0], {(const char *)cnk_read_bytes(head, len), len}, p[1] != 0};
    }
    return !head->error || corrupt(r);
}

bool cnk_chunk_open(column_reader *r) {
    cnk_reader head;
    uint32_t at = 0;
    r->error = 0;
    if (r->open) return true;
    if (!read_head(r, CHUNK_OF_RUN, &r->run_head, &head)) return false;
    if (cnk_read_le32(&head) != r->rows || r->rows > CHUNK_ROWS_MAX) return corrupt(r);
    const uint8_t flags = cnk_read_u8(&head);
    r->lacks_fields = flags & CHUNK_LACKS_FIELDS;
    r->doubts = flags & CHUNK_HAS_DOUBTS ? cnk_read_bytes(&head, (size_t)cnk_mask_words(r->rows) * 8) : NULL;
    r->open = parse_run_column(r, SLOT_TIMESTAMP, &head, &at) && parse_run_column(r, SLOT_OFFSET, &head, &at) &&
              parse_fields(r, &head);
    return r->open;
}

void cnk_chunk_move_doubts(const column_reader *r, const uint64_t *asked, uint64_t *sure, uint64_t *unsure) {
    for (size_t i = 0; r->doubts && i < cnk_mask_words(r->rows); i++) {
        const uint64_t doubts = asked[i] & cnk_load_le64(r->doubts + i * 8);
        sure[i] &= ~doubts;
        unsure[i] |= doubts;
    }
}

static bool open_field(run_column *c, const run_field *field) {
    column_reader *r = c->reader;
    cnk_reader head;
    c->name = cnk_chunk_name(field->part, field->path);
    if (!read_head(r, c->name, &r->head, &head)) return false;
    c->text_count = cnk_read_le16(&head);
    c->has_texts = c->text_count == 0;
    uint32_t at = c->dictionary.len = cnk_read_le32(&head);
    c->dictionary.crc = cnk_read_le32(&head);
    if (c->text_count > CHUNK_TEXTS_MAX || at > CHUNKS_BYTES_MAX) return corrupt(r);
    return parse_blocks(c, &head, &at);
}

/* A column that is not stored, since all rows are alike. */
static void open_constant(run_column *c, uint32_t slot) {
    column_reader *r = c->reader;
    const int64_t value = slot == SLOT_PARTITION ? r->source.place.partition : 0;
    c->values.texts = &r->source.place.topic;
    c->text_count = slot == SLOT_TOPIC;
    for (uint32_t i = 0; i < r->blocks && slot != SLOT_ABSENT; i++)
        c->blocks[i] = (column_block){.layout = LAYOUT_PLANES,
                                      .form = slot == SLOT_TOPIC ? FORM_TEXT : FORM_NUMBER,
                                      .count = cnk_block_rows(r->rows, i),
                                      .min = value,
                                      .max = value};
}

run_column *cnk_chunk_column_at(column_reader *r, uint32_t slot) {
    const bool stored = slot < CHUNK_FIELDS_MAX;
    if (r->columns[slot] && r->columns[slot]->visit == r->visit) return r->columns[slot];
    run_column *c = stored && r->fields[slot].dropped ? NULL : column_reset(r, slot);
    if (!c || (stored && !open_field(c, &r->fields[slot]))) return NULL;
    if (!stored) open_constant(c, slot);
    c->visit = r->visit;
    return c;
}

static run_column *plain_column(column_reader *r, const search_field *field) {
    switch (field->part) {
    case PART_TIMESTAMP: return cnk_chunk_column_at(r, SLOT_TIMESTAMP);
    case PART_OFFSET: return cnk_chunk_column_at(r, SLOT_OFFSET);
    case PART_PARTITION: return cnk_chunk_column_at(r, SLOT_PARTITION);
    case PART_TOPIC: return cnk_chunk_column_at(r, SLOT_TOPIC);
    default: break;
    }
    for (uint32_t i = 0; i < r->field_count; i++)
        if (r->fields[i].part == field->part && cnk_text_equal(r->fields[i].path, field->path))
            return cnk_chunk_column_at(r, i);
    return r->lacks_fields ? NULL : cnk_chunk_column_at(r, SLOT_ABSENT);
}

static run_column *time_column(column_reader *r) {
    if (r->columns[SLOT_TIME] && r->columns[SLOT_TIME]->visit == r->visit) return r->columns[SLOT_TIME];
    run_column *c = column_reset(r, SLOT_TIME);
    for (uint32_t i = 0; c && i < r->blocks; i++) {
        column_block *b = &c->blocks[i];
        *b = r->columns[SLOT_TIMESTAMP]->blocks[i];
        b->form = FORM_TIME;
        b->places = 3;
        if (!cnk_cell_is_valid(cnk_block_least(b), 0) || !cnk_cell_is_valid(cnk_block_greatest(b), 0)) return NULL;
    }
    if (c) c->visit = r->visit;
    return c;
}

static bool is_complete(const run_column *c) {
    for (uint32_t i = 0; i < c->reader->blocks; i++)
        if (c->blocks[i].layout == LAYOUT_LIST || c->blocks[i].count != cnk_block_rows(c->reader->rows, i))
            return false;
    return true;
}

/* If some rows need the field's stand-in and others do not, the records decide. */
run_column *cnk_chunk_column(column_reader *r, const search_field *field) {
    search_field two[2];
    run_column *own = plain_column(r, field);
    if (!own || !cnk_search_field_split(field, two) || is_complete(own)) return own;
    run_column *other = two[1].part != PART_TIMESTAMP ? plain_column(r, &two[1]) : field->whole ? NULL : time_column(r);
    if (other && other == r->columns[SLOT_ABSENT]) return own;
    if (!other || own != r->columns[SLOT_ABSENT]) return NULL;

    cnk_search_note(field->instead.differences, DIFFERS_IN_NAMES_OF_FIELDS);
    return other;
}

/* ---- blocks ----------------------------------------------------------------------------------------------------------- */

static void mask_of_words(const void *words, uint32_t count, row_mask *ret) {
    if (count < PLANE_WORDS) memset(ret, 0, sizeof *ret);
    memmove(ret, words, (size_t)count * 8);
}

bool cnk_chunk_enter(column_reader *r, uint32_t block, const uint64_t *bitmap, row_mask *ret_rows) {
    r->block = block;
    mask_of_words(bitmap + (size_t)block * PLANE_WORDS, cnk_mask_words(cnk_chunk_rows(r)), ret_rows);
    return !cnk_mask_is_empty(ret_rows);
}

void cnk_chunk_mark(const column_reader *r, const row_mask *rows, uint64_t *bitmap) {
    uint64_t *to = bitmap + (size_t)r->block * PLANE_WORDS;
    const uint32_t words = cnk_mask_words(cnk_chunk_rows(r));
    if (words == PLANE_WORDS)
        cnk_mask_or((row_mask *)to, rows);
    else
        for (uint32_t i = 0; i < words; i++) to[i] |= rows->words[i];
}

static bool load_texts(run_column *c) {
    column_reader *r = c->reader;
    const uint32_t len = c->dictionary.len;
    char *p = cnk_chunk_reserve(r, &c->text_bytes, len);
    c->values.texts = cnk_chunk_reserve(r, &c->texts, c->text_count * sizeof(cnk_text));
    if (!p || !c->values.texts || !read_body(c, 0, len, p) || !check_crc(r, p, len, c->dictionary.crc)) return false;
    for (uint32_t i = 0, at = 0; i < c->text_count; i++) {
        if (at == len || (uint8_t)p[at] >= len - at) return corrupt(r);
        c->values.texts[i] = (cnk_text){p + at + 1, (uint8_t)p[at]};
        at += 1u + (uint8_t)p[at];
    }
    return c->has_texts = true;
}

/* The checked bytes of the block at hand. */
static const void *fetch_block(run_column *c) {
    column_reader *r = c->reader;
    const column_block *b = cnk_chunk_block(c), *last = &c->blocks[r->blocks - 1];
    const uint32_t first = c->blocks[0].at, len = last->at + last->len - first, bit = 1u << r->block;
    uint8_t *all = cnk_chunk_reserve(r, &c->body, len);
    if (!all || b->len == 0) return all;
    uint8_t *p = all + (b->at - first);
    if (!(c->fetched & bit)) {
        if (!(c->eager ? read_body(c, first, len, all) : read_body(c, b->at, b->len, p))) return NULL;
        c->fetched |= c->eager ? UINT32_MAX : bit;
    }
    if (!(c->checked & bit) && !check_crc(r, p, b->len, b->crc)) return NULL;
    c->checked |= bit;
    return p;
}

static void plane_of_sequence(unsigned bit, row_mask *ret) {
    const uint64_t stripes = bit < 6 ? ~(UINT64_MAX / ((UINT64_C(1) << (1u << bit)) + 1)) : 0;
    for (uint64_t word = 0; word < PLANE_WORDS; word++) ret->words[word] = word * 64 >> bit & 1 ? UINT64_MAX : stripes;
}

/* The planes of a full block are used where they were read. */
static bool load_planes(run_column *c, const column_block *b) {
    const uint32_t rows = cnk_chunk_rows(c->reader), words = cnk_mask_words(rows);
    const unsigned count = cnk_block_planes(b, rows), width = cnk_block_width(b);
    const void *stored = fetch_block(c);
    const row_mask *planes = stored;
    if (stored && (words < PLANE_WORDS || b->layout == LAYOUT_SEQUENCE)) {
        row_mask *made = cnk_chunk_reserve(c->reader, &c->planes, count * sizeof *made);
        for (unsigned i = 0; made && i < count; i++) {
            if (b->layout == LAYOUT_SEQUENCE)
                plane_of_sequence(i, &made[i]);
            else
                mask_of_words((const uint64_t *)stored + (size_t)i * words, words, &made[i]);
        }
        planes = made;
    }
    if (!planes) return false;
    c->codes = (bit_planes){planes, width};
    c->trims = (bit_planes){planes + width, b->trim_width};
    c->present = b->count < rows ? &planes[count - 1] : NULL;
    c->unpacked = 0;
    return true;
}

static bool reserve_values(run_column *c, uint32_t cells) {
    c->values.cells = cnk_chunk_reserve(c->reader, &c->cells, cells * sizeof(value_cell));
    c->values.spans = cnk_chunk_reserve(c->reader, &c->spans, PLANE_ROWS * sizeof(cell_span));
    return c->values.cells && c->values.spans;
}

static bool load_list(run_column *c, const column_block *b) {
    const uint32_t rows = cnk_chunk_rows(c->reader);
    const void *bytes = fetch_block(c);
    if (!bytes || !reserve_values(c, b->count)) return false;
    cnk_reader list = cnk_reader_of(bytes, b->len);
    memset(c->values.spans, 0, rows * sizeof(cell_span));
    for (uint32_t i = 0, row = 0; i < b->count; i++) {
        const uint64_t step = cnk_read_uvarint(&list);
        const uint8_t tag = cnk_read_u8(&list);
        const value_cell cell = {cnk_read_varint(&list), tag % FORMS, tag / FORMS};
        if (list.error || step >= rows - row || !cnk_cell_is_valid(cell, c->text_count)) return corrupt(c->reader);
        row += (uint32_t)step;
        if (c->values.spans[row].count++ == 0) c->values.spans[row].first = i;
        c->values.cells[i] = cell;
    }
    c->unpacked = UINT64_MAX;
    return true;
}

bool cnk_chunk_load(run_column *c) {
    const column_block *b = cnk_chunk_block(c);
    if (c->loaded == c->reader->block + 1) return true;
    c->loaded = 0;
    if (!c->has_texts && !load_texts(c)) return false;
    if (!(cnk_block_has_codes(b) ? load_planes(c, b) : load_list(c, b))) return false;
    c->loaded = c->reader->block + 1;
    return true;
}

/* ---- cells ------------------------------------------------------------------------------------------------------------ */

static value_cell trimmed(value_cell cell, uint64_t trim) {
    if (trim == 0 || trim > cell.places) return cell;
    return (value_cell){cell.value / cnk_exact_powers[trim], cell.form, (uint8_t)(cell.places - trim)};
}

value_cell cnk_chunk_cell(run_column *c, uint32_t row) {
    const column_block *b = cnk_chunk_block(c);
    if (b->layout == LAYOUT_SEQUENCE && c->has_texts) return cnk_block_cell(b, row);
    if (!cnk_chunk_load(c)) return (value_cell){.form = FORM_OPAQUE};
    return trimmed(cnk_block_cell(b, cnk_planes_code(c->codes, row)), cnk_planes_code(c->trims, row));
}

static void unpack_row(run_column *c, uint32_t row) {
    c->values.cells[row] = cnk_chunk_cell(c, row);
    c->values.spans[row] = (cell_span){row, !c->present || cnk_mask_has(c->present, row)};
}

static void unpack_word(run_column *c, uint32_t word) {
    const column_block b = *cnk_chunk_block(c);
    const uint32_t first = word * 64;
    value_cell *cells = c->values.cells + first;
    cell_span *spans = c->values.spans + first;
    uint64_t codes[64];
    cnk_planes_unpack(c->codes, word, codes);
    for (uint32_t i = 0; i < 64; i++) cells[i] = cnk_block_cell(&b, codes[i]);
    for (uint32_t i = 0; i < 64; i++) spans[i] = (cell_span){first + i, 1};
    for (uint64_t absent = c->present ? ~c->present->words[word] : 0; absent; absent &= absent - 1)
        spans[__builtin_ctzll(absent)].count = 0;
    c->unpacked |= UINT64_C(1) << word;
    if (b.trim_width == 0) return;
    cnk_planes_unpack(c->trims, word, codes);
    for (uint32_t i = 0; i < 64; i++) cells[i] = trimmed(cells[i], codes[i]);
}

static bool unpack_begin(run_column *c) { return cnk_chunk_load(c) && (c->unpacked || reserve_values(c, PLANE_ROWS)); }

bool cnk_chunk_unpack(run_column *c, const row_mask *rows) {
    enum { FEW_ROWS = 6 }; /* of a word: they cost less one by one */
    if (!unpack_begin(c)) return false;
    for (uint32_t word = 0; word < PLANE_WORDS; word++) {
        uint64_t left = c->unpacked >> word & 1 ? 0 : rows->words[word];
        if (left && __builtin_popcountll(left) > FEW_ROWS)
            unpack_word(c, word);
        else
            for (; left; left &= left - 1) unpack_row(c, word * 64 + (uint32_t)__builtin_ctzll(left));
    }
    return true;
}

bool cnk_chunk_unpack_row(run_column *c, uint32_t row) {
    if (!unpack_begin(c)) return false;
    if (!(c->unpacked >> row / 64 & 1)) unpack_row(c, row);
    return true;
}

int cnk_columns_timestamp(column_reader *r, uint32_t row, int64_t *ret_ms) {
    r->block = row / PLANE_ROWS;
    if (cnk_chunk_open(r)) *ret_ms = cnk_chunk_cell(r->columns[SLOT_TIMESTAMP], row % PLANE_ROWS).value;
    return r->error;
}
