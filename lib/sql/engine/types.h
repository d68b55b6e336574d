/* The types of expressions, and how two of them meet. An expression's type says what its value inside SQLite means:
 *
 *     type          value
 *     boolean       the integer 0 or 1
 *     integer       an integer
 *     number        an integer, a real, or a blob with the digits of a number that neither holds; see decimal.h
 *     decimal       the same. Only division differs: it drops the remainder of two whole numbers, and not of decimals
 *     float         a real, or an integer that stands for one
 *     text          a text, or a blob if the bytes are not UTF-8
 *     bytes         a blob
 *     json          a text that is JSON
 *     millis        an integer: a time in milliseconds since 1970, which also works as that number
 *     timestamptz   an integer: microseconds since 1970 in UTC
 *     timestamp     likewise, on the clock of some place
 *     date          likewise, at midnight
 *     time          an integer: microseconds since midnight
 *     interval      a tagged blob
 *     any           an integer, a real, a text, a tagged blob, or a blob with JSON: an object, a list, true, false, or
 *                   the digits of such a number
 *
 * On its way out of the statement, any fraction may be a blob with its digits; see digits.h.
 * A tagged blob begins with a byte below 9, so it is never JSON. datum.h has its layout. */
#ifndef CNK_SQL_TYPES_H
#define CNK_SQL_TYPES_H

#include "platform/sql_syntax/pg_types.h"
#include "sql/engine/value.h"

typedef enum sql_use {
    SQL_USE_VALUE, /* for an argument or a branch. It loses nothing: 1.5 is no integer */
    SQL_USE_CAST,  /* for CAST, which rounds and cuts */
    SQL_USE_TRY,   /* for TRY_CAST: an unreadable value is NULL */
    SQL_USE_EQUAL, /* gives a key for =, IN, GROUP BY, DISTINCT and joins. An unreadable value equals nothing */
    SQL_USE_ORDER  /* gives a key for <, BETWEEN and ORDER BY */
} sql_use;

/* A way to read a value of one type as another. SQLite's own operators compare two keys of the same `to` rightly. */
typedef struct sql_reading {
    uint8_t from, to; /* sql_type */
    uint8_t use;      /* sql_use */
    bool is_brief;    /* a boolean that becomes text is t or f */
    bool cuts; /* as in SQLite: a cast to an integer drops the fraction, and a boolean that becomes text is 1 or 0 */
    bool doubts_times; /* the literal beside it may mean a time, in a spelling that is not read */
    bool is_uuid;      /* the text must be a uuid, and gets its usual spelling */
    bool is_exact;     /* of a checked statement: a fraction of more than 15 digits becomes a blob, and no real */
    bool is_local;     /* the field is declared a timestamp, so it holds no instants */
    bool keeps_digits; /* only in a way: a fraction is read as a blob with the digits of its record */
    bool has_scale;
    int16_t scale;   /* digits behind the point: of DECIMAL(p, s) or TIMESTAMP(s), or of a decimal that becomes text */
    uint16_t length; /* the p of DECIMAL(p, s), the n of VARCHAR(n), or the bits of SMALLINT. 0: none */
} sql_reading;

typedef struct sql_operand {
    sql_type type;
    cnk_text literal; /* the text of a SQL_TYPE_LITERAL */
} sql_operand;

/* Returns whether the type's values work as numbers. */
static inline bool cnk_sql_counts(sql_type type) {
    return (type >= SQL_TYPE_BOOLEAN && type <= SQL_TYPE_FLOAT) || type == SQL_TYPE_MILLIS;
}

/* Returns whether the type's values may have up to 38 digits. */
static inline bool cnk_sql_is_exact_type(sql_type type) { return type == SQL_TYPE_NUMBER || type == SQL_TYPE_DECIMAL; }

/* Returns whether the type's values are microseconds since 1970. */
static inline bool cnk_sql_is_instant(sql_type type) { return type >= SQL_TYPE_DATE && type <= SQL_TYPE_TIMESTAMPTZ; }

/* Returns the type's name for messages and the manual. */
const char *cnk_sql_type_name(sql_type type);

/* Fills in the reading for a cast. `name` has one blank between its words, in any case: "double precision". `numbers` are
 * those in its parentheses. Returns NULL, or a sentence that says why the cast is refused and what to write. */
const char *cnk_sql_cast_find(sql_type from, cnk_text name, const int64_t *numbers, size_t count, sql_reading *ret);

/* Returns the price of using a value as another type without a cast: 0 for its own type, and -1 if that is not possible. */
int cnk_sql_type_distance(sql_operand from, sql_type to);

/* Returns the type for the branches of CASE, coalesce() or UNION. Begin with SQL_TYPE_NULL, and add one branch after the
 * other, those that are literals last. Types that have nothing in common give SQL_TYPE_ANY. */
sql_type cnk_sql_type_common(sql_type so_far, sql_operand next);

typedef struct sql_comparison {
    sql_reading left, right;
    /* NULL: the writer puts SQLite's operator between the two sides. Otherwise only the values can tell how they compare.
     * The writer then calls this function of the table with the two sides, and compares its result with 0. */
    const char *function;
} sql_comparison;

/* Chooses how two operands are compared. `use` is SQL_USE_EQUAL or SQL_USE_ORDER. Returns false if they cannot be. */
bool cnk_sql_comparison_find(sql_operand left, sql_operand right, sql_use use, sql_comparison *ret);

/* Returns the reading that gives the key of one expression, for GROUP BY, DISTINCT, PARTITION BY or ORDER BY. */
static inline sql_reading cnk_sql_key_of(sql_type type, sql_use use) {
    return (sql_reading){.from = (uint8_t)type, .to = (uint8_t)type, .use = (uint8_t)use};
}

#endif
