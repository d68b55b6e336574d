/* Notices that the disk hangs: a commit, or the file that it waits for, has made no progress for five seconds.
 *
 * The first port's timer looks, and only while a commit is under way. Looks are counted, not timed, since a process that has stood
 * still knows nothing about its disk. A loop that is inside the sync has its stand-in for this (io/standin.h). */
#ifndef CNK_WAL_HANG_H
#define CNK_WAL_HANG_H

#include "storage/wal/wal.h"

/* Starts the watch, before any port is open. `changed` is called on the first port's thread when a hang begins, and when it ends.
 * Within a minute after a hang, the next one is reported only once it takes three times as long, or 30 seconds. */
void cnk_wal_hang_watch(cnk_wal *wal, void (*changed)(void *arg, bool is_hung), void *arg);

/* Returns false for a log that is fenced, or not watched. Any thread. */
bool cnk_wal_is_hung(const cnk_wal *wal);

/* Returns whether a commit waits for the disk at this moment. Any thread. */
bool cnk_wal_waits_for_disk(cnk_wal *wal);

#endif
