/* Gives the services cnk_shard_slowness_ms. */
#ifndef CNK_BROKER_SLOWNESS_H
#define CNK_BROKER_SLOWNESS_H

#include "broker/shard/slowness.h"

#endif
