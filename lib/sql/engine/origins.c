/* See origins.h. */
#include "sql/engine/origins.h"

#include "sql/engine/calls.h"
#include "sql/engine/datum.h"
#include "sql/engine/declared.h"
#include "sql/engine/runtime.h"
#include "sql/engine/ways.h"

enum { STEPS_MAX = 2000 }; /* tables of WITH that each name a column twice have exponentially many paths */

typedef struct walk {
    sql_tree *tree;
    sql_exprs *found;
    bool seeks_keys;
    size_t steps;
} walk;

static void walk_expr(walk *w, sql_expr *e);

static void walk_query(walk *w, sql_query *q, size_t column) {
    if (q->is_traced) return;

    q->is_traced = true;
    for (const sql_select *s = q->first; s && column < s->results.count; s = s->next)
        walk_expr(w, s->results.at[column]);
    q->is_traced = false;
}

/* A cast says what the value is, so the field has no more say. A decimal still has the field's digits. */
static void walk_column(walk *w, sql_expr *e) {
    if (e->from->query) walk_query(w, e->from->query, e->number);
    if (!e->from->table) return;

    const sql_column *column = &e->from->table->columns[e->number];
    const bool is_cast = column->how.use == SQL_USE_CAST || column->how.use == SQL_USE_TRY;
    const size_t source = column->source ? column->source : e->number;
    const bool is_key = (source == SQL_KEY || source == SQL_DECODED_KEY) && column->how.to != SQL_TYPE_JSON;
    if (w->seeks_keys ? is_key : column->path && (!is_cast || column->how.to == SQL_TYPE_DECIMAL))
        cnk_sql_exprs_add(w->tree, w->found, e);
}

static bool passes_values(const sql_function *f) {
    return cnk_sql_is_among(cnk_text_of(strrchr(f->types, ' ') + 1), "same all plain sortable");
}

/* Behind GROUP BY, a call gives a field its column type, as a way does elsewhere. */
static bool gives_column_type(const walk *w, const sql_expr *read) {
    const bool cuts = read->type == SQL_TYPE_TEXT && w->tree->dialect == CNK_SQL_RELEASED;
    const sql_reading how = {
        .from = SQL_TYPE_ANY, .to = (uint8_t)read->type, .cuts = cuts, .is_exact = w->tree->budget->is_checked};
    return cnk_sql_has_column_types(w->tree) && read->args.at[1]->value.integer == cnk_sql_reading_code(how);
}

static bool passes(const walk *w, const sql_expr *e, size_t i) {
    if (e->kind == EXPR_CASE) return cnk_sql_is_branch(e, i);
    if (cnk_sql_expr_is(e, EXPR_CALL, SQL_READ_FUNCTION))
        return i == 0 &&
               (w->seeks_keys ? e->type != SQL_TYPE_JSON
                              : e->type == SQL_TYPE_DECIMAL || e->type == SQL_TYPE_ANY || gives_column_type(w, e));
    if (e->args.at[i]->type != e->type) return false;
    if (!e->function) return i == 0 && (e->kind == EXPR_TEMPLATE || cnk_sql_expr_is(e, EXPR_CALL, SQL_CHECK_FUNCTION));
    return passes_values(e->function);
}

static void walk_expr(walk *w, sql_expr *e) {
    if (++w->steps > STEPS_MAX || !cnk_sql_tree_goes_on(w->tree)) return;

    e = cnk_sql_expr_value(e);
    if (e->kind == EXPR_VALUE) cnk_sql_exprs_add(w->tree, w->found, e);
    if (e->kind == EXPR_COLUMN) walk_column(w, e);
    if (e->kind == EXPR_SUBQUERY) walk_query(w, e->query, 0);
    for (size_t i = 0; i < e->args.count; i++)
        if (passes(w, e, i)) walk_expr(w, e->args.at[i]);
}

void cnk_sql_origins_add(sql_tree *t, const sql_expr *e, sql_exprs *to) {
    walk_expr(&(walk){.tree = t, .found = to}, (sql_expr *)e);
}

void cnk_sql_key_origins_add(sql_tree *t, const sql_expr *e, sql_exprs *to) {
    walk_expr(&(walk){.tree = t, .found = to, .seeks_keys = true}, (sql_expr *)e);
}

sql_column *cnk_sql_origin_field(const sql_expr *origin) {
    if (origin->kind != EXPR_COLUMN) return NULL;

    sql_column *columns = origin->from->table->columns;
    return &columns[columns[origin->number].source ? columns[origin->number].source : origin->number];
}
