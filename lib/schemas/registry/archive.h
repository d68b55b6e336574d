/* Keeps the schemas that the source of an archive has deleted permanently. Any thread. */
#ifndef CNK_REGISTRY_ARCHIVE_H
#define CNK_REGISTRY_ARCHIVE_H

#include "replication/meta/meta.h"
#include "schemas/registry/draft.h"

/* Returns the offset of _schemas before which a deletion is that of an archive's source. `topic` may be NULL. */
int64_t cnk_registry_archive_end(const cnk_meta_topic *topic);
/* Takes a version out of its subject, and keeps its id readable. Returns 0 or ENOMEM. */
int cnk_registry_archive_version(cnk_registry_image *draft, const cnk_registry_version *version);
/* Returns whether a version was kept in that way. */
bool cnk_registry_is_archived(const cnk_registry_version *version);

#endif
