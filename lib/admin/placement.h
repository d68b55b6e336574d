/* Chooses the nodes for new partitions. */
#ifndef CNK_ADMIN_PLACEMENT_H
#define CNK_ADMIN_PLACEMENT_H

#include "shard/shard.h"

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

cnk_place_disk cnk_admin_place_disk(const cnk_broker *broker, int32_t node); /* by its last beat */
/* Of the nodes that are up and may be given partitions. 1: no disk is known. */
double cnk_admin_place_least_fill(const cnk_broker *broker, const cnk_meta_image *image);
/* CNK_PLACE_FILL_MAX, or more where no node is clearly emptier than that. */
double cnk_admin_place_fill_limit(const cnk_broker *broker, const cnk_meta_image *image);

/* The same number for the same rack; 0: it has none. */
uint8_t cnk_admin_place_rack(const cnk_meta_image *image, int32_t node);
cnk_placer cnk_admin_placer_of(const cnk_broker *broker, const cnk_meta_image *image);
cnk_placer_node *cnk_admin_placer_find(cnk_placer *placer, int32_t node); /* NULL: it takes no partitions */
void cnk_admin_place(cnk_placer *placer, int replicas,
                     int32_t *ret_nodes); /* at most placer->count; the first is to lead */

#endif
