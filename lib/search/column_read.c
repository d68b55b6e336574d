/* Reads the columns of one run of a split. Their bytes may be damaged: everything is checked before it is used. */
#include "base/mem.h"
#include "search/column.h"

void cnk_column_blocks(const cnk_split *s, uint32_t name, uint32_t *ret_first, uint32_t *ret_end) {
    *ret_first = cnk_split_blocks_before(s, cnk_column_term(name, 0));
    *ret_end = cnk_split_blocks_before(s, cnk_column_term(name, UINT32_MAX));
}

static bool fail(column_run *run, int error) {
    if (!run->cursor->error) run->cursor->error = error;
    return false;
}

/* False: the run has none, or an error. */
static bool block_read(column_run *run, uint32_t name) {
    split_cursor *c = run->cursor;
    const search_term term = cnk_column_term(name, run->first_document);
    const uint32_t block = cnk_split_blocks_before(c->split, term);
    if (c->error || block == c->split->blocks || cnk_term_compare(cnk_split_block_term(c->split, block), term) != 0)
        return false;
    cnk_cursor_read(c, block);
    return !c->error;
}

bool cnk_column_read_times(column_run *run) {
    cnk_reader *r = &run->cursor->rest;
    uint64_t time = 0;
    if (run->has_times) return true;
    if (!block_read(run, COLUMN_TIMES)) return fail(run, CHRONIK_ECORRUPT);
    if (cnk_array_reserve((void **)&run->times, &run->time_room, run->rows, sizeof *run->times))
        return fail(run, CHRONIK_ENOMEM);
    run->lacks = cnk_read_u8(r) != 0;
    for (uint32_t i = 0; i < run->rows; i++) {
        const uint64_t step = cnk_split_read_number(r);
        time += step >> 1 ^ (0 - (step & 1));
        run->times[i] = (int64_t)time;
    }
    run->has_times = !r->error && cnk_reader_left(r) == 0;
    return run->has_times || fail(run, CHRONIK_ECORRUPT);
}

static cnk_text read_text(cnk_reader *r, uint64_t len) {
    const uint8_t *p = len <= cnk_reader_left(r) ? cnk_read_bytes(r, (size_t)len) : NULL;
    if (!p) cnk_reader_fail(r);
    return p ? (cnk_text){(const char *)p, (size_t)len} : (cnk_text){"", 0};
}

static bool read_cells(column_run *run, cnk_reader *r, column *to) {
    uint32_t row = 0, count = 0; /* row: the first that has not begun */
    if (cnk_array_reserve((void **)&to->cells, &to->cell_room, cnk_reader_left(r), sizeof *to->cells))
        return fail(run, CHRONIK_ENOMEM);
    for (bool same_row = false; cnk_reader_left(r) > 0;) {
        const uint64_t cell = cnk_split_read_number(r), says = cell >> CELL_SHIFT;
        const bool skips = (cell & CELL_KIND) == CELL_SKIP;
        const uint64_t rows = skips ? says : !same_row;
        if (rows > run->rows - row || (cell == 0 && row == 0) ||
            ((cell & CELL_KIND) == CELL_TEXT && says >= to->text_count))
            return fail(run, CHRONIK_ECORRUPT);
        for (uint64_t i = 0; i < rows; i++) to->first[row++] = count;
        if (!skips) to->cells[count++] = cell;
        same_row = cell == 0;
    }
    while (row <= run->rows) to->first[row++] = count;
    return !r->error || fail(run, CHRONIK_ECORRUPT);
}

/* The texts stay where they were read, so the column and the cursor swap their memory. */
static void block_keep(split_cursor *c, column *to) {
    const column before = *to;
    to->block = c->block;
    to->block_room = c->block_room;
    c->block = before.block;
    c->block_room = before.block_room;
    c->rest = cnk_reader_of(NULL, 0);
}

bool cnk_column_read(column_run *run, const search_field *field, column *to) {
    to->known = false;
    to->text_count = 0;
    if (cnk_array_reserve((void **)&to->first, &to->first_room, (size_t)run->rows + 1, sizeof *to->first))
        return fail(run, CHRONIK_ENOMEM);
    if (!block_read(run, cnk_column_name(field->part, field->path))) {
        memset(to->first, 0, ((size_t)run->rows + 1) * sizeof *to->first);
        to->known = cnk_column_read_times(run) && !run->lacks;
        return !run->cursor->error;
    }
    cnk_reader r = run->cursor->rest;
    block_keep(run->cursor, to);
    const uint8_t part = cnk_read_u8(&r);
    const cnk_text path = read_text(&r, cnk_split_read_number(&r));
    const bool has_values = cnk_read_u8(&r) != 0;
    const uint64_t texts = has_values ? cnk_split_read_number(&r) : 0;
    if (r.error || texts > COLUMN_TEXTS_MAX) return fail(run, CHRONIK_ECORRUPT);
    if (!has_values || part != field->part || !cnk_text_equal(path, field->path)) return true;
    if (cnk_array_reserve((void **)&to->texts, &to->text_room, (size_t)texts, sizeof *to->texts))
        return fail(run, CHRONIK_ENOMEM);
    while (to->text_count < texts) to->texts[to->text_count++] = read_text(&r, cnk_read_u8(&r));
    to->known = read_cells(run, &r, to);
    return to->known;
}

cnk_text cnk_column_value(const column *c, uint64_t cell, char room[CNK_DIGITS_MAX]) {
    const uint64_t says = cell >> CELL_SHIFT;
    if ((cell & CELL_KIND) == CELL_TEXT) return c->texts[says];
    if ((cell & CELL_KIND) == CELL_WHOLE) return cnk_digits_of(says, 0, false, room);
    return cnk_digits_of(says >> DECIMAL_SHIFT, says & DECIMAL_PLACES, says & DECIMAL_MINUS, room);
}

void cnk_column_free(column *c) {
    cnk_free(c->first);
    cnk_free(c->cells);
    cnk_free(c->texts);
    cnk_free(c->block);
}
