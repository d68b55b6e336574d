/* The hashes by which clients other than Java's choose a key's partition; see key_hash.h. Any thread. */
#ifndef CNK_RECORD_CLIENT_HASHES_H
#define CNK_RECORD_CLIENT_HASHES_H

#include <stdint.h>
#include <zlib.h>

#include "storage/record/key_hash.h"

enum { /* nodes exchange these bits */
       CNK_PARTITIONER_JAVA = 1,
       CNK_PARTITIONER_LIBRDKAFKA = 4,
       CNK_PARTITIONER_SARAMA = 8,
       CNK_PARTITIONERS_CLIENTS = 13
};

/* Returns the hash of librdkafka's default partitioner. */
static inline uint32_t cnk_record_librdkafka_hash(const uint8_t *key, size_t len) {
    return (uint32_t)crc32(0, key, (uInt)len);
}

/* Returns Sarama's hash: the magnitude of FNV-1a as a signed number. */
static inline uint32_t cnk_record_sarama_hash(const uint8_t *key, size_t len) {
    uint32_t hash = 2166136261u;
    for (size_t i = 0; i < len; i++) hash = (hash ^ key[i]) * 16777619u;
    return hash > INT32_MAX ? -hash : hash;
}

/* Returns `ruled_out` with the partitioners that would not put the key into this one of so many partitions. */
static inline unsigned cnk_record_partitioners_rule_out(unsigned ruled_out, const uint8_t *key, size_t len,
                                                        uint32_t partition, uint32_t count) {
    if (!(ruled_out & CNK_PARTITIONER_JAVA) && cnk_record_key_hash(key, len) % count != partition)
        ruled_out |= CNK_PARTITIONER_JAVA;
    if (!(ruled_out & CNK_PARTITIONER_LIBRDKAFKA) && cnk_record_librdkafka_hash(key, len) % count != partition)
        ruled_out |= CNK_PARTITIONER_LIBRDKAFKA;
    if (!(ruled_out & CNK_PARTITIONER_SARAMA) && cnk_record_sarama_hash(key, len) % count != partition)
        ruled_out |= CNK_PARTITIONER_SARAMA;
    return ruled_out;
}

#endif
