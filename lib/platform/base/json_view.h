/* Finds values in JSON text without copying them, for callers that pass a value on exactly as it was written.
 *
 * A value is a pointer to its first character, in a borrowed text that ends with a NUL. On invalid JSON the functions
 * return NULL or stop early; they never read beyond the NUL. cnk_json_unescape (json.h) decodes strings. Any thread. */
#ifndef CNK_BASE_JSON_VIEW_H
#define CNK_BASE_JSON_VIEW_H

#include <stdbool.h>

enum { CNK_JSON_VIEW_DEPTH_MAX = 10000 };

/* Returns whether a whole value begins at *at, and moves *at behind it or to the mistake. Unlike the reader of json.h,
 * it accepts NaN, Infinity, numbers like +1 and .5, and a comma before a closing bracket: users' files have these. */
bool cnk_json_view_check(const char **at);

/* Returns the position behind the value. */
const char *cnk_json_view_end(const char *value);

/* The next three return NULL if there is no such value, or if the container is NULL or has another type. */

/* Returns the first member whose name is written exactly like `name`. */
const char *cnk_json_view_member(const char *object, const char *name);
/* Returns the element after `element`, or the first one if that is NULL. */
const char *cnk_json_view_next(const char *array, const char *element);
/* Returns the member after `value`, or the first one if that is NULL. Its name is a string value. */
const char *cnk_json_view_next_member(const char *object, const char *value, const char **ret_name);

#endif
