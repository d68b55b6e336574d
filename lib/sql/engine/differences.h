/* The warnings for results that differ from PostgreSQL's on purpose. A function gives one when a value shows the difference.
 * Where the statement alone shows it, the catalog's `differences` gets its bit. */
#ifndef CNK_SQL_DIFFERENCES_H
#define CNK_SQL_DIFFERENCES_H

typedef enum sql_difference {
    SQL_DIFFERS_NULL_ORDER,
    SQL_DIFFERS_ZERO_DIVISOR,
    SQL_DIFFERS_NO_VALUE,
    SQL_DIFFERS_WHOLE_SUM,
    SQL_DIFFERS_EXTRACTED,
    SQL_DIFFERS_ARROW_BINDING,
    SQL_DIFFERS_SUBSTRING,
    SQL_DIFFERS_CHAR,
    SQL_DIFFERS_JSON_TEXT,
    SQL_DIFFERS_BYTES_TEXT,
    SQL_DIFFERS_NATURAL_JOIN,
    SQL_DIFFERS_COMMA_JOIN,
    SQL_DIFFERS_USING_PLACE,
    SQL_DIFFERS_WITH_SCOPE,
    SQL_DIFFERS_ORDER_NAME,
    SQL_DIFFERS_NULL_ELEMENT,
    SQL_DIFFERS_ELEMENT_TYPE,
    SQL_DIFFERS_DIMENSIONS,
    SQL_DIFFERS_VIEW_ARRAYS,
    SQL_DIFFERS_VIEW_DISTINCT,
    SQL_DIFFERS_CUT_PARAMETER,
    SQL_DIFFERENCE_COUNT
} sql_difference;

/* Returns the warning, with its remedy. Its address identifies it. */
const char *cnk_sql_difference_text(sql_difference which);

#endif
