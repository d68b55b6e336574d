/* Notices a member's data directory on the machine of another member. The thread that starts the node. */
#ifndef CNK_TRANSPORT_OWN_MACHINE_H
#define CNK_TRANSPORT_OWN_MACHINE_H

#include "node/transport/transport.h"

/* Returns EINVAL if cluster.peers puts the directory's node elsewhere, and another node here. Blocks to resolve names. */
int cnk_transport_own_machine_check(const cnk_transport *transport, chronik_error *err);

#endif
