/* Chooses the nodes for new partitions. */
#ifndef CNK_ADMIN_PLACEMENT_H
#define CNK_ADMIN_PLACEMENT_H

#include "shard/shard.h"

/* Where new partitions go */
typedef struct cnk_placer {
    size_t count, up;
    struct {
        int32_t id;
        bool up;
        bool last; /* debug.follower: it never leads, and gets a replica only if all others have one */
        uint8_t rack;
        uint32_t replicas, leaders; /* of partitions that it has, and leads by preference */
    } node[CNK_META_NODES_MAX];
} cnk_placer;

/* The same number for the same rack; 0: it has none. */
uint8_t cnk_admin_place_rack(const cnk_meta_image *image, int32_t node);
cnk_placer cnk_admin_placer_of(const cnk_broker *broker, const cnk_meta_image *image);
void cnk_admin_place(cnk_placer *placer, int replicas,
                     int32_t *ret_nodes); /* at most placer->count; the first is to lead */

#endif
