/* Notices a directory that is older than its backup, and a store that is older than the directory. It blocks. */
#ifndef CNK_BACKUP_BEHIND_H
#define CNK_BACKUP_BEHIND_H

#include "storage/backup/backup.h"
#include "storage/tier/tier.h"

#define CNK_BACKUP_ACCEPT_LOSS "accept-loss" /* a file in the data directory: its next start gives up what it lacks */

/* Checks that the directory is not behind its backup. It uses the I/O, the log and its folder, the store, the directory's id and its
 * recoveries. EFENCED: the backup has what the log lacks. Else the store's errors. */
int cnk_backup_behind_check(const cnk_backup_options *of, chronik_error *err);
/* Notes the log on disk for a later check, unless an earlier start has. It uses no store. Returns the disk's errors, or ENOMEM. */
int cnk_backup_behind_defer(const cnk_backup_options *of);
/* Makes the first copy begin with that check, for the log as it is now. Returns 0 or ENOMEM. */
int cnk_backup_behind_guard(cnk_backup *b);
/* Returns whether the store lacks one of the newest segments, and then gives its key. A store that does not answer lacks none. */
bool cnk_backup_store_is_outdated(const chronik_store_ops *store, void *self, cnk_tier *tier,
                                  char ret_key[CNK_TIER_KEY_BYTES]);

#endif
