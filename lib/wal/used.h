/* The empty file `N.used` says that block N was synced. Without the mark, a log that has lost its end or its newest file would
 * look as after a crash, and would give its offsets out again.
 *
 * The number is in the name, since a copy of a running node lists names before it reads files. So the copy's mark is never
 * ahead of its blocks.
 *
 * Crash rule: the mark gets its name after the block's sync, and is not synced by itself. A crash may bring back an older mark,
 * which is true as well. */
#ifndef CNK_WAL_USED_H
#define CNK_WAL_USED_H

#include "wal/wal.h"

/* Makes the log move the mark: after the first commit to each file, within a second of any other, and when it closes. Call it
 * before any port is open. Recovery heeds a mark in any case. */
void cnk_wal_used_enable(cnk_wal *wal);

#endif
