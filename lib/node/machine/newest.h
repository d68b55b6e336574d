/* Finds the newest whole snapshot. For the machine's shard. */
#ifndef CNK_MACHINE_NEWEST_H
#define CNK_MACHINE_NEWEST_H

#include "node/machine/op.h"
#include "node/machine/piece.h"

typedef struct machine_newest {
    machine_op op;
    machine_then *found;
    /* answered, unless the operation has an error */
    machine_snapshot snapshot; /* zero: none */
    int64_t end;               /* of the partition; beyond the snapshot's end if another one is unfinished */
} machine_newest;

/* The answer covers every snapshot that was committed before this call. */
void cnk_machine_newest_find(machine_newest *newest, machine_then *found);

#endif
