/* The values of the type any, and the room in which results are written.
 *
 *     first byte of a blob   then
 *     0                      nothing: the key that equals no other
 *     1                      bytes
 *     2                      an interval: months and days in 4 bytes each, and microseconds in 8
 *     3                      the key of a large number; see keys.c
 *     4                      the key of an interval
 *     9 and above            the rest of a JSON text */
#ifndef CNK_SQL_DATUM_H
#define CNK_SQL_DATUM_H

#include "sql/engine/types.h"

enum { SQL_TAG_UNEQUAL, SQL_TAG_BYTES, SQL_TAG_INTERVAL, SQL_TAG_NUMBER_KEY, SQL_TAG_INTERVAL_KEY };

/* Returns the type that a value of the type any has, and replaces the value by its form in that type. The result is null,
 * number, text, boolean, json, bytes or interval. */
sql_type cnk_sql_datum_open(cnk_sql_value *value);
/* Returns the type that a value of the type any has. */
static inline sql_type cnk_sql_datum_type(cnk_sql_value value) { return cnk_sql_datum_open(&value); }
/* Returns a boolean as a value of the type any. */
cnk_sql_value cnk_sql_datum_boolean(bool truth);
enum { SQL_QUOTE_BYTES = 64 };
/* Writes a value of the type any as a message quotes it, and returns `ret_text`. A long text is cut. */
const char *cnk_sql_datum_quote(cnk_sql_value value, char ret_text[SQL_QUOTE_BYTES]);

/* Appends to a buffer, up to the size of a value. After a failure it takes nothing more. The budget may be NULL. */
typedef struct sql_room {
    sql_budget *budget;
    sql_buffer *buffer;
    bool has_failed;
} sql_room;

/* Returns space for so many bytes, which count as written, or NULL after a failure. */
char *cnk_sql_room_take(sql_room *r, size_t len);
/* Appends a text, unless the room has failed. */
void cnk_sql_room_add(sql_room *r, cnk_text text);
/* Appends one byte, unless the room has failed. */
void cnk_sql_room_put(sql_room *r, char c);
/* Appends formatted text, cut at 127 bytes. */
void cnk_sql_room_putf(sql_room *r, const char *format, ...) CHRONIK_PRINTF(2, 3);
/* Appends the bytes that hexadecimal digits stand for. Returns false if the text has other characters. */
bool cnk_sql_room_unhex(sql_room *r, cnk_text digits);
/* Returns all that was written, as a text or a blob. */
cnk_sql_value cnk_sql_room_value(const sql_room *r, cnk_sql_type type);

/* Returns whether the value is a text or a blob that points into the buffer. */
static inline bool cnk_sql_lies_in(const cnk_sql_value *v, const sql_buffer *buffer) {
    return v->type >= CNK_SQL_TEXT && (uintptr_t)v->text.p - (uintptr_t)buffer->p < buffer->size;
}

/* Returns a blob that borrows the bytes. */
static inline cnk_sql_value cnk_sql_blob(cnk_text bytes) {
    return (cnk_sql_value){.type = CNK_SQL_BLOB, .text = bytes};
}
/* Returns a text value that borrows the bytes. */
static inline cnk_sql_value cnk_sql_string(cnk_text text) {
    return (cnk_sql_value){.type = CNK_SQL_TEXT, .text = text};
}
/* Returns the text without its first `len` bytes, which it must have. */
static inline cnk_text cnk_sql_behind(cnk_text text, size_t len) { return (cnk_text){text.p + len, text.len - len}; }
/* Returns the value of a hexadecimal digit, which the caller has checked. */
static inline unsigned cnk_sql_hex_digit(char c) { return (unsigned)(c <= '9' ? c - '0' : (c | 32) - 'a' + 10); }
/* Returns the bytes of the first so many characters. */
size_t cnk_sql_prefix_bytes(cnk_text text, int64_t characters);
/* Reads true, yes, on, 1 and their opposites, as PostgreSQL does. */
bool cnk_sql_boolean_read(cnk_text text, bool *ret);
/* Drops the blanks at both ends. */
cnk_text cnk_sql_trimmed(cnk_text text);

#endif
