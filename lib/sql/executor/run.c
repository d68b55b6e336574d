/* See run.h. Shard 0's thread never waits for the query thread. */
#include "sql/executor/run.h"

#include "platform/base/assert.h"
#include "platform/base/error.h"
#include "platform/io/posix.h"
#include "platform/io/system.h"

enum {
    WORK_NS = 1000 * 1000,         /* between two rests */
    WORK_NS_MAX = 4 * 1000 * 1000, /* a longer turn was mostly spent waiting for a processor */
    RESPONSE_STEP_BYTES = 256 << 10,
    SECOND_NS = 1000 * 1000 * 1000
};

uint64_t cnk_executor_now_ns(const cnk_executor *e) { return e->rt->io->jobs_ops->now_ns(e->rt->io->jobs); }

uint64_t cnk_executor_first_bytes(const cnk_executor *e) {
    const uint64_t half = e->rt->budget.sql.limit / 2;
    return half < CNK_BUDGET_RESPONSE_BYTES ? half : CNK_BUDGET_RESPONSE_BYTES;
}

int cnk_executor_run_error(const executor_run *run, chronik_error *err) {
    const int error = atomic_load(&run->ended);
    if (error != CHRONIK_ETIMEDOUT) return error ? cnk_error(err, error, 0, "the statement was canceled") : 0;
    return cnk_error(err, error, 0, "the statement took more than %g s: %s", (double)run->x->timeout_ms / 1000,
                     run->x->for_view ? "use shorter windows" : "narrow it by _timestamp, or raise its timeout");
}

/* ---- shard 0's thread ----------------------------------------------------------------------------------------------- */

static void call_return(chronik_post *post) {
    executor_call *call = CNK_CONTAINER(post, executor_call, post);
    executor_run *run = call->run;
    pthread_mutex_lock(&run->mutex);
    call->open = false;
    pthread_mutex_unlock(&run->mutex);
    pthread_cond_signal(&run->changed);
}

/* It returns in a later turn of the loop, since the broker may still look at its operation. */
void cnk_executor_call_done(executor_call *call) {
    const chronik_loop *loop = cnk_executor_loop(call->run->executor);
    if (call->cancel) cnk_list_remove(&call->link);
    call->post.run = call_return;
    loop->ops->defer(loop->self, &call->post);
}

static void call_begin(chronik_post *post) {
    executor_call *call = CNK_CONTAINER(post, executor_call, post);
    if (call->cancel && atomic_load(&call->run->ended)) {
        call_return(post);
        return;
    }
    if (call->cancel) cnk_list_push_back(&call->run->calls, &call->link);
    call->begin(call);
}

void cnk_executor_run_end(executor_run *run, int error) {
    if (atomic_exchange(&run->has_ended, true)) return;
    pthread_mutex_lock(&run->mutex);
    atomic_store(&run->ended, error);
    pthread_mutex_unlock(&run->mutex);
    pthread_cond_signal(&run->changed);
    CNK_LIST_EACH (l, &run->calls) {
        executor_call *call = CNK_CONTAINER(l, executor_call, link);
        call->cancel(call);
    }
}

/* ---- the query thread ----------------------------------------------------------------------------------------------- */

void cnk_executor_call_send(executor_run *run, executor_call *call, void (*begin)(executor_call *call),
                            void (*cancel)(executor_call *call)) {
    const chronik_loop *loop = cnk_executor_loop(run->executor);
    *call = (executor_call){.post = {.run = call_begin}, .run = run, .begin = begin, .cancel = cancel, .open = true};
    call->task = cnk_service_task_inner(cnk_executor_shard(run));
    cnk_list_init(&call->link);
    loop->ops->post(loop->self, &call->post);
}

int cnk_executor_call_wait(executor_call *call, chronik_error *err) {
    executor_run *run = call->run;
    const uint64_t before = cnk_executor_now_ns(run->executor);
    pthread_mutex_lock(&run->mutex);
    while (call->open) pthread_cond_wait(&run->changed, &run->mutex);
    pthread_mutex_unlock(&run->mutex);
    run->working_since_ns += cnk_executor_now_ns(run->executor) - before;
    return cnk_executor_run_error(run, err);
}

static void rest(executor_run *run, uint64_t ns) {
    const uint64_t until_ns = cnk_posix_now_ns() + ns;
    const struct timespec until = {(time_t)(until_ns / SECOND_NS), (long)(until_ns % SECOND_NS)};
    pthread_mutex_lock(&run->mutex);
    while (!atomic_load(&run->ended) && cnk_condition_wait(&run->changed, &run->mutex, &until) == 0) continue;
    pthread_mutex_unlock(&run->mutex);
    if (run->x->for_view) run->deadline_ns += ns;
}

int cnk_executor_run_check(executor_run *run, chronik_error *err) {
    const uint64_t now = cnk_executor_now_ns(run->executor), worked = now - run->working_since_ns;
    int none = 0;
    if (now >= run->deadline_ns) atomic_compare_exchange_strong(&run->ended, &none, CHRONIK_ETIMEDOUT);
    if (worked >= WORK_NS) {
        const unsigned ratio = atomic_load(&run->executor->rest_ratio);
        if (ratio > 0) rest(run, ratio * (worked < WORK_NS_MAX ? worked : WORK_NS_MAX));
        run->working_since_ns = cnk_executor_now_ns(run->executor);
    }
    return cnk_executor_run_error(run, err);
}

/* A view is counted but never refused, so that queries cannot pause it. Nor is a query that runs alone. Their own limits still hold. */
static bool resize(executor_run *run, uint64_t bytes) {
    const uint64_t least = run->x->for_view ? 0 : cnk_executor_first_bytes(run->executor);
    CNK_ASSERT(bytes >= run->loan.bytes);
    bytes -= run->loan.bytes;

    if (bytes > run->reservation.bytes && !run->x->for_view)
        return cnk_reservation_grow(&run->reservation, bytes, true) == 0;

    cnk_reservation_set(&run->reservation, bytes > least ? bytes : least);
    return true;
}

bool cnk_executor_run_reserve(executor_run *run, int64_t bytes) {
    if (!resize(run, run->memory_bytes + (uint64_t)bytes + run->response_bytes)) return false;

    run->memory_bytes += (uint64_t)bytes;
    atomic_fetch_add(&run->executor->memory_bytes, (uint64_t)bytes);
    return true;
}

static uint64_t own_bytes(const executor_run *run) {
    const uint64_t share = cnk_reservation_max(&run->reservation);
    return share > run->spill_bytes ? share : run->spill_bytes;
}

uint64_t cnk_executor_run_memory_max(const executor_run *run) {
    const uint64_t option = (uint64_t)cnk_conf_int(run->executor->rt->conf, CNK_CONF_SQL_MEMORY);
    const uint64_t most = own_bytes(run) + cnk_reservation_max(&run->loan);
    return most < option ? most : option;
}

/* The engine rounds its memory up, so it may ask for a little more than its limit.
 * A view borrows nothing, so it neither refuses a request nor fails because of one. */
static uint64_t loan_for(const executor_run *run, uint64_t statement_bytes) {
    if (run->x->for_view) return 0;

    const uint64_t own = own_bytes(run), most = cnk_executor_run_memory_max(run);
    const uint64_t bytes = statement_bytes < most ? statement_bytes : most;
    return bytes > own ? bytes - own : 0;
}

bool cnk_executor_run_charge(executor_run *run, int64_t bytes) {
    const uint64_t before = run->loan.bytes;
    const uint64_t wanted = run->memory_bytes - run->buffer_bytes + (uint64_t)bytes, loan = loan_for(run, wanted);
    if (run->x->for_view && !run->x->is_budgeted && run->executor->rt->budget.bytes > 0)
        run->x->exceeds_budget |= wanted > cnk_reservation_max(&run->reservation) + cnk_reservation_max(&run->loan);
    if (cnk_reservation_grow(&run->loan, loan, false) != 0) return false;

    cnk_reservation_set(&run->loan, loan);
    if (cnk_executor_run_reserve(run, bytes)) return true;

    cnk_reservation_set(&run->loan, before);
    return false;
}

int cnk_executor_run_reserve_response(executor_run *run, uint64_t bytes, chronik_error *err) {
    if (bytes <= run->response_bytes) return 0;

    bytes += -bytes % RESPONSE_STEP_BYTES;
    if (!resize(run, run->memory_bytes + bytes))
        return cnk_error(err, CHRONIK_EBUSY, 0, "%s", cnk_budget_why_busy(&run->reservation));
    run->response_bytes = bytes;
    return 0;
}
