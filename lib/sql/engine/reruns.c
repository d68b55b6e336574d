/* SQLite merges a subquery into its reader, stores its rows, or runs it as a co-routine, which begins anew for each pass of
 * its loop. From 3.41 on, that may be an inner loop. Only the plan tells:
 *
 *     CO-ROUTINE t1        the source of t1; MATERIALIZE is the other kind. A table of WITH has its own name here, such as w2
 *       SCAN t3 …
 *     SCAN t4 …            the outer loop
 *     SCAN t1              runs the co-routine for each row of t4. An automatic index would run it once
 *
 * Only the first subquery of a FROM becomes a co-routine. So a filler before it makes SQLite store it, and still push
 * conditions into it. That only saves time, and nothing depends on it. A volatile item must not run twice: unless the final
 * plan shows that it runs once, its rows go into a table of ours (hashed.h), which is filled once whatever the plan.
 *
 * An item that runs once is left alone, so it streams, and a LIMIT ends it early. */
#include "sql/engine/reruns.h"

#include <stdio.h>

#include "sql/engine/hashed.h"
#include "sql/engine/rewrite.h"
#include "sql/engine/typer.h"
#include "sql/engine/walk.h"

/* One leaf of FROM, with the plan of the whole statement. */
typedef struct check {
    sql_tree *tree;
    const sql_plan_line *plan;
    sql_from **leaves; /* by their numbers */
    sql_query *query;
    sql_select *select;
    sql_from *leaf;
} check;

/* ---- the plan ------------------------------------------------------------------------------------------------------- */

static bool begins_with(const sql_plan_line *line, const char *words) {
    return line && strncmp(line->text, words, strlen(words)) == 0;
}

/* Returns whether the line begins the leaf's source of this kind. */
static bool is_source(const sql_plan_line *line, const char *kind, const sql_from *f) {
    char own[16], shared[16];
    if (!begins_with(line, kind)) return false;

    const char *name = line->text + strlen(kind);
    snprintf(own, sizeof own, " t%u", f->number);
    snprintf(shared, sizeof shared, " w%u", f->with ? f->with->number : 0);
    return strcmp(name, own) == 0 || strcmp(name, shared) == 0;
}

static const sql_plan_line *source_of(const check *c, const sql_plan_line *loop, const char *kind) {
    const sql_plan_line *line = loop->before;
    while (line && !is_source(line, kind, c->leaf) && cnk_sql_tree_goes_on(c->tree)) line = line->before;
    return line;
}

/* A leaf with keys is a subquery around another of the same name. The outer one counts. */
static bool is_loop_of_leaf(const check *c, const sql_plan_line *line) {
    return line->item == c->leaf->number && !is_source(line->parent, "CO-ROUTINE", c->leaf) &&
           !is_source(line->parent, "MATERIALIZE", c->leaf);
}

static bool is_indexed(const sql_plan_line *loop) { return strstr(loop->text, " USING AUTOMATIC ") != NULL; }

/* Outer loops over a single row do not count. */
static bool is_inner(const check *c, const sql_plan_line *loop) {
    for (const sql_plan_line *line = loop->before; line && cnk_sql_tree_goes_on(c->tree); line = line->before) {
        const bool is_loop =
            begins_with(line, "SCAN ") || begins_with(line, "SEARCH ") || begins_with(line, "MULTI-INDEX ");
        const sql_from *outer = c->leaves[line->item];
        if (is_loop && !(outer && cnk_sql_has_rows_at_most(outer, 1))) return true;
    }
    return false;
}

/* Returns whether the lines below this one run once for each row of another query. */
static bool runs_for_each_row(const sql_plan_line *line) {
    return begins_with(line, "CORRELATED ") || begins_with(line, "RECURSIVE STEP");
}

/* The lines of a source stand between it and the next line that is not below it. */
static bool reads_topic(const check *c, const sql_plan_line *source) {
    for (const sql_plan_line *line = source->next; line && cnk_sql_tree_goes_on(c->tree); line = line->next) {
        if (line->depth <= source->depth) break;
        if (c->leaves[line->item] && c->leaves[line->item]->table) return true;
    }
    return false;
}

/* ---- queries -------------------------------------------------------------------------------------------------------- */

/* A hash join fills its table once. A recursive query reads its own rows one at a time. A function that reads other tables
 * runs for each of their rows. */
static bool may_be_stored(const check *c) {
    sql_from *f = c->leaf;
    if (f->hashed || f->stays_last) return false;
    if (f->kind == FROM_TABLE) return f->keys.count > 0;
    if (f->kind == FROM_FUNCTION) return c->tree->has_volatile && !cnk_sql_item_is_correlated(c->tree, f);
    return f->query != c->query && !cnk_sql_query_is_endless(f->query);
}

/* Returns whether the SELECT groups or sorts, and so reads all of its input before it gives a row. */
static bool reads_all_first(sql_tree *t, const sql_query *q, const sql_select *s) {
    for (size_t i = 0; i < s->results.count; i++)
        if (cnk_sql_has_window(t, s->results.at[i])) return true;
    return s->is_grouped || q->order.count;
}

/* A draw is made for each row of the join, so it depends on every leaf. */
static bool find_dependence(sql_walk *w, sql_expr **slot) {
    const sql_expr *e = *slot;
    if (e->from == w->arg || (e->from && e->from->stays_last) || cnk_sql_is_volatile_call(e)) w->arg = NULL;
    return w->arg != NULL;
}

/* Returns whether each row of the leaf joins the same rows of the other items. */
static bool is_unconditional(const check *c) {
    sql_walk w = {c->tree, find_dependence, c->leaf, .enters_queries = true};
    cnk_sql_walk_expr(&w, &c->select->where);
    for (sql_from *f = c->select->from; f && w.arg; f = f->next) {
        if (f->first) return false;

        cnk_sql_walk_expr(&w, &f->on);
        if (f->kind == FROM_FUNCTION && !f->stays_last) cnk_sql_walk_item(&w, f);
    }
    return w.arg != NULL;
}

static bool is_small_count(const sql_expr *e) {
    return e->kind == EXPR_VALUE && e->value.type == CNK_SQL_INTEGER && (uint64_t)e->value.integer <= INT32_MAX;
}

/* The first n rows of a join need only n rows of an unconditional leaf. So a LIMIT still ends the scan of a stored one. */
static void pass_limit_on(const check *c) {
    const sql_query *q = c->query;
    const sql_select *s = c->select;
    const sql_from *f = c->leaf;
    if (!f->query || f->query->limit || (f->with && f->with->hint[0])) return;
    if (!q->limit || !is_small_count(q->limit) || (q->offset && !is_small_count(q->offset))) return;
    if (q->first->next || s->is_distinct || reads_all_first(c->tree, q, s) || !is_unconditional(c)) return;

    const int64_t rows = q->limit->value.integer + (q->offset ? q->offset->value.integer : 0);
    f->query->limit = cnk_sql_constant(c->tree, f->at, SQL_TYPE_INTEGER, cnk_sql_integer(rows));
}

/* ---- the two steps -------------------------------------------------------------------------------------------------- */

/* Inside a correlated subquery, storing must not cost an early end. A volatile subquery draws anew for each run there. */
static bool gains_from_storing(const check *c, const sql_plan_line *loop, const sql_plan_line *source) {
    const sql_query *q = c->leaf->query;
    if ((!q || q->is_recursive) && !reads_topic(c, source)) return false; /* a series is as cheap as its copy */
    if (is_inner(c, loop)) return true;

    return q && runs_for_each_row(loop->parent) && !cnk_sql_item_is_volatile(c->tree, c->leaf) &&
           (reads_all_first(c->tree, c->query, c->select) || reads_all_first(c->tree, q, q->first));
}

/* SQLite would store a correlated subquery anew for each pass. */
static bool avoid(const check *c) {
    sql_from *f = c->leaf;
    if (!may_be_stored(c) || f->has_filler) return false;

    for (const sql_plan_line *line = c->plan; line && cnk_sql_tree_goes_on(c->tree); line = line->next) {
        if (!is_loop_of_leaf(c, line) || is_indexed(line)) continue;

        const sql_plan_line *source = source_of(c, line, "CO-ROUTINE");
        if (!source || !gains_from_storing(c, line, source) || cnk_sql_item_is_correlated(c->tree, f)) continue;

        pass_limit_on(c);
        return f->has_filler = true;
    }
    return false;
}

/* A table of WITH has the same rows for each reader. Another item has them for one run of its SELECT. */
static bool is_rerun(const check *c, const sql_plan_line *loop) {
    const bool is_stored = is_indexed(loop) || source_of(c, loop, "MATERIALIZE");
    if (is_stored && !cnk_sql_item_is_correlated(c->tree, c->leaf)) return false;

    for (const sql_plan_line *line = loop->parent; line && c->leaf->with; line = line->parent)
        if (runs_for_each_row(line)) return true;
    return is_inner(c, loop);
}

/* A leaf has several loops if SQLite merges a UNION ALL into its join. A merged subquery has none, and its own leaves are
 * checked. One with draws has an OFFSET and is never merged, so its loop can be missing only if we misread the plan. */
static bool runs_once(const check *c) {
    size_t loops = 0;
    for (const sql_plan_line *line = c->plan; line && cnk_sql_tree_goes_on(c->tree); line = line->next)
        if (is_loop_of_leaf(c, line) && (++loops > 1 || is_rerun(c, line))) return false;
    return loops == 1 || (c->leaf->query && !c->leaf->query->offset);
}

/* A table of WITH has a hint only if volatile.c has stored it. */
static bool forbid(const check *c) {
    sql_from *f = c->leaf;
    if (!may_be_stored(c) || (f->with && f->with->hint[0])) return false;
    if (!cnk_sql_item_is_volatile(c->tree, f) || runs_once(c)) return false;

    pass_limit_on(c);
    cnk_sql_hashed_store(c->tree, f, c->query);
    return true;
}

/* ---- all leaves ----------------------------------------------------------------------------------------------------- */

static bool list_leaf(const check *c) {
    c->leaves[c->leaf->number] = c->leaf;
    return false;
}

static bool visit_leaves(check *c, bool (*visit)(const check *c)) {
    bool has_changed = false;
    for (c->query = c->tree->queries; c->query; c->query = c->query->next)
        for (c->select = c->query->first; c->select && c->query->is_bound; c->select = c->select->next)
            for (c->leaf = c->select->leaves; c->leaf && cnk_sql_tree_goes_on(c->tree); c->leaf = c->leaf->next_leaf)
                has_changed |= visit(c);
    return has_changed;
}

static bool change_leaves(sql_tree *t, const sql_plan_line *plan, bool (*change)(const check *c)) {
    check c = {t, plan, .leaves = cnk_sql_pool_take(t->budget, &t->pool, (t->numbered + 1) * sizeof(sql_from *))};
    if (!c.leaves) return false;

    visit_leaves(&c, list_leaf);
    return visit_leaves(&c, change);
}

bool cnk_sql_reruns_are_possible(sql_tree *t) { return visit_leaves(&(check){.tree = t}, may_be_stored); }

bool cnk_sql_reruns_avoid(sql_tree *t, const sql_plan_line *plan) { return change_leaves(t, plan, avoid); }

bool cnk_sql_reruns_forbid(sql_tree *t, const sql_plan_line *plan) {
    return t->has_volatile && change_leaves(t, plan, forbid);
}
