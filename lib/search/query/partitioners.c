/* See partitioners.h. */
#include "search/query/partitioners.h"

#include <zlib.h>

#include "storage/record/key_hash.h"

/* The magnitude of FNV-1a as a signed number. */
static uint32_t sarama_hash(const uint8_t *key, size_t len) {
    uint32_t hash = 2166136261u;
    for (size_t i = 0; i < len; i++) hash = (hash ^ key[i]) * 16777619u;
    return hash > INT32_MAX ? -hash : hash;
}

void cnk_query_partitioners_try(search_target *t, const uint8_t *key, size_t len) {
    const uint32_t here = (uint32_t)t->partition, count = (uint32_t)t->topic_partitions;
    if (count < 2 || t->ruled_out == PARTITIONERS_ALL) return;

    const uint32_t murmur = cnk_record_key_hash(key, len);
    if (murmur % count != here) t->ruled_out |= PARTITIONER_JAVA;
    if (murmur % (uint32_t)t->key_partitions != here) t->ruled_out |= PARTITIONER_INDEX;
    if (!(t->ruled_out & PARTITIONER_LIBRDKAFKA) && crc32(0, key, (uInt)len) % count != here)
        t->ruled_out |= PARTITIONER_LIBRDKAFKA;
    if (!(t->ruled_out & PARTITIONER_SARAMA) && sarama_hash(key, len) % count != here)
        t->ruled_out |= PARTITIONER_SARAMA;
}
