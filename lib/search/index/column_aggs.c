/* A bucket's rows are a mask, which its own aggregations narrow further. Metrics come from a block's head, or from its planes. Rows that
 * spread over many buckets go to column_tally.c. The others are unpacked, and go the scan's way through search/match/aggs_count.c. */
#include "search/index/column_aggs.h"

#include "search/index/column_select.h"
#include "search/index/column_tally.h"
#include "search/match/aggs_count.h"
#include "search/match/aggs_metric.h"
#include "search/match/aggs_step.h"
#include "search/match/aggs_terms.h"

enum { TALLY_ROWS_MIN = 256 };

typedef struct selection { /* not empty */
    row_mask rows;
    uint32_t count;
} selection;

static void count_all(run_counter *k, const agg *first, agg_result *results, const selection *s);

static row_mask *matches_of(const column_reader *r, uint32_t filter) {
    return (row_mask *)r->matches.p + (size_t)filter * r->blocks;
}

void cnk_columns_judge_filters(column_reader *r, const cnk_aggs *aggs, uint64_t *rows, uint64_t *to_scan) {
    const agg_request *request = aggs->request;
    const size_t bytes = ((size_t)request->filter_count + 1) * r->blocks * sizeof(row_mask);
    if (request->filter_count == 0 || !cnk_chunk_reserve(r, &r->matches, bytes)) return;
    memset(r->matches.p, 0, bytes);
    for (uint32_t f = 0; f < request->filter_count && !r->error; f++) {
        uint64_t *yes = (uint64_t *)matches_of(r, f), *may = (uint64_t *)matches_of(r, request->filter_count);
        if (r->source.match) cnk_chunk_ok(r, r->source.match(r->source.arg, request->filters[f], rows, yes, may));
        for (uint32_t i = 0; i < cnk_mask_words(r->rows); i++) {
            const uint64_t doubts = r->source.match ? rows[i] & may[i] & ~yes[i] : rows[i];
            to_scan[i] |= doubts;
            rows[i] &= ~doubts;
        }
    }
}

/* ---- row by row ------------------------------------------------------------------------------------------------------- */

static bool unpack(run_counter *k, const agg *x, const row_mask *rows) {
    for (const agg *child = x->first; child; child = child->next)
        if (!unpack(k, child, rows)) return false;
    return x->field == AGG_NO_FIELD || cnk_chunk_unpack(k->columns[x->field], rows);
}

/* Not inlined: its list would be in each frame of the recursion. */
__attribute__((noinline)) static void count_rows(run_counter *k, const agg *x, agg_result *to, const row_mask *rows) {
    uint16_t list[PLANE_ROWS];
    if (!k->reader->error && unpack(k, x, rows))
        cnk_chunk_ok(k->reader, cnk_aggs_count_rows(k->aggs, x, to, list, cnk_mask_list(rows, list)));
}

/* Rows with codes, in groups that are too small for masks. */
static void count_rest(run_counter *k, const agg *x, agg_result *to, const row_mask *rows, uint32_t count) {
    if (count > 0 && (count < TALLY_ROWS_MIN || !cnk_tally_add(k, x, to, rows))) count_rows(k, x, to, rows);
}

/* ---- buckets ---------------------------------------------------------------------------------------------------------- */

static void fill(run_counter *k, const agg *x, agg_bucket *bucket, const selection *s) {
    if (!bucket) return;
    bucket->count += s->count;
    count_all(k, x->first, bucket->results, s);
}

static void fill_numbered(run_counter *k, const agg *x, agg_result *to, int64_t number, const selection *s) {
    agg_bucket *bucket;
    if (s->count > 0 && cnk_chunk_ok(k->reader, cnk_aggs_numbered(k->aggs, x, to, number, &bucket)))
        fill(k, x, bucket, s);
}

static bool reaches(const void *limit, value_cell cell) {
    return !cnk_exact_less(cnk_exact_of(cell.value, cell.places), *(const exact_number *)limit);
}

static bool stays_below(const void *limit, value_cell cell) { return !reaches(limit, cell); }

/* Ranges and filters. */
static void count_cases(run_counter *k, const agg *x, agg_result *to, const selection *s) {
    for (uint32_t i = 0; i < x->case_count; i++) {
        const agg_case *one = &x->cases[i];
        selection part = *s;
        if (x->type != AGG_RANGE) cnk_mask_and(&part.rows, matches_of(k->reader, one->filter) + k->reader->block);
        if (one->has_from) cnk_select_monotone(k->columns[x->field], reaches, &one->from, &part.rows);
        if (one->has_to) cnk_select_monotone(k->columns[x->field], stays_below, &one->to, &part.rows);
        part.count = cnk_mask_count(&part.rows);
        fill_numbered(k, x, to, i, &part);
    }
}

/* Rows with the same value are counted together. */
static void count_groups(run_counter *k, const agg *x, agg_result *to, const selection *s) {
    run_column *c = k->columns[x->field];
    row_groups groups = {s->count, 0};
    row_mask rest = s->rows;
    while (cnk_groups_pay(&groups)) {
        selection group = {.rows = rest};
        agg_bucket *bucket = NULL;
        const value_cell cell = cnk_select_like_first(c, &group.rows);
        if (k->reader->error) return;
        group.count = cnk_groups_take(&groups, &group.rows, &rest);
        cnk_chunk_ok(k->reader, cnk_aggs_has_buckets(x)
                                    ? cnk_aggs_bucket_of(k->aggs, x, to, cell, c->values.texts, &bucket)
                                    : cnk_aggs_measure(k->aggs, x, to, cell, c->values.texts, group.count));
        fill(k, x, bucket, &group);
    }
    count_rest(k, x, to, &rest, groups.rows_left);
}

typedef struct step_test {
    const agg *x;
    int64_t step;
} step_test;

static bool is_up_to_step(const void *arg, value_cell cell) {
    const step_test *t = arg;
    int64_t step;
    return cnk_aggs_step_of(t->x, cell, NULL, &step) && step <= t->step;
}

/* A histogram, from its lowest bucket up. False: the steps do not rise with the codes. */
static bool count_steps(run_counter *k, const agg *x, agg_result *to, const selection *s) {
    run_column *c = k->columns[x->field];
    step_test test = {.x = x};
    int64_t last;
    if (!cnk_tally_steps(k, x, &test.step, &last)) return false;
    if (test.step == last) {
        fill_numbered(k, x, to, last, s);
        return true;
    }
    row_groups groups = {s->count, 0};
    row_mask rest = s->rows;
    while (cnk_groups_pay(&groups)) {
        selection group = {.rows = rest};
        (void)cnk_aggs_step_of(x, cnk_select_extreme(c, false, &group.rows), NULL, &test.step);
        group.rows = rest;
        cnk_select_monotone(c, is_up_to_step, &test, &group.rows);
        group.count = cnk_groups_take(&groups, &group.rows, &rest);
        fill_numbered(k, x, to, test.step, &group);
    }
    count_rest(k, x, to, &rest, groups.rows_left);
    return true;
}

/* ---- metrics ---------------------------------------------------------------------------------------------------------- */

/* Reads the planes only if the block's own extreme would be a new one. */
static void measure_extreme(run_column *c, agg_metric *to, bool greatest, const selection *s) {
    const column_block *b = cnk_chunk_block(c);
    exact_number value = cnk_exact_of(greatest ? b->max : b->min, b->places);
    if (s->count < b->count && cnk_aggs_is_extreme(to, greatest, value)) {
        row_mask rows = s->rows;
        value.digits = cnk_select_extreme(c, greatest, &rows).value;
    }
    cnk_aggs_offer_extreme(to, greatest, value);
}

static void measure_numbers(run_column *c, const agg *x, agg_metric *to, const selection *s) {
    const column_block *b = cnk_chunk_block(c);
    if (x->needs & NEEDS_MIN) measure_extreme(c, to, false, s);
    if (x->needs & NEEDS_MAX) measure_extreme(c, to, true, s);
    if (x->needs & NEEDS_SUM && (s->count == b->count || cnk_chunk_load(c))) {
        const exact_uint codes = s->count == b->count ? b->sum : cnk_planes_sum(c->codes, &s->rows);
        cnk_exact_add_digits(&to->sum, (exact_int)codes + (exact_int)b->min * s->count, b->places);
    }
    to->count += s->count;
}

/* ---- the tree --------------------------------------------------------------------------------------------------------- */

/* The block has codes, and each row a value. */
static void count_codes(run_counter *k, const agg *x, agg_result *to, const selection *s) {
    run_column *c = k->columns[x->field];
    const bool numbers = cnk_chunk_block(c)->form == FORM_NUMBER;
    if (x->type == AGG_RANGE && numbers && (!x->of_times || x->timestamps))
        count_cases(k, x, to, s);
    else if (x->type == AGG_RANGE)
        count_rows(k, x, to, &s->rows);
    else if (x->type == AGG_VALUE_COUNT || (numbers && !cnk_aggs_has_buckets(x) && !(x->needs & NEEDS_EACH_VALUE)))
        measure_numbers(c, x, &to->metric, s);
    else if (!cnk_aggs_has_steps(x) || !count_steps(k, x, to, s))
        count_groups(k, x, to, s);
}

static void count_field(run_counter *k, const agg *x, agg_result *to, const selection *s) {
    run_column *c = k->columns[x->field];
    const column_block *b = cnk_chunk_block(c);
    const bool complete = b->count == cnk_chunk_rows(k->reader);
    if (b->layout == LAYOUT_LIST || (x->missing.p && !complete)) {
        count_rows(k, x, to, &s->rows);
    } else if (complete) {
        count_codes(k, x, to, s);
    } else {
        selection present = *s;
        cnk_select_present(c, &present.rows);
        present.count = cnk_mask_count(&present.rows);
        if (present.count > 0) count_codes(k, x, to, &present);
    }
}

static void count_all(run_counter *k, const agg *first, agg_result *results, const selection *s) {
    for (const agg *x = first; x && !k->reader->error; x = x->next, results++) {
        if (x->field == AGG_NO_FIELD)
            count_cases(k, x, results, s);
        else
            count_field(k, x, results, s);
    }
}

static void settle(run_counter *k) {
    cnk_tally_finish(k);
    cnk_chunk_ok(k->reader, cnk_aggs_prune(k->aggs));
}

void cnk_columns_aggregate(column_reader *r, cnk_aggs *aggs, const uint64_t *rows) {
    const agg_request *request = aggs->request;
    run_counter k = {.reader = r, .aggs = aggs};
    selection s;
    for (uint32_t i = 0; i < request->field_count; i++) {
        k.columns[i] = cnk_chunk_column(r, &request->fields[i]);
        if (!k.columns[i]) return; /* no row is prepared */
        aggs->inputs[i] = &k.columns[i]->values;
    }
    aggs->epoch++;
    for (uint32_t block = 0; block < r->blocks && !r->error; block++) {
        if (!cnk_chunk_enter(r, block, rows, &s.rows)) continue;
        s.count = cnk_mask_count(&s.rows);
        for (uint32_t f = 0; f < request->filter_count; f++) aggs->matches[f] = matches_of(r, f)[block].words;
        count_all(&k, request->first, aggs->results, &s);
        if (aggs->buckets > aggs->prune_above) settle(&k);
    }
    settle(&k);
}
