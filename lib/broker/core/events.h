/* Opens, stops and closes a shard. */
#ifndef CNK_BROKER_EVENTS_H
#define CNK_BROKER_EVENTS_H

#include "broker/shard/shard.h"

int cnk_shard_open(cnk_broker *broker, size_t index, chronik_error *err);
void cnk_shard_stop(cnk_shard *shard); /* any thread; the last shard's end calls broker->stopped */
void cnk_shard_close(cnk_shard *shard);
/* Frees a shard, opened or not. All shards are closed first, since they reach each other's state. */
void cnk_shard_free(cnk_shard *shard);

#endif
