/* Writes JSON to a cnk_writer, and places the commas and quotes:
 *
 *      cnk_json_object(w, NULL);                   {
 *      cnk_json_string(w, "topic", name);          "topic":"orders"
 *      cnk_json_array(w, "nodes");                 ,"nodes":[
 *      cnk_json_int(w, NULL, 1);                   1
 *      cnk_json_array_end(w);                      ]
 *      cnk_json_finish(w);                         }\n
 *
 * `name` names a member. It is the program's own word, and is not escaped. It is NULL for an array's element, for the
 * outermost value, and behind cnk_json_key.
 *
 * The writer's last byte is the only state: a comma is due unless the writer is empty, or ends in one of `{[:,` or a
 * newline. So any function may add members to its caller's object, and setting `len` back takes members away again.
 * The caller closes what it opens. The writer keeps the errors. */
#ifndef CNK_BASE_JSON_WRITER_H
#define CNK_BASE_JSON_WRITER_H

#include "platform/base/json.h"

/* Opens an object, which cnk_json_object_end closes. */
void cnk_json_object(cnk_writer *w, const char *name);
/* Opens an array, which cnk_json_array_end closes. */
void cnk_json_array(cnk_writer *w, const char *name);
/* Closes the innermost open object. */
static inline void cnk_json_object_end(cnk_writer *w) { cnk_write_u8(w, '}'); }
/* Closes the innermost open array. */
static inline void cnk_json_array_end(cnk_writer *w) { cnk_write_u8(w, ']'); }
/* Closes the outermost object, and ends the line. */
static inline void cnk_json_finish(cnk_writer *w) { cnk_write_bytes(w, "}\n", 2); }
/* Puts the next member or element on a new line. One must follow. */
void cnk_json_line(cnk_writer *w);

/* Writes a string, escaped as by cnk_json_write. A NULL `string` gives null. */
void cnk_json_string(cnk_writer *w, const char *name, const char *string);
/* Writes a text as an escaped string. A null text gives "", not null. */
void cnk_json_text(cnk_writer *w, const char *name, cnk_text text);
/* Formats a string, cuts it at 511 bytes, and writes it escaped. */
void cnk_json_stringf(cnk_writer *w, const char *name, const char *format, ...) CHRONIK_PRINTF(3, 4);
/* Writes bytes as a string in standard base64, with padding. */
void cnk_json_base64(cnk_writer *w, const char *name, const void *p, size_t len);
/* Writes a signed integer with all its digits. */
void cnk_json_int(cnk_writer *w, const char *name, int64_t number);
/* Writes an unsigned integer with all its digits. */
void cnk_json_uint(cnk_writer *w, const char *name, uint64_t number);
/* Writes the integer if it is `known`, and null otherwise. */
void cnk_json_int_or_null(cnk_writer *w, const char *name, bool known, int64_t number);
/* Writes true or false. */
void cnk_json_bool(cnk_writer *w, const char *name, bool value);
/* Writes the value null. */
void cnk_json_null(cnk_writer *w, const char *name);

/* Copies a value that is JSON already, and does not end in white space. */
void cnk_json_raw(cnk_writer *w, const char *name, const char *json);
/* Copies members or elements that were written to another writer, without brackets. `len` may be 0. */
void cnk_json_splice(cnk_writer *w, const void *p, size_t len);
/* Begins a member or an element whose value another function writes next. */
void cnk_json_key(cnk_writer *w, const char *name);
/* Begins a member whose name comes from outside, and escapes the name. */
void cnk_json_key_text(cnk_writer *w, cnk_text name);

/* Writes a whole line with an object of one string, such as {"error":"…"}. */
void cnk_json_message(cnk_writer *w, const char *name, const char *string);

#endif
