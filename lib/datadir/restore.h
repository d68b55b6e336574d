/* What recover.c and recover_cluster.c share. */
#ifndef CNK_NODE_RECOVER_H
#define CNK_NODE_RECOVER_H

#include "backup/backup.h"
#include "node/internal.h"
#include "store/store.h"

enum { RECOVER_PATH_BYTES = 4200 };

typedef struct cnk_recovery {
    const chronik_io *io;
    const cnk_conf *conf;
    const char *path; /* of the data directory */
    void (*line)(void *arg, const char *text);
    void *arg;
    cnk_store store;
    cnk_backup_copies copies;
    uint32_t recoveries; /* with this one */
} cnk_recovery;

/* Makes wal/ and packs/ from all copies. Of the result, the identity is a new one, and the sizes are sums. */
int cnk_recovery_rebuild(const cnk_recovery *r, chronik_error *err, cnk_backup_result *ret_result);

#endif
