/* Writes the answer's member `aggregations`. Errors stay in the writer: ENOMEM, or ETOOLARGE for too many empty buckets. */
#include <math.h>

#include "base/json_writer.h"
#include "base/put.h"
#include "search/aggs_metric.h"
#include "search/aggs_step.h"
#include "search/aggs_terms.h"
#include "search/date.h"

enum { ANSWER_BYTES_MAX = 128 << 20, DAY_MS = 86400000 };

static void put_result(const cnk_aggs *a, const agg *x, const agg_result *r, cnk_writer *w);

static void fail(cnk_writer *w, int error) {
    if (!w->error) w->error = error;
}

/* The members that every bucket has. `b` NULL: it is empty. */
static void put_content(const cnk_aggs *a, const agg *x, const agg_bucket *b, cnk_writer *w) {
    if (w->len > ANSWER_BYTES_MAX) fail(w, CHRONIK_ETOOLARGE);
    cnk_json_uint(w, "doc_count", b ? b->count : 0);
    for (const agg *child = x->first; child && !w->error; child = child->next) {
        if (cnk_aggs_is_pipeline(child)) continue;
        cnk_json_key_text(w, child->name);
        put_result(a, child, &cnk_aggs_results_of(b)[child->place], w);
    }
}

static void put_terms(const cnk_aggs *a, const agg *x, const agg_result *r, const ranked_bucket *list, cnk_writer *w) {
    uint64_t others = r->dropped, shown = 0;
    cnk_json_object(w, NULL);
    cnk_json_int(w, "doc_count_error_upper_bound", cnk_aggs_terms_error(x, r));
    cnk_json_array(w, "buckets");
    for (size_t i = 0; i < r->buckets.count; i++) {
        const agg_bucket *b = list[i].bucket;
        if (b->count < x->least) continue;
        if (shown == x->size) {
            others += b->count;
            continue;
        }
        shown++;
        cnk_json_object(w, NULL);
        cnk_json_key(w, "key");
        if (x->numeric_keys && b->is_number)
            cnk_json_splice(w, b->text.p, b->text.len);
        else
            cnk_json_text(w, NULL, b->text);
        put_content(a, x, b, w);
        cnk_json_object_end(w);
    }
    cnk_json_array_end(w);
    cnk_json_uint(w, "sum_other_doc_count", others);
    cnk_json_object_end(w);
}

/* ---- histograms ------------------------------------------------------------------------------------------------------- */

typedef struct histogram { /* the buckets that are shown */
    struct shown_step {
        int64_t step;
        const agg_bucket *bucket;
    } * steps;
    size_t count, room;
    double *series[AGG_CHILDREN_MAX]; /* of the pipelines, a value for each step */
} histogram;

static int show(histogram *h, int64_t step, const agg_bucket *bucket) {
    if (h->count == AGG_BUCKETS_MAX) return CHRONIK_ETOOLARGE;
    const int rc = cnk_array_reserve((void **)&h->steps, &h->room, h->count + 1, sizeof *h->steps);
    if (!rc) h->steps[h->count++] = (struct shown_step){step, bucket};
    return rc;
}

/* With a min_doc_count of 0, empty buckets fill the gaps and reach the extended bounds. */
static int list_steps(histogram *h, const agg *x, const ranked_bucket *list, size_t count) {
    int64_t gap = x->first_step;
    int rc = 0;
    for (size_t i = 0; i <= count && !rc; i++) {
        const int64_t step = i < count ? list[i].bucket->number.digits : x->last_step + 1;
        for (; x->least == 0 && gap < step && !rc; gap = cnk_aggs_step_after(x, gap)) rc = show(h, gap, NULL);
        if (i == count || rc || list[i].bucket->count < x->least) continue;
        rc = show(h, step, list[i].bucket);
        gap = cnk_aggs_step_after(x, step);
    }
    return rc;
}

/* An empty bucket has a count, but no metric. */
static int compute_series(const cnk_aggs *a, const agg *x, const histogram *h, double *values) {
    const bool chained = x->path.target && cnk_aggs_is_pipeline(x->path.target);
    int rc = chained ? compute_series(a, x->path.target, h, values) : 0;
    for (size_t i = 0; i < h->count && !chained && !rc; i++) {
        values[i] = NAN;
        if (h->steps[i].bucket || !x->path.target)
            rc = cnk_aggs_path_value(a, &x->path, h->steps[i].bucket, &values[i]);
    }
    if (x->type == AGG_CUMULATIVE_SUM)
        for (size_t i = 0; i < h->count; i++) values[i] = (i ? values[i - 1] : 0) + (isnan(values[i]) ? 0 : values[i]);
    else
        for (size_t i = h->count; i-- > 0;) values[i] = i < x->lag ? NAN : values[i] - values[i - x->lag];
    return rc;
}

static void put_date(cnk_writer *w, int64_t ms) {
    const int64_t midnight = cnk_date_start(ms, 'd');
    const int clock = (int)(ms - midnight);
    int64_t year, month, day;
    cnk_date_of_days(midnight / DAY_MS, &year, &month, &day);
    cnk_json_stringf(w, "key_as_string", "%04d-%02d-%02dT%02d:%02d:%02d.%03dZ", (int)year, (int)month, (int)day,
                     clock / 3600000, clock / 60000 % 60, clock / 1000 % 60, clock % 1000);
    cnk_json_int(w, "key", ms);
}

static void put_step(const cnk_aggs *a, const agg *x, const histogram *h, size_t i, cnk_writer *w) {
    cnk_json_object(w, NULL);
    if (x->type == AGG_DATES) {
        put_date(w, h->steps[i].step);
    } else {
        cnk_json_key(w, "key");
        cnk_exact_put_rounded(w, (double)h->steps[i].step * x->interval);
    }
    put_content(a, x, h->steps[i].bucket, w);
    for (const agg *child = x->first; child; child = child->next) {
        if (!h->series[child->place] || i < child->lag) continue;
        cnk_json_key_text(w, child->name);
        cnk_json_object(w, NULL);
        cnk_json_key(w, "value");
        cnk_exact_put_real(w, h->series[child->place][i]);
        cnk_json_object_end(w);
    }
    cnk_json_object_end(w);
}

static void put_histogram(const cnk_aggs *a, const agg *x, const ranked_bucket *list, size_t count, cnk_writer *w) {
    histogram h = {0};
    fail(w, list_steps(&h, x, list, count));
    for (const agg *child = x->first; child && !w->error; child = child->next) {
        if (!cnk_aggs_is_pipeline(child)) continue;
        double *values = h.series[child->place] = cnk_calloc(h.count + 1, sizeof *values);
        fail(w, values ? compute_series(a, child, &h, values) : CHRONIK_ENOMEM);
    }
    cnk_json_object(w, NULL);
    cnk_json_array(w, "buckets");
    for (size_t i = 0; i < h.count && !w->error; i++) put_step(a, x, &h, i, w);
    cnk_json_array_end(w);
    cnk_json_object_end(w);
    for (size_t i = 0; i < x->children; i++) cnk_free(h.series[i]);
    cnk_free(h.steps);
}

/* ---- ranges and filters ----------------------------------------------------------------------------------------------- */

static void put_range(const agg_case *range, cnk_writer *w) {
    cnk_json_key(w, "key");
    if (range->key.len > 0) {
        cnk_json_text(w, NULL, range->key);
    } else {
        cnk_put(w, "\"");
        if (range->has_from) cnk_exact_put(w, range->from);
        cnk_put(w, range->has_from ? "-" : "*-");
        if (range->has_to) cnk_exact_put(w, range->to);
        cnk_put(w, range->has_to ? "\"" : "*\"");
    }
    if (range->has_from) {
        cnk_json_key(w, "from");
        cnk_exact_put(w, range->from);
    }
    if (range->has_to) {
        cnk_json_key(w, "to");
        cnk_exact_put(w, range->to);
    }
}

static void put_case(const cnk_aggs *a, const agg *x, const agg_result *r, uint32_t i, cnk_writer *w) {
    cnk_json_object(w, NULL);
    if (x->type == AGG_RANGE) put_range(&x->cases[i], w);
    put_content(a, x, cnk_map_get(&r->buckets, i), w);
    cnk_json_object_end(w);
}

static void put_cases(const cnk_aggs *a, const agg *x, const agg_result *r, cnk_writer *w) {
    cnk_json_object(w, NULL);
    (x->keyed ? cnk_json_object : cnk_json_array)(w, "buckets");
    for (uint32_t i = 0; i < x->case_count; i++) {
        if (x->keyed) cnk_json_key_text(w, x->cases[i].key);
        put_case(a, x, r, i, w);
    }
    (x->keyed ? cnk_json_object_end : cnk_json_array_end)(w);
    cnk_json_object_end(w);
}

/* ---- the tree --------------------------------------------------------------------------------------------------------- */

static void put_sorted(const cnk_aggs *a, const agg *x, const agg_result *r, cnk_writer *w) {
    ranked_bucket *list = cnk_aggs_sorted(a, x, r);
    if (!list)
        fail(w, CHRONIK_ENOMEM);
    else if (x->type == AGG_TERMS)
        put_terms(a, x, r, list, w);
    else
        put_histogram(a, x, list, r->buckets.count, w);
    cnk_free(list);
}

static void put_result(const cnk_aggs *a, const agg *x, const agg_result *r, cnk_writer *w) {
    if (!cnk_aggs_has_buckets(x))
        cnk_aggs_put_metric(a, x, &r->metric, w);
    else if (x->type == AGG_FILTER)
        put_case(a, x, r, 0, w);
    else if (x->cases)
        put_cases(a, x, r, w);
    else
        put_sorted(a, x, r, w);
}

void cnk_aggs_put(const cnk_aggs *a, cnk_writer *to) {
    cnk_json_object(to, NULL);
    for (const agg *x = a->request->first; x; x = x->next) {
        cnk_json_key_text(to, x->name);
        put_result(a, x, &a->results[x->place], to);
    }
    cnk_json_object_end(to);
}
