/* See task.h. `next` is set from an operation's start until its step runs. `cancel` is set only while the operation can
 * be cut short, so a late cancel never reaches an operation that has ended. The timer cancels: it ends a sleep, or an
 * operation that is over its limit. */
#include "broker/service/task.h"

#include <stdatomic.h>

#include "broker/shard/op_shard.h"
#include "platform/base/assert.h"

static void set_timer(const cnk_service_task *t, int64_t ms) {
    const chronik_loop *loop = cnk_shard_loop(t->shard);
    CNK_ASSERT(t->timer);
    loop->ops->timer_set(loop->self, t->timer,
                         ms < 0 ? UINT64_MAX : loop->ops->now_ns(loop->self) + (uint64_t)ms * 1000000);
}

static void take_step(cnk_service_task *t) {
    cnk_service_step *next = t->next;
    t->next = NULL;
    next(t);
}

static void on_post(chronik_post *post) { take_step(CNK_CONTAINER(post, cnk_service_task, post)); }
static void on_timer(void *t) { cnk_service_task_cancel(t); }

int cnk_service_task_open(cnk_service_task *t, cnk_shard *shard, _Atomic uint64_t *calls_open) {
    const chronik_loop *loop = cnk_shard_loop(shard);
    *t = (cnk_service_task){.shard = shard, .calls_open = calls_open, .post.run = on_post};
    const int rc = loop->ops->timer_new(loop->self, on_timer, t, &t->timer);
    if (rc == 0) atomic_fetch_add(calls_open, 1);
    return rc;
}

void cnk_service_task_close(cnk_service_task *t) {
    const chronik_loop *loop = cnk_shard_loop(t->shard);
    CNK_ASSERT(!t->next);
    loop->ops->timer_free(loop->self, t->timer);
    atomic_fetch_sub(t->calls_open, 1);
}

cnk_service_task cnk_service_task_inner(cnk_shard *shard) { return (cnk_service_task){.shard = shard}; }

void cnk_service_task_cancel(cnk_service_task *t) {
    cnk_service_step *cancel = t->cancel;
    t->cancel = NULL;
    if (cancel) cancel(t);
}

void cnk_service_task_limit(cnk_service_task *t, int64_t ms) { set_timer(t, ms); }

void cnk_service_task_begin(cnk_service_task *t, cnk_service_step *cancel, cnk_service_step *next) {
    CNK_ASSERT(!t->next);
    t->refused = false;
    t->cancel = cancel;
    t->next = next;
}

void cnk_service_task_end(cnk_service_task *t, int error, const char *text) {
    CNK_ASSERT(t->next);
    t->error = error;
    t->text = text;
    t->cancel = NULL;
    if (!t->timer) {
        take_step(t);
        return;
    }
    const chronik_loop *loop = cnk_shard_loop(t->shard);
    set_timer(t, -1);
    loop->ops->post(loop->self, &t->post);
}

/* ---- sleeping and computing ----------------------------------------------------------------------------------------- */

static void end_sleep(cnk_service_task *t) { cnk_service_task_end(t, 0, NULL); }

void cnk_service_sleep(cnk_service_task *t, int64_t ms, cnk_service_step *next) {
    cnk_service_task_begin(t, end_sleep, next);
    set_timer(t, ms);
}

void cnk_service_task_wake(cnk_service_task *t, int64_t ms) {
    if (t->cancel == end_sleep) set_timer(t, ms);
}

static int64_t compute(chronik_job *job) {
    cnk_service_task *t = CNK_CONTAINER(job, cnk_service_task, job);
    t->error = t->work(t);
    return CHRONIK_JOB_DONE;
}

/* A job ends in a turn of its own, so the step needs no post. */
static void on_computed(chronik_job *job) {
    cnk_service_task *t = CNK_CONTAINER(job, cnk_service_task, job);
    if (t->timer) set_timer(t, -1);
    take_step(t);
}

void cnk_service_compute(cnk_service_task *t, const chronik_io *io, int (*work)(cnk_service_task *task),
                         cnk_service_step *next) {
    cnk_service_task_begin(t, NULL, next);
    t->text = NULL;
    t->work = work;
    t->job = (chronik_job){.loop = cnk_shard_loop(t->shard), .step = compute, .done = on_computed};
    io->jobs_ops->submit(io->jobs, CHRONIK_LANE_COMPUTE, &t->job);
}

/* ---- scans ---------------------------------------------------------------------------------------------------------- */

static void on_bounds(cnk_service_bounds *op) { cnk_service_task_end(op->arg, 0, NULL); }
static void cancel_bounds(cnk_service_task *t) { cnk_service_bounds_cancel(t->op); }

void cnk_service_find_bounds(cnk_service_task *t, cnk_service_bounds *op, cnk_service_step *next) {
    CNK_ASSERT(!op->patient);
    cnk_service_task_begin(t, cancel_bounds, next);
    t->op = op;
    op->done = on_bounds;
    op->arg = t;
    cnk_service_bounds_find(t->shard, op);
}

static void on_read(cnk_service_scan *op) {
    cnk_service_task *t = op->arg;
    t->refused = !op->open;
    cnk_service_task_end(t, op->deleted ? CHRONIK_EOFFSETRANGE : op->error, NULL);
}

static void cancel_read(cnk_service_task *t) { cnk_service_scan_cancel(t->op); }

void cnk_service_read(cnk_service_task *t, cnk_service_scan *op, cnk_service_step *next) {
    cnk_service_task_begin(t, cancel_read, next);
    t->op = op;
    op->done = on_read;
    op->arg = t;
    cnk_service_scan_begin(t->shard, op);
}

/* ---- the broker's operations ---------------------------------------------------------------------------------------- */

static void on_groups(cnk_group_list *list) { cnk_service_task_end(list->arg, 0, NULL); }
static void cancel_groups(cnk_service_task *t) { cnk_request_group_list_cancel(t->op); }

void cnk_service_list_groups(cnk_service_task *t, const cnk_context *context, cnk_arena *arena, cnk_group_list *list,
                             cnk_service_step *next) {
    cnk_service_task_begin(t, cancel_groups, next);
    t->op = list;
    list->done = on_groups;
    list->arg = t;
    const int rc = cnk_request_group_list(t->shard, context, arena, list);
    if (rc) cnk_service_task_end(t, rc, NULL);
}

/* Defines cnk_service_NAME, which runs cnk_broker_NAME on an operation of TYPE and takes its three kinds of return.
 * COUNT is the number of `op`'s parts. ERROR and TEXT are those of its part `i`. */
#define OPERATION(NAME, TYPE, COUNT, ERROR, TEXT)                                                                      \
    static void on_##NAME(cnk_##TYPE *op) {                                                                            \
        size_t i = 0;                                                                                                  \
        while (i < (COUNT) && (ERROR) == 0) i++;                                                                       \
        if (i < (COUNT))                                                                                               \
            cnk_service_task_end(op->arg, (ERROR), (TEXT));                                                            \
        else                                                                                                           \
            cnk_service_task_end(op->arg, 0, NULL);                                                                    \
    }                                                                                                                  \
    static void cancel_##NAME(cnk_service_task *t) { cnk_broker_##NAME##_cancel(t->op); }                              \
    void cnk_service_##NAME(cnk_service_task *t, cnk_##TYPE *op, cnk_service_step *next) {                             \
        cnk_service_task_begin(t, cancel_##NAME, next);                                                                \
        t->op = op;                                                                                                    \
        op->done = on_##NAME;                                                                                          \
        op->arg = t;                                                                                                   \
        const int rc = cnk_broker_##NAME(t->shard, op);                                                                \
        if (rc == CNK_DONE) on_##NAME(op);                                                                             \
        if (rc >= 0) return;                                                                                           \
        for (size_t i = 0; i < (COUNT); i++) (ERROR) = rc;                                                             \
        t->refused = true;                                                                                             \
        cnk_service_task_end(t, rc, NULL);                                                                             \
    }

OPERATION(produce, produce, op->part_count, op->parts[i].error, op->parts[i].error_text)
OPERATION(list_offsets, list_offsets, op->part_count, op->parts[i].error, NULL)
OPERATION(delete_records, delete_records, op->part_count, op->parts[i].error, NULL)
OPERATION(describe, describe, op->part_count, op->parts[i].error, NULL)
OPERATION(measure, measure, op->part_count, op->parts[i].error, NULL)
OPERATION(group, group_call, 1, op->call.head.error, NULL)
OPERATION(txn, txn_call, 1, op->call.head.error, NULL)
OPERATION(create_topics, create_topics, op->topic_count, op->topics[i].error, op->topics[i].error_text)
OPERATION(ensure_topic, ensure_topic, 1, op->topic.error, op->topic.error_text)
OPERATION(create_partitions, create_partitions, op->topic_count, op->topics[i].error, op->topics[i].error_text)
OPERATION(delete_topics, delete_topics, op->topic_count, op->topics[i].error, op->topics[i].error_text)
OPERATION(restore_topic, restore_topic, 1, op->error, op->error_text)
OPERATION(purge_topics, purge_topics, op->topic_count, op->topics[i].error, NULL)
OPERATION(alter_configs, alter_configs, op->topic_count, op->topics[i].error, op->topics[i].error_text)
OPERATION(reassign, reassign, op->part_count, op->parts[i].error, op->parts[i].error_text)
OPERATION(alter_acls, alter_acls, 1, op->error, NULL)
OPERATION(alter_quotas, alter_quotas, 1, op->error, NULL)
