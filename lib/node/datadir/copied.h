/* Keeps a single node without an object store from using offsets again on a copy of its directory. A backup, and a copy of a
 * running node, continue after a gap. A copy of a stopped node looks like a move, so the operator decides. All functions block. */
#ifndef CNK_DATADIR_COPIED_H
#define CNK_DATADIR_COPIED_H

#include "node/runtime/runtime.h"

#define CNK_DIRECTORY_COPY_TEXT                                                                                        \
    "this data directory is a copy. If the original had newer records, their offsets are used again, and readers "     \
    "skip new ones. To prevent that, start with the empty file accept-loss in it, before any client writes. See "      \
    "chronik-recovery(7)"

/* Returns whether wal/ has another birth time than the identity says. A snapshot of a whole disk keeps that time.
 * `io` must have the system's files. */
bool cnk_directory_is_copy(const chronik_io *io, const char *dir);
/* Returns whether the directory is a backup, or a copy of a node that had not stopped cleanly. */
bool cnk_directory_is_older(const chronik_io *io, const char *dir);
/* Creates the file accept-loss in such a directory, and then deletes the signs. The caller has the lock. EIO. */
int cnk_directory_demand_gap(const chronik_io *io, const char *dir, chronik_error *err);
/* Obeys the file accept-loss at a start without a store, before the directory is locked. Then it deletes the file. */
int cnk_directory_accept_copy(cnk_runtime *rt, chronik_error *err);

#endif
