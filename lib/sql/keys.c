/*     value                       key
 *     a boolean                   0 or 1
 *     a number from 2^63 on       a tag, the count of digits in 8 bytes, and the digits without the zeros at their end.
 *                                 SQLite sorts blobs behind all numbers
 *     a number below -2^63        for equality the same, with its minus
 *     a number of the type any    for order: a tag, its nearest double, and its distance from that. So all numbers are exact
 *     a text that is an ISO time  the time in UTC, or only its date at midnight. It sorts among other texts
 *     an object or a list         its canonical text, as a blob
 *     an interval                 its length; in the type any, behind a tag */
#include "sql/keys.h"

#include <math.h>

#include "sql/decimal.h"
#include "sql/interval.h"
#include "sql/nested.h"

enum { DATE_BYTES = 10, TIME_BYTES = 19 };

bool cnk_sql_is_own_key(sql_type type) {
    return type != SQL_TYPE_ANY && type != SQL_TYPE_AMOUNT && type != SQL_TYPE_NUMBER && type != SQL_TYPE_DECIMAL &&
           type != SQL_TYPE_JSON && type != SQL_TYPE_INTERVAL;
}

static void add_tagged(sql_room *room, char tag, uint64_t n) {
    char *to = cnk_sql_room_take(room, 1 + sizeof n);
    if (to) to[0] = tag;
    for (size_t i = 1; to && i <= sizeof n; i++) to[i] = (char)(n >> (64 - 8 * i));
}

static sql_outcome key_of_number(sql_use use, cnk_sql_value *v, sql_room *room) {
    char text[SQL_NUMBER_BYTES];
    sql_decimal d;
    if (v->type == CNK_SQL_INTEGER || (v->type == CNK_SQL_REAL && v->real >= -0x1p63 && v->real < 0x1p63))
        return SQL_READ;
    const double real = cnk_sql_real_of(v);
    if (real < 0 && (use == SQL_USE_ORDER || (v->type == CNK_SQL_REAL && isinf(real)))) {
        const cnk_sql_value nearest = cnk_sql_real(real);
        const bool is_rounded = v->type == CNK_SQL_BLOB && !(cnk_sql_decimal_of(&nearest, &d) &&
                                                             cnk_text_equal(cnk_sql_decimal_text(d, 0, text), v->text));
        *v = cnk_sql_real(real < -0x1p63 ? real : nextafter(real, -INFINITY));
        return is_rounded ? SQL_ROUNDED : SQL_READ;
    }
    cnk_text digits = v->type != CNK_SQL_REAL     ? v->text
                      : cnk_sql_decimal_of(v, &d) ? cnk_sql_decimal_text(d, 0, text)
                                                  : (cnk_text){"", 0};
    add_tagged(room, SQL_TAG_NUMBER_KEY, digits.len ? digits.len : UINT32_MAX);
    while (digits.len > 0 && digits.p[digits.len - 1] == '0') digits.len--;
    cnk_sql_room_add(room, digits);
    *v = cnk_sql_room_value(room, CNK_SQL_BLOB);
    return SQL_READ;
}

/* A double beyond 64 bits stands for its shortest decimal, so the distance is counted from that. */
static sql_outcome rank_of_number(cnk_sql_value *v, sql_room *room) {
    const cnk_sql_value nearest = cnk_sql_real(cnk_sql_real_of(v) + 0.0);
    sql_decimal exact = {0}, rounded = {0};
    uint64_t bits;
    if (v->type != CNK_SQL_REAL && fabs(nearest.real) >= 0x1p53) {
        if (!cnk_sql_decimal_of(v, &exact) || !cnk_sql_decimal_of(&nearest, &rounded)) return SQL_ROUNDED;
        if (fabs(nearest.real) <= 0x1p63) rounded = (sql_decimal){(exact_int)nearest.real, 0};
        if (!cnk_sql_decimal_add(exact, cnk_sql_decimal_negated(rounded), &exact)) return SQL_ROUNDED;
    }
    memcpy(&bits, &nearest.real, sizeof bits);
    add_tagged(room, SQL_TAG_NUMBER_KEY, nearest.real < 0 ? ~bits : bits | UINT64_C(1) << 63);
    if (exact.digits == 0) {
        cnk_sql_room_put(room, 1);
    } else {
        add_tagged(room, exact.digits < 0 ? 0 : 2, (uint64_t)((exact_uint)exact.digits >> 64));
        add_tagged(room, 0, (uint64_t)exact.digits);
    }
    *v = cnk_sql_room_value(room, CNK_SQL_BLOB);
    return SQL_READ;
}

/* The fraction keeps all its digits, so times that differ by nanoseconds stay apart. */
cnk_text cnk_sql_key_of_text(cnk_text given, sql_room *room) {
    char text[SQL_TIME_BYTES];
    sql_spelled_time t;
    if (!cnk_sql_may_be_time(given) || !cnk_sql_time_read(given, &t) || !cnk_sql_time_is_valid(t.local - t.offset))
        return given;
    while (t.fraction.len > 0 && t.fraction.p[t.fraction.len - 1] == '0') t.fraction.len--;
    const bool is_midnight = (t.local - t.offset) % SQL_DAY == 0 && t.fraction.len == 0;
    if (t.is_regular && t.offset == 0)
        return (cnk_text){given.p, is_midnight ? DATE_BYTES : TIME_BYTES + (t.fraction.len ? 1 + t.fraction.len : 0)};
    cnk_sql_room_add(
        room, cnk_sql_time_text(t.local - t.offset, is_midnight ? SQL_TYPE_DATE : SQL_TYPE_TIMESTAMP, true, text));
    if (t.fraction.len > 0) cnk_sql_room_put(room, '.');
    cnk_sql_room_add(room, t.fraction);
    return cnk_sql_room_value(room, CNK_SQL_TEXT).text;
}

sql_outcome cnk_sql_key_make(sql_type type, sql_use use, cnk_sql_value *v, sql_room *room) {
    cnk_sql_value opened = *v;
    if (cnk_sql_is_own_key(type)) return SQL_READ;
    const sql_type own = cnk_sql_datum_open(&opened);
    if (use == SQL_USE_ORDER && (type == SQL_TYPE_ANY || type == SQL_TYPE_AMOUNT) && cnk_sql_counts(own)) {
        *v = opened;
        return rank_of_number(v, room);
    }
    switch (own) {
    case SQL_TYPE_NUMBER: return key_of_number(use, v, room);
    case SQL_TYPE_TEXT: v->text = cnk_sql_key_of_text(v->text, room); break;
    case SQL_TYPE_BOOLEAN: *v = opened; break;
    case SQL_TYPE_JSON:
        cnk_sql_json_add_canonical(room, opened.text);
        *v = cnk_sql_room_value(room, CNK_SQL_BLOB);
        break;
    case SQL_TYPE_INTERVAL:
        *v = cnk_sql_integer(cnk_sql_interval_length(cnk_sql_interval_of(v)));
        if (type == SQL_TYPE_INTERVAL) break;
        add_tagged(room, SQL_TAG_INTERVAL_KEY, (uint64_t)v->integer ^ UINT64_C(1) << 63);
        *v = cnk_sql_room_value(room, CNK_SQL_BLOB);
        break;
    default: break;
    }
    return SQL_READ;
}

sql_type cnk_sql_key_kind(const cnk_sql_value *key) {
    if (key->type != CNK_SQL_BLOB) return key->type == CNK_SQL_TEXT ? SQL_TYPE_TEXT : SQL_TYPE_NUMBER;
    const int tag = key->text.len ? key->text.p[0] : SQL_TAG_BYTES;
    return tag == SQL_TAG_NUMBER_KEY     ? SQL_TYPE_NUMBER
           : tag == SQL_TAG_INTERVAL_KEY ? SQL_TYPE_INTERVAL
           : tag == SQL_TAG_BYTES        ? SQL_TYPE_BYTES
                                         : SQL_TYPE_JSON;
}
