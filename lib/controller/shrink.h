/* Chooses the next step towards a smaller cluster. For shard 0's thread. */
#ifndef CNK_CONTROLLER_SHRINK_H
#define CNK_CONTROLLER_SHRINK_H

#include "controller/op_nodes.h"
#include "shard/peers.h"

/* On the metadata's confirmed leader. Always writes a sentence.
 *  0       the cluster has `size` nodes at most
 *  EBUSY   not yet. *ret_remove is the node to remove, or -1 if there is something to wait for
 *  EINVAL  the cluster cannot be so small */
int cnk_controller_shrink_step(const cnk_nodes *nodes, int32_t size, int32_t *ret_remove,
                               char ret_text[CNK_NODE_REASON_BYTES]);

#endif
