/* The scheduler's turns, and its reads and appends on its own log. See runner.h.
 *
 *     follow the log ─► questions ─► a hole ─► the target's audit ─► the open claim, or a new one ─► a pass ─►
 *     the records behind a transaction ─► sleep */
#include "broker/schedule/runner.h"

#include <inttypes.h>
#include <stdio.h>

#include "broker/housekeeping/clock.h"
#include "broker/request/link_events.h"
#include "broker/shard/look.h"
#include "broker/shard/problems.h"
#include "platform/base/assert.h"
#include "replication/meta/schedule_topic.h"
#include "storage/backup/read_only.h"

enum {
    PAUSE_MIN_MS = 20,
    PAUSE_MAX_MS = 2000,
    CLOCK_LOOK_MS = 10000, /* while jobs wait, since the wall clock may jump */
    OVERDUE_MS = 10000,
    REFUSED_RETRY_MS = 60000,
    CLAIMS_BEFORE_PASS = 16, /* then a pass gets a step, though jobs are due */
    CHECKED_JOBS_MAX = 1000  /* test builds check the state after each read, up to this size */
};

static const cnk_context as_scheduler = {.scheduler = true};

static cnk_log *log_of(const cnk_scheduler *s) { return cnk_replica_log(s->p->replica); }

int64_t cnk_schedule_loop_ms(const cnk_scheduler *s) { return (int64_t)(cnk_shard_now_ns(s->task.shard) / 1000000); }

void cnk_schedule_wake_at(cnk_scheduler *s, int64_t at_ms) {
    if (at_ms < s->wake_ms) s->wake_ms = at_ms;
}

bool cnk_schedule_is_read_only(const cnk_scheduler *s) {
    return cnk_request_link_is_copy(s->p) || cnk_backup_is_read_only(s->task.shard->broker->options.store);
}

bool cnk_schedule_is_passive(const cnk_scheduler *s) {
    return cnk_schedule_is_read_only(s) || cnk_broker_only_looks(s->task.shard->broker);
}

static void back_off(const cnk_scheduler *s, cnk_schedule_retry_time *retry) {
    retry->pause_ms = retry->pause_ms > 0 ? 2 * retry->pause_ms : PAUSE_MIN_MS;
    if (retry->pause_ms > PAUSE_MAX_MS) retry->pause_ms = PAUSE_MAX_MS;
    retry->at_ms = cnk_schedule_loop_ms(s) + retry->pause_ms;
}

void cnk_schedule_fail(cnk_scheduler *s, int error, const char *action) {
    snprintf(s->blocked, sizeof s->blocked, "the scheduler cannot %s: %s", action, chronik_strerror(error));
    back_off(s, &s->log_retry);
}

void cnk_schedule_target_failed(cnk_scheduler *s, int error, const char *text) {
    snprintf(s->blocked, sizeof s->blocked, "topic %s does not take them: %.180s", s->target,
             text && text[0] ? text : chronik_strerror(error));
    back_off(s, &s->target_retry);
}

void cnk_schedule_free(cnk_scheduler *s) {
    cnk_shard *shard = s->task.shard;
    cnk_counter_sub(&shard->schedule->stats.scheduled, s->counted);
    cnk_schedule_copy_free(s);
    cnk_schedule_state_free(&s->state);
    cnk_schedule_held_free(s);
    cnk_schedule_opened_free(&s->read);
    cnk_writer_free(&s->batch);
    cnk_schedule_target_free(s);

    cnk_list_remove(&s->node);
    cnk_service_task_close(&s->task);
    cnk_free(s);
    cnk_shard_release(shard);
}

/* ---- its own log ------------------------------------------------------------------------------------------------ */

void cnk_schedule_read_own(cnk_scheduler *s, int64_t offset, bool whole, cnk_service_step *next) {
    cnk_schedule_opened_free(&s->read);
    s->read.whole = whole;
    s->read.scan = (cnk_service_scan){.route = {.topic_id = s->topic_id},
                                      .offset = offset,
                                      .bytes = CNK_SCHEDULE_READ_BYTES,
                                      .wait_ms = CNK_SCHEDULE_CALL_MS};
    cnk_schedule_read(&s->task, &s->read, next);
}

static void on_appended(cnk_service_task *t) {
    cnk_scheduler *s = cnk_scheduler_of(t);
    cnk_writer_free(&s->batch);
    cnk_writer_growing(&s->batch, 0);

    if (t->error == 0) {
        s->awaited = s->part.base_offset + s->part.batch.count;
        s->log_retry.pause_ms = 0;
    } else if (s->p) {
        s->awaited = cnk_log_end(log_of(s)); /* the batch may be in the log */
        cnk_schedule_fail(s, t->error, "write to its topic");
    }

    if (s->appended) s->appended(t);
    cnk_schedule_turn(t);
}

void cnk_schedule_append(cnk_scheduler *s, int rc, cnk_service_step *appended) {
    CNK_ASSERT(s->state.applied >= s->awaited);
    s->appended = appended;
    s->part.may_be_stored = false;
    if (rc != 0) {
        cnk_service_task_begin(&s->task, NULL, on_appended);
        cnk_service_task_end(&s->task, rc, NULL);
        return;
    }

    s->part = (cnk_produce_part){.route = {.topic_id = s->topic_id},
                                 .data = s->batch.data,
                                 .len = (uint32_t)s->batch.len,
                                 .pinned = true,
                                 .leader_epoch = s->epoch};
    s->produce = (cnk_produce){.context = &as_scheduler,
                               .acks = -1,
                               .timeout_ms = CNK_SCHEDULE_CALL_MS,
                               .version = CNK_PRODUCE_VERSION_INTERNAL,
                               .parts = &s->part,
                               .part_count = 1};
    cnk_service_produce(&s->task, &s->produce, on_appended);
}

void cnk_schedule_append_command(cnk_scheduler *s, cnk_schedule_kind kind, const cnk_schedule_command *command,
                                 cnk_service_step *appended) {
    cnk_schedule_append(s, cnk_schedule_command_write(kind, command, s->now_ms, &s->batch), appended);
}

static void resume(cnk_scheduler *s);

static void on_followed(cnk_service_task *t) {
    cnk_scheduler *s = cnk_scheduler_of(t);
    int rc = t->error;
    if (rc == 0 && s->read.next == s->state.applied) rc = CHRONIK_ETIMEDOUT; /* memory for reads is short */
    if (rc != 0) {
        cnk_schedule_fail(s, rc, "read its topic");
        resume(s);
        return;
    }

    for (size_t i = 0; i < s->read.count && rc == 0; i++) rc = cnk_schedule_state_apply(&s->state, &s->read.items[i]);
    if (rc == 0) {
        cnk_schedule_state_skip(&s->state, s->read.next);
        if (s->state.applied >= s->goal) s->log_retry.pause_ms = 0;
    } else {
        cnk_schedule_state_rewind(&s->state);
        s->pass.is_running = false;
        if (rc != CNK_SCHEDULE_REPLAY) cnk_schedule_fail(s, rc, "keep its records in memory");
    }

    if (s->state.jobs.used <= CHECKED_JOBS_MAX) CNK_INVARIANTS(cnk_schedule_state_check(&s->state));
    resume(s);
}

/* ---- problems --------------------------------------------------------------------------------------------------- */

int64_t cnk_schedule_late_ms(const cnk_scheduler *s) {
    const cnk_schedule_jobs *jobs = &s->state.jobs;
    const cnk_schedule_job *firsts[] = {
        cnk_schedule_job_first(&s->held.later.jobs, CNK_JOB_UNREAD), cnk_schedule_job_first(jobs, CNK_JOB_UNREAD),
        cnk_schedule_job_first(jobs, CNK_JOB_READY),
        s->state.claim.job_count > 0 ? cnk_schedule_job_by_number(jobs, s->state.claim.jobs[0].offset) : NULL};

    int64_t late_ms = -1;
    for (size_t i = 0; i < sizeof firsts / sizeof(cnk_schedule_job *); i++)
        if (firsts[i] && s->now_ms - firsts[i]->due_ms > late_ms) late_ms = s->now_ms - firsts[i]->due_ms;
    return late_ms;
}

void cnk_schedule_explain(const cnk_scheduler *s, char ret_why[CNK_SCHEDULE_WHY_BYTES]) {
    const size_t size = CNK_SCHEDULE_WHY_BYTES;
    if (cnk_schedule_is_read_only(s))
        snprintf(ret_why, size, "the topic is a mirror, or the node is read-only");
    else if (cnk_schedule_is_passive(s))
        snprintf(ret_why, size, "no program has the directory open");
    else if (cnk_schedule_is_stalled(s))
        snprintf(ret_why, size,
                 "a transaction is open in the topic, from offset %" PRId64 " on, by the producer with the id %" PRId64
                 ". 'chronik-ctl txn list' shows it, and 'chronik-ctl txn abort' ends it",
                 s->held.offset, s->held.producer);
    else if (s->doubted_ms > 0 && !s->blocked[0])
        snprintf(ret_why, size,
                 "the clock has jumped %" PRId64 " days ahead, so records go by the earlier time. Correct the clock, "
                 "or restart the node if it is right",
                 s->doubted_ms / 86400000);
    else
        snprintf(ret_why, size, "%s", s->blocked);
}

/* A record may have been overdue when it came. So the scheduler must have been behind for as long. */
static void watch_lateness(cnk_scheduler *s) {
    const int64_t late_ms = cnk_schedule_late_ms(s), loop_ms = cnk_schedule_loop_ms(s);
    const bool cannot_load = s->state.applied < s->goal && s->log_retry.pause_ms == PAUSE_MAX_MS;
    if ((late_ms < 0 && !cannot_load) || cnk_schedule_is_passive(s)) {
        if (s->behind_since_ms != 0) cnk_shard_problem_clear(s->task.shard, CNK_PROBLEM_SCHEDULE_OVERDUE, s->name);
        s->behind_since_ms = 0;
        return;
    }

    if (s->behind_since_ms == 0) s->behind_since_ms = loop_ms;
    if (loop_ms - s->behind_since_ms < OVERDUE_MS || (late_ms < OVERDUE_MS && !cannot_load)) return;

    char why[CNK_SCHEDULE_WHY_BYTES];
    cnk_schedule_explain(s, why);
    cnk_shard_problem(s->task.shard, CNK_PROBLEM_SCHEDULE_OVERDUE, s->name, "records of topic %s are overdue: %s",
                      s->name, why[0] ? why : "more are due than the scheduler can copy");
}

static void watch_refused(cnk_scheduler *s) {
    cnk_schedule_jobs *jobs = &s->state.jobs;
    const cnk_schedule_job *first = cnk_schedule_job_first(jobs, CNK_JOB_REFUSED);
    if (!first && s->state.has_claim) return;
    if (!first) {
        if (s->refused_retry_ms != 0) cnk_shard_problem_clear(s->task.shard, CNK_PROBLEM_SCHEDULE_REFUSED, s->name);
        s->refused_retry_ms = 0;
        return;
    }

    cnk_shard_problem(s->task.shard, CNK_PROBLEM_SCHEDULE_REFUSED, s->name,
                      "topic %s refuses %" PRIu32 " of the records of topic %s, first the one at offset %" PRId64
                      ". The last reason: %s",
                      s->target, jobs->counts[CNK_JOB_REFUSED], s->name, first->number, s->refusal);

    const int64_t loop_ms = cnk_schedule_loop_ms(s);
    if (s->refused_retry_ms == 0) s->refused_retry_ms = loop_ms + REFUSED_RETRY_MS;
    cnk_schedule_wake_at(s, s->refused_retry_ms);
    if (loop_ms < s->refused_retry_ms) return;

    for (cnk_schedule_job *job; (job = cnk_schedule_job_first(jobs, CNK_JOB_REFUSED)) != NULL;)
        cnk_schedule_job_move(jobs, job, CNK_JOB_UNREAD);
    s->refused_retry_ms = 0;
}

/* ---- turns ------------------------------------------------------------------------------------------------------ */

static bool work_on_target(cnk_scheduler *s) {
    if (cnk_schedule_loop_ms(s) < s->target_retry.at_ms) {
        cnk_schedule_wake_at(s, s->target_retry.at_ms);
        return false;
    }

    const cnk_meta_topic *target = cnk_schedule_target(s);
    if (target && cnk_schedule_audit(s, target)) return true;
    if (s->state.has_claim) return cnk_schedule_copy(s, target);
    return target && cnk_schedule_claim(s, target);
}

static bool work(cnk_scheduler *s) {
    if (cnk_schedule_serve(s)) return true;
    if (cnk_schedule_is_passive(s))
        return !cnk_backup_is_read_only(s->task.shard->broker->options.store) && cnk_schedule_trim(s);
    if (s->state.applied < s->awaited) return false;

    watch_refused(s);
    if (cnk_schedule_report_hole(s)) return true;
    if (!s->state.has_claim && s->pass.claims >= CLAIMS_BEFORE_PASS && cnk_schedule_pass(s)) return true;
    return work_on_target(s) || (!s->state.has_claim && cnk_schedule_pass(s));
}

static void rest(cnk_scheduler *s) {
    const int64_t loop_ms = cnk_schedule_loop_ms(s);
    cnk_schedule_jobs *jobs = &s->state.jobs;
    if (cnk_schedule_waiting(s) > 0 && !cnk_schedule_is_passive(s))
        cnk_schedule_wake_at(s, loop_ms + CLOCK_LOOK_MS);
    else if (cnk_schedule_jobs_count(jobs) + jobs->counts[CNK_JOB_UNCONFIRMED] == 0)
        cnk_schedule_jobs_free(jobs);

    const int64_t ms = s->wake_ms > loop_ms ? s->wake_ms - loop_ms : 0;
    cnk_service_sleep(&s->task, s->wake_ms == INT64_MAX ? -1 : ms, cnk_schedule_turn);
}

/* Goes on with a turn, which keeps its goal. So a busy topic cannot hold up the work. */
static void resume(cnk_scheduler *s) {
    cnk_shard *shard = s->task.shard;
    cnk_schedule_opened_free(&s->read);
    if (!s->p) {
        cnk_schedule_refuse_questions(s, shard->stopping ? CHRONIK_ESHUTDOWN : CHRONIK_ENOTLEADER);
        cnk_schedule_free(s);
        return;
    }

    s->now_ms = cnk_housekeeping_clock_schedule_ms(shard, &s->doubted_ms);
    s->wake_ms = INT64_MAX;
    cnk_schedule_held_watch(s);

    const uint32_t count = cnk_schedule_waiting(s);
    cnk_counter_add(&shard->schedule->stats.scheduled, (uint64_t)count - s->counted);
    s->counted = count;

    const bool pauses = cnk_schedule_loop_ms(s) < s->log_retry.at_ms, is_behind = s->state.applied < s->goal;
    if (pauses || !is_behind) watch_lateness(s);

    if (pauses) {
        if (is_behind) cnk_schedule_refuse_questions(s, CHRONIK_ESTORAGE);
        if (!is_behind && cnk_schedule_serve(s)) return;
        cnk_schedule_wake_at(s, s->log_retry.at_ms);
        rest(s);
    } else if (is_behind) {
        cnk_schedule_read_own(s, s->state.applied, false, on_followed);
    } else if (!work(s) && !cnk_schedule_held_read(s)) {
        if (s->state.applied < cnk_log_last_stable(log_of(s))) cnk_schedule_wake_at(s, 0);
        rest(s);
    }
}

void cnk_schedule_turn(cnk_service_task *t) {
    cnk_scheduler *s = cnk_scheduler_of(t);
    const cnk_meta_topic *topic = s->name[0] ? NULL : cnk_meta_topic_any_by_id(t->shard->image, &s->topic_id);
    if (topic) {
        snprintf(s->name, sizeof s->name, "%s", topic->name);
        snprintf(s->target, sizeof s->target, "%s", cnk_meta_schedule_target_name(topic).p);
    }

    if (s->p) s->goal = cnk_log_last_stable(log_of(s));
    resume(s);
}
