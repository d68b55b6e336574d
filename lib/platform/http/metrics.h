/* Counts answers by route and status. */
#ifndef CNK_HTTP_METRICS_H
#define CNK_HTTP_METRICS_H

#include "platform/http/state.h"

/* `route` is a constant, or NULL. The shard's thread. */
void cnk_http_metrics_count(http_shard *s, const char *route, int status);

#endif
