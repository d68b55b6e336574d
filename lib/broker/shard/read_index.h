/* Checks that this node's metadata is current (Raft's ReadIndex). The first two are for any shard, the rest for shard 0. */
#ifndef CNK_SHARD_READ_INDEX_H
#define CNK_SHARD_READ_INDEX_H

#include "broker/shard/peers.h"

/* Returns, in a cluster, whether the image has all that was committed before the first of these calls. *since is 0
 * then; after false, call again. */
bool cnk_shard_metadata_current(cnk_shard *shard, uint64_t *since);
/* Returns whether the shard's image is as new as another node's image of that version. */
bool cnk_shard_metadata_has(const cnk_shard *shard, uint64_t version);
/* Updates nodes->progress, for the other shards. */
void cnk_shard_read_index_progress(cnk_nodes *nodes);
/* Asks the metadata's leader for its commit index, unless a question is under way or no node leads. */
void cnk_shard_read_index_ask(cnk_nodes *nodes);
/* Logs at intervals why a starting node is not confirmed yet. Call it repeatedly. */
void cnk_shard_read_index_tell_wait(cnk_nodes *nodes);

#endif
