/* The operators and functions on numbers. */
#include <float.h>
#include <math.h>
#include <stdlib.h>

#include "sql/engine/arithmetic.h"
#include "sql/engine/call.h"

static double real_at(const sql_call *c, size_t i) { return cnk_sql_real_of(&c->args[i]); }

static void negate(sql_call *c) {
    if (c->args[0].type == CNK_SQL_REAL)
        c->result = cnk_sql_real(0 - c->args[0].real);
    else
        cnk_sql_operate(c, '-', c->type, cnk_sql_integer(0), c->args[0]);
}

static void absolute(sql_call *c) {
    c->result = c->args[0];
    if (real_at(c, 0) < 0) negate(c);
}

static void sign(sql_call *c) { c->result = cnk_sql_integer((real_at(c, 0) > 0) - (real_at(c, 0) < 0)); }

static void quotient(sql_call *c) {
    sql_decimal a, b;
    if (real_at(c, 1) == 0)
        cnk_sql_differs(c->shared, SQL_DIFFERS_ZERO_DIVISOR);
    else if (cnk_sql_decimal_of(&c->args[0], &a) && cnk_sql_decimal_of(&c->args[1], &b) &&
             cnk_sql_decimal_align(&a, &b))
        cnk_sql_give_whole(c, (sql_decimal){a.digits / b.digits, 0});
    else
        cnk_sql_give_real(c, trunc(real_at(c, 0) / real_at(c, 1)));
}

static void round_real(sql_call *c, sql_decimal d, int places) {
    cnk_sql_give_real(c, cnk_sql_decimal_real(cnk_sql_decimal_round(d, places, (sql_rounding)c->variant)));
    if (c->type != SQL_TYPE_FLOAT) cnk_sql_check_places(c, d, places);
}

/* Behind a division, only 15 digits are sure. So 100.01 / 12 * 6 is 50.005, and no double just below it. */
static cnk_sql_value without_noise(cnk_sql_value number, int places) {
    sql_decimal d;
    if (!cnk_sql_is_inexact(&number) || !cnk_sql_decimal_of(&number, &d)) return number;

    const int sure_places = SQL_EXACT_DIGITS - cnk_sql_decimal_length(d) - d.exponent;
    if (places + 3 > sure_places) return number;
    return cnk_sql_real(cnk_sql_decimal_real(cnk_sql_decimal_round(d, sure_places, SQL_NEAREST)));
}

static void round_to(sql_call *c) {
    enum { PLACES_MAX = 350 };
    static double (*const of_real[])(double) = {
        [SQL_NEAREST] = round, [SQL_TOWARD_ZERO] = trunc, [SQL_DOWN] = floor, [SQL_UP] = ceil};
    const int64_t wanted = cnk_sql_integer_at(c, 1);
    const int places = (int)(wanted < -PLACES_MAX ? -PLACES_MAX : wanted > PLACES_MAX ? PLACES_MAX : wanted);
    const bool is_real = c->args[0].type == CNK_SQL_REAL, to_even = c->type == SQL_TYPE_FLOAT && c->count == 1;
    const bool is_long = cnk_sql_is_long_fraction(&c->args[0]);
    sql_decimal d;

    c->result = c->type != SQL_TYPE_FLOAT && c->budget->is_checked ? without_noise(c->args[0], places) : c->args[0];
    if (is_real && places == 0)
        c->result.real = (c->variant == SQL_NEAREST && to_even ? rint : of_real[c->variant])(c->result.real) + 0.0;
    else if (is_real && cnk_sql_decimal_of(&c->result, &d))
        round_real(c, d, places);
    else if (is_long && cnk_sql_decimal_of(&c->args[0], &d))
        cnk_sql_give_decimal(c, cnk_sql_decimal_round(d, places, (sql_rounding)c->variant));
    else if (places < 0 && cnk_sql_decimal_of(&c->args[0], &d))
        cnk_sql_give_whole(c, cnk_sql_decimal_round(d, places, (sql_rounding)c->variant));
    else if (is_long || (places < 0 && !is_real))
        cnk_sql_refuse_digits(c);
    if (c->variant == SQL_NEAREST) c->result = cnk_sql_prefer_real(c->result);
}

/* A small whole exponent gives an exact decimal: 1.1 ^ 2 is 1.21. */
static void power(sql_call *c) {
    enum { EXPONENT_MAX = 126 }; /* of 2, for 38 digits */
    const double base = real_at(c, 0), exponent = real_at(c, 1);
    sql_decimal factor, product = {1, 0};
    bool is_exact = c->type != SQL_TYPE_FLOAT && exponent == rint(exponent) && fabs(exponent) <= (double)EXPONENT_MAX &&
                    base != 0 && cnk_sql_decimal_of_exact(&c->args[0], &factor);
    for (int i = 0; is_exact && i < abs((int)exponent); i++)
        is_exact = cnk_sql_decimal_multiply(product, cnk_sql_decimal_shortest(factor), &product);
    if (base == 0 && exponent < 0) {
        cnk_sql_differs(c->shared, SQL_DIFFERS_NO_VALUE);
        return;
    }
    cnk_sql_give_real(c, !is_exact      ? pow(base, exponent)
                         : exponent < 0 ? cnk_sql_decimal_divide((sql_decimal){1, 0}, product)
                                        : cnk_sql_decimal_real(product));
    /* To PostgreSQL, the power of an integer is a float. */
    if (c->type != SQL_TYPE_DECIMAL || c->result.type != CNK_SQL_REAL || fabs(c->result.real) < 1e15) return;
    if (is_exact && exponent > 0)
        cnk_sql_give_decimal(c, product);
    else
        cnk_sql_differs(c->shared, SQL_DIFFERS_DIGITS);
}

static double degrees(double x) { return x / (M_PI / 180); }
static double radians(double x) { return x * (M_PI / 180); }
static double cotangent(double x) { return x == 0 ? NAN : 1 / tan(x); }
static double ln(double x) { return x > 0 ? log(x) : NAN; }
static double log_ten(double x) { return x > 0 ? log10(x) : NAN; }
static double log_two(double x) { return x > 0 ? log2(x) : NAN; }

enum {
    SQRT,
    CBRT,
    EXP,
    LN,
    LOG10,
    LOG2,
    SIN,
    COS,
    TAN,
    COT,
    ASIN,
    ACOS,
    ATAN,
    SINH,
    COSH,
    TANH,
    ASINH,
    ACOSH,
    ATANH,
    DEGREES,
    RADIANS
};

static void of_real(sql_call *c) {
    static double (*const functions[])(double) = {sqrt, cbrt, exp,       ln,    log_ten, log_two, sin,
                                                  cos,  tan,  cotangent, asin,  acos,    atan,    sinh,
                                                  cosh, tanh, asinh,     acosh, atanh,   degrees, radians};
    cnk_sql_give_real(c, functions[c->variant](real_at(c, 0)));
}

static void logarithm(sql_call *c) {
    const long double base = real_at(c, 0), x = real_at(c, 1);
    cnk_sql_give_real(c, base > 0 && base != 1 && x > 0 ? (double)(logl(x) / logl(base)) : NAN);
}

static void angle(sql_call *c) { cnk_sql_give_real(c, atan2(real_at(c, 0), real_at(c, 1))); }

/* The variant asks for the least common multiple. */
static void divisor(sql_call *c) {
    exact_int a = cnk_sql_integer_at(c, 0), b = cnk_sql_integer_at(c, 1);
    const exact_int product = a * b;
    while (b != 0) {
        const exact_int rest = a % b;
        a = b;
        b = rest;
    }
    if (c->variant && a != 0) a = product / a;
    cnk_sql_give_whole(c, (sql_decimal){a < 0 ? -a : a, 0});
}

static void width_bucket(sql_call *c) {
    const double x = real_at(c, 0), low = real_at(c, 1), high = real_at(c, 2);
    const int64_t count = cnk_sql_integer_at(c, 3);
    if (count < 1 || count > INT32_MAX || low == high) {
        cnk_sql_reject(c, "width_bucket(x, low, high, count) takes two different bounds, and a count from 1 to 2^31");
        return;
    }
    if (low < high ? x < low || x >= high : x > low || x <= high) {
        c->result = cnk_sql_integer((low < high ? x < low : x > low) ? 0 : count + 1);
        return;
    }
    cnk_sql_operate(c, '-', SQL_TYPE_DECIMAL, cnk_sql_real(high), cnk_sql_real(low));
    const cnk_sql_value width = cnk_sql_real(cnk_sql_real_of(&c->result));
    cnk_sql_operate(c, '-', SQL_TYPE_DECIMAL, cnk_sql_real(x), cnk_sql_real(low));
    cnk_sql_operate(c, '*', SQL_TYPE_DECIMAL, c->result, cnk_sql_integer(count));
    cnk_sql_operate(c, '/', SQL_TYPE_DECIMAL, c->result, width);
    c->result = cnk_sql_integer(cnk_sql_ok(c->budget) ? (int64_t)cnk_sql_real_of(&c->result) + 1 : 0);
}

static void single(sql_call *c) {
    c->result = c->args[0];
    if (fabs(real_at(c, 0)) > FLT_MAX || (float)real_at(c, 0) != real_at(c, 0))
        cnk_sql_differs(c->shared, SQL_DIFFERS_REAL);
}

/* Takes SQLite's random integer. */
/* Gives the digits of a decimal, with as many places as the second argument says. See digits.h. */
static void pad(sql_call *c) {
    char room[SQL_NUMBER_BYTES];
    cnk_sql_room_add(&c->room, cnk_sql_number_text(&c->args[0], (int)cnk_sql_integer_at(c, 1), room));
    c->result = cnk_sql_room_value(&c->room, CNK_SQL_BLOB);
}

static void random_number(sql_call *c) {
    c->result = cnk_sql_real((double)((uint64_t)cnk_sql_integer_at(c, 0) >> 11) * 0x1p-53);
    if (c->shared->is_released) c->result = c->args[0];
}

enum { FAILS = SQL_CAN_FAIL };

/* clang-format off */
static const sql_function rows[] = {
    {"+", "numeric, numeric -> numeric", cnk_sql_run_operator, '+', FAILS, "0.1 + 0.2", "0.3", NULL},
    {"-", "numeric, numeric -> numeric", cnk_sql_run_operator, '-', FAILS, "1.1 - 1", "0.1", NULL},
    {"*", "numeric, numeric -> numeric", cnk_sql_run_operator, '*', FAILS, "1.1 * 3", "3.3", NULL},
    {"/", "numeric, numeric -> numeric", cnk_sql_run_operator, '/', FAILS, "7 / 2", "3", NULL},
    {"%", "numeric, numeric -> numeric", cnk_sql_run_operator, '%', FAILS, "7.5 % 2", "1.5", NULL},
    {"-", "numeric -> numeric", negate, 0, FAILS, "-(1 + 2)", "-3", NULL},
    {"+", "same -> same", NULL, 0, 0, "+7", "7", "likely($1)"},
    {"^ power pow", "numeric, numeric -> fraction", power, 0, FAILS, "1.1 ^ 2", "1.21", NULL},
    {"&", "integer, integer -> integer", NULL, 0, 0, "6 & 3", "2", "($1&$2)"},
    {"|", "integer, integer -> integer", NULL, 0, 0, "6 | 3", "7", "($1|$2)"},
    {"<<", "integer, integer -> integer", NULL, 0, 0, "1 << 4", "16", "($1<<$2)"},
    {">>", "integer, integer -> integer", NULL, 0, 0, "16 >> 2", "4", "($1>>$2)"},
    {"~", "integer -> integer", NULL, 0, 0, "~1", "-2", "(~$1)"},
    {"abs", "numeric -> numeric", absolute, 0, FAILS, "abs(-7)", "7", NULL},
    {"sign", "numeric -> fraction", sign, 0, 0, "sign(-7)", "-1", NULL},
    {"round", "numeric, integer? -> fraction", round_to, SQL_NEAREST, FAILS, "round(1.005, 2)", "1.01", NULL},
    {"trunc", "numeric, integer? -> fraction", round_to, SQL_TOWARD_ZERO, FAILS, "trunc(1.99, 1)", "1.9", NULL},
    {"floor", "numeric -> fraction", round_to, SQL_DOWN, 0, "floor(-1.5)", "-2.0", NULL},
    {"ceil ceiling", "numeric -> fraction", round_to, SQL_UP, 0, "ceil(1.5)", "2.0", NULL},
    {"mod", "numeric, numeric -> numeric", cnk_sql_run_operator, '%', FAILS | SQL_SHOWS_REAL, "mod(7.5, 2)", "1.5", NULL},
    {"div", "decimal, decimal -> decimal", quotient, 0, FAILS, "div(7.5, 2)", "3", NULL},
    {"gcd", "integer, integer -> number", divisor, 0, 0, "gcd(12, 18)", "6", NULL},
    {"lcm", "integer, integer -> number", divisor, 1, 0, "lcm(12, 18)", "36", NULL},
    {"width_bucket", "float, float, float, integer -> integer", width_bucket, 0, FAILS, "width_bucket(35, 0, 100, 10)", "4", NULL},
    {"sqrt", "numeric -> fraction", of_real, SQRT, FAILS, "sqrt(6.25)", "2.5", NULL},
    {"cbrt", "float -> float", of_real, CBRT, FAILS, "cbrt(8)", "2.0", NULL},
    {"exp", "numeric -> fraction", of_real, EXP, FAILS, "exp(0)", "1.0", NULL},
    {"ln", "numeric -> fraction", of_real, LN, FAILS, "ln(1)", "0.0", NULL},
    {"log log10", "numeric -> fraction", of_real, LOG10, FAILS, "log(1000)", "3.0", NULL},
    {"log", "numeric, numeric -> fraction", logarithm, 0, FAILS, "log(2, 8)", "3.0", NULL},
    {"log2", "numeric -> fraction", of_real, LOG2, FAILS, "log2(8)", "3.0", NULL},
    {"pi", "-> float", NULL, 0, 0, "pi()", "3.141592653589793", "pi()"},
    {"sin", "float -> float", of_real, SIN, 0, "sin(0)", "0.0", NULL},
    {"cos", "float -> float", of_real, COS, 0, "cos(0)", "1.0", NULL},
    {"tan", "float -> float", of_real, TAN, 0, "tan(0)", "0.0", NULL},
    {"cot", "float -> float", of_real, COT, FAILS, "round(cot(1), 2)", "0.64", NULL},
    {"asin", "float -> float", of_real, ASIN, FAILS, "asin(0)", "0.0", NULL},
    {"acos", "float -> float", of_real, ACOS, FAILS, "acos(1)", "0.0", NULL},
    {"atan", "float -> float", of_real, ATAN, 0, "atan(0)", "0.0", NULL},
    {"atan2", "float, float -> float", angle, 0, 0, "atan2(0, 1)", "0.0", NULL},
    {"sinh", "float -> float", of_real, SINH, FAILS, "sinh(0)", "0.0", NULL},
    {"cosh", "float -> float", of_real, COSH, FAILS, "cosh(0)", "1.0", NULL},
    {"tanh", "float -> float", of_real, TANH, 0, "tanh(0)", "0.0", NULL},
    {"asinh", "float -> float", of_real, ASINH, FAILS, "asinh(0)", "0.0", NULL},
    {"acosh", "float -> float", of_real, ACOSH, FAILS, "acosh(1)", "0.0", NULL},
    {"atanh", "float -> float", of_real, ATANH, FAILS, "atanh(0)", "0.0", NULL},
    {"degrees", "float -> float", of_real, DEGREES, FAILS, "degrees(pi())", "180.0", NULL},
    {"radians", "float -> float", of_real, RADIANS, FAILS, "radians(180)", "3.141592653589793", NULL},
    {"random", "-> number", random_number, 0, SQL_VOLATILE, "random() < 1", "true", "f($0,random())"},
    {" real", "float -> float", single, 0, SQL_INTERNAL, "x::real", NULL, NULL},
    {" padded", "decimal, integer -> decimal", pad, 0, SQL_INTERNAL, "round(x, 2)", NULL, NULL},
};
/* clang-format on */

const sql_section cnk_sql_numbers = SQL_SECTION("Numbers", rows);
