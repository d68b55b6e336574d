/* Turns an item of FROM that names a table or a function of the catalog into a subquery, which the binder then binds. */
#include "sql/engine/binder.h"
#include "sql/engine/pg_forms.h"

#define KEYWORDS                                                                                                       \
    "SELECT column1 word FROM (VALUES ('glob'), ('ilike'), ('isnull'), ('limit'), ('notnull'), ('qualify'))"

static sql_query *query_of(sql_tree *t, const sql_select *s, const sql_from *f, const sql_pg_table *table) {
    sql_query *q = cnk_sql_pg_empty_query(t, f, table);
    if (!q) q = cnk_sql_pg_query(t, table->text, NULL);
    if (table->rows && cnk_sql_ok(t->budget)) q->first->from = cnk_sql_pg_rows(t, table->rows, s, f);
    return q;
}

static sql_query *query_of_function(sql_tree *t, sql_from *f) {
    if (!cnk_sql_names_match(f->name, "pg_get_keywords")) return NULL;
    sql_query *q = cnk_sql_pg_query(t, KEYWORDS, &f->args);
    q->column_names = f->column_names;
    f->column_names = f->args = (sql_exprs){0};
    return q;
}

void cnk_sql_pg_bind(sql_tree *t, const sql_select *s, sql_from *f) {
    if (!t->request->session || (f->kind != FROM_NAME && f->kind != FROM_FUNCTION)) return;
    const sql_pg_table *table = f->kind == FROM_NAME ? cnk_sql_pg_table_find(f->schema, f->name) : NULL;
    if (!f->alias) f->alias = f->name;
    if (f->kind == FROM_NAME && !table && f->schema && strcmp(f->schema, "public") != 0)
        cnk_sql_fail(t->budget, CHRONIK_EUNKNOWNTOPIC,
                     "no such table: %s.%.60s. chronik-postgres(7) lists the catalog's tables", f->schema, f->name);
    f->query = table ? query_of(t, s, f, table) : f->kind == FROM_FUNCTION ? query_of_function(t, f) : NULL;
    if (f->query) f->kind = FROM_QUERY;
}
