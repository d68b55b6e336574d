/* Checks the caller's rights to the resources that options name: a topic's value.schema, and a group's dead-letter
 * topic. On the caller's shard, which alone knows the caller. */
#ifndef CNK_ADMIN_NAMED_RESOURCES_H
#define CNK_ADMIN_NAMED_RESOURCES_H

#include "broker/admin/admin.h"

/* Refuses all items if one lacks a right, and sets the operation's `letter_owner`. Returns 0 or ENOMEM. */
int cnk_admin_check_named_resources(cnk_admin *admin, const cnk_context *context);

#endif
