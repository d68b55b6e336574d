/* A worker's group: its options, its topics, and the membership. For the worker's shard. */
#ifndef CNK_CLIENT_WORKER_MEMBER_H
#define CNK_CLIENT_WORKER_MEMBER_H

#include "node/client/worker.h"

/* Starts the step that is due. `missing`: a topic to make, or NULL. Returns the time of the next step, or UINT64_MAX. */
uint64_t cnk_client_worker_member_advance(client_worker *w, const char *missing);
/* Cancels a step before the join; once the worker is canceled, a heartbeat. */
void cnk_client_worker_member_cancel(client_worker *w);
/* Returns true while an operation is under way. */
bool cnk_client_worker_member_is_busy(const client_worker *w);

#endif
