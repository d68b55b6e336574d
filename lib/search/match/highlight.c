/* Each condition on words marks the words that meet it, or the whole value if no single word does. Negated conditions mark nothing. */
#include "search/match/highlight.h"

#include <string.h>

#include "search/match/dotted.h"
#include "search/match/query.h"

typedef struct marker {
    const cnk_query *query;
    cnk_matcher *matcher;
    search_part part;
    cnk_text path, text;
    uint8_t *marks;
} marker;

/* Does the phrase begin with this word? Then *word grows to all of it. */
static bool phrase_begins(const search_leaf *leaf, cnk_text *word, const uint8_t *end) {
    const uint8_t *p = (const uint8_t *)word->p;
    cnk_text next = *word;
    for (size_t i = 0; i < leaf->count; i++)
        if (!cnk_word_next(&p, end, &next) || !cnk_word_is(next, leaf->texts[i], leaf->open && i + 1 == leaf->count))
            return false;
    word->len = (size_t)(next.p + next.len - word->p);
    return true;
}

static int mark_leaf(const marker *m, const search_leaf *leaf) {
    const uint8_t *p = (const uint8_t *)m->text.p, *end = p + m->text.len;
    bool marked = false;
    if (leaf->kind == LEAF_EXISTS || leaf->kind == LEAF_RANGE || leaf->kind == LEAF_SPANS || leaf->kind == LEAF_NAME)
        return 0;
    if (m->part != PART_ANY && !cnk_search_looks_at(leaf, m->part, m->path)) return 0;
    int met = cnk_search_meets(leaf, m->matcher, m->text);
    if (met <= 0) return met;
    for (cnk_text word; !leaf->field.whole && cnk_word_next(&p, end, &word);) {
        met = leaf->kind == LEAF_WORDS ? phrase_begins(leaf, &word, end) : cnk_search_meets(leaf, m->matcher, word);
        if (met < 0) return met;
        if (met) memset(m->marks + (word.p - m->text.p), 1, word.len);
        marked |= met > 0;
    }

    p = (const uint8_t *)m->text.p;
    for (cnk_text word; leaf->dotted && cnk_dotted_next(&p, end, &word);) {
        uint8_t *marks = m->marks + (word.p - m->text.p);
        met = memchr(marks, 1, word.len) ? 0 : cnk_search_meets(leaf, m->matcher, word);
        if (met < 0) return met;
        if (met) memset(marks, 1, word.len);
        marked |= met > 0;
    }

    if (!marked) memset(m->marks, 1, m->text.len);
    return 0;
}

static int mark_node(const marker *m, const search_node *node, bool negated) {
    int rc = 0;
    if (node->type == NODE_LEAF) return negated ? 0 : mark_leaf(m, m->query->leaves[node->leaf]);
    for (const search_node *n = node->first; n && !rc; n = n->next)
        rc = mark_node(m, n, negated != (node->type == NODE_NOT));
    return rc;
}

int cnk_highlight_mark(const cnk_query *query, cnk_matcher *matcher, cnk_highlight_part part, cnk_text path,
                       cnk_text text, uint8_t *marks) {
    static const search_part parts[] = {PART_ANY, PART_KEY, PART_VALUE, PART_HEADER};
    memset(marks, 0, text.len);
    return mark_node(&(marker){query, matcher, parts[part], path, text, marks}, query->root, false);
}
