/* All phases of a search go on, read and run jobs through these functions.
 *
 * The jobs of all searches together take half of the lane COMPUTE, since producers' conversions and TLS handshakes wait for it, too.
 * On a query node they take all of it.
 * Owner: shard 0's thread. */
#include "search/query/jobs.h"

enum { FEW_BYTES = 48 << 10 };

/* What is answered at once comes back here from inside, and there may be many of them. */
void cnk_query_go_on(query_search *s) {
    s->again = true;
    if (s->going) return;
    s->going = true;
    while (s->again) {
        s->again = false;
        s->step(s);
    }
    s->going = false;
}

bool cnk_query_check_given_up(query_search *s) {
    if ((!s->waiter && s->number == 0) || s->rt->shards[0].draining) atomic_store(&s->stopped, true);
    return atomic_load(&s->stopped) || s->error;
}

/* ---- jobs ------------------------------------------------------------------------------------------------------------- */

uint64_t cnk_query_now_ns(const query_search *s) { return s->rt->io->jobs_ops->now_ns(s->rt->io->jobs); }

static void jobs_begin(cnk_query_service *all) {
    const chronik_io *io = all->rt->io;
    for (cnk_list *l; all->jobs_running < all->threads && (l = cnk_list_pop_front(&all->jobs));) {
        all->jobs_running++;
        io->jobs_ops->submit(io->jobs, CHRONIK_LANE_COMPUTE, &CNK_CONTAINER(l, search_job, link)->job);
    }
}

static void job_queue(void *arg) {
    search_job *job = arg;
    job->waits = NULL;
    job->job = (chronik_job){.loop = job->job.loop, .step = job->job.step, .done = job->job.done};
    cnk_list_push_back(&job->search->service->jobs, &job->link);
    jobs_begin(job->search->service);
}

static void job_done(chronik_job *done) {
    search_job *job = CNK_CONTAINER(done, search_job, job);
    job->search->service->jobs_running--;
    jobs_begin(job->search->service);
    if (job->error && !job->search->error) job->search->error = job->error;
    if (job->waits)
        cnk_decode_schemas_wait(&job->waits->schemas, job_queue, job);
    else
        job->done(job);
}

void cnk_query_job_submit(query_search *s, search_job *job, int64_t (*step)(chronik_job *job),
                          void (*done)(search_job *job)) {
    *job =
        (search_job){.job = {.loop = s->rt->shards[0].loop, .step = step, .done = job_done}, .search = s, .done = done};
    job_queue(job);
}

void cnk_query_job_fail(search_job *job, int error, cnk_decoder *decoder) {
    if (error == CHRONIK_EAGAIN)
        job->waits = decoder;
    else
        job->error = error;
}

/* ---- reads ------------------------------------------------------------------------------------------------------------ */

/* Of a few offsets, not much more than these is read. */
static uint32_t bytes_for(const search_target *t, uint64_t offsets, uint32_t most) {
    const uint64_t bytes = offsets < t->step ? offsets * most / t->step * 9 / 8 + FEW_BYTES : most;
    return bytes < most ? (uint32_t)bytes : most;
}

void cnk_query_fetch_range(query_search *s, cnk_service_scan *f, const search_target *t, cnk_offsets offsets,
                           void (*done)(cnk_service_scan *fetch)) {
    const int idle = f->offset == offsets.from && !f->error ? f->idle : 0;
    *f = (cnk_service_scan){.context = s->caller.context,
                            .route = cnk_query_route(t),
                            .offset = offsets.from,
                            .local_end = t->local_end,
                            .bytes = bytes_for(t, (uint64_t)(offsets.to - offsets.from), s->service->fetch_bytes),
                            .wait_ms = CNK_SERVICE_SCAN_WAIT_MS,
                            .idle = idle,
                            .done = done,
                            .arg = s};
    cnk_service_scan_begin(s->rt->shards[0].broker, f);
}

void cnk_query_times_ask(query_search *s, search_times *times, cnk_list_offsets_part *parts, size_t count, bool here,
                         void (*done)(cnk_list_offsets *op)) {
    times->context = s->caller.context;
    times->context.deadline_ns = cnk_query_now_ns(s) + CNK_SERVICE_SCAN_TIMEOUT_MS * UINT64_C(1000000);
    times->op = (cnk_list_offsets){.context = &times->context,
                                   .read_committed = true,
                                   .any_replica = here,
                                   .parts = parts,
                                   .part_count = count,
                                   .done = done};
    const int rc = count > 0 ? cnk_broker_list_offsets(s->rt->shards[0].broker, &times->op) : CNK_DONE;
    if (rc == CNK_PENDING) return;
    for (size_t i = 0; rc < 0 && i < count; i++) parts[i].error = rc;
    done(&times->op);
}

void cnk_query_floor_raise(search_target *t, int64_t offset) {
    if (offset < 0 || offset > t->low) offset = t->low;
    if (offset > t->floor) t->floor = offset;
}

int64_t cnk_query_window_take(search_target *t) {
    const uint64_t offsets = t->window < t->step ? t->window : t->step;
    if (t->window < SEARCH_WINDOW_MAX) t->window *= 8;
    return (int64_t)offsets;
}
