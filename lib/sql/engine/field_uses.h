/* Tells where the use of a field has given another result than its type would. The typer notes the uses, and the readers the values. */
#ifndef CNK_SQL_FIELD_USES_H
#define CNK_SQL_FIELD_USES_H

#include "sql/engine/tree.h"

/* Notes that a typed value is compared with `other`, after this reading. Without `other` it is compared with its own kind. */
void cnk_sql_use_in_comparison(sql_tree *t, const sql_expr *e, sql_type read_as, sql_use use, const sql_expr *other);
/* Writes the warning about the uses of a field. Returns false if there is none. */
bool cnk_sql_use_warning(const sql_catalog *c, const sql_table *t, size_t column, char *ret_text, size_t size);

#endif
