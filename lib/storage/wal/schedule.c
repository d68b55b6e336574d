/* Decides when the log's work is done.
 *
 * One rule holds it together: when work is due, a job, a message or the timer is pending. Code that makes work due wakes its owner
 * before it releases the log's mutex. Work that is due later, or has to be tried again, is the timer's. */
#include "platform/base/mem.h"
#include "storage/wal/internal.h"

#define NS(ms) ((ms)*UINT64_C(1000000))

struct cnk_wal_schedule { /* [mutex] */
    cnk_wal *wal;

    chronik_job job; /* the background job */
    bool is_job_scheduled;
    bool has_deferred_work;

    uint64_t timer_at_ns; /* UINT64_MAX: it is off */
    bool watch_sleeps;    /* the timer is not set for a look of hang.c, so the next commit sets it */
};

static uint64_t least(uint64_t a, uint64_t b) { return a < b ? a : b; }
static uint64_t most(uint64_t a, uint64_t b) { return a > b ? a : b; }

/* ---- waking ----------------------------------------------------------------------------------------------------- */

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

void cnk_wal_fence(cnk_wal *wal, const chronik_error *why) {
    pthread_mutex_lock(&wal->mutex);
    if (!atomic_load(&wal->fenced)) {
        wal->locked.why = *why;
        atomic_store_explicit(&wal->fenced, true, memory_order_release);
        cnk_wal_ports_wake(wal);
        if (wal->locked.ports_count > 0) cnk_wal_writer_wake(wal); /* it gives the ports' blocks back */
    }
    pthread_mutex_unlock(&wal->mutex);
}

/* ---- the background job ----------------------------------------------------------------------------------------- */

void cnk_wal_background_wake(cnk_wal *wal) {
    cnk_wal_schedule *s = wal->schedule;
    if (s->is_job_scheduled || atomic_load(&wal->fenced) || cnk_wal_is_drained(wal)) return;

    s->is_job_scheduled = true;
    wal->io->jobs_ops->submit(wal->io->jobs, CHRONIK_LANE_BACKGROUND, &s->job);
}

bool cnk_wal_background_is_idle(const cnk_wal *wal) { return !wal->schedule->is_job_scheduled; }
void cnk_wal_background_defer(cnk_wal *wal) { wal->schedule->has_deferred_work = true; }

void cnk_wal_background_start(cnk_wal *wal) {
    if (wal->schedule->has_deferred_work) cnk_wal_background_wake(wal);
    wal->schedule->has_deferred_work = false;
}

typedef struct due_work {
    cnk_wal_file *free_file, *footer;
    bool mark, checkpoint, filling, new_spare, expired_file;
    bool spare_later; /* one is due, and the last attempt has failed a moment ago */
} due_work;

static due_work find_work(cnk_wal *wal) {
    const bool may_try = cnk_wal_now_ns(wal) >= cnk_wal_spare_not_before_ns(wal);
    cnk_wal_spares_yield(wal);
    if (may_try) cnk_wal_space_forget_oversize(wal);

    const bool spare = cnk_wal_spare_due(wal);
    return (due_work){.free_file = cnk_wal_files_next_free(wal),
                      .footer = cnk_wal_footer_next(wal),
                      .mark = cnk_wal_marks_have_work(wal),
                      .checkpoint = cnk_wal_checkpoint_state_of(wal) == CHECKPOINT_WRITING,
                      .filling = cnk_wal_spare_under_way(wal, NULL) != NULL,
                      .new_spare = spare && may_try,
                      .expired_file = cnk_wal_reuse_drop_is_due(wal),
                      .spare_later = spare && !may_try};
}

static bool has_work(const due_work *due) {
    return due->free_file || due->footer || due->mark || due->checkpoint || due->filling || due->new_spare ||
           due->expired_file;
}

/* Marks are tiny, and come first. Freeing comes before preparing, since a recycled file costs no zeros. A footer comes before a new
 * spare, since it may let a file be freed. */
static void work(cnk_wal *wal, const due_work *due) {
    if (due->mark)
        cnk_wal_marks_step(wal);
    else if (due->free_file)
        cnk_wal_free_step(wal, due->free_file);
    else if (due->checkpoint)
        cnk_wal_checkpoint_step(wal);
    else if (due->filling || (due->new_spare && !due->footer))
        cnk_wal_spare_step(wal);
    else if (due->footer)
        cnk_wal_footer_step(wal, due->footer);
    else
        cnk_wal_reuse_drop_step(wal);
}

/* Each step does one piece of work. Steps are short, so that other jobs of the lane get their turn. */
static int64_t background_step(chronik_job *job) {
    cnk_wal_schedule *s = CNK_CONTAINER(job, cnk_wal_schedule, job);
    cnk_wal *wal = s->wal;
    const int64_t cut_pause_ns = cnk_wal_cut_step(wal);
    cnk_wal_space_step(wal);

    pthread_mutex_lock(&wal->mutex);
    const due_work due = find_work(wal);
    const bool only_cuts = !has_work(&due) && cnk_wal_cut_is_pending(wal);
    const bool ends = !only_cuts && (!has_work(&due) || (atomic_load(&wal->fenced) && !due.filling));
    if (ends) {
        s->is_job_scheduled = false;
        if (due.spare_later) cnk_wal_spare_retry_later(wal);
        if (atomic_load(&wal->shutdown) || atomic_load(&wal->fenced)) cnk_wal_ports_wake(wal);
    }
    CNK_INVARIANTS(cnk_wal_check(wal));
    pthread_mutex_unlock(&wal->mutex);

    if (ends) return CHRONIK_JOB_DONE;
    if (only_cuts) return cut_pause_ns;

    work(wal, &due);
    return due.free_file || due.checkpoint || due.footer ? 0 : cnk_wal_spare_pause(wal);
}

/* ---- the timer -------------------------------------------------------------------------------------------------- */

/* Returns when something has to be looked after, or UINT64_MAX. Work that is overdue has been tried, so it gets a pause. */
static uint64_t next_due_ns(const cnk_wal *wal, uint64_t now_ns) {
    const uint64_t retry_ns = now_ns + NS(CNK_WAL_FULL_RETRY_MS), soon_ns = now_ns + NS(CNK_WAL_WITNESS_MS);
    if (atomic_load(&wal->fenced)) return UINT64_MAX;

    const uint64_t old_ns = cnk_wal_files_old_ns(wal), shrink_ns = cnk_wal_shrink_due_ns(wal);
    uint64_t at_ns = old_ns >= now_ns ? old_ns : retry_ns;
    at_ns = least(at_ns, shrink_ns > now_ns ? shrink_ns : now_ns + NS(CNK_WAL_SHRINK_RETRY_MS));

    const bool data_waits = cnk_wal_files_open(wal) && cnk_wal_space_waiting_bytes(wal) > 0;
    if (data_waits || cnk_wal_spare_awaits_timer(wal)) at_ns = least(at_ns, retry_ns);
    if (cnk_wal_writer_needs_witness(wal)) at_ns = least(at_ns, soon_ns);
    if (!atomic_load(&wal->shutdown)) at_ns = least(at_ns, most(cnk_wal_marks_due_ns(wal), soon_ns));

    at_ns = least(at_ns, most(cnk_wal_checkpoint_due_ns(wal), now_ns + 1));
    return least(at_ns, cnk_wal_hang_due_ns(wal, now_ns));
}

void cnk_wal_timer_arm(cnk_wal_port *port) {
    cnk_wal *wal = port->wal;
    cnk_wal_schedule *s = wal->schedule;
    if (!port->timer) return;
    const uint64_t now_ns = port->loop->ops->now_ns(port->loop->self);

    pthread_mutex_lock(&wal->mutex);
    const uint64_t at_ns = next_due_ns(wal, now_ns);
    const bool is_sooner = at_ns < s->timer_at_ns;
    if (is_sooner) s->timer_at_ns = at_ns;
    s->watch_sleeps = wal->hang.changed && at_ns > now_ns + CNK_WAL_HANG_LOOK_NS;
    CNK_INVARIANTS(cnk_wal_check(wal));
    pthread_mutex_unlock(&wal->mutex);

    if (is_sooner) port->loop->ops->timer_set(port->loop->self, port->timer, at_ns);
}

void cnk_wal_timer_need(cnk_wal *wal, uint64_t by_ns) {
    if (wal->schedule->timer_at_ns > by_ns && wal->locked.ports_count > 0) cnk_wal_port_post_wake(wal->locked.ports[0]);
}

void cnk_wal_timer_fire(void *arg) {
    cnk_wal_port *port = arg;
    cnk_wal *wal = port->wal;
    const uint64_t now_ns = port->loop->ops->now_ns(port->loop->self);

    /* This comes first: a writer that is woken below has not waited for the disk yet. */
    cnk_wal_hang_look(wal, now_ns);

    pthread_mutex_lock(&wal->mutex);
    wal->schedule->timer_at_ns = UINT64_MAX;

    /* If data waits for room, the entries in the open file may be the ones that could leave. */
    const bool data_waits = cnk_wal_space_waiting_bytes(wal) > 0;
    if (now_ns >= cnk_wal_files_old_ns(wal) || (data_waits && cnk_wal_open_file_is_used_up(wal)) ||
        cnk_wal_shrinks(wal, now_ns))
        cnk_wal_files_seal_early(wal);
    cnk_wal_writer_witness_if_quiet(wal, now_ns);

    if (cnk_wal_spare_awaits_timer(wal) || (data_waits && cnk_wal_is_of_node(wal))) cnk_wal_background_wake(wal);
    if (data_waits) cnk_wal_room_update(wal);
    cnk_wal_used_advance(wal, now_ns);
    pthread_mutex_unlock(&wal->mutex);

    cnk_wal_checkpoint_if_due(wal);
    cnk_wal_synced_note(port, now_ns);
    cnk_wal_timer_arm(port);
}

void cnk_wal_watch_enable(cnk_wal *wal) { wal->schedule->watch_sleeps = true; }

/* The first commit after a rest may hang, so the timer has to run. The first port sets it without a message, because a message
 * would keep its loop from running the commit. */
void cnk_wal_watch_wake(cnk_wal_port *port) {
    cnk_wal *wal = port->wal;
    cnk_wal_schedule *s = wal->schedule;
    if (!s->watch_sleeps) return;

    s->watch_sleeps = false;
    if (!port->timer) {
        if (!atomic_load(&wal->shutdown)) cnk_wal_port_post_wake(wal->locked.ports[0]);
        return;
    }

    const uint64_t at_ns = port->loop->ops->now_ns(port->loop->self) + CNK_WAL_HANG_LOOK_NS;
    if (s->timer_at_ns <= at_ns) return;
    s->timer_at_ns = at_ns;
    port->loop->ops->timer_set(port->loop->self, port->timer, at_ns);
}

cnk_wal_schedule *cnk_wal_schedule_new(cnk_wal *wal) {
    cnk_wal_schedule *s = cnk_calloc(1, sizeof *s);
    if (s) *s = (cnk_wal_schedule){.wal = wal, .job.step = background_step, .timer_at_ns = UINT64_MAX};
    return s;
}

/* ---- invariants ------------------------------------------------------------------------------------------------- */

/* Nothing that the background job could do may be left while it is idle. */
void cnk_wal_schedule_check(const cnk_wal *wal) {
    if (wal->schedule->is_job_scheduled || atomic_load(&wal->fenced) || atomic_load(&wal->shutdown)) return;

    /* Unused files that recovery has discarded wait for the first commit. */
    CNK_WAL_FILES_EACH (f, wal) {
        const bool is_free = f->state == FILE_FREE && atomic_load(&f->pins) == 0;
        CNK_ASSERT(!is_free || (f->found && f->uid == 0));
        CNK_ASSERT(!f->footer_wanted || wal->schedule->has_deferred_work);
    }

    CNK_ASSERT(cnk_wal_checkpoint_state_of(wal) != CHECKPOINT_WRITING);
    CNK_ASSERT(!cnk_wal_marks_have_work(wal));
    CNK_ASSERT(!cnk_wal_writer_waits(wal) || cnk_wal_spare_awaits_timer(wal));
    CNK_ASSERT(cnk_wal_files_early_seal(wal) != SEAL_NEEDS_SPARE || cnk_wal_spare_awaits_timer(wal));
}
