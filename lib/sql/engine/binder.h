/* Binds each name of a parsed statement to a column or a result, and opens each `*`. README.md has the rules. */
#ifndef CNK_SQL_BINDER_H
#define CNK_SQL_BINDER_H

#include "platform/sql_syntax/lexer.h"
#include "sql/engine/tree.h"

/* Adds the statement's tables, columns and watches to the tree's catalog. */
bool cnk_sql_bind(sql_tree *t);

/* ---- shared by binder.c, bind_from.c, star.c and lookup.c -------------------------------------------------------------- */

typedef enum sql_clause {
    SQL_IN_RESULTS, /* sees no alias */
    SQL_IN_ROWS,    /* ON, WHERE, GROUP BY, and the arguments of aggregates behind them */
    SQL_IN_GROUPS   /* HAVING, QUALIFY and ORDER BY */
} sql_clause;

typedef struct sql_scope {
    const struct sql_scope *outer;
    sql_query *query;   /* has the tables of WITH */
    sql_select *select; /* has the columns and aliases; may be NULL */
    sql_clause clause;
    const sql_from *excluded; /* the function whose arguments are bound */
} sql_scope;

/* A name, and the leaves of a SELECT in which it is sought. */
typedef struct sql_search {
    const char *at, *name;
    cnk_text qualifier;           /* {NULL}: none */
    const sql_from *first, *last; /* NULL: all */
    const sql_from *excluded;
    bool is_starred; /* only the leaves under a `*` */
} sql_search;

void cnk_sql_bind_query(sql_tree *t, const sql_scope *outer, sql_query *q);
void cnk_sql_bind_expr(sql_tree *t, const sql_scope *scope, sql_expr **slot); /* *slot may be NULL */

void cnk_sql_bind_calls(sql_tree *t);
/* Turns a call of generate_series() into a query, and binds that. */
void cnk_sql_bind_series(sql_tree *t, const sql_scope *scope, sql_from *f);
void cnk_sql_bind_from(sql_tree *t, const sql_scope *scope);
void cnk_sql_bind_joins(sql_tree *t, const sql_scope *scope, sql_from *first); /* ON, and the arguments of functions */

/* Appends the names and columns of a leaf's `*`, as results. */
void cnk_sql_star_of(sql_tree *t, sql_from *leaf, const char *at, sql_exprs *to);
void cnk_sql_star_open(sql_tree *t, sql_select *s, const sql_expr *star, sql_exprs *to);
void cnk_sql_star_watch(sql_tree *t, sql_query *q); /* its rows depend on which fields `*` has */

sql_expr *cnk_sql_lookup(sql_tree *t, const sql_scope *scope, const sql_expr *name);
/* Looks in one SELECT, and takes the first of several. NULL: no leaf can have the name. */
sql_expr *cnk_sql_lookup_in(sql_tree *t, sql_select *s, const sql_search *search, const sql_from **ret_leaf);
int cnk_sql_lookup_column(sql_tree *t, sql_table *table, const char *at, const char *name, bool is_window_argument);
sql_expr *cnk_sql_lookup_alias(sql_tree *t, const sql_select *s, const sql_expr *name); /* NULL: none */
sql_expr *cnk_sql_alias_of(sql_tree *t, const char *at, const sql_select *s, size_t place);
/* Returns the newest column of USING that stands for this name in this leaf, or NULL. */
const sql_merge *cnk_sql_merge_of(const sql_select *s, const sql_from *leaf, const sql_search *search);

static inline bool cnk_sql_names_match(const char *a, const char *b) {
    return a && b && cnk_sql_same_name(cnk_text_of(a), cnk_text_of(b));
}

#endif
