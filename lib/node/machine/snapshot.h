/* The start of the job that stores a snapshot. For the machine's shard. */
#ifndef CNK_MACHINE_SNAPSHOT_H
#define CNK_MACHINE_SNAPSHOT_H

#include "node/machine/op.h"

void cnk_machine_snapshot_start(machine_op *op);

#endif
