/* Computes and writes metrics, the aggregations that yield numbers. One thread at a time. */
#ifndef CNK_SEARCH_AGGS_METRIC_H
#define CNK_SEARCH_AGGS_METRIC_H

#include "search/match/aggs.h"
#include "search/match/date_format.h"

/* Adds a value that occurs so many times to a metric. Returns 0, ENOMEM or ETOOLARGE. */
int cnk_aggs_measure(cnk_aggs *a, const agg *x, agg_result *to, value_cell cell, const cnk_text *texts, uint32_t times);

/* Returns whether the value would be the new maximum, or without `greatest` the new minimum. Call it before the value
 * is counted. */
static inline bool cnk_aggs_is_extreme(const agg_metric *m, bool greatest, exact_number value) {
    return m->count == 0 || (greatest ? cnk_exact_less(m->max, value) : cnk_exact_less(value, m->min));
}
/* Stores the value if it is the new maximum or minimum. Call it before the value is counted. */
static inline void cnk_aggs_offer_extreme(agg_metric *m, bool greatest, exact_number value) {
    if (cnk_aggs_is_extreme(m, greatest, value)) *(greatest ? &m->max : &m->min) = value;
}

/* Reads a boolean or a time as a number. Below /_documents, true and false are the numbers 1 and 0, and a time is its
 * milliseconds. False: the cell is neither. */
bool cnk_aggs_document_number(const agg *x, value_cell cell, const cnk_text *texts, exact_number *ret);

/* Returns whether the text is a number that terms would spell otherwise, as 1.10 and 1e3 are. Terms and cardinality count such a number by
 * its value, but such a string by its text. */
bool cnk_aggs_is_respelled(cnk_text text);

/* Gives the number by which terms and cardinality know a value. False: they know it by its text. */
static inline bool cnk_aggs_term_number(const agg *x, value_cell cell, const cnk_text *texts, exact_number *ret) {
    const bool is_quoted = cell.form == FORM_TEXT && cell.places == AGG_QUOTED;
    if (x->as_written || is_quoted || !cnk_cell_number(cell, texts, ret)) return false;
    *ret = cnk_exact_shortest(*ret);
    return ret->places != EXACT_REAL;
}

/* Returns the text by which terms and cardinality know a value. Below /_documents, all spellings of a time or an
 * address share one. */
cnk_text cnk_aggs_term_text(const agg *x, value_cell cell, const cnk_text *texts, char room[DATE_TEXT_BYTES]);
/* Writes the member `name` with a time in the aggregation's format. */
void cnk_aggs_put_time(const agg *x, const char *name, int64_t ms, cnk_writer *to);

/* Completes a path whose target is set. `member` may be empty. False: the target has no such number. */
bool cnk_aggs_path_member(agg_path *path, cnk_text member);
/* Gives the number that a path names in a bucket, or NAN if there is none. `bucket` may be NULL, and the target is no
 * pipeline. Returns 0 or ENOMEM. */
int cnk_aggs_path_value(const cnk_aggs *a, const agg_path *path, const agg_bucket *bucket, double *ret_value);

/* Writes a metric's result as a JSON object. */
void cnk_aggs_put_metric(const cnk_aggs *a, const agg *x, const agg_metric *m, cnk_writer *to);

#endif
