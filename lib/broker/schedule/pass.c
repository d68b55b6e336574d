/* Frees the space of the records that no longer wait (Y8).
 *
 *     P = the state's offset ─► read, append MOVED, … up to P ─► CANCEL those that ended before their move ─► PASSED ─► trim to P
 *
 * On a full disk, each move is preceded by a PASSED and a trim up to its first job (Y17).
 * Claims run between the steps. A pass that is cut short leaves only dead records, and the next one begins anew. */
#include "broker/schedule/runner.h"
#include "platform/base/assert.h"

enum { DEAD_BYTES_MIN = 16 << 20, PAYING_FACTOR = 5 };
#define DEAD_MS_MAX (7 * INT64_C(86400000))

static bool pays(const cnk_scheduler *s) {
    return cnk_log_bytes(cnk_replica_log(s->p->replica)) / PAYING_FACTOR >= s->state.jobs.bytes;
}

static bool is_due(cnk_scheduler *s) {
    const cnk_schedule_state *state = &s->state;
    if (s->pass.wanted > state->passed) return true;
    if (state->dead_bytes == 0) {
        s->pass.dead_since_ms = 0;
        return false;
    }

    const bool is_full = cnk_wal_is_full(s->task.shard->broker->wal) || cnk_replica_is_nearly_full(s->p->replica);
    if (is_full && state->dead_end > state->passed && pays(s)) return true;

    if (s->pass.dead_since_ms == 0) s->pass.dead_since_ms = s->now_ms;
    if (state->dead_since_ms != 0 && state->dead_since_ms < s->pass.dead_since_ms)
        s->pass.dead_since_ms = state->dead_since_ms;

    const int64_t left_ms = s->pass.dead_since_ms + DEAD_MS_MAX - s->now_ms;
    cnk_schedule_wake_at(s, cnk_schedule_loop_ms(s) + left_ms);
    return left_ms <= 0 || (state->dead_bytes > DEAD_BYTES_MIN && state->dead_bytes > state->jobs.bytes);
}

static void on_moved(cnk_service_task *t) {
    cnk_scheduler *s = cnk_scheduler_of(t);
    if (t->error == 0) s->pass.next = s->pass.moved_to;
}

static int add_waiting(cnk_scheduler *s, cnk_batch_builder *builder) {
    s->pass.moved_to = s->read.next;
    for (size_t i = 0; i < s->read.count && s->read.items[i].record.offset < s->pass.start; i++) {
        const cnk_schedule_item *item = &s->read.items[i];
        const cnk_schedule_job *job = cnk_schedule_job_by_number(&s->state.jobs, cnk_schedule_number_of(item));
        if (!job || job->position != item->record.offset || job->stage == CNK_JOB_UNCONFIRMED) continue;

        if (builder->count > 0 && builder->out.len + job->bytes > CNK_SCHEDULE_BATCH_BYTES) {
            s->pass.moved_to = job->position;
            break;
        }
        if (builder->count == 0) s->pass.next = job->position;

        const int rc = cnk_schedule_add_moved(builder, &item->record, job->number, job->due_ms);
        if (rc != 0) return rc;
    }
    return 0;
}

static void on_read(cnk_service_task *t) {
    cnk_scheduler *s = cnk_scheduler_of(t);
    if (!s->p || t->error != 0 || s->read.next == s->pass.next) {
        cnk_schedule_fail(s, t->error != 0 ? t->error : CHRONIK_ETIMEDOUT, "read its topic");
        cnk_schedule_turn(t);
        return;
    }

    cnk_batch_builder builder;
    cnk_schedule_builder_init(&builder, CNK_SCHEDULE_MOVED);
    int rc = add_waiting(s, &builder);
    const bool is_empty = rc == 0 && builder.count == 0;
    if (rc == 0 && !is_empty && cnk_schedule_room(s->p, builder.out.len) == CHRONIK_ENOSPC) {
        const int64_t start = cnk_schedule_state_safe_start(&s->state, s->pass.next);
        if (start > s->state.passed && start > cnk_log_start(cnk_replica_log(s->p->replica)))
            s->pass.end_of_step = start;
        else if (!s->pass.pays && !pays(s))
            rc = CHRONIK_ENOSPC;
    }

    const bool moves = !is_empty && s->pass.end_of_step == 0;
    if (rc == 0 && moves) rc = cnk_batch_builder_finish(&builder, &s->batch);
    cnk_batch_builder_free(&builder);

    if (is_empty) s->pass.next = s->pass.moved_to;
    if (moves)
        cnk_schedule_append(s, rc, on_moved);
    else
        cnk_schedule_turn(t);
}

static void on_passed(cnk_service_task *t) {
    cnk_scheduler *s = cnk_scheduler_of(t);
    s->pass.is_running = t->error == 0 && s->pass.end_of_step != 0;
    s->pass.end_of_step = s->pass.dead_since_ms = 0;
}

/* The trim cannot be undone, so every job must show that it has moved. */
static void conclude(cnk_scheduler *s, int64_t start) {
    const cnk_schedule_state *state = &s->state;
    cnk_schedule_command c = {.jobs = cnk_calloc(CNK_SCHEDULE_CLAIM_JOBS_MAX, sizeof *c.jobs),
                              .places = cnk_calloc(state->copied_count + 1, sizeof *c.places)};
    int rc = c.jobs && c.places ? 0 : CHRONIK_ENOMEM;

    for (uint32_t i = 1; rc == 0 && i <= state->jobs.used && c.job_count < CNK_SCHEDULE_CLAIM_JOBS_MAX; i++) {
        const cnk_schedule_job *job = &state->jobs.at[i];
        if (job->stage == CNK_JOB_UNCONFIRMED && job->position >= start) c.jobs[c.job_count++].offset = job->number;
        if (job->stage < CNK_JOB_UNCONFIRMED && job->position < start) rc = CHRONIK_ECORRUPT;
    }

    if (rc != 0) {
        cnk_schedule_append(s, rc, on_passed);
    } else if (c.job_count > 0) {
        cnk_schedule_append_command(s, CNK_SCHEDULE_CANCEL, &c, NULL);
    } else {
        c.target = state->copied_to;
        c.value = start;
        for (size_t i = 0; i < state->copied_count; i++)
            if (state->copied_ends[i] > 0)
                c.places[c.place_count++] = (cnk_schedule_pair){(int32_t)i, state->copied_ends[i]};
        cnk_schedule_append_command(s, CNK_SCHEDULE_PASSED, &c, on_passed);
    }
    cnk_schedule_command_free(&c);
}

static void on_trimmed(cnk_service_task *t) {
    if (t->error != 0) cnk_schedule_fail(cnk_scheduler_of(t), t->error, "trim its topic");
    cnk_schedule_turn(t);
}

bool cnk_schedule_trim(cnk_scheduler *s) {
    if (s->state.passed <= cnk_log_start(cnk_replica_log(s->p->replica))) return false;

    s->context = (cnk_context){.scheduler = true};
    s->trim_part = (cnk_delete_records_part){.route = {.topic_id = s->topic_id}, .offset = s->state.passed};
    s->trim = (cnk_delete_records){.context = &s->context, .parts = &s->trim_part, .part_count = 1};
    cnk_service_delete_records(&s->task, &s->trim, on_trimmed);
    return true;
}

bool cnk_schedule_pass(cnk_scheduler *s) {
    CNK_ASSERT(!s->state.has_claim);
    s->pass.claims = 0;
    if (cnk_schedule_trim(s)) return true;

    if (!s->pass.is_running) {
        if (!is_due(s)) return false;
        s->pass.is_running = true;
        s->pass.pays = pays(s);
        s->pass.end_of_step = 0;
        s->pass.start = s->state.applied;
        s->pass.next = cnk_log_start(cnk_replica_log(s->p->replica));
    }

    if (s->pass.end_of_step != 0)
        conclude(s, s->pass.end_of_step);
    else if (s->pass.next < s->pass.start && cnk_schedule_jobs_count(&s->state.jobs) > 0)
        cnk_schedule_read_own(s, s->pass.next, false, on_read);
    else
        conclude(s, s->pass.start);
    return true;
}
