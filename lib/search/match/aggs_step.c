#include "search/match/aggs_step.h"

#include "search/match/aggs_metric.h"

#define DAY_MS INT64_C(86400000)

static int64_t local_start(const agg *x, int64_t local) {
    int64_t year, month, day;
    if (!x->unit) return (local / x->step_ms - (local % x->step_ms < 0)) * x->step_ms;
    if (x->unit != 'q') return cnk_date_start(local, x->unit);
    cnk_date_of_days(cnk_date_start(local, 'd') / DAY_MS, &year, &month, &day);
    return cnk_date_days(year, month - (month - 1) % 3, 1) * DAY_MS;
}

/* A bucket begins when the local clock last showed its start, or jumped over it. An hour that is repeated is a bucket of its own; a day is not. */
static int64_t bucket_start(const agg *x, int64_t ms) {
    ms -= x->offset_ms;
    for (const zone_period *period = cnk_zone_period(x->zone, ms);; ms = period->from_ms - 1, period--) {
        const int64_t local = local_start(x, ms + period->offset_ms), start = local - period->offset_ms;
        if (period->from_ms == INT64_MIN) return start + x->offset_ms;
        const bool is_new = local >= period->from_ms + period[-1].offset_ms;
        if (start >= period->from_ms && (is_new || x->step_ms < DAY_MS)) return start + x->offset_ms;
        if (is_new) return period->from_ms + x->offset_ms;
    }
}

bool cnk_aggs_step_of_time(const agg *x, int64_t ms, int64_t *ret_step) {
    if (ms <= -AGG_TIME_MS_MAX || ms >= AGG_TIME_MS_MAX) return false;
    *ret_step = bucket_start(x, ms);
    return true;
}

bool cnk_aggs_time_of(const agg *x, value_cell cell, const cnk_text *texts, int64_t *ret_ms) {
    return cnk_cell_time(cell, texts, ret_ms) ||
           (x->documents && cell.form == FORM_TEXT && cnk_date_of_document(texts[cell.value], ret_ms));
}

bool cnk_aggs_step_of(const agg *x, value_cell cell, const cnk_text *texts, int64_t *ret_step) {
    exact_number number;
    int64_t ms = cell.value;
    if (x->type == AGG_DATES)
        return (x->timestamps ? ms >= 0 : cnk_aggs_time_of(x, cell, texts, &ms)) &&
               cnk_aggs_step_of_time(x, ms, ret_step);
    if (!cnk_cell_number(cell, texts, &number) && !cnk_aggs_document_number(x, cell, texts, &number)) return false;
    const double at = cnk_exact_real(number) / x->interval;
    if (at >= (double)AGG_STEP_MAX || at <= (double)-AGG_STEP_MAX) return false;
    *ret_step = (int64_t)at - ((double)(int64_t)at > at);
    return true;
}

/* Months, and buckets in which the clocks change, need a search. */
int64_t cnk_aggs_step_after(const agg *x, int64_t step) {
    if (x->type == AGG_HISTOGRAM) return step + 1;
    int64_t within = step, beyond = step + x->step_ms;
    while (bucket_start(x, beyond) <= step) beyond += beyond - step;
    if (bucket_start(x, beyond - 1) <= step) return beyond;
    while (beyond - within > 1) {
        const int64_t middle = within + (beyond - within) / 2;
        *(bucket_start(x, middle) <= step ? &within : &beyond) = middle;
    }
    return beyond;
}
