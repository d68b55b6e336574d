/* The one check that every change of nodes passes. For shard 0's thread. */
#ifndef CNK_CONTROLLER_CHANGE_RULES_H
#define CNK_CONTROLLER_CHANGE_RULES_H

#include "broker/controller/op_nodes.h"
#include "broker/shard/sizes.h"

typedef struct cnk_change {
    cnk_node_change what;
    int32_t node;                     /* for a shrink: the node that goes next. For a cancellation, -1 means all */
    unsigned words;                   /* CNK_CHANGE_… */
    const cnk_node_set *goes;         /* for a shrink: all nodes that it removes. Else NULL */
    const cnk_partition_sizes *sizes; /* NULL: room is not checked */
} cnk_change;

/* Returns 0 if no rule speaks against the change. Otherwise it writes the reason and the remedy, and returns EINVAL, or EBUSY
 * if a shrink has to wait. */
int cnk_controller_change_check(const cnk_nodes *nodes, const cnk_meta_image *image, const cnk_change *change,
                                char ret_reason[CNK_NODE_REASON_BYTES]);

#endif
