/* Brings the feature of retention.group into force with the option's first use. Shard 0 of the metadata's leader. */
#ifndef CNK_ADMIN_RETENTION_GROUP_H
#define CNK_ADMIN_RETENTION_GROUP_H

#include "broker/admin/admin.h"

/* Returns whether the item sets the option while the feature is not in force. The data directory must be marked then. */
bool cnk_admin_retention_group_is_first(const cnk_admin *admin, const cnk_admin_item *item);
/* Returns 0, or refuses a first use unless all nodes know the feature. */
int cnk_admin_retention_group_check(const cnk_admin *admin, cnk_admin_item *item);
/* Adds the feature to the command of a first use. Call it before the item's own records. */
void cnk_admin_retention_group_add(const cnk_admin *admin, const cnk_admin_item *item, cnk_meta_command *command);

#endif
