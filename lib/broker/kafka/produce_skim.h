/* Reads a Produce request that exceeds the memory budget, and keeps all but its records. The rest is a small request with the same
 * partitions, so the client can get a final error for each. Its acks are invalid, so it stores nothing. The shard's thread. */
#ifndef CNK_KAFKA_PRODUCE_SKIM_H
#define CNK_KAFKA_PRODUCE_SKIM_H

#include "platform/base/bytes.h"

#define CNK_KAFKA_SKIM_BYTES 65536u /* thousands of partitions */

typedef struct cnk_kafka_skim {
    uint32_t left;               /* of the frame; the caller sets it, and zeroes all else */
    uint32_t skip;               /* of the records at hand */
    uint32_t topics, partitions; /* that have not begun */
    int version, item;
    size_t item_at, len;
    uint8_t kept[CNK_KAFKA_SKIM_BYTES];
} cnk_kafka_skim;

/* Takes the frame's next bytes, at most `left`. Returns false if the request can get no response: it is no Produce, is malformed,
 * has acks=0 or tagged fields, or names too many partitions. */
bool cnk_kafka_skim_take(cnk_kafka_skim *skim, const uint8_t *data, size_t len);

#endif
