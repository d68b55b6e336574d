/* How long the cluster keeps older backups: object.store.backup.keep.ms. The shard's thread. */
#ifndef CNK_HOUSEKEEPING_BACKUP_KEEP_H
#define CNK_HOUSEKEEPING_BACKUP_KEEP_H

#include "broker/shard/shard.h"

/* Returns the value in force: the metadata's, or this node's if that is greater. */
int64_t cnk_housekeeping_backup_keep_ms(cnk_shard *shard);
/* On shard 0, now and then: the metadata's leader records the greatest value that a node has. */
void cnk_housekeeping_backup_keep_record(const cnk_shard *shard);

#endif
