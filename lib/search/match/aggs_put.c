/* Writes the answer's member `aggregations`. Errors stay in the writer: ENOMEM, or ETOOLARGE for too many empty buckets. */
#include <math.h>

#include "platform/base/json_writer.h"
#include "platform/base/put.h"
#include "search/match/aggs_metric.h"
#include "search/match/aggs_step.h"
#include "search/match/aggs_terms.h"

enum { ANSWER_BYTES_MAX = 128 << 20, KEY_BYTES = 2 * DATE_TEXT_BYTES + 1 };

static void put_result(const cnk_aggs *a, const agg *x, const agg_result *r, cnk_writer *w);

static void fail(cnk_writer *w, int error) {
    if (!w->error) w->error = error;
}

/* Below /_documents, a time and a truth value are numbers, as in Elasticsearch's fields of these types. */
static bool is_time_key(const agg *x, const agg_bucket *b, int64_t *ret_ms) {
    if (x->timestamps && b->is_number)
        return (x->documents || x->format.p) && cnk_date_of_epoch(b->text, false, ret_ms);
    if (b->is_number) return x->format.p && cnk_date_of_value(b->text, ret_ms);
    return (x->documents || x->format.p) && !x->as_written && cnk_date_of_iso(b->text, ret_ms);
}

static bool is_truth_key(const agg *x, const agg_bucket *b) {
    return x->documents && !x->as_written && (cnk_text_is(b->text, "true") || cnk_text_is(b->text, "false"));
}

static void put_key(const agg *x, const agg_bucket *b, cnk_writer *w) {
    int64_t ms;
    if (is_time_key(x, b, &ms)) {
        cnk_json_int(w, "key", ms);
        cnk_aggs_put_time(x, "key_as_string", ms, w);
    } else if (is_truth_key(x, b)) {
        cnk_json_int(w, "key", b->text.p[0] == 't');
        cnk_json_text(w, "key_as_string", b->text);
    } else if (x->numeric_keys && b->is_number) {
        cnk_json_key(w, "key");
        cnk_json_splice(w, b->text.p, b->text.len);
    } else {
        cnk_json_text(w, "key", b->text);
    }
}

/* Clients read the keys by this type: strings, longs or doubles. */
static const char *terms_type(const agg *x, const agg_result *r) {
    const char *type = r->buckets.count > 0 ? "lterms" : "sterms";
    size_t it = 0;
    for (const agg_bucket *b; (b = cnk_map_next(&r->buckets, &it)) != NULL;) {
        if (is_time_key(x, b, &(int64_t){0}) || is_truth_key(x, b)) continue;
        if (!x->numeric_keys || !b->is_number) return "sterms";
        if (b->number.places > 0) type = "dterms";
    }
    return type;
}

static void put_name(const cnk_aggs *a, const agg *x, const agg_result *r, cnk_writer *w) {
    cnk_writer name;
    if (!a->typed_keys) {
        cnk_json_key_text(w, x->name);
        return;
    }
    cnk_writer_growing(&name, 0);
    cnk_put(&name, x->type == AGG_TERMS         ? terms_type(x, r)
                   : x->type == AGG_PERCENTILES ? "tdigest_percentiles"
                   : x->type > AGG_DERIVATIVE   ? "simple_value"
                   : x->of_times                ? "date_range"
                                                : cnk_aggs_type_name(x->type));
    cnk_put(&name, "#");
    cnk_write_bytes(&name, x->name.p, x->name.len);
    fail(w, name.error);
    if (!name.error) cnk_json_key_text(w, (cnk_text){(const char *)name.data, name.len});
    cnk_writer_free(&name);
}

/* The members that every bucket has. `b` NULL: it is empty. */
static void put_content(const cnk_aggs *a, const agg *x, const agg_bucket *b, cnk_writer *w) {
    if (w->len > ANSWER_BYTES_MAX) fail(w, CHRONIK_ETOOLARGE);
    cnk_json_uint(w, "doc_count", b ? b->count : 0);
    for (const agg *child = x->first; child && !w->error; child = child->next) {
        if (cnk_aggs_is_pipeline(child)) continue;
        put_name(a, child, &cnk_aggs_results_of(b)[child->place], w);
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
        put_key(x, b, w);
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

static void put_step(const cnk_aggs *a, const agg *x, const histogram *h, size_t i, cnk_writer *w) {
    cnk_json_object(w, NULL);
    if (x->type == AGG_DATES) {
        cnk_aggs_put_time(x, "key_as_string", h->steps[i].step, w);
        cnk_json_int(w, "key", h->steps[i].step);
    } else {
        cnk_json_key(w, "key");
        cnk_exact_put_rounded(w, (double)h->steps[i].step * x->interval);
    }
    put_content(a, x, h->steps[i].bucket, w);
    for (const agg *child = x->first; child; child = child->next) {
        if (!h->series[child->place] || i < child->lag) continue;
        put_name(a, child, &cnk_aggs_results_of(NULL)[0], w);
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

/* As Java writes a double: 5.0, 0.25, 1.0E7. */
static void put_as_double(cnk_writer *w, exact_number n) {
    char room[400];
    cnk_writer text;
    cnk_decimal d;
    cnk_writer_fixed(&text, room, sizeof room);
    cnk_exact_put(&text, n);
    if (!cnk_decimal_read((cnk_text){room, text.len}, &d) || d.digits == d.end) {
        cnk_put(w, "0.0");
        return;
    }
    const bool scaled = d.exponent < -2 || d.exponent > 7;
    int64_t whole = scaled ? 1 : d.exponent; /* digits that are still to come before the point */
    cnk_put(w, d.negative ? "-" : "");
    if (whole <= 0) cnk_put(w, whole < 0 ? "0." : "0");
    for (int64_t i = whole; i < 0; i++) cnk_put(w, "0");
    for (const char *p = d.digits; p < d.end || whole >= 0; p += p < d.end) {
        if (p < d.end && *p == '.') continue;
        if (whole-- == 0) cnk_put(w, ".");
        cnk_write_u8(w, p < d.end ? (uint8_t)*p : '0');
    }
    if (scaled) cnk_putf(w, "E%d", (int)d.exponent - 1);
}

static void put_in_key(const agg *x, bool is_set, exact_number limit, cnk_writer *key) {
    char room[DATE_TEXT_BYTES];
    const cnk_text time =
        x->of_times && is_set ? cnk_date_format_write(x->format, x->zone, limit.digits, room) : cnk_text_of("*");
    if (x->of_times || !is_set)
        cnk_write_bytes(key, time.p, time.len);
    else
        (x->documents ? put_as_double : cnk_exact_put)(key, limit);
}

static void put_limit(const agg *x, const char *name, const char *as_string, exact_number limit, cnk_writer *w) {
    cnk_json_key(w, name);
    cnk_exact_put(w, limit);
    if (x->of_times) cnk_aggs_put_time(x, as_string, limit.digits, w);
}

static cnk_text key_of(const agg *x, const agg_case *one, char room[KEY_BYTES]) {
    cnk_writer key;
    if (x->type != AGG_RANGE || one->key.len > 0) return one->key;
    cnk_writer_fixed(&key, room, KEY_BYTES);
    put_in_key(x, one->has_from, one->from, &key);
    cnk_put(&key, "-");
    put_in_key(x, one->has_to, one->to, &key);
    return (cnk_text){room, key.len};
}

/* Not inlined: the key's room would be in each frame of the recursion. */
__attribute__((noinline)) static void put_case_head(const agg *x, const agg_case *one, cnk_writer *w) {
    char room[KEY_BYTES];
    if (x->keyed) cnk_json_key_text(w, key_of(x, one, room));
    cnk_json_object(w, NULL);
    if (x->type == AGG_RANGE && !x->keyed) cnk_json_text(w, "key", key_of(x, one, room));
    if (one->has_from) put_limit(x, "from", "from_as_string", one->from, w);
    if (one->has_to) put_limit(x, "to", "to_as_string", one->to, w);
}

static void put_case(const cnk_aggs *a, const agg *x, const agg_result *r, uint32_t i, cnk_writer *w) {
    put_case_head(x, &x->cases[i], w);
    put_content(a, x, cnk_map_get(&r->buckets, i), w);
    cnk_json_object_end(w);
}

static void put_cases(const cnk_aggs *a, const agg *x, const agg_result *r, cnk_writer *w) {
    cnk_json_object(w, NULL);
    (x->keyed ? cnk_json_object : cnk_json_array)(w, "buckets");
    for (uint32_t i = 0; i < x->case_count; i++) put_case(a, x, r, i, w);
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
        put_name(a, x, &a->results[x->place], to);
        put_result(a, x, &a->results[x->place], to);
    }
    cnk_json_object_end(to);
}
