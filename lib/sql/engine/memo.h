/* Remembers the results of a correlated subquery by the outer values that it reads. The subquery with the number 7 is written as
 *
 *     CASE WHEN recall(7, outer values) THEN recall() ELSE remember(7, outer values, (SELECT …)) END
 *
 * Outer values are equal only if their types and bytes are. */
#ifndef CNK_SQL_MEMO_H
#define CNK_SQL_MEMO_H

#include "sql/engine/tree.h"

#define SQL_RECALL_FUNCTION "recall"
#define SQL_REMEMBER_FUNCTION "remember"

struct sqlite3;

/* Lists the outer columns of a typed EXISTS or scalar subquery. The list is empty if its results must not be remembered.
 * Sets `*may_fail` if computing one of them can fail. */
sql_exprs cnk_sql_memo_keys(sql_tree *t, sql_query *q, bool *may_fail);
/* Adds the functions for `count` subqueries to a database, which frees their results. Returns SQLite's code. */
int cnk_sql_memo_declare(sql_budget *b, size_t count, struct sqlite3 *db);

#endif
