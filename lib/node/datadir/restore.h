/* Restores a data directory from its backup in the object store. After a crash, the next try deletes the partial result
 * and begins anew. */
#ifndef CNK_DATADIR_RESTORE_H
#define CNK_DATADIR_RESTORE_H

#include "node/runtime/runtime.h"
#include "storage/backup/backup.h"
#include "storage/store/store.h"

enum { RECOVER_PATH_BYTES = 4200 };

typedef struct cnk_recovery {
    const chronik_io *io;
    const cnk_conf *conf;
    const char *path; /* of the data directory */
    void (*line)(void *arg, const char *text);
    void *arg;
    cnk_store store;
    cnk_backup_copies copies;
    int64_t at_ms;        /* not 0: the directory is to be read-only, and made from the last copies up to then */
    int64_t moment_ms;    /* once restored: what was stored after this may be lost */
    uint32_t recoveries;  /* with this one */
    cnk_uuid rebuilt_id;  /* of the directory that was made from a cluster's backups */
    bool unused_identity; /* the directory has that file, and has never had data */
} cnk_recovery;

/* Lets a single node without a store continue after a gap, if its directory is an older copy (copied.h). It needs the
 * system's files. */
int cnk_datadir_skip_if_older(cnk_runtime *rt, chronik_error *err);
/* Restores an empty data directory from the newest copy at recover.from, if that is set. It also acts on the file
 * accept-loss. */
int cnk_datadir_restore(cnk_runtime *rt, chronik_error *err);

#endif
