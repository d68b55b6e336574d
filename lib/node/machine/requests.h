/* The starts of the jobs that propose, read, and change members. For the machine's shard. */
#ifndef CNK_MACHINE_REQUESTS_H
#define CNK_MACHINE_REQUESTS_H

#include "node/machine/op.h"

void cnk_machine_propose_start(machine_op *op);
void cnk_machine_read_start(machine_op *op);
void cnk_machine_members_start(machine_op *op);

#endif
