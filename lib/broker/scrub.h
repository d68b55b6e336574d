/* Reads all replicas periodically, to find damage. For shard 0's thread. */
#ifndef CNK_BROKER_SCRUB_H
#define CNK_BROKER_SCRUB_H

#include "broker/internal.h"

void cnk_scrub_open(cnk_broker *broker);

#endif
