/* Explains a failed read of a recovered stream. Owner: the opening thread. */
#ifndef CNK_WAL_RECOVERED_H
#define CNK_WAL_RECOVERED_H

#include "storage/wal/wal.h"

/* Returns true if the last EIO of cnk_wal_recovered_read hit more than that payload, so that its stream is not to blame. */
bool cnk_wal_recovered_disk_fails(const cnk_wal *wal);

#endif
