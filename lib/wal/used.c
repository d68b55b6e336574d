/* Keeps the mark of used.h. The writer or a port says when it is due, and the background job moves it. */
#include "wal/used.h"

#include "base/mem.h"
#include "wal/internal.h"

void cnk_wal_used_enable(cnk_wal *wal) { wal->marks_used = true; }

void cnk_wal_used_note(cnk_wal *wal, uint64_t lsn) {
    wal->locked.used_lsn = lsn;
    wal->locked.used_due = wal->marks_used;
    if (wal->marks_used) cnk_wal_background_wake(wal);
}

uint64_t cnk_wal_used_due_ns(const cnk_wal *wal) {
    const bool is_behind = wal->marks_used && wal->locked.used_lsn < wal->writer.rows_lsn;
    return is_behind && !atomic_load(&wal->fenced) ? wal->locked.used_not_before_ns : UINT64_MAX;
}

void cnk_wal_used_advance(cnk_wal *wal, uint64_t now_ns) {
    const uint64_t due_ns = cnk_wal_used_due_ns(wal);
    if (due_ns == UINT64_MAX || (due_ns > now_ns && !atomic_load(&wal->shutdown))) return;

    wal->locked.used_not_before_ns = now_ns + CNK_WAL_NOTE_MS * UINT64_C(1000000);
    cnk_wal_used_note(wal, wal->writer.rows_lsn);
}

static int move_mark(const chronik_io *io, const char *from, const char *to) {
    chronik_file *file = NULL;
    int code = io->disk_ops->rename(io->disk, from, to, NULL);
    if (code != CHRONIK_ENOTFOUND) return code;
    code = io->disk_ops->open(io->disk, to, CHRONIK_OPEN_WRITE | CHRONIK_OPEN_CREATE, NULL, &file);
    io->disk_ops->close(io->disk, file);
    return code;
}

/* After a failure, the older mark stands until the next move. */
void cnk_wal_used_step(cnk_wal *wal) {
    pthread_mutex_lock(&wal->mutex);
    const uint64_t lsn = wal->locked.used_lsn;
    wal->locked.used_due = false;
    pthread_mutex_unlock(&wal->mutex);
    char *from = cnk_wal_path(wal, wal->background.marked_lsn, CNK_WAL_USED_SUFFIX);
    char *to = cnk_wal_path(wal, lsn, CNK_WAL_USED_SUFFIX);
    if (from && to && move_mark(wal->io, from, to) == 0) wal->background.marked_lsn = lsn;
    cnk_free(from);
    cnk_free(to);
}
