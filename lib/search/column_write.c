/* Gathers the values of a run's records, field by field, and writes them as columns. */
#include <stddef.h>

#include "search/column.h"

enum { DIGITS_MAX = 16 };

void cnk_columns_begin(column_writer *c) {
    for (uint32_t i = 0; i < c->text_count; i++) c->text_slots[c->texts[i].slot] = 0;
    memset(c, 0, offsetof(column_writer, fields));
    memset(c->field_slots, 0, sizeof c->field_slots);
}

void cnk_columns_row(column_writer *c, int64_t timestamp) {
    c->times[c->rows++] = timestamp;
    c->record_cells = 0;
}

/* ---- fields --------------------------------------------------------------------------------------------------------- */

static bool field_is(const column_field *f, search_part part, cnk_text path) {
    return f->part == part && cnk_text_equal((cnk_text){f->path, f->path_len}, path);
}

/* From 1. 0: it gets no column. */
static uint32_t field_find(column_writer *c, search_part part, cnk_text path) {
    const uint32_t name = cnk_column_name(part, path);
    size_t at = (name >> 1) % sizeof c->field_slots;
    while (c->field_slots[at] && c->fields[c->field_slots[at] - 1].name != name) at = (at + 1) % sizeof c->field_slots;
    if (c->field_slots[at]) return field_is(&c->fields[c->field_slots[at] - 1], part, path) ? c->field_slots[at] : 0;
    if (c->field_count == COLUMN_FIELDS_MAX || path.len > COLUMN_PATH_MAX) return 0;
    column_field *f = &c->fields[c->field_count++];
    *f = (column_field){.name = name, .part = part, .path_len = path.len};
    if (path.len > 0) memcpy(f->path, path.p, path.len);
    return c->field_slots[at] = (uint8_t)c->field_count;
}

/* Fields mostly come in the same order in all records. */
static column_field *field_of(column_writer *c, search_part part, cnk_text path) {
    uint32_t number = c->before ? c->fields[c->before - 1].follower : 0;
    if (number == 0 || !field_is(&c->fields[number - 1], part, path)) number = field_find(c, part, path);
    if (c->before) c->fields[c->before - 1].follower = number;
    c->before = number;
    c->lacks |= number == 0;
    return number ? &c->fields[number - 1] : NULL;
}

/* ---- values --------------------------------------------------------------------------------------------------------- */

/* 0: it is no number that can be written again from a cell, byte for byte. */
static uint64_t number_cell(cnk_text text) {
    const char *p = text.p, *end = p + text.len, *point = NULL;
    const bool minus = p < end && *p == '-';
    uint64_t digits = 0;
    p += minus;
    if (p == end || end - p > DIGITS_MAX || (*p == '0' && end - p > 1 && p[1] != '.')) return 0;
    for (const char *first = p; p < end; p++) {
        if (*p >= '0' && *p <= '9')
            digits = digits * 10 + (uint64_t)(*p - '0');
        else if (*p == '.' && !point && p > first && p + 1 < end)
            point = p;
        else
            return 0;
    }
    if (!minus && !point) return digits << CELL_SHIFT | CELL_WHOLE;
    const uint64_t places = point ? (uint64_t)(end - point - 1) : 0;
    return (digits << DECIMAL_SHIFT | (minus ? DECIMAL_MINUS : 0) | places) << CELL_SHIFT | CELL_DECIMAL;
}

/* 0: there is no room for another text. */
static uint64_t text_cell(column_writer *c, column_field *f, cnk_text value) {
    const uint8_t field = (uint8_t)(f - c->fields);
    const uint32_t slots = sizeof c->text_slots / sizeof c->text_slots[0];
    uint32_t at = cnk_crc32c(f->name, value.p, value.len) % slots;
    for (; c->text_slots[at]; at = (at + 1) % slots) {
        const struct column_text *t = &c->texts[c->text_slots[at] - 1];
        if (t->field == field && cnk_text_equal((cnk_text){c->bytes + t->at, t->len}, value))
            return (uint64_t)t->number << CELL_SHIFT | CELL_TEXT;
    }
    if (f->texts == COLUMN_TEXTS_MAX || c->text_count == COLUMN_ALL_TEXTS_MAX ||
        c->text_bytes + value.len > COLUMN_TEXT_BYTES)
        return 0;
    c->texts[c->text_count++] =
        (struct column_text){c->text_bytes, 0, at, (uint16_t)f->texts, (uint8_t)value.len, field};
    if (value.len > 0) memcpy(c->bytes + c->text_bytes, value.p, value.len);
    c->text_bytes += (uint32_t)value.len;
    *(f->last_text ? &c->texts[f->last_text - 1].next : &f->first_text) = c->text_count;
    c->text_slots[at] = f->last_text = c->text_count;
    return (uint64_t)f->texts++ << CELL_SHIFT | CELL_TEXT;
}

bool cnk_columns_put(column_writer *c, search_part part, cnk_text path, cnk_text value, bool opaque) {
    column_field *f = field_of(c, part, path);
    if (!f || f->dropped) return true;
    if (c->record_cells == COLUMN_RECORD_MAX) return false;
    uint64_t cell = opaque || value.len > COLUMN_TEXT_MAX ? CELL_UNKNOWN : number_cell(value);
    if (cell == 0) cell = text_cell(c, f, value);
    f->dropped = cell == 0;
    if (f->dropped) return true;
    c->record_cells++;
    c->cells[c->cell_count++] = (struct column_cell){cell, c->rows - 1, 0};
    *(f->last_cell ? &c->cells[f->last_cell - 1].next : &f->first_cell) = c->cell_count;
    f->last_cell = c->cell_count;
    return true;
}

/* ---- blocks --------------------------------------------------------------------------------------------------------- */

static void write_times(const column_writer *c, cnk_writer *to) {
    uint64_t before = 0;
    cnk_write_u8(to, c->lacks);
    for (uint32_t i = 0; i < c->rows; before = (uint64_t)c->times[i++]) {
        const uint64_t step = (uint64_t)c->times[i] - before;
        cnk_split_write_number(to, step << 1 ^ (0 - (step >> 63)));
    }
}

static void write_field(const column_writer *c, const column_field *f, cnk_writer *to) {
    cnk_write_u8(to, (uint8_t)f->part);
    cnk_split_write_number(to, f->path_len);
    cnk_write_bytes(to, f->path, f->path_len);
    cnk_write_u8(to, !f->dropped);
    if (f->dropped) return;
    cnk_split_write_number(to, f->texts);
    for (uint32_t i = f->first_text; i; i = c->texts[i - 1].next) {
        cnk_write_u8(to, c->texts[i - 1].len);
        cnk_write_bytes(to, c->bytes + c->texts[i - 1].at, c->texts[i - 1].len);
    }
    for (uint32_t i = f->first_cell, next_row = 0; i; i = c->cells[i - 1].next) {
        const struct column_cell *cell = &c->cells[i - 1];
        if (cell->row != next_row)
            cnk_split_write_number(to, cell->row < next_row ? 0 : (uint64_t)(cell->row - next_row) << CELL_SHIFT);
        cnk_split_write_number(to, cell->value);
        next_row = cell->row + 1;
    }
}

/* By their names, as blocks have to stand. */
bool cnk_columns_write_next(column_writer *c, split_writer *w) {
    const column_field *next = NULL;
    if (c->written > c->field_count) return false;
    for (const column_field *f = c->fields; c->written > 0 && f < c->fields + c->field_count; f++)
        if (f->name > c->last_name && (!next || f->name < next->name)) next = f;
    c->written++;
    c->last_name = next ? next->name : COLUMN_TIMES;
    cnk_split_write_block(w, cnk_column_term(c->last_name, 0));
    if (next)
        write_field(c, next, &w->blocks);
    else
        write_times(c, &w->blocks);
    cnk_split_write_block_end(w);
    return true;
}
