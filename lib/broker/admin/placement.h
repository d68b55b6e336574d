/* Chooses the nodes for new partitions: different racks, and there the nodes with the fewest replicas. Nodes that are
 * down or crowded get replicas only if there are too few others. */
#ifndef CNK_ADMIN_PLACEMENT_H
#define CNK_ADMIN_PLACEMENT_H

#include "broker/shard/shard.h"

#define CNK_PLACE_FILL_MAX 0.80 /* new replicas avoid fuller disks */

typedef struct cnk_place_disk { /* zeroed: it is not known */
    uint64_t bytes;
    double fill; /* the part that is used, from 0 to 1 */
} cnk_place_disk;

typedef struct cnk_placer_node {
    int32_t id;
    bool up;
    bool last;    /* debug.follower: it never leads, and gets a replica only if all others have one */
    bool crowded; /* its disk is above cnk_admin_place_fill_limit */
    uint8_t rack;
    uint32_t replicas, leaders; /* of partitions that it has, and leads by preference */
    cnk_place_disk disk;
} cnk_placer_node;

/* Where new partitions go */
typedef struct cnk_placer {
    size_t count, roomy; /* roomy: nodes that are up, and not crowded */
    cnk_placer_node node[CNK_META_NODES_MAX];
} cnk_placer;

/* Returns the size and fill of a node's disk by its last beat, or zeros if they are unknown. */
cnk_place_disk cnk_admin_place_disk(const cnk_broker *broker, int32_t node);
/* Returns the least fill of the nodes that are up and may be given partitions. 1: no disk is known. */
double cnk_admin_place_least_fill(const cnk_broker *broker, const cnk_meta_image *image);
/* Returns the fill above which a node is crowded: CNK_PLACE_FILL_MAX, or more where no node is clearly emptier than
 * that. */
double cnk_admin_place_fill_limit(const cnk_broker *broker, const cnk_meta_image *image);

/* Returns a number that all nodes of this node's rack share, or 0 if it has no rack. */
uint8_t cnk_admin_place_rack(const cnk_meta_image *image, int32_t node);
/* Returns the nodes that may be given partitions, with their present load. It walks all partitions. */
cnk_placer cnk_admin_placer_of(const cnk_broker *broker, const cnk_meta_image *image);
/* Returns the placer's entry for a node, or NULL if that takes no partitions. */
cnk_placer_node *cnk_admin_placer_find(cnk_placer *placer, int32_t node);
/* Chooses the nodes of one partition, at most placer->count, and adds it to their load. The first is to lead. */
void cnk_admin_place(cnk_placer *placer, int replicas, int32_t *ret_nodes);

#endif
