/* How much of a budget of memory each tenant holds (rights.h). A tenant that holds half of it gets no more, so the rest stays for others. Tenant 0
 * is not counted. One shard's; zeroed: empty. It has memory only while somebody holds something. */
#ifndef CNK_SHARD_SHARES_H
#define CNK_SHARD_SHARES_H

#include <stdbool.h>
#include <stdint.h>

#include "platform/base/map.h"
#include "platform/base/mem.h"

typedef struct cnk_shares {
    cnk_map held; /* tenant → uint64_t */
} cnk_shares;

/* Whether the tenant holds half of the limit, with `uncounted` more bytes. */
static inline bool cnk_share_is_full(const cnk_shares *s, uint64_t tenant, uint64_t uncounted, uint64_t limit) {
    if (tenant == 0) return false;
    const uint64_t *held = cnk_map_get(&s->held, tenant);
    return (held ? *held : 0) + uncounted > limit / 2;
}

/* Returns the bytes that were counted, for cnk_share_sub: none where there is no memory to count them. */
static inline uint64_t cnk_share_add(cnk_shares *s, uint64_t tenant, uint64_t bytes) {
    if (tenant == 0 || bytes == 0) return 0;
    uint64_t *held = cnk_map_get(&s->held, tenant);
    if (!held) {
        held = cnk_calloc(1, sizeof *held);
        if (!held || cnk_map_put(&s->held, tenant, held) != 0) {
            cnk_free(held);
            return 0;
        }
    }
    *held += bytes;
    return bytes;
}

static inline void cnk_share_sub(cnk_shares *s, uint64_t tenant, uint64_t counted) {
    if (counted == 0) return;
    uint64_t *held = cnk_map_get(&s->held, tenant);
    if ((*held -= counted) == 0) cnk_free(cnk_map_remove(&s->held, tenant));
    if (s->held.count == 0) cnk_map_free(&s->held);
}

#endif
