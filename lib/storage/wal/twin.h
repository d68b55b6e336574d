/* The twin `N.checkpoint.copy` has the same bytes as the newest checkpoint. The checkpoint before that cannot stand in for it,
 * since files that it needs have been freed.
 *
 * Crash rule: the twin is written under a temporary name, synced and renamed, before its checkpoint frees a file. Nothing
 * depends on it: where it cannot be written the log goes on, and the next start tries again. */
#ifndef CNK_WAL_TWIN_H
#define CNK_WAL_TWIN_H

#include "storage/wal/wal.h"

/* Returns true if recovery has used the twin, because the checkpoint was damaged or missing. `ret_finding`, which may be NULL, then
 * names the file. The open has already written that file again. */
bool cnk_wal_twin_was_needed(const cnk_wal *wal, chronik_error *ret_finding);

#endif
