/* The owners of topics, on the metadata's leader. The caller's node has checked its rights by the topics that it knew, and a name may
 * belong to another topic by now. Shard 0's thread. */
#ifndef CNK_ADMIN_OWNERS_H
#define CNK_ADMIN_OWNERS_H

#include "broker/admin/admin.h"

/* Returns whether the operation's caller is a restricted user (shard/rights.h). */
bool cnk_admin_is_restricted(const cnk_admin *admin);
/* Refuses the item if the caller is restricted, and the topic is not its own. Returns 0 or ETOPICAUTH. */
int cnk_admin_check_owner(cnk_admin_item *item, const cnk_meta_topic *topic);

#endif
