#include "search/match/exact.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "platform/base/ascii.h"
#include "platform/base/mem.h"
#include "platform/base/put.h"

enum {
    LIMBS = 35,          /* bit 0 is 2^-1074; 2^64 of the greatest doubles fit */
    REAL_DIGITS_MAX = 40 /* that decide the nearest double */
};
#define ONE INT64_C(1000000000000000000) /* as a fraction */
#define WHOLE_DOUBLE_MAX (INT64_C(1) << 53)

const int64_t cnk_exact_powers[] = {1,
                                    10,
                                    100,
                                    1000,
                                    10000,
                                    100000,
                                    1000000,
                                    10000000,
                                    100000000,
                                    1000000000,
                                    ONE / 100000000,
                                    ONE / 10000000,
                                    ONE / 1000000,
                                    ONE / 100000,
                                    ONE / 10000,
                                    ONE / 1000,
                                    ONE / 100,
                                    ONE / 10,
                                    ONE};

/* ---- numbers ---------------------------------------------------------------------------------------------------------- */

double cnk_exact_nearest(const cnk_decimal *d) {
    char text[REAL_DIGITS_MAX + 24];
    int len = 0;
    for (const char *p = d->digits; p < d->end && len < REAL_DIGITS_MAX; p++)
        if (*p != '.') text[len++] = *p;
    snprintf(text + len, sizeof text - (size_t)len, "e%lld", (long long)d->exponent - len);
    return strtod(text, NULL) * (d->negative ? -1 : 1);
}

bool cnk_exact_of_decimal(const cnk_decimal *d, exact_number *ret) {
    int64_t digits = 0, places = d->digits == d->end ? 0 : -d->exponent;
    bool fits = true;
    for (const char *p = d->digits; p < d->end && fits; p++) {
        if (*p == '.') continue;
        fits = !__builtin_mul_overflow(digits, 10, &digits) &&
               !__builtin_add_overflow(digits, d->negative ? '0' - *p : *p - '0', &digits);
        places++;
    }
    for (; places < 0 && fits; places++) fits = !__builtin_mul_overflow(digits, 10, &digits);
    if (fits && places <= EXACT_PLACES_MAX) {
        *ret = cnk_exact_of(digits, (unsigned)places);
        return true;
    }
    *ret = (exact_number){.real = cnk_exact_nearest(d) + 0.0, .places = EXACT_REAL}; /* -0 becomes 0 */
    return isfinite(ret->real);
}

bool cnk_exact_parse(cnk_text text, exact_number *ret) {
    cnk_decimal decimal;
    return text.len > 0 && cnk_decimal_read(text, &decimal) && cnk_exact_of_decimal(&decimal, ret);
}

static bool fits_double(int64_t digits) { return digits >= -WHOLE_DOUBLE_MAX && digits <= WHOLE_DOUBLE_MAX; }

double cnk_exact_real(exact_number n) {
    if (n.places == 0) return (double)n.digits;
    if (n.places == EXACT_REAL) return n.real;
    if (!fits_double(n.digits)) n = cnk_exact_shortest(n);
    if (fits_double(n.digits)) return (double)n.digits / (double)cnk_exact_powers[n.places];
    return (double)((long double)n.digits / (long double)cnk_exact_powers[n.places]);
}

cnk_text cnk_exact_text(exact_number n, char room[CNK_DIGITS_MAX]) {
    return cnk_digits_of(n.digits < 0 ? 0 - (uint64_t)n.digits : (uint64_t)n.digits, n.places, n.digits < 0, room);
}

bool cnk_exact_less_unlike(exact_number a, exact_number b) {
    if (a.places != EXACT_REAL && b.places != EXACT_REAL)
        return (exact_int)a.digits * cnk_exact_powers[b.places] < (exact_int)b.digits * cnk_exact_powers[a.places];
    const double x = cnk_exact_real(a), y = cnk_exact_real(b);
    return x != y ? x < y : a.places < b.places;
}

/* ---- sums ------------------------------------------------------------------------------------------------------------- */

void cnk_exact_add_digits(exact_sum *sum, exact_int digits, unsigned places) {
    const int64_t unit = cnk_exact_powers[places];
    const exact_int whole = places == 0 ? digits : digits == (int64_t)digits ? (int64_t)digits / unit : digits / unit;
    sum->whole += (exact_uint)whole;
    sum->fraction += (exact_uint)((digits - whole * unit) * cnk_exact_powers[EXACT_PLACES_MAX - places]);
}

static void add_at(uint64_t *limbs, size_t at, exact_int carry) {
    for (; carry != 0 && at < LIMBS; at++, carry >>= 64) {
        carry += limbs[at];
        limbs[at] = (uint64_t)carry;
    }
}

static bool ensure_reals(exact_sum *sum) {
    if (!sum->reals) sum->reals = cnk_calloc(LIMBS, sizeof *sum->reals);
    return sum->reals != NULL;
}

int cnk_exact_add_real(exact_sum *sum, double real, uint32_t times) {
    const uint64_t bits = cnk_load_le64(&real), exponent = bits >> 52 & 0x7ff, hidden = UINT64_C(1) << 52;
    const uint64_t lowest = exponent ? exponent - 1 : 0;
    const exact_uint shifted = (exact_uint)((bits & (hidden - 1)) | (exponent ? hidden : 0)) << lowest % 64;
    const exact_int factor = bits >> 63 ? -(exact_int)times : times;
    if (!ensure_reals(sum)) return CHRONIK_ENOMEM;
    add_at(sum->reals, lowest / 64, factor * (uint64_t)shifted);
    add_at(sum->reals, lowest / 64 + 1, factor * (uint64_t)(shifted >> 64));
    return 0;
}

static long double total_of(const uint64_t *limbs) {
    const bool negative = limbs[LIMBS - 1] >> 63;
    long double unit = 0x1p-1074L, total = negative ? unit : 0;
    for (size_t i = 0; i < LIMBS; i++) {
        const uint64_t limb = negative ? ~limbs[i] : limbs[i];
        if (limb) total += (long double)limb * unit;
        unit *= 0x1p64L;
    }
    return negative ? -total : total;
}

typedef struct sum_digits {
    bool negative;
    exact_uint whole;
    int64_t fraction; /* from 0, below ONE */
} sum_digits;

static sum_digits digits_of(const exact_sum *sum) {
    const exact_int fraction = (exact_int)sum->fraction;
    sum_digits d = {.whole = sum->whole + (exact_uint)(fraction / ONE), .fraction = (int64_t)(fraction % ONE)};
    if (d.whole ? (exact_int)d.whole < 0 : d.fraction < 0) d = (sum_digits){true, 0 - d.whole, -d.fraction};
    return d.fraction < 0 ? (sum_digits){d.negative, d.whole - 1, d.fraction + ONE} : d;
}

double cnk_exact_sum_real(const exact_sum *sum) {
    const sum_digits d = digits_of(sum);
    const long double size = (long double)d.whole + (long double)d.fraction / ONE;
    return (double)((d.negative ? -size : size) + (sum->reals ? total_of(sum->reals) : 0));
}

void cnk_exact_sum_free(exact_sum *sum) { cnk_free(sum->reals); }

/* ---- JSON ------------------------------------------------------------------------------------------------------------- */

static void put_double(cnk_writer *to, double real, int digits_max) {
    char text[40] = "null";
    if (real > -9e18 && real < 9e18 && real == (double)(int64_t)real) {
        cnk_putf(to, "%lld", (long long)real);
        return;
    }
    for (int digits = 15; digits <= digits_max && isfinite(real); digits++) {
        cnk_snprintf(text, sizeof text, "%.*g", digits, real);
        if (strtod(text, NULL) == real) break;
    }
    cnk_put(to, text);
}

void cnk_exact_put_real(cnk_writer *to, double real) { put_double(to, real, 17); }
void cnk_exact_put_rounded(cnk_writer *to, double real) { put_double(to, real, 15); }

void cnk_exact_put(cnk_writer *to, exact_number n) {
    char room[CNK_DIGITS_MAX];
    if (n.places == EXACT_REAL) {
        cnk_exact_put_real(to, n.real);
        return;
    }
    const cnk_text text = cnk_exact_text(cnk_exact_shortest(n), room);
    cnk_write_bytes(to, text.p, text.len);
}

static void put_whole(cnk_writer *to, exact_uint whole) {
    if (whole >= ONE) put_whole(to, whole / ONE);
    cnk_putf(to, "%0*lld", whole >= ONE ? EXACT_PLACES_MAX : 1, (long long)(whole % ONE));
}

void cnk_exact_put_sum(cnk_writer *to, const exact_sum *sum) {
    if (sum->reals) {
        cnk_exact_put_real(to, cnk_exact_sum_real(sum));
        return;
    }
    const sum_digits d = digits_of(sum);
    const exact_number fraction = cnk_exact_shortest(cnk_exact_of(d.fraction, EXACT_PLACES_MAX));
    if (d.negative) cnk_put(to, "-");
    put_whole(to, d.whole);
    if (d.fraction) cnk_putf(to, ".%0*lld", (int)fraction.places, (long long)fraction.digits);
}

/* ---- between nodes ---------------------------------------------------------------------------------------------------- */

void cnk_exact_write(cnk_writer *to, exact_number n) {
    cnk_write_varint(to, n.digits);
    cnk_write_u8(to, (uint8_t)n.places);
}

exact_number cnk_exact_read(cnk_reader *from) {
    exact_number n = {.digits = cnk_read_varint(from)};
    n.places = cnk_read_u8(from);
    if (n.places > EXACT_REAL || (n.places == EXACT_REAL && !isfinite(n.real))) cnk_reader_fail(from);
    return from->error ? cnk_exact_of(0, 0) : n;
}

static void write_wide(cnk_writer *to, exact_uint n) {
    cnk_write_varint(to, (int64_t)n);
    cnk_write_varint(to, (int64_t)(n >> 64));
}

static exact_uint read_wide(cnk_reader *from) {
    const uint64_t low = (uint64_t)cnk_read_varint(from);
    return (exact_uint)(uint64_t)cnk_read_varint(from) << 64 | low;
}

void cnk_exact_write_sum(cnk_writer *to, const exact_sum *sum) {
    write_wide(to, sum->whole);
    write_wide(to, sum->fraction);
    cnk_write_u8(to, sum->reals != NULL);
    for (size_t i = 0; sum->reals && i < LIMBS; i++) cnk_write_varint(to, (int64_t)sum->reals[i]);
}

int cnk_exact_take_sum(exact_sum *sum, cnk_reader *from) {
    sum->whole += read_wide(from);
    sum->fraction += read_wide(from);
    if (!cnk_read_u8(from)) return 0;
    if (!ensure_reals(sum)) return CHRONIK_ENOMEM;
    for (size_t i = 0; i < LIMBS; i++) add_at(sum->reals, i, (uint64_t)cnk_read_varint(from));
    return 0;
}
