#include "search/index/terms.h"

#include "platform/base/mem.h"
#include "search/index/columns.h"

/* Zeroed. NULL: no memory. */
static void *take(cnk_terms *t, size_t size) {
    void *p = t->error ? NULL : cnk_arena_alloc(&t->arena, size);
    if (!p) t->error = CHRONIK_ENOMEM;
    return p ? memset(p, 0, size) : NULL;
}

/* ---- options: these take NULL after an error -------------------------------------------------------------------------- */

static terms_option *add_option(cnk_terms *t, terms_leaf *to, bool sure) {
    terms_option *option = take(t, sizeof *option);
    if (!option) return NULL;
    *option = (terms_option){.sure = sure, .next = to->options};
    return to->options = option;
}

static word_range prefix_range(const char *prefix, size_t len) {
    word_range range = {0};
    memset(range.high.bytes, 0xff, WORD_BYTES);
    memcpy(range.low.bytes, prefix, len);
    memcpy(range.high.bytes, prefix, len);
    return range;
}

static word_range joined_range(cnk_text text, bool open) {
    char bytes[WORD_BYTES] = {0};
    const index_word word = cnk_index_word(text);
    cnk_store_le64(bytes, cnk_joined_word(cnk_load_le64(word.bytes)));
    return prefix_range(bytes, open ? strlen(bytes) : WORD_BYTES);
}

/* `text` is a term. open: any term that begins with it will do. */
static void add_word(cnk_terms *t, terms_option *to, cnk_text text, bool open) {
    terms_word *word = take(t, sizeof *word);
    if (!word || !to) return;
    *word = (terms_word){.position = to->count++, .next = to->words};
    to->words = word;
    word->may_be_joined = (uint8_t)text.p[0] >= '0';
    word->joined = joined_range(text, open);
    if (!open)
        word->ranges[word->range_count++] =
            (word_range){cnk_index_word(text), cnk_index_word(text), text.len > WORD_BYTES};
    if (open && text.len <= WORD_BYTES) word->ranges[word->range_count++] = prefix_range(text.p, text.len);
    if (!open || text.len <= WORD_HEAD_BYTES) return;
    word_range *hashed = &word->ranges[word->range_count++];
    *hashed = prefix_range(text.p, WORD_HEAD_BYTES);
    hashed->low.bytes[WORD_HEAD_BYTES] = 0xff;
    hashed->hashed = true;
}

static void add_mark(cnk_terms *t, terms_leaf *to, index_mark mark) {
    add_word(t, add_option(t, to, true), (cnk_text){(const char[]){(char)mark}, 1}, false);
}

static void add_phrase(cnk_terms *t, terms_leaf *to, const search_leaf *leaf) {
    terms_option *option = leaf->count > 0 ? add_option(t, to, true) : NULL;
    if (option) option->phrase = true;
    for (size_t i = 0; i < leaf->count; i++) add_word(t, option, leaf->texts[i], leaf->open && i + 1 == leaf->count);
}

/* The words of a piece of a value. open: the last one may go on. Returns true if the piece is one word in lower case. */
static bool add_piece(cnk_terms *t, terms_option *to, cnk_text piece, bool open) {
    uint8_t *folded = take(t, piece.len + 1);
    if (!folded) return false;
    const uint8_t *p = folded, *end = p + cnk_text_fold(piece, folded);
    cnk_text word = {NULL, 0}, next;
    for (bool more = cnk_word_next(&p, end, &next); more;) {
        word = next;
        more = cnk_word_next(&p, end, &next);
        add_word(t, to, word, open && !more);
    }
    return word.p && cnk_text_equal(word, piece);
}

/* Behind a wildcard, only a blank is sure to separate words. */
static void add_glob(cnk_terms *t, terms_option *to, cnk_text text) {
    char *piece = take(t, text.len + 1);
    size_t len = 0;
    bool separate = true;
    for (size_t i = 0; piece && i < text.len; i++) {
        if (text.p[i] == '*' || text.p[i] == '?') {
            (void)add_piece(t, to, (cnk_text){piece, len}, true);
            separate = false;
            len = 0;
            continue;
        }
        if (text.p[i] == '\\' && i + 1 < text.len) i++;
        separate |= text.p[i] == ' ';
        if (separate) piece[len++] = text.p[i];
    }
    if (piece) (void)add_piece(t, to, (cnk_text){piece, len}, false);
}

/* False: a value may meet it without any known word. The end of a prefix may cut a terminal's escape sequence, whose letters are no words. */
static bool add_pattern(cnk_terms *t, terms_leaf *to, const search_leaf *leaf, cnk_text text) {
    terms_option *option = add_option(t, to, false);
    if (!option || text.len == 0 || (leaf->kind != LEAF_EXACT && memchr(text.p, '\033', text.len))) return false;
    if (leaf->kind == LEAF_GLOB)
        add_glob(t, option, text);
    else
        option->sure = add_piece(t, option, text, leaf->kind == LEAF_PREFIX) && !leaf->field.whole;
    return option->count > 0;
}

static terms_leaf plan_leaf(cnk_terms *t, const search_leaf *leaf) {
    terms_leaf plan = {.leaf = leaf, .by_terms = cnk_part_has_terms(leaf->field.part)};
    switch (leaf->kind) {
    case LEAF_WORDS:
    case LEAF_EMPTY: add_phrase(t, &plan, leaf); break;
    case LEAF_EXACT:
    case LEAF_PREFIX:
    case LEAF_GLOB:
        for (size_t i = 0; i < leaf->count; i++) plan.by_terms &= add_pattern(t, &plan, leaf, leaf->texts[i]);
        break;
    case LEAF_NAME:
    case LEAF_EXISTS:
        add_mark(t, &plan, MARK_VALUE);
        if (leaf->kind == LEAF_NAME) add_mark(t, &plan, MARK_EMPTY);
        break;
    case LEAF_SPANS:
        plan.by_terms &= leaf->count > 0;
        for (size_t i = 0; i < leaf->count; i++) add_word(t, add_option(t, &plan, false), leaf->texts[i], false);
        break;
    case LEAF_RANGE:
    case LEAF_IDS:
    case LEAF_CONTAINS: plan.by_terms = false; break;
    }

    const bool confirms = (leaf->kind == LEAF_WORDS || !leaf->field.whole) && !leaf->spellings; /* terms lack quotes */
    for (size_t i = 0; leaf->kind != LEAF_NAME && i < leaf->number_count; i++)
        add_word(t, add_option(t, &plan, confirms), leaf->numbers[i], leaf->open);
    if (leaf->any_number) add_word(t, add_option(t, &plan, false), (cnk_text){(const char[]){CNK_TERM_MARK}, 1}, true);
    return plan.by_terms ? plan : (terms_leaf){.leaf = leaf};
}

/* ---- the search ----------------------------------------------------------------------------------------------------- */

static bool add_field(void *arg, const search_field *field, const search_leaf *leaf) {
    cnk_terms *t = arg;
    if (leaf) return true; /* a filter has its own plan */
    terms_field *added = take(t, sizeof *added);
    if (!added) return false;
    *added = (terms_field){*field, t->fields};
    t->fields = added;
    return true;
}

/* Can the index give the taker all that it needs? */
static bool plan_taker(cnk_terms *t, const cnk_terms_use *use) {
    if (t->query->key.p || (use->aggs && !cnk_aggs_fields(use->aggs, add_field, t))) return false;
    if (use->by_score) return t->ranks && (!use->order || cnk_order_kind_of(use->order).keys == 1);
    return !use->order || cnk_order_fields(use->order, add_field, t);
}

static void plan_query(cnk_terms *t, const cnk_query *query) {
    for (uint32_t i = 0; t->leaves && i < query->leaf_count; i++)
        t->leaves[t->leaf_count++] = plan_leaf(t, query->leaves[i]);
}

static void plan_leaves(cnk_terms *t) {
    size_t count = t->query->leaf_count;
    for (const cnk_query *filter; t->aggs && (filter = cnk_aggs_filter(t->aggs, t->filter_count)); t->filter_count++)
        count += filter->leaf_count;
    t->leaves = take(t, (count + 1) * sizeof *t->leaves);
    plan_query(t, t->query);
    for (uint32_t i = 0; i < t->filter_count; i++) plan_query(t, cnk_aggs_filter(t->aggs, i));
}

int cnk_terms_of(const cnk_query *query, const cnk_terms_use *use, cnk_terms **ret) {
    cnk_terms *t = cnk_calloc(1, sizeof *t);
    bool narrows = false;
    if (!t) return CHRONIK_ENOMEM;
    cnk_arena_init(&t->arena, 2048, 0);
    t->query = query;
    t->aggs = use->aggs;
    t->checked_rows = take(t, sizeof *t->checked_rows);
    plan_leaves(t);
    for (uint32_t i = 0; i < query->leaf_count; i++)
        narrows |= t->error || t->leaves[i].by_terms || query->leaves[i]->kind == LEAF_IDS ||
                   cnk_columns_can_filter(query->leaves[i]);
    t->ranks = use->by_score && query->leaf_count <= RANKED_LEAVES_MAX;
    t->rows = use->rows;
    t->judges = use->takes && use->all && plan_taker(t, use);
    const int error = t->error;
    if (error || !(narrows || t->ranks || t->judges)) {
        cnk_terms_free(t);
        t = NULL;
    }
    if (!error) *ret = t;
    return error;
}

bool cnk_terms_judge(const cnk_terms *t) { return t->judges; }

void cnk_terms_free(cnk_terms *t) {
    if (!t) return;
    cnk_arena_free(&t->arena);
    cnk_free(t);
}
