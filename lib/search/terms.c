/* Turns a query into the words that a record must have to match it. Whatever no word says anything about may match: ranges, "has this field",
 * everything below a "not". It also finds out which conditions the index can judge, and which columns that takes. */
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
    for (size_t i = 0; i < leaf->count && !t->error; i++) {
        char marked[TERM_HEAD_BYTES] = ".";
        const size_t kept = leaf->texts[i].len < sizeof marked ? leaf->texts[i].len : sizeof marked - 1;
        memcpy(marked + 1, leaf->texts[i].p, kept);
        add(t, all,
            word(t, leaf->kind == LEAF_NAME ? (cnk_text){marked, 1 + kept} : leaf->texts[i],
                 leaf->open && i + 1 == leaf->count));
    }
    return done(t, all);
}

static terms_node *or_numbers(cnk_terms *t, const search_leaf *leaf, terms_node *texts) {
    if (leaf->number_count == 0 && !leaf->any_number) return texts;
    terms_node *one = node_new(t, TERMS_ONE_OF);
    add(t, one, texts);
    if (leaf->any_number) add(t, one, word(t, (cnk_text){"#", 1}, true));
    for (size_t i = 0; i < leaf->number_count; i++) add(t, one, word(t, leaf->numbers[i], leaf->open));
    return done(t, one);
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
    if (leaf->kind == LEAF_WORDS || leaf->kind == LEAF_NAME) return or_numbers(t, leaf, words(t, leaf));
    if (leaf->kind != LEAF_EXACT && leaf->kind != LEAF_PREFIX && leaf->kind != LEAF_GLOB) return node_new(t, TERMS_ANY);
    terms_node *one = node_new(t, TERMS_ONE_OF);
    for (size_t i = 0; i < leaf->count && !t->error; i++)
        add(t, one, pattern(t, leaf->texts[i], leaf->kind == LEAF_GLOB, leaf->kind == LEAF_PREFIX));
    return or_numbers(t, leaf, done(t, one));
}

static terms_node *node_terms(cnk_terms *t, const cnk_query *q, const search_node *node) {
    if (node->type == NODE_LEAF) return leaf_terms(t, q->leaves[node->leaf]);
    if (node->type == NODE_NOT || node->least == 0) return node_new(t, TERMS_ANY);
    const bool never = node->least > node->count;
    terms_node *n = node_new(t, node->least == node->count ? TERMS_ALL_OF : TERMS_ONE_OF);
    for (const search_node *c = node->first; c && !never && !t->error; c = c->next) add(t, n, node_terms(t, q, c));
    return done(t, n);
}

/* ---- what the index may judge --------------------------------------------------------------------------------------- */

/* Has a record the term exactly if it meets the condition? */
static bool is_one_term(const search_leaf *leaf) {
    return leaf->kind == LEAF_WORDS && leaf->field.part == PART_ANY && leaf->count == 1 && leaf->number_count == 0 &&
           leaf->texts[0].len <= (leaf->open ? TERM_HEAD_BYTES : TERM_BYTES);
}

static bool is_stored(search_part part) { return part == PART_KEY || part == PART_VALUE || part == PART_HEADER; }

/* A condition without a path looks at all values of its part. */
static bool has_column(const search_leaf *leaf) {
    return is_stored(leaf->field.part) && leaf->field.reach == REACH_PATH && leaf->kind != LEAF_EMPTY &&
           (leaf->field.part == PART_KEY || leaf->field.path.len > 0);
}

/* Its place among the fields. CNK_COLUMNS_MAX: there are too many. */
static size_t field_add(cnk_terms *t, const search_field *field) {
    size_t i = 0;
    while (i < t->field_count && (t->fields[i].part != field->part || !cnk_text_equal(t->fields[i].path, field->path)))
        i++;
    if (i == t->field_count && i < CNK_COLUMNS_MAX) t->fields[t->field_count++] = *field;
    return i;
}

static bool field_give(void *arg, const search_field *field, const search_leaf *leaf) {
    cnk_terms *t = arg;
    if (!is_stored(field->part)) return field->part != PART_ANY;
    if (leaf && (!has_column(leaf) || leaf->kind == LEAF_EXISTS)) return false;
    const size_t i = field_add(t, field);
    t->given |= 1u << i;
    return i < CNK_COLUMNS_MAX;
}

static bool is_narrow(const search_node *node) {
    for (const search_node *n = node->type == NODE_LEAF ? NULL : node->first; n; n = n->next)
        if (!is_narrow(n)) return false;
    return node->type != NODE_SOME || node->least <= CNK_JUDGED_MAX;
}

/* False: the index cannot judge, or nothing would be won. */
static bool plan_judging(cnk_terms *t, const cnk_query *query, const cnk_terms_use *use) {
    if (query->key.p || query->leaf_count > CNK_JUDGED_MAX || !is_narrow(query->root) ||
        (use->aggs && !cnk_aggs_fields(use->aggs, field_give, t)) ||
        (use->order && !cnk_order_fields(use->order, field_give, t)))
        return false;
    for (uint32_t i = 0; i < query->leaf_count; i++) {
        const search_leaf *leaf = query->leaves[i];
        const size_t field = has_column(leaf) ? field_add(t, &leaf->field) : CNK_COLUMNS_MAX;
        const bool times = leaf->field.part == PART_TIMESTAMP && leaf->kind == LEAF_RANGE;
        t->leaves[i] = (terms_leaf){leaf_terms(t, leaf),
                                    is_one_term(leaf)         ? BY_WORDS
                                    : times                   ? BY_TIMES
                                    : field < CNK_COLUMNS_MAX ? BY_COLUMN
                                                              : BY_SCAN,
                                    field};
        t->columns |= times || field < CNK_COLUMNS_MAX;
    }
    const bool worth = use->all || t->columns;
    t->rows = use->rows;
    t->columns |= use->rows;
    return worth;
}

int cnk_terms_of(const cnk_query *query, const cnk_terms_use *use, cnk_terms **ret) {
    cnk_terms *t = cnk_calloc(1, sizeof *t);
    if (!t) return CHRONIK_ENOMEM;
    cnk_arena_init(&t->arena, 1024, 0);
    t->root = node_terms(t, query, query->root);
    t->bounds = use->by_score && query->scoring_count <= CNK_SCORING_MAX;
    for (uint32_t i = 0; i < query->scoring_count; i++) /* the frequencies of a word and a number add up */
        t->bounds &= query->leaves[query->scoring[i]]->number_count == 0;
    for (uint32_t i = 0; t->bounds && i < query->scoring_count; i++)
        t->scoring[t->scoring_count++] = leaf_terms(t, query->leaves[query->scoring[i]]);
    if (use->takes && plan_judging(t, query, use)) t->query = query;
    const int error = t->error;
    if (error || (t->root->type == TERMS_ANY && !t->bounds && !t->query)) {
        cnk_terms_free(t);
        t = NULL;
    }
    if (!error) *ret = t;
    return error;
}

bool cnk_terms_judge(const cnk_terms *t) { return t->query != NULL; }

void cnk_terms_free(cnk_terms *t) {
    if (!t) return;
    cnk_arena_free(&t->arena);
    cnk_free(t);
}
