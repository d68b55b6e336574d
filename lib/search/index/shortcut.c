#include "search/index/shortcut.h"

enum { NOT_KNOWN = -1 };

time_cover cnk_shortcut_times(const search_leaf *leaf, cnk_query_times times) {
    if (leaf->field.part != PART_TIMESTAMP || leaf->kind != LEAF_RANGE) return TIMES_SOME;
    if ((leaf->low.set && times.to_ms < leaf->low.ms) || (leaf->high.set && times.from_ms > leaf->high.ms))
        return TIMES_NONE;
    return cnk_search_time_is_in(leaf, times.from_ms) && cnk_search_time_is_in(leaf, times.to_ms) ? TIMES_ALL
                                                                                                  : TIMES_SOME;
}

time_cover cnk_shortcut_query_times(const finder *f, cnk_query_times times) {
    const cnk_query_times asked = f->question->terms->query->times;
    if (times.to_ms < asked.from_ms || times.from_ms > asked.to_ms) return TIMES_NONE;
    return times.from_ms >= asked.from_ms && times.to_ms <= asked.to_ms ? TIMES_ALL : TIMES_SOME;
}

/* ---- a run ---------------------------------------------------------------------------------------------------------- */

static bool word_may_match(const found_word *word, const split_run *run) {
    for (const found_list *list = word->lists; list; list = list->next) {
        if (list->postings.apart) return true;
        for (uint32_t i = 0; i < list->postings.count; i++)
            if (list->postings.numbers[i] - run->first < run->rows) return true;
    }
    return word->more.yes || word->more.may;
}

static bool leaf_may_match(const found_leaf *leaf, const split_run *run) {
    for (const found_option *option = leaf->options; option; option = option->next)
        if (word_may_match(&option->words[0], run)) return true;
    if (leaf->leaf->kind != LEAF_IDS)
        return !leaf->by_terms && cnk_shortcut_times(leaf->leaf, run->times) != TIMES_NONE;
    for (size_t i = 0; i < leaf->leaf->count; i++)
        if (leaf->leaf->ids[i].offset >= run->offsets.from && leaf->leaf->ids[i].offset < run->offsets.to) return true;
    return false;
}

bool cnk_shortcut_may_match(const finder *f, const found_node *n) {
    uint32_t may = 0;
    if (n->node->type != NODE_SOME) return n->node->type == NODE_NOT || leaf_may_match(n->leaf, &f->run);
    for (const found_node *c = n->first; c && may < n->node->least; c = c->next) may += cnk_shortcut_may_match(f, c);
    return may >= n->node->least;
}

static bool is_asked(const finder *f, cnk_offsets offsets) {
    return f->question->within.from <= offsets.from && f->question->within.to >= offsets.to;
}

bool cnk_shortcut_skips_run(const finder *f) {
    const bool whole = is_asked(f, f->run.offsets) && cnk_shortcut_query_times(f, f->run.times) != TIMES_SOME;
    return (f->run.unreadable == 0 || whole) && !cnk_finder_has_mark(f, MARK_UNKNOWN) &&
           !cnk_shortcut_may_match(f, f->root);
}

bool cnk_shortcut_collects(const finder *f) {
    const column_collector *to = f->taker && f->question->terms->rows ? f->taker->collector : NULL;
    cnk_text rank;
    int64_t last_ms;
    if (!to) return false;
    if (to->aggs || to->times || to->order || !to->last_hit || !to->last_hit(to->arg, &rank, &last_ms)) return true;

    return to->oldest_first ? f->run.times.from_ms <= last_ms : f->run.times.to_ms >= last_ms;
}

/* ---- the whole split ------------------------------------------------------------------------------------------------ */

bool cnk_shortcut_skips_split(const finder *f) {
    return f->end_run == 0 ||
           (!(f->split->marks >> MARK_UNKNOWN & 1) && cnk_shortcut_query_times(f, f->split->times) == TIMES_NONE);
}

static int64_t count_leaf(const finder *f, const found_leaf *leaf) {
    const found_option *option = leaf->options;
    const time_cover cover = cnk_shortcut_times(leaf->leaf, f->split->times);
    if (cover != TIMES_SOME) return cover == TIMES_ALL ? f->split->documents : 0;
    if (!option) return leaf->by_terms ? 0 : NOT_KNOWN;
    if (option->next || option->count > 1 || !option->sure || option->words[0].any_doubt ||
        option->words[0].total == 0 || f->split->marks >> MARK_PIECES & 1)
        return NOT_KNOWN;
    return option->words[0].total;
}

static int64_t count_node(const finder *f, const found_node *n) {
    const int64_t all = f->split->documents;
    uint32_t full = 0, partial = 0; /* children */
    int64_t last_partial = NOT_KNOWN;
    if (n->node->type == NODE_LEAF) return count_leaf(f, n->leaf);
    for (const found_node *c = n->first; c; c = c->next) {
        const int64_t count = count_node(f, c);
        if (n->node->type == NODE_NOT) return count == NOT_KNOWN ? NOT_KNOWN : all - count;
        full += count == all;
        if (count == all || count == 0) continue;
        partial++;
        last_partial = count;
    }
    if (n->node->stand_in && full + partial >= n->node->least) return NOT_KNOWN; /* judge.c notes it */
    if (full >= n->node->least) return all;
    return full + partial < n->node->least ? 0 : partial == 1 ? last_partial : NOT_KNOWN;
}

bool cnk_shortcut_count(const finder *f, uint64_t *ret) {
    const cnk_split *s = f->split;
    const bool whole = is_asked(f, s->place.offsets);
    if (s->marks >> MARK_UNKNOWN & 1) return false;
    if (s->unreadable > 0 && !(whole && cnk_shortcut_query_times(f, s->times) == TIMES_ALL)) return false;
    const int64_t count = count_node(f, f->root);
    if (count == NOT_KNOWN ||
        (count > 0 && !(whole && cnk_finder_takes(f, s->place.offsets) && !f->question->terms->rows)))
        return false;
    if (count > 0 && cnk_finder_replaced_before(f, s->place.offsets.to) >= s->place.offsets.from) return false;
    if (count > 0 && f->taker->skips_tombstones && s->marks >> MARK_TOMBSTONE & 1) return false;
    if (count > 0 && count <= CHECKED_ROWS_MAX && f->joined && !f->question->is_tiered) return false;
    if (count > 0) cnk_search_note(f->joined, DIFFERS_IN_WORDS);
    *ret = (uint64_t)count;
    return true;
}
