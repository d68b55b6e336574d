/* Protects the files that were in a directory before its first node. */
#ifndef CNK_DATADIR_FOREIGN_H
#define CNK_DATADIR_FOREIGN_H

#include "node/runtime/runtime.h"

/* Renames the files that a new node would overwrite, with a warning for each. Blocks. Returns 0 or the disk's error. */
int cnk_directory_foreign_save(cnk_runtime *rt, chronik_error *err);

#endif
