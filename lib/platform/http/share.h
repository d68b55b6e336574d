/* Each holder's part of the server's connections and memory. base/holdings.h has the rule. */
#ifndef CNK_HTTP_SHARE_H
#define CNK_HTTP_SHARE_H

#include "platform/http/state.h"

/* Sets the memory that counts for the request's holder. */
void cnk_http_share_charge(http_exchange *x, size_t bytes);
/* Gives back all that the request holds. */
void cnk_http_share_end(http_exchange *x);
/* Returns whether the request is a tenant's who holds more memory than is free. */
bool cnk_http_share_is_spent(const http_exchange *x);
/* Returns whether the request is an administrator's, and may take memory although the budget is spent. */
bool cnk_http_share_has_reserve(const http_exchange *x);
/* These return why the request's tenant gets no memory for a body or a response of this size, or NULL. */
const cnk_http_refusal *cnk_http_share_check_body(const http_exchange *x, uint64_t bytes);
const cnk_http_refusal *cnk_http_share_check(const http_exchange *x, uint64_t bytes);

#endif
