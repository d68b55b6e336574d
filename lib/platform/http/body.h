/* Collects a request's body, within its limit and the server's memory. */
#ifndef CNK_HTTP_BODY_H
#define CNK_HTTP_BODY_H

#include "platform/http/state.h"

/* Returns the refusal for a body beyond the request's limit. */
const cnk_http_refusal *cnk_http_body_too_large(const http_exchange *x);
/* Makes room for the body's next bytes, and returns how much there is. 0: the request waits for memory, or has been refused. */
size_t cnk_http_body_room(http_connection *c);
/* Moves the body's bytes from the connection's input into the request. It may refuse the request. */
void cnk_http_body_take(http_connection *c);
/* The body is whole. Runs the handler, or first a job that inflates the body, unless that has to wait for memory. */
void cnk_http_body_finish(http_connection *c);

#endif
