#include "sql/engine/arithmetic.h"

#include <math.h>
#include <stdlib.h>

enum { LONG_QUOTIENT_MIN = 1000000000, QUOTIENT_DIGITS = 20 };

void cnk_sql_refuse_digits(sql_call *c) {
    cnk_sql_reject(c,
                   "a number needs more than %d digits. To compute roughly, write x::float8, or declare its field as "
                   "float8 in the topic's option sql.columns",
                   SQL_DIGITS_MAX);
}

void cnk_sql_give_whole(sql_call *c, sql_decimal d) {
    char text[SQL_NUMBER_BYTES];
    c->result = cnk_sql_integer((int64_t)d.digits);
    if (d.exponent == 0 && d.digits == c->result.integer) return;
    const cnk_text digits = cnk_sql_decimal_text(d, 0, text);
    if (cnk_sql_integer_read(digits, &c->result.integer)) return;
    c->room.buffer->len = 0;
    cnk_sql_room_add(&c->room, digits);
    c->result = cnk_sql_room_value(&c->room, CNK_SQL_BLOB);
}

void cnk_sql_give_real(sql_call *c, double real) {
    c->result = isnan(real) ? (cnk_sql_value){0} : cnk_sql_real(real + 0.0); /* -0 becomes 0 */
    if (isnan(real)) cnk_sql_differs(c->shared, SQL_DIFFERS_NO_VALUE);
    if (isinf(real))
        cnk_sql_reject(c, "a number is out of range: it is beyond 1e308. Leave such values out with WHERE or CASE");
}

static bool is_short(sql_decimal d) {
    return d.digits > -cnk_exact_powers[SQL_EXACT_DIGITS] && d.digits < cnk_exact_powers[SQL_EXACT_DIGITS];
}

void cnk_sql_check_places(sql_call *c, sql_decimal real, int places) {
    if (is_short(real) || cnk_sql_decimal_length(real) + real.exponent + places <= SQL_EXACT_DIGITS) return;

    real = cnk_sql_decimal_shortest(real);
    if (real.exponent < 0 && !is_short(real)) cnk_sql_differs(c->shared, SQL_DIFFERS_DIGITS);
}

void cnk_sql_give_decimal(sql_call *c, sql_decimal d) {
    sql_decimal kept;
    cnk_sql_give_real(c, cnk_sql_decimal_real(d));
    if (is_short(d) || is_short(d = cnk_sql_decimal_shortest(d))) return;

    const bool is_whole = d.exponent >= 0 && cnk_sql_decimal_length(d) + d.exponent <= SQL_DIGITS_MAX;
    if (c->budget->is_checked && (is_whole || (d.exponent < 0 && c->result.real != 0))) {
        cnk_sql_give_whole(c, d);
        return;
    }

    if (cnk_sql_decimal_of(&c->result, &kept) && cnk_sql_decimal_add(kept, cnk_sql_decimal_negated(d), &kept) &&
        kept.digits == 0)
        return;
    if (is_whole)
        cnk_sql_give_whole(c, d);
    else
        cnk_sql_differs(c->shared, SQL_DIFFERS_DIGITS);
}

/* A double serves unless it would lose places that an operand has, or leave a large quotient fewer than six.
 * Returns false if it serves. */
static bool give_long_quotient(sql_call *c, sql_decimal a, sql_decimal b, double real) {
    if (fabs(real) < (double)LONG_QUOTIENT_MIN && a.exponent >= -6 && b.exponent >= -6) return false;

    const int whole_digits = real == 0 ? 0 : (int)floor(log10(fabs(real))) + 1;
    const int places = a.exponent < b.exponent ? -a.exponent : -b.exponent;
    if (real == 0 || (fabs(real) < (double)LONG_QUOTIENT_MIN && whole_digits + places <= SQL_EXACT_DIGITS))
        return false;

    const int least = QUOTIENT_DIGITS - whole_digits;
    cnk_sql_give_decimal(c, cnk_sql_decimal_quotient(a, b, places > least ? places : least));
    return true;
}

void cnk_sql_give_quotient(sql_call *c, sql_decimal a, sql_decimal b) {
    const double real = cnk_sql_decimal_divide(a, b);
    cnk_sql_give_real(c, real);
    if (!cnk_sql_ok(c->budget) || (c->budget->is_checked && give_long_quotient(c, a, b, real)) || fabs(real) < 1e15)
        return;

    const bool is_aligned = cnk_sql_decimal_align(&a, &b);
    const exact_int rest = is_aligned ? a.digits % b.digits : 1;
    if (rest != 0) cnk_sql_differs(c->shared, SQL_DIFFERS_DIGITS);
    if (!is_aligned || (rest != 0 && fabs(real) < 1e16)) return;
    const exact_int part = rest < 0 ? -rest : rest, whole = b.digits < 0 ? -b.digits : b.digits;
    cnk_sql_give_decimal(c, (sql_decimal){a.digits / b.digits + (part < whole - part ? 0 : real < 0 ? -1 : 1), 0});
}

static double of_reals(char sign, double a, double b) {
    return sign == '+' ? a + b : sign == '-' ? a - b : sign == '*' ? a * b : sign == '/' ? a / b : fmod(a, b);
}

/* A quotient drops its remainder. Returns false if the result has too many digits. */
static bool of_decimals(char sign, sql_decimal a, sql_decimal b, sql_decimal *ret) {
    if (sign == '*') return cnk_sql_decimal_multiply(a, b, ret);
    if (sign == '+' || sign == '-') return cnk_sql_decimal_add(a, sign == '+' ? b : cnk_sql_decimal_negated(b), ret);
    if (!cnk_sql_decimal_align(&a, &b)) return false;
    *ret = sign == '/' ? (sql_decimal){a.digits / b.digits, 0} : (sql_decimal){a.digits % b.digits, a.exponent};
    return true;
}

/* Returns false if the result is no integer of 64 bits, or if it needs a fraction. */
static inline bool of_integers(sql_call *c, char sign, sql_type type, int64_t a, int64_t b) {
    int64_t *ret = &c->result.integer;
    if (sign == '+') return !__builtin_add_overflow(a, b, ret);
    if (sign == '-') return !__builtin_sub_overflow(a, b, ret);
    if (sign == '*') return !__builtin_mul_overflow(a, b, ret);
    if (b == 0 || b == -1) return false;
    *ret = sign == '/' ? a / b : a % b;
    return sign == '%' || type == SQL_TYPE_INTEGER || type == SQL_TYPE_NUMBER || a % b == 0;
}

static void of_wholes(sql_call *c, char sign, sql_type type, cnk_sql_value x, cnk_sql_value y) {
    sql_decimal a, b, d;
    if (!cnk_sql_decimal_of(&x, &a) || !cnk_sql_decimal_of(&y, &b) || !of_decimals(sign, a, b, &d)) {
        cnk_sql_refuse_digits(c);
        return;
    }
    const bool has_rest = sign == '/' && d.digits * b.digits != a.digits;
    if (has_rest && type == SQL_TYPE_DECIMAL)
        cnk_sql_give_quotient(c, a, b);
    else
        cnk_sql_give_whole(c, d);
    if (type == SQL_TYPE_INTEGER && c->result.type != CNK_SQL_INTEGER)
        cnk_sql_reject(
            c, "an integer is out of range: it needs more than 64 bits. Write CAST(x AS decimal) for 38 digits");
}

__attribute__((noinline)) static void of_any_size(sql_call *c, char sign, sql_type type, cnk_sql_value x,
                                                  cnk_sql_value y) {
    sql_decimal a, b, d;
    c->result = (cnk_sql_value){0};
    if (x.type == CNK_SQL_NULL || y.type == CNK_SQL_NULL) return;
    if ((sign == '/' || sign == '%') && cnk_sql_real_of(&y) == 0) {
        cnk_sql_differs(c->shared, SQL_DIFFERS_ZERO_DIVISOR);
        return;
    }
    if (type != SQL_TYPE_FLOAT && cnk_sql_is_whole(&x) && cnk_sql_is_whole(&y)) {
        of_wholes(c, sign, type, x, y);
        return;
    }
    /* A remainder depends on the last digit, so it takes all 17. So does a result whose whole part needs them. */
    const double rough = of_reals(sign, cnk_sql_real_of(&x), cnk_sql_real_of(&y));
    bool (*const read)(const cnk_sql_value *, sql_decimal *) =
        sign == '%' || fabs(rough) >= 1e15 ? cnk_sql_decimal_of : cnk_sql_decimal_of_exact;
    const bool is_exact = type != SQL_TYPE_FLOAT && read(&x, &a) && read(&y, &b);
    if (is_exact && sign == '/') {
        cnk_sql_give_quotient(c, a, b);
    } else if (is_exact && of_decimals(sign, a, b, &d)) {
        cnk_sql_give_decimal(c, d);
    } else if (c->budget->is_checked && type != SQL_TYPE_FLOAT && !cnk_sql_is_inexact(&x) && !cnk_sql_is_inexact(&y)) {
        cnk_sql_refuse_digits(c);
    } else {
        cnk_sql_give_real(c, rough);
    }
}

/* Each operand of the last division is exact, so its result is the nearest double. */
static inline bool of_hundredths(char sign, int64_t a, int64_t b, double *ret) {
    int64_t product;
    if (sign == '+' || sign == '-')
        *ret = (double)(sign == '+' ? a + b : a - b) / 100;
    else if (sign == '*' && !__builtin_mul_overflow(a, b, &product) && product > -INT64_C(1000000000000000) &&
             product < INT64_C(1000000000000000))
        *ret = (double)product / 10000;
    else if (sign == '/' && b != 0 && llabs(a) / LONG_QUOTIENT_MIN < llabs(b))
        *ret = (double)a / (double)b + 0.0;
    else
        return false;
    return true;
}

__attribute__((always_inline)) static inline void operate(sql_call *c, char sign, sql_type type, const cnk_sql_value *x,
                                                          const cnk_sql_value *y) {
    const bool are_integers = x->type == CNK_SQL_INTEGER && y->type == CNK_SQL_INTEGER;
    int64_t a, b;
    c->result.type = are_integers ? CNK_SQL_INTEGER : CNK_SQL_REAL;
    if (type != SQL_TYPE_FLOAT && (are_integers ? of_integers(c, sign, type, x->integer, y->integer)
                                                : cnk_sql_hundredths_of(x, &a) && cnk_sql_hundredths_of(y, &b) &&
                                                      of_hundredths(sign, a, b, &c->result.real)))
        return;
    of_any_size(c, sign, type, *x, *y);
}

void cnk_sql_operate(sql_call *c, char sign, sql_type type, cnk_sql_value x, cnk_sql_value y) {
    operate(c, sign, type, &x, &y);
}

void cnk_sql_run_operator(sql_call *c) { operate(c, (char)c->variant, c->type, &c->args[0], &c->args[1]); }
