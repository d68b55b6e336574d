/* The hashes by which clients other than Java's choose a key's partition; see key_hash.h. Any thread. */
#ifndef CNK_RECORD_CLIENT_HASHES_H
#define CNK_RECORD_CLIENT_HASHES_H

#include <stdint.h>
#include <zlib.h>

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

#endif
