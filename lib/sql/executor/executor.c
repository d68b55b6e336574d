/* Admits executions, gives them their turns, and ends them. Each has a timer; the executor itself has none.
 * Owner: shard 0's thread, except for `work`. */
#include "sql/executor/executor.h"

#include "broker/core/broker.h"
#include "platform/io/gate.h"
#include "platform/base/assert.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "platform/io/system.h"
#include "sql/executor/run.h"
#include "platform/io/stalls.h"

#define MS_NS UINT64_C(1000000)
#define TICK_NS (100 * MS_NS)
#define SLOW_NS (1000 * MS_NS)
#define BUSY_BYTES (UINT64_C(16) << 20) /* that producers write in a second, for each processor */
#define BUSY_NS (2000 * MS_NS)          /* outlasts a stall: producers that wait for the disk write nothing */

enum { BUSY_SHARE = 4 }; /* beside busy producers, all SQL gets a quarter of a processor */

static void begin_next(cnk_executor *e);

void cnk_executor_init(cnk_executor *e, cnk_runtime *rt, const struct cnk_query_service *searches) {
    e->rt = rt;
    e->searches = searches;
    cnk_list_init(&e->queries.waiting);
    cnk_list_init(&e->queries.running);
    cnk_list_init(&e->views.waiting);
    cnk_list_init(&e->views.running);
    cnk_list_init(&e->streams);
}

int cnk_executor_check(const cnk_executor *e, chronik_error *err) {
    if (!cnk_conf_bool(e->rt->conf, CNK_CONF_SQL_ENABLE))
        return cnk_error(err, CHRONIK_EUNSUPPORTED, 0, "SQL is turned off on this node: set sql.enable=true");
    if (e->rt->io->jobs_ops->lane_count > CHRONIK_LANE_QUERY)
        return cnk_io_gate_reserve(e->rt->io, 1u << CHRONIK_LANE_QUERY, err); /* unused, SQL has no thread */
    return cnk_error(err, CHRONIK_EUNSUPPORTED, 0,
                     "SQL needs threads of its own: set jobs=threads, or give the host's jobs CHRONIK_LANE_QUERY");
}

/* Each name has a NUL behind it. */
int cnk_executor_check_sources(const cnk_execution *x, chronik_error *err) {
    char why[CNK_RUNTIME_WHY_BYTES];
    if (x->sources->error) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");

    for (size_t at = 0; at < x->sources->len;) {
        const char *topic = (const char *)x->sources->data + at;
        if (!cnk_runtime_caller_may(x->caller, CNK_RIGHT_READ, CNK_RESOURCE_TOPIC, topic, why))
            return cnk_error(err, CHRONIK_ETOPICAUTH, 0, "%s", why);
        at += strlen(topic) + 1;
    }
    return 0;
}

static cnk_executor_queue *queue_of(const executor_run *run) {
    return run->x->for_view ? &run->executor->views : &run->executor->queries;
}

static bool has_run_long(const executor_run *run) {
    return run->running && cnk_executor_now_ns(run->executor) - run->started_ns >= SLOW_NS;
}

static void pace(cnk_executor *e) {
    const uint64_t now = cnk_executor_now_ns(e), ns = now - e->producers.at_ns;
    const size_t running = e->queries.running_count + e->views.running_count;
    const bool busy =
        ns >= TICK_NS && cnk_wal_pace_measure_busy(e->rt->wal, &e->producers, now, BUSY_BYTES * e->processors);
    if (busy && ns < BUSY_NS) e->busy_until_ns = now + BUSY_NS;
    atomic_store(&e->rest_ratio, now < e->busy_until_ns && running > 0 ? (unsigned)running * BUSY_SHARE - 1 : 0);
}

/* ---- the end -------------------------------------------------------------------------------------------------------- */

static cnk_executor_outcome outcome_of(int error) {
    switch (error) {
    case 0: return CNK_EXECUTOR_WHOLE;
    case CHRONIK_EINVAL:
    case CHRONIK_EUNKNOWNTOPIC:
    case CHRONIK_ETOPICAUTH: return CNK_EXECUTOR_INVALID;
    case CHRONIK_ETIMEDOUT: return CNK_EXECUTOR_TIMEOUT;
    case CHRONIK_EBUSY:
    case CHRONIK_ETOOLARGE:
    case CHRONIK_ENOSPC: return CNK_EXECUTOR_LIMIT;
    case CHRONIK_ECANCELED: return CNK_EXECUTOR_ABANDONED;
    default: return CNK_EXECUTOR_FAILED;
    }
}

static void run_free(executor_run *run) {
    const chronik_loop *loop = cnk_executor_loop(run->executor);
    if (run->timer) loop->ops->timer_free(loop->self, run->timer);
    for (size_t i = 0; i < run->topic_count; i++) {
        cnk_free(run->topics[i].bounds);
        cnk_free(run->topics[i].note);
        cnk_free(run->topics[i].version_note);
        cnk_free(run->topics[i].expired_note);
        cnk_free(run->topics[i].held_note);
        for (size_t n = 0; n < run->topics[i].view_note_count; n++) cnk_free(run->topics[i].view_notes[n]);
        cnk_decode_session_end(&run->topics[i].session);
    }
    cnk_free(run->topics);
    if (run->x->sources == &run->sources) run->x->sources = NULL;
    cnk_writer_free(&run->sources);
    cnk_meta_image_unref(run->image);
    cnk_reservation_end(&run->reservation);
    cnk_reservation_end(&run->loan);
    pthread_cond_destroy(&run->changed);
    pthread_mutex_destroy(&run->mutex);
    cnk_free(run);
}

/* Sends an owner's other views to the back of the queue, so that owners take turns. */
static void end_turn(cnk_executor *e, cnk_holder owner) {
    cnk_list *l = e->views.waiting.next;
    for (size_t i = 0; i < e->views.waiting_count; i++) {
        executor_run *run = CNK_CONTAINER(l, executor_run, link);
        l = l->next;
        if (cnk_holder_of(&run->x->caller->context) != owner) continue;

        cnk_list_remove(&run->link);
        cnk_list_push_back(&e->views.waiting, &run->link);
    }
}

static void finish(executor_run *run) {
    cnk_executor *e = run->executor;
    cnk_execution *x = run->x;
    cnk_list_remove(&run->link);
    if (run->running)
        queue_of(run)->running_count--;
    else
        queue_of(run)->waiting_count--;

    x->is_slow = has_run_long(run);
    if (x->for_view && run->running) end_turn(e, cnk_holder_of(&x->caller->context));
    if (!x->for_view) {
        if (!x->error) x->error = cnk_executor_check_sources(x, &x->err);
        cnk_counter_add(&e->outcomes[outcome_of(x->error)], 1);
        cnk_latency_add(&e->latency, cnk_executor_now_ns(e) - run->begun_ns);
    }
    if (x->error && !x->err.text[0]) cnk_error(&x->err, x->error, 0, "%s", chronik_strerror(x->error));
    run_free(run);
    x->run = NULL;
    if (e->stopping) cnk_sql_idle_close(&e->idle);
    begin_next(e);
    x->done(x);
    atomic_fetch_sub(&e->rt->calls_open, 1);
}

static void tick_after(const executor_run *run, uint64_t ns) {
    const chronik_loop *loop = cnk_executor_loop(run->executor);
    loop->ops->timer_set(loop->self, run->timer, loop->ops->now_ns(loop->self) + ns);
}

static void on_tick(void *arg) {
    executor_run *run = arg;
    cnk_execution *x = run->x;
    if (!x->for_view && cnk_executor_now_ns(run->executor) - run->timed_since_ns >= (uint64_t)x->timeout_ms * MS_NS)
        cnk_executor_run_end(run, CHRONIK_ETIMEDOUT);
    if (run->running || !atomic_load(&run->ended)) {
        if (x->for_view && has_run_long(run)) begin_next(run->executor);
        pace(run->executor);
        tick_after(run, TICK_NS);
        return;
    }
    x->error = cnk_executor_run_error(run, &x->err);
    if (x->error == CHRONIK_ETIMEDOUT)
        cnk_error(&x->err, x->error, 0, "the statement timed out while it waited for other statements: try again");
    finish(run);
}

void cnk_executor_cancel(cnk_execution *x) {
    if (!x->run) return;
    cnk_executor_run_end(x->run, CHRONIK_ECANCELED);
    cnk_reservation_cancel(&x->run->reservation);
    tick_after(x->run, 0);
}

void cnk_executor_stop(cnk_executor *e) {
    cnk_list *lists[] = {&e->queries.waiting, &e->queries.running, &e->views.waiting, &e->views.running};
    e->stopping = true;
    cnk_sql_idle_close(&e->idle);
    cnk_executor_streams_cancel(e);
    for (size_t i = 0; i < sizeof lists / sizeof lists[0]; i++)
        CNK_LIST_EACH (l, lists[i]) cnk_executor_cancel(CNK_CONTAINER(l, executor_run, link)->x);
}

/* ---- turns ---------------------------------------------------------------------------------------------------------- */

static int64_t work(chronik_job *job) {
    cnk_job_watch(false);

    executor_run *run = CNK_CONTAINER(job, executor_run, job);
    cnk_execution *x = run->x;
    run->working_since_ns = cnk_executor_now_ns(run->executor);
    if (!x->error) x->error = run->topics ? cnk_executor_run_check(run, &x->err) : CHRONIK_ENOMEM;
    if (!x->error) x->error = x->work(x, &x->err);
    return CHRONIK_JOB_DONE;
}

static void worked(chronik_job *job) { finish(CNK_CONTAINER(job, executor_run, job)); }

static void list_topics(executor_run *run) {
    const cnk_view view = cnk_shard_view_of(cnk_executor_shard(run), &run->x->caller->context);
    size_t it = 0;
    run->image = cnk_meta_image_ref((cnk_meta_image *)view.image);
    run->topics = cnk_calloc(cnk_shard_view_count(&view) + 1, sizeof *run->topics);
    for (const cnk_meta_topic *t; run->topics && (t = cnk_shard_view_next(&view, &it));) {
        run->topics[run->topic_count].is_readable =
            run->x->describes_topics && !t->settings.schedules &&
            cnk_shard_may_use(&run->x->caller->context, CNK_RIGHT_READ, CNK_RESOURCE_TOPIC, cnk_text_of(t->name));
        run->topics[run->topic_count++].meta = t;
    }
}

/* After a failure the job does no work. It still runs, since `done` must not be called inside cnk_executor_begin. */
static void on_reserved(cnk_reservation *reservation, int error) {
    executor_run *run = CNK_CONTAINER(reservation, executor_run, reservation);
    const chronik_io *io = run->executor->rt->io;
    run->x->error = error;
    if (error == CHRONIK_EBUSY) cnk_error(&run->x->err, error, 0, "%s", cnk_budget_why_busy(reservation));

    io->jobs_ops->submit(io->jobs, CHRONIK_LANE_QUERY, &run->job);
}

static void reserve(executor_run *run) {
    const cnk_executor *e = run->executor;
    const uint64_t now = cnk_executor_now_ns(e), left_ns = run->deadline_ns > now ? run->deadline_ns - now : 0;
    int rc = 0;
    if (!run->x->for_view)
        rc = cnk_reservation_begin(&run->reservation, cnk_executor_first_bytes(e), cnk_executor_loop(e),
                                   (int64_t)(left_ns / MS_NS), on_reserved);
    if (rc != CHRONIK_EAGAIN) on_reserved(&run->reservation, rc);
}

static void start(executor_run *run) {
    cnk_executor *e = run->executor;
    cnk_executor_queue *queue = queue_of(run);
    const chronik_loop *loop = cnk_executor_loop(e);
    cnk_list_remove(&run->link);
    cnk_list_push_back(&queue->running, &run->link);
    queue->waiting_count--;
    queue->running_count++;
    pace(e);
    list_topics(run);
    run->running = true;
    run->started_ns = cnk_executor_now_ns(e);
    run->now_ms = loop->ops->wall_ms(loop->self);
    run->deadline_ns = (run->x->for_view ? run->started_ns : run->begun_ns) + (uint64_t)run->x->timeout_ms * MS_NS;
    run->job = (chronik_job){.loop = loop, .step = work, .done = worked};
    reserve(run);
}

static size_t count_of(cnk_list *runs, uint64_t tenant) {
    size_t count = 0;
    CNK_LIST_EACH (l, runs) count += CNK_CONTAINER(l, executor_run, link)->x->caller->context.tenant == tenant;
    return count;
}

static size_t held_by(cnk_list *runs, cnk_holder holder) {
    size_t count = 0;
    CNK_LIST_EACH (l, runs) count += CNK_CONTAINER(l, executor_run, link)->reservation.holder == holder;
    return count;
}

static executor_run *first_view(cnk_list *runs, bool is_slow) {
    CNK_LIST_EACH (l, runs)
        if (CNK_CONTAINER(l, executor_run, link)->x->is_slow == is_slow) return CNK_CONTAINER(l, executor_run, link);
    return NULL;
}

/* Q62 */
static void begin_views(cnk_executor *e) {
    executor_run *quick = first_view(&e->views.running, false);
    if (quick && has_run_long(quick)) {
        if (!first_view(&e->views.running, true))
            quick->x->is_slow = true;
        else if (quick->x->may_yield && first_view(&e->views.waiting, false))
            cnk_executor_run_end(quick, CHRONIK_ECANCELED);
    }

    for (int is_slow = 0; is_slow < CNK_VIEW_THREADS; is_slow++) {
        executor_run *next = first_view(&e->views.waiting, is_slow);
        if (next && !first_view(&e->views.running, is_slow)) start(next);
    }
    CNK_ASSERT(e->views.running_count <= CNK_VIEW_THREADS);
}

/* One tenant never has all threads. */
static void begin_next(cnk_executor *e) {
    CNK_LIST_EACH (l, &e->queries.waiting) {
        executor_run *run = CNK_CONTAINER(l, executor_run, link);
        const uint64_t tenant = run->x->caller->context.tenant;
        if (e->queries.running_count == e->threads) break;

        const cnk_holder holder = run->reservation.holder;
        if (cnk_holder_exceeds(holder, held_by(&e->queries.running, holder), e->queries.running_count, 1, e->threads))
            continue;
        if (tenant == 0 || count_of(&e->queries.running, tenant) + 1 < e->threads) start(run);
    }
    begin_views(e);
}

static bool is_user_full(cnk_executor *e, const cnk_runtime_caller *caller) {
    const uint64_t tenant = caller->context.tenant;
    return tenant && count_of(&e->queries.waiting, tenant) >= CNK_EXECUTOR_WAITING_PER_USER_MAX;
}

bool cnk_executor_has_room(cnk_executor *e, const cnk_runtime_caller *caller) {
    const cnk_holder holder = cnk_holder_of(&caller->context);
    if (cnk_holder_has_reserve(holder, held_by(&e->queries.waiting, holder), 1, CNK_EXECUTOR_WAITING_MAX)) return true;

    return !is_user_full(e, caller) && e->queries.waiting_count < CNK_EXECUTOR_WAITING_MAX;
}

static int admit(cnk_executor *e, cnk_execution *x) {
    const int rc = cnk_executor_check(e, &x->err);
    if (rc) return rc;
    if (e->stopping) return cnk_error(&x->err, CHRONIK_ECANCELED, 0, "the node is stopping");
    if (x->for_view || cnk_executor_has_room(e, x->caller)) return 0;
    const bool user_full = is_user_full(e, x->caller);
    cnk_counter_add(&e->outcomes[CNK_EXECUTOR_LIMIT], 1);
    return cnk_error(&x->err, CHRONIK_EBUSY, 0, "%d statements%s are waiting for their turn: try again later",
                     user_full ? CNK_EXECUTOR_WAITING_PER_USER_MAX : CNK_EXECUTOR_WAITING_MAX,
                     user_full ? " of this user" : "");
}

static executor_run *run_new(cnk_executor *e, cnk_execution *x) {
    const chronik_loop *loop = cnk_executor_loop(e);
    executor_run *run = cnk_malloc(sizeof *run);
    if (!run) return NULL;

    /* A view that is not budgeted keeps its memory, since it would pause with less. */
    const uint64_t option = (uint64_t)cnk_conf_int(e->rt->conf, CNK_CONF_SQL_MEMORY);
    *run = (executor_run){.executor = e,
                          .x = x,
                          .spill_bytes = x->for_view && !x->is_budgeted ? option : e->rt->budget.statement_bytes,
                          .batches_max = option,
                          .reservation.pool = &e->rt->budget.sql,
                          .reservation.holder = x->for_view ? CNK_HOLDER_ANYBODY : cnk_holder_of(&x->caller->context),
                          .begun_ns = cnk_executor_now_ns(e),
                          .mutex = PTHREAD_MUTEX_INITIALIZER};
    run->loan = (cnk_reservation){.pool = &e->rt->budget.requests, .holder = run->reservation.holder};
    run->timed_since_ns = run->begun_ns;
    cnk_list_init(&run->link);
    cnk_list_init(&run->calls);
    if (cnk_condition_init(&run->changed)) {
        cnk_free(run);
        return NULL;
    }
    if (loop->ops->timer_new(loop->self, on_tick, run, &run->timer) == 0) return run;
    run_free(run);
    return NULL;
}

int cnk_executor_begin(cnk_executor *e, cnk_execution *x) {
    x->err = (chronik_error)CHRONIK_ERROR_INIT;
    x->error = admit(e, x);
    if (x->error) return x->error;
    executor_run *run = x->run = run_new(e, x);
    if (!run) return x->error = cnk_error(&x->err, CHRONIK_ENOMEM, 0, "out of memory");
    cnk_writer_growing(&run->sources, 0);
    if (!x->sources) x->sources = &run->sources;
    x->sources->len = 0;
    if (e->threads == 0) {
        e->threads = cnk_query_threads();
        e->processors = cnk_processors();
    }
    atomic_fetch_add(&e->rt->calls_open, 1);
    cnk_list_push_back(&queue_of(run)->waiting, &run->link);
    queue_of(run)->waiting_count++;
    tick_after(run, TICK_NS);
    begin_next(e);
    return 0;
}
