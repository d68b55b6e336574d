/* Counts by key, which any thread may change without a lock. A zeroed table is empty.
 *
 * A key keeps its slot for ever. If no slot near its own is free, it shares that one's count with another key. */
#ifndef CNK_BASE_TALLY_H
#define CNK_BASE_TALLY_H

#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>

enum { CNK_TALLY_SLOTS = 4096, CNK_TALLY_PROBES = 64 };

typedef struct cnk_tallies {
    _Atomic uint64_t keys[CNK_TALLY_SLOTS];
    _Atomic int32_t counts[CNK_TALLY_SLOTS];
} cnk_tallies;

/* Adds `change`, which may be 0, and returns the new count. The key is a hash, and not 0. */
static inline int32_t cnk_tally_add(cnk_tallies *t, uint64_t key, int32_t change) {
    size_t slot = (size_t)(key >> 32) % CNK_TALLY_SLOTS;
    for (size_t i = 0; i < CNK_TALLY_PROBES; i++) {
        const size_t probe = (slot + i) % CNK_TALLY_SLOTS;
        uint64_t found = 0;
        if (!atomic_compare_exchange_strong(&t->keys[probe], &found, key) && found != key) continue;
        slot = probe;
        break;
    }
    return atomic_fetch_add(&t->counts[slot], change) + change;
}

#endif
