/* The steps that only the statement of a view takes (V13, V14, V17). cnk_sql_view in sql.h describes their results. */
#ifndef CNK_SQL_FOR_VIEW_H
#define CNK_SQL_FOR_VIEW_H

#include "sql/engine/tree.h"

/* Comes before the binder. Without windows, it lets `*` stand for each record's own fields. */
bool cnk_sql_view_begin(sql_tree *t);
/* Comes behind the binder. It refuses what would differ from the query, and fills the tree's `view`. */
bool cnk_sql_view_end(sql_tree *t);

#endif
