/* The check of room for moves that an operator names. For shard 0's thread, on the metadata's leader. */
#ifndef CNK_CONTROLLER_MANUAL_MOVES_H
#define CNK_CONTROLLER_MANUAL_MOVES_H

#include "broker/admin/admin.h"

/* Refuses each item of a reassignment that would fill a disk, and then calls cnk_admin_reassign_propose, now or later. */
void cnk_controller_manual_moves_check(cnk_admin *admin);

#endif
