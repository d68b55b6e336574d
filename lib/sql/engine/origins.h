/* Follows a typed expression back to the fields and constants whose values it passes on. */
#ifndef CNK_SQL_ORIGINS_H
#define CNK_SQL_ORIGINS_H

#include "sql/engine/tree.h"

/* Appends the columns of fields, and the constants. It passes subqueries, CASE, and calls such as coalesce() or max(). */
void cnk_sql_origins_add(sql_tree *t, const sql_expr *e, sql_exprs *to);
/* Appends the columns _key and _decoded_key in the place of fields. It also passes casts, except to JSON. */
void cnk_sql_key_origins_add(sql_tree *t, const sql_expr *e, sql_exprs *to);
/* Returns the field behind an origin, or NULL for a constant. It is valid until its table gets another column. */
sql_column *cnk_sql_origin_field(const sql_expr *origin);

/* Returns whether this argument of a CASE stands behind THEN or ELSE. */
static inline bool cnk_sql_is_branch(const sql_expr *e, size_t i) {
    return i + 1 == e->args.count || (i > 0 && (e->args.count - i) % 2 == 0);
}

#endif
