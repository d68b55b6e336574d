/* See op_schedule.h.
 *
 *     the caller's shard ─► (the leader's node) ─► the partition's shard: s->questions ─► a turn answers ─► back
 *
 * Owner of a call: its current shard, by message. */
#include <stdio.h>

#include "broker/schedule/runner.h"
#include "broker/schedule/scheduler.h"
#include "broker/shard/route.h"
#include "replication/meta/schedule_topic.h"

enum {
    CLAIM_WAIT_MS = 2000, /* a cancel by key waits so long for the outcome of a copy */
    ROOM_WAIT_MS = 10000  /* a trim waits so long for the space that its first steps free */
};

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

/* A retry after a stored CANCEL would find no job, and deny the cancel. So no error that forwarding retries may leave that open. */
static void on_withdrawn(cnk_service_task *t) {
    cnk_scheduler *s = cnk_scheduler_of(t);
    answer(s->withdrawal, t->error != 0 && s->part.may_be_stored ? CHRONIK_ETIMEDOUT : t->error);
}

/* Returns the job that the call names by its n-th key, or else by its number; or NULL. */
static const cnk_schedule_job *named_job(const cnk_scheduler *s, const cnk_schedule_call *op, size_t n) {
    if (op->key_count > 0) return cnk_schedule_state_find(&s->state, op->keys[n].bytes.p, op->keys[n].bytes.len);

    const cnk_schedule_job *job = cnk_schedule_job_by_number(&s->state.jobs, op->number);
    return job && job->stage != CNK_JOB_UNCONFIRMED ? job : NULL;
}

static size_t name_count(const cnk_schedule_call *op) { return op->key_count > 0 ? op->key_count : 1; }

/* No claim can come between the look at the jobs and the CANCEL, so a success is certain. */
static void withdraw(cnk_scheduler *s, cnk_schedule_call *op) {
    cnk_schedule_command c = {.jobs = cnk_calloc(name_count(op), sizeof *c.jobs)};
    for (size_t n = 0; c.jobs && n < name_count(op); n++) {
        const cnk_schedule_job *job = named_job(s, op, n);
        if (job) c.jobs[c.job_count++].offset = job->number;
    }

    s->withdrawal = op;
    if (c.jobs)
        cnk_schedule_append_command(s, CNK_SCHEDULE_CANCEL, &c, on_withdrawn);
    else
        cnk_schedule_append(s, CHRONIK_ENOMEM, on_withdrawn);
    cnk_schedule_command_free(&c);
}

static int look_again(cnk_scheduler *s, int64_t at_ms) {
    cnk_schedule_wake_at(s, at_ms);
    return CNK_DONE;
}

/* A lookup or a cancel. Before it denies a job, the state must have the whole log, and this node must still lead (Y14). */
static int readiness_of_named(cnk_scheduler *s, cnk_schedule_call *op) {
    const bool is_stalled = cnk_schedule_is_stalled(s), is_behind = s->state.applied < op->log_end;
    const bool withdraws = op->kind == CNK_SCHEDULE_WITHDRAW;
    if (is_behind && !is_stalled) return CNK_DONE;
    if (withdraws && s->state.applied < s->awaited) return is_stalled ? CHRONIK_EBUSY : CNK_DONE;

    bool is_found = false, is_claimed = false;
    for (size_t n = 0; n < name_count(op); n++) {
        const cnk_schedule_job *job = named_job(s, op, n);
        is_found |= job != NULL;
        is_claimed |= job && job->stage == CNK_JOB_CLAIMED;
    }

    const int64_t loop_ms = cnk_schedule_loop_ms(s), last_ms = op->asked_ms + CLAIM_WAIT_MS;
    if (is_behind && (op->key_count > 0 || op->number >= s->state.applied)) return CHRONIK_EBUSY;
    if (!is_found && cnk_shard_route_raise_doubt(s->p, &op->doubt)) return look_again(s, loop_ms + 1);
    if (withdraws && is_claimed)
        return op->key_count > 0 && loop_ms < last_ms ? look_again(s, last_ms) : CHRONIK_ECONFLICT;
    return withdraws && !is_found ? CHRONIK_ENOTFOUND : 0;
}

static int readiness_of_trim(cnk_scheduler *s, const cnk_schedule_call *op) {
    if (cnk_log_start(cnk_replica_log(s->p->replica)) >= op->log_end) return 0;
    if (s->state.applied < s->awaited || s->state.applied < op->log_end)
        return cnk_schedule_is_stalled(s) ? CHRONIK_EBUSY : CNK_DONE;

    if (op->log_end > s->pass.wanted) s->pass.wanted = op->log_end;

    const bool keeps_failing = s->log_retry.pause_ms > 1000 && cnk_schedule_loop_ms(s) - op->asked_ms > ROOM_WAIT_MS;
    return keeps_failing || (s->state.has_claim && s->blocked[0]) ? CHRONIK_EAGAIN : CNK_DONE;
}

/* Returns 0 if the question can be served, CNK_DONE if it has to wait, or an error. */
static int readiness(cnk_scheduler *s, cnk_schedule_call *op) {
    if (op->kind == CNK_SCHEDULE_TRIM) return cnk_schedule_is_passive(s) ? CHRONIK_EPOLICY : readiness_of_trim(s, op);
    if (op->kind == CNK_SCHEDULE_WITHDRAW && cnk_schedule_is_read_only(s)) return CHRONIK_EPOLICY;
    if (op->kind == CNK_SCHEDULE_WITHDRAW || (op->key_count > 0 && op->limit > 0)) return readiness_of_named(s, op);

    const int64_t known = cnk_schedule_is_stalled(s) ? s->held.later.applied : s->state.applied;
    return known >= op->log_end ? 0 : CNK_DONE;
}

bool cnk_schedule_serve(cnk_scheduler *s) {
    CNK_LIST_EACH (node, &s->questions) {
        cnk_schedule_call *op = CNK_CONTAINER(node, cnk_schedule_call, node);
        const int rc = readiness(s, op);
        if (rc == CNK_DONE) continue;

        cnk_list_remove(node);
        if (rc == 0 && op->kind == CNK_SCHEDULE_WITHDRAW) {
            withdraw(s, op);
            return true;
        }
        answer(op, rc == 0 && op->kind == CNK_SCHEDULE_LIST ? cnk_schedule_list(s, op) : rc);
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
    op->asked_ms = cnk_schedule_loop_ms(p->scheduler);
    op->doubt = 0;
    cnk_list_push_back(&p->scheduler->questions, &op->node);
    cnk_schedule_moved(p);
}

cnk_right cnk_schedule_right_for(const cnk_schedule_call *op) {
    if (op->kind == CNK_SCHEDULE_LIST) return op->limit > 0 ? CNK_RIGHT_READ : CNK_RIGHT_DESCRIBE;
    return op->kind == CNK_SCHEDULE_WITHDRAW ? CNK_RIGHT_WRITE : CNK_RIGHT_DELETE;
}

/* ---- on any node ------------------------------------------------------------------------------------------------ */

static void on_forwarded(cnk_forward *call) {
    cnk_schedule_call *op = CNK_CONTAINER(call, cnk_schedule_call, forward);
    op->error = call->error == 0 && op->entry_count > CNK_SCHEDULE_LIST_MAX ? CHRONIK_EPROTO : call->error;
    if (op->error == CHRONIK_ENOTFOUND && call->uncertain) op->error = CHRONIK_ETIMEDOUT;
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
    int rc = cnk_shard_route_find(shard, op->context, cnk_schedule_right_for(op), &op->route, &topic);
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

const char *cnk_schedule_why(const cnk_schedule_call *op, int error) {
    switch (error) {
    case CHRONIK_EINVALIDTOPIC: return "this is no scheduling topic; such a topic is created with " CNK_SCHEDULE_TARGET;
    case CHRONIK_ENOTFOUND: return "no record with this offset waits; it may have been copied, replaced or cancelled";
    case CHRONIK_ECONFLICT: return "the record is being copied to its target";
    case CHRONIK_EPOLICY: return "the topic is a mirror, or the node is read-only; change its source";
    case CHRONIK_EBUSY: return "a transaction is open in the scheduling topic; try again when it has ended";
    case CHRONIK_EAGAIN: return "the scheduler waits for a transaction, its disk or its target; try again";
    case CHRONIK_EUNSUPPORTED:
        return "the scheduling topic's leader runs Chronik 0.1.6, which finds no record by its key, and lists only "
               "the first page. Upgrade that node";
    case CHRONIK_ETIMEDOUT:
        return op->kind == CNK_SCHEDULE_WITHDRAW ? "the record may be cancelled or not; cancel it again" : NULL;
    default: return NULL;
    }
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

static const cnk_field key_fields[] = {
    {CNK_FIELD(1, TEXT, cnk_schedule_key, bytes)},
    {0},
};

static const cnk_field asked[] = {
    {CNK_FIELD(1, UINT, cnk_schedule_call, kind), .limit = CNK_SCHEDULE_QUESTIONS, .must = true},
    {CNK_FIELD(2, UINT, cnk_schedule_call, limit)},
    {CNK_FIELD(3, INT, cnk_schedule_call, number)},
    {CNK_FIELD_ITEMS(4, cnk_schedule_call, keys, key_count, key_fields), .must = true},
    {CNK_FIELD(5, INT, cnk_schedule_call, from.due_ms), .must = true},
    {CNK_FIELD(6, INT, cnk_schedule_call, from.number), .must = true},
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
    {CNK_FIELD(6, BOOL, cnk_schedule_call, has_more)},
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
