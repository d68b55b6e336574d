/* Takes back the files that packs have kept, once their packs are gone. An fsync of blocks that were written before writes no metadata. */
#ifndef CNK_WAL_REUSE_H
#define CNK_WAL_REUSE_H

#include "storage/wal/wal.h"

/* Offers a file whose pack is durably deleted. Returns true if the log has renamed it to `to`, and now owns that string.
 * Every start must delete such a name. Blocks; one thread at a time. */
bool cnk_wal_reuse_offer(cnk_wal *wal, const char *path, char *to);
/* Limits the bytes of the files that wait, at first to 0. Call it regularly, since it also lets them expire. Any thread. */
void cnk_wal_reuse_limit(cnk_wal *wal, uint64_t bytes);

#endif
