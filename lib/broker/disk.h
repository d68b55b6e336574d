/* Hands leadership to other nodes while this node's disk hangs or is full. For shard 0's thread. */
#ifndef CNK_BROKER_DISK_H
#define CNK_BROKER_DISK_H

#include "broker/internal.h"

void cnk_disk_watch(cnk_broker *broker);

#endif
