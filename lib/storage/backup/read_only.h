/* The store of a read-only node: it passes reads on, and refuses every put and removal. A broker is read-only because it has such a
 * store, so the two cannot disagree. Any thread. */
#ifndef CNK_BACKUP_READ_ONLY_H
#define CNK_BACKUP_READ_ONLY_H

#include "storage/store/store.h"

#define CNK_READ_ONLY_REFUSAL "This node is read-only: it serves an older backup. Send changes to the live cluster"

extern const chronik_store_ops cnk_backup_read_only_ops;

/* Replaces *store by one that owns it. moment_ms: the Unix time of the backup that the node serves. ENOMEM. */
int cnk_backup_read_only_wrap(cnk_store *store, int64_t moment_ms);
/* Returns that time, or 0 for any other store and for none. */
int64_t cnk_backup_read_only_ms(const chronik_store_ops *store, const void *store_self);

/* Returns whether the store is a read-only node's. */
static inline bool cnk_backup_is_read_only(const chronik_store_ops *store) {
    return store == &cnk_backup_read_only_ops;
}

#endif
