/* Fails a checked statement where its records allow no right answer. A pinned view counts such records instead. */
#ifndef CNK_SQL_FLAWS_H
#define CNK_SQL_FLAWS_H

#include "sql/engine/catalog.h"

/* Fails with the record, the cause and the remedy. Returns false. */
bool cnk_sql_flaw_fail(sql_budget *b, const sql_table *t, sql_flaw flaw);
/* Fails if the statement names a field that nothing declares and no record has. For a field that it has not met yet, it
 * reads the topic up to the first record with it. */
bool cnk_sql_fields_check(sql_catalog *c);
/* Fails if the records so far have values of unlike types in one comparison, or fields that `*` lacks. */
bool cnk_sql_values_check(const sql_catalog *c);
/* Returns the known name that is most like this one, or NULL. */
const char *cnk_sql_nearest_name(const sql_table *t, const char *name);

#endif
