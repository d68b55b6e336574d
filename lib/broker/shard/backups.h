/* Lets a shard wait for a backup of this node's data directory. housekeeping/backup.c makes and counts them. Any thread. */
#ifndef CNK_SHARD_BACKUPS_H
#define CNK_SHARD_BACKUPS_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

/* Tries are numbered from 1. One that has failed also ends, so that a store's outage keeps no disk full. */
typedef struct cnk_backup_tries {
    _Atomic uint64_t begun, ended, wanted;
} cnk_backup_tries;

/* Asks for a backup. Returns true once a try has ended that began after the first call, and then sets *due to 0 as it was before. */
static inline bool cnk_backup_tries_await(cnk_backup_tries *t, uint64_t *due) {
    if (*due == 0) *due = atomic_load(&t->begun) + 1;
    if (atomic_load(&t->ended) < *due) {
        atomic_store(&t->wanted, *due); /* a smaller number of another shard may replace it until the next call */
        return false;
    }
    *due = 0;
    return true;
}

#endif
