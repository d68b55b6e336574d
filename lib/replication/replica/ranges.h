/* Decides which shard owns a stream. Each node computes this for all others, so it is part of the protocol, and never
 * changes.
 *
 * A stream's id is multiplied by 2^64 / φ, and the range of the upper 32 bits is cut into equal parts. A topic's ids follow each
 * other, so they spread evenly. A part overlaps few parts of a node with another count. */
#ifndef CNK_REPLICA_RANGES_H
#define CNK_REPLICA_RANGES_H

#include "replication/replica/replica.h"

#define CNK_RANGE_SHARDS_MAX 64u
#define CNK_RANGE_APART_FROM 5u /* with so many shards, shard 0 has only the metadata */

typedef struct cnk_range { /* the streams of one shard. Zeroed: all streams */
    uint8_t shard, shards;
} cnk_range;

/* Returns the first shard with partitions. */
static inline unsigned cnk_range_first(size_t shards) { return shards >= CNK_RANGE_APART_FROM; }

/* Returns the shard that owns a stream on a node with so many shards. The metadata belongs to shard 0. */
static inline unsigned cnk_range_owner(uint64_t stream, size_t shards) {
    if (shards <= 1 || stream == 1) return 0; /* stream 1 is the metadata */
    const uint64_t point = stream * UINT64_C(0x9E3779B97F4A7C15) >> 32;
    return cnk_range_first(shards) + (unsigned)(point * (shards - cnk_range_first(shards)) >> 32);
}

/* Returns whether the range's shard owns the stream. */
static inline bool cnk_range_has(cnk_range range, uint64_t stream) {
    return cnk_range_owner(stream, range.shards) == range.shard;
}

/* Returns whether a partition can lie in both ranges. */
static inline bool cnk_range_overlaps(cnk_range a, cnk_range b) {
    const unsigned first_a = cnk_range_first(a.shards), first_b = cnk_range_first(b.shards);
    if (a.shard < first_a || b.shard < first_b || a.shard >= a.shards || b.shard >= b.shards) return false;
    const unsigned i = a.shard - first_a, parts_a = a.shards - first_a;
    const unsigned j = b.shard - first_b, parts_b = b.shards - first_b;
    return i * parts_b < (j + 1) * parts_a && j * parts_a < (i + 1) * parts_b;
}

/* Works like cnk_replica_shard_unreachable, for the streams of one shard of the member. */
void cnk_replica_range_unreachable(cnk_replica_shard *shard, uint64_t member, cnk_range range);
/* Works like cnk_replica_shard_silent, for the streams of one shard of the member. */
void cnk_replica_range_silent(cnk_replica_shard *shard, uint64_t member, cnk_range range, bool first);

#endif
