/* Judges one condition on a run's columns. A range compares bit planes; other conditions go to search/match/match.c, once for each distinct text. */
#include "search/index/column_select.h"

typedef struct column_test {
    const search_leaf *leaf;
    run_column *column;
} column_test;

typedef struct bound_test { /* one side of a range */
    exact_number limit;
    bool upper, inclusive;
    bool as_time; /* cells are turned into milliseconds first */
} bound_test;

bool cnk_columns_can_filter(const search_leaf *leaf) {
    if (leaf->kind == LEAF_IDS || leaf->kind == LEAF_NAME || leaf->kind == LEAF_EMPTY) return false;
    if (leaf->spellings) return false; /* cells lack quotes */
    return leaf->field.part != PART_ANY || leaf->kind == LEAF_RANGE || leaf->kind == LEAF_EXISTS;
}

static bool meets(const void *arg, value_cell cell) {
    const column_test *t = arg;
    column_reader *r = t->column->reader;
    char room[CELL_TEXT_BYTES];
    const int rc = cnk_search_meets(t->leaf, &r->matcher, cnk_cell_text(cell, t->column->values.texts, room));
    return rc < 0 ? cnk_chunk_ok(r, rc) : rc == 1;
}

static bool is_within(const void *arg, value_cell cell) {
    const bound_test *t = arg;
    exact_number value = cnk_exact_of(cell.value, t->as_time ? 0 : cell.places);
    if (t->as_time) (void)cnk_cell_time(cell, NULL, &value.digits);
    const exact_number below = t->upper ? value : t->limit, above = t->upper ? t->limit : value;
    return t->inclusive ? !cnk_exact_less(above, below) : cnk_exact_less(below, above);
}

/* False: the block's codes do not have the range's order, or a bound has too many digits. `rows` still has all that match. */
static bool select_range(run_column *c, const search_leaf *leaf, row_mask *rows) {
    const column_block *b = cnk_chunk_block(c);
    const bool timestamps = leaf->field.part == PART_TIMESTAMP;
    const bool numbers = !timestamps && leaf->scale == SCALE_NUMBER && b->form == FORM_NUMBER;
    const bool times = !timestamps && (leaf->scale == SCALE_TIME || (leaf->or_times && b->form >= FORM_TIME)) &&
                       cnk_cell_times_rise(cnk_block_least(b), cnk_block_greatest(b));
    if (!cnk_block_has_codes(b) || !(timestamps || numbers || times)) return false;
    if (!leaf->low.set && !leaf->high.set) cnk_select_present(c, rows);
    for (int upper = 0; upper < 2; upper++) {
        const search_bound *bound = upper ? &leaf->high : &leaf->low;
        bound_test test = {cnk_exact_of(bound->ms, 0), upper, bound->inclusive, times};
        if (!bound->set) continue;
        if (numbers && (!cnk_exact_of_decimal(&bound->number, &test.limit) || test.limit.places == EXACT_REAL))
            return false;
        cnk_select_monotone(c, is_within, &test, rows);
    }
    return true;
}

/* Adds to `yes` and `may`. False: there is no column. */
static bool filter_column(run_column *c, const search_leaf *leaf, const uint64_t *asked, uint64_t *yes, uint64_t *may) {
    if (!c) return false;
    column_reader *r = c->reader;
    text_verdicts verdicts = {0};
    row_mask rows;
    for (uint32_t block = 0; block < r->blocks && !r->error; block++) {
        if (!cnk_chunk_enter(r, block, asked, &rows)) continue;
        if (cnk_chunk_block(c)->form == FORM_OPAQUE) {
            row_mask opaque = rows;
            cnk_select_opaque(c, &opaque);
            cnk_chunk_mark(r, &opaque, may);
        }
        if (leaf->kind == LEAF_EXISTS)
            cnk_select_present(c, &rows);
        else if (leaf->kind != LEAF_RANGE || !select_range(c, leaf, &rows))
            cnk_select_any(c, meets, &(column_test){leaf, c}, &verdicts, &rows);
        cnk_chunk_mark(r, &rows, yes);
        cnk_chunk_mark(r, &rows, may);
    }
    return true;
}

/* False: a field without a column may meet the condition. */
static bool filter_fields(column_reader *r, const search_leaf *leaf, const uint64_t *asked, uint64_t *yes,
                          uint64_t *may) {
    const search_field *field = &leaf->field;
    const bool one_path =
        field->part != PART_ANY && field->path.len > 0 && field->reach == REACH_PATH && leaf->kind != LEAF_EXISTS;
    if (one_path || field->part >= PART_TOPIC) return filter_column(cnk_chunk_column(r, field), leaf, asked, yes, may);
    bool complete = !r->lacks_fields;
    for (uint32_t i = 0; i < r->field_count && !r->error; i++)
        if (cnk_search_looks_at(leaf, r->fields[i].part, r->fields[i].path))
            complete &= filter_column(cnk_chunk_column_at(r, i), leaf, asked, yes, may);
    return complete;
}

int cnk_columns_filter(column_reader *r, const search_leaf *leaf, const uint64_t *asked, uint64_t *yes, uint64_t *may) {
    const size_t bytes = (size_t)cnk_mask_words(r->rows) * 8;
    memset(yes, 0, bytes);
    memset(may, 0, bytes);
    if (!cnk_chunk_open(r)) return r->error;
    if (!cnk_columns_can_filter(leaf) || !filter_fields(r, leaf, asked, yes, may)) memcpy(may, asked, bytes);
    cnk_chunk_move_doubts(r, asked, yes, may);
    return r->error;
}
