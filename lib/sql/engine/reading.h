/* Reads a value as another type. The same code serves a field in a reader, a literal in the binder, and an expression
 * inside SQLite. It has no state, and runs on any thread. */
#ifndef CNK_SQL_READING_H
#define CNK_SQL_READING_H

#include "sql/engine/times.h"
#include "sql/engine/types.h"

enum { SQL_READING_TEXT_BYTES = 320 };

#define SQL_NO_ISO_TIME "is compared with a literal that is no ISO time. Write it like '2026-12-24 18:30:00'"

#define SQL_ODD_TIMES_WARNING                                                                                          \
    "is read as milliseconds, and has times before 1973 or after 9999. For seconds, write to_timestamp(x). For "       \
    "microseconds, write x / 1000."

#define SQL_SUBSCRIPT_WARNING                                                                                          \
    "A subscript on a field counts from 1, as in an array. To count from 0, as in JSON, write x -> 0 or "              \
    "(x::jsonb)[0]."

typedef enum sql_outcome {
    SQL_READ,       /* the value is the result */
    SQL_UNEQUAL,    /* for SQL_USE_EQUAL: the result equals nothing, and the answer should warn */
    SQL_ROUNDED,    /* the result has lost digits. A checked statement fails, and a pinned one warns */
    SQL_ODD_TIME,   /* the result is a number as in cnk_sql_time_is_odd. Likewise */
    SQL_UNREADABLE, /* the value is unchanged, and using it is an error */
    SQL_NO_MEMORY
} sql_outcome;

/* Returns whether the time lies before 1973 or after 9999. Such a number probably has another unit than
 * milliseconds. */
static inline bool cnk_sql_time_is_odd(int64_t ms) { return ms < SQL_EARLY_MS || ms >= SQL_LATE_MS; }

/* Returns false if the reading leaves every value as it is, so that the writer can leave it out. */
bool cnk_sql_reading_changes(sql_reading how);
/* Returns whether some value is SQL_UNREADABLE. */
bool cnk_sql_reading_can_fail(sql_reading how);

/* Returns a bit for each cnk_sql_type whose values need no cnk_sql_read, since it would leave them as they are. */
unsigned cnk_sql_reading_keeps(sql_reading how);

/* Replaces the value. NULL stays NULL. The result may point into the old value, or into `room`, which is overwritten.
 * The budget pays for `room`, and may be NULL. */
sql_outcome cnk_sql_read(sql_budget *b, sql_reading how, cnk_sql_value *value, sql_buffer *room);

/* Writes what was wrong with the value as it was before cnk_sql_read, and the remedy, in whole sentences:
 * "'n/a' is not a number. Write TRY_CAST(x AS decimal) to get NULL for such values". The caller adds the place. */
void cnk_sql_reading_explain(sql_reading how, const cnk_sql_value *value, char ret_text[SQL_READING_TEXT_BYTES]);

/* Reads a number as a statement spells it, without a sign: 7, 7.50, .5, 1e3 or 0x1f. The value may point into the text.
 * Returns its type, or SQL_TYPE_NULL if it is no number. */
sql_type cnk_sql_number_literal(cnk_text text, cnk_sql_value *ret);

typedef enum sql_shape {
    SQL_SHAPE_PLAIN,   /* a number, a text or bytes */
    SQL_SHAPE_BOOLEAN, /* the integer 0 or 1, which is true or false in a record */
    SQL_SHAPE_JSON,    /* a text that is JSON */
    SQL_SHAPE_DIGITS   /* a text with the digits of an integer beyond 64 bits, or of a fraction */
} sql_shape;

/* Replaces the value of a result column by what the user sees. Times become ISO 8601 in `room`, as for cnk_sql_read.
 * A value of the type boolean is SQL_SHAPE_PLAIN. Without memory the budget fails. */
sql_shape cnk_sql_show(sql_budget *b, sql_type type, cnk_sql_value *value, sql_buffer *room);

#endif
