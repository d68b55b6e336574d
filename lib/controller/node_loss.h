/* Can the cluster do without the disk of a node that is down? For shard 0's thread. */
#ifndef CNK_CONTROLLER_NODE_LOSS_H
#define CNK_CONTROLLER_NODE_LOSS_H

#include "controller/op_nodes.h"
#include "shard/peers.h"

/* True: the disk may have acknowledged records that no running node has. The reason names a partition. */
bool cnk_controller_loss_risks_data(const cnk_nodes *nodes, const cnk_meta_node *lost,
                                    char ret_reason[CNK_NODE_REASON_BYTES]);

#endif
