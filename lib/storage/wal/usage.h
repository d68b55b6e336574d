/* The log's part of the node's account of disk space. */
#ifndef CNK_WAL_USAGE_H
#define CNK_WAL_USAGE_H

#include "storage/wal/wal.h"

typedef struct cnk_wal_usage {
    uint64_t live_bytes;     /* of files that are in use or prepared */
    uint64_t held_bytes;     /* of free files that somebody has pinned */
    uint64_t reusable_bytes; /* of the files of expired packs: reuse.h */
} cnk_wal_usage;

/* Returns the bytes of the log's files. Any thread. */
cnk_wal_usage cnk_wal_usage_of(cnk_wal *wal);

#endif
