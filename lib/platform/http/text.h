/* Reads and writes the text of requests and responses. */
#ifndef CNK_HTTP_TEXT_H
#define CNK_HTTP_TEXT_H

#include "platform/http/server.h"

/* Writes an error's body in the style, by default {"error":why}. */
void cnk_http_error_put(const cnk_http_style *style, cnk_writer *to, int status, const char *why);
/* Writes an error into the response's body, and returns `status` for the handler to return. */
int cnk_http_refuse(const cnk_http_request *request, int status, const char *why);
/* Decodes a name of a path in place, and returns the new length. */
size_t cnk_http_decode_name(char *text);
/* Decodes a part of a query likewise, where a plus stands for a blank. */
size_t cnk_http_decode(char *text);
/* Finds a header's value, without blanks around it. Returns its length, or SIZE_MAX if there is none. With a value as
 * `head`, it finds the next. */
size_t cnk_http_header(const char *head, const char *name, const char **ret_value);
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
