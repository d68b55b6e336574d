/* Asks all nodes for the sizes of their replicas. For shard 0's thread. */
#ifndef CNK_CONTROLLER_SIZES_H
#define CNK_CONTROLLER_SIZES_H

#include "shard/peers.h"

typedef struct cnk_partition_sizes { /* zeroed: no size is known */
    cnk_map kib_by_stream;
    uint64_t total_bytes; /* of all partitions, each counted once */
} cnk_partition_sizes;

/* Returns the size of the partition's largest replica on disk, or 0 if it is tiny or unknown. */
uint64_t cnk_controller_sizes_get(const cnk_partition_sizes *sizes, uint64_t stream);

/* Calls `done` later, which takes the map of `sizes`; that is NULL without memory, and at a stop. Nodes that are down or run an
 * earlier release add nothing. `news` may be NULL, or goes to the other nodes. Fails with ENOMEM or ESHUTDOWN. */
int cnk_controller_sizes_survey(cnk_nodes *nodes, const cnk_writer *news,
                                void (*done)(void *arg, cnk_partition_sizes *sizes), void *arg);

/* Answers another node's survey. Its news replace this node's sizes in cnk_room. */
int cnk_controller_sizes_asked(cnk_nodes *nodes, const cnk_asked *asked, cnk_reader question);

#endif
