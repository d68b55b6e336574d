#include "search/index/column_tally.h"

#include "search/match/aggs_count.h"
#include "search/match/aggs_metric.h"
#include "search/match/aggs_step.h"

enum { SLOTS = CHUNK_TEXTS_MAX, METRICS_MAX = 4 };
#define SUMMAND_MAX (INT64_MAX / CHUNK_ROWS_MAX)

typedef struct tally_key { /* blocks that agree in this share a tally */
    agg_result *to;
    int64_t step; /* of the inner histogram */
    uint8_t form, places, metric_places[METRICS_MAX];
} tally_key;

typedef struct metric_slot {
    int64_t sum, min, max;
} metric_slot;

typedef struct value_tally {
    const agg *x;
    tally_key key;
    int64_t low, high; /* of the values; a value's slot is its remainder */
    uint32_t counts[SLOTS];
    metric_slot metrics[][SLOTS]; /* set where the count is not 0 */
} value_tally;

bool cnk_tally_steps(const run_counter *k, const agg *x, int64_t *ret_first, int64_t *ret_last) {
    const column_block *b = cnk_chunk_block(k->columns[x->field]);
    const value_cell least = cnk_block_least(b), greatest = cnk_block_greatest(b);
    const bool rise =
        x->type == AGG_DATES && !x->timestamps ? cnk_cell_times_rise(least, greatest) : b->form == FORM_NUMBER;
    return rise && cnk_aggs_step_of(x, least, NULL, ret_first) && cnk_aggs_step_of(x, greatest, NULL, ret_last);
}

/* Dashboards put a histogram between terms and their metrics. Most blocks lie in one of its buckets. */
static const agg *parent_of_metrics(const agg *x) {
    return x->children == 1 && cnk_aggs_has_steps(x->first) ? x->first : x;
}

/* NULL: a row has no value, or several. */
static const column_block *complete_block(const run_counter *k, const agg *x) {
    const column_block *b = cnk_chunk_block(k->columns[x->field]);
    return cnk_block_has_codes(b) && b->count == cnk_chunk_rows(k->reader) ? b : NULL;
}

static bool read_children(const run_counter *k, const agg *x, tally_key *key) {
    const agg *parent = parent_of_metrics(x);
    int64_t last;
    if (parent->children > METRICS_MAX) return false;
    if (parent != x &&
        (!complete_block(k, parent) || !cnk_tally_steps(k, parent, &key->step, &last) || key->step != last))
        return false;
    for (const agg *m = parent->first; m; m = m->next) {
        const column_block *b = m->needs && !(m->needs & NEEDS_EACH_VALUE) ? complete_block(k, m) : NULL;
        if (!b || b->form != FORM_NUMBER || b->min < -SUMMAND_MAX || b->max > SUMMAND_MAX) return false;
        key->metric_places[m->place] = b->places;
    }
    return true;
}

/* ---- out -------------------------------------------------------------------------------------------------------------- */

static int flush_value(const run_counter *k, const value_tally *t, int64_t value) {
    const agg *x = t->x, *parent = parent_of_metrics(x);
    const uint32_t slot = (uint32_t)value % SLOTS, count = t->counts[slot];
    const value_cell cell = {value, t->key.form, t->key.places};
    const cnk_text *texts = k->columns[x->field]->values.texts;
    agg_bucket *bucket;
    if (!cnk_aggs_has_buckets(x)) return cnk_aggs_measure(k->aggs, x, t->key.to, cell, texts, count);
    int rc = cnk_aggs_bucket_of(k->aggs, x, t->key.to, cell, texts, &bucket);
    if (!rc && bucket && parent != x) {
        bucket->count += count;
        rc = cnk_aggs_numbered(k->aggs, parent, bucket->results, t->key.step, &bucket);
    }
    if (rc || !bucket) return rc;
    bucket->count += count;
    for (const agg *m = parent->first; m; m = m->next) {
        const metric_slot *from = &t->metrics[m->place][slot];
        const unsigned places = t->key.metric_places[m->place];
        agg_metric *to = &bucket->results[m->place].metric;
        if (m->needs & NEEDS_MIN) cnk_aggs_offer_extreme(to, false, cnk_exact_of(from->min, places));
        if (m->needs & NEEDS_MAX) cnk_aggs_offer_extreme(to, true, cnk_exact_of(from->max, places));
        cnk_exact_add_digits(&to->sum, from->sum, places);
        to->count += count;
    }
    return 0;
}

static void finish_one(run_counter *k, uint32_t field) {
    value_tally *t = k->tallies[field];
    if (!t) return;
    for (int64_t i = 0; i <= t->high - t->low && !k->reader->error; i++)
        if (t->counts[(uint32_t)(t->low + i) % SLOTS]) cnk_chunk_ok(k->reader, flush_value(k, t, t->low + i));
    cnk_free(t);
    k->tallies[field] = NULL;
}

void cnk_tally_finish(run_counter *k) {
    for (uint32_t field = 0; field < k->aggs->request->field_count; field++) finish_one(k, field);
}

/* ---- in --------------------------------------------------------------------------------------------------------------- */

static bool widen(value_tally *t, const tally_key *key, const column_block *b) {
    const int64_t low = b->min < t->low ? b->min : t->low, high = b->max > t->high ? b->max : t->high;
    if (key->to != t->key.to || key->step != t->key.step || key->form != t->key.form || key->places != t->key.places ||
        memcmp(key->metric_places, t->key.metric_places, METRICS_MAX) != 0 || (uint64_t)high - (uint64_t)low >= SLOTS)
        return false;
    t->low = low;
    t->high = high;
    return true;
}

static value_tally *tally_for(run_counter *k, const agg *x, const tally_key *key, const column_block *b) {
    value_tally *t = k->tallies[x->field];
    if (t && widen(t, key, b)) return t;
    finish_one(k, x->field);
    t = k->tallies[x->field] = cnk_malloc(sizeof *t + parent_of_metrics(x)->children * sizeof t->metrics[0]);
    if (t) *t = (value_tally){.x = x, .key = *key, .low = b->min, .high = b->max};
    return t;
}

static void add_metric(const run_column *c, uint32_t word, uint64_t rows, const uint64_t *slots, metric_slot *to) {
    const uint64_t min = (uint64_t)cnk_chunk_block(c)->min;
    uint64_t codes[64];
    cnk_planes_unpack(c->codes, word, codes);
    for (; rows; rows &= rows - 1) {
        metric_slot *m = &to[slots[__builtin_ctzll(rows)]];
        const int64_t value = (int64_t)(min + codes[__builtin_ctzll(rows)]);
        m->sum = (int64_t)((uint64_t)m->sum + (uint64_t)value); /* forged codes may overflow */
        m->min = value < m->min ? value : m->min;
        m->max = value > m->max ? value : m->max;
    }
}

static void add_word(const run_counter *k, value_tally *t, uint32_t word, uint64_t rows) {
    const run_column *c = k->columns[t->x->field];
    const agg *parent = parent_of_metrics(t->x);
    const uint64_t min = (uint64_t)cnk_chunk_block(c)->min;
    uint64_t slots[64];
    cnk_planes_unpack(c->codes, word, slots);
    for (size_t i = 0; i < 64; i++) slots[i] = (slots[i] + min) % SLOTS;
    for (uint64_t left = rows; left; left &= left - 1) {
        const uint64_t slot = slots[__builtin_ctzll(left)];
        if (t->counts[slot]++ > 0) continue;
        for (uint32_t m = 0; m < parent->children; m++) t->metrics[m][slot] = (metric_slot){0, INT64_MAX, INT64_MIN};
    }
    for (const agg *m = parent->first; m; m = m->next)
        add_metric(k->columns[m->field], word, rows, slots, t->metrics[m->place]);
}

bool cnk_tally_add(run_counter *k, const agg *x, agg_result *to, const row_mask *rows) {
    const column_block *b = cnk_chunk_block(k->columns[x->field]);
    const bool spellings_differ = b->trim_width && (x->as_written || b->form != FORM_NUMBER || x->type == AGG_DATES);
    tally_key key = {.to = to, .form = b->form, .places = b->places};
    if (cnk_block_code_max(b) >= SLOTS || spellings_differ || !read_children(k, x, &key)) return false;
    value_tally *t = tally_for(k, x, &key, b);
    if (!t) cnk_chunk_ok(k->reader, CHRONIK_ENOMEM);
    (void)cnk_chunk_load(k->columns[x->field]);
    for (const agg *m = parent_of_metrics(x)->first; m; m = m->next) (void)cnk_chunk_load(k->columns[m->field]);
    for (uint32_t word = 0; t && word < PLANE_WORDS && !k->reader->error; word++)
        if (rows->words[word]) add_word(k, t, word, rows->words[word]);
    return true;
}
