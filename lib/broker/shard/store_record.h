/* Records in the metadata the object store, and that it is used for tiering. For shard 0's thread on the metadata's leader. */
#ifndef CNK_SHARD_STORE_RECORD_H
#define CNK_SHARD_STORE_RECORD_H

#include "broker/shard/shard.h"

/* Returns false if a node of the cluster is up and stores records, but has no object store. */
bool cnk_shard_all_have_a_store(const cnk_shard *shard);
/* Proposes the store's id, which may be zero, with this node's mode. */
int cnk_shard_store_propose(const cnk_broker *broker, const cnk_uuid *id);
/* Proposes that tiering is on, if that is so and not recorded. Returns an error if another try is needed. */
int cnk_shard_tiering_record(const cnk_broker *broker);

#endif
