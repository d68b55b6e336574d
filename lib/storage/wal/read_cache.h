/* Keeps the parts of log files that chronik_wal_read has read lately. Any thread. */
#ifndef CNK_WAL_READ_CACHE_H
#define CNK_WAL_READ_CACHE_H

#include "storage/wal/wal.h"

enum { CNK_WAL_READ_CACHE_BYTES = 8 << 20 };

typedef struct cnk_wal_read_cache cnk_wal_read_cache;

/* Returns an empty cache for the files of one log, or NULL without memory. */
cnk_wal_read_cache *cnk_wal_read_cache_new(void);
/* Frees the cache. NULL-safe. */
void cnk_wal_read_cache_free(cnk_wal_read_cache *cache);
/* Reads a durable payload of a pinned file, with the results of cnk_wal_file_read. It may block. */
int cnk_wal_read_cache_read(cnk_wal_read_cache *cache, cnk_wal_file *file, uint64_t pos, uint32_t len, uint32_t crc,
                            void *buf, chronik_error *err);

#endif
