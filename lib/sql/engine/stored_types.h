/* Lists of types that a view stores: those of its columns, and for a strict view those of the fields that it reads.
 *
 *     "took" interval, "window_start" millis, "geo.zip" declared integer,
 *
 * A type has the name of cnk_sql_type_name, or is uuid. With `declared` it counts like one of sql.columns, and otherwise like a
 * schema's. So a name may have several types, and then its values decide. An unknown type stands for any.
 * The type array says that the field had only lists. */
#ifndef CNK_SQL_STORED_TYPES_H
#define CNK_SQL_STORED_TYPES_H

#include "sql/engine/sql.h"

struct sql_budget;
struct sql_table;

/* Gives the types of a list, which may be NULL, to a table's fields. */
void cnk_sql_stored_types_read(struct sql_budget *b, struct sql_table *t, const char *list);
/* Appends the types of the fields that a strict statement names. */
void cnk_sql_stored_types_put_fields(const cnk_sql_table *table, cnk_writer *to);
/* Appends the types of a statement's results, except for the entries that `to` has. */
void cnk_sql_stored_types_put_results(const cnk_sql *sql, cnk_writer *to);

/* Begins the value of the option view.columns with a checksum of the view's query. A stored view may have another
 * query's option, since 0.1.3 has replaced queries without it. */
void cnk_sql_stored_types_begin(const char *query, cnk_writer *to);
/* Returns the list in that option, or NULL if it belongs to another query. Both may be NULL. */
const char *cnk_sql_stored_types_of_view(const char *query, const char *option);

#endif
