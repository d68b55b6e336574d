/* Keeps the mark of used.h. The writer or a port says when it is due, and the background job moves it. */
#include "storage/wal/used.h"

#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "storage/wal/read.h"

void cnk_wal_used_enable(cnk_wal *wal) { wal->marks_used = true; }

bool cnk_wal_end_was_dropped(const cnk_wal *wal) { return wal->dropped_end; }

void cnk_wal_used_note(cnk_wal *wal, uint64_t lsn) {
    wal->locked.used_lsn = lsn;
    wal->locked.used_due = wal->marks_used;
    if (wal->marks_used) cnk_wal_background_wake(wal);
}

uint64_t cnk_wal_used_due_ns(const cnk_wal *wal) {
    const bool is_behind = wal->marks_used && wal->locked.used_lsn < cnk_wal_writer_rows_lsn(wal);
    return is_behind && !atomic_load(&wal->fenced) ? wal->locked.used_not_before_ns : UINT64_MAX;
}

void cnk_wal_used_advance(cnk_wal *wal, uint64_t now_ns) {
    const uint64_t due_ns = cnk_wal_used_due_ns(wal);
    if (due_ns == UINT64_MAX || (due_ns > now_ns && !atomic_load(&wal->shutdown))) return;

    wal->locked.used_not_before_ns = now_ns + CNK_WAL_NOTE_MS * UINT64_C(1000000);
    cnk_wal_used_note(wal, cnk_wal_writer_rows_lsn(wal));
}

/* Returns the number of another process's mark, or 0. A mark that is only gone has been deleted, which does no harm. */
static uint64_t foreign_mark(cnk_wal *wal) {
    cnk_wal_names names;
    if (wal->background.mark_unsure || wal->background.marked_lsn == 0) return 0;

    const uint64_t lsn = cnk_wal_names_read(wal, NULL, &names) == 0 ? names.used_lsn : 0;
    cnk_wal_names_free(&names);
    return lsn > wal->background.marked_lsn ? lsn : 0;
}

/* The other process may be the one whose blocks no start will read. So its mark is moved on, which stops it too. */
static int fence_both(cnk_wal *wal, uint64_t foreign_lsn) {
    char *from = cnk_wal_path(wal, foreign_lsn, CNK_WAL_USED_SUFFIX);
    char *to = cnk_wal_path(wal, foreign_lsn + 1, CNK_WAL_USED_SUFFIX);
    if (from && to) (void)wal->io->disk_ops->rename(wal->io->disk, from, to, NULL);
    cnk_free(from);
    cnk_free(to);

    chronik_error why = CHRONIK_ERROR_INIT;
    const int code = cnk_error(&why, CHRONIK_EIO, 0,
                               "another process has written to this log, through a mount that shares no locks with %s; "
                               "the last acknowledged records may be lost",
                               wal->dir);
    cnk_wal_fence(wal, &why);
    return code;
}

static int move_mark(cnk_wal *wal, const char *from, const char *to) {
    const chronik_io *io = wal->io;
    chronik_file *file = NULL;
    int code = io->disk_ops->rename(io->disk, from, to, NULL);
    if (code != CHRONIK_ENOTFOUND) return code;

    const uint64_t foreign_lsn = foreign_mark(wal);
    if (foreign_lsn > 0) return fence_both(wal, foreign_lsn);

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
    wal->background.mark_unsure = !from || !to || move_mark(wal, from, to) != 0;
    if (!wal->background.mark_unsure) wal->background.marked_lsn = lsn;
    cnk_free(from);
    cnk_free(to);
}
