/* The guards of scheduling topics (Y1, Y10 in schedule/README.md). Shard 0's thread. */
#ifndef CNK_ADMIN_SCHEDULE_TOPICS_H
#define CNK_ADMIN_SCHEDULE_TOPICS_H

#include "broker/admin/admin.h"

/* Returns the target that the item's settings name, as it would be stored. Without one, p is NULL. Any shard. */
cnk_text cnk_admin_schedule_target(const cnk_admin_item *item);
/* Keeps a new topic out of a scheduling topic's place (Y21), and gives a new scheduling topic the size limit of its
 * target. Call it before the settings are checked. Returns 0, or refuses the item. */
int cnk_admin_schedule_prepare(cnk_admin *admin, cnk_admin_item *item);
/* Checks a new topic whose layout and settings are valid. Returns 0, or refuses the item. */
int cnk_admin_schedule_check_new(const cnk_admin *admin, cnk_admin_item *item);
/* Adds a new scheduling topic's owner to `configs`, which has room for it, and the features to the command. */
void cnk_admin_schedule_add(const cnk_admin *admin, const cnk_admin_item *item, cnk_meta_config *configs, size_t *count,
                            cnk_meta_command *command);
/* Checks the options that a request leaves item->topic with, and puts the target and the owner back. `configs` has room
 * for two more. Returns 0, or refuses the item. */
int cnk_admin_schedule_check_change(const cnk_admin *admin, cnk_admin_item *item, cnk_meta_config *configs,
                                    size_t *count);

#endif
