/* See partitioners.h. */
#include "search/query/partitioners.h"

#include "replication/meta/index_topic.h"

void cnk_query_partitioners_begin(search_target *t, const cnk_meta_topic *topic) {
    t->topic_partitions = topic->partition_count;
    t->key_partitions = cnk_meta_key_partitions(topic);
    if (topic->growth.from == 0) return;

    t->ruled_out |= t->key_partitions <= topic->growth.from ? PARTITIONERS_ALL & ~PARTITIONER_INDEX : PARTITIONERS_ALL;
}

void cnk_query_partitioners_try(search_target *t, const uint8_t *key, size_t len) {
    const uint32_t here = (uint32_t)t->partition, count = (uint32_t)t->topic_partitions;
    if (count < 2 || t->ruled_out == PARTITIONERS_ALL) return;

    t->ruled_out = (uint8_t)cnk_record_partitioners_rule_out(t->ruled_out, key, len, here, count);
    if (!(t->ruled_out & PARTITIONER_INDEX) && cnk_record_key_hash(key, len) % (uint32_t)t->key_partitions != here)
        t->ruled_out |= PARTITIONER_INDEX;
}
