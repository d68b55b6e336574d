/* Finds or makes a machine's topic. For the machine's shard. */
#ifndef CNK_MACHINE_OPEN_H
#define CNK_MACHINE_OPEN_H

#include "node/machine/op.h"

/* Goes on until the machine is open or has failed. */
void cnk_machine_open(machine_op *op);

#endif
