/* Makes a poll up to the end wait for the scheduled jobs that were due when it began. For the worker's shard. */
#ifndef CNK_CLIENT_WORKER_DUE_H
#define CNK_CLIENT_WORKER_DUE_H

#include "node/client/worker.h"

/* Begins anew, for a new poll. */
void cnk_client_due_begin(client_worker *w);
/* For a poll whose sources are empty. Returns true if no due job is on its way to them. Otherwise a turn follows, or
 * w->due.ask_ns is the time for one. */
bool cnk_client_due_have_arrived(client_worker *w);
/* Cancels the question that is under way. */
void cnk_client_due_cancel(client_worker *w);

#endif
