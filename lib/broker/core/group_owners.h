/* A restricted user (shard/rights.h) may set the options of its own groups, and of unused ones. The options are metadata, but only a
 * group's coordinator knows its owner. The thread of the operation's shard. */
#ifndef CNK_CORE_GROUP_OWNERS_H
#define CNK_CORE_GROUP_OWNERS_H

#include "broker/admin/admin.h"

/* Asks the coordinator of each group whose options would change, and then starts the operation. If a group is another user's, all items
 * are refused. It copies the caller. */
void cnk_core_check_groups(cnk_admin *admin, const cnk_context *caller);

#endif
