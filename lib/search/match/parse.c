/* A query from its begin to its end, whatever its language. */
#include "search/match/query.h"

#include "search/match/conditions.h"
#include "search/match/values.h"

/* What all records that match have in common. */
static void times_look(cnk_query *q, const search_node *node) {
    if (node->type == NODE_SOME && node->least == node->count) {
        for (const search_node *n = node->first; n; n = n->next) times_look(q, n);
        return;
    }
    const search_leaf *leaf = node->type == NODE_LEAF ? q->leaves[node->leaf] : NULL;
    if (!leaf || leaf->kind != LEAF_RANGE || leaf->field.part != PART_TIMESTAMP) return;
    if (leaf->low.set && leaf->low.ms > q->times.from_ms) q->times.from_ms = leaf->low.ms;
    if (leaf->high.set && leaf->high.ms < q->times.to_ms) q->times.to_ms = leaf->high.ms;
}

static void find_scoring(cnk_query *q, const search_node *node) {
    if (node->type == NODE_NOT || node->boost == 0 || node->scoring == SCORING_CONSTANT) return;
    if (node->type == NODE_LEAF) q->scoring[q->scoring_count++] = node->leaf;
    for (const search_node *n = node->first; n; n = n->next) find_scoring(q, n);
}

static int begin(search_builder *b, int64_t now_ms, chronik_error *err) {
    *b = (search_builder){.query = cnk_calloc(1, sizeof *b->query), .now_ms = now_ms, .err = err};
    if (!b->query) return CHRONIK_ENOMEM;
    cnk_arena_init(&b->query->arena, 4096, CNK_QUERY_BYTES_MAX);
    b->query->times = (cnk_query_times){INT64_MIN, INT64_MAX};
    b->query->leaves = cnk_search_take(b, CNK_QUERY_LEAVES_MAX * sizeof(search_leaf *));
    return b->error;
}

static int finish(search_builder *b, const search_node *root, cnk_query **ret) {
    if (root) b->query->scoring = cnk_search_take(b, (b->query->leaf_count + 1) * sizeof *b->query->scoring);
    if (b->error || !root) {
        cnk_query_free(b->query);
        return b->error ? b->error : CHRONIK_ENOMEM;
    }
    b->query->root = root;
    times_look(b->query, root);
    find_scoring(b->query, root);
    cnk_search_needles_make(b->query);
    *ret = b->query;
    return 0;
}

static int parse(const cnk_json_value *query, bool documents, int64_t now_ms, chronik_error *err, cnk_query **ret) {
    search_builder b;
    const int rc = begin(&b, now_ms, err);
    b.documents = documents;
    return finish(&b, rc ? NULL : query ? cnk_search_dsl(&b, query) : cnk_search_some(&b, 0), ret);
}

int cnk_query_parse(const cnk_json_value *query, int64_t now_ms, chronik_error *err, cnk_query **ret) {
    return parse(query, false, now_ms, err, ret);
}

int cnk_query_parse_for_documents(const cnk_json_value *query, int64_t now_ms, chronik_error *err, cnk_query **ret) {
    return parse(query, true, now_ms, err, ret);
}

int cnk_query_parse_text(cnk_text text, cnk_query_syntax syntax, int64_t now_ms, chronik_error *err, cnk_query **ret) {
    static const search_field any = {.part = PART_ANY};
    search_builder b;
    const int rc = begin(&b, now_ms, err);
    const search_syntax how = {.syntax = syntax, .fields = &any, .field_count = 1};
    b.tells_strings = syntax != CNK_QUERY_PLAIN;
    return finish(&b,
                  rc                          ? NULL
                  : syntax == CNK_QUERY_PLAIN ? cnk_search_plain(&b, text)
                                              : cnk_search_string(&b, text, &how),
                  ret);
}

int cnk_query_of_key(cnk_text key, cnk_query **ret) {
    search_builder b;
    const int rc = begin(&b, 0, NULL);
    const search_field field = {.part = PART_KEY, .whole = true};
    char room[CNK_DIGITS_MAX];
    const cnk_text text = cnk_search_key_text(key, room);
    if (!rc) b.query->key = cnk_search_keep(&b, key, false);
    return finish(&b, rc ? NULL : cnk_search_exact(&b, LEAF_EXACT, &field, &text, 1, false), ret);
}

static search_node *node_of(search_builder *b, const cnk_condition *c) {
    search_field field = {.part = c->kind == CNK_KEY_IS ? PART_KEY : PART_VALUE, .path = {"", 0}};
    if (c->kind == CNK_VALUE_MATCHES) return cnk_search_text(b, &field, c->text, &(search_words){0});
    if (c->kind == CNK_FIELD_MAY_BE) field.path = cnk_search_keep(b, c->path, false);
    field.whole = true;
    search_node *equal = cnk_search_exact(b, LEAF_EXACT, &field, &c->text, 1, false);
    if (c->kind == CNK_KEY_IS) return equal;

    /* A value that is not JSON has no path. */
    search_node *either = cnk_search_some(b, 1);
    cnk_search_add(either, equal);
    cnk_search_add(either,
                   cnk_search_exists(b, &(search_field){.part = PART_VALUE, .path = {"", 0}, .reach = REACH_ROOT}));
    return either;
}

int cnk_query_of_conditions(const cnk_condition *conditions, size_t count, chronik_error *err, cnk_query **ret) {
    search_builder b;
    search_node *all = begin(&b, 0, err) ? NULL : cnk_search_some(&b, 0);
    for (size_t i = 0; all && i < count; i++) cnk_search_add(all, node_of(&b, &conditions[i]));
    return finish(&b, cnk_search_all(&b, all), ret);
}

cnk_text cnk_query_reading(const cnk_query *query) { return query->reading; }

cnk_query_times cnk_query_times_of(const cnk_query *query) { return query->times; }

void cnk_query_free(cnk_query *query) {
    if (!query) return;
    cnk_arena_free(&query->arena);
    cnk_free(query);
}
