/* Lets a handler run a call of lib/node/client as an operation of its task. The events come to one queue, which shard 0's loop watches.
 * Shard 0's thread. */
#ifndef CNK_DISPATCH_EVENTS_H
#define CNK_DISPATCH_EVENTS_H

#include "node/dispatch/call.h"

/* Returns the queue for such a call, whose opaque pointer must be `call`. NULL: no memory. */
chronik_queue *cnk_api_events_queue(cnk_api_call *call);
/* Runs `next` with the outcome in the task, which then always has a text. After a success, call->event is set. `rc` is the result of
 * starting the client's call. Returns CNK_HTTP_LATER. */
int cnk_api_events_await(cnk_api_call *call, int rc, cnk_service_step *next);
/* Frees the queue. Shard 0's thread, or no loop runs. */
void cnk_api_events_free(cnk_api *api);

#endif
