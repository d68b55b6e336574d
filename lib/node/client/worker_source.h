/* A worker's calls to the leaders of its partitions. For the worker's shard. */
#ifndef CNK_CLIENT_WORKER_SOURCE_H
#define CNK_CLIENT_WORKER_SOURCE_H

#include "node/client/worker.h"

/* Makes sources for new partitions. Returns the name of a subscribed topic that does not exist, or NULL. */
const char *cnk_client_sources_update(client_worker *w);
/* Finds or makes the source of reclaimed jobs. Any thread, with the mutex. EPROTO: the topic is not subscribed. ENOMEM. */
int cnk_client_source_for_claims(client_worker *w, const char *topic, const cnk_route *route,
                                 worker_source **ret_source);
/* Begins to serve those sources. */
void cnk_client_sources_adopt(client_worker *w);
/* Sends due acknowledgements and renewals; with `looks`, also looks for jobs. Returns the time of the next retry or
 * renewal, or UINT64_MAX. */
uint64_t cnk_client_sources_advance(client_worker *w, bool looks);
/* Returns the next source in turn that has jobs, and room for one more take's fetch; or NULL. */
worker_source *cnk_client_sources_next_available(client_worker *w);
/* Returns the source with the lowest `empty_number`, or NULL if the worker reads none. */
worker_source *cnk_client_sources_least_probed(const client_worker *w);
/* Notes the answer to a take's fetch from the source. */
void cnk_client_source_note_fetch(worker_source *s, const cnk_share_part *part);
bool cnk_client_sources_are_empty(const client_worker *w);
bool cnk_client_sources_are_busy(const client_worker *w);
void cnk_client_sources_cancel(client_worker *w); /* the watches; once the worker is canceled, the other calls */

#endif
