/* Tells as whom a caller holds its part of a pool. base/holdings.h has the rule. Any thread. */
#ifndef CNK_SHARD_HOLDER_H
#define CNK_SHARD_HOLDER_H

#include "broker/shard/rights.h"
#include "platform/base/holdings.h"

/* Returns the holder for a result of cnk_tenant_of. Users have shares only with multi.tenant. `authorizer` may be NULL. */
static inline cnk_holder cnk_holder_of_tenant(const cnk_authorizer *authorizer, uint64_t tenant) {
    return authorizer && authorizer->multi_tenant ? tenant : CNK_HOLDER_ANYBODY;
}

/* Returns the holder for a user who has logged in. */
static inline cnk_holder cnk_holder_of_user(const cnk_authorizer *authorizer, cnk_text principal) {
    if (authorizer->enforced && cnk_shard_is_super_user(authorizer, principal)) return CNK_HOLDER_ADMIN;

    return authorizer->multi_tenant ? cnk_tenant_of(principal, NULL) : CNK_HOLDER_ANYBODY;
}

/* Returns the holder for a caller. The admin key, the host program and super users are administrators. */
static inline cnk_holder cnk_holder_of(const cnk_context *context) {
    if (!context || context->anywhere == CNK_ANYWHERE_HOST) return CNK_HOLDER_ADMIN;

    const cnk_asker *asker = context->asker;
    if (!asker || !asker->authorizer->enforced) return CNK_HOLDER_ANYBODY;
    return asker->super ? CNK_HOLDER_ADMIN : cnk_holder_of_tenant(asker->authorizer, context->tenant);
}

#endif
