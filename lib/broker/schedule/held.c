/* Counts the records that an open transaction holds up (Y15). The state ends at that transaction, since its outcome may change the
 * meaning of each later record. So these records get a state of their own, which only serves reports. */
#include "broker/schedule/runner.h"

enum { STALLED_MS = 1000 }; /* most transactions end sooner, and then nothing is read twice */

void cnk_schedule_held_free(cnk_scheduler *s) {
    cnk_schedule_state_free(&s->held.later);
    cnk_map_free(&s->held.ended);
    memset(&s->held, 0, sizeof s->held);
}

bool cnk_schedule_is_stalled(const cnk_scheduler *s) {
    return s->held.is_held && cnk_schedule_loop_ms(s) - s->held.since_ms >= STALLED_MS;
}

uint32_t cnk_schedule_waiting(const cnk_scheduler *s) {
    return cnk_schedule_jobs_count(&s->state.jobs) - (uint32_t)s->held.ended.count +
           cnk_schedule_jobs_count(&s->held.later.jobs);
}

void cnk_schedule_held_watch(cnk_scheduler *s) {
    const cnk_log *log = cnk_replica_log(s->p->replica);
    const int64_t stable = cnk_log_last_stable(log);
    const bool is_held = s->state.applied >= stable && stable < cnk_log_high_watermark(log);
    if (s->held.is_held && (!is_held || s->held.offset != stable)) cnk_schedule_held_free(s);

    if (is_held && !s->held.is_held) {
        s->held.is_held = true;
        s->held.offset = s->held.later.applied = stable;
        s->held.since_ms = cnk_schedule_loop_ms(s);
        s->held.producer = -1;
        memcpy(s->held.later.secret, s->state.secret, sizeof s->state.secret);
    }
    if (is_held && !cnk_schedule_is_stalled(s)) cnk_schedule_wake_at(s, s->held.since_ms + STALLED_MS);
}

static int note_ended(cnk_scheduler *s, const cnk_schedule_job *job) {
    return job && job->stage < CNK_JOB_CLAIMED ? cnk_map_put(&s->held.ended, (uint64_t)job->number, s) : 0;
}

static int note_cancelled(cnk_scheduler *s, const cnk_record *r) {
    cnk_schedule_command c = {0};
    int rc = cnk_schedule_command_read(r, &c);
    for (size_t n = 0; rc == 0 && n < c.job_count; n++)
        rc = note_ended(s, cnk_schedule_job_by_number(&s->state.jobs, c.jobs[n].offset));

    cnk_schedule_command_free(&c);
    return rc == CHRONIK_ENOMEM ? rc : 0;
}

static int take(cnk_scheduler *s, const cnk_schedule_item *item) {
    const cnk_record *r = &item->record;
    if (item->kind == CNK_SCHEDULE_CANCEL) return note_cancelled(s, r);
    if (item->kind != CNK_SCHEDULE_CLIENT || item->is_transactional) return 0;

    const int rc = r->key ? note_ended(s, cnk_schedule_state_find(&s->state, r->key, (size_t)r->key_len)) : 0;
    return rc != 0 ? rc : cnk_schedule_state_apply(&s->held.later, item);
}

static void on_read(cnk_service_task *t) {
    cnk_scheduler *s = cnk_scheduler_of(t);
    int rc = t->error == 0 && s->read.next == s->held.later.applied ? CHRONIK_ETIMEDOUT : t->error;
    if (rc == 0 && s->held.later.applied == s->held.offset && s->read.count > 0)
        s->held.producer = s->read.first_producer;
    for (size_t i = 0; rc == 0 && i < s->read.count; i++) rc = take(s, &s->read.items[i]);

    if (rc == 0) {
        cnk_schedule_state_skip(&s->held.later, s->read.next);
    } else {
        cnk_schedule_held_free(s);
        cnk_schedule_fail(s, rc, "read its topic");
        cnk_schedule_refuse_questions(s, s->p ? CHRONIK_ESTORAGE : CHRONIK_ENOTLEADER);
    }
    cnk_schedule_turn(t);
}

bool cnk_schedule_held_read(cnk_scheduler *s) {
    if (!cnk_schedule_is_stalled(s) || s->held.later.applied >= cnk_log_high_watermark(cnk_replica_log(s->p->replica)))
        return false;

    s->read.scan = (cnk_service_scan){.route = {.topic_id = s->topic_id},
                                      .offset = s->held.later.applied,
                                      .bytes = CNK_SCHEDULE_READ_BYTES,
                                      .wait_ms = CNK_SCHEDULE_CALL_MS,
                                      .uncommitted = true};
    cnk_schedule_read(&s->task, &s->read, on_read);
    return true;
}
