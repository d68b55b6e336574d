/* Runs a machine on its shard. */
#ifndef CNK_MACHINE_TURN_H
#define CNK_MACHINE_TURN_H

#include "node/machine/state.h"

/* Sends a new machine to the shard of the call. Takes the call, and returns as cnk_call_send. Any thread. */
int cnk_machine_start(chronik_machine *m, client_call *call);

#endif
