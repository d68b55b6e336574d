/* Keeps a log's directory to one user: a node, a program of chronik/wal.h, or fsck. Each locks the file `lock` in it.
 * A node locks its data directory first, and an old log lacks that file. So the other two lock that directory as well.
 * All of it blocks. */
#ifndef CNK_WAL_LOCK_H
#define CNK_WAL_LOCK_H

#include <stdbool.h>

#include <chronik/io.h>

/* Locks the log in `dir`. A missing lock file is made with `makes`, and otherwise gives ENOTFOUND. EBUSY: the log has another user. */
int cnk_wal_lock(const chronik_io *io, const char *dir, bool makes, chronik_error *err, chronik_file **ret_lock);

/* Locks the data directory in which `dir` is a folder of the node's. Returns 1 if there is one, and 0 if there is none.
 * EBUSY: it is in use. A directory that cannot be written leaves *ret_lock as it is. */
int cnk_wal_lock_node(const chronik_io *io, const char *dir, chronik_error *err, chronik_file **ret_lock);

#endif
