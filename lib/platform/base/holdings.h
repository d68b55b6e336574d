/* Divides a pool among its holders. A pool is anything with a limit: bytes, connections, sessions, views. One rule serves all:
 *
 *     a tenant             holds at most as much as it leaves free. Its first item only has to fit
 *     the administrators   may always hold a quarter of the limit, even if others have filled the pool
 *     anybody else         takes what is free
 *
 * So one tenant gets half of a pool, the next one half of the rest, and nobody has to know how many there are. Any thread. */
#ifndef CNK_BASE_HOLDINGS_H
#define CNK_BASE_HOLDINGS_H

#include <stdbool.h>

#include "platform/base/tally.h"

/* Begins the sentence of a refusal. */
#define CNK_SHARE_USED_UP(pool) "this user's share of " pool " is used up (multi.tenant)"

typedef uint64_t cnk_holder; /* a tenant's number, which is odd, or one of these: */
enum { CNK_HOLDER_ANYBODY = 0, CNK_HOLDER_ADMIN = 2 };

/* Counts for a pool that has no list of its items. Zeroed: empty. */
typedef struct cnk_holdings {
    _Atomic uint64_t all, admins;
    cnk_tallies tenants;
} cnk_holdings;

/* Returns whether the holder is limited to a share. */
static inline bool cnk_holder_is_tenant(cnk_holder holder) { return holder & 1; }
/* Returns the administrators' reserve in a pool of this size. */
static inline uint64_t cnk_holder_reserve(uint64_t limit) { return limit / 4 + (limit % 4 != 0); }

/* In these three, the holder has `own`, all together have `used`, and the holder asks for `more`. */
/* Returns whether a tenant would exceed its share. It is false for other holders. */
bool cnk_holder_exceeds(cnk_holder holder, uint64_t own, uint64_t used, uint64_t more, uint64_t limit);
/* Returns whether an administrator stays within the reserve. It is false for other holders. */
bool cnk_holder_has_reserve(cnk_holder holder, uint64_t own, uint64_t more, uint64_t limit);
/* Applies the whole rule. */
bool cnk_holder_may_take(cnk_holder holder, uint64_t own, uint64_t used, uint64_t more, uint64_t limit);

/* Adds `change`, which may be negative, whatever the limit. */
void cnk_holdings_add(cnk_holdings *holdings, cnk_holder holder, int64_t change);
/* Returns the amount of a tenant, or of all administrators. It is 0 for anybody else. */
uint64_t cnk_holdings_of(cnk_holdings *holdings, cnk_holder holder);
/* Applies cnk_holder_exceeds to these counts. Threads that ask at the same moment may each get one item too many. */
bool cnk_holdings_exceed(cnk_holdings *holdings, cnk_holder holder, uint64_t more, uint64_t limit);
/* Frees the tenants' counts. No other thread may use them meanwhile. */
void cnk_holdings_free(cnk_holdings *holdings);

#endif
