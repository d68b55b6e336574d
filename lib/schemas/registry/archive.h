/* Keeps the schemas that the source of an archive has deleted permanently, and the subjects of promoted topics. Any thread. */
#ifndef CNK_REGISTRY_ARCHIVE_H
#define CNK_REGISTRY_ARCHIVE_H

#include "replication/meta/meta.h"
#include "schemas/registry/draft.h"

typedef struct cnk_registry_archive {
    int64_t end;                 /* before this offset of _schemas, a deletion is that of an archive's source */
    const cnk_meta_image *image; /* borrowed */
    uint64_t digest;             /* while this stays the same, the same records give the same schemas */
} cnk_registry_archive;

/* Returns what the metadata says about the source's deletions. */
cnk_registry_archive cnk_registry_archive_of(const cnk_meta_image *image);
/* Returns whether the subject belongs to a topic that was promoted before the source's record at this offset came. */
bool cnk_registry_archive_keeps(const cnk_registry_archive *archive, const char *subject, int64_t offset);
/* Takes a version out of its subject, and keeps its id readable. Returns 0 or ENOMEM. */
int cnk_registry_archive_version(cnk_registry_image *draft, const cnk_registry_version *version);
/* Returns whether a version was kept in that way. */
bool cnk_registry_is_archived(const cnk_registry_version *version);

#endif
