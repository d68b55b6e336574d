#include "search/match/aggs.h"

#include "platform/base/error.h"
#include "search/match/aggs_metric.h"

enum { UNPRUNED_BUCKETS_MAX = 4 * AGG_BUCKETS_MAX }; /* within one record, block or join */

int cnk_aggs_new(const agg_request *request, cnk_aggs **ret_aggs) {
    cnk_aggs *a = cnk_calloc(1, sizeof *a + request->count * sizeof a->results[0]);
    if (!a) return CHRONIK_ENOMEM;
    a->request = request;
    a->prune_above = AGG_BUCKETS_MAX;
    cnk_writer_growing(&a->values, 0);
    a->bytes = a->cells = a->texts = a->values;
    *ret_aggs = a;
    return 0;
}

int cnk_aggs_fork(const cnk_aggs *parent, cnk_aggs **ret_aggs) { return cnk_aggs_new(parent->request, ret_aggs); }

void cnk_aggs_type_keys(cnk_aggs *a) { a->typed_keys = true; }

bool cnk_aggs_ask_for_empty_terms(const cnk_aggs *a) { return a->request->empty_terms; }

uint64_t cnk_aggs_skipped_fields(const cnk_aggs *a) { return a->skipped_fields; }

void cnk_aggs_skipped_fields_add(cnk_aggs *a, uint64_t fields) { a->skipped_fields |= fields; }

static const agg *first_with_skips(const agg *first, uint64_t fields) {
    const agg *found = NULL;
    for (const agg *x = first; x && !found; x = x->next)
        found = x->field != AGG_NO_FIELD && fields >> x->field & 1 ? x : first_with_skips(x->first, fields);
    return found;
}

int cnk_aggs_check_skips(const cnk_aggs *a, chronik_error *err) {
    const agg *x = first_with_skips(a->request->first, a->skipped_fields);
    if (!x) return 0;

    const int len = (int)x->field_name.len;
    if (x->type == AGG_TERMS)
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "the field '%.*s' has values of more than %d bytes, which terms cannot count. Exclude "
                         "such records in the query",
                         len, x->field_name.p, AGG_TEXT_MAX);
    return cnk_error(err, CHRONIK_EINVAL, 0,
                     "the field '%.*s' has values that %s cannot read as numbers or times. Exclude such records "
                     "with a range in the query. For Kafka Connect's decimals in base64, set decimal.format=NUMERIC",
                     len, x->field_name.p, cnk_aggs_type_name(x->type));
}

const cnk_query *cnk_aggs_filter(const cnk_aggs *a, uint32_t i) {
    return i < a->request->filter_count ? a->request->filters[i] : NULL;
}

bool cnk_aggs_fields(const cnk_aggs *a, search_field_visit *visit, void *arg) {
    const agg_request *request = a->request;
    for (uint32_t i = 0; i < request->field_count; i++)
        if (!visit(arg, &request->fields[i], NULL)) return false;
    for (uint32_t f = 0; f < request->filter_count; f++) {
        const cnk_query *filter = request->filters[f];
        for (uint32_t i = 0; i < filter->leaf_count; i++)
            if (!visit(arg, &filter->leaves[i]->field, filter->leaves[i])) return false;
    }
    return true;
}

/* ---- buckets ---------------------------------------------------------------------------------------------------------- */

static int bucket_new(cnk_aggs *a, const agg *x, agg_result *in, int64_t number, cnk_text term, agg_bucket **ret) {
    if (a->buckets == UNPRUNED_BUCKETS_MAX) return CHRONIK_ETOOLARGE;
    agg_bucket *b = cnk_calloc(1, sizeof *b + x->children * sizeof b->results[0] + term.len);
    if (!b) return CHRONIK_ENOMEM;
    b->number.digits = number;
    b->text = (cnk_text){(const char *)&b->results[x->children], term.len};
    if (term.len) memcpy(&b->results[x->children], term.p, term.len);
    const bool may_be_number = x->as_written ? x->numeric_keys : !cnk_aggs_is_respelled(term);
    b->is_number = x->type != AGG_TERMS || (may_be_number && cnk_exact_parse(term, &b->number));
    b->is_address = x->documents && !x->as_written && cnk_ip_read(term, (uint8_t[IP_BYTES]){0});
    if (x->type == AGG_TERMS ? cnk_map_put_bytes(&in->buckets, b->text.p, b->text.len, b)
                             : cnk_map_put(&in->buckets, (uint64_t)number, b)) {
        cnk_free(b);
        return CHRONIK_ENOMEM;
    }
    a->buckets++;
    a->term_bytes += term.len;
    *ret = b;
    return 0;
}

int cnk_aggs_numbered(cnk_aggs *a, const agg *x, agg_result *in, int64_t number, agg_bucket **ret_bucket) {
    if (!in->last || in->last->number.digits != number) in->last = cnk_map_get(&in->buckets, (uint64_t)number);
    *ret_bucket = in->last;
    return *ret_bucket ? 0 : bucket_new(a, x, in, number, (cnk_text){"", 0}, ret_bucket);
}

int cnk_aggs_named(cnk_aggs *a, const agg *x, agg_result *in, cnk_text term, agg_bucket **ret_bucket) {
    *ret_bucket = cnk_map_get_bytes(&in->buckets, term.p, term.len);
    return *ret_bucket ? 0 : bucket_new(a, x, in, 0, term, ret_bucket);
}

const agg_result *cnk_aggs_results_of(const agg_bucket *bucket) {
    static const agg_result none[AGG_CHILDREN_MAX];
    return bucket ? bucket->results : none;
}

/* ---- freeing ---------------------------------------------------------------------------------------------------------- */

static void metric_free(cnk_aggs *a, const agg *x, agg_metric *m) {
    cnk_exact_sum_free(&m->sum);
    if (x->type == AGG_EXTENDED_STATS)
        cnk_exact_sum_free(&m->squares);
    else
        cnk_sketch_free(&m->sketch, &a->budget);
}

static void results_free(cnk_aggs *a, const agg *first, agg_result *results) {
    for (const agg *x = first; x; x = x->next, results++) {
        size_t it = 0;
        if (!cnk_aggs_has_buckets(x)) {
            metric_free(a, x, &results->metric);
            continue;
        }
        for (agg_bucket *b; (b = cnk_map_next(&results->buckets, &it)) != NULL;) cnk_aggs_bucket_free(a, x, b);
        cnk_map_free(&results->buckets);
    }
}

void cnk_aggs_bucket_free(cnk_aggs *a, const agg *x, agg_bucket *bucket) {
    results_free(a, x->first, bucket->results);
    a->term_bytes -= bucket->text.len;
    cnk_free(bucket);
    a->buckets--;
}

void cnk_aggs_request_free(agg_request *request) {
    for (uint32_t i = 0; i < request->filter_count; i++) cnk_query_free(request->filters[i]);
    cnk_arena_free(&request->names.arena);
    cnk_free(request);
}

/* A bucket is taken to have one child, and 48 bytes for its slots in a map. */
size_t cnk_aggs_bytes(const cnk_aggs *a) {
    return a->budget.bytes + a->term_bytes + a->buckets * (sizeof(agg_bucket) + sizeof(agg_result) + 48);
}

void cnk_aggs_free(cnk_aggs *a) {
    if (!a) return;
    results_free(a, a->request->first, a->results);
    if (a->owned) cnk_aggs_request_free(a->owned);
    cnk_writer_free(&a->values);
    cnk_writer_free(&a->bytes);
    cnk_writer_free(&a->cells);
    cnk_writer_free(&a->texts);
    cnk_matcher_free(&a->matcher);
    cnk_free(a->cache);
    cnk_free(a);
}
