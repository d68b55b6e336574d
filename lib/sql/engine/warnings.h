/* Tells where records did not look as the statement expects. */
#ifndef CNK_SQL_WARNINGS_H
#define CNK_SQL_WARNINGS_H

#include "sql/engine/catalog.h"

enum { SQL_WARNING_BYTES = 1024 };

/* Writes the nth warning, if there is one. Returns how many there are, or any number above n.
 * `only_values` leaves out those about names, and those that count records. */
size_t cnk_sql_warning_at(const sql_catalog *c, bool only_values, size_t n, char ret_text[SQL_WARNING_BYTES]);

#define SQL_JOIN_ORDER_WARNING                                                                                         \
    "A join passed over 100 times its input on to the next. Write the join on the most selective key first"

/* Returns whether that warning applies. */
bool cnk_sql_has_poor_join_order(const sql_budget *b);

#endif
