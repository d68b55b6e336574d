/* The forms that PostgreSQL's tools send, and that the parser reads only in a session. Without one, the hooks of
 * the parser and the binder do nothing. */
#ifndef CNK_SQL_PG_FORMS_H
#define CNK_SQL_PG_FORMS_H

#include "sql/engine/parser.h"
#include "sql/engine/session.h"

/* ---- pg_forms.c ----------------------------------------------------------------------------------------------------- */

/* Takes an operand that only a session has, or returns NULL. It may then have taken the schema before a name. */
sql_expr *cnk_sql_pg_operand(sql_parser *p);
/* Takes the name of a schema with its point, and returns it. NULL: none follows. Without a session there is only public. */
const char *cnk_sql_pg_schema(sql_parser *p);
/* Adds the elements of a text that begins with { to the arguments of `in`. Returns false if it is no array of one dimension. */
bool cnk_sql_pg_elements(sql_tree *t, sql_expr *in, const char *at, const char *p);
/* Takes the list behind `= ANY (`, and completes the EXPR_IN with it. It needs no session. */
void cnk_sql_pg_any(sql_parser *p, sql_expr *in);
/* Refuses a bound query whose list of names is meant for fields, but meets the columns that `*` has before them. */
void cnk_sql_pg_check_names(sql_tree *t, const sql_query *q);
/* Returns the name of a result that has no alias. */
const char *cnk_sql_pg_name(const sql_expr *e);

/* These two parse a text of ours, in which $1 stands for the first argument. Only a constant may stand twice. */
sql_expr *cnk_sql_pg_expression(sql_tree *t, const char *text, const sql_exprs *arguments);
sql_query *cnk_sql_pg_query(sql_tree *t, const char *text, const sql_exprs *arguments);
/* Returns the text of a literal or a parameter, also inside a cast that keeps it. NULL: it is no such constant. */
const char *cnk_sql_pg_constant(sql_tree *t, const sql_expr *e);
/* Returns whether it is the constant NULL, as each parameter is while a statement is only described. */
bool cnk_sql_pg_is_null(sql_tree *t, const sql_expr *e);

/* ---- pg_functions.c ------------------------------------------------------------------------------------------------- */

/* Replaces a call of a catalog's function, or a cast to a catalog's type, by an expression that the engine has. */
sql_expr *cnk_sql_pg_expand(sql_parser *p, sql_expr *e);

/* ---- pg_catalog.c --------------------------------------------------------------------------------------------------- */

typedef enum sql_pg_rows {
    SQL_PG_NONE,
    SQL_PG_TOPICS,
    SQL_PG_VERSIONS, /* the topics, each with a checksum of its columns */
    SQL_PG_COLUMNS,
    SQL_PG_TYPES,
    SQL_PG_SETTINGS,
    SQL_PG_CURSORS
} sql_pg_rows;

typedef struct sql_pg_table {
    const char *schema, *name;
    const char *text; /* a SELECT, or the columns of a table that is always empty */
    sql_pg_rows rows; /* they stand for the FROM that the SELECT lacks */
} sql_pg_table;

/* Returns NULL if the catalog has no such table. A name without a schema is sought in pg_catalog. */
const sql_pg_table *cnk_sql_pg_table_find(const char *schema, const char *name);
/* Returns the oid of a catalog's table or of a topic. 0: there is none. */
uint32_t cnk_sql_pg_table_oid(const sql_budget *b, const char *schema, const char *name);
/* Returns a query with the table's columns and no rows, or NULL if the table can have rows. */
sql_query *cnk_sql_pg_empty_query(sql_tree *t, const sql_from *f, const sql_pg_table *table);
/* Drops all expressions from a SELECT that joins an empty table of the catalog. So it may name any function. */
void cnk_sql_pg_prune(sql_tree *t, sql_select *s);
/* Refuses a table of WITH that has the name of a catalog's table. */
void cnk_sql_pg_check_with(sql_tree *t, const char *at, const char *name);

/* ---- pg_bind.c and pg_rows.c ---------------------------------------------------------------------------------------- */

/* Makes a FROM_QUERY of an item that names a table or a function of the catalog. The SELECT's conditions are not bound yet. */
void cnk_sql_pg_bind(sql_tree *t, const sql_select *s, sql_from *f);
/* Returns whether the session's search_path has the schema public. If not, it is pg_catalog alone. */
bool cnk_sql_pg_sees_public(const sql_tree *t);
/* Refuses a topic without a schema that the search_path does not find. */
void cnk_sql_pg_check_path(sql_tree *t, const sql_from *f);
/* Returns the rows for an item of the SELECT, as a subquery. It may leave out rows that the conditions would drop. */
sql_from *cnk_sql_pg_rows(sql_tree *t, sql_pg_rows which, const sql_select *s, const sql_from *f);

#endif
