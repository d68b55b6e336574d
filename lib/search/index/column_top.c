/* The first key of the page's last hit is a bar. A block whose best value misses the bar is not read. Within a block the best rows go first, so the
 * bar rises at once. */
#include "search/index/column_top.h"

#include "search/index/column_select.h"

enum { BEST_FIRST_MAX = 32, ROWS_AT_A_TIME = 256 };

typedef struct top_search {
    column_reader *reader;
    const column_collector *to;
    const search_field *fields[CNK_ORDER_KEYS_MAX];
    run_column *columns[CNK_ORDER_KEYS_MAX]; /* without an order, the first has the timestamps */
    size_t keys;
    bool descending;
    bool as_text; /* the first key compares numbers as texts */
    /* the bar */
    cnk_text rank;
    exact_number number;
    bool is_number, ties_lose;
} top_search;

static bool add_key(void *arg, const search_field *field, const search_leaf *leaf) {
    top_search *t = arg;
    (void)leaf;
    t->fields[t->keys] = field;
    t->columns[t->keys] = cnk_chunk_column(t->reader, field);
    return t->columns[t->keys++] != NULL;
}

/* ---- hits ------------------------------------------------------------------------------------------------------------- */

static cnk_values values_of(const top_search *t, uint32_t row) {
    column_reader *r = t->reader;
    cell_span spans[CNK_ORDER_KEYS_MAX] = {{0}};
    size_t count = 0;
    for (size_t k = 0; k < t->keys; k++) {
        if (t->fields[k]->part < PART_TOPIC && cnk_chunk_unpack_row(t->columns[k], row))
            spans[k] = t->columns[k]->values.spans[row];
        count += spans[k].count;
    }
    cnk_value *values = cnk_chunk_reserve(r, &r->hit_values, count * sizeof *values);
    char(*rooms)[CELL_TEXT_BYTES] = cnk_chunk_reserve(r, &r->hit_texts, count * sizeof *rooms);
    for (size_t k = 0, n = 0; k < t->keys && !r->error; k++) {
        const cell_rows *from = &t->columns[k]->values;
        for (uint32_t i = spans[k].first; i < spans[k].first + spans[k].count; i++, n++)
            values[n] = (cnk_value){t->fields[k]->part, t->fields[k]->path,
                                    cnk_cell_text(from->cells[i], from->texts, rooms[n])};
    }
    return (cnk_values){values, count};
}

/* Takes the newest rows of `some` out of `rows`, and hands them over. */
static void hand_over(const top_search *t, const row_mask *some, row_mask *rows) {
    column_reader *r = t->reader;
    uint16_t list[PLANE_ROWS];
    row_mask taken = {{0}};
    for (uint32_t left = cnk_mask_list(some, list), n = 0; left > 0 && n < ROWS_AT_A_TIME && !r->error; n++) {
        const uint32_t row = list[--left];
        const cnk_values known = values_of(t, row);
        const cnk_record bare = {.offset = cnk_chunk_cell(r->columns[SLOT_OFFSET], row).value,
                                 .timestamp = cnk_chunk_cell(r->columns[SLOT_TIMESTAMP], row).value,
                                 .key_len = -1,
                                 .value_len = -1};
        if (!r->error) cnk_chunk_ok(r, t->to->hit(t->to->arg, &bare, &known));
        cnk_mask_add(&taken, row);
    }
    cnk_mask_remove(rows, &taken);
}

/* ---- the bar ---------------------------------------------------------------------------------------------------------- */

/* False: the page has room. */
static bool read_bar(top_search *t) {
    const column_collector *to = t->to;
    t->number = cnk_exact_of(0, 0);
    if (!to->last_hit || !to->last_hit(to->arg, &t->rank, &t->number.digits)) return false;
    t->is_number = !to->order || (!t->as_text && cnk_exact_parse(cnk_order_first_value(t->rank.p), &t->number) &&
                                  t->number.places != EXACT_REAL);
    t->ties_lose = t->keys <= 1 && to->loses_ties &&
                   (t->descending || t->columns[0] != t->reader->columns[SLOT_TIMESTAMP]) &&
                   to->loses_ties(to->arg, cnk_chunk_block(t->reader->columns[SLOT_OFFSET])->max);
    return true;
}

static bool passes_bar(const void *arg, value_cell cell) {
    const top_search *t = arg;
    char room[CELL_TEXT_BYTES];
    if (t->is_number && cell.form == FORM_NUMBER) {
        const exact_number value = cnk_exact_of(cell.value, cell.places);
        const exact_number below = t->descending ? t->number : value, above = t->descending ? value : t->number;
        return t->ties_lose ? cnk_exact_less(below, above) : !cnk_exact_less(above, below);
    }
    const int order =
        cnk_order_compare_first(t->to->order, cnk_cell_text(cell, t->columns[0]->values.texts, room), t->rank.p);
    return order < 0 || (order == 0 && !t->ties_lose);
}

/* FIELD.keyword sorts times as texts, so they need the same number of places. */
static bool has_sorted_codes(const top_search *t) {
    const column_block *b = cnk_chunk_block(t->columns[0]);
    return cnk_block_has_codes(b) &&
           (b->form == FORM_NUMBER ? !t->as_text : b->form >= FORM_TIME && b->trim_width == 0);
}

static void drop_losers(top_search *t, row_mask *rows) {
    run_column *c = t->columns[0];
    if (!read_bar(t)) return;
    if (t->to->order && !cnk_order_first_value(t->rank.p).p) {
        if (t->ties_lose) cnk_select_present(c, rows);
    } else if (has_sorted_codes(t)) {
        cnk_select_monotone(c, passes_bar, t, rows);
    } else {
        cnk_select_any(c, passes_bar, t, &(text_verdicts){0}, rows);
    }
}

/* ---- blocks ----------------------------------------------------------------------------------------------------------- */

static void search_block(top_search *t, row_mask *rows) {
    run_column *c = t->columns[0];
    for (unsigned round = 0; !t->reader->error && !cnk_mask_is_empty(rows); round++) {
        drop_losers(t, rows);
        if (cnk_mask_is_empty(rows)) return;
        row_mask best = *rows;
        if (round < BEST_FIRST_MAX && has_sorted_codes(t)) {
            cnk_select_present(c, &best);
            if (!cnk_mask_is_empty(&best)) (void)cnk_select_extreme(c, t->descending, &best);
        }
        hand_over(t, cnk_mask_is_empty(&best) ? rows : &best, rows);
    }
}

void cnk_columns_top(column_reader *r, const column_collector *to, const uint64_t *rows) {
    top_search t = {.reader = r, .to = to, .columns = {r->columns[SLOT_TIMESTAMP]}};
    row_mask mask;
    t.descending = to->order ? cnk_order_kind_of(to->order).descending : !to->oldest_first;
    if (r->blocks == 0 || (to->order && !cnk_order_fields(to->order, add_key, &t))) return; /* no row is prepared */
    t.as_text = to->order && t.fields[0]->as_text;
    const column_block *first = t.columns[0]->blocks, *last = first + r->blocks - 1;
    const bool forward = t.descending ? first->min > last->max : first->max < last->min;
    for (uint32_t i = 0; i < r->blocks; i++)
        if (cnk_chunk_enter(r, forward ? i : r->blocks - 1 - i, rows, &mask)) search_block(&t, &mask);
}
