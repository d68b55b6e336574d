/* Reads the rows of a file that has left the log under another name (cnk_wal_file_keep), for a repair. */
#ifndef CNK_WAL_KEPT_H
#define CNK_WAL_KEPT_H

#include "storage/wal/wal.h"

/* Calls `each` for every entry in a sound block, in the order of the file. Payloads are not checked. Returns ECORRUPT if the file
 * is none of a log, or the first error of `each`. Blocks. */
int cnk_wal_kept_entries(const chronik_io *io, chronik_file *file,
                         int (*each)(void *arg, uint64_t stream, const cnk_wal_place *place), void *arg);

#endif
