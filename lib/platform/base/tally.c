#include "platform/base/tally.h"

#include "platform/base/mem.h"

enum { SLOTS = 4096, PROBES = 64 };

typedef struct slots {
    _Atomic uint64_t keys[SLOTS];
    _Atomic int64_t counts[SLOTS];
} slots;

/* Returns NULL if there was no memory. */
static slots *slots_of(cnk_tallies *t) {
    void *found = atomic_load(&t->slots);
    if (!found) {
        void *made = cnk_calloc(1, sizeof(slots));
        if (atomic_compare_exchange_strong(&t->slots, &found, made ? made : t)) return made;
        cnk_free(made);
    }
    return found == t ? NULL : found;
}

int64_t cnk_tallies_add(cnk_tallies *t, uint64_t key, int64_t change) {
    slots *s = slots_of(t);
    if (!s) return atomic_fetch_add(&t->shared, change) + change;
    size_t slot = (size_t)(key >> 32) % SLOTS;
    for (size_t i = 0; i < PROBES; i++) {
        const size_t probe = (slot + i) % SLOTS;
        uint64_t found = 0;
        if (!atomic_compare_exchange_strong(&s->keys[probe], &found, key) && found != key) continue;
        slot = probe;
        break;
    }
    return atomic_fetch_add(&s->counts[slot], change) + change;
}

void cnk_tallies_free(cnk_tallies *t) {
    void *found = atomic_exchange(&t->slots, NULL);
    if (found != t) cnk_free(found);
}
