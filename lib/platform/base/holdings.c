#include "platform/base/holdings.h"

#include "platform/base/assert.h"

bool cnk_holder_exceeds(cnk_holder holder, uint64_t own, uint64_t used, uint64_t more, uint64_t limit) {
    if (!cnk_holder_is_tenant(holder) || own == 0) return false;

    return used + more > limit || own + more > limit - (used + more);
}

bool cnk_holder_has_reserve(cnk_holder holder, uint64_t own, uint64_t more, uint64_t limit) {
    return holder == CNK_HOLDER_ADMIN && own + more <= cnk_holder_reserve(limit);
}

bool cnk_holder_may_take(cnk_holder holder, uint64_t own, uint64_t used, uint64_t more, uint64_t limit) {
    if (cnk_holder_has_reserve(holder, own, more, limit)) return true;

    return used + more <= limit && !cnk_holder_exceeds(holder, own, used, more, limit);
}

void cnk_holdings_add(cnk_holdings *h, cnk_holder holder, int64_t change) {
    atomic_fetch_add(&h->all, (uint64_t)change);
    if (holder == CNK_HOLDER_ADMIN) atomic_fetch_add(&h->admins, (uint64_t)change);
    if (!cnk_holder_is_tenant(holder)) return;

    const int64_t own = cnk_tallies_add(&h->tenants, holder, change);
    CNK_ASSERT(own >= 0);
}

uint64_t cnk_holdings_of(cnk_holdings *h, cnk_holder holder) {
    if (cnk_holder_is_tenant(holder)) return (uint64_t)cnk_tallies_add(&h->tenants, holder, 0);

    return holder == CNK_HOLDER_ADMIN ? atomic_load(&h->admins) : 0;
}

bool cnk_holdings_exceed(cnk_holdings *h, cnk_holder holder, uint64_t more, uint64_t limit) {
    return cnk_holder_exceeds(holder, cnk_holdings_of(h, holder), h->all, more, limit);
}

void cnk_holdings_free(cnk_holdings *h) { cnk_tallies_free(&h->tenants); }
