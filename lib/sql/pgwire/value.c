/*     type         in binary
 *     boolean      1 byte
 *     integers     2, 4 or 8 bytes
 *     floats       4 or 8 bytes of IEEE 754
 *     numeric      numbers of 2 bytes: the count of digits, the first one's power of 10,000, the sign, the decimal places;
 *                  then the digits, each below 10,000
 *     date         4 bytes: days since 2000
 *     timestamps   8 bytes: microseconds since 2000
 *     time         8 bytes: microseconds since midnight
 *     interval     microseconds in 8 bytes, days in 4, months in 4
 *     an array     numbers of 4 bytes: the count of dimensions, a flag, the elements' type, each dimension's length and first
 *                  index; then each element behind its length
 *     others       their bytes; jsonb has a version before them */
#include "sql/pgwire/value.h"

#include <math.h>

#include "platform/base/put.h"
#include "platform/sql_syntax/pg_types.h"
#include "sql/engine/datum.h"
#include "sql/engine/decimal.h"
#include "sql/engine/interval.h"
#include "sql/engine/reading.h"

#define YEAR_2000 (10957 * SQL_DAY)

enum { NEGATIVE = 0x4000, INFINITE = 0xd000, NEGATIVE_INFINITE = 0xf000 }; /* signs of a numeric */
enum { WEIGHT_MAX = 100 }; /* no double is beyond 10,000 to this power */

/* ---- results -------------------------------------------------------------------------------------------------------- */

static void put_hex(cnk_writer *to, const uint8_t *p, size_t len) {
    uint8_t *digits = cnk_write_space(to, 2 * len);
    for (size_t i = 0; digits && i < 2 * len; i++)
        digits[i] = (uint8_t) "0123456789abcdef"[p[i / 2] >> (i % 2 ? 0 : 4) & 15];
}

static void put_text(cnk_writer *to, sql_type type, int places, const cnk_sql_value *v) {
    char room[SQL_NUMBER_BYTES];
    cnk_text text;
    switch (type) {
    case SQL_TYPE_BOOLEAN: text = cnk_text_of(v->integer ? "t" : "f"); break;
    case SQL_TYPE_INTEGER:
    case SQL_TYPE_DECIMAL: text = cnk_sql_number_text(v, places, room); break;
    case SQL_TYPE_FLOAT: text = cnk_sql_real_text(cnk_sql_real_of(v), room); break;
    case SQL_TYPE_INTERVAL: text = cnk_sql_interval_text(cnk_sql_interval_of(v), room); break;
    case SQL_TYPE_BYTES:
        cnk_put(to, "\\x");
        put_hex(to, (const uint8_t *)v->text.p, v->text.len);
        return;
    default: text = type >= SQL_TYPE_DATE ? cnk_sql_time_text(v->integer, type, false, room) : v->text;
    }
    cnk_write_bytes(to, text.p, text.len);
}

/* Returns the digit of 10,000 to this power, in a number whose point stands at `point`. */
static uint16_t digit_of(cnk_text number, int point, int power) {
    uint16_t digit = 0;
    for (int exponent = 4 * power + 3; exponent >= 4 * power; exponent--) {
        const int at = point - exponent - (exponent >= 0);
        digit = (uint16_t)(10 * digit + (at >= 0 && at < (int)number.len ? number.p[at] - '0' : 0));
    }
    return digit;
}

static void put_binary_numeric(cnk_writer *to, cnk_text text) {
    const bool is_negative = text.p[0] == '-';
    const cnk_text number = cnk_sql_behind(text, is_negative);
    if (number.p[0] == 'I') {
        cnk_write_be64(to, (uint64_t)(is_negative ? NEGATIVE_INFINITE : INFINITE) << 16);
        return;
    }
    const char *dot = memchr(number.p, '.', number.len);
    const int point = (int)(dot ? (size_t)(dot - number.p) : number.len),
              places = dot ? (int)number.len - point - 1 : 0;
    int first = (point - 1) / 4, last = -((places + 3) / 4);
    while (first >= last && digit_of(number, point, first) == 0) first--;
    while (first >= last && digit_of(number, point, last) == 0) last++;
    cnk_write_be16(to, (uint16_t)(first - last + 1));
    cnk_write_be16(to, (uint16_t)(first >= last ? first : 0));
    cnk_write_be16(to, is_negative && first >= last ? NEGATIVE : 0);
    cnk_write_be16(to, (uint16_t)places);
    for (; first >= last; first--) cnk_write_be16(to, digit_of(number, point, first));
}

static void put_binary_float(cnk_writer *to, double real) {
    uint64_t bits;
    memcpy(&bits, &real, sizeof bits);
    cnk_write_be64(to, bits);
}

static void put_binary_interval(cnk_writer *to, sql_interval i) {
    cnk_write_be64(to, (uint64_t)i.clock);
    cnk_write_be32(to, (uint32_t)i.days);
    cnk_write_be32(to, (uint32_t)i.months);
}

static void put_binary(cnk_writer *to, sql_type type, int places, const cnk_sql_value *v) {
    char room[SQL_NUMBER_BYTES];
    switch (type) {
    case SQL_TYPE_BOOLEAN: cnk_write_u8(to, v->integer != 0); break;
    case SQL_TYPE_INTEGER:
    case SQL_TYPE_TIME: cnk_write_be64(to, (uint64_t)v->integer); break;
    case SQL_TYPE_DECIMAL: put_binary_numeric(to, cnk_sql_number_text(v, places, room)); break;
    case SQL_TYPE_FLOAT: put_binary_float(to, cnk_sql_real_of(v)); break;
    case SQL_TYPE_DATE: cnk_write_be32(to, (uint32_t)((v->integer - YEAR_2000) / SQL_DAY)); break;
    case SQL_TYPE_TIMESTAMP:
    case SQL_TYPE_TIMESTAMPTZ: cnk_write_be64(to, (uint64_t)(v->integer - YEAR_2000)); break;
    case SQL_TYPE_INTERVAL: put_binary_interval(to, cnk_sql_interval_of(v)); break;
    default: cnk_write_bytes(to, v->text.p, v->text.len);
    }
}

static bool is_text(cnk_text bytes) {
    return bytes.len == 0 ||
           (!memchr(bytes.p, 0, bytes.len) && cnk_sql_value_of_bytes(bytes.p, bytes.len).type == CNK_SQL_TEXT);
}

bool cnk_pgwire_value_put(cnk_writer *to, sql_type type, int places, bool is_binary, const cnk_sql_value *v) {
    cnk_write_be32(to, UINT32_MAX);
    if (v->type == CNK_SQL_NULL) return true;
    const size_t begun = to->len;
    const bool is_bytes = type == SQL_TYPE_TEXT && !is_text(v->text);
    (is_binary && !is_bytes ? put_binary : put_text)(to, is_bytes ? SQL_TYPE_BYTES : type, places, v);
    if (!to->error) cnk_store_be32(to->data + begun - 4, (uint32_t)(to->len - begun));
    return !is_bytes;
}

bool cnk_pgwire_narrow_value_put(cnk_writer *to, uint32_t oid, const cnk_sql_value *v) {
    if (v->type == CNK_SQL_NULL || (oid != SQL_OID_INT4 && oid != SQL_OID_UUID)) return false;
    uint8_t bytes[16] = {0};
    if (oid == SQL_OID_INT4) cnk_store_be32(bytes, (uint32_t)v->integer);
    for (size_t i = 0, n = 0; oid == SQL_OID_UUID && i < v->text.len && n < 2 * sizeof bytes; i++) {
        if (v->text.p[i] == '-') continue;
        bytes[n / 2] = (uint8_t)((unsigned)bytes[n / 2] << 4 | cnk_sql_hex_digit(v->text.p[i]));
        n++;
    }
    cnk_write_be32(to, oid == SQL_OID_INT4 ? 4 : sizeof bytes);
    cnk_write_bytes(to, bytes, oid == SQL_OID_INT4 ? 4 : sizeof bytes);
    return true;
}

/* ---- parameters: a binary one becomes text first, so that one reader judges both -------------------------------------- */

static int64_t take_integer(cnk_reader *from, int bytes) {
    return bytes == 2   ? (int16_t)cnk_read_be16(from)
           : bytes == 4 ? (int32_t)cnk_read_be32(from)
                        : (int64_t)cnk_read_be64(from);
}

static double take_float(cnk_reader *from, int bytes) {
    const int64_t bits = take_integer(from, bytes);
    double real;
    float small;
    memcpy(&real, &bits, sizeof real);
    memcpy(&small, &(int32_t){(int32_t)bits}, sizeof small);
    if (isnan(bytes == 4 ? (double)small : real)) cnk_reader_fail(from);
    return bytes == 4 ? (double)small : real;
}

static int64_t take_time(cnk_reader *from, const sql_pg_type *type) {
    int64_t time = take_integer(from, type->bytes);
    const bool overflows = __builtin_mul_overflow(time, type->type == SQL_TYPE_DATE ? SQL_DAY : 1, &time) ||
                           __builtin_add_overflow(time, type->type == SQL_TYPE_TIME ? 0 : YEAR_2000, &time);
    if (overflows || !(type->type == SQL_TYPE_TIME ? time >= 0 && time <= SQL_DAY : cnk_sql_time_is_valid(time)))
        cnk_reader_fail(from);
    return time;
}

static void spell_numeric(cnk_reader *from, cnk_writer *to) {
    const int count = cnk_read_be16(from), weight = (int16_t)cnk_read_be16(from), sign = cnk_read_be16(from);
    (void)cnk_read_be16(from);
    if ((sign != 0 && sign != NEGATIVE) || weight > WEIGHT_MAX || weight < -WEIGHT_MAX) cnk_reader_fail(from);
    cnk_put(to, sign ? "-0" : "0");
    for (int power = weight > 0 ? weight : 0; (power >= 0 || power > weight - count) && !from->error; power--) {
        const unsigned digit = power <= weight && power > weight - count ? cnk_read_be16(from) : 0;
        if (digit > 9999) cnk_reader_fail(from);
        cnk_putf(to, power == -1 ? ".%04u" : "%04u", digit);
    }
}

static void spell_interval(cnk_reader *from, cnk_writer *to) {
    char room[SQL_TIME_BYTES];
    sql_interval i = {.clock = take_integer(from, 8)};
    i.days = take_integer(from, 4);
    i.months = take_integer(from, 4);
    if (!cnk_sql_interval_is_valid(i)) cnk_reader_fail(from);
    const cnk_text text = from->error ? cnk_text_of("") : cnk_sql_interval_text(i, room);
    cnk_write_bytes(to, text.p, text.len);
}

static void spell_uuid(cnk_reader *from, cnk_writer *to) {
    const uint8_t *p = cnk_read_bytes(from, 16);
    for (size_t i = 0; p && i < 16; i += 2) {
        if (i >= 4 && i <= 10) cnk_put(to, "-");
        put_hex(to, p + i, 2);
    }
}

static cnk_sql_value take_value(cnk_reader *from, const sql_pg_type *type) {
    if (type->type == SQL_TYPE_BOOLEAN) return cnk_sql_integer(cnk_read_u8(from) != 0);
    if (type->oid == SQL_OID_OID) return cnk_sql_integer(cnk_read_be32(from));
    if (type->type == SQL_TYPE_INTEGER) return cnk_sql_integer(take_integer(from, type->bytes));
    if (type->type == SQL_TYPE_FLOAT) return cnk_sql_real(take_float(from, type->bytes));
    if (type->type >= SQL_TYPE_DATE) return cnk_sql_integer(take_time(from, type));
    if (type->oid == SQL_OID_JSONB && cnk_read_u8(from) != 1) cnk_reader_fail(from);
    const size_t len = cnk_reader_left(from);
    return cnk_sql_text(cnk_read_bytes(from, len), len);
}

static bool spell(const sql_pg_type *type, cnk_text sent, cnk_writer *to) {
    cnk_reader from = cnk_reader_of(sent.p, sent.len);
    if (type->type == SQL_TYPE_DECIMAL) {
        spell_numeric(&from, to);
    } else if (type->type == SQL_TYPE_INTERVAL) {
        spell_interval(&from, to);
    } else if (type->oid == SQL_OID_UUID) {
        spell_uuid(&from, to);
    } else {
        const cnk_sql_value value = take_value(&from, type);
        if (!from.error) put_text(to, type->type, 0, &value);
    }
    return !from.error && cnk_reader_left(&from) == 0;
}

static bool spell_element(const sql_pg_type *type, cnk_text sent, cnk_writer *to) {
    cnk_writer plain;
    cnk_writer_growing(&plain, 0);
    const bool is_valid = !sent.p || spell(type, sent, &plain);
    cnk_put(to, sent.p ? "\"" : "NULL");
    for (size_t i = 0; i < plain.len; i++) {
        if (plain.data[i] == '"' || plain.data[i] == '\\') cnk_put(to, "\\");
        cnk_write_u8(to, plain.data[i]);
    }
    if (sent.p) cnk_put(to, "\"");
    if (plain.error) to->error = plain.error;
    cnk_writer_free(&plain);
    return is_valid;
}

static bool spell_array(const sql_pg_type *type, cnk_text sent, cnk_writer *to) {
    cnk_reader from = cnk_reader_of(sent.p, sent.len);
    const uint32_t dimensions = cnk_read_be32(&from);
    (void)cnk_read_be64(&from);
    const uint64_t count = dimensions ? cnk_read_be64(&from) >> 32 : 0;
    cnk_put(to, "{");
    for (uint64_t i = 0; i < count && !from.error; i++) {
        if (i > 0) cnk_put(to, ",");
        if (!spell_element(type, cnk_pgwire_value_take(&from), to)) return false;
    }
    cnk_put(to, "}");
    return dimensions <= 1 && !from.error && cnk_reader_left(&from) == 0;
}

static bool keep(cnk_sql_value *v, cnk_arena *arena, pgwire_error *e) {
    if (v->type < CNK_SQL_TEXT) return true;
    char *copy = cnk_arena_alloc(arena, v->text.len + 1);
    if (!copy) return cnk_pgwire_fail_for_memory(e);
    if (v->text.len > 0) memcpy(copy, v->text.p, v->text.len);
    copy[v->text.len] = '\0';
    v->text.p = copy;
    return true;
}

static bool read_text(cnk_text text, cnk_arena *arena, pgwire_error *e, pgwire_parameter *param) {
    const sql_reading how = {
        .from = SQL_TYPE_LITERAL, .to = (uint8_t)param->type, .use = SQL_USE_CAST, .is_exact = true};
    char why[SQL_READING_TEXT_BYTES];
    sql_buffer room = {0};
    if (!is_text(text)) return cnk_pgwire_fail(e, "22021", "a parameter is not UTF-8, or has a NUL. Send it as bytea");
    param->value = cnk_sql_string(text.len ? text : cnk_text_of(""));
    const sql_outcome outcome = how.to == SQL_TYPE_LITERAL ? SQL_READ : cnk_sql_read(NULL, how, &param->value, &room);
    const bool is_kept = outcome == SQL_NO_MEMORY ? cnk_pgwire_fail_for_memory(e) : keep(&param->value, arena, e);
    cnk_sql_buffer_free(NULL, &room);
    if (outcome != SQL_UNREADABLE) return is_kept;
    cnk_sql_reading_explain(how, &param->value, why);
    return cnk_pgwire_fail(e, "22P02", "a parameter is wrong: %s", why);
}

static bool read_binary(const sql_pg_type *type, bool is_array, cnk_text sent, cnk_arena *arena, pgwire_error *e,
                        pgwire_parameter *param) {
    cnk_writer text;
    cnk_writer_growing(&text, 4 * (size_t)PGWIRE_MESSAGE_BYTES_MAX);
    bool ok = (is_array ? spell_array : spell)(type, sent, &text) ||
              cnk_pgwire_fail(e, "22P03", "a binary parameter is no valid %s%s, or is out of range", type->title,
                              is_array ? "[]" : "");
    if (ok && text.error) ok = cnk_pgwire_fail_for_memory(e);
    if (ok) ok = read_text((cnk_text){(const char *)text.data, text.len}, arena, e, param);
    cnk_writer_free(&text);
    return ok;
}

bool cnk_pgwire_parameter_read(uint32_t oid, bool is_binary, cnk_text sent, cnk_arena *arena, pgwire_error *e,
                               pgwire_parameter *ret) {
    const sql_pg_type *type = oid ? cnk_sql_pg_type_of_oid(oid) : cnk_sql_pg_type_for(SQL_TYPE_TEXT);
    if (!type)
        return cnk_pgwire_fail(e, "42704", "a parameter has the type %u, which is not offered. Send it as text", oid);
    const bool is_array = oid && oid == type->array_oid;
    const bool is_literal = is_array || type->type == SQL_TYPE_TEXT;
    *ret = (pgwire_parameter){.type = !is_literal ? type->type : sent.p ? SQL_TYPE_LITERAL : SQL_TYPE_NULL};
    if (!sent.p) return true;
    return is_binary ? read_binary(type, is_array, sent, arena, e, ret) : read_text(sent, arena, e, ret);
}
