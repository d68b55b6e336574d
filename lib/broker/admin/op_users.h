/* Changes the stored credentials of users that log in. broker/core/broker.h has the rules of all operations. */
#ifndef CNK_ADMIN_OP_USERS_H
#define CNK_ADMIN_OP_USERS_H

#include "platform/auth/auth.h"
#include "broker/shard/context.h"

#define CNK_USERS_MAX 10000 /* credentials in the metadata */

typedef struct cnk_alter_user {
    /* asked */
    cnk_text name;                     /* 1 to CNK_USER_BYTES_MAX bytes */
    const cnk_credential *credentials; /* with iterations 0: the one for this mechanism goes */
    size_t credential_count;           /* at most one for each mechanism */
    bool stays;                        /* sasl.users keeps the user, so its delegation tokens stay too */
    /* answered: ENOTFOUND: there is none that could go; nothing of this user has changed then */
    int error;
} cnk_alter_user;

typedef struct cnk_alter_users cnk_alter_users;
struct cnk_alter_users {
    const cnk_context *context; /* only for the audit log; NULL: the broker itself */
    int32_t timeout_ms;
    cnk_alter_user *users; /* each name once */
    size_t user_count;
    void (*done)(cnk_alter_users *op);
    void *arg;
    struct cnk_admin *admin; /* the broker's */
};

/* Stores and deletes credentials. It is done when all shards know the change. */
int cnk_broker_alter_users(cnk_shard *shard, cnk_alter_users *op);
/* Ends the wait with ECANCELED. The change may still take effect. */
void cnk_broker_alter_users_cancel(cnk_alter_users *op);

#endif
