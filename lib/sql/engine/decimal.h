/* Decimal numbers of up to 38 digits. A real stands for the shortest decimal whose nearest double it is, so 0.1 is exact.
 * In a checked statement, an exact fraction of more than 15 digits is a blob with these digits. A longer real is then an
 * approximation, such as a quotient, and so are the results that are computed from it. */
#ifndef CNK_SQL_DECIMAL_H
#define CNK_SQL_DECIMAL_H

#include "search/match/exact.h"
#include "sql/engine/value.h"

enum { SQL_DIGITS_MAX = 38, SQL_EXACT_DIGITS = 15, SQL_NUMBER_BYTES = 400 };

typedef struct sql_decimal { /* digits times ten to the exponent */
    exact_int digits;
    int exponent;
} sql_decimal;

typedef enum sql_rounding { SQL_NEAREST, SQL_TOWARD_ZERO, SQL_DOWN, SQL_UP } sql_rounding;

/* Converts an integer, a real, or a blob of digits to a decimal. Returns false if it is infinite, or has more than 38
 * digits. */
bool cnk_sql_decimal_of(const cnk_sql_value *number, sql_decimal *ret);
/* Converts like cnk_sql_decimal_of, but faster. It also returns false for a real of more than 15 digits, which is not
 * exact in the first place. */
bool cnk_sql_decimal_of_exact(const cnk_sql_value *number, sql_decimal *ret);
/* Returns whether the value is a real of more than 15 digits. */
static inline bool cnk_sql_is_inexact(const cnk_sql_value *v) {
    return v->type == CNK_SQL_REAL && !cnk_sql_decimal_of_exact(v, &(sql_decimal){0});
}
/* Returns the decimal as an integer, else as a real of up to 15 digits, else as a blob in the room. */
cnk_sql_value cnk_sql_decimal_value(sql_decimal d, char room[SQL_NUMBER_BYTES]);
/* Returns the double that is nearest to a number, or 0 if the value is no number. */
double cnk_sql_real_of(const cnk_sql_value *number);
/* Returns the double that is nearest to the decimal. */
double cnk_sql_decimal_real(sql_decimal d);

/* Reads a number as PostgreSQL does, with blanks around it. The value may point into the text. Returns false if it is no
 * number. `ret_is_rounded` tells whether the value lacks digits of the text. */
bool cnk_sql_number_read(cnk_text text, cnk_sql_value *ret, bool *ret_is_rounded);

/* Reads a number with all its digits. Returns false if it is none, or has more than 38. */
bool cnk_sql_decimal_read(cnk_text text, sql_decimal *ret);

/* Gives both decimals the same exponent. Returns false if one would have more than 38 digits. */
bool cnk_sql_decimal_align(sql_decimal *a, sql_decimal *b);
/* Adds exactly. Returns false if that needs more than 38 digits. */
bool cnk_sql_decimal_add(sql_decimal a, sql_decimal b, sql_decimal *ret);
/* Multiplies exactly. Returns false if that needs more than 38 digits. */
bool cnk_sql_decimal_multiply(sql_decimal a, sql_decimal b, sql_decimal *ret);
/* Returns the quotient as a double. `b` is not zero. */
double cnk_sql_decimal_divide(sql_decimal a, sql_decimal b);
/* Returns the quotient, rounded to so many places, or else to 37 digits. `b` is not zero. */
sql_decimal cnk_sql_decimal_quotient(sql_decimal a, sql_decimal b, int places);
/* Keeps so many places behind the point, which may be negative. Halves go away from zero. */
sql_decimal cnk_sql_decimal_round(sql_decimal d, int places, sql_rounding how);
/* Drops the zeros at the end of the digits. */
sql_decimal cnk_sql_decimal_shortest(sql_decimal d);
/* Counts the digits, of which zero has none. */
int cnk_sql_decimal_length(sql_decimal d);

/* Writes the number without an exponent, and with at least so many places, up to 38. */
cnk_text cnk_sql_decimal_text(sql_decimal d, int places, char room[SQL_NUMBER_BYTES]);
/* Writes a number likewise. The digits of a blob stay as they are, unless they have an exponent or fewer places. */
cnk_text cnk_sql_number_text(const cnk_sql_value *number, int places, char room[SQL_NUMBER_BYTES]);
/* Writes a double as PostgreSQL does. */
cnk_text cnk_sql_real_text(double real, char room[SQL_NUMBER_BYTES]);

/* Returns a double as a value. */
static inline cnk_sql_value cnk_sql_real(double real) { return (cnk_sql_value){.type = CNK_SQL_REAL, .real = real}; }
/* Turns an integer into a real where that loses nothing. SQLite's round() and mod() give reals, and answers keep that form. */
static inline cnk_sql_value cnk_sql_prefer_real(cnk_sql_value v) {
    return v.type == CNK_SQL_INTEGER && v.integer > -(INT64_C(1) << 53) && v.integer < INT64_C(1) << 53
               ? cnk_sql_real((double)v.integer)
               : v;
}

/* Gives a number in hundredths, as a fast path. Returns false if it has more than two places, or its hundredths reach
 * 10^15. */
static inline bool cnk_sql_hundredths_of(const cnk_sql_value *v, int64_t *ret) {
    if (v->type == CNK_SQL_INTEGER) {
        *ret = (int64_t)((uint64_t)v->integer * 100);
        return v->integer > -INT64_C(10000000000000) && v->integer < INT64_C(10000000000000);
    }
    if (v->type != CNK_SQL_REAL || !(v->real > -1e13 && v->real < 1e13)) return false;
    *ret = (int64_t)(v->real * 100 + (v->real < 0 ? -0.5 : 0.5));
    return (double)*ret / 100 == v->real;
}

/* Returns the decimal with the opposite sign. */
static inline sql_decimal cnk_sql_decimal_negated(sql_decimal d) { return (sql_decimal){-d.digits, d.exponent}; }

#endif
