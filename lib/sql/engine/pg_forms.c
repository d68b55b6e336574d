/* Grammar. All of it becomes nodes that the parser has anyway. */
#include "sql/engine/pg_forms.h"

#include <inttypes.h>

#include "platform/sql_syntax/pg_types.h"
#include "sql/engine/declared.h"

/* ---- texts of ours -------------------------------------------------------------------------------------------------- */

sql_expr *cnk_sql_pg_expression(sql_tree *t, const char *text, const sql_exprs *arguments) {
    sql_parser p = {.tree = t, .l = cnk_sql_lex(cnk_text_of(text)), .arguments = arguments};
    return cnk_sql_parse_expr(&p);
}

sql_query *cnk_sql_pg_query(sql_tree *t, const char *text, const sql_exprs *arguments) {
    sql_parser p = {.tree = t, .l = cnk_sql_lex(cnk_text_of(text)), .arguments = arguments};
    sql_query *q = cnk_sql_parse_query(&p);
    if (p.l.kind != SQL_END) cnk_sql_syntax_error(&p, NULL);
    return q;
}

static sql_expr *take_argument(sql_parser *p) {
    const size_t n = (size_t)(p->l.begin[1] - '1');
    sql_expr *copy = cnk_sql_expr(p->tree, EXPR_NULL, p->l.begin, "");
    if (n < p->arguments->count && cnk_sql_ok(p->tree->budget)) *copy = *p->arguments->at[n];
    cnk_sql_lex_next(&p->l);
    return copy;
}

const char *cnk_sql_pg_constant(sql_tree *t, const sql_expr *e) {
    while (e->kind == EXPR_CAST && e->args.count == 1 &&
           (cnk_sql_is_among(cnk_text_of(e->name), "text varchar name") || strchr(e->name, '[')))
        e = e->args.at[0];
    if (e->kind == EXPR_STRING || e->kind == EXPR_NUMBER) return e->name;
    const cnk_sql_value *v = e->kind == EXPR_PARAMETER ? cnk_sql_parameter_value(t, e) : NULL;
    if (v && v->type == CNK_SQL_INTEGER && t->request->session && cnk_sql_declared_parameter(t, v) == SQL_TYPE_INTEGER)
        return cnk_sql_tree_print(t, "%" PRId64, v->integer);
    return v && v->type == CNK_SQL_TEXT ? v->text.p : NULL;
}

bool cnk_sql_pg_is_null(sql_tree *t, const sql_expr *e) {
    while (e->kind == EXPR_CAST) e = e->args.at[0];
    const cnk_sql_value *v = e->kind == EXPR_PARAMETER ? cnk_sql_parameter_value(t, e) : NULL;
    return e->kind == EXPR_NULL || (v && v->type == CNK_SQL_NULL);
}

/* ---- operands ------------------------------------------------------------------------------------------------------- */

const char *cnk_sql_pg_schema(sql_parser *p) {
    static const char *const schemas[] = {"public", "pg_catalog", "information_schema"};
    sql_lexer ahead = p->l;
    cnk_text name;
    if (!p->tree->request->session) return cnk_sql_take(p, "public .") ? schemas[0] : NULL;
    if (ahead.kind == SQL_STRING || !cnk_sql_lex_name(&ahead, &name) || !cnk_sql_lex_take(&ahead, ".")) return NULL;
    for (size_t i = 0; i < sizeof schemas / sizeof *schemas; i++) {
        if (!cnk_sql_same_name(name, cnk_text_of(schemas[i]))) continue;
        p->l = ahead;
        return schemas[i];
    }
    return NULL;
}

/* Drivers write a text with a backslash so. */
static sql_expr *take_escaped_string(sql_parser *p) {
    static const char letters[] = "bfnrt", characters[] = "\b\f\n\r\t";
    sql_tree *t = p->tree;
    const char *at = p->l.begin;
    cnk_sql_lex_next(&p->l);
    const bool is_closed = p->l.kind == SQL_STRING;
    char *text = cnk_sql_pool_text(t->budget, &t->pool, cnk_text_of(cnk_sql_parse_token(p))), *to = text;
    if (!is_closed) cnk_sql_refuse(t, at, "a quote is not closed" SQL_PLACE);
    for (const char *from = text; from && *from && cnk_sql_ok(t->budget); from++) {
        const bool is_escape = *from == '\\';
        from += is_escape;
        if (is_escape && strchr("'01234567uUx", *from)) {
            cnk_sql_refuse(t, at,
                           "this escape is not offered" SQL_PLACE ". Write '' for a quote, and chr(n) for a code");
            break;
        }
        const char *letter = is_escape ? strchr(letters, *from) : NULL;
        *to++ = *(letter ? &characters[letter - letters] : from);
    }
    if (to) *to = '\0';
    return cnk_sql_expr(t, EXPR_STRING, at, text ? text : "");
}

/* Behind ARRAY (. */
static sql_expr *take_array_query(sql_parser *p) {
    sql_query *rows = cnk_sql_parse_query(p);
    sql_expr *e = cnk_sql_pg_expression(p->tree, "(SELECT coalesce(array_agg(x), '[]') FROM (SELECT 1) a (x))", NULL);
    cnk_sql_expect(p, ")");
    if (!cnk_sql_ok(p->tree->budget)) return e;
    rows->column_names = e->query->first->from->query->column_names;
    e->query->first->from->query = rows;
    e->label = "array";
    return e;
}

/* A schema stands before a function, or before a table and its column. Otherwise its name is a table's or a field's. */
static void pass_schema(sql_parser *p) {
    sql_parser ahead = *p;
    if (!cnk_sql_pg_schema(&ahead)) return;
    sql_lexer behind = ahead.l;
    cnk_sql_lex_next(&behind);
    if (cnk_sql_lex_sees(behind, "(") || cnk_sql_lex_sees(behind, ".")) p->l = ahead.l;
}

sql_expr *cnk_sql_pg_operand(sql_parser *p) {
    sql_tree *t = p->tree;
    const char *at = p->l.begin;
    if (p->arguments && p->l.kind != SQL_END && *at == '$') return take_argument(p);
    if (!t->request->session || p->l.kind == SQL_END) return NULL;
    if (cnk_sql_sees(p, "e") && p->l.next < p->l.end && *p->l.next == '\'') return take_escaped_string(p);
    if (cnk_sql_take(p, "ARRAY (")) return take_array_query(p);
    pass_schema(p);
    if (!cnk_sql_sees_one_of(p, "current_catalog current_role current_schema current_user session_user")) return NULL;
    sql_expr *call = cnk_sql_expr(t, EXPR_CALL, at, cnk_sql_lowered(t, cnk_sql_parse_token(p)));
    (void)cnk_sql_take(p, "( )");
    return call;
}

/* ---- arrays --------------------------------------------------------------------------------------------------------- */

/* Copies an element of '{a, "b c", NULL}' to `to`, and returns the place behind it. */
static const char *take_element(const char *p, char *to, bool *ret_is_null) {
    const bool is_quoted = *p == '"';
    size_t len = 0;
    for (p += is_quoted; *p && !strchr(is_quoted ? "\"" : ",{}\"", *p); p++) to[len++] = *(p += *p == '\\' && p[1]);
    while (!is_quoted && len > 0 && to[len - 1] == ' ') len--;
    to[len] = '\0';
    *ret_is_null = !is_quoted && cnk_sql_same_name(cnk_text_of(to), cnk_text_of("null"));
    return p + (is_quoted && *p);
}

/* The elements become literals, which take the type of the other side. */
bool cnk_sql_pg_elements(sql_tree *t, sql_expr *in, const char *at, const char *p) {
    char *room = cnk_sql_pool_take(t->budget, &t->pool, strlen(p) + 1);
    bool goes_on = p[1 + strspn(p + 1, " ")] != '}', is_null;
    for (p++; room && goes_on && cnk_sql_tree_goes_on(t); room += strlen(room) + 1) {
        p = take_element(p + strspn(p, " "), room, &is_null);
        cnk_sql_expr_add(t, in, cnk_sql_expr(t, is_null ? EXPR_NULL : EXPR_STRING, at, room));
        p += strspn(p, " ");
        goes_on = *p == ',';
        p += goes_on;
    }
    return strcmp(p + strspn(p, " "), "}") == 0;
}

void cnk_sql_pg_any(sql_parser *p, sql_expr *in) {
    sql_tree *t = p->tree;
    sql_expr *list = cnk_sql_parse_expr(p);
    if (!cnk_sql_ok(t->budget)) return;
    const char *text = cnk_sql_pg_constant(t, list);
    if (list->kind == EXPR_CAST && strchr(list->name, '[')) list = list->args.at[0];
    list->is_list = list->kind == EXPR_PARAMETER;
    if (cnk_sql_pg_is_null(t, list))
        cnk_sql_expr_add(t, in, list->is_list ? list : cnk_sql_expr(t, EXPR_NULL, list->at, ""));
    else if (cnk_sql_expr_is(list, EXPR_CALL, "json_array") && cnk_sql_lower(*list->at) == 'a')
        for (size_t i = 0; i < list->args.count; i++) cnk_sql_expr_add(t, in, list->args.at[i]);
    else if (!text || text[0] != '{')
        in->query = cnk_sql_pg_query(t, "SELECT * FROM unnest(\" candidates\"($1)) \"= any\"", &(sql_exprs){&list, 1});
    else if (!cnk_sql_pg_elements(t, in, list->at, text))
        cnk_sql_refuse(t, list->at, "this is no array of one dimension" SQL_PLACE ". Write '{1,2}' or ARRAY[1, 2]");
}

/* ---- names ---------------------------------------------------------------------------------------------------------- */

void cnk_sql_pg_check_names(sql_tree *t, const sql_query *q) {
    const sql_exprs *results = &q->first->results;
    if (!t->request->session || !q->column_names.count || q->column_names.count >= results->count) return;
    if (results->at[0]->is_starred && strcmp(results->at[0]->label, "_partition") == 0)
        cnk_sql_refuse(t, q->column_names.at[0]->at,
                       "this name would go to _partition, the first column of a topic" SQL_PLACE
                       ". Write (SELECT field AS name FROM topic) alias");
}

static const char *name_of_call(const sql_expr *e) {
    if (cnk_sql_lower(*e->at) == 'a' && strcmp(e->name, "json_array") == 0) return "array";
    if (cnk_sql_lower(*e->at) == 'p' && strcmp(e->name, "strpos") == 0) return "position";
    return strcmp(e->name, "trim") == 0 ? "btrim" : e->name;
}

static const char *name_of_type(const char *written) {
    sql_lexer l = cnk_sql_lex(cnk_text_of(written));
    const sql_pg_type *type = cnk_sql_pg_type_take(&l);
    return type ? type->name : written;
}

/* Returns NULL unless a column or a function gives the name. */
static const char *own_name(const sql_expr *e) {
    while (!e->label && (e->kind == EXPR_CAST || e->kind == EXPR_COLLATE || e->kind == EXPR_CASE) && e->args.count)
        e = e->args.at[e->kind == EXPR_CASE ? e->args.count - 1 : 0];
    if (e->label) return e->label;
    const char *point = e->kind == EXPR_NAME && e->number ? strrchr(e->name, '.') : NULL;
    switch (e->kind) {
    case EXPR_NAME: return point ? point + 1 : e->name;
    case EXPR_CALL: return name_of_call(e);
    case EXPR_EXISTS: return "exists";
    case EXPR_SUBQUERY: return e->query->first->results.at[0]->name;
    default: return NULL;
    }
}

const char *cnk_sql_pg_name(const sql_expr *e) {
    const char *name = own_name(e);
    return name ? name : e->kind == EXPR_CAST ? name_of_type(e->name) : e->kind == EXPR_CASE ? "case" : "?column?";
}
