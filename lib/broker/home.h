/* Returns leadership to each partition's preferred leader. For shard 0's thread. */
#ifndef CNK_BROKER_HOME_H
#define CNK_BROKER_HOME_H

#include "broker/others.h"

void cnk_home_begin(cnk_nodes *nodes);

#endif
