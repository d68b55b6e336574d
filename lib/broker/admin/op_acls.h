/* Changes access control lists. broker/core/broker.h has the rules of all operations. */
#ifndef CNK_ADMIN_OP_ACLS_H
#define CNK_ADMIN_OP_ACLS_H

#include "broker/shard/context.h"

#define CNK_ACLS_MAX 10000 /* in one request, as Kafka's */

typedef struct cnk_alter_acls cnk_alter_acls;
struct cnk_alter_acls {
    const cnk_context *context; /* only for the audit log; NULL: the broker itself */
    int32_t timeout_ms;
    /* asked */
    const cnk_acl *acls; /* whole ones: they come, or go. One that is there already, or gone, is fine */
    const bool *gone;    /* of each; NULL: all come */
    size_t count;
    /* answered, for all of them together: EINVALIDREQUEST: there would be more than CNK_ACLS_BYTES_MAX */
    int error;
    void (*done)(cnk_alter_acls *op);
    void *arg;
    struct cnk_admin *admin; /* the broker's */
};

/* Adds and removes ACLs. It is done when all shards enforce the change. */
int cnk_broker_alter_acls(cnk_shard *shard, cnk_alter_acls *op);
/* Ends the wait with ECANCELED. The change may still take effect. */
void cnk_broker_alter_acls_cancel(cnk_alter_acls *op);
/* Returns a constant sentence if the ACL denies, and can never apply; else NULL. */
const char *cnk_acl_why_void(const cnk_acl *acl);
/* Returns a constant sentence if a new ACL seems to match no user, or NULL. The operation logs it. */
const char *cnk_broker_acls_warning(const cnk_alter_acls *op);

#endif
