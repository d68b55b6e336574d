/* Passes the options that protect a queue's jobs from a deleted topic to the next topic of its name. Running programs go on
 * writing to that name. A scheduling topic's target is remembered in the same way. For shard 0 of the metadata's leader. */
#ifndef CNK_ADMIN_QUEUE_TOPICS_H
#define CNK_ADMIN_QUEUE_TOPICS_H

#include "broker/admin/admin.h"

/* Adds a record with these options to the command that deletes the topic. */
void cnk_admin_queue_topic_remember(const cnk_admin *admin, const cnk_meta_topic *topic, cnk_meta_command *command);
/* Adds the remembered options to those of a new topic, which override them. Returns 0, or refuses the item. */
int cnk_admin_queue_topic_inherit(cnk_admin *admin, cnk_admin_item *item);
/* Returns the target that the last topic of this name has had, or NULL. It is borrowed from the head. */
const char *cnk_admin_queue_topic_former_target(const cnk_admin *admin, const char *name);
/* Adds a record that removes the remembered options, if the name has some. */
void cnk_admin_queue_topic_forget(const cnk_admin *admin, const char *name, cnk_meta_command *command);

#endif
