/* Tells a field of `*` that a row's record lacks from one that it has as null (Q23). */
#ifndef CNK_SQL_OWN_FIELDS_H
#define CNK_SQL_OWN_FIELDS_H

#include "sql/engine/tree.h"

/* Comes behind the binder. If the request has `marks_absent`, it appends results that the caller does not see. */
bool cnk_sql_own_fields_add(sql_tree *t);
/* Gives CNK_SQL_AS_ABSENT to the values of a row, which has the appended results too. */
void cnk_sql_own_fields_mark(const sql_tree *t, cnk_sql_value *row);

#endif
