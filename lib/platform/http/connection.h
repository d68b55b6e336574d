/* One connection: moves bytes between its socket and its requests. */
#ifndef CNK_HTTP_CONNECTION_H
#define CNK_HTTP_CONNECTION_H

#include "platform/http/state.h"

/* Opens the socket on the shard's loop, through the connection's TLS if it has any. 0 or ENOMEM. */
int cnk_http_connection_open(http_connection *c);
/* Goes on as far as it can. `readable`: the socket may have bytes. False: the connection is closed. */
bool cnk_http_connection_pump(http_connection *c, bool readable);
/* The connection's time is due. It goes on, gets a refusal, or is closed. */
void cnk_http_connection_expire(http_connection *c);
/* Sends the refusal if no answer has begun and the socket takes it at once, and closes. */
void cnk_http_connection_abort(http_connection *c, const cnk_http_refusal *refusal);
void cnk_http_connection_close(http_connection *c);
/* Takes the connection out of its shard's lists. */
void cnk_http_connection_leave(http_connection *c);
bool cnk_http_connection_is_silent(const http_connection *c); /* it waits for the first byte of a request */

extern const cnk_http_refusal cnk_http_no_connections, cnk_http_cut_by_stop;

#endif
