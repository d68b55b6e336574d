/* Partial results as bytes, which tasks and nodes add to the same aggregations. Numbers are varints.
 *
 *     all      u8: the sketches are crowded · each aggregation
 *     metric   count · u8: it has times, for documents or with a format · min · max · sum · the squares or the sketch, if it has them
 *     buckets  dropped · error · their number · each: a term's text, or a number · count · each aggregation in it */
#include "search/match/aggs_metric.h"
#include "search/match/aggs_step.h"
#include "search/match/aggs_terms.h"

enum { STRIDE = 40503 }; /* buckets in the order of their hashes would form clusters in the taker's growing table */

static void write_metric(const agg *x, const agg_metric *m, cnk_writer *to) {
    cnk_write_uvarint(to, m->count);
    if (x->documents || x->format.p) cnk_write_u8(to, m->times);
    cnk_exact_write(to, m->min);
    cnk_exact_write(to, m->max);
    cnk_exact_write_sum(to, &m->sum);
    if (x->type == AGG_EXTENDED_STATS) cnk_exact_write_sum(to, &m->squares);
    if (x->type == AGG_CARDINALITY || x->type == AGG_PERCENTILES) cnk_sketch_write(&m->sketch, to);
}

static void write_all(const agg *first, const agg_result *results, cnk_writer *to) {
    for (const agg *x = first; x; x = x->next, results++) {
        if (!cnk_aggs_has_buckets(x)) {
            write_metric(x, &results->metric, to);
            continue;
        }
        cnk_write_uvarint(to, results->dropped);
        cnk_write_uvarint(to, results->error);
        cnk_write_uvarint(to, results->buckets.count);
        for (size_t i = 0; i < results->buckets.capacity; i++) {
            const agg_bucket *b = results->buckets.slots[i * STRIDE % results->buckets.capacity].value;
            if (!b) continue;
            if (x->type == AGG_TERMS)
                cnk_write_text(to, b->text);
            else
                cnk_write_varint(to, b->number.digits);
            cnk_write_uvarint(to, b->count);
            write_all(x->first, b->results, to);
        }
    }
}

void cnk_aggs_write(const cnk_aggs *a, cnk_writer *to) {
    cnk_write_u8(to, a->budget.distinct > SKETCH_CROWD);
    write_all(a->request->first, a->results, to);
}

static int take_metric(cnk_aggs *a, const agg *x, agg_metric *m, cnk_reader *from) {
    const uint64_t count = cnk_read_uvarint(from);
    if (x->documents || x->format.p) m->times |= cnk_read_u8(from) != 0;
    const exact_number min = cnk_exact_read(from), max = cnk_exact_read(from);
    if (count > 0) cnk_aggs_offer_extreme(m, false, min);
    if (count > 0) cnk_aggs_offer_extreme(m, true, max);
    m->count += count;
    const int rc = cnk_exact_take_sum(&m->sum, from);
    if (!rc && x->type == AGG_EXTENDED_STATS) return cnk_exact_take_sum(&m->squares, from);
    if (!rc && x->type == AGG_CARDINALITY) return cnk_sketch_take_hashes(&m->sketch, &a->budget, from);
    if (!rc && x->type == AGG_PERCENTILES) return cnk_sketch_take_values(&m->sketch, &a->budget, from);
    return rc;
}

static int take_key(cnk_aggs *a, const agg *x, agg_result *in, cnk_reader *from, agg_bucket **ret) {
    if (x->type == AGG_TERMS) {
        const cnk_text term = cnk_read_text(from);
        return from->error || !term.p || term.len > AGG_TEXT_MAX ? CHRONIK_EPROTO : cnk_aggs_named(a, x, in, term, ret);
    }
    const int64_t number = cnk_read_varint(from), most = x->type == AGG_DATES ? 3 * AGG_TIME_MS_MAX : AGG_STEP_MAX;
    return from->error || number > most || number < -most ? CHRONIK_EPROTO : cnk_aggs_numbered(a, x, in, number, ret);
}

static int take_all(cnk_aggs *a, const agg *first, agg_result *results, cnk_reader *from) {
    int rc = 0;
    for (const agg *x = first; x && !rc; x = x->next, results++) {
        if (!cnk_aggs_has_buckets(x)) {
            rc = take_metric(a, x, &results->metric, from);
            continue;
        }
        results->dropped += cnk_read_uvarint(from);
        results->error += cnk_read_uvarint(from);
        for (uint64_t left = cnk_read_uvarint(from); left > 0 && !rc; left--) {
            agg_bucket *b;
            rc = take_key(a, x, results, from, &b);
            if (rc) break;
            b->count += cnk_read_uvarint(from);
            rc = take_all(a, x->first, b->results, from);
        }
    }
    return rc;
}

int cnk_aggs_take(cnk_aggs *a, cnk_reader *from) {
    if (cnk_read_u8(from)) a->budget.distinct += SKETCH_CROWD + 1;
    const int rc = take_all(a, a->request->first, a->results, from);
    return rc ? rc : from->error ? CHRONIK_EPROTO : cnk_aggs_prune(a);
}

int cnk_aggs_join(cnk_aggs *into, const cnk_aggs *part) {
    cnk_writer w;
    cnk_writer_growing(&w, 0);
    cnk_aggs_write(part, &w);
    cnk_reader r = cnk_reader_of(w.data, w.len);
    const int rc = w.error ? w.error : cnk_aggs_take(into, &r);
    cnk_writer_free(&w);
    into->skipped_fields |= part->skipped_fields;
    return rc;
}
