/* See partitioners.h. */
#include "search/query/partitioners.h"

#include "replication/meta/index_topic.h"
#include "storage/record/client_hashes.h"
#include "storage/record/key_hash.h"

void cnk_query_partitioners_begin(search_target *t, const cnk_meta_topic *topic) {
    t->topic_partitions = topic->partition_count;
    t->key_partitions = cnk_meta_key_partitions(topic);
    if (topic->growth.from == 0) return;

    t->ruled_out |= t->key_partitions <= topic->growth.from ? PARTITIONERS_ALL & ~PARTITIONER_INDEX : PARTITIONERS_ALL;
}

void cnk_query_partitioners_try(search_target *t, const uint8_t *key, size_t len) {
    const uint32_t here = (uint32_t)t->partition, count = (uint32_t)t->topic_partitions;
    if (count < 2 || t->ruled_out == PARTITIONERS_ALL) return;

    const uint32_t murmur = cnk_record_key_hash(key, len);
    if (murmur % count != here) t->ruled_out |= PARTITIONER_JAVA;
    if (murmur % (uint32_t)t->key_partitions != here) t->ruled_out |= PARTITIONER_INDEX;
    if (!(t->ruled_out & PARTITIONER_LIBRDKAFKA) && cnk_record_librdkafka_hash(key, len) % count != here)
        t->ruled_out |= PARTITIONER_LIBRDKAFKA;
    if (!(t->ruled_out & PARTITIONER_SARAMA) && cnk_record_sarama_hash(key, len) % count != here)
        t->ruled_out |= PARTITIONER_SARAMA;
}
