/* See op_schedule.h.
 *
 *     the caller's shard ─► (the leader's node) ─► the partition's shard: s->questions ─► a turn answers ─► back
 *
 * Owner of a call: its current shard, by message. */
#include <stdio.h>
#include <stdlib.h>

#include "broker/schedule/runner.h"
#include "broker/schedule/scheduler.h"
#include "broker/shard/route.h"

static void run_at_home(chronik_post *post) {
    cnk_schedule_call *op = CNK_CONTAINER(post, cnk_schedule_call, post);
    cnk_shard *home = op->home;
    op->done(op);
    cnk_shard_release(home);
}

static void answer(cnk_schedule_call *op, int error) {
    const chronik_loop *loop = op->home->loop;
    op->error = error;
    op->post.run = run_at_home;
    loop->ops->post(loop->self, &op->post);
}

/* ---- in the scheduler's turn ------------------------------------------------------------------------------------ */

static int by_time(const void *left, const void *right) {
    const cnk_schedule_entry *a = left, *b = right;
    if (a->due_ms != b->due_ms) return a->due_ms < b->due_ms ? -1 : 1;
    return (a->number > b->number) - (a->number < b->number);
}

static cnk_schedule_entry entry_of(const cnk_schedule_job *job) {
    return (cnk_schedule_entry){job->number,
                                job->position,
                                job->due_ms,
                                job->bytes,
                                job->stage == CNK_JOB_CLAIMED,
                                job->stage == CNK_JOB_REFUSED};
}

static void list(cnk_scheduler *s, cnk_schedule_call *op) {
    cnk_schedule_jobs *jobs = &s->state.jobs;
    const size_t limit = op->limit < CNK_SCHEDULE_LIST_MAX ? op->limit : CNK_SCHEDULE_LIST_MAX;
    cnk_schedule_entry all[(CNK_JOB_HEAPS + 1) * CNK_SCHEDULE_LIST_MAX];
    size_t count = 0;

    for (; count < limit && count < s->state.claim.job_count; count++)
        all[count] = entry_of(cnk_schedule_job_by_number(jobs, s->state.claim.jobs[count].offset));
    for (int stage = 0; stage < CNK_JOB_HEAPS; stage++) {
        cnk_schedule_job *first[CNK_SCHEDULE_LIST_MAX];
        const size_t found = cnk_schedule_jobs_list(jobs, (cnk_schedule_stage)stage, INT64_MAX, first, limit);
        for (size_t i = 0; i < found; i++) all[count++] = entry_of(first[i]);
    }

    qsort(all, count, sizeof *all, by_time);
    op->entry_count = count < limit ? count : limit;
    memcpy(op->entries, all, op->entry_count * sizeof *all);

    const int64_t late_ms = cnk_schedule_late_ms(s);
    op->waiting = cnk_schedule_jobs_count(jobs);
    op->refused = jobs->counts[CNK_JOB_REFUSED];
    op->late_ms = late_ms > 0 ? late_ms : 0;
    if (s->state.applied >= s->awaited) (void)cnk_schedule_target(s);

    const char *why = cnk_schedule_is_passive(s) ? "no program has the directory open" : s->blocked;
    snprintf(op->blocked, sizeof op->blocked, "%s",
             cnk_schedule_is_read_only(s) ? "the topic is a mirror, or the node is read-only" : why);
}

static void on_withdrawn(cnk_service_task *t) { answer(cnk_scheduler_of(t)->withdrawal, t->error); }

/* No claim can come between this look at the job and the CANCEL, so a success is certain. */
static bool withdraw(cnk_scheduler *s, cnk_schedule_call *op) {
    const cnk_schedule_job *job = cnk_schedule_job_by_number(&s->state.jobs, op->number);
    if (!job || job->stage >= CNK_JOB_CLAIMED) {
        answer(op, job && job->stage == CNK_JOB_CLAIMED ? CHRONIK_ECONFLICT : CHRONIK_ENOTFOUND);
        return false;
    }

    cnk_schedule_pair number = {0, op->number};
    s->withdrawal = op;
    cnk_schedule_append_command(s, CNK_SCHEDULE_CANCEL, &(cnk_schedule_command){.jobs = &number, .job_count = 1},
                                on_withdrawn);
    return true;
}

/* Returns 0 if the question can be served, CNK_DONE if it has to wait, or an error. */
static int readiness(cnk_scheduler *s, const cnk_schedule_call *op) {
    const cnk_log *log = cnk_replica_log(s->p->replica);
    const int64_t applied = s->state.applied, stable = cnk_log_last_stable(log);
    const bool is_held = applied >= stable && stable < cnk_log_high_watermark(log); /* by a transaction */

    if (op->kind == CNK_SCHEDULE_LIST) return applied >= op->log_end || is_held ? 0 : CNK_DONE;
    if (op->kind == CNK_SCHEDULE_WITHDRAW ? cnk_schedule_is_read_only(s) : cnk_schedule_is_passive(s))
        return CHRONIK_EPOLICY;
    if (applied < s->awaited) return is_held ? CHRONIK_EAGAIN : CNK_DONE;
    if (applied < op->log_end && !is_held) return CNK_DONE;
    if (op->kind == CNK_SCHEDULE_WITHDRAW || cnk_log_start(log) >= op->log_end) return 0;

    const bool is_stuck = s->log_retry.pause_ms > 1000 || (s->state.has_claim && s->blocked[0]);
    if (applied < op->log_end || is_stuck) return CHRONIK_EAGAIN;
    if (op->log_end > s->pass.wanted) s->pass.wanted = op->log_end;
    return CNK_DONE;
}

bool cnk_schedule_serve(cnk_scheduler *s) {
    CNK_LIST_EACH (node, &s->questions) {
        cnk_schedule_call *op = CNK_CONTAINER(node, cnk_schedule_call, node);
        const int rc = readiness(s, op);
        if (rc == CNK_DONE) continue;

        cnk_list_remove(node);
        if (rc == 0 && op->kind == CNK_SCHEDULE_WITHDRAW) {
            if (withdraw(s, op)) return true;
            continue;
        }
        if (rc == 0 && op->kind == CNK_SCHEDULE_LIST) list(s, op);
        answer(op, rc);
    }
    return false;
}

void cnk_schedule_refuse_questions(cnk_scheduler *s, int error) {
    for (cnk_list *node; (node = cnk_list_pop_front(&s->questions)) != NULL;)
        answer(CNK_CONTAINER(node, cnk_schedule_call, node), error);
}

/* ---- on this node ----------------------------------------------------------------------------------------------- */

static void run_at_owner(chronik_post *post) {
    cnk_schedule_call *op = CNK_CONTAINER(post, cnk_schedule_call, post);
    cnk_partition *p;
    int rc = cnk_shard_route_partition(op->route.owner, op->route.stream, &p);
    if (rc == 0 && !p->scheduler) rc = CHRONIK_ENOTLEADER;
    if (rc != 0) {
        answer(op, rc);
        return;
    }

    op->log_end = cnk_log_end(cnk_replica_log(p->replica));
    cnk_list_push_back(&p->scheduler->questions, &op->node);
    cnk_schedule_moved(p);
}

static cnk_right right_for(const cnk_schedule_call *op) {
    if (op->kind == CNK_SCHEDULE_LIST) return op->limit > 0 ? CNK_RIGHT_READ : CNK_RIGHT_DESCRIBE;
    return op->kind == CNK_SCHEDULE_WITHDRAW ? CNK_RIGHT_WRITE : CNK_RIGHT_DELETE;
}

/* ---- on any node ------------------------------------------------------------------------------------------------ */

static void on_forwarded(cnk_forward *call) {
    cnk_schedule_call *op = CNK_CONTAINER(call, cnk_schedule_call, forward);
    op->error = call->error == 0 && op->entry_count > CNK_SCHEDULE_LIST_MAX ? CHRONIK_EPROTO : call->error;
    if (op->error != 0) op->entry_count = 0;
    if (op->entry_count > 0) memcpy(op->entries, op->sent.entries, op->entry_count * sizeof *op->entries);
    if (op->error == 0 && op->sent.blocked.p)
        snprintf(op->blocked, sizeof op->blocked, "%.*s", (int)op->sent.blocked.len, op->sent.blocked.p);

    cnk_request_forward_end(call);
    call->row = NULL;
    op->done(op);
}

int cnk_broker_schedule(cnk_shard *shard, cnk_schedule_call *op) {
    if (shard->stopping) return CHRONIK_ESHUTDOWN;

    const cnk_meta_topic *topic = NULL;
    int rc = cnk_shard_route_find(shard, op->context, right_for(op), &op->route, &topic);
    if (topic && !topic->settings.schedules) rc = CHRONIK_EINVALIDTOPIC;

    if (cnk_request_forwards(shard, op->context) && (rc == 0 || cnk_request_forward_mends(rc))) {
        op->forward = (cnk_forward){.row = &cnk_schedule_row,
                                    .context = op->context,
                                    .route = &op->route,
                                    .question = op,
                                    .answer = op,
                                    .done = on_forwarded};
        return cnk_request_forward(shard, &op->forward);
    }

    op->home = shard;
    op->post.run = run_at_owner;
    cnk_shard_hold(shard);
    if (rc == 0)
        cnk_shard_post(shard, op->route.owner, &op->post);
    else
        answer(op, rc);
    return CNK_PENDING;
}

void cnk_broker_schedule_cancel(cnk_schedule_call *op) {
    if (op->forward.row) cnk_request_forward_cancel(&op->forward);
}

static void on_asked(cnk_schedule_call *op) { cnk_service_task_end(op->arg, op->error, NULL); }
static void cancel_asking(cnk_service_task *t) { cnk_broker_schedule_cancel(t->op); }

void cnk_schedule_ask(cnk_service_task *task, cnk_schedule_call *op, cnk_service_step *next) {
    cnk_service_task_begin(task, cancel_asking, next);
    task->op = op;
    op->done = on_asked;
    op->arg = task;

    const int rc = cnk_broker_schedule(task->shard, op);
    if (rc == CNK_PENDING) return;
    op->error = rc;
    on_asked(op);
}

static void on_served(cnk_schedule_call *op) {
    op->sent.blocked = cnk_text_of(op->blocked);
    op->sent.entries = op->entries;
    cnk_request_forward_answer(op->arg, op->error, NULL, 0);
}

static void serve(cnk_forwarded *call) {
    cnk_schedule_call *op = call->args;
    op->context = &call->context;
    op->route = call->route;
    op->done = on_served;
    op->arg = call;

    const int rc = cnk_broker_schedule(call->shard, op);
    if (rc != CNK_PENDING) cnk_request_forward_answer(call, rc, NULL, 0);
}

static const cnk_field asked[] = {
    {CNK_FIELD(1, UINT, cnk_schedule_call, kind), .limit = CNK_SCHEDULE_QUESTIONS, .must = true},
    {CNK_FIELD(2, UINT, cnk_schedule_call, limit)},
    {CNK_FIELD(3, INT, cnk_schedule_call, number)},
    {0},
};

static const cnk_field entry_fields[] = {
    {CNK_FIELD(1, INT, cnk_schedule_entry, number)},
    {CNK_FIELD(2, INT, cnk_schedule_entry, position)},
    {CNK_FIELD(3, INT, cnk_schedule_entry, due_ms)},
    {CNK_FIELD(4, UINT, cnk_schedule_entry, bytes)},
    {CNK_FIELD(5, BOOL, cnk_schedule_entry, is_claimed)},
    {CNK_FIELD(6, BOOL, cnk_schedule_entry, is_refused)},
    {0},
};

static const cnk_field answered[] = {
    {CNK_FIELD(1, INT, cnk_schedule_call, waiting)},
    {CNK_FIELD(2, INT, cnk_schedule_call, refused)},
    {CNK_FIELD(3, INT, cnk_schedule_call, late_ms)},
    {CNK_FIELD(4, TEXT, cnk_schedule_call, sent.blocked)},
    {CNK_FIELD_ITEMS(5, cnk_schedule_call, sent.entries, entry_count, entry_fields)},
    {0},
};

/* cnk_broker_schedule checks the question's own right at both ends. */
const cnk_forward_row cnk_schedule_row = {.kind = CNK_FORWARD_SCHEDULE,
                                          .asked = asked,
                                          .answered = answered,
                                          .args_size = sizeof(cnk_schedule_call),
                                          .repeats = true,
                                          .right = CNK_RIGHT_DESCRIBE,
                                          .serve = serve};
