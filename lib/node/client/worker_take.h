/* Serves the takes that wait at a shared worker (take.h). For the worker's shard. */
#ifndef CNK_CLIENT_WORKER_TAKE_H
#define CNK_CLIENT_WORKER_TAKE_H

#include "node/client/take.h"
#include "node/client/worker.h"

/* Starts the fetches that can find jobs, and ends the takes that have failed or waited long enough. `complete` says
 * that the worker has a source for each partition, and may read them. Returns the next deadline, or UINT64_MAX. */
uint64_t cnk_client_takes_advance(client_worker *w, bool complete, uint64_t now_ns);
/* Returns true if the worker has had no take for a lock's time. */
bool cnk_client_takes_have_ceased(const client_worker *w);
/* Returns 0, or EGROUPAUTH or ETOPICAUTH with a text in the take's error. */
int cnk_client_take_check_rights(cnk_client_take *take);
/* Cancels the take that is this task's operation. */
void cnk_client_take_cancel(cnk_service_task *task);

#endif
