/* Creates, renews and deletes delegation tokens. broker/core/broker.h has the rules of all operations. */
#ifndef CNK_ADMIN_OP_TOKENS_H
#define CNK_ADMIN_OP_TOKENS_H

#include "broker/shard/context.h"
#include "replication/meta/tokens.h"

#define CNK_TOKENS_MAX 100000
#define CNK_TOKENS_OF_OWNER_MAX 1000         /* that have not expired */
#define CNK_TOKENS_USER_BYTES_MAX (4u << 20) /* the names in all tokens */
#define CNK_TOKEN_USER_BYTES_MAX 1024        /* those in one, and a byte for each */

/* Nodes tell each other these numbers. */
typedef enum cnk_token_change {
    CNK_TOKEN_CREATE,     /* stores `token`. EPOLICY: a limit is reached. EACCES: its user is deleted */
    CNK_TOKEN_SET_EXPIRY, /* of the token with that fingerprint; never beyond its max_ms. EFENCED: it has expired */
    CNK_TOKEN_DELETE,     /* the token with that fingerprint */
    CNK_TOKEN_SWEEP       /* deletes some tokens that had expired by token.expiry_ms */
} cnk_token_change;

typedef struct cnk_alter_token cnk_alter_token;
struct cnk_alter_token {
    cnk_token_change change;
    cnk_meta_token token;
    cnk_text caller; /* a user's name */
    int32_t timeout_ms;
    int error; /* answered. ENOTFOUND: there is no such token. EACCES: the caller is neither its owner nor a renewer */
    void (*done)(cnk_alter_token *op);
    void *arg;
    struct cnk_admin *admin; /* the broker's */
};

/* Makes the change, and is done when all shards of this node know the change. */
int cnk_broker_alter_token(cnk_shard *shard, cnk_alter_token *op);
/* Ends the wait with ECANCELED. The change may still take effect. */
void cnk_broker_alter_token_cancel(cnk_alter_token *op);

/* Returns whether the shard's image has every change that was answered before the first of these calls. *since is 0
 * then; after false, call again. */
bool cnk_broker_tokens_current(cnk_shard *shard, uint64_t *since);

#endif
