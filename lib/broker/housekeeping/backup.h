/* Schedules backups of the data directory to the object store. Shard 0 begins them, and each runs as a job. */
#ifndef CNK_HOUSEKEEPING_BACKUP_H
#define CNK_HOUSEKEEPING_BACKUP_H

#include "broker/shard/shard.h"

typedef struct cnk_backups cnk_backups;
/* Makes the state of backups, unless they are off or there is no store. Returns 0 or ENOMEM. */
int cnk_housekeeping_backup_new(cnk_broker *broker);
/* Frees that state, if there is one. */
void cnk_housekeeping_backup_free(cnk_broker *broker);
/* Schedules the first backup. Another call only makes up for a lack of memory. */
void cnk_housekeeping_backup_start(cnk_broker *broker);
/* Begins a backup at once if a shard waits for one, and none is under way. Shard 0's thread. */
void cnk_housekeeping_backup_if_wanted(cnk_broker *broker);
/* Tells the backups to stop, and does not wait. Any thread. */
void cnk_housekeeping_backup_stop(cnk_broker *broker);
/* Returns whether a backup is under way. Shard 0's thread. */
bool cnk_housekeeping_backup_busy(const cnk_broker *broker);

/* Logs the state of each topic in a directory that was restored from a backup. Call it before the loops run. */
void cnk_housekeeping_backup_tell(cnk_broker *broker);

#endif
