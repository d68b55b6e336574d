/* A leaf's value grows more slowly than its frequency. So the sum of the bounds of its lists is a bound of the leaf. */
#include "search/index/rank.h"

#include "search/index/judge.h"
#include "search/index/phrase.h"
#include "search/match/score.h"

enum { RARE_SHARE = 16, KEPT_TIMES = 8 };

static bool has_all_lists(const found_word *word) { return !word->more.yes && !word->more.may; }

/* A weight depends on the frequency only for words in key, headers and value. */
static bool counts(const found_leaf *leaf) { return leaf->by_terms && cnk_search_counts(leaf->leaf); }

static bool is_exact(const found_leaf *leaf) {
    for (const found_option *option = leaf->options; option && counts(leaf); option = option->next)
        if (!option->sure || !option->phrase || option->words[0].any_doubt) return false;
    return true;
}

ranker *cnk_rank_new(finder *f) {
    const cnk_query *query = f->question->terms->query;
    const size_t bounds_bytes = cnk_set_words(f->split->rows_max) * sizeof(float);
    ranker *r = cnk_finder_take(f, sizeof *r);
    if (!r) return NULL;
    r->f = f;
    r->failed_bound = cnk_scorer_total(f->question->scorer, NULL, r->failed);
    r->count = query->leaf_count;
    r->bounds = cnk_finder_take(f, bounds_bytes);
    r->list_bounds = cnk_finder_take(f, bounds_bytes);
    r->promising = cnk_finder_set(f);
    r->lengths.section = (cnk_split_piece){0, f->split->documents};
    for (uint32_t i = 0; i < query->leaf_count; i++) (void)cnk_finder_verdict(f, &r->leaves[i].verdict);
    for (uint32_t i = 0; i < query->scoring_count; i++) {
        const found_leaf *leaf = &f->leaves[query->scoring[i]];
        struct ranked_leaf *ranked = &r->leaves[query->scoring[i]];
        if (leaf->by_terms && !leaf->options) continue;
        ranked->bounds = cnk_finder_take(f, bounds_bytes);
        ranked->kept = cnk_finder_take(f, sizeof(float[KEPT_TIMES][256]));
        ranked->counts = counts(leaf);
        ranked->exact = is_exact(leaf);
    }
    return f->source.error ? NULL : r;
}

/* ---- bounds --------------------------------------------------------------------------------------------------------- */

static float greater(float a, float b) { return a > b ? a : b; }

/* Divisions are slow, and a few arguments recur. */
static float value_of(const ranker *r, uint32_t leaf, uint32_t times, uint8_t length) {
    const cnk_scorer *scorer = r->f->question->scorer;
    if (times > KEPT_TIMES) return cnk_scorer_value(scorer, leaf, times, length);
    float *kept = &r->leaves[leaf].kept[(times - 1) * 256 + length];
    if (*kept == 0) *kept = cnk_scorer_value(scorer, leaf, times, length);
    return *kept;
}

static float bound_of(const ranker *r, uint32_t leaf, block_impact impact) {
    const bool by_times = r->leaves[leaf].counts;
    float bound = 0;
    if (impact.times == UINT8_MAX) return value_of(r, leaf, by_times ? UINT32_MAX : 1, impact.shortest[0]);
    for (uint32_t i = 0; i < IMPACT_LEVELS; i++)
        bound =
            greater(bound, value_of(r, leaf, by_times && impact.times > i ? impact.times - i : 1, impact.shortest[i]));
    return bound;
}

/* Raises the bounds of the groups in `to`, unless that is NULL. Returns the bound of the run. */
static float bound_list(const ranker *r, uint32_t leaf, postings *p, float *to) {
    const uint32_t first = r->f->run.first, end = first + r->f->run.rows;
    float best = 0;
    for (bool more = cnk_postings_seek(p, end - 1); more && p->skip.to > first; more = cnk_postings_back(p, first)) {
        const float bound = bound_of(r, leaf, p->skip.impact);
        const uint32_t rows = !to ? 0 : (p->skip.to < end ? p->skip.to : end) - first;
        for (uint32_t group = p->skip.from > first ? (p->skip.from - first) / 64 : 0; group * 64 < rows; group++)
            to[group] = greater(to[group], bound);
        best = greater(best, bound);
    }
    return best;
}

/* Likewise, but it sets the bounds. */
static float bound_leaf(const ranker *r, uint32_t number, float *to) {
    const found_leaf *leaf = &r->f->leaves[number];
    const size_t groups = to ? r->f->words : 0;
    bool known = leaf->by_terms, adds = false;
    float best = 0;
    if (to) memset(to, 0, groups * sizeof *to);
    for (const found_option *option = leaf->options; option; option = option->next) {
        known &= has_all_lists(option->words);
        for (found_list *list = option->words[0].lists; known && list; list = list->next, adds = counts(leaf)) {
            if (adds) memset(r->list_bounds, 0, groups * sizeof *to);
            const float bound = bound_list(r, number, &list->postings, adds && to ? r->list_bounds : to);
            for (size_t i = 0; adds && i < groups; i++) to[i] += r->list_bounds[i];
            best = adds ? best + bound : greater(best, bound);
        }
    }
    if (!known) best = bound_of(r, number, (block_impact){.times = UINT8_MAX});
    for (size_t i = 0; !known && i < groups; i++) to[i] = best;
    return best;
}

/* A bound for r->values. Most rows are no better in any leaf than the best that has failed, which saves the walk through the tree. */
static float bound_of_values(ranker *r, cnk_bar bar) {
    bool better = cnk_bar_passes(bar, r->failed_bound);
    for (uint32_t i = 0; i < r->count; i++) better |= r->values[i] > r->failed[i];
    if (!better) return r->failed_bound;
    const float bound = cnk_scorer_total(r->f->question->scorer, NULL, r->values);
    if (cnk_bar_passes(bar, bound) || (bound < r->failed_bound && !cnk_bar_passes(bar, r->failed_bound))) return bound;
    memcpy(r->failed, r->values, r->count * sizeof r->values[0]);
    return r->failed_bound = bound;
}

/* Drops the groups that cannot pass the bar. judged: a leaf counts only in the groups where its verdict has rows. */
static bool drop_groups(ranker *r, cnk_bar bar, bool judged) {
    bool any = false, changed = true;
    float bound = 0;
    for (size_t group = 0; group < r->f->words; group++) {
        if (!r->promising[group]) continue;
        for (uint32_t i = 0; i < r->count; i++) {
            const struct ranked_leaf *leaf = &r->leaves[i];
            const float value = leaf->bounds && (!judged || leaf->verdict.may[group]) ? leaf->bounds[group] : 0;
            changed |= value != r->values[i];
            r->values[i] = value;
        }
        if (changed) bound = bound_of_values(r, bar);
        changed = false;
        r->bounds[group] = bound;
        if (!cnk_bar_passes(bar, bound)) r->promising[group] = 0;
        any |= r->promising[group] != 0;
    }
    return any;
}

/* If the others cannot reach the bar without a leaf, only its rows are promising. It takes the rarest such leaf. */
static void keep_essential(ranker *r, cnk_bar bar) {
    finder *f = r->f;
    const found_leaf *rarest = NULL;
    uint32_t scoring = 0;
    for (uint32_t i = 0; i < r->count; i++) {
        const float value = r->values[i];
        scoring += value > 0;
        if (value == 0 || (rarest && rarest->cost <= f->leaves[i].cost)) continue;
        r->values[i] = 0;
        if (!cnk_bar_passes(bar, cnk_scorer_total(f->question->scorer, NULL, r->values))) rarest = &f->leaves[i];
        r->values[i] = value;
    }
    if (scoring < 2 || !rarest || rarest->cost > f->split->documents / RARE_SHARE) return;
    cnk_judge_leaf(f, rarest, r->promising, r->leaves[0].verdict);
    cnk_set_copy(r->promising, r->leaves[0].verdict.may, f->words);
}

bool cnk_rank_bound(ranker *r, cnk_bar bar, const uint64_t *asked) {
    const finder *f = r->f;
    r->bar_score = bar.score;
    for (uint32_t i = 0; i < r->count; i++) r->values[i] = r->leaves[i].bounds ? bound_leaf(r, i, NULL) : 0;
    if (!cnk_bar_passes(bar, cnk_scorer_total(f->question->scorer, NULL, r->values))) {
        cnk_set_clear(r->promising, f->words);
        return false;
    }
    cnk_set_copy(r->promising, asked, f->words);
    keep_essential(r, bar);
    for (uint32_t i = 0; i < r->count; i++)
        if (r->leaves[i].bounds) (void)bound_leaf(r, i, r->leaves[i].bounds);
    return drop_groups(r, bar, false);
}

/* ---- rows ----------------------------------------------------------------------------------------------------------- */

/* The rows of a group whose scores the index cannot tell exactly. */
static uint64_t doubts_of(const ranker *r, size_t group) {
    uint64_t doubts = cnk_finder_has_mark(r->f, MARK_PIECES) ? r->f->pieces[group] : 0;
    for (const struct ranked_leaf *leaf = r->leaves; leaf < r->leaves + r->count; leaf++)
        doubts |= leaf->verdict.may[group] & (leaf->bounds && !leaf->exact ? UINT64_MAX : ~leaf->verdict.yes[group]);
    return doubts;
}

void cnk_rank_prepare(ranker *r, cnk_bar bar, row_verdict verdict) {
    finder *f = r->f;
    if (!cnk_set_and(r->promising, r->promising, verdict.may, f->words)) return;
    for (uint32_t i = 0; i < r->count; i++) cnk_judge_leaf(f, &f->leaves[i], r->promising, r->leaves[i].verdict);
    (void)drop_groups(r, bar, true);
    for (size_t group = 0; group < f->words; group++)
        if (r->promising[group]) verdict.yes[group] &= ~(r->promising[group] & doubts_of(r, group));
}

static uint32_t times_of(finder *f, const found_leaf *leaf, uint32_t row) {
    uint32_t times = 0;
    for (const found_option *option = leaf->options; option && counts(leaf); option = option->next) {
        if (!option->phrase) return UINT32_MAX;
        times += cnk_phrase_times(f, option, row);
    }
    return times > 0 ? times : 1;
}

float cnk_rank_row(ranker *r, cnk_bar bar, uint32_t row) {
    finder *f = r->f;
    const uint8_t *length =
        cnk_set_has(r->promising, row) ? cnk_window_view(&f->source, &r->lengths, f->run.first + row, 1) : NULL;
    if (!length) return r->bar_score;
    cnk_set_clear(r->met.met, RANKED_LEAVES_MAX / 64);
    for (uint32_t i = 0; i < r->count; i++) {
        r->values[i] = 0;
        if (!cnk_set_has(r->leaves[i].verdict.may, row)) continue;
        cnk_set_add(r->met.met, i);
        if (r->leaves[i].bounds) r->values[i] = value_of(r, i, times_of(f, &f->leaves[i], row), *length);
    }
    const float bound = bound_of_values(r, bar);
    if (!cnk_bar_passes(bar, bound) || doubts_of(r, row / 64) >> row % 64 & 1) return bound;
    return cnk_scorer_total(f->question->scorer, &r->met, r->values);
}
