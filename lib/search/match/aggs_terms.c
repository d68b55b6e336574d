/* A term whose bucket is dropped may come again, and then counts from 0. In one pruning it loses no more than the greatest dropped count, so the sum
 * of these bounds the error of every count. */
#include "search/match/aggs_terms.h"

#include <math.h>
#include <stdlib.h>

#include "search/match/aggs_metric.h"

/* Numbers come first, then addresses, then texts. */
static int compare_keys(const agg_bucket *a, const agg_bucket *b) {
    if (a->is_number != b->is_number) return b->is_number - a->is_number;
    if (a->is_address || b->is_address)
        return a->is_address != b->is_address ? b->is_address - a->is_address : cnk_ip_compare(a->text, b->text);
    const int order = a->is_number ? cnk_exact_less(b->number, a->number) - cnk_exact_less(a->number, b->number) : 0;
    return order ? order : cnk_search_compare_texts(a->text, b->text);
}

static int compare(const void *one, const void *other) {
    const ranked_bucket *a = one, *b = other;
    if (a->rank != b->rank) return a->rank < b->rank ? -1 : 1;
    return a->key_order * compare_keys(a->bucket, b->bucket);
}

/* A bucket without the metric comes last in both directions. */
static ranked_bucket *ranked(const cnk_aggs *a, const agg *x, const agg_result *r) {
    ranked_bucket *list = cnk_calloc(r->buckets.count + 1, sizeof *list);
    size_t it = 0;
    for (size_t i = 0; list && i < r->buckets.count; i++) {
        agg_bucket *b = cnk_map_next(&r->buckets, &it);
        double value = 0;
        if (!x->by_key && cnk_aggs_path_value(a, &x->path, b, &value)) {
            cnk_free(list);
            return NULL;
        }
        const int way = x->ascending ? 1 : -1;
        list[i] = (ranked_bucket){isnan(value) ? INFINITY : way * value, b, x->by_key ? way : 1};
    }
    return list;
}

ranked_bucket *cnk_aggs_sorted(const cnk_aggs *a, const agg *x, const agg_result *r) {
    ranked_bucket *list = ranked(a, x, r);
    if (list) qsort(list, r->buckets.count, sizeof *list, compare);
    return list;
}

int64_t cnk_aggs_terms_error(const agg *x, const agg_result *r) {
    if (r->error == 0 || (x->by_key && x->least <= 1)) return 0; /* the first keys are never dropped */
    return x->by_key || x->ascending || x->path.target ? -1 : (int64_t)r->error;
}

/* ---- pruning ---------------------------------------------------------------------------------------------------------- */

static void swap(ranked_bucket *a, ranked_bucket *b) {
    const ranked_bucket kept = *a;
    *a = *b;
    *b = kept;
}

/* Quickselect. */
static void move_best_to_front(ranked_bucket *list, size_t count, size_t best) {
    for (size_t low = 0, high = count; low < best && best < high;) {
        size_t at = low;
        swap(&list[low + cnk_hash_u64(high - low) % (high - low)], &list[high - 1]);
        for (size_t i = low; i + 1 < high; i++)
            if (compare(&list[i], &list[high - 1]) < 0) swap(&list[i], &list[at++]);
        swap(&list[at], &list[high - 1]);
        if (at < best)
            low = at + 1;
        else
            high = at;
    }
}

static int keep_best(cnk_aggs *a, const agg *x, agg_result *r, size_t best) {
    const size_t count = r->buckets.count;
    ranked_bucket *list = ranked(a, x, r);
    cnk_map kept = {0};
    uint64_t greatest = 0;
    int rc = list ? 0 : CHRONIK_ENOMEM;
    if (list) move_best_to_front(list, count, best);
    for (size_t i = 0; i < best && !rc; i++)
        rc = cnk_map_put_bytes(&kept, list[i].bucket->text.p, list[i].bucket->text.len, list[i].bucket);
    for (size_t i = best; i < count && !rc; i++) {
        if (list[i].bucket->count > greatest) greatest = list[i].bucket->count;
        r->dropped += list[i].bucket->count;
        cnk_aggs_bucket_free(a, x, list[i].bucket);
    }
    cnk_map_free(rc ? &kept : &r->buckets);
    if (!rc) r->buckets = kept;
    r->error += greatest;
    cnk_free(list);
    return rc;
}

static int prune_all(cnk_aggs *a, const agg *first, agg_result *results, size_t limit) {
    int rc = 0;
    for (const agg *x = first; x && !rc; x = x->next, results++) {
        const size_t best = limit > x->shard_size ? limit : x->shard_size;
        size_t it = 0;
        if (x->type == AGG_TERMS && results->buckets.count > best) rc = keep_best(a, x, results, best);
        for (agg_bucket *b; x->first && !rc && (b = cnk_map_next(&results->buckets, &it)) != NULL;)
            rc = prune_all(a, x->first, b->results, limit);
    }
    return rc;
}

/* The terms with the most buckets lose them first, so the others stay exact as long as they can. */
int cnk_aggs_prune(cnk_aggs *a) {
    int rc = 0;
    if (a->buckets <= a->prune_above) return 0;
    a->epoch++;
    for (size_t limit = AGG_BUCKETS_MAX / 4; limit > 0 && a->buckets > AGG_BUCKETS_MAX / 2 && !rc; limit /= 2)
        rc = prune_all(a, a->request->first, a->results, limit);
    a->prune_above = a->buckets > AGG_BUCKETS_MAX / 2 ? a->buckets + AGG_BUCKETS_MAX / 2 : AGG_BUCKETS_MAX;
    return rc ? rc : a->buckets > AGG_BUCKETS_MAX ? CHRONIK_ETOOLARGE : 0;
}
