/* MurmurHash2 with the seed of Kafka's Java client, without its sign: so both choose the same partition. */
#include "storage/record/key_hash.h"

#include "platform/base/bytes.h"

uint32_t cnk_record_key_hash(const uint8_t *key, size_t len) {
    const uint32_t m = 0x5bd1e995;
    uint32_t h = 0x9747b28c ^ (uint32_t)len;
    size_t at = 0;
    for (; len - at >= 4; at += 4) {
        uint32_t k = cnk_load_le32(key + at) * m;
        k ^= k >> 24;
        h = (h * m) ^ (k * m);
    }
    if (at < len) {
        for (size_t i = len; i-- > at;) h ^= (uint32_t)key[i] << 8 * (i - at);
        h *= m;
    }
    h = (h ^ h >> 13) * m;
    return (h ^ h >> 15) & INT32_MAX;
}
