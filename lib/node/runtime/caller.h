/* The user on whose behalf an HTTP request or a search runs. The thread of its shard. */
#ifndef CNK_RUNTIME_CALLER_H
#define CNK_RUNTIME_CALLER_H

#include "platform/auth/auth.h"
#include "node/runtime/runtime.h"

enum {
    CNK_RUNTIME_PRINCIPAL_BYTES = sizeof "User:" + CNK_USER_BYTES_MAX,
    CNK_RUNTIME_WHY_BYTES = CNK_RUNTIME_PRINCIPAL_BYTES + 480
};

/* It points into itself, so it must not move. */
typedef struct cnk_runtime_caller {
    cnk_context context;
    cnk_asker asker;
    cnk_shard *shard;
    chronik_address peer;
    char principal[CNK_RUNTIME_PRINCIPAL_BYTES];
} cnk_runtime_caller;

/* Initializes a caller on shard 0, and copies `principal` and `peer`. Both NULL: the admin key or another node asks,
 * and may do everything. Only `principal` NULL: User:ANONYMOUS asks, on a node without an authorizer. The context has
 * `anywhere` (E8). */
void cnk_runtime_caller_init(cnk_runtime_caller *caller, cnk_runtime *rt, const char *principal,
                             const chronik_address *peer);
/* Initializes a caller like cnk_runtime_caller_init, on the given shard. */
void cnk_runtime_caller_init_on(cnk_runtime_caller *caller, cnk_runtime *rt, size_t shard, const char *principal,
                                const chronik_address *peer);
/* Returns whether ACLs give the caller this right. A refusal goes to the audit log, and into `ret_why`. */
bool cnk_runtime_caller_may(const cnk_runtime_caller *caller, cnk_right right, cnk_resource resource, const char *name,
                            char ret_why[CNK_RUNTIME_WHY_BYTES]);
/* Writes which permission the caller lacks into `ret_why`, after a refusal of this right. Returns `ret_why`. */
const char *cnk_runtime_caller_denial(const cnk_runtime_caller *caller, cnk_right right, cnk_resource resource,
                                      const char *name, char ret_why[CNK_RUNTIME_WHY_BYTES]);
/* Returns whether a list may show the resource to the caller, which needs DESCRIBE. A refusal is not audited. */
bool cnk_runtime_caller_sees(const cnk_runtime_caller *caller, cnk_resource resource, cnk_text name);
/* Charges the caller's quota, and returns how many nanoseconds it is in debt. The admin key has no quota. */
uint64_t cnk_runtime_caller_charge(const cnk_runtime_caller *caller, cnk_quota_kind kind, size_t bytes);

#endif
