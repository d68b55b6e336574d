/* Scores by BM25 (Robertson and Zaragoza, 2009), with the constants of Elasticsearch. README.md says what counts.
 *
 * The scan and the index go through the same arithmetic, which never falls when an input rises. So they give the same scores, and no record scores
 * above its block's bound, not even by a rounding. */
#include "search/match/score.h"

#include "platform/base/list.h"
#include "platform/base/mem.h"
#include "search/match/values.h"

#define K1 1.2
#define B 0.75
#define SCORE_MAX 1e30

typedef struct score_leaf {
    uint64_t records; /* of the sample, that meet it */
    double weight;    /* 0: it scores 1 wherever it is met */
    uint32_t times;   /* in the record at hand */
    uint32_t times_before_json;
} score_leaf;

struct cnk_scorer {
    const cnk_query *query;
    search_walk walk;
    uint64_t records, words;             /* of the sample */
    double norms[256];                   /* by length class */
    uint32_t length, length_before_json; /* of the record at hand, in words */
    float values[CNK_QUERY_LEAVES_MAX];
    score_leaf leaves[];
};

static bool is_weighted(const search_leaf *leaf) {
    const search_part part = leaf->field.part;
    if (part != PART_ANY && part != PART_KEY && part != PART_VALUE && part != PART_HEADER) return false;
    return leaf->kind == LEAF_WORDS || (leaf->kind == LEAF_EXACT && leaf->count == 1);
}

/* ---- one record ----------------------------------------------------------------------------------------------------- */

static void add_length(search_walk *w, search_part part, cnk_text path, cnk_text value, bool piece) {
    cnk_scorer *s = CNK_CONTAINER(w, cnk_scorer, walk);
    char term[CNK_NUMBER_TERM_MAX];
    (void)part;
    (void)path;
    if (!piece) s->length += cnk_number_term(value, term) ? 1 : (uint32_t)cnk_words_count(value);
}

static void on_value(search_walk *w, search_part part, cnk_text path, cnk_text value, bool piece) {
    cnk_scorer *s = CNK_CONTAINER(w, cnk_scorer, walk);
    if (piece) return;
    add_length(w, part, path, value, piece);
    for (uint32_t i = 0; i < s->query->scoring_count; i++) {
        const uint32_t n = s->query->scoring[i];
        if (cnk_search_is_met(w->m, n)) s->leaves[n].times += cnk_search_times(s->query->leaves[n], part, path, value);
    }
}

static void on_json(search_walk *w, bool begins) {
    cnk_scorer *s = CNK_CONTAINER(w, cnk_scorer, walk);
    if (begins) s->length_before_json = s->length;
    s->length = s->length_before_json;
    for (uint32_t i = 0; i < s->query->scoring_count; i++) {
        score_leaf *leaf = &s->leaves[s->query->scoring[i]];
        if (begins) leaf->times_before_json = leaf->times;
        leaf->times = leaf->times_before_json;
    }
}

static int measure(cnk_scorer *s, cnk_matcher *m, const cnk_record *r) {
    s->walk = (search_walk){.value = on_value, .json = on_json, .m = m};
    s->length = 0;
    for (uint32_t i = 0; i < s->query->scoring_count; i++) s->leaves[s->query->scoring[i]].times = 0;
    cnk_search_walk_key(&s->walk, r);
    cnk_search_walk_headers(&s->walk, r);
    cnk_search_walk_value(&s->walk, r);
    return s->walk.error;
}

/* ---- arithmetic ------------------------------------------------------------------------------------------------------- */

/* Of 1 or more. It saves the library a dependency on libm. */
static double logarithm(double x) {
    double sum = 0;
    while (x >= 2) {
        x /= 2;
        sum += 0.6931471805599453;
    }
    const double z = (x - 1) / (x + 1);
    double power = z;
    for (int n = 1; n < 30; n += 2) {
        sum += 2 * power / n;
        power *= z * z;
    }
    return sum;
}

static uint64_t length_of(unsigned length_class) {
    return length_class < 16 ? length_class : (uint64_t)(8 + length_class % 8) << (length_class / 8 - 1);
}

float cnk_scorer_value(const cnk_scorer *s, uint32_t leaf, uint32_t times, uint8_t length_class) {
    const double weight = s->leaves[leaf].weight;
    return weight == 0 ? 1 : (float)(weight * (K1 + 1) / (1 + s->norms[length_class] / times));
}

/* By the leaves' values. m: what the record has met; NULL: as if everything were. */
static float score_of(const float *values, const cnk_matcher *m, const search_node *node) {
    float sum = 0;
    if (node->type == NODE_NOT || node->boost == 0 || (m && !cnk_search_decide(m, node))) return 0;
    if (node->scoring == SCORING_CONSTANT || (node->type == NODE_SOME && node->count == 0)) return node->boost;
    if (node->type == NODE_LEAF) sum = values[node->leaf];
    for (const search_node *n = node->first; n; n = n->next) {
        const float score = score_of(values, m, n);
        sum = node->scoring == SCORING_SUM ? sum + score : score > sum ? score : sum;
    }
    const double boosted = (double)sum * (double)node->boost;
    return (float)(boosted < SCORE_MAX ? boosted : SCORE_MAX);
}

/* ---- its life --------------------------------------------------------------------------------------------------------- */

int cnk_scorer_new(const cnk_query *query, cnk_scorer **ret) {
    cnk_scorer *s = cnk_calloc(1, sizeof *s + query->leaf_count * sizeof s->leaves[0]);
    if (!s) return CHRONIK_ENOMEM;
    s->query = query;
    *ret = s;
    return 0;
}

int cnk_scorer_fork(const cnk_scorer *settled, cnk_scorer **ret) {
    cnk_scorer *s = cnk_memdup(settled, sizeof *s + settled->query->leaf_count * sizeof s->leaves[0]);
    if (!s) return CHRONIK_ENOMEM;
    *ret = s;
    return 0;
}

void cnk_scorer_free(cnk_scorer *s) { cnk_free(s); }

int cnk_scorer_learn(cnk_scorer *s, cnk_matcher *m, const cnk_search_place *place, const cnk_record *r) {
    s->walk = (search_walk){.value = add_length, .json = on_json, .m = m};
    s->length = 0;
    const int rc = cnk_search_match_and_walk(s->query, place, r, &s->walk);
    if (rc < 0) return rc;
    s->records++;
    s->words += s->length;
    for (uint32_t i = 0; i < s->query->leaf_count; i++)
        s->leaves[i].records += cnk_search_is_met(m, i) && is_weighted(s->query->leaves[i]);
    return 0;
}

void cnk_scorer_settle(cnk_scorer *s) {
    const double mean_length = s->words > 0 ? (double)s->words / (double)s->records : 1;
    for (unsigned i = 0; i < 256; i++) s->norms[i] = K1 * (1 - B + B * (double)length_of(i) / mean_length);
    for (uint32_t i = 0; i < s->query->scoring_count; i++) {
        const search_leaf *asked = s->query->leaves[s->query->scoring[i]];
        score_leaf *leaf = &s->leaves[s->query->scoring[i]];
        const double with = (double)leaf->records, without = (double)(s->records - leaf->records);
        if (is_weighted(asked)) leaf->weight = logarithm(1 + (without + 0.5) / (with + 0.5));
    }
}

int cnk_scorer_score(cnk_scorer *s, cnk_matcher *m, const cnk_record *r, float *ret) {
    const int rc = measure(s, m, r);
    if (rc) return rc;
    for (uint32_t i = 0; i < s->query->scoring_count; i++) {
        const uint32_t leaf = s->query->scoring[i], times = s->leaves[leaf].times;
        s->values[leaf] = cnk_scorer_value(s, leaf, times ? times : 1, (uint8_t)cnk_length_class(s->length));
    }
    *ret = cnk_scorer_total(s, m, s->values);
    return 0;
}

float cnk_scorer_total(const cnk_scorer *s, const cnk_matcher *met, const float *values) {
    return score_of(values, met, s->query->root);
}

/* ---- tallies ---------------------------------------------------------------------------------------------------------- */

size_t cnk_scorer_tally_count(const cnk_scorer *s) { return 2 + (size_t)s->query->leaf_count; }

uint64_t *cnk_scorer_tally_at(cnk_scorer *s, size_t i) {
    return i == 0 ? &s->records : i == 1 ? &s->words : &s->leaves[i - 2].records;
}

static void describe_texts(const cnk_text *texts, size_t count, cnk_writer *out) {
    cnk_write_le64(out, count);
    for (size_t i = 0; i < count; i++) {
        cnk_write_le64(out, texts[i].len);
        if (texts[i].len > 0) cnk_write_bytes(out, texts[i].p, texts[i].len);
    }
}

/* Of a weighted leaf, it has all that match.c reads. The other leaves count nothing, so a range up to "now" changes no tally. */
void cnk_scorer_describe(const cnk_scorer *s, cnk_writer *out) {
    cnk_write_le32(out, s->query->parts);
    cnk_write_le32(out, s->query->leaf_count);
    describe_texts(&s->query->key, s->query->key.p != NULL, out);
    for (uint32_t i = 0; i < s->query->leaf_count; i++) {
        const search_leaf *l = s->query->leaves[i];
        cnk_write_u8(out, is_weighted(l));
        if (!is_weighted(l)) continue;
        const uint8_t form[] = {(uint8_t)l->kind,        l->open,       l->fold, (uint8_t)l->field.part,
                                (uint8_t)l->field.reach, l->field.whole};
        cnk_write_bytes(out, form, sizeof form);
        describe_texts(&l->field.path, 1, out);
        describe_texts(l->texts, l->count, out);
        describe_texts(l->numbers, l->number_count, out);
    }
}
