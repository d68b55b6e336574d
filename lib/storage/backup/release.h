/* Takes its files from a copy that waits for the store. Nothing interrupts a call of a hung mount, and the files may be deleted ones
 * whose disk space is needed. */
#ifndef CNK_BACKUP_RELEASE_H
#define CNK_BACKUP_RELEASE_H

#include "storage/backup/backup.h"

/* Gives the files back to the WAL and the tier, if the options' `is_cancelled` is set and a step is waiting for the store. That step then
 * fails, and no later one waits with files while the flag is set. Any thread, beside cnk_backup_step. It may block on the node's own disk. */
void cnk_backup_release_files(cnk_backup *b);

#endif
