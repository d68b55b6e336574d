/* Sorts out the rows that columns cannot stand for, and hands the others to a collector. */
#include "search/index/column_aggs.h"
#include "search/index/column_select.h"
#include "search/index/column_top.h"
#include "search/match/aggs_metric.h"

typedef struct preparation {
    column_reader *reader;
    uint64_t *rows, *to_scan;
} preparation;

static void leave_to_scan(const preparation *p, const row_mask *rows) {
    const column_reader *r = p->reader;
    cnk_chunk_mark(r, rows, p->to_scan);
    for (uint32_t i = 0; i < cnk_mask_words(cnk_chunk_rows(r)); i++)
        p->rows[r->block * PLANE_WORDS + i] &= ~rows->words[i];
}

static bool prepare_field(void *arg, const search_field *field, const search_leaf *leaf) {
    const preparation *p = arg;
    column_reader *r = p->reader;
    row_mask lacking;
    if (leaf) return true; /* filters are judged as a whole */
    run_column *c = cnk_chunk_column(r, field);
    for (uint32_t block = 0; block < r->blocks && !r->error; block++) {
        if ((c && c->blocks[block].form != FORM_OPAQUE) || !cnk_chunk_enter(r, block, p->rows, &lacking)) continue;
        if (c) cnk_select_opaque(c, &lacking);
        leave_to_scan(p, &lacking);
    }
    return !r->error;
}

static bool is_respelled(const void *column, value_cell cell) {
    const run_column *c = column;
    if (cell.form == FORM_TEXT) return cnk_aggs_is_respelled(c->values.texts[cell.value]);
    return cell.form == FORM_NUMBER && cell.places > 0 && cell.value % 10 == 0;
}

/* All blocks of a run share their texts. So the first `*plain_texts` of them, which are not respelled, are looked at once. */
static bool may_have_respelled(run_column *c, uint32_t *plain_texts) {
    const column_block *b = cnk_chunk_block(c);
    if (!cnk_block_has_codes(b)) return b->layout == LAYOUT_LIST;
    if (b->form != FORM_TEXT) return b->form == FORM_NUMBER && b->places > 0;

    for (; *plain_texts < c->text_count && cnk_chunk_load(c); ++*plain_texts)
        if (cnk_aggs_is_respelled(c->values.texts[*plain_texts])) return true;
    return false;
}

/* Only the record tells whether 1.10 is a number or a string, which terms and cardinality count differently. */
static void prepare_terms(const preparation *p, const agg_request *request, const agg *first) {
    column_reader *r = p->reader;
    for (const agg *x = first; x && !r->error; x = x->next) {
        const bool by_value = (x->type == AGG_TERMS || x->type == AGG_CARDINALITY) && !x->as_written;
        run_column *c = by_value ? cnk_chunk_column(r, &request->fields[x->field]) : NULL;
        text_verdicts verdicts = {0};
        uint32_t plain_texts = 0;
        row_mask rows;

        for (uint32_t block = 0; c && block < r->blocks && !r->error; block++) {
            if (!cnk_chunk_enter(r, block, p->rows, &rows) || !may_have_respelled(c, &plain_texts)) continue;
            cnk_select_any(c, is_respelled, c, &verdicts, &rows);
            leave_to_scan(p, &rows);
        }
        prepare_terms(p, request, x->first);
    }
}

int cnk_columns_prepare(column_reader *r, const column_collector *to, uint64_t *rows, uint64_t *to_scan) {
    preparation p = {r, rows, to_scan};
    if (!cnk_chunk_open(r)) return r->error;
    cnk_chunk_move_doubts(r, rows, rows, to_scan);
    if (to->hit && to->order) (void)cnk_order_fields(to->order, prepare_field, &p);
    if (!to->aggs || !cnk_aggs_fields(to->aggs, prepare_field, &p)) return r->error;

    prepare_terms(&p, to->aggs->request, to->aggs->request->first);
    cnk_columns_judge_filters(r, to->aggs, rows, to_scan);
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
