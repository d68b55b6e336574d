/* Gives the host an APPLY or a RESTORE. For the machine's shard. */
#ifndef CNK_MACHINE_DELIVER_H
#define CNK_MACHINE_DELIVER_H

#include "node/machine/op.h"

/* The event takes the data, and brings the state up to `next`. Returns 0, or ENOMEM and leaves the data alone. */
int cnk_machine_deliver(chronik_machine *m, int type, struct iovec data, int64_t next);

#endif
