/* One request and its answer, as the connection sees them. */
#ifndef CNK_HTTP_EXCHANGE_H
#define CNK_HTTP_EXCHANGE_H

#include "platform/http/state.h"

/* Gives the connection a request. `head` points into `text`, which is copied. 0 or ENOMEM. */
int cnk_http_exchange_begin(http_connection *c, cnk_text text, const cnk_http_head *head);
/* Answers with the status that a hook has returned, and with the response that it has put into the request. */
void cnk_http_exchange_respond(http_connection *c, int status);
void cnk_http_exchange_handle(http_connection *c); /* runs the hook `request` */
/* Cancels the handler, if there is one, and answers in its place. The connection need not have a request. */
void cnk_http_exchange_refuse(http_connection *c, const cnk_http_refusal *refusal);
void cnk_http_exchange_cancel(http_exchange *x);
/* Takes the request from the connection, if it has one. A handler that still waits is cancelled. */
void cnk_http_exchange_end(http_connection *c);

#endif
