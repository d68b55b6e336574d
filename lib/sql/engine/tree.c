/* Builds and compares the nodes of a statement. */
#include "sql/engine/tree.h"

#include <stdarg.h>
#include <stdio.h>

#include "platform/sql_syntax/lexer.h"
#include "sql/engine/calls.h"

void cnk_sql_tree_place(sql_tree *t, const char *at, int *ret_line, int *ret_column) {
    int line = 1, column = 1;
    if ((uintptr_t)at - (uintptr_t)t->text.p > t->text.len) at = NULL; /* it lies in a text of the catalog */
    for (const char *p = t->text.p; at && p < at; p++) {
        line += *p == '\n';
        column = *p == '\n' ? 1 : column + (((uint8_t)*p & 0xc0) != 0x80);
    }
    (void)cnk_sql_work(t->budget, at ? (size_t)(at - t->text.p) : 0);
    *ret_line = line;
    *ret_column = column;
}

bool cnk_sql_refuse(sql_tree *t, const char *at, const char *format, ...) {
    char text[2 * sizeof t->budget->error.text];
    int line, column;
    va_list args;
    if (!cnk_sql_ok(t->budget)) return false;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    const char *mark = strrchr(text, SQL_PLACE[0]);
    if (!mark) return cnk_sql_fail(t->budget, CHRONIK_EINVAL, "%s", text);
    cnk_sql_tree_place(t, at, &line, &column);
    return cnk_sql_fail(t->budget, CHRONIK_EINVAL, "%.*s at line %d, column %d%s", (int)(mark - text), text, line,
                        column, mark + 1);
}

bool cnk_sql_tree_goes_on(sql_tree *t) { return cnk_sql_stack_fits(t->budget) && cnk_sql_work(t->budget, 20); }

const char *cnk_sql_tree_text(sql_tree *t, cnk_text text) {
    const char *copy = cnk_sql_pool_text(t->budget, &t->pool, text);
    return copy ? copy : "";
}

const char *cnk_sql_tree_print(sql_tree *t, const char *format, ...) {
    va_list args;
    va_start(args, format);
    const size_t size = (size_t)vsnprintf(NULL, 0, format, args) + 1;
    va_end(args);
    char *text = cnk_sql_pool_take(t->budget, &t->pool, size);
    if (!text) return "";
    va_start(args, format);
    vsnprintf(text, size, format, args);
    va_end(args);
    return text;
}

const char *cnk_sql_lowered(sql_tree *t, const char *name) {
    char *copy = cnk_sql_pool_text(t->budget, &t->pool, cnk_text_of(name));
    for (char *c = copy; c && *c; c++) *c = (char)cnk_sql_lower(*c);
    return copy ? copy : "";
}

/* A list has room up to the next power of two. */
void cnk_sql_exprs_add(sql_tree *t, sql_exprs *list, sql_expr *e) {
    const size_t count = list->count;
    if (count != 1 && (count & (count - 1)) == 0) {
        sql_expr **at = cnk_sql_pool_take(t->budget, &t->pool, (count ? 2 * count : 2) * sizeof(sql_expr *));
        if (!at) return;
        if (count) memcpy(at, list->at, count * sizeof(sql_expr *));
        list->at = at;
    }
    list->at[list->count++] = e;
}

static void *node(sql_tree *t, void *spare, size_t size) {
    void *p = cnk_sql_pool_take(t->budget, &t->pool, size);
    return p ? p : spare;
}

sql_expr *cnk_sql_expr(sql_tree *t, sql_expr_kind kind, const char *at, const char *name) {
    sql_expr *e = node(t, &t->spare.expr, sizeof *e);
    *e = (sql_expr){.kind = kind, .height = 1, .at = at, .name = name};
    if (e == &t->spare.expr) *e = (sql_expr){.kind = EXPR_NULL, .at = at, .name = ""};
    return e;
}

void cnk_sql_expr_add(sql_tree *t, sql_expr *parent, sql_expr *arg) {
    cnk_sql_exprs_add(t, &parent->args, arg);
    if (!cnk_sql_ok(t->budget)) *parent = (sql_expr){.kind = EXPR_NULL, .at = parent->at, .name = ""};
    parent->can_fail |= arg->can_fail;
    if (arg->height >= parent->height) parent->height = (uint16_t)(arg->height + (parent->kind < EXPR_STAR));
    if (parent->height > (t->query && t->query->is_bound ? 2 : 1) * SQL_HEIGHT_MAX)
        cnk_sql_refuse(t, parent->at, "an expression exceeds the depth %d" SQL_PLACE ". Divide it with WITH",
                       SQL_HEIGHT_MAX);
}

sql_expr *cnk_sql_expr_of(sql_tree *t, sql_expr_kind kind, const char *name, sql_expr *first, sql_expr *second) {
    sql_expr *e = cnk_sql_expr(t, kind, first->at, name);
    cnk_sql_expr_add(t, e, first);
    if (second) cnk_sql_expr_add(t, e, second);
    return e;
}

sql_expr *cnk_sql_expr_and(sql_tree *t, sql_expr *a, sql_expr *b) {
    return a && b ? cnk_sql_expr_of(t, EXPR_INFIX, "AND", a, b) : a ? a : b;
}

sql_expr *cnk_sql_expr_column(sql_tree *t, const char *at, sql_from *from, size_t number) {
    sql_expr *e = cnk_sql_expr(t, EXPR_COLUMN, at, "");
    e->from = from;
    e->number = number;
    return e;
}

sql_expr *cnk_sql_expr_result(sql_tree *t, sql_expr *value, const char *name) {
    sql_expr *e = cnk_sql_expr_of(t, EXPR_RESULT, name, value, NULL);
    e->label = name;
    e->type = value->type;
    e->sense = value->sense;
    e->is_bigint = value->is_bigint;
    e->is_double = value->is_double;
    e->has_scale = value->has_scale;
    e->scale = value->scale;
    return e;
}

sql_from *cnk_sql_from(sql_tree *t, sql_from_kind kind, const char *at) {
    sql_from *f = node(t, &t->spare.from, sizeof *f);
    *f = (sql_from){.kind = kind, .at = at};
    return f;
}

sql_select *cnk_sql_select(sql_tree *t, const char *at) {
    sql_select *s = node(t, &t->spare.select, sizeof *s);
    *s = (sql_select){.at = at};
    return s;
}

sql_query *cnk_sql_query_of(sql_tree *t, sql_select *first) {
    sql_query *q = node(t, &t->spare.query, sizeof *q);
    *q = (sql_query){.first = first, .next = t->queries};
    t->queries = q;
    return q;
}

const char *cnk_sql_implied_name(const sql_expr *result) {
    if (result->kind != EXPR_RESULT || result->is_alias) return NULL;
    const sql_expr *e = result->args.at[0];
    if (e->kind == EXPR_COLUMN) return NULL;
    while (e->kind == EXPR_CAST) e = e->args.at[0];
    return e->kind == EXPR_CALL || e->kind == EXPR_COLUMN ? e->name : NULL;
}

const char *cnk_sql_query_name(const sql_query *q, size_t column) {
    return (column < q->column_names.count ? q->column_names : q->first->results).at[column]->name;
}

const char *cnk_sql_query_label(const sql_query *q, size_t column) {
    return column < q->column_names.count ? q->column_names.at[column]->name : q->first->results.at[column]->label;
}

size_t cnk_sql_select_width(const sql_select *s) {
    size_t width = s->results.count;
    while (width > 0 && s->results.at[width - 1]->is_hidden) width--;
    return width;
}

const cnk_sql_value *cnk_sql_parameter_value(sql_tree *t, const sql_expr *e) {
    const cnk_sql_request *r = t->request;
    int64_t place = (int64_t)e->number;
    for (size_t i = 0; e->name[1] && i < r->param_count; i++)
        if (r->params[i].name && strcmp(r->params[i].name, e->name + 1) == 0) return &r->params[i].value;
    (void)cnk_sql_integer_read(cnk_text_of(e->name + 1), &place);
    if (place > 0 && (size_t)place <= r->param_count && !r->params[place - 1].name) return &r->params[place - 1].value;
    cnk_sql_refuse(t, e->at, "parameter %zu (%.60s) has no value" SQL_PLACE, e->number, e->name);
    return NULL;
}

sql_expr *cnk_sql_expr_child(const sql_expr *e, size_t n) {
    if (n < e->args.count) return e->args.at[n];
    n -= e->args.count;
    if (n < e->order.count) return e->order.at[n];
    n -= e->order.count;
    if (e->filter && n-- == 0) return e->filter;
    return n == 0 ? e->over : NULL;
}

bool cnk_sql_expr_is(const sql_expr *e, sql_expr_kind kind, const char *name) {
    return e->kind == kind && strcmp(e->name, name) == 0;
}

static bool has_same_head(const sql_expr *a, const sql_expr *b) {
    const bool has_name = a->kind != EXPR_COLUMN && a->kind != EXPR_PARAMETER && a->kind != EXPR_WINDOW;
    return a->kind == b->kind && a->number == b->number && a->from == b->from && a->query == b->query &&
           a->args.count == b->args.count && a->order.count == b->order.count && a->is_distinct == b->is_distinct &&
           a->is_trying == b->is_trying && a->asks_truth == b->asks_truth && a->is_descending == b->is_descending &&
           a->nulls == b->nulls && (!has_name || cnk_text_is(cnk_text_of(a->name), b->name));
}

bool cnk_sql_expr_equals(sql_tree *t, const sql_expr *a, const sql_expr *b) {
    if (!a || !b || !cnk_sql_tree_goes_on(t)) return a == b;
    while (a->kind == EXPR_ALIAS || a->kind == EXPR_RESULT) a = a->args.at[0];
    while (b->kind == EXPR_ALIAS || b->kind == EXPR_RESULT) b = b->args.at[0];
    if (a == b || !has_same_head(a, b)) return a == b;
    for (size_t n = 0; cnk_sql_expr_child(a, n) || cnk_sql_expr_child(b, n); n++)
        if (!cnk_sql_expr_equals(t, cnk_sql_expr_child(a, n), cnk_sql_expr_child(b, n))) return false;
    return true;
}

bool cnk_sql_is_aggregate(const sql_tree *t, const sql_expr *call) {
    if (call->kind != EXPR_CALL || call->over) return false;
    if (t->dialect != CNK_SQL_UNTYPED) {
        const int flags = cnk_sql_function_flags(cnk_text_of(call->name), call->args.count + call->is_within_group);
        return flags > 0 && flags & (SQL_AGGREGATE | SQL_COLLECTS);
    }
    return cnk_sql_is_among(cnk_text_of(call->name),
                            "avg count group_concat json_group_array json_group_object percentile sum total") ||
           (call->args.count == 1 && cnk_sql_is_among(cnk_text_of(call->name), "min max"));
}

static bool has_call(sql_tree *t, const sql_expr *e, bool with_over) {
    const sql_expr *child;
    for (size_t n = 0; cnk_sql_tree_goes_on(t) && (child = cnk_sql_expr_child(e, n)) != NULL; n++)
        if (has_call(t, child, with_over)) return true;
    return with_over ? e->over != NULL : cnk_sql_is_aggregate(t, e);
}

bool cnk_sql_has_aggregate(sql_tree *t, const sql_expr *e) { return has_call(t, e, false); }
bool cnk_sql_has_window(sql_tree *t, const sql_expr *e) { return has_call(t, e, true); }
