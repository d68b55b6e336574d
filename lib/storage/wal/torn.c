/* The mark of a torn end: an empty file. It outlives the block that recovery cuts off, and any number of starts. */
#include "platform/io/small_file.h"
#include "storage/wal/internal.h"

static int set_mark(const cnk_wal *wal, bool is_set, chronik_error *err) {
    return cnk_small_file_mark(cnk_small_file_of(wal->io, wal->dir, CNK_FILE_TORN), is_set, err);
}

/* A full disk must not keep the log from opening. Then only this process knows. */
int cnk_wal_torn_mark(cnk_wal *wal, chronik_error *err) {
    chronik_error why = CHRONIK_ERROR_INIT;
    const int code = set_mark(wal, true, &why);
    if (code == 0) return wal->io->disk_ops->sync_dir(wal->io->disk, wal->dir, err);
    if (code == CHRONIK_ENOSPC) return 0;
    if (err) *err = why;
    return code;
}

/* A mark that stays only makes the next start careful. */
void cnk_wal_torn_step(cnk_wal *wal, bool mark) {
    if (set_mark(wal, mark, NULL) == 0) (void)cnk_wal_sync_dir(wal, NULL);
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
