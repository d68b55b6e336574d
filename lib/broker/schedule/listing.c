/* Answers a LIST: the counts, and the first jobs from a cursor on, or the jobs with given keys. */
#include "broker/schedule/runner.h"

typedef struct listing {
    const cnk_scheduler *s;
    cnk_schedule_call *op;
    size_t limit;
} listing;

static bool is_before(const cnk_schedule_job *job, int64_t due_ms, int64_t number) {
    return job->due_ms != due_ms ? job->due_ms < due_ms : job->number < number;
}

/* Sorts the job into the page. Returns false if the page is full of earlier ones. */
static bool offer(const listing *l, const cnk_schedule_job *job) {
    cnk_schedule_call *op = l->op;
    const cnk_map *ended = &l->s->held.ended;
    if (is_before(job, op->from.due_ms, op->from.number)) return true;
    if (ended->count > 0 && cnk_map_get(ended, (uint64_t)job->number)) return true;

    size_t at = op->entry_count;
    while (at > 0 && is_before(job, op->entries[at - 1].due_ms, op->entries[at - 1].number)) at--;
    if (at > 0 && op->entries[at - 1].number == job->number) return true; /* its key was given twice */

    if (op->entry_count == l->limit)
        op->has_more = true;
    else
        op->entry_count++;
    if (at == l->limit) return false;

    memmove(&op->entries[at + 1], &op->entries[at], (op->entry_count - 1 - at) * sizeof *op->entries);
    op->entries[at] = (cnk_schedule_entry){.number = job->number,
                                           .position = job->position,
                                           .due_ms = job->due_ms,
                                           .bytes = job->bytes,
                                           .is_claimed = job->stage == CNK_JOB_CLAIMED,
                                           .is_refused = job->stage == CNK_JOB_REFUSED};
    return true;
}

static int offer_all(const listing *l, cnk_schedule_state *state) {
    for (size_t n = 0; n < state->claim.job_count; n++)
        (void)offer(l, cnk_schedule_job_by_number(&state->jobs, state->claim.jobs[n].offset));

    const cnk_schedule_job *job = NULL;
    int rc = cnk_schedule_job_from(&state->jobs, (cnk_schedule_rank){l->op->from.due_ms, l->op->from.number}, &job);
    while (rc == 0 && job && offer(l, job))
        rc = cnk_schedule_job_from(&state->jobs, (cnk_schedule_rank){job->due_ms, job->number + 1}, &job);
    return rc;
}

int cnk_schedule_list(cnk_scheduler *s, cnk_schedule_call *op) {
    const listing l = {s, op, op->limit < CNK_SCHEDULE_LIST_MAX ? op->limit : CNK_SCHEDULE_LIST_MAX};
    op->entry_count = 0;
    op->has_more = false;

    /* Without a limit the caller may lack READ, so no key is looked up. */
    for (size_t i = 0; l.limit > 0 && i < op->key_count; i++) {
        const cnk_schedule_job *job = cnk_schedule_state_find(&s->state, op->keys[i].bytes.p, op->keys[i].bytes.len);
        if (job) (void)offer(&l, job);
    }
    if (l.limit > 0 && op->key_count == 0 && (offer_all(&l, &s->state) || offer_all(&l, &s->held.later)))
        return CHRONIK_ENOMEM;

    const int64_t late_ms = cnk_schedule_late_ms(s);
    op->waiting = cnk_schedule_waiting(s);
    op->refused = s->state.jobs.counts[CNK_JOB_REFUSED];
    op->late_ms = late_ms > 0 ? late_ms : 0;

    if (s->state.applied >= s->awaited) (void)cnk_schedule_target(s);
    cnk_schedule_explain(s, op->blocked);
    return 0;
}
