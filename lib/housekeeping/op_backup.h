/* Backups of the data directory: their state, and one on request. */
#ifndef CNK_HOUSEKEEPING_OP_BACKUP_H
#define CNK_HOUSEKEEPING_OP_BACKUP_H

#include "base/uuid.h"
#include "shard/context.h"

/* There is a copy of the data directory as it was then; wall clock; 0: none by this process. Any thread. */
int64_t cnk_broker_copied_ms(const cnk_broker *broker);
/* Makes one of this moment or a later one. Shard 0's thread. False: it is not copied at all. */
bool cnk_broker_copy_now(cnk_broker *broker);
const char *cnk_broker_copy_failure(const cnk_broker *broker); /* of the last try; "": none. Shard 0's thread */
/* Has the metadata record this node's store now, and not only when the first segment is due. Before the shards run. */
void cnk_broker_record_store(cnk_broker *broker);
/* True if this node cannot read the records in the object store, since it has another store or none. Any thread. */
bool cnk_broker_lacks_store(const cnk_broker *broker);

/* What a shard knows of the cluster's store, for a job to take along. */
typedef struct cnk_store_target {
    cnk_uuid cluster_id, store_id;
    bool single; /* the node is in no cluster */
    bool unsure; /* the node knows no id, but its metadata may be behind */
} cnk_store_target;
cnk_store_target cnk_shard_store_target(const cnk_shard *shard);
/* In a job, before it changes the store: checks the store's id and owner, with the errors of backup/backup.h. It claims a store without
 * an owner, unless the target is unsure: EAGAIN. */
int cnk_broker_store_claim(const cnk_broker *broker, const cnk_store_target *target, chronik_error *err);

#endif
