/* Replaces this node's replica of the metadata by a snapshot of the leader's. For shard 0's thread. */
#ifndef CNK_CONTROLLER_METADATA_REPAIR_H
#define CNK_CONTROLLER_METADATA_REPAIR_H

#include "shard/peers.h"

void cnk_controller_meta_repair_open(cnk_broker *broker);
void cnk_controller_meta_repair_begin(cnk_broker *broker,
                                      cnk_wal_stream *damaged); /* the metadata's, which was not recovered */

/* The leader lacks what comes behind the entry that this node `has` */
void cnk_controller_meta_repair_asked(cnk_nodes *nodes, int32_t from, uint64_t has);

#endif
