/* See differences.h. */
#include "search/match/differences.h"

#include <math.h>

#include "search/match/aggs_metric.h"
#include "search/match/date.h"

enum { EXACT_DISTINCT_MAX = 1000 }; /* Elasticsearch's cardinality begins to deviate about here */

/* Elasticsearch gives such a value no field of the type text. */
static bool has_type(cnk_text value) {
    return cnk_decimal_read(value, &(cnk_decimal){0}) || cnk_date_of_document(value, &(int64_t){0}) ||
           cnk_text_is(value, "true") || cnk_text_is(value, "false");
}

/* ---- queries ---------------------------------------------------------------------------------------------------------- */

static bool names_typed_value(const search_leaf *leaf) {
    if (leaf->kind == LEAF_RANGE)
        return (leaf->low.set && has_type(leaf->low.text)) || (leaf->high.set && has_type(leaf->high.text));

    for (size_t i = 0; leaf->texts && i < leaf->count; i++)
        if (has_type(leaf->texts[i])) return true;
    return false;
}

static unsigned of_query(const cnk_query *q) {
    unsigned found = atomic_load(&q->differences);

    for (uint32_t i = 0; i < q->leaf_count; i++) {
        const search_leaf *leaf = q->leaves[i];
        /* Digits may also match within a time or an address, which have no words in Elasticsearch. */
        const bool is_word = leaf->kind == LEAF_WORDS && leaf->count > 0 && (uint8_t)leaf->texts[0].p[0] > '9';
        if (leaf->differences && leaf->field.part == PART_ANY && !is_word) found |= DIFFERS_IN_SEVERAL_FIELDS;
        if (leaf->field.as_text && names_typed_value(leaf)) found |= DIFFERS_IN_SUB_FIELDS;
    }
    return found;
}

unsigned cnk_query_differences(const cnk_query *query, const cnk_aggs *aggs, const cnk_order *order) {
    unsigned found = of_query(query) | (order ? cnk_order_differences(order) : 0);
    if (aggs) found |= atomic_load(&aggs->request->names.differences);
    for (uint32_t i = 0; aggs && cnk_aggs_filter(aggs, i); i++) found |= of_query(cnk_aggs_filter(aggs, i));
    return found;
}

bool cnk_query_takes_dotted_words(const cnk_query *query, const cnk_aggs *aggs) {
    for (uint32_t i = 0; i < query->leaf_count; i++)
        if (query->leaves[i]->dotted) return true;

    for (uint32_t i = 0; aggs && cnk_aggs_filter(aggs, i); i++)
        if (cnk_query_takes_dotted_words(cnk_aggs_filter(aggs, i), NULL)) return true;
    return false;
}

/* ---- aggregations ------------------------------------------------------------------------------------------------------ */

static unsigned of_metric(const cnk_aggs *a, const agg *x, const agg_metric *m) {
    if (x->type == AGG_PERCENTILES) return DIFFERS_IN_ESTIMATES;
    if (x->type == AGG_CARDINALITY && cnk_sketch_distinct(&m->sketch, &a->budget) > EXACT_DISTINCT_MAX)
        return DIFFERS_IN_ESTIMATES;
    return x->type == AGG_EXTENDED_STATS && m->count == 1 ? DIFFERS_IN_EMPTY_RESULTS : 0;
}

static unsigned of_term(const cnk_aggs *a, const agg *x, const agg_bucket *b) {
    const bool is_typed = b->is_number || has_type(b->text);
    unsigned found = 0;
    if (x->as_written && is_typed) found |= DIFFERS_IN_SUB_FIELDS;
    if (!x->as_written && !is_typed && !b->is_address) found |= DIFFERS_IN_TYPES;

    double rank = 0;
    if (x->path.target && (cnk_aggs_path_value(a, &x->path, b, &rank) != 0 || isnan(rank)))
        found |= DIFFERS_IN_EMPTY_RESULTS;
    return found;
}

static unsigned of_result(const cnk_aggs *a, const agg *x, const agg_result *r) {
    if (!cnk_aggs_has_buckets(x)) return of_metric(a, x, &r->metric);

    const bool is_cut = x->type == AGG_TERMS && r->buckets.count > x->size;
    const bool is_by_rank = !x->by_key && (x->ascending || x->path.target);
    unsigned found = is_cut && (x->least > 1 || is_by_rank) ? DIFFERS_IN_TERMS : 0;

    size_t it = 0;
    for (const agg_bucket *b; (b = cnk_map_next(&r->buckets, &it)) != NULL;) {
        if (x->type == AGG_TERMS) found |= of_term(a, x, b);
        for (const agg *child = x->first; child; child = child->next)
            if (!cnk_aggs_is_pipeline(child)) found |= of_result(a, child, &b->results[child->place]);
    }
    return found;
}

unsigned cnk_aggs_differences(const cnk_aggs *a) {
    unsigned found = a->request->empty_terms ? DIFFERS_IN_EMPTY_BUCKETS : 0;
    for (const agg *x = a->request->first; x; x = x->next) found |= of_result(a, x, &a->results[x->place]);
    return found;
}
