/* A leader is blocked while full disks keep every possible leader of its group from committing. For the shard's thread. */
#ifndef CNK_REPLICA_BLOCKED_H
#define CNK_REPLICA_BLOCKED_H

#include "replication/replica/replica.h"

/* Notes whether every majority needs a full member that lacks entries. The owner looks regularly while a disk is full. */
void cnk_replica_blocked_look(cnk_replica *replica, bool needs_full_member);
/* Returns whether the replica leads, and several looks in a row have found it so without a commit between them. */
bool cnk_replica_is_blocked(const cnk_replica *replica);
/* Returns whether the replica may propose trims: it is in full office, or cannot get there without one. */
bool cnk_replica_may_trim(const cnk_replica *replica);
/* Returns the offset before which a full member is to delete its records. */
int64_t cnk_replica_start_for_full(const cnk_replica *replica);
/* Returns whether the leader is still blocked five seconds after its last trim, which so has freed too little. */
bool cnk_replica_trim_is_overdue(const cnk_replica *replica);

#endif
