/* Replaces damaged replicas. For shard 0's thread. */
#ifndef CNK_BROKER_REPAIR_H
#define CNK_BROKER_REPAIR_H

#include "broker/internal.h"

void cnk_repair_open(cnk_broker *broker);

#endif
