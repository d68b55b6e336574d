/* The mark of a torn end: an empty file. It outlives the block that recovery cuts off, and any number of starts. */
#include <stdio.h>

#include "base/mem.h"
#include "wal/internal.h"

static char *mark_path(const cnk_wal *wal) {
    const size_t size = strlen(wal->dir) + sizeof "/" CNK_WAL_TORN_NAME;
    char *path = cnk_malloc(size);
    if (path) snprintf(path, size, "%s/" CNK_WAL_TORN_NAME, wal->dir);
    return path;
}

/* A full disk must not keep the log from opening. Then only this process knows. */
int cnk_wal_torn_mark(cnk_wal *wal, chronik_error *err) {
    const chronik_io *io = wal->io;
    chronik_error why = CHRONIK_ERROR_INIT;
    chronik_file *file = NULL;
    char *path = mark_path(wal);
    if (!path) return CHRONIK_ENOMEM;
    int code = io->disk_ops->open(io->disk, path, CHRONIK_OPEN_WRITE | CHRONIK_OPEN_CREATE, &why, &file);
    io->disk_ops->close(io->disk, file);
    cnk_free(path);
    if (code == 0) code = io->disk_ops->sync_dir(io->disk, wal->dir, &why);
    if (code == CHRONIK_ENOSPC) return 0;
    if (code && err) *err = why;
    return code;
}

/* A mark that stays only makes the next start careful. */
void cnk_wal_torn_unmark(cnk_wal *wal) {
    char *path = mark_path(wal);
    if (path && wal->io->disk_ops->unlink(wal->io->disk, path, NULL) == 0) (void)cnk_wal_sync_dir(wal, NULL);
    cnk_free(path);
}

bool cnk_wal_was_torn(const cnk_wal *wal) { return wal->torn; }

void cnk_wal_torn_forget(cnk_wal *wal) {
    pthread_mutex_lock(&wal->mutex);
    wal->locked.unmark = true;
    cnk_wal_background_wake(wal);
    pthread_mutex_unlock(&wal->mutex);
}
