/* cluster.admit=auto. For shard 0's thread. */
#ifndef CNK_CONTROLLER_ADMISSION_H
#define CNK_CONTROLLER_ADMISSION_H

#include "broker/shard/peers.h"

void cnk_controller_admission_round(cnk_nodes *nodes);

#endif
