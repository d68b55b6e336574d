/* Turns a query into the words that a record must have to match it. Whatever no word says anything about may match: ranges, "has this field",
 * everything below a "not". */
#include "search/term.h"

static terms_node *node_new(cnk_terms *t, terms_type type) {
    terms_node *n = cnk_arena_alloc(&t->arena, sizeof *n);
    if (!n) {
        static terms_node none; /* never looked at: the error counts */
        t->error = CHRONIK_ENOMEM;
        return &none;
    }
    memset(n, 0, sizeof *n);
    n->type = type;
    return n;
}

/* ALL_OF keeps the children with the greatest worth in front. */
static void add(cnk_terms *t, terms_node *parent, terms_node *child) {
    if (t->error) return;
    if (parent->type == TERMS_ALL_OF && child->type == TERMS_ANY) return;
    terms_node **at = &parent->first;
    while (*at && (*at)->worth >= child->worth) at = &(*at)->next;
    child->next = *at;
    *at = child;
    if (parent->type == TERMS_ALL_OF ? child->worth > parent->worth : !parent->worth || child->worth < parent->worth)
        parent->worth = child->worth;
}

static terms_node *done(cnk_terms *t, terms_node *n) {
    if (t->error || n->type == TERMS_ANY) return n;
    if (n->type == TERMS_ALL_OF && !n->first) n->type = TERMS_ANY;
    for (const terms_node *c = n->first; n->type == TERMS_ONE_OF && c; c = c->next)
        if (c->type == TERMS_ANY) n->type = TERMS_ANY;
    return n;
}

/* `folded` is a word in lower case; open: or one that begins with it. */
static terms_node *word(cnk_terms *t, cnk_text folded, bool open) {
    terms_node *n = node_new(t, TERMS_WORD);
    if (t->error) return n;
    const uint8_t *p = (const uint8_t *)folded.p;
    n->worth = folded.len < 64 ? folded.len * 2 + !open : 128;
    if (!open) {
        n->low = n->high = cnk_term_of(p, folded.len);
        return n;
    }
    uint8_t low[TERM_BYTES] = {0}, high[TERM_BYTES];
    const size_t len = folded.len < TERM_HEAD_BYTES ? folded.len : TERM_HEAD_BYTES;
    memset(high, 0xff, sizeof high);
    memcpy(low, p, len);
    memcpy(high, p, len);
    n->low = cnk_term_load(low);
    n->high = cnk_term_load(high);
    return n;
}

/* The words of a piece of a pattern. The first may have begun before it, and the last may go on behind it, where there is a wildcard. A
 * wildcard may also stand for the first or the last bytes of a character. */
static void add_piece(cnk_terms *t, terms_node *all, cnk_text piece, bool begun, bool open) {
    const uint8_t *p = (const uint8_t *)piece.p, *end = p + piece.len;
    while (begun && p < end && (*p & 0xc0) == 0x80) p++;
    const uint8_t *const from = p;
    cnk_text w, next;
    bool more = cnk_word_next(&p, end, &w);
    while (more) {
        more = cnk_word_next(&p, end, &next);
        uint8_t *folded = cnk_arena_alloc(&t->arena, w.len + 1);
        if (!folded) t->error = CHRONIK_ENOMEM;
        if (t->error) return;
        if (!begun || (const uint8_t *)w.p > from)
            add(t, all, word(t, (cnk_text){(char *)folded, cnk_text_fold(w, folded)}, open && !more));
        w = next;
    }
}

/* * ? and \ are special in patterns alone. */
static terms_node *pattern(cnk_terms *t, cnk_text text, bool wild, bool open) {
    terms_node *all = node_new(t, TERMS_ALL_OF);
    char *piece = cnk_arena_alloc(&t->arena, text.len + 1);
    size_t len = 0;
    bool begun = false;
    if (!piece) t->error = CHRONIK_ENOMEM;
    for (size_t i = 0; !t->error && i < text.len; i++) {
        if (wild && (text.p[i] == '*' || text.p[i] == '?')) {
            add_piece(t, all, (cnk_text){piece, len}, begun, true);
            begun = true;
            len = 0;
            continue;
        }
        if (wild && text.p[i] == '\\' && i + 1 < text.len) i++;
        piece[len++] = text.p[i];
    }
    if (!t->error) add_piece(t, all, (cnk_text){piece, len}, begun, open);
    return done(t, all);
}

static terms_node *words(cnk_terms *t, const search_leaf *leaf) {
    terms_node *all = node_new(t, TERMS_ALL_OF);
    /* The same number may have other digits behind its point. */
    const size_t count = leaf->is_number ? 1 : leaf->count;
    for (size_t i = 0; i < count && !t->error; i++)
        add(t, all, word(t, leaf->texts[i], leaf->open && i + 1 == leaf->count));
    return done(t, all);
}

static terms_node *leaf_terms(cnk_terms *t, const search_leaf *leaf) {
    const search_part part = leaf->field.part;
    if (leaf->kind == LEAF_IDS) {
        terms_node *ids = node_new(t, TERMS_IDS);
        if (!t->error) ids->leaf = leaf;
        if (!t->error) ids->worth = 1000;
        return ids;
    }
    if (part != PART_ANY && part != PART_KEY && part != PART_VALUE && part != PART_HEADER)
        return node_new(t, TERMS_ANY);
    if (leaf->kind == LEAF_WORDS) return words(t, leaf);
    if (leaf->kind != LEAF_EXACT && leaf->kind != LEAF_PREFIX && leaf->kind != LEAF_GLOB) return node_new(t, TERMS_ANY);
    terms_node *one = node_new(t, TERMS_ONE_OF);
    for (size_t i = 0; i < leaf->count && !t->error; i++)
        add(t, one, pattern(t, leaf->texts[i], leaf->kind == LEAF_GLOB, leaf->kind == LEAF_PREFIX));
    return done(t, one);
}

static terms_node *node_terms(cnk_terms *t, const cnk_query *q, const search_node *node) {
    if (node->type == NODE_LEAF) return leaf_terms(t, q->leaves[node->leaf]);
    if (node->type == NODE_NOT || node->least == 0) return node_new(t, TERMS_ANY);
    const bool never = node->least > node->count;
    terms_node *n = node_new(t, node->least == node->count ? TERMS_ALL_OF : TERMS_ONE_OF);
    for (const search_node *c = node->first; c && !never && !t->error; c = c->next) add(t, n, node_terms(t, q, c));
    return done(t, n);
}

int cnk_terms_of(const cnk_query *query, bool by_score, cnk_terms **ret) {
    cnk_terms *t = cnk_calloc(1, sizeof *t);
    if (!t) return CHRONIK_ENOMEM;
    cnk_arena_init(&t->arena, 1024, 0);
    t->root = node_terms(t, query, query->root);
    t->bounds = by_score && query->scoring_count <= CNK_SCORING_MAX;
    for (uint32_t i = 0; t->bounds && i < query->scoring_count; i++)
        t->scoring[t->scoring_count++] = leaf_terms(t, query->leaves[query->scoring[i]]);
    const int error = t->error;
    if (error || (t->root->type == TERMS_ANY && !t->bounds)) {
        cnk_terms_free(t);
        t = NULL;
    }
    if (!error) *ret = t;
    return error;
}

void cnk_terms_free(cnk_terms *t) {
    if (!t) return;
    cnk_arena_free(&t->arena);
    cnk_free(t);
}
