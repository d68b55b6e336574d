/* Proposals of a link. The shard's thread. */
#ifndef CNK_REPLICA_LINK_H
#define CNK_REPLICA_LINK_H

#include "replication/replica/replica.h"
#include "storage/log/link.h"

/* Proposes a batch of another log. Returns the errors of cnk_log_check_copy and of the WAL, or ENOTLEADER. */
int cnk_replica_propose_copy(cnk_replica *replica, const cnk_batch *batch, int64_t now_ms);
/* Does the same for a batch that came with an idempotency key. A hash of 0 is none. */
int cnk_replica_propose_keyed_copy(cnk_replica *replica, const cnk_batch *batch, cnk_log_key key);
/* Proposes an entry that cnk_log_check_link has made. Returns the errors of the WAL, or ENOTLEADER. */
int cnk_replica_propose_link(cnk_replica *replica, cnk_wal_entry entry, const void *payload, uint64_t *ret_index);

#endif
