/* Sets and removes clients' quotas. broker/core/broker.h has the rules of all operations. */
#ifndef CNK_ADMIN_OP_QUOTAS_H
#define CNK_ADMIN_OP_QUOTAS_H

#include "broker/shard/context.h"

#define CNK_QUOTAS_MAX 10000 /* users, clients, and their pairs that have any */

typedef struct cnk_alter_quota {
    cnk_meta_quota quota;
    bool changes[CNK_QUOTA_KINDS]; /* of its values; 0: it has none of that kind any more */
} cnk_alter_quota;

typedef struct cnk_alter_quotas cnk_alter_quotas;
struct cnk_alter_quotas {
    const cnk_context *context; /* only for the audit log; NULL: the broker itself */
    int32_t timeout_ms;
    /* asked */
    const cnk_alter_quota *quotas;
    size_t count;
    /* answered, for all of them together: EINVALIDREQUEST: there would be more than CNK_QUOTAS_MAX */
    int error;
    void (*done)(cnk_alter_quotas *op);
    void *arg;
    struct cnk_admin *admin; /* the broker's */
};

/* Sets and removes quotas. It is done when all shards enforce the change. */
int cnk_broker_alter_quotas(cnk_shard *shard, cnk_alter_quotas *op);
/* Ends the wait with ECANCELED. The change may still take effect. */
void cnk_broker_alter_quotas_cancel(cnk_alter_quotas *op);
/* Returns a constant sentence if a new quota seems to match no user, or NULL. The operation logs it. */
const char *cnk_broker_quotas_warning(const cnk_alter_quotas *op);

#endif
