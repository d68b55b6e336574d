/* Lets one of two voters go on when the other is gone for good. For the shard's thread. */
#ifndef CNK_CONTROLLER_FORCED_RECONFIG_H
#define CNK_CONTROLLER_FORCED_RECONFIG_H

#include "broker/shard/peers.h"

void cnk_controller_forced_reconfig_look(cnk_nodes *nodes);

#endif
