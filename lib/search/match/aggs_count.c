#include "search/match/aggs_count.h"

#include <stdlib.h>

#include "search/match/aggs_metric.h"
#include "search/match/aggs_step.h"

enum { CACHE_SLOTS = 4096, CACHE_ROWS_MIN = 256 };

typedef struct agg_cached { /* spares a cell the way over its text to its bucket */
    const agg_result *in;
    int64_t value;
    uint64_t stamp; /* the epoch, the form and the places */
    agg_bucket *bucket;
} agg_cached;

int cnk_aggs_bucket_of(cnk_aggs *a, const agg *x, agg_result *in, value_cell cell, const cnk_text *texts,
                       agg_bucket **ret_bucket) {
    char room[DATE_TEXT_BYTES];
    exact_number number;
    int64_t step;
    *ret_bucket = NULL;
    if (x->type != AGG_TERMS) {
        if (cnk_aggs_step_of(x, cell, texts, &step)) return cnk_aggs_numbered(a, x, in, step, ret_bucket);
        return x->timestamps ? 0 : cnk_aggs_skip(a, x); /* a record without a timestamp has -1 */
    }
    const cnk_text term = cnk_aggs_term_number(x, cell, texts, &number) ? cnk_exact_text(number, room)
                                                                        : cnk_aggs_term_text(x, cell, texts, room);
    return term.len > AGG_TEXT_MAX ? cnk_aggs_skip(a, x) : cnk_aggs_named(a, x, in, term, ret_bucket);
}

static int cached_bucket_of(cnk_aggs *a, const agg *x, agg_result *in, value_cell cell, const cnk_text *texts,
                            agg_bucket **ret) {
    if (!a->cache || texts == &x->missing) return cnk_aggs_bucket_of(a, x, in, cell, texts, ret);
    const uint64_t stamp = a->epoch << 16 | (uint64_t)cell.places << 8 | cell.form;
    agg_cached *slot =
        &a->cache[((uint64_t)cell.value + ((uintptr_t)in * UINT64_C(0x9e3779b97f4a7c15) >> 40)) % CACHE_SLOTS];
    if (slot->value == cell.value && slot->stamp == stamp && slot->in == in) {
        *ret = slot->bucket;
        return 0;
    }
    const int rc = cnk_aggs_bucket_of(a, x, in, cell, texts, ret);
    if (!rc) *slot = (agg_cached){in, cell.value, stamp, *ret};
    return rc;
}

static int count_row(cnk_aggs *a, const agg *x, agg_result *to, uint32_t row);

static inline int fill(cnk_aggs *a, const agg *x, agg_bucket *bucket, uint32_t row) {
    int rc = 0;
    if (!bucket || bucket->seen == a->record) return 0;
    bucket->seen = a->record;
    bucket->count++;
    for (const agg *child = x->first; child && !rc; child = child->next)
        rc = count_row(a, child, &bucket->results[child->place], row);
    return rc;
}

static bool range_has(const agg_case *range, exact_number value) {
    return !(range->has_from && cnk_exact_less(value, range->from)) &&
           (!range->has_to || cnk_exact_less(value, range->to));
}

static bool range_value(const agg *x, value_cell cell, const cnk_text *texts, exact_number *ret) {
    if ((!x->of_times || x->timestamps) && cnk_cell_number(cell, texts, ret)) return true;
    *ret = cnk_exact_of(0, 0);
    return x->of_times ? cnk_aggs_time_of(x, cell, texts, &ret->digits) : cnk_aggs_document_number(x, cell, texts, ret);
}

/* Ranges; or filters, which have no value. */
static int count_cases(cnk_aggs *a, const agg *x, agg_result *to, const exact_number *value, uint32_t row) {
    int rc = 0;
    for (uint32_t i = 0; i < x->case_count && !rc; i++) {
        agg_bucket *bucket;
        if (value ? !range_has(&x->cases[i], *value) : !(a->matches[x->cases[i].filter][row / 64] >> row % 64 & 1))
            continue;
        rc = cnk_aggs_numbered(a, x, to, i, &bucket);
        if (!rc) rc = fill(a, x, bucket, row);
    }
    return rc;
}

static inline int count_cell(cnk_aggs *a, const agg *x, agg_result *to, value_cell cell, const cnk_text *texts,
                             uint32_t row) {
    agg_bucket *bucket;
    exact_number value;
    if (!cnk_aggs_has_buckets(x)) return cnk_aggs_measure(a, x, to, cell, texts, 1);
    if (x->type == AGG_RANGE)
        return range_value(x, cell, texts, &value) ? count_cases(a, x, to, &value, row) : cnk_aggs_skip(a, x);
    const int rc = cached_bucket_of(a, x, to, cell, texts, &bucket);
    return rc ? rc : fill(a, x, bucket, row);
}

typedef struct row_value {
    value_cell cell;
    const cnk_text *texts;
} row_value;

static int compare_as_texts(const void *one, const void *other) {
    const row_value *a = one, *b = other;
    char rooms[2][CELL_TEXT_BYTES];
    return cnk_search_compare_texts(cnk_cell_text(a->cell, a->texts, rooms[0]),
                                    cnk_cell_text(b->cell, b->texts, rooms[1]));
}

/* The values of a document's keyword are a set, so each text counts once. */
__attribute__((noinline)) static int count_distinct(cnk_aggs *a, const agg *x, agg_result *to, const cell_rows *input,
                                                    cell_span span) {
    row_value *values = cnk_calloc(span.count, sizeof *values);
    int rc = 0;
    if (!values) return CHRONIK_ENOMEM;
    for (uint32_t i = 0; i < span.count; i++) values[i] = (row_value){input->cells[span.first + i], input->texts};
    qsort(values, span.count, sizeof *values, compare_as_texts);
    for (uint32_t i = 0; i < span.count && !rc; i++)
        if (i == 0 || compare_as_texts(&values[i - 1], &values[i]) != 0)
            rc = cnk_aggs_measure(a, x, to, values[i].cell, input->texts, 1);
    cnk_free(values);
    return rc;
}

static int count_row(cnk_aggs *a, const agg *x, agg_result *to, uint32_t row) {
    static const value_cell first_text = {.form = FORM_TEXT};
    if (x->field == AGG_NO_FIELD) return count_cases(a, x, to, NULL, row);
    const cell_rows *input = a->inputs[x->field];
    const cell_span span = input->spans[row];
    if (span.count > 1 && x->type == AGG_VALUE_COUNT && x->as_written && x->documents)
        return count_distinct(a, x, to, input, span);
    const bool missing = span.count == 0 && x->missing.p;
    const value_cell *cells = missing ? &first_text : input->cells + span.first;
    int rc = 0;
    for (uint32_t i = 0; i < span.count + missing && !rc; i++)
        rc = count_cell(a, x, to, cells[i], missing ? &x->missing : input->texts, row);
    return rc;
}

int cnk_aggs_count_rows(cnk_aggs *a, const agg *x, agg_result *to, const uint16_t *rows, uint32_t count) {
    int rc = 0;
    if (!a->cache && count >= CACHE_ROWS_MIN && cnk_aggs_has_buckets(x)) {
        a->cache = cnk_calloc(CACHE_SLOTS, sizeof *a->cache);
        if (!a->cache) return CHRONIK_ENOMEM;
    }
    for (uint32_t i = 0; i < count && !rc; i++) {
        a->record++;
        rc = count_row(a, x, to, rows[i]);
    }
    return rc;
}
