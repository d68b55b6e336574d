/* The empty file `N.used` says that block N was synced. Without the mark, a log that has lost its end or its newest file would
 * look as after a crash, and would give its offsets out again.
 *
 * The log moves the mark after the first commit to each file, within a second of any other commit, and when it closes. A cluster's
 * log keeps `synced` instead, but its recovery heeds a mark that it finds.
 *
 * The number is in the name, since a copy of a running node lists names before it reads files. So the copy's mark is never
 * ahead of its blocks.
 *
 * Two mounts of a directory may share no locks. A log that finds its mark moved on by another process is fenced.
 *
 * Crash rule: the mark gets its name after the block's sync, and is not synced by itself. A crash may bring back an older mark,
 * which is true as well. */
#ifndef CNK_WAL_USED_H
#define CNK_WAL_USED_H

#include "storage/wal/wal.h"

/* Returns true if recovery has dropped a last write that was partly there, and that no mark covered. */
bool cnk_wal_end_was_dropped(const cnk_wal *wal);
#define CNK_WAL_DROPPED_TEXT                                                                                           \
    "the last write to the log is incomplete, and is dropped. After a crash in that write, nothing of it was "         \
    "acknowledged; if the disk damaged it later, its records are lost, and their offsets are given out again"

#endif
