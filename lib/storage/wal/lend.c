/* Lets a deletion free space on a disk without a free block.
 *
 * A file or a pack that has a live entry goes only after a new pack and a checkpoint were written, and these need space. So the log
 * cuts a part of its reserve off the end of the open file. It does so once for a file, and only after a deletion: the program that
 * has filled the disk may take this space too.
 *
 * Crash rule: the cut removes no block, and leaves room for the footer. So recovery accepts the file with either size. */
#include "storage/wal/internal.h"

static uint64_t least(uint64_t a, uint64_t b) { return a < b ? a : b; }

void cnk_wal_deleted_note(const cnk_wal_stream *s, uint64_t last_index) {
    if (!s->wal->options.is_emptied) return;
    for (size_t n = 0; n < s->extents.count; n++) {
        const cnk_wal_extent *x = cnk_wal_extents_nth(&s->extents, n);
        if (x->row.e.index > last_index) break;
        if (x->file) atomic_fetch_add(&x->file->deleted_bytes, cnk_wal_entry_charge(s->wal, x->row.e.len));
    }
}

/* Data never uses the reserve, so accepted data still fits. In a small file, half of the rest is the headroom. wal->mutex held. */
static uint64_t loan_of(const cnk_wal *wal, const cnk_wal_file *f) {
    size_t rows;
    uint64_t taken;
    cnk_wal_pending(wal, &rows, &taken);
    const cnk_wal_commit_size commit = cnk_wal_writer_commit_size(wal);
    taken += f->used + commit.bytes + cnk_wal_file_room_needed(f, commit.blocks + rows, commit.rows + rows);
    if (f->lent_bytes > 0 || taken >= f->bytes) return 0;
    const uint64_t share = (f->bytes - taken) / (f->bytes < 2 * wal->reserve_bytes ? 4 : 2);
    return least(share, wal->reserve_bytes / 2) / CNK_WAL_ALIGN * CNK_WAL_ALIGN;
}

/* The writer may have sealed the file meanwhile, and taken the loan off its size. */
static void take_back(cnk_wal *wal, cnk_wal_file *f, uint64_t bytes) {
    pthread_mutex_lock(&wal->mutex);
    if (f->lent_bytes == 0) cnk_wal_file_resize(f, f->bytes + bytes);
    f->lent_bytes = 0;
    cnk_wal_room_update(wal);
    pthread_mutex_unlock(&wal->mutex);
}

void cnk_wal_lend_step(cnk_wal *wal) {
    const chronik_io *io = wal->io;
    chronik_disk_space space;
    if (!wal->options.is_emptied || !atomic_load(&wal->full) || !atomic_load(&wal->has_deleted)) return;
    if (io->disk_ops->space(io->disk, wal->dir, NULL, &space) != 0 || space.total_bytes == 0) return;
    if (space.usable_bytes >= wal->reserve_bytes) return;
    pthread_mutex_lock(&wal->mutex);
    cnk_wal_file *f = cnk_wal_files_open(wal);
    const uint64_t bytes = f && !wal->locked.tight && !atomic_load(&wal->fenced) ? loan_of(wal, f) : 0;
    const uint64_t end = bytes > 0 ? f->bytes - bytes : 0;
    if (bytes > 0) {
        f->lent_bytes = bytes;
        atomic_store(&wal->has_deleted, false);
        cnk_wal_room_update(wal);
    }
    pthread_mutex_unlock(&wal->mutex);
    if (bytes > 0 && io->disk_ops->truncate(io->disk, f->handle, end, NULL) != 0) take_back(wal, f, bytes);
}
