/* A single node without an object store cannot know whether a copy of its directory lacks records. So it says that it is a
 * copy, and the operator decides. All functions block. */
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
/* Obeys the file accept-loss at a start without a store, before the directory is locked. Then it deletes the file. */
int cnk_directory_accept_copy(cnk_runtime *rt, chronik_error *err);

#endif
