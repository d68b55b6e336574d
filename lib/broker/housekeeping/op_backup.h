/* Reports the state of the data directory's backups and of the object store, and begins a backup on request. */
#ifndef CNK_HOUSEKEEPING_OP_BACKUP_H
#define CNK_HOUSEKEEPING_OP_BACKUP_H

#include "broker/shard/context.h"
#include "platform/base/uuid.h"

/* Returns the Unix time of the state that the last backup holds, or 0 if this process has made none. Any thread. */
int64_t cnk_broker_copied_ms(const cnk_broker *broker);
/* Asks for a backup of this moment or a later one. Shard 0's thread. False: backups are off. */
bool cnk_broker_copy_now(cnk_broker *broker);
/* Returns why the last try has failed, or "". Shard 0's thread. */
const char *cnk_broker_copy_failure(const cnk_broker *broker);
/* Raises a problem if backups are late, and need more than this upload rate; 0: no limit. Shard 0's thread. */
void cnk_broker_backup_rate_survey(cnk_broker *broker, uint64_t bytes_per_s);
/* Makes the metadata record this node's store now, and not only when the first segment is due. Call it before the
 * shards run. */
void cnk_broker_record_store(cnk_broker *broker);
/* Returns true if this node cannot read the records in the object store, since it has another store or none. Any
 * thread. */
bool cnk_broker_lacks_store(const cnk_broker *broker);

/* The identity of the cluster's store as a shard knows it, for a job to take along. */
typedef struct cnk_store_target {
    cnk_uuid cluster_id, store_id;
    bool single; /* the node is in no cluster */
    bool unsure; /* the node knows no id, but its metadata may be behind */
} cnk_store_target;
/* Returns the ids of the cluster and its store, from the shard's image. The shard's thread. */
cnk_store_target cnk_shard_store_target(const cnk_shard *shard);
/* Checks the store's id and owner before a job changes the store, with the errors of backup/backup.h. It claims a store
 * without an owner, unless the target is unsure: EAGAIN. */
int cnk_broker_store_claim(const cnk_broker *broker, const cnk_store_target *target, chronik_error *err);

#endif
