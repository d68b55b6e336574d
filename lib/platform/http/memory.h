/* The server's budget of memory, which all shards share. */
#ifndef CNK_HTTP_MEMORY_H
#define CNK_HTTP_MEMORY_H

#include "platform/http/state.h"

/* Brings the account up to date with the buffers of the connection and its request. */
void cnk_http_memory_count(http_connection *c);
/* Sets one owner's part of the account, `*charged`, to `bytes`. */
void cnk_http_memory_charge(http_shard *s, size_t *charged, size_t bytes);
bool cnk_http_memory_is_spent(const cnk_http_server *server);
/* The budget is spent, or the share of the request's tenant. */
bool cnk_http_memory_is_short(const http_connection *c);
/* Twice the budget is in use. Memory that cannot wait in the queue is refused then. */
bool cnk_http_memory_is_exhausted(const cnk_http_server *server);

/* Returns true if the request's body may take more memory now. Otherwise its connection waits in the shard's queue. */
bool cnk_http_memory_ask(http_connection *c);
/* Takes the next connection that may go on out of the queue, or returns NULL. */
http_connection *cnk_http_memory_next(http_shard *s);
/* Ends the request's right to take memory beyond the budget, if it has that right. */
void cnk_http_memory_yield(http_exchange *x);

#endif
