/* A join needs a column on the side that is looked up. For `ON lower(c.name) = o.name`, c becomes a subquery that computes
 * the key lower(c.name) once for each row, and SQLite indexes that. The subquery repeats the conditions on c alone, so they are
 * still pushed down. */
#include "sql/engine/calls.h"
#include "sql/engine/rewrite.h"
#include "sql/engine/walk.h"

enum { OWN = 1, OTHERS = 2, UNSTEADY = 4 };

/* Returns which leaves the expression reads. */
static unsigned reads(sql_tree *t, const sql_expr *e, const sql_from *leaf) {
    const sql_expr *child;
    unsigned found = e->query || (e->function && e->function->flags & SQL_VOLATILE) ? UNSTEADY : 0;
    if (e->kind == EXPR_COLUMN || e->kind == EXPR_KEY)
        found |= e->from == leaf && e->kind == EXPR_COLUMN ? OWN : OTHERS;
    for (size_t n = 0; cnk_sql_tree_goes_on(t) && (child = cnk_sql_expr_child(e, n)) != NULL; n++)
        found |= reads(t, child, leaf);
    return found;
}

/* Returns the side of an equality that reads only the leaf, if the other side reads only others. */
static sql_expr **own_side(sql_tree *t, sql_expr *e, const sql_from *leaf, sql_expr **ret_other) {
    for (size_t i = 0; i < 2 && cnk_sql_expr_is(e, EXPR_INFIX, "="); i++) {
        *ret_other = cnk_sql_expr_value(e->args.at[1 - i]);
        if (e->args.at[i]->kind != EXPR_ROW && reads(t, e->args.at[i], leaf) == OWN &&
            reads(t, *ret_other, leaf) == OTHERS)
            return &e->args.at[i];
    }
    return NULL;
}

static bool is_plain(const sql_expr *e) { return e->kind == EXPR_COLUMN || e->kind == EXPR_KEY; }

/* In an inner join, SQLite can turn the loops round, and look up a column of the other side instead. */
static bool can_look_up(const sql_select *s, const sql_from *leaf, const sql_expr *other) {
    const sql_from *f = s->from;
    while (f && f != other->from) f = f->next;
    return is_plain(other) && f && leaf->join == JOIN_INNER && f->join == JOIN_INNER;
}

/* One plain column spares a topic its copy. A subquery gets all its keys, since a column such as a window's start selects little. */
static bool needs_keys(sql_tree *t, const sql_select *s, const sql_from *leaf, const sql_exprs *conditions) {
    bool needs = false;
    for (size_t i = 0; i < conditions->count; i++) {
        sql_expr *other, **own = own_side(t, conditions->at[i], leaf, &other);
        if (!own) continue;
        const bool is_served = is_plain(cnk_sql_expr_value(*own)) || can_look_up(s, leaf, other);
        if (is_served && leaf->kind == FROM_TABLE) return false;
        needs |= !is_served;
    }
    return needs;
}

static void add_keys(sql_tree *t, sql_from *leaf, const sql_exprs *conditions) {
    leaf->is_used = cnk_sql_pool_take(t->budget, &t->pool, SQL_RESULTS_MAX * sizeof *leaf->is_used);
    for (size_t i = 0; i < conditions->count && cnk_sql_tree_goes_on(t); i++) {
        sql_expr *other, *e = conditions->at[i], **own = own_side(t, e, leaf, &other);
        if (reads(t, e, leaf) == OWN) leaf->filter = cnk_sql_expr_and(t, leaf->filter, e);
        if (!own) continue;
        sql_expr *key = cnk_sql_expr_column(t, e->at, leaf, leaf->keys.count);
        key->kind = EXPR_KEY;
        cnk_sql_exprs_add(t, &leaf->keys, *own);
        *own = key;
    }
}

/* Only the conditions that every row of the leaf must meet may filter it. */
static void rewrite_leaf(sql_tree *t, const sql_select *s, sql_from *leaf) {
    const bool is_inner = leaf->join == JOIN_INNER || leaf->join == JOIN_CROSS;
    sql_exprs conditions = {0};
    if (leaf->kind != FROM_TABLE && (leaf->kind != FROM_QUERY || leaf->query->is_recursive)) return;
    cnk_sql_conjuncts_add(t, leaf->on, &conditions);
    if (is_inner) cnk_sql_conjuncts_add(t, s->where, &conditions);
    if (!needs_keys(t, s, leaf, &conditions)) return;
    add_keys(t, leaf, &conditions);
    /* SQLite keeps the order of a CROSS JOIN. It might else look up the other side, by its plain columns alone. */
    if (is_inner && leaf->kind == FROM_QUERY && leaf != s->from) leaf->join = JOIN_CROSS;
}

static void rewrite_select(sql_tree *t, const sql_select *s) {
    for (const sql_from *f = s->from; f; f = f->next)
        if (f->join == JOIN_RIGHT || f->join == JOIN_FULL) return;
    /* The first leaf is looked up only by an outer query. */
    for (sql_from *f = s->from && s->from->next ? s->from->next : s->from; f && cnk_sql_tree_goes_on(t); f = f->next)
        rewrite_leaf(t, s, f);
}

bool cnk_sql_rewrite_joins(sql_tree *t) {
    for (const sql_query *q = t->queries; q; q = q->next)
        for (const sql_select *s = q->first; s && q->is_bound && cnk_sql_tree_goes_on(t); s = s->next)
            rewrite_select(t, s);
    return cnk_sql_ok(t->budget);
}
