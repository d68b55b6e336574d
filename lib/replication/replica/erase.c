/* Trims a replica to the very entry, where ordinary trims leave some deleted entries behind. */
#include "replication/replica/erase.h"

#include "replication/replica/internal.h"
#include "storage/tier/erase.h"

bool cnk_replica_erase_deleted(cnk_replica *r, uint64_t first_index) {
    r->has_deleted_entries = true; /* a restart has forgotten it */
    cnk_replica_release_deleted(r);
    if (r->has_deleted_entries) return false;
    if (first_index > cnk_replica_first_needed(r) || first_index > r->commit_index + 1) return false;
    return cnk_replica_trim_entries(r, first_index) == 0;
}

bool cnk_replica_erase_packed(cnk_replica *r) {
    return !r->tier_due && cnk_tier_erase_trimmed(r->shard->tier, r->stream);
}
