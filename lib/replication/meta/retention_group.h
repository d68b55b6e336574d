/* The topic option retention.group, which keeps a share group's unfinished records. Any thread. */
#ifndef CNK_META_RETENTION_GROUP_H
#define CNK_META_RETENTION_GROUP_H

#include "replication/meta/meta.h"

#define CNK_RETENTION_GROUP "retention.group"
#define CNK_RETENTION_GROUP_LEVEL 2 /* of the feature `share-groups` */

/* Returns the group that the topic's retention waits for, or NULL. */
const char *cnk_meta_retention_group(const cnk_meta_topic *topic);
/* Returns whether the topic's retention waits for this group. */
bool cnk_meta_retention_group_is(const cnk_meta_topic *topic, const char *group);
/* Returns whether that group, or the share group of the topic's own name, has share.order=key. */
bool cnk_meta_topic_is_ordered_queue(const cnk_meta_image *image, const cnk_meta_topic *topic);

#endif
