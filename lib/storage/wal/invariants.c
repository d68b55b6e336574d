/* What must hold whenever the log's mutex is released. Test builds check it at the end of each step of the writer, the
 * background job and a port.
 *
 * The checks read only what the mutexes guard. They leave out `room`, which appends change at any time, and values that
 * recovery took from the disk. */
#include "storage/wal/internal.h"

static void check_port(cnk_wal_port *port) {
    pthread_mutex_lock(&port->mutex);
    uint64_t pending = port->locked.open ? port->locked.open->payload_bytes : 0;
    for (const cnk_wal_block *b = port->locked.sealed.first; b; b = b->next) pending += b->payload_bytes;

    CNK_ASSERT(pending == port->locked.pending_bytes);
    CNK_ASSERT(pending <= port->locked.unsynced_bytes);
    CNK_ASSERT(port->locked.blocks_in_flight > 0 || pending == port->locked.unsynced_bytes);
    CNK_ASSERT(port->locked.blocks_in_flight > 0 || !port->locked.done.first);
    CNK_ASSERT(port->locked.done_posted || !port->locked.done.first);
    pthread_mutex_unlock(&port->mutex);
}

/* The same for the background job. What recovery has left to do waits for the first port, or the first commit. */
static void check_background_rests(const cnk_wal *wal) {
    CNK_WAL_FILES_EACH (f, wal) {
        const bool is_free = f->state == FILE_FREE && atomic_load(&f->pins) == 0;
        CNK_ASSERT(!is_free || (f->found && f->uid == 0));
        CNK_ASSERT(!f->footer_wanted || f->found);
    }

    CNK_ASSERT(cnk_wal_checkpoint_state_of(wal) != CHECKPOINT_WRITING);
    CNK_ASSERT(!cnk_wal_marks_have_work(wal));

    /* The first port's timer tries again for a spare that could not be made. */
    CNK_ASSERT(!cnk_wal_writer_waits(wal) || cnk_wal_spare_awaits_timer(wal));
}

void cnk_wal_check(const cnk_wal *wal) {
    cnk_wal_files_check(wal);
    cnk_wal_space_check(wal);
    cnk_wal_checkpoints_check(wal);
    cnk_wal_writer_check(wal);
    cnk_wal_marks_check(wal);
    for (size_t n = 0; n < wal->locked.ports_count; n++) check_port(wal->locked.ports[n]);

    /* Pending work has a wake-up, unless the log has stopped working. */
    if (atomic_load(&wal->fenced) || atomic_load(&wal->shutdown)) return;
    if (!wal->locked.background_scheduled) check_background_rests(wal);
}
