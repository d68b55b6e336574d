/* How many shards a node runs, and a pause of all but the first. */
#ifndef CNK_NODE_SHARDS_H
#define CNK_NODE_SHARDS_H

#include "assembly/wiring/node.h"

size_t cnk_node_shards_wanted(const cnk_conf *conf, unsigned processors); /* threads, by the option `shards` */
/* A shard's part of a budget of memory. With shards=auto the budget is the node's; else each shard has all of it. */
uint64_t cnk_node_shards_part(const chronik_node *node, uint64_t bytes, uint64_t bytes_min);
/* Returns how many shards divide such a budget. */
size_t cnk_node_shards_dividing(const chronik_node *node);

/* The rest is for shard 0's thread. */
/* Calls `run` while all other shards wait between two events. It may touch their state, but must not wait for them. */
int cnk_node_shards_paused(chronik_node *node, int (*run)(chronik_node *node, chronik_error *err), chronik_error *err);

#endif
