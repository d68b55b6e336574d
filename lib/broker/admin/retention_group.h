/* Brings the feature of retention.group into force with the option's first use. Shard 0 of the metadata's leader. */
#ifndef CNK_ADMIN_RETENTION_GROUP_H
#define CNK_ADMIN_RETENTION_GROUP_H

#include "broker/admin/admin.h"

/* Adds the feature to the command of a first use. Call it before the item's own records. */
void cnk_admin_retention_group_add(const cnk_admin *admin, const cnk_admin_item *item, cnk_meta_command *command);

#endif
