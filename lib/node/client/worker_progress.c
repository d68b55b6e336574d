/* See worker_progress.h. */
#include "node/client/worker_progress.h"

#include "node/client/consumer.h"
#include "node/client/worker_lease.h"

typedef struct job_survey {
    bool is_busy, is_due;
} job_survey;

static void survey_lease(const worker_lease *lease, job_survey *found) {
    const uint64_t now_ns = cnk_run_clock_at(lease->clock, cnk_client_worker_now_anywhere(lease->source->worker));

    for (const worker_job *job = lease->jobs; job < lease->jobs + lease->count; job++) {
        const bool runs = job->state == JOB_PASSING || (job->state == JOB_OPEN && now_ns < job->expires_ns);
        found->is_busy |= runs || job->due || job->sent;
        found->is_due |= job->due;
    }
}

cnk_worker_progress cnk_client_worker_settle(chronik_consumer *consumer) {
    client_worker *w = consumer->worker;
    job_survey found = {0};
    if (!w) return CNK_WORKER_SETTLED;

    pthread_mutex_lock(&w->mutex);
    const bool has_failed = w->closed || w->failed.error.code != 0;
    CNK_LIST_EACH (node, &w->sources) {
        worker_source *s = CNK_CONTAINER(node, worker_source, node);
        if (w->closed) break;
        CNK_LIST_EACH (l, &s->leases) survey_lease(CNK_CONTAINER(l, worker_lease, node), &found);
    }
    pthread_mutex_unlock(&w->mutex);

    if (found.is_due) cnk_client_worker_wake(w);
    if (found.is_busy) return CNK_WORKER_BUSY;
    return has_failed ? CNK_WORKER_FAILED : CNK_WORKER_SETTLED;
}
