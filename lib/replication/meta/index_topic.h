/* Topics that were made as an index of Elasticsearch's. Their mappings begin with their first number of partitions. Any thread. */
#ifndef CNK_META_INDEX_TOPIC_H
#define CNK_META_INDEX_TOPIC_H

#include "replication/meta/meta.h"

#define CNK_META_SHARDS_MEMBER "{\"_shards\":"

/* Returns the partitions that an index was made with, or 0 if its mappings do not tell. *ret_rest gets the members that the
 * client gave, and the closing brace. */
int32_t cnk_meta_mapped_shards(const char *mappings, const char **ret_rest);
/* Returns how many partitions the keys of HTTP's writes choose from. An index keeps those that it was made with. */
int32_t cnk_meta_key_partitions(const cnk_meta_topic *topic);

#endif
