/* The twin `N.checkpoint.copy` has the same bytes as the newest checkpoint. The checkpoint before that cannot stand in for it,
 * since files that it needs have been freed.
 *
 * Crash rule: the twin is written under a temporary name, synced and renamed, before its checkpoint frees a file. Nothing
 * depends on it: where it cannot be written the log goes on, and the next start tries again. */
#ifndef CNK_WAL_TWIN_H
#define CNK_WAL_TWIN_H

#include "storage/wal/wal.h"

/* Makes the log keep a twin, and makes a damaged or missing one of the two files anew. Returns true if that was the checkpoint;
 * `ret_finding`, which may be NULL, then names it. Blocks. Call it before any port is open. Recovery uses a twin in any case. */
bool cnk_wal_twin_enable(cnk_wal *wal, chronik_error *ret_finding);

#endif
