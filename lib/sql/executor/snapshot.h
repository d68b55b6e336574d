/* The offsets that several executions share, as the statements of a REPEATABLE READ transaction do (Q63). */
#ifndef CNK_EXECUTOR_SNAPSHOT_H
#define CNK_EXECUTOR_SNAPSHOT_H

#include "broker/service/bounds.h"

typedef struct cnk_executor_snapshot cnk_executor_snapshot;
struct executor_run;

/* Makes a snapshot that is still to be taken, with one reference. Returns NULL without memory. */
cnk_executor_snapshot *cnk_executor_snapshot_new(void);
/* Adds a reference, and returns the snapshot. NULL-safe. Shard 0's thread, like the next function. */
cnk_executor_snapshot *cnk_executor_snapshot_ref(cnk_executor_snapshot *snapshot);
/* Gives a reference back; the last one frees the snapshot. NULL-safe. */
void cnk_executor_snapshot_unref(cnk_executor_snapshot *snapshot);

/* Takes the run's snapshot of all its topics, unless an earlier call has. The query thread, like the next function. */
int cnk_executor_snapshot_take(struct executor_run *run, chronik_error *err);
/* Turns a partition's present bounds into those of a snapshot that is taken. If records are gone, it gets an error. */
void cnk_executor_snapshot_apply(const cnk_executor_snapshot *snapshot, cnk_service_bound *bound);

#endif
