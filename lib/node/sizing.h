/* Sizes that follow the machine, with the option sizing=machine. Any thread. */
#ifndef CNK_NODE_SIZING_H
#define CNK_NODE_SIZING_H

#include "conf/conf.h"
#include "wal/wal.h"

unsigned cnk_node_read_threads(const cnk_conf *conf, unsigned processors);
/* By how much the cache of each shard may grow. `wal` has its other sizes. */
uint64_t cnk_node_cache_extra_bytes(const cnk_conf *conf, const cnk_wal_options *wal, uint64_t memory, size_t shards);

#endif
