/* Hands leadership to other nodes while this node's disk hangs or is full. For the shard's thread. */
#ifndef CNK_CONTROLLER_DISK_HEALTH_H
#define CNK_CONTROLLER_DISK_HEALTH_H

#include "broker/shard/peers.h"

/* Schedules the next look at the disk. */
void cnk_controller_disk_watch(cnk_nodes *nodes);

/* Tells the shard's replicas the newest delays of all nodes. */
void cnk_controller_delays_note(const cnk_nodes *nodes);
/* Returns whether the node's disk is slow, or those of the majority that would elect it. */
bool cnk_controller_disks_are_slow(const cnk_nodes *nodes, const cnk_replica *replica, int32_t node);

#endif
