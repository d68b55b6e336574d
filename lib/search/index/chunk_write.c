/* Gathers the values of a run's records, field by field, and encodes them as chunks. Only cnk_chunks_new allocates. */
#include <stddef.h>

#include "platform/base/assert.h"
#include "platform/base/mem.h"
#include "search/index/chunk.h"

enum {
    PAGE_CELLS = 256,
    PAGES = (CHUNK_CELLS_MAX + 2 * CHUNK_ROWS_MAX) / PAGE_CELLS + CHUNK_FIELDS_MAX + 2,
    ALL_TEXTS_MAX = UINT16_MAX,
    TEXT_SLOTS = 1 << 17,
    TEXT_BYTES = 2 << 20,
    CELL_BYTES_MAX = 13, /* in a list. A sparse block has planes only if they are hardly larger */
    FEW_BYTES = 64,
    BODY_MAX = CHUNK_CELLS_MAX * CELL_BYTES_MAX + CHUNK_TEXTS_MAX * (CHUNK_TEXT_MAX + 1) +
               CHUNK_BLOCKS_MAX * FEW_BYTES + sizeof(row_mask) * 2
};

typedef struct row_cell {
    int64_t value;
    uint32_t row;
    uint8_t form, places;
} row_cell;

typedef struct field_cells { /* they lie in a chain of pages */
    uint32_t next;           /* the place for another; at a page's border it needs a new page */
    cell_span blocks[CHUNK_BLOCKS_MAX];
} field_cells;

typedef struct chunk_field {
    uint32_t name;
    search_part part;
    bool dropped;
    uint16_t texts, first_text, last_text; /* from 1 */
    uint32_t text_cells, text_bytes;
    struct chunk_field *follower; /* the field that came after it last time */
    cell_minute minute;
    field_cells cells;
    size_t path_len;
    char path[CHUNK_PATH_MAX];
} chunk_field;

typedef struct chunk_text {
    uint32_t at, slot;
    uint16_t next, place;
    uint8_t len, field;
} chunk_text;

struct chunk_writer {
    uint32_t rows, field_count, cell_count, record_cells, pages, text_count, text_bytes;
    uint8_t flags;
    uint64_t next_name;
    chunk_field *before; /* of the last value */
    field_cells timestamps, offsets;
    cnk_writer head, body;
    uint8_t field_slots[CHUNK_FIELDS_MAX * 4];
    uint64_t doubts[CHUNK_ROWS_MAX / 64];
    /* cnk_chunks_begin zeroes all up to here */
    chunk_field fields[CHUNK_FIELDS_MAX];
    uint32_t next_page[PAGES];
    uint16_t text_slots[TEXT_SLOTS];
    uint64_t codes[PLANE_ROWS], trims[PLANE_ROWS];
    row_mask planes[CHUNK_PLANES_MAX];
    uint8_t head_bytes[CHUNK_HEAD_MAX];
    chunk_text texts[ALL_TEXTS_MAX];
    char bytes[TEXT_BYTES];
    row_cell cells[PAGES * PAGE_CELLS];
    uint8_t body_bytes[BODY_MAX];
};

chunk_writer *cnk_chunks_new(void) { return cnk_pages_alloc(sizeof(chunk_writer)); }

void cnk_chunks_make_sparse(chunk_writer *w) { cnk_pages_make_sparse(w, sizeof *w); }

void cnk_chunks_free(chunk_writer *w) {
    if (w) cnk_pages_free(w, sizeof *w);
}

void cnk_chunks_begin(chunk_writer *w) {
    for (uint32_t i = 0; i < w->text_count; i++) w->text_slots[w->texts[i].slot] = 0;
    memset(w, 0, offsetof(chunk_writer, fields));
}

bool cnk_chunks_have_room(const chunk_writer *w) {
    return w->rows < CHUNK_ROWS_MAX && w->cell_count + CHUNK_RECORD_MAX <= CHUNK_CELLS_MAX;
}

/* ---- values in -------------------------------------------------------------------------------------------------------- */

static inline void append(chunk_writer *w, field_cells *to, value_cell cell) {
    const uint32_t row = w->rows - 1;
    cell_span *block = &to->blocks[row / PLANE_ROWS];
    if (to->next % PAGE_CELLS == 0) {
        if (to->next) w->next_page[to->next / PAGE_CELLS - 1] = w->pages;
        to->next = w->pages++ * PAGE_CELLS;
    }
    if (block->count++ == 0) block->first = to->next;
    w->cells[to->next++] = (row_cell){cell.value, row % PLANE_ROWS, cell.form, cell.places};
}

static uint32_t cell_after(const chunk_writer *w, uint32_t at) {
    return (at + 1) % PAGE_CELLS ? at + 1 : w->next_page[at / PAGE_CELLS] * PAGE_CELLS;
}

void cnk_chunks_row(chunk_writer *w, int64_t offset, int64_t timestamp) {
    CNK_ASSERT(cnk_chunks_have_room(w));
    w->rows++;
    w->record_cells = 0;
    append(w, &w->timestamps, (value_cell){timestamp, FORM_NUMBER, 0});
    append(w, &w->offsets, (value_cell){offset, FORM_NUMBER, 0});
}

void cnk_chunks_doubt(chunk_writer *w) {
    w->flags |= CHUNK_HAS_DOUBTS;
    w->doubts[(w->rows - 1) / 64] |= UINT64_C(1) << (w->rows - 1) % 64;
}

static bool is_named(const chunk_field *f, search_part part, cnk_text path) {
    return f && f->part == part && cnk_text_equal((cnk_text){f->path, f->path_len}, path);
}

/* NULL: the field gets no column. */
static chunk_field *find_field(chunk_writer *w, search_part part, cnk_text path) {
    const uint32_t name = cnk_chunk_name(part, path);
    size_t slot = (name >> 2) % sizeof w->field_slots;
    for (; w->field_slots[slot]; slot = (slot + 1) % sizeof w->field_slots) {
        chunk_field *known = &w->fields[w->field_slots[slot] - 1];
        if (known->name == name) return is_named(known, part, path) ? known : NULL;
    }
    if (w->field_count == CHUNK_FIELDS_MAX || path.len > CHUNK_PATH_MAX) return NULL;
    chunk_field *f = &w->fields[w->field_count++];
    w->field_slots[slot] = (uint8_t)w->field_count;
    *f = (chunk_field){.name = name, .part = part, .path_len = path.len};
    if (path.len > 0) memcpy(f->path, path.p, path.len);
    return f;
}

/* Fields mostly come in the same order in all records. */
static chunk_field *next_field(chunk_writer *w, search_part part, cnk_text path) {
    chunk_field *f = w->before ? w->before->follower : NULL;
    if (!is_named(f, part, path)) {
        f = find_field(w, part, path);
        if (w->before) w->before->follower = f;
        if (!f) w->flags |= CHUNK_LACKS_FIELDS;
    }
    return w->before = f;
}

/* Negative: there is no room for another text. */
static int place_of_text(chunk_writer *w, chunk_field *f, cnk_text value) {
    const uint8_t field = (uint8_t)(f - w->fields);
    uint32_t slot = cnk_crc32c(f->name, value.p, value.len) % TEXT_SLOTS;
    for (; w->text_slots[slot]; slot = (slot + 1) % TEXT_SLOTS) {
        const chunk_text *t = &w->texts[w->text_slots[slot] - 1];
        if (t->field == field && cnk_text_equal((cnk_text){w->bytes + t->at, t->len}, value)) return t->place;
    }
    if (f->texts == CHUNK_TEXTS_MAX || w->text_count == ALL_TEXTS_MAX || w->text_bytes + value.len > TEXT_BYTES)
        return -1;
    w->texts[w->text_count++] = (chunk_text){w->text_bytes, slot, 0, f->texts, (uint8_t)value.len, field};
    if (value.len > 0) memcpy(w->bytes + w->text_bytes, value.p, value.len);
    w->text_bytes += (uint32_t)value.len;
    f->text_bytes += (uint32_t)value.len;
    *(f->last_text ? &w->texts[f->last_text - 1].next : &f->first_text) = (uint16_t)w->text_count;
    w->text_slots[slot] = f->last_text = (uint16_t)w->text_count;
    return f->texts++;
}

void cnk_chunks_put(chunk_writer *w, search_part part, cnk_text path, cnk_text value, bool opaque) {
    chunk_field *f = next_field(w, part, path);
    value_cell cell = {.form = FORM_OPAQUE};
    if (!f || f->dropped) return;
    if (w->record_cells == CHUNK_RECORD_MAX) {
        cnk_chunks_doubt(w);
        return;
    }
    if (!opaque && value.len <= CHUNK_TEXT_MAX && !cnk_cell_parse(value, &f->minute, &cell)) {
        cell = (value_cell){place_of_text(w, f, value), FORM_TEXT, 0};
        f->dropped = cell.value < 0;
        f->text_cells++;
    }
    w->record_cells++;
    w->cell_count++;
    append(w, &f->cells, cell);
}

/* ---- blocks out ------------------------------------------------------------------------------------------------------- */

/* Finds the form and the places that the cells share. False: they need a list. */
static bool survey(const chunk_writer *w, cell_span cells, column_block *b) {
    const uint8_t form = w->cells[cells.first].form;
    uint8_t fewest = EXACT_PLACES_MAX, most = 0;
    for (uint32_t n = 0, at = cells.first, row = PLANE_ROWS; n < cells.count; n++, at = cell_after(w, at)) {
        const row_cell *c = &w->cells[at];
        if (c->row == row || c->form != form) return false;
        row = c->row;
        if (c->places < fewest) fewest = c->places;
        if (c->places > most) most = c->places;
    }
    *b = (column_block){.layout = LAYOUT_PLANES, .form = form, .places = most, .count = cells.count};
    b->trim_width = (uint8_t)cnk_planes_width((uint64_t)(most - fewest));
    return true;
}

/* Puts the values into `codes`, all with the block's places. False: one overflows. */
static bool scale(chunk_writer *w, cell_span cells, column_block *b, row_mask *present) {
    int64_t min = INT64_MAX, max = INT64_MIN;
    for (uint32_t n = 0, at = cells.first; n < cells.count; n++, at = cell_after(w, at)) {
        const row_cell c = w->cells[at];
        int64_t value = c.value;
        if (b->trim_width) {
            if (__builtin_mul_overflow(value, cnk_exact_powers[b->places - c.places], &value)) return false;
            w->trims[c.row] = (uint64_t)(b->places - c.places);
        }
        w->codes[c.row] = (uint64_t)value;
        if (cells.count < PLANE_ROWS) cnk_mask_add(present, c.row);
        if (value < min) min = value;
        if (value > max) max = value;
    }
    if (cells.count == PLANE_ROWS) memset(present, 0xff, sizeof *present);
    b->min = min;
    b->max = max;
    return true;
}

static bool is_sequence(const chunk_writer *w, const column_block *b, uint32_t rows) {
    if (b->count < rows || b->trim_width) return false;
    for (uint32_t row = 0; row < rows; row++)
        if (w->codes[row] - (uint64_t)b->min != row) return false;
    return true;
}

static void write_planes(chunk_writer *w, column_block *b, uint32_t rows, const row_mask *present) {
    const unsigned width = cnk_block_width(b);
    const uint32_t words = cnk_mask_words(rows);
    const uint64_t min = (uint64_t)b->min;
    for (uint32_t word = 0; word < words; word++) {
        uint64_t *codes = &w->codes[(size_t)word * 64], *trims = &w->trims[(size_t)word * 64];
        for (size_t i = 0; i < 64; i++) codes[i] -= min;
        for (uint64_t absent = ~present->words[word]; absent; absent &= absent - 1)
            codes[__builtin_ctzll(absent)] = trims[__builtin_ctzll(absent)] = 0;
        cnk_planes_pack(codes, w->planes, width, word);
        cnk_planes_pack(trims, w->planes + width, b->trim_width, word);
    }
    b->sum = cnk_planes_sum((bit_planes){w->planes, width}, present);
    w->planes[width + b->trim_width] = *present;
    for (unsigned i = 0; i < cnk_block_planes(b, rows); i++)
        cnk_write_bytes(&w->body, &w->planes[i], (size_t)words * 8);
}

static void write_list(chunk_writer *w, cell_span cells, column_block *b) {
    *b = (column_block){.layout = LAYOUT_LIST, .count = cells.count};
    for (uint32_t n = 0, at = cells.first, row = 0; n < cells.count; n++, at = cell_after(w, at)) {
        const row_cell *c = &w->cells[at];
        cnk_write_uvarint(&w->body, c->row - row);
        cnk_write_u8(&w->body, cnk_chunk_tag(c->form, c->places));
        cnk_write_varint(&w->body, c->value);
        if (c->form == FORM_OPAQUE) b->form = FORM_OPAQUE;
        row = c->row;
    }
}

/* Ends a part of the body at a multiple of 8 bytes, and gives the head its length and CRC. */
static void seal(chunk_writer *w, size_t from) {
    cnk_write_bytes(&w->body, &(uint64_t){0}, (0 - w->body.len) % 8);
    cnk_write_le32(&w->head, (uint32_t)(w->body.len - from));
    cnk_write_le32(&w->head, cnk_crc32c(0, w->body.data + from, w->body.len - from));
}

static bool is_sparse(const column_block *b, uint32_t rows) {
    return cnk_block_planes(b, rows) * cnk_mask_words(rows) * 8 > b->count * CELL_BYTES_MAX + FEW_BYTES;
}

static void write_block(chunk_writer *w, cell_span cells, uint32_t rows) {
    const size_t from = w->body.len;
    row_mask present = {{0}};
    column_block b;
    if (cells.count == 0) {
        cnk_write_u8(&w->head, LAYOUT_EMPTY);
        return;
    }
    if (!survey(w, cells, &b) || !scale(w, cells, &b, &present) || (b.count < rows && is_sparse(&b, rows))) {
        write_list(w, cells, &b);
    } else if (is_sequence(w, &b, rows)) {
        b.layout = LAYOUT_SEQUENCE;
        b.sum = rows * (rows - 1) / 2;
    } else {
        write_planes(w, &b, rows, &present);
    }
    cnk_write_u8(&w->head, b.layout);
    cnk_write_u8(&w->head, cnk_chunk_tag(b.form, b.places));
    cnk_write_u8(&w->head, b.trim_width);
    cnk_write_le32(&w->head, b.count);
    cnk_write_le64(&w->head, (uint64_t)b.min);
    cnk_write_le64(&w->head, (uint64_t)b.max);
    cnk_write_le64(&w->head, (uint64_t)b.sum);
    cnk_write_le16(&w->head, (uint16_t)(b.sum >> 64));
    seal(w, from);
}

/* ---- chunks out ------------------------------------------------------------------------------------------------------- */

static void write_blocks(chunk_writer *w, const field_cells *cells) {
    for (uint32_t i = 0; i < cnk_block_count(w->rows); i++)
        write_block(w, cells->blocks[i], cnk_block_rows(w->rows, i));
}

/* A short run stays below the limit of texts, so it would keep a copy of all its ids and messages. */
static bool is_mere_copy(const chunk_writer *w, const chunk_field *f) {
    enum { TEXTS_MIN = 64, ROW_BYTES_MIN = 16, REPEATS_SHARE = 32 };
    return f->texts >= TEXTS_MIN && f->text_bytes >= w->rows * ROW_BYTES_MIN &&
           f->text_cells - f->texts < f->text_cells / REPEATS_SHARE;
}

static void write_run(chunk_writer *w) {
    cnk_write_le32(&w->head, w->rows);
    cnk_write_u8(&w->head, w->flags);
    if (w->flags & CHUNK_HAS_DOUBTS) cnk_write_bytes(&w->head, w->doubts, (size_t)cnk_mask_words(w->rows) * 8);
    write_blocks(w, &w->timestamps);
    write_blocks(w, &w->offsets);
    for (chunk_field *f = w->fields; f < w->fields + w->field_count; f++) {
        f->dropped |= is_mere_copy(w, f);
        cnk_write_u8(&w->head, (uint8_t)f->part);
        cnk_write_u8(&w->head, f->dropped);
        cnk_write_le16(&w->head, (uint16_t)f->path_len);
        cnk_write_bytes(&w->head, f->path, f->path_len);
    }
}

static void write_column(chunk_writer *w, const chunk_field *f) {
    cnk_write_le16(&w->head, f->texts);
    for (uint32_t i = f->first_text; i; i = w->texts[i - 1].next) {
        const chunk_text *t = &w->texts[i - 1];
        cnk_write_u8(&w->body, t->len);
        cnk_write_bytes(&w->body, w->bytes + t->at, t->len);
    }
    seal(w, 0);
    write_blocks(w, &f->cells);
}

/* Encodes the next head with its body. False: none is left. */
static bool encode_next(chunk_writer *w) {
    const chunk_field *next = NULL;
    cnk_writer_fixed(&w->head, w->head_bytes, sizeof w->head_bytes);
    cnk_writer_fixed(&w->body, w->body_bytes, sizeof w->body_bytes);
    if (w->next_name == CHUNK_OF_RUN) {
        write_run(w);
    } else {
        for (const chunk_field *f = w->fields; f < w->fields + w->field_count; f++)
            if (!f->dropped && f->name >= w->next_name && (!next || f->name < next->name)) next = f;
        if (!next) return false;
        w->next_name = next->name;
        write_column(w, next);
    }
    cnk_write_le32(&w->head, cnk_crc32c(0, w->head.data, w->head.len));
    CNK_ASSERT(!w->head.error && !w->body.error);
    return true;
}

bool cnk_chunks_next(chunk_writer *w, uint32_t *ret_name, cnk_text *ret_bytes) {
    const bool body = w->next_name & CHUNK_BODY && w->body.len > 0;
    if (!body && !encode_next(w)) return false;
    const cnk_writer *chunk = body ? &w->body : &w->head;
    *ret_name = (uint32_t)w->next_name++;
    *ret_bytes = (cnk_text){(const char *)chunk->data, chunk->len};
    return true;
}
