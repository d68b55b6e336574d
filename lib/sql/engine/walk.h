/* Visits the expressions of a bound or typed tree, and has the steps that several rewrites share. */
#ifndef CNK_SQL_WALK_H
#define CNK_SQL_WALK_H

#include "sql/engine/tree.h"

typedef struct sql_walk {
    sql_tree *tree;
    bool (*visit)(struct sql_walk *w, sql_expr **slot); /* returns whether the walk goes on to its children */
    void *arg;
    bool enters_queries; /* of expressions and of FROM */
    const struct sql_walk_scope *scope;
} sql_walk;

/* Visits an expression, which may be NULL, and then its children. */
void cnk_sql_walk_expr(sql_walk *w, sql_expr **slot);
/* Visits the inside of an item of FROM, but not its own ON. */
void cnk_sql_walk_item(sql_walk *w, sql_from *item);
/* Visits the clauses behind GROUP BY: the results, HAVING, QUALIFY, DISTINCT ON and ORDER BY. */
void cnk_sql_walk_outputs(sql_walk *w, const sql_query *q, sql_select *s);
/* Visits all clauses of a SELECT. */
void cnk_sql_walk_select(sql_walk *w, const sql_query *q, sql_select *s);
/* Visits all SELECTs of a query, and its limits. */
void cnk_sql_walk_query(sql_walk *w, sql_query *q);
/* Returns whether the expression is a column or a key of a table outside the queries that the walk has entered. */
bool cnk_sql_walk_is_free(const sql_walk *w, const sql_expr *e);

/* Returns whether `inner` is the item, or lies in its parentheses. */
bool cnk_sql_item_has(const sql_from *item, const sql_from *inner);
/* Returns whether the item's rows depend on a table outside it. */
bool cnk_sql_item_is_correlated(sql_tree *t, sql_from *item);
/* Returns whether the query's rows depend on a table outside it. */
bool cnk_sql_query_is_correlated(sql_tree *t, sql_query *q);
/* Returns whether the query, which may be NULL, is or reads a recursion without a condition. Only a reader's LIMIT ends that. */
bool cnk_sql_query_is_endless(const sql_query *q);
/* Appends the operands of the ANDs at the top of a condition, which may be NULL. */
void cnk_sql_conjuncts_add(sql_tree *t, sql_expr *e, sql_exprs *to);

/* Appends a new leaf to the FROM of a SELECT, or puts it before the leaf `before`. */
sql_from *cnk_sql_leaf_add(sql_tree *t, sql_select *s, sql_from_kind kind, sql_join_kind join, const sql_from *before);
/* Gives a query an OFFSET, so that SQLite neither merges it nor pushes conditions into it. */
void cnk_sql_query_keep_apart(sql_tree *t, sql_query *q);
/* Turns a query into a table of the owner's WITH, which SQLite computes once. Returns NULL after an error. */
sql_with *cnk_sql_with_add(sql_tree *t, sql_query *owner, sql_query *q);
/* Returns a new bound query that selects all columns of such a table. */
sql_query *cnk_sql_with_read(sql_tree *t, sql_with *with);

#endif
