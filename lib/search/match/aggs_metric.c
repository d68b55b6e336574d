#include "search/match/aggs_metric.h"

#include <math.h>
#include <stdio.h>

#include "platform/base/json_writer.h"
#include "platform/base/put.h"

typedef enum statistic {
    STAT_COUNT,
    STAT_MIN,
    STAT_MAX,
    STAT_AVG,
    STAT_SUM,
    STAT_SQUARES, /* from here on extended_stats alone have them */
    STAT_VARIANCE,
    STAT_DEVIATION,
    STAT_UPPER,
    STAT_LOWER,
    STATISTICS
} statistic;

static const char *const names[STATISTICS] = {"count",          "min",      "max",           "avg",       "sum",
                                              "sum_of_squares", "variance", "std_deviation", "std_upper", "std_lower"};

/* ---- values in -------------------------------------------------------------------------------------------------------- */

bool cnk_aggs_is_respelled(cnk_text text) {
    char room[CNK_DIGITS_MAX];
    exact_number number;
    if (!cnk_exact_parse(text, &number)) return false;

    number = cnk_exact_shortest(number);
    return number.places != EXACT_REAL && !cnk_text_equal(cnk_exact_text(number, room), text);
}

cnk_text cnk_aggs_term_text(const agg *x, value_cell cell, const cnk_text *texts, char room[DATE_TEXT_BYTES]) {
    const cnk_text text = cnk_cell_text(cell, texts, room);
    uint8_t ip[IP_BYTES];
    int64_t ms;
    if (!x->documents || x->as_written) return text;
    if (cnk_date_of_document(text, &ms)) return cnk_date_format_write(cnk_text_of(""), NULL, ms, room);
    return text.len > 0 && memchr(text.p, ':', text.len) && cnk_ip_read(text, ip) ? cnk_ip_text(ip, room) : text;
}

/* Not inlined: its room would slow down the way of numbers. */
__attribute__((noinline)) static uint64_t hash_of_text(const agg *x, value_cell cell, const cnk_text *texts) {
    char room[DATE_TEXT_BYTES];
    const cnk_text text = cnk_aggs_term_text(x, cell, texts, room);
    return cnk_hash_bytes(text.p, text.len);
}

/* Nodes exchange these hashes, so they must not change. */
static uint64_t hash_of(const agg *x, value_cell cell, const cnk_text *texts) {
    exact_number number;
    if (cnk_aggs_term_number(x, cell, texts, &number))
        return cnk_hash_u64((uint64_t)number.digits + number.places * UINT64_C(0xd6e8feb86659fd93));
    return hash_of_text(x, cell, texts);
}

static int add(exact_sum *sum, exact_number value, uint32_t times) {
    if (value.places == EXACT_REAL) return cnk_exact_add_real(sum, value.real, times);
    cnk_exact_add_digits(sum, (exact_int)value.digits * times, value.places);
    return 0;
}

static bool is_truth(value_cell cell, const cnk_text *texts) {
    return cell.form == FORM_TEXT &&
           (cnk_text_is(texts[cell.value], "true") || cnk_text_is(texts[cell.value], "false"));
}

bool cnk_aggs_document_number(const agg *x, value_cell cell, const cnk_text *texts, exact_number *ret) {
    if (!x->documents) return false;
    *ret = cnk_exact_of(0, 0);
    if (cell.form >= FORM_TIME) return cnk_cell_time(cell, texts, &ret->digits);
    if (!is_truth(cell, texts)) return cell.form == FORM_TEXT && cnk_date_of_document(texts[cell.value], &ret->digits);
    ret->digits = texts[cell.value].p[0] == 't';
    return true;
}

/* min and max also take a time in ISO 8601, as milliseconds. Below /_documents, all metrics do. */
static bool number_of(const agg *x, agg_metric *m, value_cell cell, const cnk_text *texts, exact_number *ret) {
    int64_t ms;
    if (cnk_cell_number(cell, texts, ret)) return true;
    if (cnk_aggs_document_number(x, cell, texts, ret)) {
        m->times |= !is_truth(cell, texts);
        return true;
    }
    if (x->type != AGG_MIN && x->type != AGG_MAX) return false;
    const bool date = cell.form == FORM_TEXT ? cnk_date_is_meant(texts[cell.value]) : cell.form >= FORM_TIME;
    if (!date || !cnk_cell_time(cell, texts, &ms)) return false;
    *ret = cnk_exact_of(ms, 0);
    m->times = true;
    return true;
}

int cnk_aggs_measure(cnk_aggs *a, const agg *x, agg_result *to, value_cell cell, const cnk_text *texts,
                     uint32_t times) {
    agg_metric *m = &to->metric;
    exact_number value;
    if (x->type == AGG_CARDINALITY) return cnk_sketch_add_hash(&m->sketch, &a->budget, hash_of(x, cell, texts));
    if (!number_of(x, m, cell, texts, &value) && x->type != AGG_VALUE_COUNT) return cnk_aggs_skip(a, x);
    if (x->needs & NEEDS_MIN) cnk_aggs_offer_extreme(m, false, value);
    if (x->needs & NEEDS_MAX) cnk_aggs_offer_extreme(m, true, value);
    m->count += times;
    const int rc = x->needs & NEEDS_SUM ? add(&m->sum, value, times) : 0;
    if (rc || !(x->needs & NEEDS_EACH_VALUE)) return rc;
    const double real = cnk_exact_real(value);
    return x->type == AGG_PERCENTILES ? cnk_sketch_add_value(&m->sketch, &a->budget, real, times)
                                      : cnk_exact_add_real(&m->squares, real * real, times);
}

/* ---- numbers out ------------------------------------------------------------------------------------------------------ */

/* By Newton's method, so that the library needs no libm. */
static double square_root(double square) {
    double guess;
    if (!isnormal(square)) return square;
    cnk_store_le64(&guess, (cnk_load_le64(&square) >> 1) + (UINT64_C(1023) << 51)); /* half the exponent */
    long double root = guess;
    for (int i = 0; i < 6; i++) root = (root + square / root) / 2;
    return (double)root;
}

static double variance_of(const agg_metric *m, bool sampling) {
    const double sum = cnk_exact_sum_real(&m->sum), count = (double)m->count;
    const double spread = cnk_exact_sum_real(&m->squares) - sum * sum / count;
    if (sampling && m->count == 1) return NAN;
    return spread < 0 || !cnk_exact_less(m->min, m->max) ? 0 : spread / (count - sampling);
}

static double value_of(const agg *x, const agg_metric *m, unsigned stat, bool sampling) {
    if (m->count == 0) return stat == STAT_COUNT || stat == STAT_SUM ? 0 : NAN;
    switch (stat) {
    case STAT_COUNT: return (double)m->count;
    case STAT_MIN: return cnk_exact_real(m->min);
    case STAT_MAX: return cnk_exact_real(m->max);
    case STAT_AVG: return cnk_exact_sum_real(&m->sum) / (double)m->count;
    case STAT_SUM: return cnk_exact_sum_real(&m->sum);
    case STAT_SQUARES: return cnk_exact_sum_real(&m->squares);
    case STAT_VARIANCE: return variance_of(m, sampling);
    case STAT_DEVIATION: return square_root(variance_of(m, sampling));
    default: break;
    }
    const double reach = x->sigma * value_of(x, m, STAT_DEVIATION, sampling);
    return value_of(x, m, STAT_AVG, false) + (stat == STAT_UPPER ? reach : -reach);
}

/* The least and the greatest value are known exactly. */
static int percentiles_of(const agg_metric *m, const double *percents, size_t count, double *values) {
    const double min = cnk_exact_real(m->min), max = cnk_exact_real(m->max);
    const int rc = cnk_sketch_percentiles(&m->sketch, percents, count, values);
    for (size_t i = 0; i < count && !rc && m->count > 0; i++) {
        if (percents[i] == 0 || values[i] < min) values[i] = min;
        if (percents[i] == 100 || values[i] > max) values[i] = max;
    }
    return rc;
}

static statistic only_statistic(const agg *x) {
    static const statistic of[AGG_TYPES] = {
        [AGG_AVG] = STAT_AVG, [AGG_MIN] = STAT_MIN, [AGG_MAX] = STAT_MAX, [AGG_SUM] = STAT_SUM};
    return of[x->type];
}

bool cnk_aggs_path_member(agg_path *path, cnk_text member) {
    const agg *x = path->target;
    if (cnk_aggs_has_buckets(x)) return x->type == AGG_FILTER && (member.len == 0 || cnk_text_is(member, "doc_count"));
    if (x->type == AGG_PERCENTILES)
        return cnk_number_read(member, &path->percent) && path->percent >= 0 && path->percent <= 100;
    if (x->type != AGG_STATS && x->type != AGG_EXTENDED_STATS) {
        path->statistic = only_statistic(x);
        return member.len == 0 || cnk_text_is(member, "value");
    }
    for (path->statistic = 0; path->statistic < (x->type == AGG_STATS ? STAT_SQUARES : STATISTICS); path->statistic++)
        if (cnk_text_is(member, names[path->statistic])) return true;
    return false;
}

int cnk_aggs_path_value(const cnk_aggs *a, const agg_path *path, const agg_bucket *bucket, double *ret_value) {
    const agg *x = path->target;
    if (!x) {
        *ret_value = bucket ? (double)bucket->count : 0;
        return 0;
    }
    const agg_result *r = &cnk_aggs_results_of(bucket)[x->place];
    if (x->type == AGG_FILTER) return cnk_aggs_path_value(a, &(agg_path){0}, cnk_map_get(&r->buckets, 0), ret_value);
    if (x->type == AGG_PERCENTILES) return percentiles_of(&r->metric, &path->percent, 1, ret_value);
    *ret_value = x->type == AGG_CARDINALITY ? (double)cnk_sketch_distinct(&r->metric.sketch, &a->budget)
                                            : value_of(x, &r->metric, path->statistic, false);
    return 0;
}

/* ---- JSON ------------------------------------------------------------------------------------------------------------- */

void cnk_aggs_put_time(const agg *x, const char *name, int64_t ms, cnk_writer *to) {
    char room[DATE_TEXT_BYTES];
    cnk_json_text(to, name, cnk_date_format_write(x->format, x->documents || x->format.p ? x->zone : NULL, ms, room));
}

/* Adds NAME_as_string if the value is a time. With a format, a field's numbers are times, in the unit that their digits tell. */
static void put_as_string(const agg *x, const agg_metric *m, const char *name, double value, cnk_writer *to) {
    char key[CNK_DIGITS_MAX + 400], room[CNK_DIGITS_MAX];
    const bool millis = m->times || x->timestamps;
    if (m->count == 0 || !(x->format.p || (x->documents && millis)) || !(value > -4e18 && value < 4e18)) return;
    int64_t ms = (int64_t)value;
    if (!millis && value >= 1e8) (void)cnk_date_of_value(cnk_digits(ms, room), &ms);
    snprintf(key, sizeof key, "%s_as_string", name);
    cnk_aggs_put_time(x, key, ms, to);
}

static void put_statistic(const agg *x, const agg_metric *m, unsigned stat, cnk_writer *to) {
    if (stat == STAT_SUM)
        cnk_exact_put_sum(to, &m->sum);
    else if (m->count > 0 && (stat == STAT_MIN || stat == STAT_MAX))
        cnk_exact_put(to, stat == STAT_MIN ? m->min : m->max);
    else
        cnk_exact_put_real(to, value_of(x, m, stat, false));
}

static void put_spread(const agg *x, const agg_metric *m, cnk_writer *to) {
    static const char *const endings[] = {"", "_population", "_sampling"};
    for (unsigned stat = STAT_VARIANCE; stat < STATISTICS; stat++)
        for (size_t i = 0; i < 3; i++) {
            char name[48];
            snprintf(name, sizeof name, "%s%s", names[stat] + (stat >= STAT_UPPER ? strlen("std_") : 0), endings[i]);
            if (stat == STAT_UPPER && i == 0) cnk_json_object(to, "std_deviation_bounds");
            cnk_json_key(to, name);
            cnk_exact_put_real(to, value_of(x, m, stat, i == 2));
        }
    cnk_json_object_end(to);
}

static void put_stats(const agg *x, const agg_metric *m, cnk_writer *to) {
    for (unsigned stat = 0; stat <= (x->type == AGG_STATS ? STAT_SUM : STAT_SQUARES); stat++) {
        cnk_json_key(to, names[stat]);
        put_statistic(x, m, stat, to);
    }
    for (unsigned stat = STAT_MIN; stat <= STAT_SUM; stat++)
        put_as_string(x, m, names[stat], value_of(x, m, stat, false), to);
    if (x->type == AGG_EXTENDED_STATS) put_spread(x, m, to);
}

static void put_percent(double percent, cnk_writer *to) {
    cnk_exact_put_real(to, percent);
    if (percent == (int)percent) cnk_put(to, ".0");
}

static void put_percentiles(const agg *x, const agg_metric *m, cnk_writer *to) {
    double values[AGG_CASES_MAX] = {0};
    if (!to->error) to->error = percentiles_of(m, x->percents, x->percent_count, values);
    (x->keyed ? cnk_json_object : cnk_json_array)(to, "values");
    for (size_t i = 0; i < x->percent_count; i++) {
        char room[400] = ""; /* for any double in digits */
        if (x->keyed) {
            cnk_writer name;
            cnk_writer_fixed(&name, room, sizeof room - 1);
            put_percent(x->percents[i], &name);
            cnk_json_key_text(to, (cnk_text){room, name.len});
        } else {
            cnk_json_object(to, NULL);
            cnk_json_key(to, "key");
            put_percent(x->percents[i], to);
            cnk_json_key(to, "value");
        }
        cnk_exact_put_real(to, values[i]);
        put_as_string(x, m, x->keyed ? room : "value", values[i], to);
        if (!x->keyed) cnk_json_object_end(to);
    }
    (x->keyed ? cnk_json_object_end : cnk_json_array_end)(to);
}

void cnk_aggs_put_metric(const cnk_aggs *a, const agg *x, const agg_metric *m, cnk_writer *to) {
    cnk_json_object(to, NULL);
    if (x->type == AGG_STATS || x->type == AGG_EXTENDED_STATS) {
        put_stats(x, m, to);
    } else if (x->type == AGG_PERCENTILES) {
        put_percentiles(x, m, to);
    } else if (x->type == AGG_CARDINALITY) {
        cnk_json_uint(to, "value", (uint64_t)cnk_sketch_distinct(&m->sketch, &a->budget));
    } else {
        cnk_json_key(to, "value");
        put_statistic(x, m, only_statistic(x), to);
        if (x->type != AGG_VALUE_COUNT) put_as_string(x, m, "value", value_of(x, m, only_statistic(x), false), to);
    }
    cnk_json_object_end(to);
}
