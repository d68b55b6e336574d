/* Sizes that follow the machine; see sizing.h. */
#include "node/sizing.h"

#include <string.h>

enum {
    READ_THREADS_MIN = 4,
    READ_THREADS_MAX = 32,
    MEMORY_SHARE = 16,
    CACHED_FILES_MAX = 3 /* older entries are read from packs, so a larger cache would serve nobody */
};

static bool follows_machine(const cnk_conf *conf) {
    return strcmp(cnk_conf_text(conf, CNK_CONF_SIZING), "machine") == 0;
}

unsigned cnk_node_read_threads(const cnk_conf *conf, unsigned processors) {
    const unsigned half = follows_machine(conf) ? processors / 2 : 0;
    return half < READ_THREADS_MIN ? READ_THREADS_MIN : half > READ_THREADS_MAX ? READ_THREADS_MAX : half;
}

uint64_t cnk_node_cache_extra_bytes(const cnk_conf *conf, const cnk_wal_options *wal, uint64_t memory, size_t shards) {
    if (!follows_machine(conf) || cnk_conf_source_of(conf, CNK_CONF_WAL_CACHE) != CNK_CONF_FROM_DEFAULT) return 0;
    const uint64_t share = memory / MEMORY_SHARE, useful = wal->file_bytes * CACHED_FILES_MAX;
    const uint64_t each = (share < useful ? share : useful) / shards;
    return each > wal->cache_bytes ? each - wal->cache_bytes : 0;
}
