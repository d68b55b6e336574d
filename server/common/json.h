/* Looks into JSON where it lies: a value is a pointer to its first character. The text ends with a NUL. What is no JSON
 * gives NULL or an early end, and never more than there is. */
#ifndef SERVER_JSON_H
#define SERVER_JSON_H

#include <stdbool.h>
#include <stddef.h>

enum { JSON_DEPTH_MAX = 10000 };
/* Whether a whole value begins at *at. Moves *at behind it, or to the mistake. Beyond RFC 8259 it takes NaN and Infinity, control
 * characters in strings, and a comma before a closing bracket. */
bool json_check(const char **at);

const char *json_end(const char *value);                       /* behind it */
const char *json_member(const char *object, const char *name); /* NULL: there is none; also where `object` is NULL */
const char *json_next(const char *array,
                      const char *element); /* element NULL: the first one; NULL: there are no more */
/* Likewise the values of an object, with their names. */
const char *json_next_member(const char *object, const char *value, const char **ret_name);
char *json_text(const char *value, size_t *ret_len); /* a string's, to be freed, with a NUL; NULL: it is none */

bool json_is_base64(const char *text, size_t len); /* with or without padding */
size_t json_decode_base64(char *text, size_t len); /* in place; how much it is then */
/* The bytes of a member, to be freed; where they are no text, they stand in base64 under `NAME_base64`. NULL: there are none. */
char *json_bytes(const char *object, const char *name, size_t *ret_len);

#endif
