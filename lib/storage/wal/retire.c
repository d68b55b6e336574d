/* A recycled file keeps old bytes behind its last block, so retired files are never recycled (spare.c).
 *
 * Retired spares are not deleted at once: accepted data counts on their room, and a full disk might not give it back. Each is opened,
 * sealed and freed in its turn, like any other file. */
#include "storage/wal/retire.h"

#include "storage/wal/internal.h"

uint64_t cnk_wal_retire_begin(cnk_wal *wal) {
    pthread_mutex_lock(&wal->mutex);
    const uint64_t below = wal->locked.retired_below = wal->locked.next_number;
    pthread_mutex_unlock(&wal->mutex);
    return below;
}

uint64_t cnk_wal_retire_advance(cnk_wal_port *port) {
    cnk_wal *wal = port->wal;
    uint64_t left = 0;
    pthread_mutex_lock(&wal->mutex);
    while (left < wal->locked.files_count && wal->locked.files[left]->number < wal->locked.retired_below) left++;
    const cnk_wal_file *open = wal->writer.open;
    const uint64_t number = open ? open->number : 0;
    const bool seals = open && number < wal->locked.retired_below && wal->locked.open_since_ns != 0;
    const bool opens = !open && left > 0 && !wal->locked.checkpoint_running;
    left += cnk_wal_reuse_retired(wal);
    if (cnk_wal_reuse_drop_is_due(wal)) cnk_wal_background_wake(wal);
    pthread_mutex_unlock(&wal->mutex);
    if (seals) (void)cnk_wal_seal_file(wal, (uint32_t)number, 0);
    if (opens) cnk_wal_checkpoint(port); /* its row opens the next spare of an idle log */
    return left;
}
