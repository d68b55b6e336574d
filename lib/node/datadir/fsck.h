/* Repairs the files that a restore has taken from a damaged backup. */
#ifndef CNK_DATADIR_FSCK_H
#define CNK_DATADIR_FSCK_H

#include "node/runtime/runtime.h"

/* Repairs wal/ and packs/ as `fsck cut` and `fsck quarantine` do. The caller has locked the directory, which has no file
 * `identity` yet. `line` gets the findings, with the lost offsets. Blocks. ECORRUPT: damage remains. EIO, ENOMEM. */
int cnk_directory_repair(const chronik_io *io, const char *dir, const cnk_identity *identity,
                         void (*line)(void *arg, const char *text), void *arg, chronik_error *err);

#endif
