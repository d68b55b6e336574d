/* What must hold whenever the log's mutex is released. Test builds check it at the end of each step of the writer, the
 * background job and a port.
 *
 * Each machine checks its own state. The checks read only what the mutexes guard. They leave out `room`, which appends change at any time, and values that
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

void cnk_wal_check(const cnk_wal *wal) {
    cnk_wal_files_check(wal);
    cnk_wal_space_check(wal);
    cnk_wal_checkpoints_check(wal);
    cnk_wal_writer_check(wal);
    cnk_wal_marks_check(wal);
    cnk_wal_schedule_check(wal);
    for (size_t n = 0; n < wal->locked.ports_count; n++) check_port(wal->locked.ports[n]);
}
