/* Ends a login of the console on all nodes. broker/core/broker.h has the rules of all operations. */
#ifndef CNK_ADMIN_OP_LOGOUT_H
#define CNK_ADMIN_OP_LOGOUT_H

#include "broker/shard/context.h"
#include "replication/meta/logouts.h"

/* A logout is kept this long after its expiry, because another node's clock may be behind. */
#define CNK_LOGOUT_KEEP_MS INT64_C(3600000)
#define CNK_LOGOUTS_MAX 20000
#define CNK_LOGOUTS_OF_OWNER_MAX 500

typedef struct cnk_log_out cnk_log_out;
struct cnk_log_out {
    cnk_meta_logout logout;
    int32_t timeout_ms;
    int error; /* answered. EPOLICY: a limit is reached */
    void (*done)(cnk_log_out *op);
    void *arg;
    struct cnk_admin *admin; /* the broker's */
};

/* Commits the logout, and is done when all shards of this node know it. Returns CNK_PENDING or an error. */
int cnk_broker_log_out(cnk_shard *shard, cnk_log_out *op);

#endif
