/* Gets rid of all files that the log has now, so that no byte of a deleted entry stays in them. For a log whose owner empties
 * sealed files. The first port's thread. */
#ifndef CNK_WAL_RETIRE_H
#define CNK_WAL_RETIRE_H

#include "storage/wal/wal.h"

/* Retires the present files, so that they are deleted when they are free. Returns the number of the first file that is
 * not among them. A restart forgets it. */
uint64_t cnk_wal_retire_begin(cnk_wal *wal);
/* Moves the log on towards newer files, and returns how many of the retired ones are left. Call it until there is none. */
uint64_t cnk_wal_retire_advance(cnk_wal_port *port);

#endif
