/* What a leader knows of its followers besides Raft's own state. replica.h has the functions for other modules. */
#ifndef CNK_REPLICA_PROGRESS_H
#define CNK_REPLICA_PROGRESS_H

#include "replication/replica/replica.h"

typedef struct cnk_progress cnk_progress;

/* Takes each tick of a group that is awake. */
void cnk_progress_tick(cnk_replica *replica);
/* Takes each message that arrives. */
void cnk_progress_heard(cnk_replica *replica, const chronik_raft_message *message);
/* Frees all of it: the group sleeps, or has lost its core. */
void cnk_progress_forget(cnk_replica *replica);
/* Notes that the member copies the replica up to this entry. Index 0 ends its copy. */
void cnk_progress_copy_set(cnk_replica *replica, uint64_t member, uint64_t last_index, uint32_t last_term);

#endif
