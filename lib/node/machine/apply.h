/* Reads committed commands. For the machine's shard. */
#ifndef CNK_MACHINE_APPLY_H
#define CNK_MACHINE_APPLY_H

#include "node/machine/op.h"

/* Goes on until the host has an APPLY or a RESTORE, or the machine has failed. */
void cnk_machine_apply_next(machine_op *op);

#endif
