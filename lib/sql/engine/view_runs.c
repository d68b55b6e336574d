/* A run sees one window of the followed tables, or some of their new records. It sees all other tables whole. */
#include "sql/engine/view_runs.h"

#include "sql/engine/datum.h"

#define BY_WINDOW "The view runs its SELECT once for each window, so "

static bool is_followed(const sql_tree *t, const sql_table *table) {
    return table && (t->passes_records ? table->about.kind == CNK_SQL_TOPIC : cnk_sql_has_windows(table));
}

/* The later SELECTs of a recursive query only go on from its first. */
static const sql_select *next_arm(const sql_query *q, const sql_select *s) { return q->is_recursive ? NULL : s->next; }

static bool follows(sql_tree *t, const sql_from *leaf) {
    for (const sql_select *s = leaf->query ? leaf->query->first : NULL; s; s = next_arm(leaf->query, s))
        for (const sql_from *f = s->leaves; f && cnk_sql_tree_goes_on(t); f = f->next_leaf)
            if (follows(t, f)) return true;
    return is_followed(t, leaf->table);
}

/* ---- a table drives a query if each row comes from one of its records ------------------------------------------------ */

static bool is_driven(sql_tree *t, const sql_query *q);

static bool drives(sql_tree *t, const sql_from *leaf) {
    return leaf->query ? is_driven(t, leaf->query) : is_followed(t, leaf->table);
}

/* Such a condition drops the rows that an outer join has made without a record. */
static bool needs_record(sql_tree *t, const sql_expr *e) {
    if (!e || !cnk_sql_tree_goes_on(t)) return false;
    if (e->kind == EXPR_COLUMN) return drives(t, e->from);
    if (e->kind == EXPR_BETWEEN || (e->kind == EXPR_IN && !e->query)) return needs_record(t, e->args.at[0]);
    if (e->kind != EXPR_INFIX) return false;
    if (cnk_sql_expr_is(e, EXPR_INFIX, "IS NOT") && e->args.at[1]->kind == EXPR_NULL)
        return e->args.at[0]->kind == EXPR_COLUMN && needs_record(t, e->args.at[0]);
    const bool is_and = cnk_sql_expr_is(e, EXPR_INFIX, "AND");
    if (!is_and && !cnk_sql_is_among(cnk_text_of(e->name), "= == <> != < <= > >= like")) return false;
    for (size_t i = 0; i < 2; i++)
        if ((is_and || e->args.at[i]->kind == EXPR_COLUMN) && needs_record(t, e->args.at[i])) return true;
    return false;
}

static bool joins_are_driven(sql_tree *t, const sql_from *first) {
    bool left = false;
    for (const sql_from *f = first; f && cnk_sql_tree_goes_on(t); f = f->next) {
        const bool right = f->kind == FROM_GROUP ? joins_are_driven(t, f->first) : drives(t, f);
        if (f == first || f->join == JOIN_RIGHT)
            left = right;
        else if (f->join == JOIN_FULL)
            left = left && right;
        else if (f->join != JOIN_LEFT)
            left = left || right || needs_record(t, f->on);
    }
    return left;
}

static bool is_driven(sql_tree *t, const sql_query *q) {
    for (const sql_select *s = q->first; s; s = next_arm(q, s))
        if (!joins_are_driven(t, s->from) && !needs_record(t, s->where)) return false;
    return true;
}

/* ---- parts that look at several runs -------------------------------------------------------------------------------- */

/* Returns the column whose value belongs to one run, if the expression only spells it. Else returns SQL_TOPIC. */
static size_t mark_of(sql_tree *t, sql_expr *e) {
    e = cnk_sql_expr_value(e);
    if (!cnk_sql_tree_goes_on(t)) return SQL_TOPIC;
    if ((e->kind == EXPR_CALL && e->args.count > 0 && cnk_sql_is_among(cnk_text_of(e->name), "iso coalesce")) ||
        (e->kind == EXPR_CAST && cnk_sql_is_among(cnk_text_of(e->name), "timestamp timestamptz text bigint")))
        return mark_of(t, e->args.at[0]);
    if (e->kind != EXPR_COLUMN) return SQL_TOPIC;
    if (e->from->query) return mark_of(t, e->from->query->first->results.at[e->number]);
    const bool marks =
        t->passes_records ? e->number == SQL_OFFSET : e->number == SQL_WINDOW_START || e->number == SQL_WINDOW_END;
    return marks && is_followed(t, e->from->table) ? e->number : SQL_TOPIC;
}

static bool has_mark(sql_tree *t, const sql_exprs *list) {
    for (size_t i = 0; i < list->count; i++)
        if (mark_of(t, list->at[i]) != SQL_TOPIC) return true;
    return false;
}

static bool names(sql_tree *t, const sql_expr *e, const sql_from *leaf) {
    for (size_t i = 0; i < e->args.count && cnk_sql_tree_goes_on(t); i++)
        if (names(t, e->args.at[i], leaf)) return true;
    return e->kind == EXPR_COLUMN && e->from == leaf;
}

/* Returns whether the condition keeps the leaf in the same run as another table. */
static bool ties(sql_tree *t, const sql_expr *e, const sql_from *leaf) {
    if (!e || e->kind != EXPR_INFIX || !cnk_sql_tree_goes_on(t)) return false;
    sql_expr *a = e->args.at[0], *b = e->args.at[1];
    if (cnk_sql_expr_is(e, EXPR_INFIX, "AND")) return ties(t, a, leaf) || ties(t, b, leaf);
    return e->name[0] == '=' && names(t, a, leaf) != names(t, b, leaf) && mark_of(t, a) != SQL_TOPIC &&
           mark_of(t, a) == mark_of(t, b);
}

static bool joins_tie(sql_tree *t, const sql_from *first, const sql_from *leaf) {
    for (const sql_from *f = first; f && cnk_sql_tree_goes_on(t); f = f->next)
        if (ties(t, f->on, leaf) || joins_tie(t, f->first, leaf)) return true;
    return false;
}

/* A pinned view keeps running. */
static void object(sql_tree *t, const char *sentence) {
    if (t->request->defines_view) cnk_sql_refuse(t, NULL, "%s", sentence);
    if (!t->view.warning) t->view.warning = sentence;
}

static void check_query(sql_tree *t, const sql_query *q, bool is_in_expression);

/* `spans` says that the expression's SELECT has rows of several runs. */
static void check_expr(sql_tree *t, const sql_expr *e, bool spans) {
    const sql_expr *child;
    if (!e || !cnk_sql_tree_goes_on(t)) return;
    for (size_t n = 0; (child = cnk_sql_expr_child(e, n)) != NULL; n++) check_expr(t, child, spans);
    if (e->query) check_query(t, e->query, true);
    if (spans && e->over && !has_mark(t, &e->over->args))
        object(t, BY_WINDOW "OVER begins anew in each. If you mean that, add window_start to PARTITION BY. Otherwise "
                            "write OVER in a query of the view.");
}

static void check_groups(sql_tree *t, const sql_query *q, const sql_select *s) {
    bool is_grouped = s->groups.count || s->having, is_distinct = s->is_distinct;
    for (size_t i = 0; i < s->results.count; i++) is_grouped |= cnk_sql_has_aggregate(t, s->results.at[i]);
    for (const sql_select *arm = q->first->next; arm; arm = arm->next)
        is_distinct |= strcmp(arm->combiner, "UNION ALL") != 0;
    if (is_grouped && !has_mark(t, &s->groups))
        object(t,
               BY_WINDOW "aggregates begin anew in each. If you mean that, add window_start to GROUP BY. For totals, "
                         "sum the view's rows in a query.");
    if ((is_distinct && !has_mark(t, &s->results)) || (s->distinct_on.count && !has_mark(t, &s->distinct_on)))
        object(t, BY_WINDOW "DISTINCT, UNION and the like compare only rows of one window. If you mean that, add "
                            "window_start to their columns.");
}

static void check_select(sql_tree *t, const sql_query *q, const sql_select *s, bool is_in_expression) {
    size_t followed = 0, loose = 0;
    for (const sql_from *f = s->leaves; f && cnk_sql_tree_goes_on(t); f = f->next_leaf) {
        if (f->query && f->query != q) check_query(t, f->query, false);
        if (!follows(t, f)) continue;
        followed++;
        loose += !ties(t, s->where, f) && !joins_tie(t, s->from, f);
    }
    if (loose > 0 && followed + is_in_expression > 1)
        object(t, t->passes_records
                      ? "The view reads its topic twice, but sees only records that arrive together, so it may miss "
                        "matches. Use latest() or tumble() for the second reading."
                      : BY_WINDOW "a join or a subquery finds no records of other windows. If you mean that, add "
                                  "a.window_start = b.window_start. Otherwise join the view's rows in a query.");
    const bool spans = followed > 0 && !is_in_expression && !t->passes_records;
    if (spans && cnk_sql_ok(t->budget)) check_groups(t, q, s);
    if (spans && (q->limit || q->offset) && t->request->defines_view)
        object(t, BY_WINDOW "LIMIT and OFFSET begin anew in each. If you mean that, write QUALIFY row_number() OVER "
                            "(PARTITION BY window_start ORDER BY x) <= n.");
    for (const sql_from *f = s->from; f; f = f->next) check_expr(t, f->on, spans);
    for (size_t i = 0; i < s->results.count; i++) check_expr(t, s->results.at[i], spans);
    for (size_t i = 0; i < q->order.count; i++) check_expr(t, q->order.at[i], spans);
    check_expr(t, s->where, spans);
    check_expr(t, s->having, spans);
    check_expr(t, s->qualify, spans);
}

static void check_query(sql_tree *t, const sql_query *q, bool is_in_expression) {
    for (const sql_select *s = q->first; s && !t->view.warning && cnk_sql_tree_goes_on(t); s = s->next)
        check_select(t, q, s, is_in_expression);
}

void cnk_sql_view_check_runs(sql_tree *t) {
    size_t followed = 0;
    for (size_t i = 0; i < t->catalog->count; i++) followed += is_followed(t, t->catalog->tables[i]);
    if (t->passes_records && (followed != 1 || t->spanning)) return; /* the view refuses these itself */

    const bool has_records = is_driven(t, t->query);
    if (!has_records && t->passes_records && t->request->defines_view)
        cnk_sql_refuse(t, NULL,
                       "each row of this view must come from a record of the topic that it follows, or it would be "
                       "written again and again. Begin each FROM with that topic, and use JOIN or LEFT JOIN. Any other "
                       "query needs a window");

    check_query(t, t->query, false);
    if (!has_records && !t->passes_records && cnk_sql_ok(t->budget))
        object(t, BY_WINDOW "a row that comes from no record of a window is written again for each. To avoid that, "
                            "begin each FROM with the windowed table, and use JOIN or LEFT JOIN.");
}
