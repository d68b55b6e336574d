/* What must hold in a shard's controller. For the shard's thread. */
#ifndef CNK_CONTROLLER_INVARIANTS_H
#define CNK_CONTROLLER_INVARIANTS_H

#include "broker/shard/peers.h"

/* Asserts the invariants. Call it through CNK_INVARIANTS, and not from within other work of the controller. */
void cnk_controller_check(const cnk_nodes *nodes);

#endif
