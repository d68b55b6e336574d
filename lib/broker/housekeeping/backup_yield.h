/* Interrupts a backup that holds deleted data while the disk needs that space. Shard 0's thread. */
#ifndef CNK_HOUSEKEEPING_BACKUP_YIELD_H
#define CNK_HOUSEKEEPING_BACKUP_YIELD_H

#include "broker/shard/shard.h"
#include "storage/backup/backup.h"

typedef struct cnk_backup_yield { /* zeroed at first, but for `backup` */
    cnk_shard *shard;
    cnk_backup *backup;
    cnk_deadline deadline;
    chronik_job release; /* of the files of a backup that waits for its store */
    bool is_releasing;
    atomic_bool is_cancelled; /* the backup's job reads it */
    uint64_t yielded_ns;      /* the last interruption; 0: a backup has succeeded since */
} cnk_backup_yield;

/* Returns whether the next backup waits, so that the tier can rewrite the packs first. */
bool cnk_housekeeping_backup_yield_waits(const cnk_backup_yield *y);
/* Begins to watch the disk for a backup that starts. */
void cnk_housekeeping_backup_yield_begin(cnk_backup_yield *y, cnk_shard *shard);
/* Ends the watch. Returns whether the backup, which has ended with `code`, was interrupted. */
bool cnk_housekeeping_backup_yield_end(cnk_backup_yield *y, int code);

#endif
