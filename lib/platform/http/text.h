/* Reads and writes the text of requests and responses. */
#ifndef CNK_HTTP_TEXT_H
#define CNK_HTTP_TEXT_H

#include "platform/http/server.h"

/* Writes an error's body in the style, by default {"error":why}. */
void cnk_http_error_put(const cnk_http_style *style, cnk_writer *to, int status, const char *why);
/* Writes an error into the response's body, and returns `status` for the handler to return. */
int cnk_http_refuse(const cnk_http_request *request, int status, const char *why);
/* Decodes %XX and '+' in place, and returns the new length. */
size_t cnk_http_decode(char *text);
/* Finds a header's value, without blanks around it. Returns its length, or SIZE_MAX if there is none. With a value as
 * `head`, it finds the next. */
size_t cnk_http_header(const char *head, const char *name, const char **ret_value);
/* Decodes a parameter's value. False: it is missing or empty, and the value is "". */
bool cnk_http_parameter(const char *query, const char *name, char ret_value[CNK_HTTP_TARGET_MAX]);
/* Reads a yes/no parameter. Yes is the bare name, true or 1. No is false, 0, an empty value or a missing parameter.
 * The value's case does not matter. EINVAL: another value, or both yes and no. */
int cnk_http_flag(const char *query, const char *name, bool *ret_on);
/* Returns whether the query has `pair`, such as "partial=true", as one whole parameter. */
bool cnk_http_query_has(const char *query, const char *pair);
/* Returns whether the query has dry_run or validate_only, in any usual spelling, with a value other than false or 0. */
bool cnk_http_asks_for_dry_run(const char *query);
/* Returns whether this is a _bulk request of rsyslog. That client repeats a request only if the connection fails, and
 * drops its lines after any whole answer. So the server breaks off its answer if the status may pass. */
bool cnk_http_ignores_status(const cnk_http_request *request);
/* Returns whether a request that got this status may succeed later. */
static inline bool cnk_http_may_pass(int status) { return status == 408 || status == 429 || status >= 500; }
/* Returns whether the header Accept begins with text/plain. */
bool cnk_http_wants_text(const char *head);
/* Returns whether `text` contains `part`. The case of ASCII letters does not matter. */
bool cnk_http_text_has(cnk_text text, cnk_text part);

#endif
