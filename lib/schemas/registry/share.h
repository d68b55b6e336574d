/* A tenant's share of the registry's space. The registry's shard. */
#ifndef CNK_REGISTRY_SHARE_H
#define CNK_REGISTRY_SHARE_H

#include "schemas/registry/call.h"

/* Refuses a request that has run, if its records would take its user beyond the share. */
void cnk_registry_share_check(cnk_registry_call *call);

#endif
