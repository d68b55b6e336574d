/* A worker's calls to the leaders of its partitions. For the worker's shard. */
#ifndef CNK_CLIENT_WORKER_SOURCE_H
#define CNK_CLIENT_WORKER_SOURCE_H

#include "client/worker.h"

/* Makes sources for new partitions. Returns the name of a subscribed topic that does not exist, or NULL. */
const char *cnk_client_sources_update(client_worker *w);
/* Sends due acknowledgements and renewals; with `looks`, also looks for jobs. Returns the time of the next retry or
 * renewal, or UINT64_MAX. */
uint64_t cnk_client_sources_advance(client_worker *w, bool looks);
bool cnk_client_sources_are_empty(const client_worker *w);
bool cnk_client_sources_are_busy(const client_worker *w);
void cnk_client_sources_cancel(client_worker *w); /* the watches; once the worker is canceled, the other calls */

#endif
