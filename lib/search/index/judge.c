/* Each condition is asked only about the rows that are still open, so the rarest word decides which blocks of the others are unpacked. */
#include "search/index/judge.h"

#include "search/index/phrase.h"
#include "search/index/shortcut.h"

/* NULL: no row. */
static void set_verdict(const finder *f, row_verdict to, const uint64_t *rows) {
    if (rows)
        cnk_set_copy(to.yes, rows, f->words);
    else
        cnk_set_clear(to.yes, f->words);
    cnk_set_copy(to.may, to.yes, f->words);
}

/* ---- terms: these add rows, also some that are not asked -------------------------------------------------------------- */

static void mark_joined(const finder *f, const uint64_t *documents, uint64_t *to) {
    const uint32_t first = f->run.first - f->first_document;
    for (size_t i = 0, at = first / 64; documents && i < f->words; i++, at++)
        to[i] |= documents[at] >> first % 64 | documents[at + 1] << 1 << (63 - first % 64);
}

static void mark_word(const finder *f, const found_word *word, const uint64_t *asked, uint64_t *sure,
                      uint64_t *doubtful) {
    for (found_list *list = word->lists; list; list = list->next)
        cnk_postings_mark(&list->postings, f->run.first, f->run.rows, asked, list->sure ? sure : doubtful);
    mark_joined(f, word->more.yes, sure);
    mark_joined(f, word->more.may, doubtful);
}

static void mark_words(finder *f, const found_option *option, const uint64_t *asked, uint64_t *to) {
    uint64_t *left = f->scratch[0], *with_word = f->scratch[1];
    for (uint32_t i = 0; i < option->count; i++, asked = left) {
        cnk_set_clear(with_word, f->words);
        mark_word(f, &option->words[i], asked, with_word, with_word);
        if (!cnk_set_and(left, asked, with_word, f->words)) return;
        if (option->phrase && i > 0 && cnk_set_count(left, f->words) <= f->words)
            break; /* positions rule out so few rows faster */
    }
    if (option->phrase) cnk_phrase_filter(f, option, left);
    cnk_set_or(to, left, f->words);
}

static void mark_ids(finder *f, const search_leaf *leaf, uint64_t *to) {
    for (size_t i = 0; i < leaf->count; i++) {
        const search_id id = leaf->ids[i];
        const uint32_t row = cnk_finder_rows_before(f, id.offset);
        if (id.partition == f->split->place.partition && row < f->run.rows && cnk_finder_offset(f, row) == id.offset)
            cnk_set_add(to, row);
    }
}

/* ---- conditions ----------------------------------------------------------------------------------------------------- */

static void settle_by_columns(finder *f, const found_leaf *leaf, row_verdict to) {
    uint64_t *doubtful = f->scratch[0], *yes = f->scratch[1];
    if (!cnk_set_minus(doubtful, to.may, to.yes, f->words) || !cnk_finder_columns(f)) return;
    yes[f->words - 1] = to.may[f->words - 1] = 0; /* the columns may use one word less */
    cnk_source_note(&f->source, cnk_columns_filter(f->columns, leaf->leaf, doubtful, yes, to.may));
    cnk_set_or(to.yes, yes, f->words);
    cnk_set_or(to.may, to.yes, f->words);
}

void cnk_judge_leaf(finder *f, const found_leaf *leaf, const uint64_t *asked, row_verdict to) {
    const time_cover cover = cnk_shortcut_times(leaf->leaf, f->run.times);
    set_verdict(f, to, cover == TIMES_ALL ? asked : NULL);
    if (cover != TIMES_SOME || (leaf->by_terms && !leaf->options)) return;
    for (const found_option *option = leaf->options; option; option = option->next) {
        if (option->count == 1)
            mark_word(f, option->words, asked, option->sure ? to.yes : to.may, to.may);
        else
            mark_words(f, option, asked, option->sure ? to.yes : to.may);
    }
    if (leaf->leaf->kind == LEAF_IDS) mark_ids(f, leaf->leaf, to.yes);
    cnk_set_or(to.may, leaf->by_terms || leaf->leaf->kind == LEAF_IDS ? to.yes : asked, f->words);
    cnk_set_and(to.may, to.may, asked, f->words);
    cnk_set_and(to.yes, to.yes, asked, f->words);
    if (leaf->by_terms && cnk_finder_has_mark(f, MARK_PIECES)) cnk_set_minus(to.yes, to.yes, f->pieces, f->words);
    if (leaf->by_columns) settle_by_columns(f, leaf, to);
}

/* ---- the tree ------------------------------------------------------------------------------------------------------- */

static void judge_not(finder *f, found_node *n, const uint64_t *asked, row_verdict to) {
    cnk_judge_node(f, n->first, asked, (row_verdict){to.may, to.yes});
    cnk_set_minus(to.yes, asked, to.yes, f->words);
    cnk_set_minus(to.may, asked, to.may, f->words);
}

static void judge_all(finder *f, found_node *n, const uint64_t *asked, row_verdict to) {
    cnk_judge_node(f, n->first, asked, to);
    for (found_node *c = n->first->next; c && cnk_set_before(to.may, &(uint32_t){f->run.rows}); c = c->next) {
        cnk_judge_node(f, c, to.may, n->child);
        cnk_set_and(to.yes, to.yes, n->child.yes, f->words);
        cnk_set_copy(to.may, n->child.may, f->words);
    }
}

/* One child at least may match. */
static void judge_one(finder *f, found_node *n, const uint64_t *asked, row_verdict to) {
    bool first = true;
    for (found_node *c = n->first; c; c = c->next) {
        if (!cnk_shortcut_may_match(f, c)) continue;
        cnk_judge_node(f, c, asked, first ? to : n->child);
        if (!first) cnk_set_or(to.yes, n->child.yes, f->words);
        if (!first) cnk_set_or(to.may, n->child.may, f->words);
        first = false;
    }
}

/* at_least[i] has the rows that meet i of the children so far. */
static void judge_some(finder *f, found_node *n, const uint64_t *asked, row_verdict to) {
    const uint32_t least = n->node->least;
    if (!n->at_least) n->at_least = cnk_finder_take(f, (least + 1) * sizeof *n->at_least);
    row_verdict *at_least = n->at_least;
    if (!at_least) return;
    at_least[least] = to;
    for (uint32_t i = 0; i <= least; i++) {
        if (!at_least[i].may && !cnk_finder_verdict(f, &at_least[i])) return;
        set_verdict(f, at_least[i], i == 0 ? asked : NULL);
    }
    for (found_node *c = n->first; c; c = c->next) {
        cnk_judge_node(f, c, asked, n->child);
        for (uint32_t i = least; i > 0; i--)
            for (size_t w = 0; w < f->words; w++) {
                at_least[i].yes[w] |= at_least[i - 1].yes[w] & n->child.yes[w];
                at_least[i].may[w] |= at_least[i - 1].may[w] & n->child.may[w];
            }
    }
}

void cnk_judge_node(finder *f, found_node *n, const uint64_t *asked, row_verdict to) {
    const search_node *node = n->node;
    if (f->source.error || !cnk_shortcut_may_match(f, n))
        set_verdict(f, to, NULL);
    else if (node->type == NODE_LEAF)
        cnk_judge_leaf(f, n->leaf, asked, to);
    else if (node->type == NODE_NOT)
        judge_not(f, n, asked, to);
    else if (node->least == 0)
        set_verdict(f, to, asked);
    else if (node->count == 1 || n->child.may || cnk_finder_verdict(f, &n->child))
        (node->least == node->count ? judge_all : node->least == 1 ? judge_one : judge_some)(f, n, asked, to);

    if (node->stand_in && !f->source.error && cnk_set_before(to.yes, &(uint32_t){f->run.rows}))
        cnk_search_note(node->stand_in, DIFFERS_IN_NAMES_OF_FIELDS);
}

int cnk_judge_filter(void *arg, const cnk_query *filter, const uint64_t *asked, uint64_t *yes, uint64_t *may) {
    finder *f = arg;
    found_node *n = f->filters;
    while (n->node != filter->root) n = n->next;
    if (!f->filtered.may && !cnk_finder_verdict(f, &f->filtered)) return f->source.error;
    cnk_judge_node(f, n, asked, f->filtered);
    cnk_set_copy(yes, f->filtered.yes, (f->run.rows + 63) / 64);
    cnk_set_copy(may, f->filtered.may, (f->run.rows + 63) / 64);
    return f->source.error;
}
