/* Chooses the next step towards a smaller cluster. For shard 0's thread. */
#ifndef CNK_CONTROLLER_SHRINK_H
#define CNK_CONTROLLER_SHRINK_H

#include "broker/controller/op_nodes.h"
#include "broker/shard/peers.h"

/* On the metadata's confirmed leader. Fills `ret_goes` with the nodes that are to go; the last of them is next, and change_rules.c decides
 * whether it may. If that set is empty, it writes a sentence, and returns:
 *  0       the cluster has `size` nodes at most
 *  EBUSY   there is something to wait for */
int cnk_controller_shrink_step(const cnk_nodes *nodes, int32_t size, cnk_node_set *ret_goes,
                               char ret_text[CNK_NODE_REASON_BYTES]);

#endif
