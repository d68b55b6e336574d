/* The housekeeping that a short run does before it stops. For shard 0's thread. */
#ifndef CNK_HOUSEKEEPING_OP_OVERDUE_H
#define CNK_HOUSEKEEPING_OP_OVERDUE_H

#include "broker/shard/context.h"

/* Begins the overdue work, or checks on it. Call it again soon while it returns true. Without `has_time` it gives up. */
bool cnk_housekeeping_overdue_run(cnk_broker *broker, bool has_time);

#endif
