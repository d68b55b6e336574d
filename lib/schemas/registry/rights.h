/* Decides which schemas a user may get (G12, G13). Any thread. */
#ifndef CNK_REGISTRY_RIGHTS_H
#define CNK_REGISTRY_RIGHTS_H

#include "broker/shard/permit.h"
#include "schemas/registry/image.h"

/* Returns whether the user has DESCRIBE on the subject's topic. */
bool cnk_registry_may_describe(const cnk_permit *permit, const char *subject);
/* Returns whether the user may get the version's schema by its id or GUID. It may walk all versions. */
bool cnk_registry_may_resolve(const cnk_permit *permit, const cnk_registry_image *image,
                              const cnk_registry_version *version);
/* Returns 1 if a schema that the user may get needs this version as a reference, 0 if none does, or ENOMEM. */
int cnk_registry_is_referred(const cnk_permit *permit, const cnk_registry_image *image,
                             const cnk_registry_version *version);

#endif
