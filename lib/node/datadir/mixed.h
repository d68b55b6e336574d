/* Recognises a backup that was copied over another data directory. It blocks; for the holder of the lock. */
#ifndef CNK_DATADIR_MIXED_H
#define CNK_DATADIR_MIXED_H

#include <stdbool.h>

#include <chronik/io.h>

/* Returns ECORRUPT for such a mix, and changes nothing then. Otherwise, if the caller `will_write`, it durably deletes
 * the backup's manifest. EIO, ENOMEM. */
int cnk_directory_mixed_check(const chronik_io *io, const char *dir, bool will_write, chronik_error *err);
/* Returns whether the directory is a whole backup that no node has opened. */
bool cnk_directory_is_backup(const chronik_io *io, const char *dir);

#endif
