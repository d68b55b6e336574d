/* Keeps changes of nodes from filling a disk.  A move is charged to its target until the second survey after its end.
 * For shard 0's thread. */
#ifndef CNK_CONTROLLER_ROOM_H
#define CNK_CONTROLLER_ROOM_H

#include <inttypes.h>

#include "broker/shard/sizes.h"

#define CNK_ROOM_FILL_PERCENT 90 /* no move fills a disk further */
/* The reason for people. It takes the partition, its topic, its megabytes and that percentage. */
#define CNK_NO_ROOM_FORMAT                                                                                             \
    "no other node has room for partition %d of %s (%" PRIu64 " MB), since a move fills no disk beyond %d %%. Add a "  \
    "node, or enlarge the disks"

typedef struct cnk_room {
    cnk_partition_sizes sizes;
    bool whole;            /* the sizes come from this node's own survey, and not from the leader's news */
    bool surveying;        /* a survey is under way */
    uint32_t survey_round; /* the round in which the last survey ended */
    size_t count;
    struct cnk_room_charge {
        int32_t node;
        uint64_t bytes;        /* of moves to the node that its free space may not show yet */
        uint64_t recent_bytes; /* of those that were under way since the last survey */
    } charges[CNK_META_NODES_MAX];
} cnk_room;

/* Returns the bytes that moves may add to a disk, if they add `needed_bytes` at most. */
uint64_t cnk_controller_room_on(uint64_t disk_bytes, uint64_t free_bytes, uint64_t needed_bytes);
/* Returns the bytes that moves may add to the node's disk, by its last beat. A disk of unknown size takes everything. */
uint64_t cnk_controller_room_of(const cnk_nodes *nodes, const cnk_partition_sizes *sizes, int32_t node);
/* Returns that room, less the moves to the node that are under way. */
uint64_t cnk_controller_room_left(const cnk_nodes *nodes, const cnk_meta_image *image, const cnk_partition_sizes *sizes,
                                  int32_t node);
/* Returns false if this node knows nothing of free space, as in some simulations. */
bool cnk_controller_room_is_measured(const cnk_nodes *nodes);

/* The rest is for the balancer, on the metadata's leader. */

/* Returns whether a survey of the partitions' sizes should begin. */
bool cnk_controller_room_survey_due(const cnk_nodes *nodes);
/* Returns whether the sizes are new enough to choose moves. */
bool cnk_controller_room_known(const cnk_nodes *nodes);
/* Takes the map of `sizes`, which a survey has brought. */
void cnk_controller_room_update(const cnk_nodes *nodes, const cnk_partition_sizes *sizes);
/* Returns whether the node's disk has room for the stream, beside the moves that are charged to it. */
bool cnk_controller_room_fits(const cnk_nodes *nodes, int32_t node, uint64_t stream);
/* Counts the stream's size against the node's room. Call it when a move that fits begins. */
void cnk_controller_room_charge(const cnk_nodes *nodes, int32_t node, uint64_t stream);

/* Answers another node's survey. Its news replace this node's sizes. */
int cnk_controller_room_sizes_asked(cnk_nodes *nodes, const cnk_asked *asked, cnk_reader question);

#endif
