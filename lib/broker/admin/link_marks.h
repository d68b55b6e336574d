/* How changes of the metadata meet the marks of links (L2). Shard 0 of the metadata's leader. */
#ifndef CNK_ADMIN_LINK_MARKS_H
#define CNK_ADMIN_LINK_MARKS_H

#include "broker/admin/admin.h"
#include "platform/conf/link_settings.h"
#include "replication/meta/link_topic.h"

/* Checks the marks among a topic's new options. item->topic is NULL for a new topic. Returns 0, or refuses the item. */
int cnk_admin_link_marks_check(cnk_admin_item *item, const cnk_meta_config *configs, size_t count);
/* Adds the records that those marks need: the feature, and a promotion's leap of the producer ids. *next_producer is 0
 * before a command's first item. */
void cnk_admin_link_marks_add(const cnk_admin *admin, const cnk_meta_config *configs, size_t count,
                              int64_t *next_producer, cnk_meta_command *command);
/* Returns the name of the link that forwards the new topic, or NULL. */
const char *cnk_admin_link_forwarder(const cnk_admin *admin, const cnk_admin_item *item);
/* Returns whether a link's stored patterns match this topic, so that the name is kept for its copy. */
bool cnk_admin_link_awaits(const cnk_admin *admin, const char *topic, char ret_link[CNK_LINK_NAME_MAX + 1]);

#endif
