/* The cache grows by up to `cache_extra_bytes` while readers are behind, and shrinks again afterwards. slab.c implements it. */
#ifndef CNK_WAL_CACHE_H
#define CNK_WAL_CACHE_H

#include "wal/wal.h"

/* A consumer or a follower has read entries that a cache of `cache_bytes` does not hold. Any thread. */
void cnk_wal_cache_missed(cnk_wal *wal);

#endif
