/* Values of columns. */
#include "sql/engine/value.h"

#include "platform/base/base64.h"
#include "platform/base/put.h"
#include "platform/base/utf8.h"
#include "search/match/date.h"
#include "search/match/exact.h"

#define ORDER(a, b) (((a) > (b)) - ((a) < (b)))

/* On one line. Records may have control characters in their strings, which JSON forbids. */
static void put_json(cnk_text json, cnk_writer *to) {
    bool in_string = false;
    size_t begin = 0;
    for (size_t i = 0; i < json.len; i++) {
        if ((uint8_t)json.p[i] < ' ') {
            cnk_write_bytes(to, json.p + begin, i - begin);
            if (in_string) cnk_putf(to, "\\u%04x", (unsigned)json.p[i]);
            begin = i + 1;
        }
        in_string ^= json.p[i] == '"';
        i += json.p[i] == '\\';
    }
    cnk_write_bytes(to, json.p + begin, json.len - begin);
}

void cnk_sql_value_put(const cnk_sql_value *v, cnk_writer *to) {
    if (v->form == CNK_SQL_AS_BOOLEAN && v->type == CNK_SQL_INTEGER) {
        cnk_put(to, v->integer ? "true" : "false");
        return;
    }
    if (v->form == CNK_SQL_AS_DIGITS && v->type == CNK_SQL_TEXT) {
        cnk_write_bytes(to, v->text.p, v->text.len);
        return;
    }
    if (v->form == CNK_SQL_AS_JSON && v->type == CNK_SQL_TEXT &&
        cnk_sql_value_of_bytes(v->text.p, v->text.len).type == CNK_SQL_TEXT) {
        put_json(v->text, to);
        return;
    }
    switch (v->type) {
    case CNK_SQL_NULL: cnk_put(to, "null"); break;
    case CNK_SQL_INTEGER: cnk_exact_put(to, cnk_exact_of(v->integer, 0)); break;
    case CNK_SQL_REAL:
        cnk_exact_put_real(to, v->real);
        /* A query over a view's rows must read a real again: integers divide differently. */
        if (v->real > -9e18 && v->real < 9e18 && v->real == (double)(int64_t)v->real) cnk_put(to, ".0");
        break;
    case CNK_SQL_TEXT: cnk_json_write(to, v->text.p, v->text.len); break;
    case CNK_SQL_BLOB:
        cnk_write_u8(to, '"');
        cnk_base64_write(to, CNK_BASE64_STANDARD, v->text.p, v->text.len);
        cnk_write_u8(to, '"');
        break;
    }
}

cnk_sql_value cnk_sql_value_of_bytes(const void *bytes, size_t len) {
    if (!bytes) return (cnk_sql_value){0};
    cnk_sql_value v = cnk_sql_text(bytes, len);
    for (const uint8_t *p = bytes, *end = p + len; p < end && v.type == CNK_SQL_TEXT;) {
        if (end - p >= 8 && !(cnk_load_le64(p) & UINT64_C(0x8080808080808080)))
            p += 8;
        else if (*p < 128)
            p++;
        else if (cnk_utf8_next(&p, end) < 0)
            v.type = CNK_SQL_BLOB;
    }
    return v;
}

bool cnk_sql_integer_read(cnk_text text, int64_t *ret) {
    const bool minus = text.len > 0 && text.p[0] == '-';
    uint64_t n = 0;
    if (text.len == minus || text.len - minus > 19) return false;
    for (size_t i = minus; i < text.len; i++) {
        if (text.p[i] < '0' || text.p[i] > '9') return false;
        n = n * 10 + (uint64_t)(text.p[i] - '0');
    }
    if (n > (uint64_t)INT64_MAX + minus) return false;
    *ret = (int64_t)(minus ? -n : n);
    return true;
}

cnk_sql_value cnk_sql_value_of_number(cnk_text number) {
    enum { EXACT_BYTES = 16 }; /* 15 digits are exact in a double, so one division rounds correctly */
    int64_t integer;
    if (cnk_sql_integer_read(number, &integer)) return cnk_sql_integer(integer);
    const bool minus = number.p[0] == '-';
    uint64_t digits = 0;
    size_t places = 0, i = minus;
    for (; i < number.len && (number.p[i] | 32) != 'e'; i++)
        if (number.p[i] == '.')
            places = number.len - i - 1;
        else
            digits = digits * 10 + (uint64_t)(number.p[i] - '0');
    if (i == number.len && places == 0) return cnk_sql_text(number.p, number.len);
    cnk_sql_value v = {.type = CNK_SQL_REAL, .real = 0};
    cnk_decimal decimal;
    if (i == number.len && i <= EXACT_BYTES)
        v.real = (double)digits / (double)cnk_exact_powers[places] * (minus ? -1 : 1);
    else if (cnk_decimal_read(number, &decimal))
        v.real = cnk_exact_nearest(&decimal);
    return v;
}

bool cnk_sql_is_too_long(cnk_text number) {
    size_t digits = 0;
    for (size_t i = 0; i < number.len && (number.p[i] | 32) != 'e'; i++) {
        digits += number.p[i] > '0' || (number.p[i] == '0' && digits > 0);
        if (number.p[i] > '0' && digits > SQL_DOUBLE_DIGITS) return true;
    }
    return false;
}

bool cnk_sql_has_own_digits(cnk_text text) {
    enum { EXACT_BYTES = 16, BYTES_MAX = 1000 };
    if (text.len < 3 || text.len > BYTES_MAX) return false;

    const char *first = text.p + (text.p[0] == '-'), last = text.p[text.len - 1];
    const bool is_tiny = text.len > 6 && memcmp(first, "0.0000", 6) == 0; /* a double would get an exponent */
    if (last != '0' && text.len <= EXACT_BYTES && !is_tiny) return false;

    return cnk_sql_whole_digits(text) != 0 && memchr(text.p, '.', text.len - 1) && (first[0] != '0' || first[1] == '.');
}

static bool fits_integer(double real) { return real >= -0x1p63 && real < 0x1p63; }

cnk_sql_value cnk_sql_value_canonical(cnk_sql_value v) {
    const bool whole = v.type == CNK_SQL_REAL && fits_integer(v.real) && v.real == (double)(int64_t)v.real;
    return whole ? cnk_sql_integer((int64_t)v.real) : v;
}

static int compare_mixed(int64_t integer, double real) {
    if (!fits_integer(real)) return real < 0 ? 1 : -1;
    return integer != (int64_t)real ? ORDER(integer, (int64_t)real) : ORDER((double)integer, real);
}

int cnk_sql_value_compare(const cnk_sql_value *a, const cnk_sql_value *b) {
    if (a->type != b->type) {
        if (!cnk_sql_is_number(a) || !cnk_sql_is_number(b)) return ORDER(a->type, b->type);
        return a->type == CNK_SQL_INTEGER ? compare_mixed(a->integer, b->real) : -compare_mixed(b->integer, a->real);
    }
    if (a->type == CNK_SQL_NULL) return 0;
    if (a->type == CNK_SQL_INTEGER) return ORDER(a->integer, b->integer);
    if (a->type == CNK_SQL_REAL) return ORDER(a->real, b->real);
    const int order = memcmp(a->text.p, b->text.p, a->text.len < b->text.len ? a->text.len : b->text.len);
    return order ? ORDER(order, 0) : ORDER(a->text.len, b->text.len);
}

bool cnk_sql_value_time(const cnk_sql_value *v, int64_t *ret_ms) {
    int64_t ms;
    if (v->type == CNK_SQL_INTEGER)
        ms = v->integer;
    else if (v->type == CNK_SQL_REAL && fits_integer(v->real))
        ms = (int64_t)v->real - (v->real < (double)(int64_t)v->real);
    else if (v->type != CNK_SQL_TEXT || !cnk_date_read(v->text, &(cnk_date_rules){0}, &ms))
        return false;
    if (ms < -SQL_TIME_MAX || ms > SQL_TIME_MAX) return false;
    *ret_ms = ms;
    return true;
}

bool cnk_sql_reads_as_number(cnk_text text) {
    size_t digits = 0, points = 0;
    for (size_t i = 0; i < text.len && text.p[i]; i++) {
        const char c = text.p[i];
        if (c >= '0' && c <= '9')
            digits++;
        else if (c == '.')
            points++;
        else if (c == '+' || c == '-' ? digits > 0 && (text.p[i - 1] | 32) != 'e' : (c | 32) != 'e' && (uint8_t)c > ' ')
            return false;
    }
    return digits > 0 && points < 2;
}

static uint64_t mix(uint64_t n) {
    const exact_uint product = (exact_uint)n * UINT64_C(0x9e3779b97f4a7c15);
    return (uint64_t)product ^ (uint64_t)(product >> 64);
}

uint64_t cnk_sql_hash(uint64_t seed, const void *bytes, size_t len) {
    const uint8_t *p = bytes;
    uint64_t hash = mix(seed + len), rest = 0;
    for (; len > 8; len -= 8, p += 8) hash = mix(hash ^ cnk_load_le64(p));
    if (len >= 4)
        rest = (uint64_t)cnk_load_le32(p) << 32 | cnk_load_le32(p + len - 4);
    else if (len > 0)
        rest = (uint64_t)p[0] << 16 | (uint64_t)p[len / 2] << 8 | p[len - 1];
    return mix(mix(hash ^ rest)); /* with one round, consecutive integers share few values of the low bits */
}
