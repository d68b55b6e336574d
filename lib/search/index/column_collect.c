/* Sorts out the rows that columns cannot stand for, and hands the others to a collector. */
#include "search/index/column_aggs.h"
#include "search/index/column_select.h"
#include "search/index/column_top.h"

typedef struct preparation {
    column_reader *reader;
    uint64_t *rows, *to_scan;
} preparation;

static bool prepare_field(void *arg, const search_field *field, const search_leaf *leaf) {
    const preparation *p = arg;
    column_reader *r = p->reader;
    row_mask lacking;
    if (leaf) return true; /* filters are judged as a whole */
    run_column *c = cnk_chunk_column(r, field);
    for (uint32_t block = 0; block < r->blocks && !r->error; block++) {
        if ((c && c->blocks[block].form != FORM_OPAQUE) || !cnk_chunk_enter(r, block, p->rows, &lacking)) continue;
        if (c) cnk_select_opaque(c, &lacking);
        cnk_chunk_mark(r, &lacking, p->to_scan);
        for (uint32_t i = 0; i < cnk_mask_words(cnk_chunk_rows(r)); i++)
            p->rows[block * PLANE_WORDS + i] &= ~lacking.words[i];
    }
    return !r->error;
}

int cnk_columns_prepare(column_reader *r, const column_collector *to, uint64_t *rows, uint64_t *to_scan) {
    preparation p = {r, rows, to_scan};
    if (!cnk_chunk_open(r)) return r->error;
    cnk_chunk_move_doubts(r, rows, rows, to_scan);
    if (to->hit && to->order) (void)cnk_order_fields(to->order, prepare_field, &p);
    if (to->aggs && cnk_aggs_fields(to->aggs, prepare_field, &p)) cnk_columns_judge_filters(r, to->aggs, rows, to_scan);
    return r->error;
}

/* Not inlined: its list would be in each frame of the recursion. */
__attribute__((noinline)) static void count_each_time(run_column *c, const column_collector *to, const row_mask *rows) {
    uint16_t list[PLANE_ROWS];
    const uint32_t count = cnk_chunk_unpack(c, rows) ? cnk_mask_list(rows, list) : 0;
    for (uint32_t i = 0; i < count; i++) {
        const int64_t ms = c->values.cells[list[i]].value;
        (void)to->times(to->arg, ms, ms, 1);
    }
}

/* The rows' codes share all but their lowest `bits`, and begin at `low`. They are halved until the collector takes them. */
static void count_times(run_column *c, const column_collector *to, row_mask *rows, uint64_t low, unsigned bits) {
    enum { FEW_ROWS = 8 };
    const column_block *b = cnk_chunk_block(c);
    const uint32_t count = cnk_mask_count(rows);
    const uint64_t high = bits ? low | UINT64_MAX >> (64 - bits) : low;
    if (count == 0 || to->times(to->arg, cnk_block_cell(b, low).value, cnk_block_cell(b, high).value, count)) return;
    if (count <= FEW_ROWS || bits == 0 || !cnk_chunk_load(c)) {
        count_each_time(c, to, rows);
        return;
    }
    row_mask later = *rows;
    cnk_mask_and(&later, &c->codes.at[--bits]);
    cnk_mask_remove(rows, &later);
    count_times(c, to, &later, low | UINT64_C(1) << bits, bits);
    count_times(c, to, rows, low, bits);
}

int cnk_columns_collect(column_reader *r, const column_collector *to, const uint64_t *rows) {
    row_mask mask;
    if (!cnk_chunk_open(r)) return r->error;
    run_column *times = r->columns[SLOT_TIMESTAMP];
    for (uint32_t block = 0; to->times && block < r->blocks && !r->error; block++)
        if (cnk_chunk_enter(r, block, rows, &mask))
            count_times(times, to, &mask, 0, cnk_block_width(cnk_chunk_block(times)));
    if (to->aggs && !r->error) cnk_columns_aggregate(r, to->aggs, rows);
    if (to->hit && !r->error) cnk_columns_top(r, to, rows);
    return r->error;
}
