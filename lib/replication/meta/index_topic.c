/* See index_topic.h. */
#include "replication/meta/index_topic.h"

#include <stdlib.h>

int32_t cnk_meta_mapped_shards(const char *mappings, const char **ret_rest) {
    const size_t len = strlen(CNK_META_SHARDS_MEMBER);
    char *end;
    *ret_rest = mappings && mappings[0] ? mappings + 1 : "}";
    if (!mappings || strncmp(mappings, CNK_META_SHARDS_MEMBER, len) != 0) return 0;
    const long shards = strtol(mappings + len, &end, 10);
    *ret_rest = end + (*end == ',');
    return shards > 0 && shards <= INT32_MAX ? (int32_t)shards : 0;
}

int32_t cnk_meta_key_partitions(const cnk_meta_topic *topic) {
    const char *rest;
    const int32_t shards = cnk_meta_mapped_shards(cnk_meta_topic_config(topic, CNK_TOPIC_MAPPINGS), &rest);
    return shards > 0 && shards < topic->partition_count ? shards : topic->partition_count;
}
