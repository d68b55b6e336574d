/* Watches the JSON that unnest(), json_each() and json_tree() take apart. SQLite gives its fractions as doubles, and knows
 * no dimensions. e(json, which) gives its first argument. A row of the table of functions would cost several times as much. */
#ifndef CNK_SQL_ELEMENTS_H
#define CNK_SQL_ELEMENTS_H

#include "sql/engine/call.h"

#define SQL_ELEMENTS_FUNCTION "e"

typedef enum sql_elements { SQL_OF_ARRAY, SQL_OF_MEMBERS, SQL_OF_DESCENDANTS } sql_elements;

/* Warns of a fraction that will be rounded, and of an array's second dimension. */
void cnk_sql_elements_watch(sql_shared *s, cnk_text json, sql_elements which);

#endif
