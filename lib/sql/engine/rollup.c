/* ROLLUP reads its input once, and joins each row with the levels 0 to n. A level keeps so many terms.
 *
 *     SELECT a, count(*) FROM t GROUP BY ROLLUP (a) HAVING c   becomes
 *
 *     SELECT k, coalesce(n, 0) FROM (VALUES (0)) LEFT JOIN (
 *         SELECT CASE WHEN level >= 1 THEN a END k, level, count(*) n FROM t CROSS JOIN (VALUES (0), (1)) GROUP BY 1, 2
 *     ) WHERE c
 *
 * The LEFT JOIN gives the grand total of an empty input. The outer SELECT gets new expressions, since aliases in the inner
 * WHERE share the old ones. */
#include "sql/engine/binder.h"
#include "sql/engine/rewrite.h"
#include "sql/engine/walk.h"

enum { GROUPING_ARGUMENTS_MAX = 31 };

typedef struct rollup {
    sql_tree *tree;
    sql_select *inner;
    sql_from *groups; /* the leaf with the inner SELECT. Its columns are the terms, the level, and the aggregates */
    sql_exprs terms;
    size_t *levels; /* the first that keeps each term */
    size_t level_max;
} rollup;

static sql_expr *number(const rollup *r, size_t n) {
    return cnk_sql_expr(r->tree, EXPR_NUMBER, r->inner->at, cnk_sql_tree_print(r->tree, "%zu", n));
}

/* Returns the first term that is this expression, or their count. A constant is a term only as the result that is named. */
static size_t term_of(const rollup *r, const sql_expr *e) {
    const bool is_constant = e->kind <= EXPR_PARAMETER;
    for (size_t i = 0; i < r->terms.count; i++)
        if (is_constant ? e == r->terms.at[i] : cnk_sql_expr_equals(r->tree, e, r->terms.at[i])) return i;
    return r->terms.count;
}

/* Lets the inner SELECT compute a value, and returns its column. */
static sql_expr *lift(const rollup *r, sql_expr *value) {
    cnk_sql_exprs_add(r->tree, &r->inner->results, cnk_sql_expr_result(r->tree, value, ""));
    return cnk_sql_expr_column(r->tree, value->at, r->groups, r->inner->results.count - 1);
}

/* ---- the inner SELECT ----------------------------------------------------------------------------------------------- */

static sql_from *add_numbers(const rollup *r, sql_select *s, size_t last) {
    sql_tree *t = r->tree;
    sql_from *leaf = cnk_sql_leaf_add(t, s, FROM_VALUES, JOIN_CROSS, NULL);
    sql_expr *name = cnk_sql_expr(t, EXPR_NAME, s->at, "level");
    name->label = "column1";
    cnk_sql_exprs_add(t, &leaf->column_names, name);

    for (size_t n = 0; n <= last; n++)
        cnk_sql_exprs_add(t, &leaf->args, cnk_sql_expr_of(t, EXPR_ROW, "", number(r, n), NULL));
    return leaf;
}

/* A term that is repeated has its lowest level. */
static void list_terms(rollup *r, const sql_select *s) {
    sql_tree *t = r->tree;
    r->levels = cnk_sql_pool_take(t->budget, &t->pool, s->groups.count * sizeof *r->levels);
    for (size_t i = 0; i < s->groups.count && cnk_sql_ok(t->budget); i++) {
        sql_expr *term = cnk_sql_expr_value(s->groups.at[i]);
        const size_t level = i < s->group_levels.count ? s->group_levels.at[i]->number : 0, place = term_of(r, term);
        if (place == r->terms.count || level < r->levels[place]) r->levels[place] = level;
        if (place == r->terms.count) cnk_sql_exprs_add(t, &r->terms, term);
        if (level > r->level_max) r->level_max = level;
    }
}

static void group_by_levels(const rollup *r) {
    sql_tree *t = r->tree;
    sql_select *s = r->inner;
    s->levels = add_numbers(r, s, r->level_max);
    s->levels->stays_last = true;
    sql_expr *level = cnk_sql_expr_column(t, s->at, s->levels, 0);

    for (size_t i = 0; i < r->terms.count; i++) {
        sql_expr *is_kept = cnk_sql_expr_of(t, EXPR_INFIX, ">=", level, number(r, r->levels[i]));
        sql_expr *key = cnk_sql_expr_of(t, EXPR_CASE, "", is_kept, r->terms.at[i]);
        cnk_sql_expr_add(t, key, cnk_sql_expr(t, EXPR_NULL, s->at, ""));
        key->at = r->terms.at[i]->at;
        key->is_rolled_up = true;
        cnk_sql_exprs_add(t, &s->groups, key);
    }
    cnk_sql_exprs_add(t, &s->groups, level);
    for (size_t i = 0; i < s->groups.count; i++) (void)lift(r, s->groups.at[i]);
}

/* ---- the outer SELECT ----------------------------------------------------------------------------------------------- */

static sql_expr *lift_aggregate(const rollup *r, sql_expr *call) {
    static const struct {
        const char *name, *text;
        sql_expr_kind kind;
    } of_no_rows[] = {{"count", "0", EXPR_NUMBER},
                      {"total", "0.0", EXPR_NUMBER},
                      {"json_group_array", "[]", EXPR_STRING},
                      {"json_group_object", "{}", EXPR_STRING}};
    sql_expr *column = lift(r, call);

    for (size_t i = 0; i < sizeof of_no_rows / sizeof *of_no_rows; i++)
        if (strcmp(call->name, of_no_rows[i].name) == 0)
            return cnk_sql_expr_of(r->tree, EXPR_CALL, "coalesce", column,
                                   cnk_sql_expr(r->tree, of_no_rows[i].kind, call->at, of_no_rows[i].text));
    return column;
}

/* Returns a bit for each argument that the level leaves out. The last argument has the lowest. */
static size_t grouping_at(const rollup *r, const sql_expr *call, size_t level) {
    size_t bits = 0;
    for (size_t i = 0; i < call->args.count && cnk_sql_ok(r->tree->budget); i++) {
        const size_t term = term_of(r, cnk_sql_expr_value(call->args.at[i]));
        if (term == r->terms.count)
            cnk_sql_refuse(r->tree, call->args.at[i]->at, "GROUPING takes only terms of its own GROUP BY" SQL_PLACE);
        else
            bits = bits << 1 | (level < r->levels[term]);
    }
    return bits;
}

/* The level of an empty input is NULL, so it reaches ELSE. */
static sql_expr *grouping_of(const rollup *r, const sql_expr *call) {
    sql_tree *t = r->tree;
    if (!call->args.count || call->args.count > GROUPING_ARGUMENTS_MAX || call->is_distinct ||
        cnk_sql_expr_child(call, call->args.count))
        cnk_sql_refuse(t, call->at, "GROUPING takes 1 to %d terms of GROUP BY, and no clause" SQL_PLACE,
                       GROUPING_ARGUMENTS_MAX);

    sql_expr *e = cnk_sql_expr_of(t, EXPR_CASE, "", cnk_sql_expr_column(t, call->at, r->groups, r->terms.count), NULL);
    for (size_t level = 0; level <= r->level_max; level++) {
        cnk_sql_expr_add(t, e, number(r, level));
        cnk_sql_expr_add(t, e, number(r, grouping_at(r, call, level)));
    }
    cnk_sql_expr_add(t, e, number(r, grouping_at(r, call, 0)));
    return e;
}

static bool is_input(const rollup *r, const sql_expr *e) {
    const sql_from *leaf = r->inner->leaves;
    while (leaf && leaf != e->from) leaf = leaf->next_leaf;
    return leaf != NULL;
}

enum { READS_INPUT = 1, READS_OTHERS = 2 };

static unsigned tables_read(const rollup *r, const sql_expr *e) {
    const sql_expr *child;
    unsigned found = 0;
    if (e->kind == EXPR_COLUMN) return is_input(r, e) ? READS_INPUT : READS_OTHERS;

    for (size_t n = 0; cnk_sql_tree_goes_on(r->tree) && (child = cnk_sql_expr_child(e, n)) != NULL; n++)
        found |= tables_read(r, child);
    return found;
}

static sql_exprs copy_list(sql_tree *t, sql_exprs list) {
    sql_exprs copy = {0};
    for (size_t i = 0; i < list.count; i++) cnk_sql_exprs_add(t, &copy, list.at[i]);
    return copy;
}

static sql_expr *copy_node(sql_tree *t, const sql_expr *e) {
    sql_expr *copy = cnk_sql_expr(t, EXPR_NULL, e->at, "");
    if (!cnk_sql_ok(t->budget)) return copy;

    *copy = *e;
    copy->args = copy_list(t, e->args);
    copy->order = copy_list(t, e->order);
    return copy;
}

/* Returns the outer form of a term, an aggregate or GROUPING, and NULL for other expressions. */
static sql_expr *replacement_of(const rollup *r, sql_expr *e, bool is_in_subquery) {
    sql_tree *t = r->tree;
    if (e->kind >= EXPR_STAR || e->kind == EXPR_ALIAS) return NULL;

    const size_t term = term_of(r, e);
    if (term < r->terms.count && (!is_in_subquery || tables_read(r, e)))
        return cnk_sql_expr_column(t, e->at, r->groups, term);
    if (is_input(r, e))
        cnk_sql_refuse(t, e->at, "beside ROLLUP or GROUPING, %.60s must be in GROUP BY or in an aggregate" SQL_PLACE,
                       e->name);

    /* An aggregate in a subquery is ours if it reads only our tables. */
    if (e->kind != EXPR_CALL || (is_in_subquery && tables_read(r, e) != READS_INPUT)) return NULL;
    if (strcmp(e->name, "grouping") == 0) return grouping_of(r, e);
    return cnk_sql_is_aggregate(t, e) ? lift_aggregate(r, e) : NULL;
}

static bool read_groups(sql_walk *w, sql_expr **slot) {
    sql_expr *replacement = replacement_of(w->arg, *slot, w->scope != NULL);
    if (replacement)
        *slot = replacement;
    else if (!w->scope)
        *slot = copy_node(w->tree, *slot);
    return !replacement;
}

static void rewrite_select(sql_tree *t, const sql_query *q, sql_select *s) {
    rollup r = {.tree = t, .inner = cnk_sql_select(t, s->at)};
    list_terms(&r, s);
    if (!cnk_sql_ok(t->budget)) return;

    *r.inner = (sql_select){.at = s->at, .from = s->from, .leaves = s->leaves, .where = s->where, .is_bound = true};
    s->from = s->leaves = NULL;
    s->groups = (sql_exprs){0};

    bool has_grand_total = true;
    for (size_t i = 0; i < r.terms.count; i++) has_grand_total &= r.levels[i] > 0;
    if (has_grand_total) (void)add_numbers(&r, s, 0);
    r.groups = cnk_sql_leaf_add(t, s, FROM_QUERY, has_grand_total ? JOIN_LEFT : JOIN_INNER, NULL);
    r.groups->query = cnk_sql_query_of(t, r.inner);
    r.groups->query->is_bound = true;
    group_by_levels(&r);

    cnk_sql_walk_outputs(&(sql_walk){t, read_groups, &r, .enters_queries = true}, q, s);
    s->where = s->having;
    s->having = NULL;
}

bool cnk_sql_rewrite_rollups(sql_tree *t) {
    for (const sql_query *q = t->queries; q; q = q->next)
        for (sql_select *s = q->first; s && q->is_bound && cnk_sql_tree_goes_on(t); s = s->next) {
            if (!s->rolls_up || !s->groups.count) continue;
            if (t->request->for_view || t->dialect == CNK_SQL_UNTYPED)
                return cnk_sql_refuse(t, s->at,
                                      "a view has no ROLLUP or GROUPING" SQL_PLACE
                                      ". Write a SELECT for each grouping, and combine them with UNION ALL");
            rewrite_select(t, q, s);
        }
    return cnk_sql_ok(t->budget);
}
