/* Counts by key, which any thread may change without a lock. A zeroed table is empty.
 *
 * A key keeps its slot for ever. If no slot near its own is free, it shares that one's count with another key.
 * The slots are allocated at the first use. If that fails, all keys share one count. */
#ifndef CNK_BASE_TALLY_H
#define CNK_BASE_TALLY_H

#include <stdatomic.h>
#include <stdint.h>

typedef struct cnk_tallies {
    void *_Atomic slots; /* NULL: unused so far; the table itself: there was no memory */
    _Atomic int64_t shared;
} cnk_tallies;

/* Adds `change`, which may be 0, and returns the new count. The key is a hash, and not 0. */
int64_t cnk_tallies_add(cnk_tallies *t, uint64_t key, int64_t change);
/* Frees the slots. No other thread may use the table meanwhile. */
void cnk_tallies_free(cnk_tallies *t);

#endif
