/* The mark of a torn end: an empty file. It outlives the block that recovery cuts off, and any number of starts. */
#include <stdio.h>

#include "platform/base/mem.h"
#include "storage/wal/internal.h"

static char *mark_path(const cnk_wal *wal) {
    const size_t size = strlen(wal->dir) + sizeof "/" CNK_WAL_TORN_NAME;
    char *path = cnk_malloc(size);
    if (path) snprintf(path, size, "%s/" CNK_WAL_TORN_NAME, wal->dir);
    return path;
}

static int make_mark(const cnk_wal *wal, chronik_error *err) {
    const chronik_io *io = wal->io;
    chronik_file *file = NULL;
    char *path = mark_path(wal);
    if (!path) return CHRONIK_ENOMEM;
    const int code = io->disk_ops->open(io->disk, path, CHRONIK_OPEN_WRITE | CHRONIK_OPEN_CREATE, err, &file);
    io->disk_ops->close(io->disk, file);
    cnk_free(path);
    return code;
}

static int delete_mark(const cnk_wal *wal) {
    char *path = mark_path(wal);
    const int code = path ? wal->io->disk_ops->unlink(wal->io->disk, path, NULL) : CHRONIK_ENOMEM;
    cnk_free(path);
    return code;
}

/* A full disk must not keep the log from opening. Then only this process knows. */
int cnk_wal_torn_mark(cnk_wal *wal, chronik_error *err) {
    chronik_error why = CHRONIK_ERROR_INIT;
    const int code = make_mark(wal, &why);
    if (code == 0) return wal->io->disk_ops->sync_dir(wal->io->disk, wal->dir, err);
    if (code == CHRONIK_ENOSPC) return 0;
    if (err) *err = why;
    return code;
}

/* A mark that stays only makes the next start careful. */
void cnk_wal_torn_step(cnk_wal *wal, bool mark) {
    if ((mark ? make_mark(wal, NULL) : delete_mark(wal)) == 0) (void)cnk_wal_sync_dir(wal, NULL);
}

bool cnk_wal_was_torn(const cnk_wal *wal) { return wal->torn; }

static void set_locked(cnk_wal *wal, bool torn) {
    wal->locked.mark = torn;
    wal->locked.mark_due = true;
    cnk_wal_background_wake(wal);
}

void cnk_wal_torn_set(cnk_wal *wal, bool torn) {
    pthread_mutex_lock(&wal->mutex);
    set_locked(wal, torn);
    pthread_mutex_unlock(&wal->mutex);
}

void cnk_wal_torn_hold(cnk_wal *wal) {
    pthread_mutex_lock(&wal->mutex);
    if (wal->locked.mark_holds++ == 0 && !wal->locked.mark) set_locked(wal, true);
    pthread_mutex_unlock(&wal->mutex);
}

void cnk_wal_torn_release(cnk_wal *wal) {
    pthread_mutex_lock(&wal->mutex);
    if (--wal->locked.mark_holds == 0) set_locked(wal, false);
    pthread_mutex_unlock(&wal->mutex);
}
