#include "search/index/column_select.h"

_Static_assert((int)CHUNK_TEXTS_MAX <= (int)PLANE_ROWS, "a mask has a bit for each text");

static void clear(row_mask *rows) { memset(rows, 0, sizeof *rows); }

static bool load(run_column *c, row_mask *rows) {
    if (cnk_chunk_load(c)) return true;
    clear(rows);
    return false;
}

static inline void select_by_rows(run_column *c, cell_test *test, const void *arg, row_mask *rows) {
    uint16_t list[PLANE_ROWS];
    const uint32_t listed = cnk_mask_list(rows, list), count = listed && cnk_chunk_unpack(c, rows) ? listed : 0;
    clear(rows);
    for (uint32_t i = 0; i < count; i++) {
        const cell_span span = c->values.spans[list[i]];
        for (uint32_t at = span.first; at < span.first + span.count; at++)
            if (test(arg, c->values.cells[at])) cnk_mask_add(rows, list[i]);
    }
}

static bool has_form_in(const void *arg, value_cell cell) { return *(const unsigned *)arg >> cell.form & 1; }

void cnk_select_present(run_column *c, row_mask *rows) {
    const column_block *b = cnk_chunk_block(c);
    if (b->layout == LAYOUT_EMPTY)
        clear(rows);
    else if (b->layout == LAYOUT_LIST)
        select_by_rows(c, has_form_in, &(unsigned){~0u}, rows);
    else if (b->count < cnk_chunk_rows(c->reader) && load(c, rows))
        cnk_mask_and(rows, c->present);
}

void cnk_select_opaque(run_column *c, row_mask *rows) {
    const column_block *b = cnk_chunk_block(c);
    if (b->form != FORM_OPAQUE)
        clear(rows);
    else if (b->layout == LAYOUT_LIST)
        select_by_rows(c, has_form_in, &(unsigned){1u << FORM_OPAQUE}, rows);
    else
        cnk_select_present(c, rows);
}

typedef struct cached_test {
    cell_test *test;
    const void *arg;
    text_verdicts *verdicts;
} cached_test;

static bool passes(const void *arg, value_cell cell) {
    const cached_test *t = arg;
    const uint32_t place = (uint32_t)cell.value;
    if (cell.form != FORM_TEXT) return cell.form != FORM_OPAQUE && t->test(t->arg, cell);
    if (!cnk_mask_has(&t->verdicts->known, place)) {
        cnk_mask_add(&t->verdicts->known, place);
        if (t->test(t->arg, cell)) cnk_mask_add(&t->verdicts->passed, place);
    }
    return cnk_mask_has(&t->verdicts->passed, place);
}

void cnk_select_any(run_column *c, cell_test *test, const void *arg, text_verdicts *verdicts, row_mask *rows) {
    const cached_test cached = {test, arg, verdicts};
    row_mask passed = {{0}};
    if (cnk_chunk_block(c)->layout != LAYOUT_LIST) {
        cnk_select_present(c, rows);
        for (row_groups groups = {cnk_mask_count(rows), 0}; cnk_groups_pay(&groups);) {
            row_mask group = *rows;
            if (passes(&cached, cnk_select_like_first(c, &group))) cnk_mask_or(&passed, &group);
            cnk_groups_take(&groups, &group, rows);
        }
    }
    select_by_rows(c, passes, &cached, rows);
    cnk_mask_or(rows, &passed);
}

void cnk_select_monotone(run_column *c, cell_test *test, const void *arg, row_mask *rows) {
    const column_block *b = cnk_chunk_block(c);
    uint64_t low = 0, high = cnk_block_code_max(b);
    const bool least = test(arg, cnk_block_cell(b, low)), greatest = test(arg, cnk_block_cell(b, high));
    if (least || greatest)
        cnk_select_present(c, rows);
    else
        clear(rows);
    if (least == greatest || cnk_mask_is_empty(rows) || !load(c, rows)) return;
    while (high - low > 1) {
        const uint64_t middle = low + (high - low) / 2;
        *(test(arg, cnk_block_cell(b, middle)) == least ? &low : &high) = middle;
    }
    if (greatest)
        cnk_planes_keep_from(c->codes, high, rows);
    else
        cnk_planes_keep_below(c->codes, high, rows);
}

value_cell cnk_select_extreme(run_column *c, bool greatest, row_mask *rows) {
    return cnk_block_cell(cnk_chunk_block(c), load(c, rows) ? cnk_planes_keep_extreme(c->codes, greatest, rows) : 0);
}

value_cell cnk_select_like_first(run_column *c, row_mask *rows) {
    const uint32_t row = cnk_mask_first(rows);
    if (!load(c, rows)) return (value_cell){.form = FORM_OPAQUE};
    cnk_planes_keep_like(c->codes, row, rows);
    cnk_planes_keep_like(c->trims, row, rows);
    return cnk_chunk_cell(c, row);
}

uint32_t cnk_groups_take(row_groups *g, const row_mask *group, row_mask *rows) {
    const uint32_t count = cnk_mask_count(group);
    cnk_mask_remove(rows, group);
    g->rows_left -= count;
    g->small += count < SMALL_GROUP_ROWS;
    return count;
}
