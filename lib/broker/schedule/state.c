/* See state.h, and format.h for the commands.
 *
 * Invariants
 *  - A key has one job at most: the one with the highest number (Y4).
 *  - The CLAIMED jobs are exactly those of the open claim.
 *  - No job's position is before `passed`. */
#include "broker/schedule/state.h"

#include <string.h>

#include "platform/base/assert.h"
#include "platform/base/mem.h"
#include "platform/base/offset_gap.h"
#include "platform/base/siphash.h"

enum { RECORD_OVERHEAD = 16, SKIPPED_BYTES = 100 /* a guess, for each offset */ };

static uint32_t bytes_of(const cnk_record *r) {
    return RECORD_OVERHEAD + (r->key ? (uint32_t)r->key_len : 0) + (r->value ? (uint32_t)r->value_len : 0) +
           r->headers_len;
}

static void count_dead(cnk_schedule_state *s, int64_t position, uint64_t bytes) {
    s->dead_bytes += bytes;
    if (position >= s->dead_end) s->dead_end = position + 1;
}

static void remove_job(cnk_schedule_state *s, cnk_schedule_job *job) {
    count_dead(s, job->position, job->bytes);
    cnk_schedule_job_remove(&s->jobs, job);
}

/* A claimed job may be in the target already, so only the claim's end removes it (Y6). */
static void end_job(cnk_schedule_state *s, cnk_schedule_job *job) {
    if (job->stage != CNK_JOB_CLAIMED) {
        remove_job(s, job);
        return;
    }
    cnk_schedule_job_drop_id(&s->jobs, job);
    job->has_ended = true;
}

/* ---- records ---------------------------------------------------------------------------------------------------- */

static cnk_schedule_id id_of(const cnk_schedule_state *s, const void *key, size_t len) {
    const cnk_siphash hash = cnk_siphash_of(s->secret, key, len);
    cnk_schedule_id id;
    memcpy(&id, &hash, sizeof id);
    return id;
}

cnk_schedule_job *cnk_schedule_state_find(const cnk_schedule_state *s, const void *key, size_t len) {
    const cnk_schedule_id id = id_of(s, key, len);
    cnk_schedule_job *job = cnk_schedule_job_by_id(&s->jobs, &id);
    return job && job->stage != CNK_JOB_UNCONFIRMED ? job : NULL;
}

/* A log that began behind the winner would have the outdated record alone, and its job would wait again. */
static void note_outdated(cnk_schedule_state *s, int64_t winner, int64_t offset) {
    if (s->outdated_end <= s->passed || winner < s->outdated_first) s->outdated_first = winner;
    s->outdated_end = offset + 1;
}

int64_t cnk_schedule_state_safe_start(const cnk_schedule_state *s, int64_t wanted) {
    return wanted > s->outdated_first && wanted < s->outdated_end ? s->outdated_first : wanted;
}

static int apply_record(cnk_schedule_state *s, const cnk_record *r, int64_t number) {
    const bool is_moved = number != r->offset;
    cnk_schedule_job *known = is_moved ? cnk_schedule_job_by_number(&s->jobs, number) : NULL;
    if (known) {
        count_dead(s, known->position, known->bytes);
        known->position = r->offset;
        return 0;
    }

    cnk_schedule_job job = {.number = number,
                            .position = r->offset,
                            .due_ms = r->timestamp > 0 ? r->timestamp : 0,
                            .bytes = bytes_of(r),
                            .stage = is_moved ? CNK_JOB_UNCONFIRMED : CNK_JOB_UNREAD,
                            .has_id = r->key != NULL};
    if (r->key) {
        job.id = id_of(s, r->key, (size_t)r->key_len);

        cnk_schedule_job *other = cnk_schedule_job_by_id(&s->jobs, &job.id);
        const bool wins = !other || other->number < number;
        if (other && wins) end_job(s, other);
        if (!wins) note_outdated(s, other->position, r->offset);
        if (!wins || !r->value) {
            count_dead(s, r->offset, job.bytes);
            return 0;
        }
    }
    return cnk_schedule_job_add(&s->jobs, &job);
}

/* ---- claims ----------------------------------------------------------------------------------------------------- */

/* Returns whether a later LOST says that the target no longer has these copies. */
static bool is_lost(const cnk_schedule_state *s, const cnk_uuid *target, cnk_schedule_pair end) {
    for (size_t n = 0; n < s->loss_count; n++) {
        const cnk_schedule_loss *loss = &s->losses[n];
        const ptrdiff_t i = cnk_schedule_place_of(&loss->command, end.partition);
        if (i < 0 || loss->offset < s->applied || !cnk_uuid_equal(&loss->command.target, target)) continue;

        const int64_t beyond = end.offset - loss->command.places[i].offset;
        if (beyond > 0 && beyond <= CNK_OFFSET_GAP) return true;
    }
    return false;
}

static void close_claim(cnk_schedule_state *s, const cnk_schedule_command *done) {
    for (size_t n = 0; n < s->claim.job_count; n++) {
        cnk_schedule_job *job = cnk_schedule_job_by_number(&s->jobs, s->claim.jobs[n].offset);
        CNK_ASSERT(job && job->stage == CNK_JOB_CLAIMED);
        const ptrdiff_t i = cnk_schedule_place_of(done, s->claim.jobs[n].partition);

        if (job->has_ended || (i >= 0 && !is_lost(s, &done->target, done->places[i]))) {
            remove_job(s, job);
            continue;
        }
        const cnk_schedule_stage usual = cnk_schedule_body_of(&s->jobs, job) ? CNK_JOB_READY : CNK_JOB_UNREAD;
        cnk_schedule_job_move(&s->jobs, job, job->is_refused ? CNK_JOB_REFUSED : usual);
        job->is_refused = false;
    }

    CNK_ASSERT(s->jobs.counts[CNK_JOB_CLAIMED] == 0);
    cnk_schedule_command_free(&s->claim);
    s->has_claim = false;
}

/* The DONE of an earlier claim is missing only behind a hole. That claim's jobs wait again. */
static void void_claim(cnk_schedule_state *s) { close_claim(s, &(cnk_schedule_command){0}); }

/* Takes the command. Jobs that have ended before it are left out. */
static void apply_claim(cnk_schedule_state *s, const cnk_record *r, cnk_schedule_command *c) {
    void_claim(s);

    size_t kept = 0;
    for (size_t n = 0; n < c->job_count; n++) {
        cnk_schedule_job *job = cnk_schedule_job_by_number(&s->jobs, c->jobs[n].offset);
        if (!job || job->stage == CNK_JOB_CLAIMED || cnk_schedule_place_of(c, c->jobs[n].partition) < 0) continue;

        cnk_schedule_job_move(&s->jobs, job, CNK_JOB_CLAIMED);
        c->jobs[kept++] = c->jobs[n];
    }

    s->claim = *c;
    s->claim.job_count = kept;
    s->claim_offset = r->offset;
    s->claim_ms = r->timestamp;
    s->has_claim = true;
    *c = (cnk_schedule_command){0};
}

static int note_copied(cnk_schedule_state *s, const cnk_schedule_command *c) {
    if (c->place_count == 0) return 0;
    if (!cnk_uuid_equal(&s->copied_to, &c->target)) s->copied_count = 0;
    s->copied_to = c->target;

    const size_t count = (size_t)c->places[c->place_count - 1].partition + 1;
    if (count > s->copied_count) {
        int64_t *ends = cnk_realloc(s->copied_ends, count * sizeof *ends);
        if (!ends) return CHRONIK_ENOMEM;
        memset(ends + s->copied_count, 0, (count - s->copied_count) * sizeof *ends);
        s->copied_ends = ends;
        s->copied_count = count;
    }

    for (size_t i = 0; i < c->place_count; i++) s->copied_ends[c->places[i].partition] = c->places[i].offset;
    return 0;
}

/* ---- passes and losses ------------------------------------------------------------------------------------------ */

/* The scheduler has moved every job, and cancelled each that ended before its move. Others are found only behind a hole, or
 * after a LOST. */
static void apply_passed(cnk_schedule_state *s, int64_t start) {
    void_claim(s);
    for (uint32_t i = 1; i <= s->jobs.used; i++) {
        cnk_schedule_job *job = &s->jobs.at[i];
        if (job->stage != CNK_JOB_FREE && job->position < start) remove_job(s, job);
        if (job->stage == CNK_JOB_UNCONFIRMED) cnk_schedule_job_move(&s->jobs, job, CNK_JOB_UNREAD);
    }

    if (start > s->passed) s->passed = start;
    if (s->hole_end <= start) s->hole_end = 0;
    s->dead_bytes = s->dead_end > start; /* a record that has ended during the pass needs another one */
    s->dead_since_ms = 0;
}

/* A new loss changes the meaning of earlier DONE records. It takes the command then. */
static int apply_lost(cnk_schedule_state *s, int64_t offset, cnk_schedule_command *c) {
    if (s->hole_end <= c->value) s->hole_end = 0;
    for (size_t i = 0; i < c->place_count; i++)
        if ((size_t)c->places[i].partition < s->copied_count) s->copied_ends[c->places[i].partition] = 0;
    if (c->place_count == 0 || (s->loss_count > 0 && s->losses[s->loss_count - 1].offset >= offset)) return 0;

    void *losses = s->losses;
    if (cnk_array_reserve(&losses, &s->loss_capacity, s->loss_count + 1, sizeof *s->losses) != 0) return CHRONIK_ENOMEM;
    s->losses = losses;
    s->losses[s->loss_count++] = (cnk_schedule_loss){offset, *c};
    *c = (cnk_schedule_command){0};
    return CNK_SCHEDULE_REPLAY;
}

/* ---- the log ---------------------------------------------------------------------------------------------------- */

static int apply_command(cnk_schedule_state *s, cnk_schedule_kind kind, const cnk_record *r) {
    cnk_schedule_command c;
    int rc = cnk_schedule_command_read(r, &c);
    if (rc != 0) return rc;

    s->dead_bytes += bytes_of(r);
    if (s->dead_since_ms == 0 && r->timestamp > 0) s->dead_since_ms = r->timestamp;

    if (kind == CNK_SCHEDULE_CLAIM) {
        apply_claim(s, r, &c);
    } else if (kind == CNK_SCHEDULE_DONE) {
        if (s->has_claim && s->claim_offset == c.value) close_claim(s, &c);
        rc = note_copied(s, &c);
    } else if (kind == CNK_SCHEDULE_CANCEL) {
        for (size_t n = 0; n < c.job_count; n++) {
            cnk_schedule_job *job = cnk_schedule_job_by_number(&s->jobs, c.jobs[n].offset);
            if (job) end_job(s, job);
        }
    } else if (kind == CNK_SCHEDULE_PASSED) {
        rc = c.value >= 0 && c.value <= r->offset ? note_copied(s, &c) : CHRONIK_ECORRUPT;
        if (rc == 0) apply_passed(s, c.value);
    } else {
        rc = apply_lost(s, r->offset, &c);
    }

    cnk_schedule_command_free(&c);
    return rc;
}

int cnk_schedule_state_apply(cnk_schedule_state *s, const cnk_schedule_item *item) {
    const cnk_record *r = &item->record;
    if (item->end <= s->applied) return 0; /* a batch may have any offsets inside */
    cnk_schedule_state_skip(s, r->offset);

    int rc = CHRONIK_ECORRUPT;
    const int64_t number = cnk_schedule_number_of(item);
    if (number >= 0)
        rc = apply_record(s, r, number);
    else if (item->kind != CNK_SCHEDULE_HOLE && item->kind != CNK_SCHEDULE_MOVED)
        rc = apply_command(s, item->kind, r);

    if (rc == CHRONIK_ECORRUPT) {
        if (s->hole_end == 0) s->hole_first = s->applied;
        s->hole_end = item->end;
        rc = 0;
    }
    s->applied = item->end;
    return rc;
}

void cnk_schedule_state_skip(cnk_schedule_state *s, int64_t offset) {
    if (offset <= s->applied) return;

    count_dead(s, offset - 1, (uint64_t)(offset - s->applied) * SKIPPED_BYTES);
    s->applied = offset;
}

void cnk_schedule_state_rewind(cnk_schedule_state *s) {
    cnk_schedule_jobs_free(&s->jobs);
    cnk_schedule_command_free(&s->claim);
    cnk_free(s->copied_ends);
    *s = (cnk_schedule_state){.secret = {s->secret[0], s->secret[1]},
                              .losses = s->losses,
                              .loss_count = s->loss_count,
                              .loss_capacity = s->loss_capacity};
}

void cnk_schedule_state_free(cnk_schedule_state *s) {
    cnk_schedule_state_rewind(s);
    for (size_t i = 0; i < s->loss_count; i++) cnk_schedule_command_free(&s->losses[i].command);
    cnk_free(s->losses);
    *s = (cnk_schedule_state){0};
}

void cnk_schedule_state_check(const cnk_schedule_state *s) {
    cnk_schedule_jobs_check(&s->jobs);
    CNK_ASSERT(s->passed <= s->applied && s->hole_end <= s->applied);
    CNK_ASSERT(s->jobs.counts[CNK_JOB_CLAIMED] == s->claim.job_count && (s->has_claim || s->claim.job_count == 0));

    for (size_t n = 0; n < s->claim.job_count; n++) {
        const cnk_schedule_job *job = cnk_schedule_job_by_number(&s->jobs, s->claim.jobs[n].offset);
        CNK_ASSERT(job && job->stage == CNK_JOB_CLAIMED);
    }
    for (uint32_t i = 1; i <= s->jobs.used; i++) {
        const cnk_schedule_job *job = &s->jobs.at[i];
        CNK_ASSERT(job->stage == CNK_JOB_FREE || (job->position >= s->passed && job->position < s->applied));
    }
}
