/* Reads the newest snapshot. For the machine's shard. */
#ifndef CNK_MACHINE_RESTORE_H
#define CNK_MACHINE_RESTORE_H

#include "node/machine/op.h"

/* The log lacks the next command. Goes on until the host has a RESTORE, or the machine has failed. */
void cnk_machine_restore(chronik_machine *m);

#endif
