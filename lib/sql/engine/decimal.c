/* The digits of a decimal stay below 10^38, so that negating them is safe. */
#include "sql/engine/decimal.h"

#include <math.h>
#include <stdio.h>

#include "platform/base/ascii.h"
#include "sql/engine/datum.h"

enum { EXACT_POWER_MAX = 22, EXPONENT_MAX = 1 << 26, WRITTEN_EXPONENT_MAX = SQL_NUMBER_BYTES - SQL_DIGITS_MAX - 4 };

static const double real_powers[EXACT_POWER_MAX + 1] = {1e0,  1e1,  1e2,  1e3,  1e4,  1e5,  1e6,  1e7,
                                                        1e8,  1e9,  1e10, 1e11, 1e12, 1e13, 1e14, 1e15,
                                                        1e16, 1e17, 1e18, 1e19, 1e20, 1e21, 1e22};

static exact_int power_of_ten(int n) {
    return n <= EXACT_PLACES_MAX ? cnk_exact_powers[n]
                                 : cnk_exact_powers[EXACT_PLACES_MAX] * power_of_ten(n - EXACT_PLACES_MAX);
}

static bool is_small(exact_int n) { return n == (int64_t)n; }
static bool fits_double(exact_int n) { return n >= -(INT64_C(1) << 53) && n <= INT64_C(1) << 53; }
static exact_int size_of(exact_int n) { return n < 0 ? -n : n; }

static bool fits(exact_int n) {
    return is_small(n) || (n < power_of_ten(SQL_DIGITS_MAX) && n > -power_of_ten(SQL_DIGITS_MAX));
}

static bool multiply(exact_int a, exact_int b, exact_int *ret) {
    if (!(is_small(a) && is_small(b)) && a != 0 && size_of(b) > (power_of_ten(SQL_DIGITS_MAX) - 1) / size_of(a))
        return false;
    *ret = a * b;
    return true;
}

/* ---- reading -------------------------------------------------------------------------------------------------------- */

typedef struct spelling {
    sql_decimal value; /* its first 38 digits */
    bool is_cut, is_whole;
} spelling;

static const char *read_exponent(const char *p, const char *end, int *ret) {
    const bool minus = p < end && *p == '-';
    p += p < end && (*p == '-' || *p == '+');
    const char *first = p;
    int n = 0;
    for (; p < end && isdigit(*p); p++) n = n < EXPONENT_MAX ? n * 10 + (*p - '0') : n;
    *ret += minus ? -n : n;
    return p > first ? p : NULL;
}

static bool read_spelling(cnk_text text, spelling *ret) {
    const char *p = text.p, *end = p + text.len;
    spelling s = {.is_whole = true};
    bool has_digit = false;
    p += p < end && (*p == '-' || *p == '+');
    for (int kept = 0; p < end && (isdigit(*p) || (*p == '.' && s.is_whole)); p++) {
        s.is_whole &= *p != '.';
        if (*p == '.') continue;
        has_digit = true;
        s.value.exponent += (kept == SQL_DIGITS_MAX) - !s.is_whole;
        s.is_cut |= kept == SQL_DIGITS_MAX && (*p != '0' || s.is_whole);
        if (kept == SQL_DIGITS_MAX) continue;
        s.value.digits = s.value.digits * 10 + (*p - '0');
        kept += s.value.digits != 0;
    }
    if (p < end && (*p | 32) == 'e') {
        s.is_whole = false;
        p = read_exponent(p + 1, end, &s.value.exponent);
    }
    if (!has_digit || p != end) return false;
    if (text.p[0] == '-') s.value.digits = -s.value.digits;
    *ret = s;
    return true;
}

/* Below 10^15 the product is off by less than a half, and the division is correctly rounded. */
static inline bool has_places(double real, int places, sql_decimal *ret) {
    const double scaled = real * real_powers[places];
    if (!(fabs(scaled) < 1e15)) return false;
    const int64_t digits = (int64_t)(scaled + (scaled < 0 ? -0.5 : 0.5));
    *ret = (sql_decimal){digits, -places};
    return (double)digits / real_powers[places] == real;
}

static bool is_ordinary(double real) { return real == 0 || (fabs(real) >= 1e-7 && fabs(real) < 1e15); }

static bool ordinary_decimal(double real, sql_decimal *ret) {
    if (has_places(real, 2, ret)) return true;
    int places = EXACT_POWER_MAX;
    if (fabs(real) >= 1) places = SQL_EXACT_DIGITS - 1;
    while (places > 0 && fabs(real) * real_powers[places] >= 1e15) places--;
    if (!has_places(real, places, ret)) return false;
    *ret = cnk_sql_decimal_shortest(*ret);
    return true;
}

static bool printed_decimal(double real, int digits_max, sql_decimal *ret) {
    char text[32];
    spelling s;
    for (int digits = SQL_EXACT_DIGITS; digits <= digits_max && isfinite(real); digits++) {
        cnk_snprintf(text, sizeof text, "%.*e", digits - 1, real);
        if (strtod(text, NULL) != real || !read_spelling(cnk_text_of(text), &s)) continue;
        *ret = cnk_sql_decimal_shortest(s.value);
        return true;
    }
    return false;
}

bool cnk_sql_decimal_read(cnk_text text, sql_decimal *ret) {
    spelling s;
    if (!read_spelling(text, &s) || s.is_cut || abs(s.value.exponent) > WRITTEN_EXPONENT_MAX) return false;

    *ret = s.value;
    return true;
}

bool cnk_sql_decimal_of_exact(const cnk_sql_value *v, sql_decimal *ret) {
    if (v->type == CNK_SQL_INTEGER) {
        *ret = (sql_decimal){v->integer, 0};
        return true;
    }
    if (v->type == CNK_SQL_REAL)
        return is_ordinary(v->real) ? ordinary_decimal(v->real, ret) : printed_decimal(v->real, SQL_EXACT_DIGITS, ret);
    return v->type != CNK_SQL_NULL && cnk_sql_decimal_read(v->text, ret);
}

bool cnk_sql_decimal_of(const cnk_sql_value *v, sql_decimal *ret) {
    return cnk_sql_decimal_of_exact(v, ret) || (v->type == CNK_SQL_REAL && printed_decimal(v->real, 17, ret));
}

double cnk_sql_real_of(const cnk_sql_value *v) {
    spelling s;
    if (v->type == CNK_SQL_INTEGER) return (double)v->integer;
    if (v->type == CNK_SQL_REAL) return v->real;
    return v->type != CNK_SQL_NULL && read_spelling(v->text, &s) ? cnk_sql_decimal_real(s.value) : 0;
}

static bool is_same(sql_decimal a, sql_decimal b) {
    a = cnk_sql_decimal_shortest(a);
    b = cnk_sql_decimal_shortest(b);
    return a.digits == b.digits && a.exponent == b.exponent;
}

bool cnk_sql_number_read(cnk_text text, cnk_sql_value *ret, bool *ret_is_rounded) {
    spelling s;
    sql_decimal kept;
    text = cnk_sql_trimmed(text);
    if (!read_spelling(text, &s)) return false;
    *ret_is_rounded = false;
    if (s.is_whole && !s.is_cut && is_small(s.value.digits)) {
        *ret = cnk_sql_integer((int64_t)s.value.digits);
    } else if (s.is_whole && (text.p[0] != '-' || text.p[1] != '0')) {
        while (text.p[0] == '+' || text.p[0] == '0') text = cnk_sql_behind(text, 1);
        *ret = cnk_sql_blob(text);
    } else {
        const cnk_sql_value real = cnk_sql_real(cnk_sql_decimal_real(s.value));
        if (!cnk_sql_decimal_of(&real, &kept)) return false;
        *ret_is_rounded = s.is_cut || !is_same(kept, s.value);
        *ret = real;
    }
    return true;
}

/* ---- computing ------------------------------------------------------------------------------------------------------ */

sql_decimal cnk_sql_decimal_shortest(sql_decimal d) {
    if (d.digits == 0) return (sql_decimal){0, 0};
    for (; !is_small(d.digits); d.exponent++, d.digits /= 10)
        if (d.digits % 10 != 0) return d;
    int64_t digits = (int64_t)d.digits;
    for (; digits % 10000 == 0; digits /= 10000) d.exponent += 4;
    for (; digits % 10 == 0; digits /= 10) d.exponent++;
    return (sql_decimal){digits, d.exponent};
}

int cnk_sql_decimal_length(sql_decimal d) {
    int length = 0;
    while (length < SQL_DIGITS_MAX && size_of(d.digits) >= power_of_ten(length)) length++;
    return length;
}

bool cnk_sql_decimal_align(sql_decimal *a, sql_decimal *b) {
    if (a->exponent == b->exponent) return true;
    sql_decimal *coarse = a->exponent > b->exponent ? a : b;
    const int shift = abs(a->exponent - b->exponent);
    if (coarse->digits != 0 &&
        (shift >= SQL_DIGITS_MAX || !multiply(coarse->digits, power_of_ten(shift), &coarse->digits)))
        return false;
    coarse->exponent -= shift;
    return true;
}

bool cnk_sql_decimal_add(sql_decimal a, sql_decimal b, sql_decimal *ret) {
    exact_int sum;
    if (!cnk_sql_decimal_align(&a, &b) || __builtin_add_overflow(a.digits, b.digits, &sum) || !fits(sum)) return false;
    *ret = (sql_decimal){sum, a.exponent};
    return true;
}

bool cnk_sql_decimal_multiply(sql_decimal a, sql_decimal b, sql_decimal *ret) {
    exact_int product;
    if (!multiply(a.digits, b.digits, &product)) return false;
    *ret = (sql_decimal){product, a.exponent + b.exponent};
    return true;
}

double cnk_sql_decimal_divide(sql_decimal a, sql_decimal b) {
    if (!cnk_sql_decimal_align(&a, &b)) return cnk_sql_decimal_real(a) / cnk_sql_decimal_real(b);
    if (fits_double(a.digits) && fits_double(b.digits)) return (double)(int64_t)a.digits / (double)(int64_t)b.digits;
    /* Long division, until more digits cannot change the double. */
    sql_decimal quotient = {a.digits / b.digits, 0};
    for (exact_int rest = a.digits % b.digits; rest != 0 && size_of(quotient.digits) < power_of_ten(30);
         rest %= b.digits) {
        if (!multiply(rest, 10, &rest)) return (double)((long double)a.digits / (long double)b.digits);
        quotient = (sql_decimal){quotient.digits * 10 + rest / b.digits, quotient.exponent - 1};
    }
    return cnk_sql_decimal_real(quotient);
}

/* Ten times the rest may overflow, so each digit comes from additions. */
sql_decimal cnk_sql_decimal_quotient(sql_decimal a, sql_decimal b, int places) {
    const exact_uint divisor = (exact_uint)size_of(b.digits);
    const exact_int limit = power_of_ten(SQL_DIGITS_MAX - 2);
    exact_uint rest = (exact_uint)size_of(a.digits) % divisor;
    sql_decimal q = {size_of(a.digits / b.digits), a.exponent - b.exponent};

    for (; rest != 0 && -q.exponent < places && q.digits < limit; q.exponent--) {
        const exact_uint step = rest;
        q.digits *= 10;
        for (int i = 1; i < 10; i++) {
            rest += step;
            q.digits += rest >= divisor;
            if (rest >= divisor) rest -= divisor;
        }
    }

    q.digits += rest >= divisor - rest;
    return (a.digits < 0) == (b.digits < 0) ? q : cnk_sql_decimal_negated(q);
}

sql_decimal cnk_sql_decimal_round(sql_decimal d, int places, sql_rounding how) {
    const int dropped = -places - d.exponent;
    if (dropped <= 0) return d;
    const exact_int unit = dropped <= SQL_DIGITS_MAX ? power_of_ten(dropped) : 0;
    const exact_int kept = unit ? d.digits / unit : 0, rest = d.digits - kept * unit;
    const bool grows = how == SQL_NEAREST ? unit && size_of(rest) >= unit / 2
                       : how == SQL_DOWN  ? rest < 0
                                          : how == SQL_UP && rest > 0;
    return (sql_decimal){kept + (!grows ? 0 : rest < 0 ? -1 : 1), -places};
}

/* ---- writing -------------------------------------------------------------------------------------------------------- */

/* Writes the digits without a sign so that they end at `end`, and returns the first. */
static char *put_digits(exact_int digits, char *end) {
    for (digits = size_of(digits); !is_small(digits); digits /= 10) *--end = (char)('0' + (int)(digits % 10));
    uint64_t rest = (uint64_t)digits;
    do *--end = (char)('0' + rest % 10);
    while (rest /= 10);
    return end;
}

double cnk_sql_decimal_real(sql_decimal d) {
    char text[SQL_DIGITS_MAX + 20], *end = text + SQL_DIGITS_MAX + 1;
    if (!fits_double(d.digits)) d = cnk_sql_decimal_shortest(d);
    if (fits_double(d.digits) && abs(d.exponent) <= EXACT_POWER_MAX) {
        const double digits = (double)(int64_t)d.digits;
        return d.exponent < 0 ? digits / real_powers[-d.exponent] : digits * real_powers[d.exponent];
    }
    snprintf(end, 16, "e%d", d.exponent);
    return strtod(put_digits(d.digits, end), NULL) * (d.digits < 0 ? -1 : 1);
}

cnk_text cnk_sql_decimal_text(sql_decimal d, int places, char room[SQL_NUMBER_BYTES]) {
    char digits[SQL_DIGITS_MAX + 1];
    d = cnk_sql_decimal_shortest(d);
    const char *first = put_digits(d.digits, digits + sizeof digits);
    const int length = (int)(digits + sizeof digits - first), whole = length + d.exponent;
    size_t len = 0;
    places = places < 0 ? 0 : places > SQL_DIGITS_MAX ? SQL_DIGITS_MAX : places;
    if (places < -d.exponent) places = -d.exponent;
    if (d.digits < 0) room[len++] = '-';
    for (int i = whole > 0 ? 0 : whole - 1; i < whole + places && len < SQL_NUMBER_BYTES - 1; i++) {
        if (i == whole) room[len++] = '.';
        room[len++] = (char)(i >= 0 && i < length ? first[i] : '0');
    }
    return (cnk_text){room, len};
}

cnk_sql_value cnk_sql_decimal_value(sql_decimal d, char room[SQL_NUMBER_BYTES]) {
    int64_t integer;
    d = cnk_sql_decimal_shortest(d);
    const int length = cnk_sql_decimal_length(d);
    const bool is_whole = d.exponent >= 0 && length + d.exponent <= SQL_DIGITS_MAX;
    if (!is_whole && (length <= SQL_EXACT_DIGITS || d.exponent >= 0)) return cnk_sql_real(cnk_sql_decimal_real(d));

    const cnk_text digits = cnk_sql_decimal_text(d, 0, room);
    return cnk_sql_integer_read(digits, &integer) ? cnk_sql_integer(integer) : cnk_sql_blob(digits);
}

cnk_text cnk_sql_number_text(const cnk_sql_value *v, int places, char room[SQL_NUMBER_BYTES]) {
    sql_decimal d;
    const char *point =
        v->type == CNK_SQL_BLOB && cnk_sql_whole_digits(v->text) ? memchr(v->text.p, '.', v->text.len) : NULL;
    if (point && v->text.p + v->text.len - point > places) return v->text;

    if (cnk_sql_decimal_of(v, &d)) return cnk_sql_decimal_text(d, places, room);
    return v->type == CNK_SQL_REAL ? cnk_sql_real_text(v->real, room) : v->text;
}

cnk_text cnk_sql_real_text(double real, char room[SQL_NUMBER_BYTES]) {
    const cnk_sql_value v = cnk_sql_real(real);
    sql_decimal d;
    if (!cnk_sql_decimal_of(&v, &d)) return cnk_text_of(real < 0 ? "-Infinity" : "Infinity");
    if (real == 0 || (fabs(real) >= 1e-4 && fabs(real) < 1e15)) return cnk_sql_decimal_text(d, 0, room);
    d = cnk_sql_decimal_shortest(d);
    const int places = cnk_sql_decimal_length(d) - 1;
    const size_t len = cnk_sql_decimal_text((sql_decimal){d.digits, -places}, 0, room).len;
    snprintf(room + len, SQL_NUMBER_BYTES - len, "e%+03d", d.exponent + places);
    return cnk_text_of(room);
}
