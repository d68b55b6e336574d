/* Refuses the changes of options that would compact a group's dead-letter topic, and records that topic's owner.
 * For shard 0 of the metadata's leader. */
#ifndef CNK_ADMIN_LETTER_TOPICS_H
#define CNK_ADMIN_LETTER_TOPICS_H

#include "broker/admin/admin.h"

/* `configs` are the item's own options after the change. Both return 0, or refuse the item. */
int cnk_admin_check_letter_topic(const cnk_admin *admin, cnk_admin_item *topic, const cnk_meta_config *configs,
                                 size_t count);
/* The broker's log.cleanup.policy holds for the topics without a policy of their own. */
int cnk_admin_check_letter_defaults(const cnk_admin *admin, cnk_admin_item *broker, int32_t node,
                                    const cnk_meta_config *configs, size_t count);
/* Adds, keeps or removes the group's owner (meta/letter_owner.h). `configs` has room for one more. */
int cnk_admin_put_letter_owner(cnk_admin *admin, cnk_admin_item *group, cnk_meta_config *configs, size_t *count);
/* Logs a warning if these options take the group away from a dead-letter topic that exists. */
void cnk_admin_warn_of_old_letters(const cnk_admin *admin, const cnk_admin_item *group, const cnk_meta_config *configs,
                                   size_t count);

#endif
