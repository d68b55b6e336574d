/* The background job: frees files, and writes checkpoints, footers and spares. Each step does what is due next. Steps
 * are short, so that other work of the BACKGROUND lane gets its turn. */
#include "storage/wal/internal.h"

int64_t cnk_wal_background_step(chronik_job *job) {
    cnk_wal *wal = CNK_CONTAINER(job, cnk_wal, background.job);
    const int64_t cut_pause = cnk_wal_cut_step(wal);
    cnk_wal_space_step(wal);
    pthread_mutex_lock(&wal->mutex);
    bool filling = cnk_wal_spare_under_way(wal, NULL) != NULL;
    cnk_wal_spares_yield(wal);
    cnk_wal_file *free_file = cnk_wal_files_next_free(wal), *footer = cnk_wal_footer_next(wal);
    bool checkpoint = cnk_wal_checkpoint_state_of(wal) == CHECKPOINT_WRITING;
    bool wait = cnk_wal_now_ns(wal) < cnk_wal_spare_not_before_ns(wal);
    if (!wait) cnk_wal_space_forget_oversize(wal);
    bool wanted = cnk_wal_spare_due(wal), prepare = wanted && !wait;
    const bool mark = cnk_wal_marks_have_work(wal), drop = cnk_wal_reuse_drop_is_due(wal);
    bool rest = !filling && !free_file && !footer && !checkpoint && !prepare && !mark && !drop;
    if (rest && cnk_wal_cut_is_pending(wal)) {
        pthread_mutex_unlock(&wal->mutex);
        return cut_pause;
    }
    if (rest || (atomic_load(&wal->fenced) && !filling)) {
        rest = true;
        wal->locked.background_scheduled = false;
        if (wanted && !prepare) cnk_wal_spare_retry_later(wal);
        if (atomic_load(&wal->shutdown) || atomic_load(&wal->fenced)) cnk_wal_ports_wake(wal);
    }
    CNK_INVARIANTS(cnk_wal_check(wal));
    pthread_mutex_unlock(&wal->mutex);
    if (rest) return CHRONIK_JOB_DONE;
    if (mark)
        cnk_wal_marks_step(wal);
    else if (free_file)
        cnk_wal_free_step(wal, free_file);
    else if (checkpoint)
        cnk_wal_checkpoint_step(wal);
    else if (filling || (prepare && !footer))
        cnk_wal_spare_step(wal);
    else if (footer)
        cnk_wal_footer_step(wal, footer);
    else
        cnk_wal_reuse_drop_step(wal);
    return !free_file && !checkpoint && !footer ? cnk_wal_spare_pause(wal) : 0;
}
