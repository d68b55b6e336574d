/* Puts the calls of null_order.h into the sorts that need them. */
#include "sql/engine/null_order.h"
#include "sql/engine/type_differences.h"
#include "sql/engine/walk.h"

static bool has_outer_join(const sql_select *s) {
    for (const sql_from *f = s->from; f; f = f->next)
        if (f->join >= JOIN_LEFT || f->kind == FROM_GROUP) return true;
    return false;
}

static bool may_be_null(const sql_select *s, const sql_expr *key) {
    if (key->function)
        return !cnk_sql_is_among(cnk_text_of(key->function->name), "count row_number rank dense_rank random");
    if (key->kind != EXPR_COLUMN || !key->from->table) return key->kind != EXPR_VALUE;

    const bool is_in_each_record =
        key->number <= SQL_TIMESTAMP || key->number == SQL_WINDOW_START || key->number == SQL_WINDOW_END;
    return !is_in_each_record || has_outer_join(s);
}

static bool may_differ(const sql_select *s, sql_expr *term) {
    if (term->kind != EXPR_ORDER || !term->has_default_nulls) return false;
    return cnk_sql_sorts_nulls_first(term) != term->is_descending && may_be_null(s, cnk_sql_expr_value(term));
}

/* Equal sorts get equal codes, since SQLite sorts only once for windows that are written alike. */
static uint64_t identity_of(sql_tree *t, const sql_expr *e, uint64_t hash) {
    const uint64_t parts[] = {e->kind, e->number, e->from ? e->from->number : 0};
    const sql_expr *child;

    hash = cnk_sql_hash(hash, parts, sizeof parts);
    if (e->kind == EXPR_TEMPLATE) hash = cnk_sql_hash(hash, e->name, strlen(e->name));
    for (size_t n = 0; cnk_sql_tree_goes_on(t) && (child = cnk_sql_expr_child(e, n)) != NULL; n++)
        hash = identity_of(t, child, hash);
    return hash;
}

/* Returns a call that compares these terms, and gives the key of the last. */
static sql_expr *comparison(sql_tree *t, const sql_select *s, sql_exprs terms) {
    uint64_t identity = 0, differing = 0;
    for (size_t i = 0; i < terms.count; i++) {
        identity = identity_of(t, cnk_sql_expr_value(terms.at[i]), identity);
        differing |= (uint64_t)may_differ(s, terms.at[i]) << i;
    }

    const int64_t code = (int64_t)((identity << SQL_SORT_KEYS_MAX | differing) & INT64_MAX);
    sql_expr *call = cnk_sql_expr_of(t, EXPR_CALL, SQL_SORT_FUNCTION,
                                     cnk_sql_constant(t, s->at, SQL_TYPE_INTEGER, cnk_sql_integer(code)), NULL);
    for (size_t i = 0; i < terms.count; i++)
        cnk_sql_expr_add(t, call, terms.at[i]->kind == EXPR_ORDER ? terms.at[i]->args.at[0] : terms.at[i]);
    return call;
}

static sql_expr *written_as(sql_tree *t, const char *text, sql_expr *first, sql_expr *second) {
    return cnk_sql_expr_of(t, EXPR_TEMPLATE, text, first, second);
}

/* Returns the watched key of a term. The last such term compares the row. Without `compares`, any NULL counts. */
static sql_expr *watched(sql_tree *t, const sql_select *s, sql_exprs terms, size_t place, bool compares) {
    sql_expr *key = terms.at[place]->args.at[0];
    if (!compares || terms.count > SQL_SORT_KEYS_MAX)
        return written_as(t, "coalesce($1," SQL_SORT_FUNCTION "(1))", key, NULL);

    sql_expr *plain = written_as(t, "coalesce($1," SQL_SORT_FUNCTION "(0))", key, NULL);
    for (size_t i = place + 1; i < terms.count; i++)
        if (may_differ(s, terms.at[i])) return plain;
    return written_as(t, "iif(" SQL_SORT_FUNCTION "(),$1,$2)", comparison(t, s, (sql_exprs){terms.at, place + 1}),
                      plain);
}

static sql_expr *always_true(sql_tree *t, sql_expr *e) { return written_as(t, "(typeof($1) <> '')", e, NULL); }

/* A call would change a key's collation, and knows no ties under it. So further keys watch, which are equal in all rows. */
static void watch_aside(sql_tree *t, const sql_select *s, sql_exprs terms, sql_exprs *to) {
    for (size_t i = 0; i < terms.count && cnk_sql_ok(t->budget); i++)
        if (may_differ(s, terms.at[i])) cnk_sql_exprs_add(t, to, always_true(t, watched(t, s, terms, i, false)));
}

static bool is_result(const sql_select *s, const sql_expr *key) {
    return key->kind == EXPR_ALIAS && key->number < s->results.count && s->results.at[key->number] == key->args.at[0];
}

/* A result is watched itself, so that it is computed and sorted once. With `keeps_columns`, a plain column stays one. */
static void watch_in_place(sql_tree *t, const sql_select *s, sql_exprs terms, bool keeps_columns) {
    sql_exprs keys = {0};
    for (size_t i = 0; i < terms.count && cnk_sql_ok(t->budget); i++)
        cnk_sql_exprs_add(t, &keys, may_differ(s, terms.at[i]) ? watched(t, s, terms, i, true) : NULL);

    for (size_t i = 0; i < keys.count && cnk_sql_ok(t->budget); i++) {
        if (!keys.at[i]) continue;

        sql_expr **key = &terms.at[i]->args.at[0];
        if (is_result(s, *key) && !(keeps_columns && cnk_sql_expr_value(*key)->kind == EXPR_COLUMN))
            (*key)->args.at[0]->watched = keys.at[i];
        else
            *key = keys.at[i];
    }
}

/* SQLite drops such a sort, and may stop before the last group. */
static bool follows_groups(sql_tree *t, const sql_select *s, const sql_exprs *order) {
    bool follows = s->groups.count == order->count;
    for (size_t i = 0; follows && i < order->count; i++)
        follows = cnk_sql_expr_equals(t, s->groups.at[i], order->at[i]->args.at[0]);
    return follows;
}

static bool has_nulls_last(const sql_select *s, sql_exprs terms) {
    for (size_t i = 0; i < terms.count; i++)
        if (may_differ(s, terms.at[i]) && !cnk_sql_sorts_nulls_first(terms.at[i])) return true;
    return false;
}

/* Returns the table's column that a key merely passes on, or NULL. */
static sql_column *column_behind(const sql_expr *key) {
    while (key->kind == EXPR_COLUMN && key->from->query && !key->from->query->first->next)
        key = cnk_sql_expr_value(key->from->query->first->results.at[key->number]);
    return key->kind == EXPR_COLUMN && key->from->table ? &key->from->table->columns[key->number] : NULL;
}

static bool excludes_null(sql_tree *t, const sql_select *s, const sql_expr *key) {
    sql_exprs conditions = {0};
    cnk_sql_conjuncts_add(t, s->where, &conditions);

    for (size_t i = 0; i < conditions.count; i++) {
        const sql_expr *e = conditions.at[i];
        if (cnk_sql_expr_is(e, EXPR_INFIX, "IS NOT") && e->args.at[1]->type == SQL_TYPE_NULL &&
            cnk_sql_expr_equals(t, e->args.at[0], key))
            return true;
    }
    return false;
}

/* In a join, WHERE may read a key for rows that find no match, so it must not fail. */
static bool may_watch_rows(const sql_tree *t, const sql_select *s) {
    const bool is_one_table = s->from && s->from->table && !s->from->next;
    for (size_t i = 0; !is_one_table && i < s->groups.count; i++) {
        const sql_column *column = column_behind(s->groups.at[i]);
        if (column && column->source && cnk_sql_reading_can_fail(column->how)) return false;
    }
    return !t->has_collations && !t->has_volatile;
}

/* Any NULL counts that goes into the groups. A column must stay plain, so that groups.c can take it. That sees all rows
 * then, and otherwise WHERE does. */
static void watch_rows(sql_tree *t, sql_select *s, sql_exprs terms) {
    static const char test[] = "CASE WHEN $1 IS NULL THEN " SQL_SORT_FUNCTION "(1) IS NULL ELSE 1 END";

    for (size_t i = 0; i < terms.count && cnk_sql_ok(t->budget); i++) {
        sql_expr *key = s->groups.at[i];
        if (!may_differ(s, terms.at[i]) || excludes_null(t, s, key)) continue;

        sql_column *column = column_behind(key);
        if (column) {
            column->doubts_null = true;
            s->where = cnk_sql_expr_and(t, s->where, written_as(t, test, key, NULL));
        } else {
            s->groups.at[i] = terms.at[i]->args.at[0] = watched(t, s, terms, i, false);
        }
    }
}

static void watch_groups(sql_tree *t, sql_select *s, sql_exprs terms, bool sees_all) {
    for (size_t i = 0; i < terms.count && cnk_sql_ok(t->budget); i++)
        if (may_differ(s, terms.at[i]))
            s->having = cnk_sql_expr_and(t, s->having, always_true(t, watched(t, s, terms, i, sees_all)));
}

void cnk_sql_watch_query_order(sql_tree *t, sql_query *q) {
    sql_select *s = q->first;
    if (!cnk_sql_ok(t->budget) || s->next) return;

    const bool follows = follows_groups(t, s, &q->order);
    const bool shows_each_null = q->order.count == 1 && !s->where && !s->having;
    if (follows && !has_nulls_last(s, q->order))
        watch_groups(t, s, q->order, q == t->query && !q->limit && !t->has_collations);
    else if (follows && (q->limit || shows_each_null) && may_watch_rows(t, s))
        watch_rows(t, s, q->order);
    else if (t->has_collations)
        watch_aside(t, s, q->order, &q->order);
    else
        watch_in_place(t, s, q->order, s->is_distinct || (q != t->query && !q->limit));
}

void cnk_sql_watch_window_order(sql_tree *t, const sql_select *s, sql_expr *window) {
    sql_exprs terms = {0};
    if (t->has_collations) {
        watch_aside(t, s, window->order, &window->args);
        return;
    }

    for (size_t i = 0; i < window->args.count + window->order.count; i++)
        cnk_sql_exprs_add(t, &terms, cnk_sql_expr_child(window, i));
    watch_in_place(t, s, terms, true);
}
