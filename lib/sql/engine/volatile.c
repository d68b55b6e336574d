/* Gives a volatile expression one value for each row, though aliases, the typer and SQLite all copy expressions.
 *
 *     a subquery in FROM            gets an OFFSET, so SQLite neither merges it nor pushes conditions into it.
 *                                   reruns.c stores it if the plan would run it again
 *     a table of WITH               is computed once, or once for each outer row that it reads.
 *                                   An uncorrelated subquery in an expression becomes such a table
 *     a draw with several copies    becomes the column of a last leaf, once(draw), which has one row for each row before it
 *
 * A draw is a volatile call, or a correlated subquery with one. Its copies have the same place in the statement.
 * A draw without copies stays where it is, and costs nothing more. */
#include "platform/sql_syntax/lexer.h"
#include "sql/engine/hashed.h"
#include "sql/engine/once.h"
#include "sql/engine/rewrite.h"
#include "sql/engine/typer.h"
#include "sql/engine/walk.h"

bool cnk_sql_is_volatile_call(const sql_expr *e) {
    if (e->function) return e->function->flags & SQL_VOLATILE;
    if (e->kind != EXPR_CALL || e->args.count) return false; /* no volatile function has arguments */

    const int flags = cnk_sql_function_flags(cnk_text_of(e->name), 0);
    return flags > 0 && flags & SQL_VOLATILE;
}

static bool list_calls(sql_walk *w, sql_expr **slot) {
    if (cnk_sql_is_volatile_call(*slot)) cnk_sql_exprs_add(w->tree, w->arg, *slot);
    return true;
}

static sql_exprs calls_in(sql_tree *t, sql_expr *e) {
    sql_exprs calls = {0};
    cnk_sql_walk_expr(&(sql_walk){t, list_calls, &calls, .enters_queries = true}, &e);
    return calls;
}

static bool is_volatile_query(sql_tree *t, sql_query *q) { return calls_in(t, &(sql_expr){.query = q}).count > 0; }

bool cnk_sql_item_is_volatile(sql_tree *t, sql_from *item) {
    sql_exprs calls = {0};
    cnk_sql_walk_item(&(sql_walk){t, list_calls, &calls, .enters_queries = true}, item);
    return calls.count > 0;
}

/* ---- the bound tree ------------------------------------------------------------------------------------------------- */

/* If two expressions are equal, they get the same draws. */
static void share_draws(sql_tree *t, sql_expr *from, sql_expr *to) {
    if (!cnk_sql_expr_equals(t, from, to)) return;

    const sql_exprs given = calls_in(t, from), taken = calls_in(t, to);
    for (size_t i = 0; i < given.count && i < taken.count; i++) taken.at[i]->at = given.at[i]->at;
}

static bool share_with_groups(sql_walk *w, sql_expr **slot) {
    const sql_exprs *terms = w->arg;
    for (size_t i = 0; i < terms->count; i++) share_draws(w->tree, terms->at[i], *slot);
    return !cnk_sql_is_aggregate(w->tree, *slot);
}

/* As in PostgreSQL, a term that repeats a result means that result. */
static void share_with_results(sql_tree *t, const sql_select *s, const sql_exprs *terms) {
    for (size_t i = 0; i < terms->count && cnk_sql_ok(t->budget); i++) {
        sql_expr *term = terms->at[i]->kind == EXPR_ORDER ? terms->at[i]->args.at[0] : terms->at[i];
        for (size_t k = s->results.count; k-- > 0 && term->kind != EXPR_ALIAS;) share_draws(t, s->results.at[k], term);
    }
}

/* Two results that GROUP BY names keep their own draws, even if they are equal. */
static void share_terms(sql_tree *t, const sql_query *q, sql_select *s) {
    sql_exprs terms = {0};
    for (size_t i = 0; i < s->groups.count; i++) {
        size_t equals = 0;
        for (size_t k = 0; k < s->groups.count; k++) equals += cnk_sql_expr_equals(t, s->groups.at[i], s->groups.at[k]);
        if (equals == 1 || s->groups.at[i]->kind != EXPR_ALIAS) cnk_sql_exprs_add(t, &terms, s->groups.at[i]);
    }
    cnk_sql_walk_outputs(&(sql_walk){t, share_with_groups, .arg = &terms}, q, s);

    share_with_results(t, s, &s->groups);
    share_with_results(t, s, &s->distinct_on);
    if (!q->first->next) share_with_results(t, s, &q->order);
}

static bool store_subquery(sql_walk *w, sql_expr **slot) {
    sql_tree *t = w->tree;
    sql_expr *e = *slot;
    if (!e->query || !is_volatile_query(t, e->query) || cnk_sql_query_is_correlated(t, e->query))
        return e->kind != EXPR_ALIAS;

    if (e->kind == EXPR_EXISTS && !e->query->limit) e->query->limit = cnk_sql_expr(t, EXPR_NUMBER, e->at, "1");
    sql_with *with = cnk_sql_with_add(t, w->arg, e->query);
    if (with) e->query = cnk_sql_with_read(t, with);
    return true;
}

bool cnk_sql_volatile_share(sql_tree *t) {
    for (sql_query *q = t->has_volatile ? t->queries : NULL; q && cnk_sql_tree_goes_on(t); q = q->next) {
        if (!q->is_bound) continue;

        for (sql_select *s = q->first; s; s = s->next) share_terms(t, q, s);
        cnk_sql_walk_query(&(sql_walk){t, store_subquery, .arg = q}, q);
    }
    return cnk_sql_ok(t->budget);
}

/* ---- the typed tree: copies ----------------------------------------------------------------------------------------- */

typedef struct copies {
    const sql_expr *draw;
    sql_exprs all;
    bool has_hidden; /* the writer or SQLite makes more */
} copies;

static bool is_copy(const sql_expr *draw, const sql_expr *e) {
    return e->at == draw->at && e->kind == draw->kind && e->function == draw->function && e->number == draw->number;
}

static bool list_draws(sql_walk *w, sql_expr **slot) {
    sql_tree *t = w->tree;
    sql_expr *e = *slot;
    sql_exprs *draws = w->arg;
    const bool is_subquery = e->kind == EXPR_SUBQUERY || e->kind == EXPR_EXISTS;
    const bool is_draw = is_subquery ? is_volatile_query(t, e->query) && cnk_sql_query_is_correlated(t, e->query)
                                     : cnk_sql_is_volatile_call(e);
    if (!is_draw || !cnk_sql_work(t->budget, 5 * draws->count)) return true;

    for (size_t i = 0; i < draws->count; i++)
        if (is_copy(draws->at[i], e)) return false;
    cnk_sql_exprs_add(t, draws, e);
    return false;
}

static bool repeats_argument(const char *text) {
    for (const char *sign = strchr(text, '$'); sign; sign = strchr(sign + 1, '$'))
        if (strstr(sign + 1, (const char[]){'$', sign[1], '\0'})) return true;
    return false;
}

/* SQLite computes a window's terms to sort and again to compare. It computes a column's bound to scan and again to check. */
static bool copies_children(const sql_expr *e) {
    if (e->kind == EXPR_TEMPLATE) return repeats_argument(e->name);

    const bool compares = e->kind == EXPR_BETWEEN || e->kind == EXPR_IN ||
                          (e->kind == EXPR_INFIX && cnk_sql_is_among(cnk_text_of(e->name), "= < <= > >= is match"));
    for (size_t i = 0; compares && i < e->args.count; i++)
        if (e->args.at[i]->kind == EXPR_COLUMN) return true;
    return e->kind == EXPR_WINDOW;
}

static bool list_copies(sql_walk *w, sql_expr **slot) {
    copies *c = w->arg;
    sql_expr *e = *slot, *child;
    if (is_copy(c->draw, e)) {
        cnk_sql_exprs_add(w->tree, &c->all, e);
        return false;
    }

    const size_t before = c->all.count;
    for (size_t n = 0; (child = cnk_sql_expr_child(e, n)) != NULL; n++) cnk_sql_walk_expr(w, &child);
    if (e->query) cnk_sql_walk_query(w, e->query);
    c->has_hidden |= c->all.count > before && copies_children(e);
    return false;
}

static copies copies_in(sql_tree *t, const sql_expr *draw, sql_expr *e) {
    copies c = {.draw = draw};
    cnk_sql_walk_expr(&(sql_walk){t, list_copies, .arg = &c}, &e);
    return c;
}

/* ---- the typed tree: one value -------------------------------------------------------------------------------------- */

/* A group takes the value of one of its rows. */
static void draw_once(sql_tree *t, sql_select *s, const copies *c) {
    sql_expr *draw = cnk_sql_retyped(t, c->draw, c->draw->type);
    sql_from *leaf = cnk_sql_leaf_add(t, s, FROM_FUNCTION, JOIN_CROSS, s->levels);
    leaf->name = SQL_ONCE_TABLE;
    leaf->stays_last = true;
    cnk_sql_exprs_add(t, &leaf->args, draw);

    sql_expr *value = cnk_sql_expr_column(t, draw->at, leaf, 0);
    for (size_t i = 0; i < c->all.count && cnk_sql_ok(t->budget); i++) {
        value->type = c->all.at[i]->type;
        *c->all.at[i] = *value;
    }
}

/* An expression in FROM cannot see a last leaf, so it becomes a subquery with leaves of its own. To draw for each pair of
 * rows, the subquery of an ON reads the joined item. */
static void draw_inside(sql_tree *t, sql_expr *e, sql_from *joined) {
    sql_exprs draws = {0};
    sql_select *s = NULL;
    cnk_sql_walk_expr(&(sql_walk){t, list_draws, .arg = &draws}, &e);
    for (size_t i = 0; i < draws.count && cnk_sql_ok(t->budget); i++) {
        const copies c = copies_in(t, draws.at[i], e);
        if (!joined && c.all.count == 1 && !c.has_hidden) continue;
        if (!s) s = cnk_sql_select(t, e->at);
        draw_once(t, s, &c);
    }
    if (!s) return;

    while (joined && joined->first) joined = joined->first;
    if (joined)
        s->where = cnk_sql_expr_of(t, EXPR_TEMPLATE, "($1 IS $1)", cnk_sql_expr_column(t, e->at, joined, 0), NULL);
    cnk_sql_exprs_add(t, &s->results, cnk_sql_expr_result(t, cnk_sql_retyped(t, e, e->type), ""));
    *e = (sql_expr){.kind = EXPR_SUBQUERY, .at = e->at, .name = "", .type = e->type, .query = cnk_sql_query_of(t, s)};
}

static void draw_in_items(sql_tree *t, sql_from *first) {
    for (sql_from *f = first; f && !f->stays_last && cnk_sql_tree_goes_on(t); f = f->next) {
        sql_exprs conditions = {0};
        draw_in_items(t, f->first);
        cnk_sql_conjuncts_add(t, f->on, &conditions);
        for (size_t i = 0; i < conditions.count; i++) draw_inside(t, conditions.at[i], f);

        for (size_t i = 0; i < f->args.count; i++) {
            const sql_exprs values = f->kind == FROM_VALUES ? f->args.at[i]->args : (sql_exprs){&f->args.at[i], 1};
            for (size_t k = 0; k < values.count; k++) draw_inside(t, values.at[k], NULL);
        }
    }
}

typedef struct search {
    const sql_expr *draw;
    size_t count;
} search;

static bool count_outside_aggregates(sql_walk *w, sql_expr **slot) {
    search *s = w->arg;
    const sql_expr *e = *slot;
    s->count += is_copy(s->draw, e);
    return e->over || !e->function || !(e->function->flags & SQL_AGGREGATE);
}

/* Aggregates without GROUP BY may have no row to take a value from. Beside them, SQLite's random() becomes an aggregate too.
 * Returns whether the draw is such a call. */
static bool draw_as_aggregate(sql_tree *t, const sql_query *q, sql_select *s, const copies *c) {
    static const char source[] = "random()";
    const char *text = c->draw->name, *call = strstr(text, source);
    search outside = {c->draw, 0};
    if (!call || !s->is_grouped || s->groups.count) return false;

    cnk_sql_walk_outputs(&(sql_walk){t, count_outside_aggregates, .arg = &outside}, q, s);
    if (outside.count < c->all.count) return false;

    text = cnk_sql_tree_print(t, "%.*s" SQL_ONCE_TABLE "(%u)%s", (int)(call - text), text, ++t->numbered,
                              call + strlen(source));
    for (size_t i = 0; i < c->all.count; i++) c->all.at[i]->name = text;
    return true;
}

static void draw_in_select(sql_tree *t, const sql_query *q, sql_select *s) {
    /* In a join, SQLite would test WHERE random() < 0.5 for the rows of the first table alone. */
    const bool may_join = s->from && (s->from->next || !s->from->table);
    sql_select clauses = *s;
    sql_exprs draws = {0};
    clauses.from = NULL;
    cnk_sql_walk_select(&(sql_walk){t, list_draws, .arg = &draws}, q, &clauses);

    for (size_t i = 0; i < draws.count && cnk_sql_ok(t->budget); i++) {
        copies c = {.draw = draws.at[i]};
        cnk_sql_walk_select(&(sql_walk){t, list_copies, .arg = &c}, q, s);
        if (draw_as_aggregate(t, q, s, &c)) continue;
        if (c.all.count > 1 || c.has_hidden || s->levels || (may_join && copies_in(t, c.draw, s->where).all.count))
            draw_once(t, s, &c);
    }
    draw_in_items(t, s->from);
}

/* ---- the typed tree: tables of WITH --------------------------------------------------------------------------------- */

/* Returns the leaves that read the table from outside it, each as one of its columns. */
static sql_exprs readers_of(sql_tree *t, const sql_with *with) {
    sql_exprs readers = {0};
    for (const sql_query *q = t->queries; q; q = q->next)
        for (const sql_select *s = q->first; s && q->is_bound && q != with->query; s = s->next)
            for (sql_from *f = s->leaves; f && cnk_sql_tree_goes_on(t); f = f->next_leaf)
                if (f->with == with) cnk_sql_exprs_add(t, &readers, cnk_sql_expr_column(t, f->at, f, 0));
    return readers;
}

/* SQLite computes a correlated table for each reader, even AS MATERIALIZED. So they read a second one, which has its rows. */
static void store_for_each_run(sql_tree *t, sql_query *owner, sql_with *with, const sql_exprs *readers) {
    sql_query *copy = cnk_sql_with_read(t, with);
    sql_with *stored = cnk_sql_with_add(t, owner, copy);
    if (!cnk_sql_ok(t->budget)) return;

    sql_select *s = copy->first;
    while (s->results.count < with->query->first->results.count && cnk_sql_ok(t->budget)) { /* the hidden ones */
        sql_expr *column = cnk_sql_expr_column(t, s->at, s->from, s->results.count);
        cnk_sql_exprs_add(t, &s->results, cnk_sql_expr_result(t, column, ""));
    }

    stored->hint = "NOT MATERIALIZED ";
    cnk_sql_hashed_store(t, s->from, owner);
    for (size_t i = 0; i < readers->count; i++) readers->at[i]->from->with = stored;
}

/* A single reader may stop early, at the top or in a recursive table. There reruns.c decides by the plan. */
static void store_table(sql_tree *t, sql_query *owner, sql_with *with) {
    const sql_exprs readers = readers_of(t, with);
    const sql_from *top = t->query->first->leaves;
    while (top && top->with != with) top = top->next_leaf;

    const bool may_stop_early = readers.count == 1 && (top || with->query->is_recursive);
    if (with->hint[0] != 'M' && (may_stop_early || cnk_sql_query_is_endless(with->query))) {
        with->hint = "";
    } else if (cnk_sql_query_is_correlated(t, with->query)) {
        with->hint = "";
        store_for_each_run(t, owner, with, &readers);
    } else {
        with->hint = "MATERIALIZED ";
        cnk_sql_query_keep_apart(t, with->query); /* SQLite 3.38 would merge it */
    }
}

bool cnk_sql_volatile_draw_once(sql_tree *t) {
    for (sql_query *q = t->has_volatile ? t->queries : NULL; q && cnk_sql_tree_goes_on(t); q = q->next) {
        sql_exprs draws = {0};
        if (q->is_bound) cnk_sql_walk_query(&(sql_walk){t, list_draws, .arg = &draws}, q);
        if (!draws.count) continue;

        if (q != t->query) cnk_sql_query_keep_apart(t, q);
        for (sql_select *s = q->first; s && cnk_sql_tree_goes_on(t); s = s->next) draw_in_select(t, q, s);
    }

    for (sql_query *q = t->has_volatile ? t->queries : NULL; q; q = q->next)
        for (sql_with *with = q->with; with && q->is_bound && cnk_sql_tree_goes_on(t); with = with->next)
            if (with->number && is_volatile_query(t, with->query)) store_table(t, q, with);
    return cnk_sql_ok(t->budget);
}
