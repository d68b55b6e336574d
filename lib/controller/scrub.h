/* Reads all replicas periodically, to find damage. For shard 0's thread. */
#ifndef CNK_CONTROLLER_SCRUB_H
#define CNK_CONTROLLER_SCRUB_H

#include "shard/shard.h"

void cnk_controller_scrub_open(cnk_broker *broker);

#endif
