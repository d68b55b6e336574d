/* Wakes the writer, the background job and the ports. Fences the log, and wakes the ports and the writer to learn of
 * it. */
#include "storage/wal/internal.h"

void cnk_wal_port_post_wake(cnk_wal_port *port) {
    if (port->wake_posted) return;
    port->wake_posted = true;
    port->loop->ops->post(port->loop->self, &port->wake_post);
}

void cnk_wal_ports_wake(cnk_wal *wal) {
    for (size_t n = 0; n < wal->locked.ports_count; n++) cnk_wal_port_post_wake(wal->locked.ports[n]);
}

/* Once every port has drained, the owner may free the log at any moment. So no job may start, although a reader may still give
 * a pinned file back. The next start frees that file. */
bool cnk_wal_is_drained(const cnk_wal *wal) {
    if (!atomic_load(&wal->shutdown)) return false;
    for (size_t n = 0; n < wal->locked.ports_count; n++)
        if (!wal->locked.ports[n]->is_drained) return false;
    return true;
}

/* The first commit after a rest may hang, so the timer has to run. The first port sets it without a message, because a message
 * would keep its loop from running the commit. wal->mutex held. */
void cnk_wal_watch_wake(cnk_wal_port *port) {
    cnk_wal *wal = port->wal;
    if (!wal->locked.watch_sleeps) return;

    wal->locked.watch_sleeps = false;
    if (!port->timer) {
        if (!atomic_load(&wal->shutdown)) cnk_wal_port_post_wake(wal->locked.ports[0]);
        return;
    }
    const uint64_t at_ns = port->loop->ops->now_ns(port->loop->self) + CNK_WAL_HANG_LOOK_NS;
    if (wal->locked.timer_armed && wal->locked.timer_at_ns <= at_ns) return;
    wal->locked.timer_armed = true;
    wal->locked.timer_at_ns = at_ns;
    port->loop->ops->timer_set(port->loop->self, port->timer, at_ns);
}

void cnk_wal_background_wake(cnk_wal *wal) {
    if (wal->locked.background_scheduled || atomic_load(&wal->fenced) || cnk_wal_is_drained(wal)) return;
    wal->locked.background_scheduled = true;
    wal->io->jobs_ops->submit(wal->io->jobs, CHRONIK_LANE_BACKGROUND, &wal->background.job);
}

void cnk_wal_fence(cnk_wal *wal, const chronik_error *why) {
    pthread_mutex_lock(&wal->mutex);
    if (!atomic_load(&wal->fenced)) {
        wal->locked.why = *why;
        atomic_store_explicit(&wal->fenced, true, memory_order_release);
        cnk_wal_ports_wake(wal);
        if (wal->locked.ports_count > 0)
            cnk_wal_writer_wake(wal); /* while it is being opened, there is nothing to give back */
    }
    pthread_mutex_unlock(&wal->mutex);
}
