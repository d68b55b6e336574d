/* How the work of the index goes on: step by step, after a job, and at the end of a partition's turn. Owner: shard 0's thread. */
#include "search/indexer/jobs.h"

#include "platform/io/system.h"
#include "search/indexer/indexer.h"

#define PACE_NS UINT64_C(200000000)     /* producers are measured for so long at least */
#define BUSY_BYTES (UINT64_C(32) << 20) /* a second, for each processor */

const cnk_context cnk_indexer_context = {
    .principal = {"User:ANONYMOUS", 14}, .listener = {"INDEX", 5}, .client_id = {"", 0}};

void cnk_indexer_then(cnk_indexer *x, void (*step)(cnk_indexer *x)) {
    x->then = step;
    if (x->going) return;
    x->going = true;
    while (x->then) {
        void (*now)(cnk_indexer *) = x->then;
        x->then = NULL;
        now(x);
    }
    x->going = false;
}

void cnk_indexer_wake(cnk_indexer *x) {
    if (x->turning) return;
    if (!x->working) atomic_fetch_add(&x->rt->calls_open, 1); /* a stop waits for it */
    x->working = x->turning = true;
    cnk_indexer_then(x, x->turn_over);
}

/* A tenth of the time between two looks, which is fifty steps. */
static int64_t long_pause_ns(void) { return (int64_t)cnk_index_look_ms * 1000 * 1000 / 10; }

void cnk_indexer_pace_begin(cnk_indexer *x) {
    x->threads = cnk_index_threads ? cnk_index_threads : x->dedicated ? cnk_idle_threads_max() : cnk_idle_threads();
    x->threads = (unsigned)cnk_budget_scale(&x->rt->budget, CNK_BUDGET_INDEXER, x->threads);
    if (x->threads == 0) x->threads = 1;

    x->pace.always = cnk_conf_int(x->rt->conf, CNK_CONF_JOBS) != 0;
    x->pause_ns = x->pace.always ? long_pause_ns() : 0;
}

void cnk_indexer_dedicate(cnk_indexer *x, bool dedicated) {
    if (dedicated == x->dedicated) return;
    x->dedicated = dedicated;
    cnk_indexer_pace_begin(x);
}

/* A thread that runs only on idle processors still slows the busy ones: they share cores, caches and the disk. So it works for a fiftieth of the
 * time while producers are busy. It could not keep up with them anyway. */
void cnk_indexer_pace(cnk_indexer *x) {
    const uint64_t now = cnk_indexer_loop(x)->ops->now_ns(cnk_indexer_loop(x)->self);
    if (x->pace.always || x->dedicated || now - x->pace.producers.at_ns < PACE_NS) return;
    if (x->pace.rate_max == 0) x->pace.rate_max = BUSY_BYTES * cnk_processors();
    const bool busy = cnk_wal_pace_measure_busy(x->rt->wal, &x->pace.producers, now, x->pace.rate_max);
    x->pause_ns = busy ? long_pause_ns() : 0;
}

static void job_done(chronik_job *job) {
    cnk_indexer *x = CNK_CONTAINER(job, cnk_indexer, job);
    cnk_indexer_then(x, x->after);
}

void cnk_indexer_job(cnk_indexer *x, unsigned lane, int64_t (*step)(chronik_job *job), void (*then)(cnk_indexer *x)) {
    x->after = then;
    x->job = (chronik_job){.loop = cnk_indexer_loop(x), .step = step, .done = job_done};
    x->rt->io->jobs_ops->submit(x->rt->io->jobs, lane, &x->job);
}

void cnk_indexer_go_on(cnk_indexer *x) { cnk_indexer_then(x, x->turn); }

void cnk_indexer_part_end(cnk_indexer *x, bool again) {
    if (again) cnk_list_push_back(&x->due, &x->now->link);
    cnk_indexer_then(x, x->turn_over);
}

void cnk_indexer_part_failed(cnk_indexer *x) {
    if (x->now->leads) x->now->looked = false;
    cnk_indexer_part_end(x, false);
}

void cnk_indexer_fetch(const cnk_indexer *x, cnk_service_scan *f, const index_key *key, int64_t offset, uint32_t bytes,
                       void (*done)(cnk_service_scan *fetch)) {
    *f = (cnk_service_scan){.context = cnk_indexer_context,
                            .route = {.topic_id = key->topic, .partition = key->partition},
                            .offset = offset,
                            .local_end = INT64_MAX,
                            .bytes = bytes,
                            .uncounted = true,
                            .done = done};
    cnk_service_scan_begin(x->rt->shards[0].broker, f);
}
