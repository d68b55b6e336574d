/* The map of one round of compaction: the newest offset of each key.
 *
 * A key is stored as a 128-bit hash, made with a secret of this round. A collision is less likely than a memory error.
 * The table has a fixed size; keys that do not fit wait for the next round.
 *
 * Owner: the job that fills or reads it. */
#include "platform/base/mem.h"
#include "platform/base/siphash.h"
#include "storage/tier/internal.h"

#define FULL_OF_TEN 9u /* so much of the table is used */

struct tier_key {
    cnk_siphash hash;
    int64_t end; /* the offset behind the newest record; 0: the place is free */
};

int cnk_tier_keys_new(tier_keys *k, const chronik_io *io, uint64_t records, uint64_t bytes_max) {
    const uint64_t least = CNK_TIER_KEYS_BYTES_MIN / sizeof *k->places;
    uint64_t places = bytes_max / sizeof *k->places;
    if (records < places / 2) places = records * 2;
    *k = (tier_keys){.capacity = places < least ? least : places};
    io->entropy(io->entropy_self, k->secret, sizeof k->secret);
    k->places = cnk_pages_alloc(k->capacity * sizeof *k->places);
    return k->places ? 0 : CHRONIK_ENOMEM;
}

void cnk_tier_keys_free(tier_keys *k) {
    if (k->places) cnk_pages_free(k->places, k->capacity * sizeof *k->places);
    *k = (tier_keys){0};
}

/* The key's place, or a free one. */
static struct tier_key *place_of(const tier_keys *k, const cnk_siphash *hash) {
    __extension__ typedef unsigned __int128 u128;
    uint64_t at = (uint64_t)((u128)hash->part[0] * k->capacity >> 64);
    for (;; at = at + 1 == k->capacity ? 0 : at + 1) {
        struct tier_key *p = &k->places[at];
        if (p->end == 0 || (p->hash.part[0] == hash->part[0] && p->hash.part[1] == hash->part[1])) return p;
    }
}

bool cnk_tier_keys_put(tier_keys *k, const void *key, size_t len, int64_t offset) {
    const cnk_siphash hash = cnk_siphash_of(k->secret, key, len);
    struct tier_key *p = place_of(k, &hash);
    if (p->end == 0) {
        if (k->count >= k->capacity / 10 * FULL_OF_TEN) return false;
        k->count++;
        p->hash = hash;
    }
    p->end = offset + 1;
    return true;
}

bool cnk_tier_keys_newer(const tier_keys *k, const void *key, size_t len, int64_t offset) {
    const cnk_siphash hash = cnk_siphash_of(k->secret, key, len);
    return place_of(k, &hash)->end > offset + 1;
}
