/* The pool of groups and transactional ids that tenants have created on a shard. It is counted in bytes, since an id may have
 * 32 KiB. No record names the tenant, so a loaded id counts for nobody. Owner: the shard's thread. */
#ifndef CNK_COORD_IDS_H
#define CNK_COORD_IDS_H

#include "broker/coord/machine.h"

enum { CNK_COORD_IDS_BYTES_MAX = 32 << 20, CNK_COORD_ID_BYTES = 1024 /* beside its text */ };

/* Returns whether the call's tenant may not create the call's id. */
static inline bool cnk_coord_id_exceeds(cnk_coord_shard *shard, const cnk_coord_call *call) {
    return cnk_holdings_exceed(&shard->ids, call->holder, CNK_COORD_ID_BYTES + call->key.len, CNK_COORD_IDS_BYTES_MAX);
}

/* Counts an id that is created (+1) or removed (-1). */
static inline void cnk_coord_id_count(cnk_coord_shard *shard, cnk_holder holder, uint16_t id_len, int64_t change) {
    if (cnk_holder_is_tenant(holder)) cnk_holdings_add(&shard->ids, holder, change * (CNK_COORD_ID_BYTES + id_len));
}

#endif
