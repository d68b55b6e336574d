#include "schemas/schema/scalar.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "platform/base/ascii.h"
#include "platform/base/base64.h"
#include "platform/base/put.h"

enum { DIGITS_MAX = 1230 /* these fit into the largest decimal */, EXPONENT_MAX = 1000000000, BILLION = 1000000000 };

__extension__ typedef unsigned __int128 uint128;

/* ---- integers ----------------------------------------------------------------------------------------------------- */

void cnk_schema_put_unsigned(cnk_writer *to, uint64_t value) {
    char text[20];
    size_t at = sizeof text;
    do {
        text[--at] = (char)('0' + value % 10);
        value /= 10;
    } while (value);
    cnk_write_bytes(to, text + at, sizeof text - at);
}

void cnk_schema_put_signed(cnk_writer *to, int64_t value) {
    if (value < 0) cnk_write_u8(to, '-');
    cnk_schema_put_unsigned(to, value < 0 ? 0 - (uint64_t)value : (uint64_t)value);
}

unsigned cnk_schema_digit(char c) {
    if (c >= '0' && c <= '9') return (unsigned)(c - '0');
    return (c | 32) >= 'a' && (c | 32) <= 'f' ? (unsigned)((c | 32) - 'a' + 10) : 16;
}

bool cnk_schema_read_integer(cnk_text text, unsigned base, unsigned bits, bool is_signed, uint64_t *ret_value) {
    const bool negative = is_signed && text.len > 0 && text.p[0] == '-';
    const uint64_t most = (UINT64_MAX >> (64 - bits + is_signed)) + negative;
    uint64_t value = 0;
    size_t i = negative;
    if (i == text.len) return false;
    if (base == 0 && text.len > i + 2 && text.p[i] == '0' && (text.p[i + 1] | 32) == 'x') {
        base = 16;
        i += 2;
    }
    if (base == 0) base = text.p[i] == '0' ? 8 : 10;
    for (; i < text.len; i++) {
        const unsigned digit = cnk_schema_digit(text.p[i]);
        if (digit >= base || value > (most - digit) / base) return false;
        value = value * base + digit;
    }
    *ret_value = negative ? 0 - value : value;
    return true;
}

uint64_t cnk_schema_take_integer(cnk_schema_walk *w, const cnk_json_value *value, unsigned bits, bool is_signed) {
    uint64_t integer = 0;
    if (value->type != CNK_JSON_NUMBER || !cnk_schema_read_integer(value->text, 10, bits, is_signed, &integer))
        cnk_schema_fail(w, "expected an %sinteger of %u bits", is_signed ? "" : "unsigned ", bits);
    return integer;
}

/* ---- reals -------------------------------------------------------------------------------------------------------- */

static double real_of(uint64_t bits, bool single) {
    const uint32_t low = (uint32_t)bits;
    float narrow;
    double wide;
    memcpy(&narrow, &low, sizeof narrow);
    memcpy(&wide, &bits, sizeof wide);
    return single ? narrow : wide;
}

uint64_t cnk_schema_real_bits(double value, bool single) {
    const float narrow = (float)value;
    return single ? cnk_load_le32(&narrow) : cnk_load_le64(&value);
}

void cnk_schema_spell_real(uint64_t bits, bool single, char ret_text[CNK_SCHEMA_REAL_BYTES]) {
    const double value = real_of(bits, single);
    if (!isfinite(value)) {
        snprintf(ret_text, CNK_SCHEMA_REAL_BYTES, "%s", isnan(value) ? "nan" : value < 0 ? "-inf" : "inf");
        return;
    }
    cnk_snprintf(ret_text, CNK_SCHEMA_REAL_BYTES, "%.*g", single ? 6 : 15, value);
    if (cnk_schema_real_bits(strtod(ret_text, NULL), single) != bits)
        cnk_snprintf(ret_text, CNK_SCHEMA_REAL_BYTES, "%.*g", single ? 9 : 17, value);
}

/* Writes mantissa / 2^shift with the fewest digits that tell it from its neighbours. `above` and `below` are half the
 * distances to them; the lower neighbour of a power of two is nearer. */
static void put_shortest(cnk_writer *to, uint64_t mantissa, int shift) {
    const uint128 one = (uint128)4 << shift;
    uint128 rest = ((uint128)mantissa << 2) & (one - 1), above = 2, below = mantissa & (mantissa - 1) ? 2 : 1;
    char text[CNK_SCHEMA_REAL_BYTES] = ".";
    size_t len = 1;
    cnk_schema_put_unsigned(to, (uint64_t)((uint128)mantissa >> shift));
    for (bool down = false, up = false; !down && !up;) {
        rest *= 10;
        above *= 10;
        below *= 10;
        const int digit = (int)(rest >> (shift + 2));
        rest &= one - 1;
        down = rest < below;
        up = rest + above > one;
        text[len++] = (char)('0' + digit + (up && (!down || 2 * rest + (digit & 1 ? 1u : 0u) > one)));
    }
    cnk_write_bytes(to, text, len);
}

void cnk_schema_put_real(cnk_writer *to, uint64_t bits, bool single) {
    const int width = single ? 23 : 52, bias = single ? 127 : 1023;
    const int exponent = ((int)(bits >> width) & (2 * bias + 1)) - bias;
    const uint64_t leading = UINT64_C(1) << width;
    const double value = real_of(bits, single);
    char text[CNK_SCHEMA_REAL_BYTES];
    if (bits == 0) {
        cnk_put(to, "0.0");
    } else if (exponent >= -20 && exponent <= width) {
        if (value < 0) cnk_write_u8(to, '-');
        put_shortest(to, leading | (bits & (leading - 1)), width - exponent);
    } else if (isfinite(value)) {
        cnk_schema_spell_real(bits, single, text);
        cnk_put(to, text);
        if (!strpbrk(text, ".e")) cnk_put(to, ".0");
    } else {
        cnk_put(to, isnan(value) ? "\"NaN\"" : value < 0 ? "\"-Infinity\"" : "\"Infinity\"");
    }
}

/* The digits, without leading zeros, times ten to the exponent. */
typedef struct number {
    bool negative;
    int count, exponent;
    char digits[DIGITS_MAX + 16];
} number;

static bool read_number(cnk_text text, number *n) {
    bool point = false;
    uint64_t exponent = 0;
    n->negative = text.len > 0 && text.p[0] == '-';
    n->count = n->exponent = 0;
    size_t i = n->negative;
    for (; i < text.len && (text.p[i] | 32) != 'e'; i++) {
        if (text.p[i] == '.' && !point) {
            point = true;
            continue;
        }
        if (cnk_schema_digit(text.p[i]) > 9 || n->count == DIGITS_MAX) return false;
        if (n->count || text.p[i] != '0') n->digits[n->count++] = text.p[i];
        n->exponent -= point;
    }
    if (i == (size_t)n->negative + point) return false;
    if (i++ == text.len) return true;
    i += i < text.len && text.p[i] == '+';
    if (!cnk_schema_read_integer((cnk_text){text.p + i, text.len - i}, 10, 32, true, &exponent)) return false;
    if (llabs((int64_t)exponent) > EXPONENT_MAX) return false;
    n->exponent += (int)exponent;
    return true;
}

bool cnk_schema_read_real(cnk_text text, double *ret_value) {
    number n;
    if (!read_number(text, &n)) return false;
    snprintf(n.digits + n.count, sizeof n.digits - (size_t)n.count, "0e%d", n.exponent - 1);
    *ret_value = strtod(n.digits, NULL) * (n.negative ? -1 : 1);
    return true;
}

uint64_t cnk_schema_take_real(cnk_schema_walk *w, const cnk_json_value *value, bool single) {
    double real = 0;
    if (cnk_json_is(value, "NaN")) return cnk_schema_real_bits(NAN, single);
    if (cnk_json_is(value, "Infinity")) return cnk_schema_real_bits(INFINITY, single);
    if (cnk_json_is(value, "-Infinity")) return cnk_schema_real_bits(-INFINITY, single);
    const bool valid = value->type == CNK_JSON_NUMBER && cnk_schema_read_real(value->text, &real);
    const uint64_t bits = cnk_schema_real_bits(real, single);
    if (!valid || !isfinite(real_of(bits, single)))
        cnk_schema_fail(w, "expected a number that fits a %s", single ? "float" : "double");
    return bits;
}

/* ---- decimals ----------------------------------------------------------------------------------------------------- */

static void negate(uint8_t *bytes, size_t len) {
    for (unsigned carry = 1; len-- > 0; carry >>= 8) {
        carry += bytes[len] ^ 0xffu;
        bytes[len] = (uint8_t)carry;
    }
}

/* Writes the digits of a big-endian number before `end`, and returns the first. Uses up the number. */
static char *spell_magnitude(uint8_t *bytes, size_t len, char *end) {
    char *p = end;
    for (size_t first = 0; first < len;) {
        uint64_t rest = 0;
        for (size_t i = first; i < len; i++) {
            rest = rest << 8 | bytes[i];
            bytes[i] = (uint8_t)(rest / BILLION);
            rest %= BILLION;
        }
        while (first < len && bytes[first] == 0) first++;
        for (int i = 0; i < 9 && (rest || first < len); i++, rest /= 10) *--p = (char)('0' + rest % 10);
    }
    return p;
}

void cnk_schema_put_decimal(cnk_writer *to, cnk_text unscaled, int32_t scale) {
    uint8_t bytes[CNK_SCHEMA_DECIMAL_BYTES_MAX];
    char digits[3 * sizeof bytes], *const end = digits + sizeof digits;
    const int32_t places = scale > 0 && scale <= CNK_SCHEMA_SCALE_MAX ? scale : 0;
    if (unscaled.len > sizeof bytes) {
        if (!to->error) to->error = CHRONIK_ETOOLARGE;
        return;
    }
    if (unscaled.len) memcpy(bytes, unscaled.p, unscaled.len);
    if (unscaled.len && bytes[0] >= 0x80) {
        negate(bytes, unscaled.len);
        cnk_write_u8(to, '-');
    }
    char *p = spell_magnitude(bytes, unscaled.len, end);
    while (end - p <= places) *--p = '0';
    cnk_write_bytes(to, p, (size_t)(end - p - places));
    if (places) cnk_write_u8(to, '.');
    cnk_write_bytes(to, end - places, (size_t)places);
    if (places != scale) cnk_putf(to, "e%lld", -(long long)scale);
}

/* Returns false if the number would lose digits, or have too many. */
static bool rescale(number *n, const cnk_schema_decimal *type) {
    if (n->count == 0) n->exponent = -type->scale;
    for (; n->exponent < -type->scale && n->digits[n->count - 1] == '0'; n->exponent++) n->count--;
    for (; n->exponent > -type->scale && n->count < DIGITS_MAX; n->exponent--) n->digits[n->count++] = '0';
    return n->exponent == -type->scale && n->count <= type->precision;
}

static bool write_unscaled(const number *n, size_t size, cnk_writer *to) {
    uint8_t bytes[DIGITS_MAX / 2 + 2] = {0};
    const size_t len = (size_t)n->count / 2 + 2;
    size_t first = 0;
    for (int d = 0; d < n->count; d++) {
        unsigned carry = cnk_schema_digit(n->digits[d]);
        for (size_t i = len; i-- > 0; carry >>= 8) {
            carry += bytes[i] * 10u;
            bytes[i] = (uint8_t)carry;
        }
    }
    if (n->negative) negate(bytes, len);
    const uint8_t sign = bytes[0];
    while (first + 1 < len && bytes[first] == sign && (bytes[first + 1] ^ sign) < 0x80) first++;
    for (size_t i = len - first; i < size; i++) cnk_write_u8(to, sign);
    cnk_write_bytes(to, bytes + first, len - first);
    return size == 0 || len - first <= size;
}

cnk_schema_decimal cnk_schema_take_decimal(cnk_schema_walk *w, const cnk_json_value *value,
                                           const cnk_schema_decimal *type, size_t size, cnk_writer *to) {
    number n = {0};
    if (value->type != CNK_JSON_NUMBER || !read_number(value->text, &n))
        cnk_schema_fail(w, "expected a decimal number");
    else if (type && !rescale(&n, type))
        cnk_schema_fail(w, "expected at most %d digits before the point, and %d behind it",
                        type->precision - type->scale, type->scale);
    else if (cnk_schema_step(w, (size_t)(n.count * n.count) / 64 + size / 16) && !write_unscaled(&n, size, to))
        cnk_schema_fail(w, "the number does not fit into %zu bytes", size);
    return (cnk_schema_decimal){n.count ? n.count : 1, -n.exponent};
}

/* ---- others ------------------------------------------------------------------------------------------------------- */

bool cnk_schema_take_bool(cnk_schema_walk *w, const cnk_json_value *value) {
    if (value->type != CNK_JSON_TRUE && value->type != CNK_JSON_FALSE) cnk_schema_fail(w, "expected true or false");
    return value->type == CNK_JSON_TRUE;
}

void cnk_schema_take_string(cnk_schema_walk *w, const cnk_json_value *value, cnk_writer *to) {
    if (value->type != CNK_JSON_STRING) cnk_schema_fail(w, "expected a string");
    cnk_write_bytes(to, value->text.p, value->text.len);
}

void cnk_schema_take_bytes(cnk_schema_walk *w, const cnk_json_value *value, cnk_writer *to) {
    size_t len = 0;
    if (!cnk_schema_ok(w, cnk_writer_reserve(to, value->text.len * 3 / 4 + 1))) return;
    if (value->type != CNK_JSON_STRING || value->text.len % 4 ||
        !cnk_base64_decode(CNK_BASE64_STANDARD, value->text, to->data + to->len, &len))
        cnk_schema_fail(w, "expected bytes in base64");
    to->len += len;
}

void cnk_schema_put_hex(cnk_writer *to, cnk_text bytes) {
    static const char digits[] = "0123456789abcdef";
    uint8_t *p = cnk_write_space(to, 2 * bytes.len);
    for (size_t i = 0; p && i < bytes.len; i++) {
        *p++ = (uint8_t)digits[(uint8_t)bytes.p[i] >> 4];
        *p++ = (uint8_t)digits[bytes.p[i] & 15];
    }
}

bool cnk_schema_read_hex(cnk_text digits, cnk_writer *to) {
    for (size_t i = 0; i + 1 < digits.len; i += 2) {
        const unsigned high = cnk_schema_digit(digits.p[i]), low = cnk_schema_digit(digits.p[i + 1]);
        if (high > 15 || low > 15) return false;
        cnk_write_u8(to, (uint8_t)(high << 4 | low));
    }
    return digits.len % 2 == 0;
}

void cnk_schema_insert_varint(cnk_writer *to, size_t start, uint64_t value) {
    const size_t len = to->len - start, size = cnk_uvarint_size(value);
    if (!cnk_write_space(to, size)) return;
    memmove(to->data + start + size, to->data + start, len);
    to->len = start;
    cnk_write_uvarint(to, value);
    to->len += len;
}
