/* Values: how they compare, and how they are packed. Packed values never leave the statement that wrote them.
 *
 *     first byte   then
 *     0            nothing: NULL
 *     1            an integer: zigzag, 7 bits a byte
 *     2            a real: 8 bytes
 *     3, 4         a text, a blob: its length, 7 bits a byte; its bytes
 *     5 to 255     nothing: the integers 0 to 250 */
#ifndef CNK_SQL_VALUE_H
#define CNK_SQL_VALUE_H

#include "platform/base/port.h"
#include "sql/engine/budget.h"

enum { SQL_PACKED_ZERO = 5, SQL_PACKED_HEAD_MAX = 11, SQL_COLUMNS_MAX = 648, SQL_DOUBLE_DIGITS = 15 };
#define SQL_TIME_MAX (INT64_C(1) << 53) /* ms, before and after 1970 */

/* A row is an array with a value for each column of its table. This selects some of them. */
typedef struct sql_columns {
    const uint16_t *at;
    size_t count;
} sql_columns;

static inline cnk_sql_value cnk_sql_integer(int64_t n) {
    return (cnk_sql_value){.type = CNK_SQL_INTEGER, .integer = n};
}
static inline cnk_sql_value cnk_sql_text(const void *p, size_t len) {
    return (cnk_sql_value){.type = CNK_SQL_TEXT, .text = {p, len}};
}
static inline bool cnk_sql_is_number(const cnk_sql_value *v) {
    return v->type == CNK_SQL_INTEGER || v->type == CNK_SQL_REAL;
}
/* Copies a number part by part, since one wide load of parts that were just stored stalls the processor. */
static inline void cnk_sql_value_copy(cnk_sql_value *to, const cnk_sql_value *from) {
    if (cnk_sql_is_number(from)) {
        to->type = from->type;
        to->integer = from->integer;
    } else {
        *to = *from;
    }
}

cnk_sql_value cnk_sql_value_of_bytes(const void *p, size_t len); /* NULL, a text if they are UTF-8, or a blob */
cnk_sql_value cnk_sql_value_of_number(cnk_text number);          /* which is valid JSON */
cnk_sql_value cnk_sql_value_canonical(cnk_sql_value v);          /* 1.0 becomes 1 */
int cnk_sql_value_compare(const cnk_sql_value *a, const cnk_sql_value *b); /* as SQLite's BINARY, without affinity */
bool cnk_sql_value_time(const cnk_sql_value *v, int64_t *ret_ms);
bool cnk_sql_reads_as_number(cnk_text text);            /* true of every text that SQLite's affinity would convert */
bool cnk_sql_integer_read(cnk_text text, int64_t *ret); /* digits, perhaps behind a minus */
uint64_t cnk_sql_hash(uint64_t seed, const void *bytes, size_t len);

/* Counts the digits before the point of a text like 99.50. Returns -1 for a negative number, and 0 for other texts. */
static inline int cnk_sql_whole_digits(cnk_text text) {
    const size_t minus = text.len > 0 && text.p[0] == '-';
    size_t point = text.len;
    for (size_t i = minus; i < text.len; i++) {
        if (text.p[i] >= '0' && text.p[i] <= '9') continue;
        if (text.p[i] != '.' || point < text.len || i == minus) return 0;
        point = i;
    }
    return point == minus ? 0 : minus ? -1 : (int)point;
}

/* Returns whether a text begins like 9:30, PT2H or P10D. The bytes of such texts do not sort as their lengths do. */
static inline bool cnk_sql_may_be_span(cnk_text text) {
    if (text.len < 3) return false;
    if (text.p[0] == 'P') return (text.p[1] == 'T' ? text.p[2] : text.p[1]) <= '9' && text.p[text.len - 1] >= 'D';
    return text.p[1] == ':' && text.p[0] <= '9';
}

/* Returns whether the value is a blob with the digits of a number that has a point or an exponent. */
static inline bool cnk_sql_is_long_fraction(const cnk_sql_value *v) {
    if (v->type != CNK_SQL_BLOB || v->text.len == 0 || v->text.p[0] < '-' || v->text.p[0] > '9') return false;

    for (size_t i = 1; i < v->text.len; i++)
        if (v->text.p[i] == '.' || (v->text.p[i] | 32) == 'e') return true;
    return false;
}

/* Returns whether a number has more digits than every double keeps. Zeros at either end do not count. */
bool cnk_sql_is_too_long(cnk_text number);
/* Returns whether a text is a fraction of JSON, without an exponent, that a double may spell otherwise. */
bool cnk_sql_has_own_digits(cnk_text text);

/* Returns whether a fraction of JSON ends in a zero that the text of its double lacks. */
static inline bool cnk_sql_is_padded(cnk_text fraction) {
    return fraction.p[fraction.len - 1] == '0' && fraction.p[fraction.len - 2] != '.';
}

static inline uint8_t *cnk_sql_pack_number(uint8_t *p, uint64_t n) {
    for (; n >= 128; n >>= 7) *p++ = (uint8_t)(n | 128);
    *p = (uint8_t)n;
    return p + 1;
}

/* Appends. */
__attribute__((always_inline)) static inline bool cnk_sql_pack(sql_budget *b, sql_buffer *to, const cnk_sql_value *row,
                                                               sql_columns columns) {
    for (size_t i = 0; i < columns.count; i++) {
        const cnk_sql_value *v = &row[columns.at[i]];
        const cnk_sql_type type = v->type;
        if (!cnk_sql_buffer_reserve(b, to, SQL_PACKED_HEAD_MAX + (type >= CNK_SQL_TEXT ? v->text.len : 0)))
            return false;
        uint8_t *p = to->p + to->len;
        *p++ = (uint8_t)type;
        if (type >= CNK_SQL_TEXT)
            p = cnk_mempcpy(cnk_sql_pack_number(p, v->text.len), v->text.p, v->text.len);
        else if (type == CNK_SQL_REAL)
            p = cnk_mempcpy(p, &v->real, sizeof v->real);
        else if (type == CNK_SQL_INTEGER && (uint64_t)v->integer <= UINT8_MAX - SQL_PACKED_ZERO)
            p[-1] = (uint8_t)(v->integer + SQL_PACKED_ZERO);
        else if (type == CNK_SQL_INTEGER)
            p = cnk_sql_pack_number(p, (uint64_t)v->integer << 1 ^ (uint64_t)(v->integer >> 63));
        to->len = (size_t)(p - to->p);
    }
    return true;
}

static inline const uint8_t *cnk_sql_unpack_value(const uint8_t *p, cnk_sql_value *ret) {
    const uint8_t tag = *p++;
    uint64_t n = 0;
    if (tag >= SQL_PACKED_ZERO) {
        ret->type = CNK_SQL_INTEGER;
        ret->integer = tag - SQL_PACKED_ZERO;
        return p;
    }
    ret->type = (cnk_sql_type)tag;
    if (tag == CNK_SQL_NULL) return p;
    if (tag == CNK_SQL_REAL) {
        memcpy(&ret->real, p, sizeof ret->real);
        return p + sizeof ret->real;
    }
    for (unsigned shift = 0;; shift += 7) {
        n |= (uint64_t)(*p & 127) << shift;
        if (*p++ < 128) break;
    }
    if (tag == CNK_SQL_INTEGER) {
        ret->integer = (int64_t)(n >> 1 ^ -(n & 1));
        return p;
    }
    ret->text = (cnk_text){(const char *)p, n};
    return p + n;
}

static inline const uint8_t *cnk_sql_unpack(const uint8_t *p, cnk_sql_value *row, sql_columns columns) {
    for (size_t i = 0; i < columns.count; i++) p = cnk_sql_unpack_value(p, &row[columns.at[i]]);
    return p;
}

#endif
