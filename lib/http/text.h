/* Reads and writes the text of requests and responses. */
#ifndef CNK_HTTP_TEXT_H
#define CNK_HTTP_TEXT_H

#include "http/server.h"

void cnk_http_error_put(const cnk_http_style *style, cnk_writer *to, int status, const char *why);
int cnk_http_refuse(const cnk_http_request *request, int status, const char *why); /* returns status */
size_t cnk_http_decode(char *text); /* percent-encoding, in place: the length */
/* a header's value, without blanks around it: its length; SIZE_MAX: there is none. With a value as `head`, it finds the next. */
size_t cnk_http_header(const char *head, const char *name, const char **ret_value);
/* Decodes a parameter's value. False: it is missing or empty, and the value is "". */
bool cnk_http_parameter(const char *query, const char *name, char ret_value[CNK_HTTP_TARGET_MAX]);
bool cnk_http_query_has(const char *query, const char *pair); /* "partial=true", as one whole parameter */
/* The query has dry_run or validate_only, in any usual spelling, with a value other than false or 0. */
bool cnk_http_asks_for_dry_run(const char *query);
/* Returns whether this is a _bulk request of rsyslog. That client repeats a request only if the connection fails, and
 * drops its lines after any whole answer. So the server breaks off its answer if the status may pass. */
bool cnk_http_ignores_status(const cnk_http_request *request);
/* Returns whether a request that got this status may succeed later. */
static inline bool cnk_http_may_pass(int status) { return status == 408 || status == 429 || status >= 500; }
bool cnk_http_wants_text(const char *head);           /* by its header Accept */
bool cnk_http_text_has(cnk_text text, cnk_text part); /* the case of ASCII letters does not matter */

#endif
