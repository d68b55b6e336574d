/* The usual size of a log's files: the size for a light load. Any thread. */
#ifndef CNK_WAL_USUAL_H
#define CNK_WAL_USUAL_H

#include "storage/wal/wal.h"

/* Returns the usual size. */
uint64_t cnk_wal_usual_get(cnk_wal *wal);
/* Sets it for later files, up to `file_bytes`. It must be at least the size that the log was opened with. */
void cnk_wal_usual_set(cnk_wal *wal, uint64_t bytes);

#endif
