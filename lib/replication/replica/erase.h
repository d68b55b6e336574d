/* Trims a replica to the exact entry for an erasure (lib/broker/erase), where ordinary trims leave some deleted entries
 * behind. The shard's thread. */
#ifndef CNK_REPLICA_ERASE_H
#define CNK_REPLICA_ERASE_H

#include "replication/replica/replica.h"

/* Gives up all entries before the log's start. An ordinary trim goes by whole sections of packs, so the caller names the first entry
 * to keep there, or 0. Returns false if some have to stay for now: a follower needs them, or the WAL refuses. */
bool cnk_replica_erase_deleted(cnk_replica *replica, uint64_t first_index);
/* Tells the tier exactly which entries are given up. Returns false without memory. */
bool cnk_replica_erase_packed(cnk_replica *replica);

#endif
