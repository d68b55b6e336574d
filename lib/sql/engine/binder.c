/* Goes through the clauses of each query. Its scopes alternate: one for a query's WITH, and inside it one for each SELECT. */
#include "sql/engine/binder.h"

#include "sql/engine/pg_forms.h"

#include "sql/engine/functions.h"
#include "sql/engine/rewrite.h"

static void note_spanning(sql_tree *t, bool spans, const char *part) {
    if (spans && !t->spanning) t->spanning = part;
}

/* ---- expressions ---------------------------------------------------------------------------------------------------- */

static void bind_exprs(sql_tree *t, const sql_scope *scope, const sql_exprs *list) {
    for (size_t i = 0; i < list->count; i++) cnk_sql_bind_expr(t, scope, &list->at[i]);
}

/* Copies what the window takes from an earlier one of the SELECT, which is bound. */
static void extend_window(sql_tree *t, const sql_select *s, sql_expr *w) {
    for (size_t i = 0; s && i < s->windows.count && s->windows.at[i] != w; i++) {
        const sql_expr *base = s->windows.at[i];
        if (!cnk_sql_names_match(base->label, w->name)) continue;
        if (w->args.count || (w->order.count && base->order.count) || (base->filter && (w->filter || w->order.count)))
            cnk_sql_refuse(t, w->at, "a window changes a part of the window %.60s" SQL_PLACE ". Write it out", w->name);
        w->args = base->args;
        if (!w->order.count) w->order = base->order;
        if (!w->filter) w->filter = base->filter;
        return;
    }
    cnk_sql_refuse(t, w->at, "no such window: %.60s" SQL_PLACE ". Define it with WINDOW name AS (...)", w->name);
}

static void check_untyped(sql_tree *t, const sql_expr *e) {
    if (e->kind == EXPR_CALL && !cnk_sql_function_is_offered(e->name))
        cnk_sql_refuse(t, e->at, "no such function: %.60s" SQL_PLACE ". chronik-sql-reference(7) lists the functions",
                       e->name);
    if (e->kind == EXPR_CALL && e->order.count)
        cnk_sql_refuse(t, e->order.at[0]->at, "an aggregate has no order" SQL_PLACE ". Sort its rows in a subquery");
    if (e->kind == EXPR_CAST && e->is_new_form)
        cnk_sql_refuse(t, e->at,
                       "this cast is not offered" SQL_PLACE
                       ". Write CAST(x AS INTEGER), millis('2026-12-24') or ago('1h')");
    if (e->kind == EXPR_INFIX && (strpbrk(e->name, "~#@^?") || cnk_sql_is_among(cnk_text_of(e->name), "ILIKE") ||
                                  strcmp(e->name, "SIMILAR TO") == 0))
        cnk_sql_refuse(t, e->at, "%s is not offered" SQL_PLACE ". Write LIKE, GLOB, ->> or power()", e->name);
}

void cnk_sql_bind_expr(sql_tree *t, const sql_scope *scope, sql_expr **slot) {
    sql_expr *e = *slot;
    if (!e || !cnk_sql_tree_goes_on(t)) return;
    if (e->kind == EXPR_NAME) {
        *slot = cnk_sql_lookup(t, scope, e);
        return;
    }
    sql_scope inside = *scope;
    const bool is_aggregate = cnk_sql_is_aggregate(t, e);
    if (is_aggregate && inside.clause == SQL_IN_GROUPS) inside.clause = SQL_IN_ROWS;
    note_spanning(t, is_aggregate, "an aggregate");
    note_spanning(t, e->over, "a window function");
    if (t->dialect == CNK_SQL_UNTYPED) check_untyped(t, e);
    t->has_volatile |= t->dialect != CNK_SQL_UNTYPED && cnk_sql_is_volatile_call(e);
    if (scope->select && cnk_sql_expr_is(e, EXPR_CALL, "grouping")) scope->select->rolls_up = true;
    bind_exprs(t, &inside, &e->args);
    bind_exprs(t, &inside, &e->order);
    cnk_sql_bind_expr(t, &inside, &e->filter);
    cnk_sql_bind_expr(t, &inside, &e->over);
    if (e->kind == EXPR_WINDOW && e->name) extend_window(t, scope->select, e);
    if (e->query) cnk_sql_bind_query(t, scope, e->query);
}

/* ---- results -------------------------------------------------------------------------------------------------------- */

/* In the name of a result, latest(t) is [#0], filled up with blanks. Clients and the consumers of views know these names. */
static const char *with_numbered_calls(sql_tree *t, const sql_expr *result) {
    const size_t len = strlen(result->name);
    char *name = result->name[0] ? cnk_sql_pool_text(t->budget, &t->pool, (cnk_text){result->name, len}) : NULL;
    if (!name) return "";
    for (const sql_table_call *call = t->calls; call && cnk_sql_work(t->budget, 5); call = call->next) {
        if (call->begin < result->at || call->end > result->at + len) continue;
        const char *number = cnk_sql_tree_print(t, "[#%s]", call->table->module + 1);
        char *begin = memset(name + (call->begin - result->at), ' ', (size_t)(call->end - call->begin));
        for (size_t i = 0; number[i]; i++) begin[i] = number[i];
    }
    return name;
}

static void bind_result(sql_tree *t, const sql_scope *scope, sql_expr *result) {
    sql_expr **slot = &result->args.at[0], *const *named = slot;
    while ((*named)->kind == EXPR_COLLATE && scope->query != t->query) named = &(*named)->args.at[0];
    const sql_expr *name = (*named)->kind == EXPR_NAME ? *named : NULL;
    cnk_sql_bind_expr(t, scope, slot);
    if (result->is_alias || !cnk_sql_ok(t->budget)) return;
    if (name)
        result->name = (*named)->kind == EXPR_COLUMN ? (*named)->name : name->name;
    else if (t->dialect != CNK_SQL_POSTGRES)
        result->name = with_numbered_calls(t, result);
    result->label = result->name;
}

static void bind_results(sql_tree *t, const sql_scope *scope) {
    sql_select *s = scope->select;
    sql_exprs results = {0};
    for (size_t i = 0; i < s->results.count && cnk_sql_tree_goes_on(t); i++) {
        sql_expr *e = s->results.at[i];
        if (e->kind == EXPR_STAR) {
            cnk_sql_star_open(t, s, e, &results);
        } else {
            bind_result(t, scope, e);
            cnk_sql_exprs_add(t, &results, e);
        }
        if (results.count > SQL_RESULTS_MAX)
            cnk_sql_refuse(t, e->at, "a SELECT has more than %d columns" SQL_PLACE, SQL_RESULTS_MAX);
    }
    s->results = results;
}

/* The second a of a subquery is a:1. As in SQLite, a TRUE without an alias is named by its place. */
static void number_labels(sql_tree *t, const sql_exprs *results) {
    for (size_t i = 0; i < results->count; i++) {
        sql_expr *r = results->at[i];
        if (r->args.at[0]->kind == EXPR_BOOLEAN && !r->is_alias) r->label = cnk_sql_tree_print(t, "column%zu", i + 1);
        const char *plain = r->label;
        for (size_t k = 0, n = 0; k < i && cnk_sql_work(t->budget, 10) && cnk_sql_ok(t->budget); k++)
            if (cnk_sql_names_match(results->at[k]->label, r->label))
                r->label = cnk_sql_tree_print(t, "%s:%zu", plain, ++n);
    }
}

/* ---- GROUP BY and ORDER BY ------------------------------------------------------------------------------------------ */

static sql_expr **behind_collate(sql_expr **slot) {
    while ((*slot)->kind == EXPR_COLLATE || (*slot)->kind == EXPR_ORDER) slot = &(*slot)->args.at[0];
    return slot;
}

/* A whole number is the place of a result. */
static bool bind_position(sql_tree *t, const sql_select *s, sql_expr **slot) {
    const sql_expr *e = *slot;
    int64_t position;
    while (cnk_sql_expr_is(e, EXPR_PREFIX, "+")) e = e->args.at[0];
    if (e->kind != EXPR_NUMBER || !cnk_sql_integer_read(cnk_text_of(e->name), &position)) return false;
    if (position >= 1 && (uint64_t)position <= s->results.count)
        *slot = cnk_sql_alias_of(t, e->at, s, (size_t)position - 1);
    else
        cnk_sql_refuse(t, e->at, "there is no result %s" SQL_PLACE ". Write a number from 1 to %zu", e->name,
                       s->results.count);
    return true;
}

static bool has_column(sql_tree *t, const sql_expr *e) {
    const sql_expr *child;
    for (size_t n = 0; cnk_sql_tree_goes_on(t) && (child = cnk_sql_expr_child(e, n)) != NULL; n++)
        if (has_column(t, child)) return true;
    return e->kind == EXPR_COLUMN || e->query;
}

static void bind_groups(sql_tree *t, const sql_scope *scope) {
    sql_select *s = scope->select;
    for (size_t i = 0; i < s->groups.count && cnk_sql_tree_goes_on(t); i++)
        if (!bind_position(t, s, behind_collate(&s->groups.at[i]))) cnk_sql_bind_expr(t, scope, &s->groups.at[i]);
    for (size_t i = 0; s->groups_by_all && i < s->results.count && cnk_sql_tree_goes_on(t); i++) {
        const sql_expr *r = s->results.at[i];
        if (has_column(t, r) && !cnk_sql_has_aggregate(t, r) && !cnk_sql_has_window(t, r))
            cnk_sql_exprs_add(t, &s->groups, cnk_sql_alias_of(t, r->at, s, i));
    }
}

/* ORDER BY count means count(*). But beside date(at), only PostgreSQL's dialect takes ORDER BY date away from a field. */
static bool is_called(sql_tree *t, const sql_expr *result, const char *name) {
    return t->dialect != CNK_SQL_UNTYPED && cnk_sql_names_match(cnk_sql_implied_name(result), name) &&
           (t->dialect == CNK_SQL_POSTGRES || cnk_sql_has_aggregate(t, result) || cnk_sql_has_window(t, result));
}

/* A bare name is a result's alias first, and then the name of the only result that has it. */
static void bind_term(sql_tree *t, const sql_scope *scope, sql_expr **term) {
    const sql_select *s = scope->select;
    sql_expr **slot = behind_collate(term), *e = *slot;
    if (!cnk_sql_tree_goes_on(t) || bind_position(t, s, slot)) return;

    const sql_expr *whole = (*term)->kind == EXPR_ORDER ? (*term)->args.at[0] : *term;
    if (t->budget->is_checked && whole->kind == EXPR_COLLATE) { /* before COLLATE, a name is not bare */
        cnk_sql_bind_expr(t, scope, term);
        return;
    }

    sql_expr *result = e->kind == EXPR_NAME ? cnk_sql_lookup_alias(t, s, e) : NULL;
    for (size_t i = 0; !result && e->kind == EXPR_NAME && !e->number && i < s->results.count; i++)
        if (strcmp(s->results.at[i]->name, e->name) == 0 && cnk_sql_expr_value(s->results.at[i])->kind == EXPR_COLUMN)
            result = cnk_sql_alias_of(t, e->at, s, i);
    for (size_t i = 0; !result && e->kind == EXPR_NAME && i < s->results.count; i++)
        if (is_called(t, s->results.at[i], e->name)) result = cnk_sql_alias_of(t, e->at, s, i);
    if (result)
        *slot = result;
    else
        cnk_sql_bind_expr(t, scope, term);
}

/* Compares an expression that is not bound with one that is. */
static bool is_written_as(sql_tree *t, const sql_expr *e, const sql_expr *bound) {
    if (e->kind == EXPR_NAME)
        return bound->kind == EXPR_COLUMN &&
               (cnk_sql_names_match(e->name, bound->name) ||
                (e->number && cnk_sql_names_match(e->name + e->number + 1, bound->name) && bound->from->alias &&
                 cnk_sql_same_name((cnk_text){e->name, e->number}, cnk_text_of(bound->from->alias))));
    bool same = cnk_sql_tree_goes_on(t) && e->kind == bound->kind && !e->query && !e->over && !e->filter &&
                e->args.count == bound->args.count && e->is_distinct == bound->is_distinct &&
                strcmp(e->name, bound->name) == 0;
    for (size_t i = 0; same && i < e->args.count; i++) same = is_written_as(t, e->args.at[i], bound->args.at[i]);
    return same;
}

static void bind_combined_term(sql_tree *t, const sql_query *q, sql_expr **term) {
    sql_expr **slot = behind_collate(term), *e = *slot;
    if (!cnk_sql_tree_goes_on(t) || bind_position(t, q->first, slot)) return;
    for (const sql_select *s = q->first; s; s = s->next) {
        const sql_expr *alias = e->kind == EXPR_NAME ? cnk_sql_lookup_alias(t, s, e) : NULL;
        for (size_t i = 0; i < s->results.count; i++)
            if (alias ? i == alias->number : is_written_as(t, e, s->results.at[i]->args.at[0])) {
                *slot = cnk_sql_alias_of(t, e->at, q->first, i);
                return;
            }
    }
    cnk_sql_refuse(t, e->at,
                   "a term of ORDER BY is no result of the combined SELECTs" SQL_PLACE
                   ". Write a result's name or number");
}

/* ---- queries -------------------------------------------------------------------------------------------------------- */

static void bind_select(sql_tree *t, const sql_scope *of_query, sql_select *s) {
    sql_query *q = of_query->query;
    sql_scope scope = {.outer = of_query, .query = q, .select = s};
    cnk_sql_bind_from(t, &scope);
    bind_exprs(t, &scope, &s->windows);
    bind_results(t, &scope);
    scope.clause = SQL_IN_ROWS;
    cnk_sql_bind_expr(t, &scope, &s->where);
    cnk_sql_bind_joins(t, &scope, s->from);
    bind_groups(t, &scope);
    note_spanning(t, s->groups.count, "GROUP BY");
    scope.clause = SQL_IN_GROUPS;
    cnk_sql_bind_expr(t, &scope, &s->having);
    cnk_sql_bind_expr(t, &scope, &s->qualify);
    for (size_t i = 0; i < s->distinct_on.count; i++) bind_term(t, &scope, &s->distinct_on.at[i]);
    for (size_t i = 0; !q->first->next && i < q->order.count; i++) bind_term(t, &scope, &q->order.at[i]);
    if (s == q->first && q != t->query && cnk_sql_ok(t->budget)) number_labels(t, &s->results);
    if (s == q->first && q->column_names.count > s->results.count)
        cnk_sql_refuse(t, q->column_names.at[0]->at, "there are more names than columns" SQL_PLACE);
    if (s == q->first && cnk_sql_ok(t->budget)) cnk_sql_pg_check_names(t, q);
    if (s->results.count != q->first->results.count)
        cnk_sql_refuse(t, s->at,
                       "the SELECT behind %s has %zu columns" SQL_PLACE
                       ", and the first has %zu. Name the same number in each",
                       s->combiner, s->results.count, q->first->results.count);
    s->is_bound = true;
}

void cnk_sql_bind_query(sql_tree *t, const sql_scope *outer, sql_query *q) {
    const sql_scope scope = {.outer = outer, .query = q};
    bool compares_rows = false;
    for (sql_select *s = q->first; s && cnk_sql_tree_goes_on(t); s = s->next) {
        const bool combines_sets = s->combiner && strcmp(s->combiner, "UNION ALL") != 0;
        note_spanning(t, s->is_distinct || s->distinct_on.count, "DISTINCT");
        note_spanning(t, combines_sets, s->combiner);
        compares_rows |= s->is_distinct || combines_sets;
        bind_select(t, &scope, s);
    }
    for (size_t i = 0; q->first->next && i < q->order.count; i++) bind_combined_term(t, q, &q->order.at[i]);
    cnk_sql_bind_expr(t, &scope, &q->limit);
    cnk_sql_bind_expr(t, &scope, &q->offset);
    note_spanning(t, q->order.count, "ORDER BY");
    note_spanning(t, q->limit || q->offset, "LIMIT");
    if (compares_rows || q == t->query) cnk_sql_star_watch(t, q);
    q->is_bound = true;
}

bool cnk_sql_bind(sql_tree *t) {
    cnk_sql_bind_calls(t);
    cnk_sql_bind_query(t, NULL, t->query);
    return cnk_sql_ok(t->budget);
}
