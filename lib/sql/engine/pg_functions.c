/* The functions and types of PostgreSQL's catalog. Each becomes a constant or an ordinary expression while it is parsed. */
#include <inttypes.h>

#include "platform/sql_syntax/pg_types.h"
#include "sql/engine/pg_forms.h"

typedef struct expansion {
    const char *names, *text;
} expansion;

/* These come first while search_path is pg_catalog alone. */
static const expansion without_public[] = {
    {"current_schema", "'pg_catalog'"},
    {"current_schemas", "ARRAY['pg_catalog']"},
    {"pg_table_is_visible", "$1::bigint < 16384"}, /* the oids of topics begin there */
};

static const expansion plain[] = {
    {"version", "'PostgreSQL " SQL_SERVER_VERSION "'"},
    {"current_timestamp", "now()"}, /* at the other doors it is a text, as in SQLite */
    {"current_schema", "'public'"},
    {"current_schemas", "CASE WHEN $1 THEN ARRAY['pg_catalog', 'public'] ELSE ARRAY['public'] END"},
    {"pg_table_is_visible pg_type_is_visible pg_collation_is_visible", "nullif($1 IS NOT NULL, false)"},
    {"pg_get_userbyid", "'chronik'"},
    {"pg_encoding_to_char getdatabaseencoding", "'UTF8'"},
    {"pg_char_to_encoding", "CASE upper($1) WHEN 'UTF8' THEN 6 ELSE -1 END"},
    {"pg_tablespace_location", "''"},
    {"pg_is_in_recovery", "false"},
    {"pg_advisory_unlock_all", "''"}, /* pools call it, and no lock can be taken */
    {"pg_table_size pg_relation_size pg_total_relation_size pg_database_size", "NULL::bigint"}, /* not known here */
    {"pg_size_pretty", "$1::bigint || ' bytes'"},
    {"has_database_privilege", "true"},
    {"array_lower", "CASE WHEN array_length($1, $2) > 0 THEN 1 END"},
    {"array_upper", "array_length($1, $2)"},
    /* No topic has a default, a constraint, an index, a sequence, a comment or child tables. */
    {"pg_get_expr pg_get_constraintdef pg_get_indexdef pg_get_viewdef pg_get_serial_sequence obj_description "
     "col_description shobj_description pg_get_partkeydef",
     "NULL::text"},
};

static sql_expr *string(sql_tree *t, const sql_expr *call, const char *text) {
    return cnk_sql_expr(t, EXPR_STRING, call->at, text);
}

static sql_expr *number(sql_tree *t, const sql_expr *call, uint32_t n) {
    return cnk_sql_expr(t, n ? EXPR_NUMBER : EXPR_NULL, call->at, cnk_sql_tree_print(t, "%" PRIu32, n));
}

static sql_expr *title_of_type(sql_tree *t, const sql_expr *e) {
    const char *text = "CASE $1";
    const sql_pg_type *type;
    for (size_t i = 0; (type = cnk_sql_pg_type_at(i)) != NULL; i++)
        text = cnk_sql_tree_print(t, "%s WHEN %" PRIu32 " THEN '%s'", text, type->oid, type->title);
    return cnk_sql_pg_expression(t, cnk_sql_tree_print(t, "%s END", text), &e->args);
}

static uint32_t oid_of_type(const char *name) {
    sql_lexer l = cnk_sql_lex(cnk_text_of(name));
    (void)cnk_sql_lex_take(&l, "pg_catalog .");
    const sql_pg_type *type = cnk_sql_pg_type_take(&l);
    return type && l.kind == SQL_END ? type->oid : 0;
}

static uint32_t oid_of_table(sql_tree *t, const char *written) {
    sql_parser p = {.tree = t, .l = cnk_sql_lex(cnk_text_of(written))};
    const char *schema = cnk_sql_pg_schema(&p);
    cnk_text name;
    if (!cnk_sql_lex_topic(&p.l, &name) || p.l.kind != SQL_END) return 0;
    if (!schema && !cnk_sql_pg_sees_public(t)) schema = "pg_catalog";
    return cnk_sql_pg_table_oid(t->budget, schema, cnk_sql_tree_text(t, name));
}

static sql_expr *setting(sql_tree *t, const sql_expr *call, const char *name) {
    const sql_session *s = t->request->session;
    for (size_t i = 0; i < s->setting_count; i++)
        if (cnk_sql_same_name(cnk_text_of(name), cnk_text_of(s->settings[i].name)))
            return string(t, call, s->settings[i].value);
    if (call->args.count < 2 || !cnk_sql_expr_is(call->args.at[1], EXPR_BOOLEAN, "TRUE"))
        cnk_sql_refuse(t, call->at, "there is no setting \"%.60s\"" SQL_PLACE ". SHOW ALL lists them", name);
    return cnk_sql_expr(t, EXPR_NULL, call->at, "");
}

/* A SELECT changes no setting, so it may only name the value that holds. */
static sql_expr *keep_setting(sql_tree *t, const sql_expr *call) {
    const char *name = cnk_sql_pg_constant(t, call->args.at[0]), *value = cnk_sql_pg_constant(t, call->args.at[1]);
    sql_expr *now = name ? setting(t, call, name) : NULL;
    if (!now || !value || !cnk_sql_same_name(cnk_text_of(value), cnk_text_of(now->name)))
        cnk_sql_refuse(t, call->at, "set_config() cannot change a setting" SQL_PLACE ". Write SET name = value");
    return now;
}

/* These look a name up while the statement is parsed, so it must be a constant. */
static sql_expr *look_up(sql_tree *t, const sql_expr *call) {
    const char *name = cnk_sql_pg_constant(t, call->args.at[0]);
    if (!name) return cnk_sql_pg_is_null(t, call->args.at[0]) ? number(t, call, 0) : NULL;
    if (call->name[0] == 'c') return setting(t, call, name);
    return number(t, call, strstr(call->name, "regtype") ? oid_of_type(name) : oid_of_table(t, name));
}

/* parse_ident('Public."a-b"') is ARRAY['public', 'a-b']. */
static sql_expr *parts_of_name(sql_tree *t, const sql_expr *call) {
    if (cnk_sql_pg_is_null(t, call->args.at[0])) return cnk_sql_pg_expression(t, "string_to_array(NULL, '.')", NULL);

    const char *written = cnk_sql_pg_constant(t, call->args.at[0]);
    sql_parser p = {.tree = t, .l = cnk_sql_lex(cnk_text_of(written))};
    sql_expr *parts = cnk_sql_pg_expression(t, "ARRAY[]", NULL);
    while (cnk_sql_tree_goes_on(t)) {
        const bool is_quoted = p.l.kind == SQL_QUOTED && *p.l.begin == '"' && p.l.text.len > 0;
        if (!is_quoted && (p.l.kind != SQL_WORD || strchr("$0123456789", *p.l.begin))) break;

        const char *part = cnk_sql_parse_token(&p);
        cnk_sql_expr_add(t, parts, string(t, call, is_quoted ? part : cnk_sql_lowered(t, part)));
        if (p.l.kind == SQL_END) return parts;
        if (!cnk_sql_take(&p, ".")) break;
    }

    cnk_sql_refuse(t, call->at, "parse_ident() takes a constant name" SQL_PLACE ". Write 'public.\"page-views\"'");
    return NULL;
}

static sql_expr *expand_call(sql_tree *t, const sql_expr *call) {
    const sql_session *s = t->request->session;
    const cnk_text name = cnk_text_of(call->name);
    for (size_t i = 0; i < sizeof without_public / sizeof *without_public; i++)
        if (cnk_sql_is_among(name, without_public[i].names) && !cnk_sql_pg_sees_public(t))
            return cnk_sql_pg_expression(t, without_public[i].text, &call->args);
    for (size_t i = 0; i < sizeof plain / sizeof *plain; i++)
        if (cnk_sql_is_among(name, plain[i].names)) return cnk_sql_pg_expression(t, plain[i].text, &call->args);
    if (cnk_sql_is_among(name, "current_user current_role session_user")) return string(t, call, s->user);
    if (cnk_sql_is_among(name, "current_catalog current_database")) return string(t, call, s->database);
    if (cnk_text_is(name, "pg_backend_pid")) return number(t, call, s->process);
    if (cnk_text_is(name, "set_config") && call->args.count == 3) return keep_setting(t, call);
    if (cnk_text_is(name, "pg_has_role") && call->args.count == 2) /* the only role is the user's, with the oid 9 */
        return cnk_sql_pg_expression(t, "$1::text IN (current_user, '9')", &call->args);
    if (cnk_text_is(name, "parse_ident") && call->args.count == 1) return parts_of_name(t, call);
    if (cnk_text_is(name, "format_type")) return title_of_type(t, call);
    return call->args.count && cnk_sql_is_among(name, "current_setting to_regclass to_regtype") ? look_up(t, call)
                                                                                                : NULL;
}

/* A name that is cast to regclass or regtype gives its oid, and an oid that is cast to regtype gives its name. */
static sql_expr *expand_cast(sql_tree *t, sql_expr *cast) {
    const cnk_text type = cnk_text_of(cast->name);
    if (cnk_text_is(type, "oid")) cast->name = "bigint";
    if (cnk_sql_is_among(type, "integer int int4")) cast->oid = SQL_OID_INT4;
    if (cnk_text_is(type, "pg_char")) { /* the catalog's spelling of "char" */
        cast->name = "text";
        cast->oid = SQL_OID_CHAR;
    }
    if (!cnk_sql_is_among(type, "regclass regtype regproc")) return NULL;
    const char *name = cnk_sql_pg_constant(t, cast->args.at[0]);
    if (cnk_text_is(type, "regproc"))
        return name ? string(t, cast, strchr(name, '.') ? strchr(name, '.') + 1 : name) : NULL;
    if (cnk_text_is(type, "regtype") && (!name || cnk_sql_integer_read(cnk_text_of(name), &(int64_t){0})))
        return title_of_type(t, cast);
    if (name && name[0] && !name[strspn(name, "0123456789")]) /* digits are an oid, also if a topic has that name */
        return cnk_sql_expr(t, EXPR_NUMBER, cast->at, name);
    sql_expr *oid = look_up(t, cast);
    if (name && oid->kind == EXPR_NULL)
        cnk_sql_refuse(t, cast->at, "no such %s: %.60s" SQL_PLACE, cnk_text_is(type, "regtype") ? "type" : "table",
                       name);
    return oid;
}

sql_expr *cnk_sql_pg_expand(sql_parser *p, sql_expr *e) {
    sql_tree *t = p->tree;
    if (!t->request->session || !cnk_sql_ok(t->budget)) return e;
    sql_expr *expanded = e->kind == EXPR_CALL ? expand_call(t, e) : e->kind == EXPR_CAST ? expand_cast(t, e) : NULL;
    if (expanded && cnk_sql_ok(t->budget)) {
        expanded->label = cnk_sql_pg_name(e);
        e = expanded;
    }
    while (cnk_sql_sees(p, ".") && p->l.begin[-1] == ')' && cnk_sql_take(p, ".")) /* (row).member */
        e = cnk_sql_expr_of(t, EXPR_INFIX, cnk_sql_member_operator(t), e, string(t, e, cnk_sql_parse_name(p)));
    return e;
}
