/* See full.h. */
#include "storage/wal/full.h"

#include "storage/wal/internal.h"

/* The log's mutex is held. */
static bool may_free_a_file(cnk_wal *wal) {
    if (cnk_wal_files_count(wal, FILE_FREE) > 0) return true;
    if (cnk_wal_checkpoint_state_of(wal) != CHECKPOINT_IDLE || cnk_wal_checkpoint_due_ns(wal) != UINT64_MAX)
        return true;
    return cnk_wal_files_early_seal(wal) != SEAL_UNWANTED ||
           (cnk_wal_open_file_is_used_up(wal) && cnk_wal_spare_may_follow(wal));
}

bool cnk_wal_is_at_rest(cnk_wal_port *port) {
    cnk_wal *wal = port->wal;
    if (cnk_wal_space_waiting_bytes(wal) == 0 || port->rewrite.done || !cnk_wal_spent(wal)) return false;
    if (cnk_wal_port_durable(port) < cnk_wal_port_appended(port)) return false;
    pthread_mutex_lock(&wal->mutex);
    const bool busy = !cnk_wal_background_is_idle(wal) || cnk_wal_spare_due(wal) || may_free_a_file(wal);
    pthread_mutex_unlock(&wal->mutex);
    return !busy;
}

bool cnk_wal_fullness_begin(cnk_wal_fullness *f, cnk_wal_port *port, bool dense) {
    cnk_wal *wal = port->wal;
    const bool rests = dense && cnk_wal_is_at_rest(port);
    f->resting_need = 0;
    if (!rests && f->state == CNK_WAL_NOT_FULL) return true;
    pthread_mutex_lock(&wal->mutex);
    if (f->rows != cnk_wal_port_appended(port) || f->next_number != cnk_wal_files_next_number(wal))
        f->state = CNK_WAL_NOT_FULL;
    if (f->state == CNK_WAL_YIELDING && cnk_wal_background_is_idle(wal)) f->state = CNK_WAL_YIELDED;
    if (rests) f->resting_need = cnk_wal_space_file_bytes(wal);
    pthread_mutex_unlock(&wal->mutex);
    return f->state != CNK_WAL_YIELDING;
}

/* A full log forgets the size after each refusal. Otherwise one large entry would keep it from making files for small ones. */
bool cnk_wal_fullness_refused(cnk_wal_fullness *f, cnk_wal_port *port) {
    cnk_wal *wal = port->wal;
    pthread_mutex_lock(&wal->mutex);
    const uint64_t need = cnk_wal_space_file_bytes(wal);
    const bool is_known = f->state == CNK_WAL_FULL && need >= f->need;
    const bool is_stuck = need > 0 && need == f->resting_need;
    if (is_stuck && !is_known) {
        f->state = f->state == CNK_WAL_NOT_FULL ? CNK_WAL_YIELDING : CNK_WAL_FULL;
        f->need = need;
        f->rows = cnk_wal_port_appended(port);
        f->next_number = cnk_wal_files_next_number(wal);
    }
    if (is_stuck || is_known) {
        cnk_wal_space_forget_file(wal);
        cnk_wal_background_wake(wal);
    }
    pthread_mutex_unlock(&wal->mutex);
    return f->state == CNK_WAL_FULL && (is_stuck || is_known);
}
