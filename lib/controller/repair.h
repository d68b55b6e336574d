/* Replaces damaged replicas. For shard 0's thread. */
#ifndef CNK_CONTROLLER_REPAIR_H
#define CNK_CONTROLLER_REPAIR_H

#include "shard/shard.h"

void cnk_controller_repair_open(cnk_broker *broker);

#endif
