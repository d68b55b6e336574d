#include "search/index/lookup.h"

#include "search/match/dotted.h"

enum {
    WORD_LISTS_MAX = 64, /* that are read run by run. Further lists of a word are joined at once */
    FEW_DOCUMENTS = 4    /* so many records are read faster than a column */
};

/* ---- fields --------------------------------------------------------------------------------------------------------- */

static bool is_on_one_field(const search_leaf *leaf) {
    return leaf->kind != LEAF_NAME && leaf->kind != LEAF_EXISTS && leaf->field.reach == REACH_PATH &&
           leaf->field.part != PART_ANY && leaf->field.path.len > 0;
}

typedef enum field_fit { FIT_NO, FIT_MAY, FIT_YES } field_fit;

/* Does the condition look at the field? */
static field_fit fit_of(const cnk_split *s, const search_leaf *leaf, uint32_t id) {
    split_field field;
    if (leaf->field.part == PART_ANY && leaf->kind != LEAF_NAME) return FIT_YES;
    if (cnk_split_field_find(s, id, &field))
        return cnk_search_looks_at(leaf, field.part, field.path) ? FIT_YES : FIT_NO;
    return is_on_one_field(leaf) && id != cnk_field_id(leaf->field.part, leaf->field.path) ? FIT_NO : FIT_MAY;
}

bool cnk_lookup_has_field(const cnk_split *s, const search_leaf *leaf) {
    bool has = s->has_unnamed || !cnk_part_has_terms(leaf->field.part) || leaf->kind == LEAF_IDS ||
               leaf->kind == LEAF_CONTAINS;
    for (uint32_t i = 0; i < s->fields.count && !has; i++) {
        const split_field field = cnk_split_field(s, i);
        has = cnk_search_looks_at(leaf, field.part, field.path);
    }
    return has;
}

static bool is_in_value(const cnk_split *s, uint32_t id) {
    split_field field;
    return cnk_split_field_find(s, id, &field) && field.part == PART_VALUE;
}

/* ---- words ---------------------------------------------------------------------------------------------------------- */

/* Opens the list of the dictionary's entry as the spare one. NULL: an error. */
static found_list *open_spare(finder *f) {
    if (!f->spare) {
        f->spare = cnk_finder_take(f, sizeof *f->spare);
        if (!f->spare) return NULL;
        f->spare->postings.source = &f->source;
        f->spare->opened_before = f->opened;
        f->opened = f->spare;
    }
    f->spare->field = f->dictionary.entry.term.field;
    return cnk_postings_open(&f->spare->postings, &f->dictionary.entry, AHEAD_BACKWARD) ? f->spare : NULL;
}

static void add_spare(finder *f, found_word *to, bool sure) {
    found_list *list = f->spare;
    const uint32_t documents = f->end_document - f->first_document;
    to->documents += list->postings.documents;
    to->any_sure |= sure;
    to->any_doubt |= !sure;
    if (to->list_count++ < WORD_LISTS_MAX) {
        list->sure = sure;
        list->next = to->lists;
        to->lists = list;
        f->spare = NULL;
        return;
    }
    uint64_t **more = sure ? &to->more.yes : &to->more.may;
    if (!*more) *more = cnk_finder_take(f, (cnk_set_words(documents) + 4) * 8);
    if (f->skips_list)
        f->skips_list(f, &list->postings);
    else if (*more)
        cnk_postings_mark(&list->postings, f->first_document, documents, NULL, *more);
}

static void look_up_range(finder *f, const search_leaf *leaf, const word_range *range, found_word *to) {
    const index_term *term = &f->dictionary.entry.term;
    bool is_whole_word = cnk_words_compare(&range->low, &range->high) == 0; /* with all of its fields */
    uint32_t field = FIELD_NONE;
    field_fit fit = FIT_NO;
    for (bool more = cnk_dictionary_seek(&f->dictionary, &range->low, &range->high);
         more && cnk_words_compare(&term->word, &range->high) <= 0; more = cnk_dictionary_next(&f->dictionary)) {
        f->entries++;
        if (term->field == FIELD_TOTAL) {
            if (is_whole_word && open_spare(f)) to->total = f->spare->postings.documents;
            continue;
        }
        if (term->field != field) fit = fit_of(f->split, leaf, term->field);
        field = term->field;
        is_whole_word &= fit != FIT_NO;
        if (fit != FIT_NO && open_spare(f)) add_spare(f, to, fit == FIT_YES && !range->hashed);
    }
}

postings *cnk_lookup_mark(finder *f, index_mark mark) {
    const index_term term = {cnk_mark_word(mark), FIELD_NONE};
    if (!f->marked[mark] && cnk_dictionary_seek(&f->dictionary, &term.word, &term.word) &&
        cnk_term_compare(&f->dictionary.entry.term, &term) == 0) {
        f->marked[mark] = open_spare(f);
        f->spare = NULL;
    }
    if (!f->marked[mark]) cnk_source_corrupt(&f->source);
    return f->marked[mark] ? &f->marked[mark]->postings : NULL;
}

/* ---- options -------------------------------------------------------------------------------------------------------- */

static bool may_have_field(const found_word *word, uint32_t field) {
    for (const found_list *list = word->lists; list; list = list->next)
        if (list->field == field) return true;
    return word->list_count > WORD_LISTS_MAX;
}

/* Drops the lists of the fields that the other word lacks. */
static void keep_fields_of(found_word *word, const found_word *other) {
    for (found_list **at = &word->lists; *at;) {
        if (may_have_field(other, (*at)->field)) {
            at = &(*at)->next;
            continue;
        }
        word->documents -= (*at)->postings.documents;
        *at = (*at)->next;
    }
}

static void settle_words(found_option *option) {
    for (uint32_t i = 1; i < option->count; i++) keep_fields_of(&option->words[i], &option->words[0]);
    for (uint32_t i = 0; i < option->count; i++) {
        const found_word word = option->words[i];
        uint32_t at = i;
        for (; at > 0 && option->words[at - 1].documents > word.documents; at--)
            option->words[at] = option->words[at - 1];
        option->words[at] = word;
        option->phrase &= word.list_count <= WORD_LISTS_MAX;
        option->sure &= option->count == 1 ? word.any_sure : option->phrase && !word.any_doubt;
    }
}

/* NULL: no record has it. */
static found_option *look_up_option(finder *f, const search_leaf *leaf, const terms_option *plan) {
    found_option *option = cnk_finder_take(f, sizeof *option + plan->count * sizeof option->words[0]);
    if (!option) return NULL;
    option->phrase = plan->phrase || plan->count == 1;
    option->sure = plan->sure;
    for (const terms_word *asked = plan->words; asked; asked = asked->next) {
        found_word *word = &option->words[option->count++];
        word->position = asked->position;
        for (uint32_t i = 0; i < asked->range_count; i++) look_up_range(f, leaf, &asked->ranges[i], word);
        if (word->list_count == 1) word->total = (uint32_t)word->documents;
        if (option->count > 1) keep_fields_of(&option->words[0], word);
        if (word->documents == 0 || option->words[0].documents == 0) return NULL;
    }
    settle_words(option);
    return option;
}

static bool is_joined(finder *f, const search_leaf *leaf, const terms_word *word) {
    const index_term *term = &f->dictionary.entry.term;
    if (f->split->has_unmarked) return true;
    if (word->next && cnk_dotted_count(leaf->written) != leaf->count)
        return true; /* records may lack the query's dots */

    for (bool more = cnk_dictionary_seek(&f->dictionary, &word->joined.low, &word->joined.high);
         more && cnk_words_compare(&term->word, &word->joined.high) <= 0; more = cnk_dictionary_next(&f->dictionary))
        if (term->field != FIELD_TOTAL && fit_of(f->split, leaf, term->field) != FIT_NO) return true;
    return false;
}

/* No scan sees the records that an option decides, so the dictionary tells whether Elasticsearch may judge them otherwise. */
static void note_differences(finder *f, const search_leaf *leaf, const terms_option *plan, const found_word *rarest) {
    const cnk_query *query = f->question->terms->query;
    const bool matches_tell = leaf->differences == &query->differences && !query->negates;
    for (const terms_word *word = plan->words; word; word = word->next) {
        if (!word->may_be_joined || !is_joined(f, leaf, word)) continue;
        if (matches_tell)
            f->joined = leaf->differences;
        else
            cnk_search_note(leaf->differences, DIFFERS_IN_WORDS);
    }

    for (const found_list *list = rarest->lists; list && leaf->field.part == PART_ANY; list = list->next)
        if (rarest->list_count > WORD_LISTS_MAX || !is_in_value(f->split, list->field))
            cnk_search_note(leaf->differences, DIFFERS_IN_SEVERAL_FIELDS);
}

static void look_up_leaf(finder *f, const terms_leaf *plan, found_leaf *to) {
    const search_leaf *leaf = plan->leaf;
    bool doubt = !plan->by_terms;
    *to = (found_leaf){.leaf = leaf, .by_terms = true};
    if (!cnk_lookup_has_field(f->split, leaf)) return;
    to->by_terms = plan->by_terms;
    for (const terms_option *asked = plan->options; asked; asked = asked->next) {
        found_option *option = look_up_option(f, leaf, asked);
        if (!option) continue;
        if (leaf->differences && option->sure && (f->taker || f->question->terms->query->negates))
            note_differences(f, leaf, asked, option->words);
        option->next = to->options;
        to->options = option;
        to->cost += option->words[0].documents;
        to->confirms |= option->sure;
        doubt |= !option->sure || option->words[0].any_doubt;
    }
    if (!to->by_terms && leaf->kind != LEAF_IDS) to->cost = CNK_SPLIT_DOCUMENTS_MAX;
    to->by_columns = doubt && to->cost > FEW_DOCUMENTS && cnk_columns_can_filter(leaf) &&
                     (f->taker || leaf->field.part != PART_TOPIC);
    to->confirms |= to->by_columns || !to->by_terms;
}

/* ---- the tree ------------------------------------------------------------------------------------------------------- */

static found_node *tree_of(finder *f, const found_leaf *leaves, const search_node *node) {
    found_node *n = cnk_finder_take(f, sizeof *n);
    uint32_t confirming = 0;
    if (!n) return NULL;
    n->node = node;
    if (node->type == NODE_LEAF) {
        n->leaf = &leaves[node->leaf];
        n->cost = n->leaf->cost;
        n->confirms = n->leaf->confirms;
        return n;
    }
    for (const search_node *c = node->first; c; c = c->next) {
        found_node *child = tree_of(f, leaves, c), **at = &n->first;
        if (!child) return NULL;
        while (*at && (*at)->cost <= child->cost) at = &(*at)->next;
        child->next = *at;
        *at = child;
        n->cost += child->cost;
        confirming += child->confirms;
    }
    if (node->type == NODE_SOME && node->least == node->count && n->first) n->cost = n->first->cost;
    if (node->type == NODE_NOT) n->cost = CNK_SPLIT_DOCUMENTS_MAX;
    n->confirms = node->type == NODE_NOT || confirming >= node->least;
    return n;
}

static found_node *look_up_tree(finder *f, const cnk_query *query) {
    const uint32_t first = f->leaf_count;
    f->leaf_count += query->leaf_count;
    for (uint32_t i = first; i < f->leaf_count; i++) look_up_leaf(f, &f->question->terms->leaves[i], &f->leaves[i]);
    return tree_of(f, f->leaves + first, query->root);
}

/* A field that all records have proves that none is a tombstone. */
static bool has_common_field(finder *f) {
    const index_word mark = cnk_mark_word(MARK_VALUE);
    const index_term *term = &f->dictionary.entry.term;
    for (bool more = cnk_dictionary_seek(&f->dictionary, &mark, &mark);
         more && cnk_words_compare(&term->word, &mark) == 0; more = cnk_dictionary_next(&f->dictionary))
        if (is_in_value(f->split, term->field) && open_spare(f) && f->spare->postings.documents == f->split->documents)
            return true;
    return false;
}

/* Drops a taker that no run can serve. */
static void settle_taker(finder *f) {
    uint32_t run = f->first_run;
    while (run < f->end_run && !cnk_finder_takes(f, cnk_split_run(f->split, run).offsets)) run++;

    f->outdated = run < f->end_run && f->taker->skips_tombstones && f->split->has_unmarked && !has_common_field(f);
    if (run == f->end_run || f->outdated) f->taker = NULL;
}

bool cnk_lookup_query(finder *f) {
    const cnk_terms *terms = f->question->terms;
    if (f->taker) settle_taker(f);
    f->leaves = cnk_finder_take(f, terms->leaf_count * sizeof *f->leaves);
    if (!f->leaves) return false;
    f->root = look_up_tree(f, terms->query);
    for (uint32_t i = 0; f->taker && i < terms->filter_count; i++) {
        found_node *filter = look_up_tree(f, cnk_aggs_filter(terms->aggs, i));
        if (!filter) return false;
        filter->next = f->filters;
        f->filters = filter;
    }
    return f->root != NULL;
}
