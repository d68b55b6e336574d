/* Turns an item of FROM that names a table or a function of the catalog into a subquery, which the binder then binds. */
#include "sql/engine/binder.h"
#include "sql/engine/pg_forms.h"

#define KEYWORDS                                                                                                       \
    "SELECT column1 word FROM (VALUES ('glob'), ('ilike'), ('isnull'), ('limit'), ('notnull'), ('qualify'))"

static bool is_named(sql_tree *t, const char *column) {
    for (size_t i = 0; i < t->names.count && cnk_sql_work(t->budget, 5); i++) {
        const sql_expr *e = t->names.at[i];
        if (cnk_sql_names_match(e->name + (e->number ? e->number + 1 : 0), column)) return true;
    }
    return false;
}

/* A client that caches columns reads them again when pg_class.xmin changes. It costs a sample of each topic, so only a
 * statement that names it gets it. */
static sql_query *query_of(sql_tree *t, const sql_select *s, const sql_from *f, const sql_pg_table *table) {
    const bool has_xmin = strcmp(table->name, "pg_class") == 0 && is_named(t, "xmin");
    const char *text = has_xmin ? cnk_sql_tree_print(t, "%s, checksum xmin", table->text) : table->text;
    const sql_pg_rows rows = has_xmin ? SQL_PG_VERSIONS : table->rows;

    sql_query *q = cnk_sql_pg_empty_query(t, f, table);
    if (!q) q = cnk_sql_pg_query(t, text, NULL);
    if (rows && cnk_sql_ok(t->budget)) q->first->from = cnk_sql_pg_rows(t, rows, s, f);
    return q;
}

static sql_query *query_of_function(sql_tree *t, sql_from *f) {
    const bool is_scalar = cnk_sql_names_match(f->name, "string_to_array") && f->args.count == 2;
    if (!is_scalar && !cnk_sql_names_match(f->name, "pg_get_keywords")) return NULL;

    sql_query *q = cnk_sql_pg_query(t, is_scalar ? "SELECT string_to_array($1, $2)" : KEYWORDS, &f->args);
    q->column_names = f->column_names;
    if (is_scalar && !f->column_names.count)
        cnk_sql_exprs_add(t, &q->column_names, cnk_sql_expr(t, EXPR_NAME, f->at, f->alias));
    f->column_names = f->args = (sql_exprs){0};
    return q;
}

void cnk_sql_pg_bind(sql_tree *t, const sql_select *s, sql_from *f) {
    if (!t->request->session || (f->kind != FROM_NAME && f->kind != FROM_FUNCTION)) return;
    const sql_pg_table *table = f->kind == FROM_NAME ? cnk_sql_pg_table_find(f->schema, f->name) : NULL;
    if (!f->alias) f->alias = f->name;
    if (f->kind == FROM_NAME && !table && f->schema && strcmp(f->schema, "public") != 0)
        cnk_sql_fail(t->budget, CHRONIK_EUNKNOWNTOPIC,
                     "no such table: %s.%.60s. chronik-sql-reference(7) lists the catalog's tables", f->schema,
                     f->name);
    f->query = table ? query_of(t, s, f, table) : f->kind == FROM_FUNCTION ? query_of_function(t, f) : NULL;
    if (f->query) f->kind = FROM_QUERY;
}

bool cnk_sql_pg_sees_public(const sql_tree *t) {
    const sql_session *s = t->request->session;
    for (size_t i = 0; s && i < s->setting_count; i++)
        if (strcmp(s->settings[i].name, "search_path") == 0) return strstr(s->settings[i].value, "public") != NULL;
    return true;
}

void cnk_sql_pg_check_path(sql_tree *t, const sql_from *f) {
    if (!f->schema && !cnk_sql_pg_sees_public(t))
        cnk_sql_fail(t->budget, CHRONIK_EUNKNOWNTOPIC,
                     "no such table: %.60s. Topics are in the schema public, which search_path lacks", f->name);
}
