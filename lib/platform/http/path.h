/* Matches paths against patterns. Any thread. */
#ifndef CNK_HTTP_PATH_H
#define CNK_HTTP_PATH_H

#include "platform/base/bytes.h"

enum { CNK_HTTP_NAMES_MAX = 2 }; /* in a pattern */

/* Returns whether the path fits the pattern, and gives its names as they were sent. In a pattern, {name} stands for one segment. At its end,
 * {name*} stands for the rest of the path, and * for a rest that may also be empty. */
bool cnk_http_path_match(const char *pattern, cnk_text path, cnk_text ret_names[CNK_HTTP_NAMES_MAX]);
/* Removes `prefix` from the path's start, if it stands there as whole segments. Returns whether it did. */
bool cnk_http_path_strip(cnk_text *path, const char *prefix);
/* Returns the path without a last slash. */
cnk_text cnk_http_path_trim(cnk_text path);

#endif
