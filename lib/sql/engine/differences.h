/* The cases in which the engine cannot give PostgreSQL's result. A checked statement fails at them. A pinned view goes on, with
 * the result that it has always had, and warns of those that its values show. */
#ifndef CNK_SQL_DIFFERENCES_H
#define CNK_SQL_DIFFERENCES_H

typedef enum sql_difference {
    SQL_DIFFERS_ZERO_DIVISOR,
    SQL_DIFFERS_NO_VALUE,
    SQL_DIFFERS_DIGITS,
    SQL_DIFFERS_ROUNDED_PART,
    SQL_DIFFERS_SCALE,
    SQL_DIFFERS_REAL,
    SQL_DIFFERS_ARROW_BINDING,
    SQL_DIFFERS_JSON_TEXT,
    SQL_DIFFERS_BYTES_TEXT,
    SQL_DIFFERS_REPEATED_NAME,
    SQL_DIFFERS_LOCAL_TIME,
    SQL_DIFFERS_NATURAL_JOIN,
    SQL_DIFFERS_NULL_ELEMENT,
    SQL_DIFFERS_ELEMENT_TYPE,
    SQL_DIFFERS_DIMENSIONS,
    SQL_DIFFERENCE_COUNT
} sql_difference;

struct sql_shared;
struct sql_tree;

/* For a case that a value shows. */
void cnk_sql_differs(struct sql_shared *s, sql_difference which);
/* For a case that the statement alone shows, at this place of its text. */
void cnk_sql_refuse_difference(struct sql_tree *t, const char *at, sql_difference which);

#endif
