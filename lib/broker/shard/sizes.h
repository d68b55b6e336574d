/* Asks all nodes for the sizes of their replicas. For shard 0's thread. */
#ifndef CNK_SHARD_SIZES_H
#define CNK_SHARD_SIZES_H

#include "broker/shard/peers.h"

typedef struct cnk_partition_sizes { /* zeroed: no size is known */
    cnk_map kib_by_stream;
    uint64_t total_bytes; /* of all partitions, each counted once */
} cnk_partition_sizes;

/* Returns the size of the partition's largest replica on disk, or 0 if it is tiny or unknown. */
uint64_t cnk_shard_sizes_get(const cnk_partition_sizes *sizes, uint64_t stream);

typedef void cnk_sizes_done(void *arg, cnk_partition_sizes *sizes);

/* Calls `done` later, which takes the map of `sizes`; that is NULL without memory, and at a stop. Nodes that are down add
 * nothing. `news` may be NULL, or goes to the other nodes. Fails with ENOMEM or ESHUTDOWN. */
int cnk_shard_sizes_survey(cnk_broker *broker, const cnk_writer *news, cnk_sizes_done *done, void *arg);
/* Surveys like cnk_shard_sizes_survey, but leaves out the bytes that the object store has too. */
int cnk_shard_sizes_survey_unstored(cnk_broker *broker, cnk_sizes_done *done, void *arg);

/* Answers another node's survey. If that has news, they replace `*news` and `*ret_has_news` is set. */
int cnk_shard_sizes_asked(cnk_nodes *nodes, const cnk_asked *asked, cnk_reader question, cnk_partition_sizes *news,
                          bool *ret_has_news);

typedef struct cnk_replica_bytes {
    uint64_t in_wal, in_packs;
    uint64_t unstored; /* the part of in_packs that the object store lacks */
} cnk_replica_bytes;

/* Returns the bytes that the replica has on this disk. For the partition's shard. */
cnk_replica_bytes cnk_shard_sizes_of(const cnk_partition *p);

#endif
