/* Any blob can be opened, also one that no function of ours has written. */
#include "sql/engine/datum.h"

#include <stdarg.h>
#include <stdio.h>

#include "platform/base/ascii.h"
#include "sql/engine/decimal.h"
#include "sql/engine/interval.h"

sql_type cnk_sql_datum_open(cnk_sql_value *v) {
    if (v->type != CNK_SQL_BLOB)
        return v->type == CNK_SQL_TEXT ? SQL_TYPE_TEXT : v->type == CNK_SQL_NULL ? SQL_TYPE_NULL : SQL_TYPE_NUMBER;
    if (v->text.len == 0) return SQL_TYPE_BYTES;
    const char first = v->text.p[0];
    if (first == SQL_TAG_INTERVAL) return SQL_TYPE_INTERVAL;
    if (first == '-' || isdigit(first)) return SQL_TYPE_NUMBER;
    if (first == 't' || first == 'f') {
        *v = cnk_sql_integer(first == 't');
        return SQL_TYPE_BOOLEAN;
    }
    if (first == '{' || first == '[') {
        v->type = CNK_SQL_TEXT;
        return SQL_TYPE_JSON;
    }
    v->text = cnk_sql_behind(v->text, 1);
    return SQL_TYPE_BYTES;
}

cnk_sql_value cnk_sql_datum_boolean(bool truth) { return cnk_sql_blob(cnk_text_of(truth ? "true" : "false")); }

char *cnk_sql_room_take(sql_room *r, size_t len) {
    sql_buffer *to = r->buffer;
    if (len > CNK_SQL_VALUE_MAX - to->len) {
        cnk_sql_fail(r->budget, CHRONIK_EINVAL, "a value or a row is larger than %d MiB", CNK_SQL_VALUE_MAX >> 20);
        r->has_failed = true;
    }
    r->has_failed = r->has_failed || (r->budget && !cnk_sql_work(r->budget, 3 + len / 4)) ||
                    !cnk_sql_buffer_reserve(r->budget, to, len);
    if (r->has_failed) return NULL;
    to->len += len;
    return (char *)to->p + to->len - len;
}

void cnk_sql_room_add(sql_room *r, cnk_text text) {
    char *to = cnk_sql_room_take(r, text.len);
    if (to && text.len) memcpy(to, text.p, text.len);
}

void cnk_sql_room_put(sql_room *r, char c) { cnk_sql_room_add(r, (cnk_text){&c, 1}); }

void cnk_sql_room_putf(sql_room *r, const char *format, ...) {
    char text[128];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    if (r->budget) (void)cnk_sql_work(r->budget, 100);
    cnk_sql_room_add(r, cnk_text_of(text));
}

bool cnk_sql_room_unhex(sql_room *r, cnk_text digits) {
    for (size_t i = 0; i < digits.len && !r->has_failed; i += 2) {
        if (i + 1 == digits.len || !isxdigit(digits.p[i]) || !isxdigit(digits.p[i + 1])) return false;
        cnk_sql_room_put(r, (char)(cnk_sql_hex_digit(digits.p[i]) << 4 | cnk_sql_hex_digit(digits.p[i + 1])));
    }
    return true;
}

cnk_sql_value cnk_sql_room_value(const sql_room *r, cnk_sql_type type) {
    return (cnk_sql_value){.type = type, .text = {r->buffer->len ? (const char *)r->buffer->p : "", r->buffer->len}};
}

size_t cnk_sql_prefix_bytes(cnk_text text, int64_t characters) {
    size_t len = 0;
    for (; len < text.len && characters > 0; characters--)
        for (len++; len < text.len && ((uint8_t)text.p[len] & 0xc0) == 0x80;) len++;
    return len;
}

bool cnk_sql_boolean_read(cnk_text text, bool *ret) {
    text = cnk_sql_trimmed(text);
    *ret = cnk_sql_is_among(text, "true t yes y on 1");
    return *ret || cnk_sql_is_among(text, "false f no n off 0");
}

cnk_text cnk_sql_trimmed(cnk_text text) {
    while (text.len > 0 && isspace(text.p[0])) text = cnk_sql_behind(text, 1);
    while (text.len > 0 && isspace(text.p[text.len - 1])) text.len--;
    return text;
}
