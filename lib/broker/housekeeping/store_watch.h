/* Watches whether this node has the object store that holds the cluster's records. store_watch.c has the rules. */
#ifndef CNK_HOUSEKEEPING_STORE_WATCH_H
#define CNK_HOUSEKEEPING_STORE_WATCH_H

#include "broker/shard/shard.h"

/* Makes broker->store_watch, and starts nothing. Returns 0 or ENOMEM. */
int cnk_housekeeping_store_watch_new(cnk_broker *broker);
/* Frees broker->store_watch, if there is one. */
void cnk_housekeeping_store_watch_free(cnk_broker *broker);
/* Begins to watch once the metadata says that records go to a store. Any shard may call it, at any time. */
void cnk_housekeeping_store_watch_start(cnk_shard *shard);
/* Returns false while the metadata has yet to record which store is the cluster's. */
bool cnk_housekeeping_store_chosen(const cnk_shard *shard);
/* Raises a problem while the nodes agree on no store. On shard 0. */
void cnk_housekeeping_store_survey(cnk_shard *first);

#endif
