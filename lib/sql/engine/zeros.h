/* A decimal is a double, so it is printed without trailing zeros. This finds the results in which PostgreSQL may have some. */
#ifndef CNK_SQL_ZEROS_H
#define CNK_SQL_ZEROS_H

#include "sql/engine/tree.h"

#define SQL_ZEROS_WARNING                                                                                              \
    "Decimals may lack trailing zeros, as 72.70 becomes 72.7. For fixed digits, write round(x, 2)::text."

typedef struct sql_zeros { /* of a result column; zeroed at first */
    bool has_numbers;
    uint8_t places; /* the fewest digits behind a point */
} sql_zeros;

/* Counts the digits behind the point of a number's text. Any thread. */
uint8_t cnk_sql_places_written(cnk_text number);
void cnk_sql_zeros_note(sql_zeros *z, const cnk_sql_value *number);
/* Returns whether a number had fewer places than the column's expression gives it, by the fields that were read. */
bool cnk_sql_zeros_are_lost(sql_zeros z, const sql_query *q, size_t column);

#endif
