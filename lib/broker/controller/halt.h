/* Halts the partitions whose only replica is on a node that has lost synced data. For the shard's thread. */
#ifndef CNK_CONTROLLER_HALT_H
#define CNK_CONTROLLER_HALT_H

#include "broker/shard/peers.h"

/* Shard 0: another node knows that this one has lost records. */
void cnk_controller_halt_begin(cnk_nodes *nodes);
/* Halts and resumes the shard's replicas. Shard 0 also ends the halt. */
void cnk_controller_halt_look(cnk_nodes *nodes);
/* Shard 0: true while the start has to wait for other nodes, which may know of a loss. */
bool cnk_controller_halt_await_peers(cnk_nodes *nodes);
/* Any shard: has this directory all records of the partitions that are only here, as far as anybody knows? */
bool cnk_controller_halt_is_whole(const cnk_nodes *nodes);
/* Returns true if the partition is halted, and this directory has no replica of it. The right directory may have one. */
bool cnk_controller_halt_covers_missing(const cnk_nodes *nodes, const cnk_partition *partition);
/* Shard 0: the number of halted partitions on all shards. */
uint64_t cnk_controller_halt_count(const cnk_nodes *nodes);

#endif
