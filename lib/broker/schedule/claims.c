/* Reads the bodies of jobs before they are due, and claims the due ones (Y5, Y12).
 *
 * A body costs the read of its batch, and a batch may hold thousands of jobs with any due times. So a read keeps the bodies of all
 * its jobs that are due soon. Claims take only jobs that have their bodies, and a burst reads each batch about once. */
#include <stdlib.h>

#include "broker/schedule/runner.h"
#include "platform/base/assert.h"
#include "replication/meta/index_topic.h"
#include "storage/record/key_hash.h"

enum {
    AHEAD_MS = 8000,    /* a body is read so long before its time, which allows for a read of the whole log */
    HORIZON_MS = 30000, /* the same read keeps those that are due within this time */
    /* Bodies are read while they take less than these. The last read may go beyond. */
    HORIZON_BYTES = 10 << 20,
    AHEAD_BYTES = 14 << 20,
    DUE_BYTES = 16 << 20,
    CLAIM_GAP_MS = 20,  /* between claims that are not full, since each costs three commits */
    FULL_GAP_MS = 5000, /* after one that has found the disk full; a pass may run meanwhile */
    COPY_OVERHEAD = 120 /* a copy's headers, without the topic's name */
};

/* ---- bodies ----------------------------------------------------------------------------------------------------- */

static int keep_bodies(cnk_scheduler *s) {
    cnk_schedule_jobs *jobs = &s->state.jobs;
    bool has_wanted = false;

    for (size_t i = 0; i < s->read.count; i++) {
        const cnk_schedule_item *item = &s->read.items[i];
        cnk_schedule_job *job = cnk_schedule_job_by_number(jobs, cnk_schedule_number_of(item));
        if (!job || job->position != item->record.offset) continue;

        const int64_t until_ms = jobs->body_bytes < HORIZON_BYTES ? s->now_ms + HORIZON_MS : s->claims.read_until_ms;
        const bool is_wanted = job->stage == CNK_JOB_CLAIMED ? !cnk_schedule_body_of(jobs, job)
                                                             : job->stage == CNK_JOB_UNREAD && job->due_ms <= until_ms;
        if (is_wanted && cnk_schedule_body_keep(jobs, job, &item->record) != 0) return CHRONIK_ENOMEM;
        has_wanted |= job->position == s->read.scan.offset;
    }
    return has_wanted ? 0 : CHRONIK_ENOTFOUND;
}

static void on_bodies(cnk_service_task *t) {
    cnk_scheduler *s = cnk_scheduler_of(t);
    const int rc = t->error != 0 ? t->error : keep_bodies(s);
    if (rc != 0) cnk_schedule_fail(s, rc, "read a due record");
    cnk_schedule_turn(t);
}

/* Even with little memory a read must reach beyond the time that calls for the next one, or each job costs a read. */
void cnk_schedule_read_body(cnk_scheduler *s, const cnk_schedule_job *job) {
    s->claims.read_until_ms = s->now_ms + (s->state.jobs.body_bytes < AHEAD_BYTES ? 2 * AHEAD_MS : AHEAD_MS / 4);
    cnk_schedule_read_own(s, job->position, true, on_bodies);
}

/* Returns the time of the wall clock at which the job's body may be read. */
static int64_t read_time_ms(const cnk_scheduler *s, const cnk_schedule_job *job) {
    const uint64_t bytes = s->state.jobs.body_bytes;
    if (!job || bytes >= DUE_BYTES) return INT64_MAX;
    return job->due_ms - (bytes < AHEAD_BYTES ? AHEAD_MS : 0);
}

/* ---- claims ----------------------------------------------------------------------------------------------------- */

static void on_claimed(cnk_service_task *t) {
    cnk_scheduler *s = cnk_scheduler_of(t);
    if (t->error == 0) s->claims.own_offset = s->part.base_offset;
}

/* The copies must fit into one batch, which the target's codec may enlarge a little. */
static size_t count_fitting(const cnk_scheduler *s, const cnk_meta_topic *target, cnk_schedule_job *const *due,
                            size_t count) {
    const uint32_t most = target->settings.max_message_bytes;
    const size_t room = most - most / 16 < CNK_SCHEDULE_BATCH_BYTES ? most - most / 16 : CNK_SCHEDULE_BATCH_BYTES;
    const size_t overhead = COPY_OVERHEAD + strlen(s->name);

    size_t bytes = CNK_BATCH_HEADER_BYTES, n = 0;
    while (n < count && (bytes += due[n]->bytes + overhead) <= room) n++;
    return n > 0 ? n : 1;
}

static int by_partition(const void *a, const void *b) {
    return ((const cnk_schedule_pair *)a)->partition - ((const cnk_schedule_pair *)b)->partition;
}

/* Fills the command's lists, which have room for `job_count` pairs each. */
static void place_jobs(cnk_scheduler *s, const cnk_meta_topic *target, cnk_schedule_job *const *due,
                       cnk_schedule_command *c) {
    const uint32_t keyless = s->claims.turn++ % (uint32_t)s->to.count,
                   spread = (uint32_t)cnk_meta_key_partitions(target);
    CNK_ASSERT(spread <= (uint32_t)s->to.count);

    for (size_t i = 0; i < c->job_count; i++) {
        const cnk_record *body = cnk_schedule_body_of(&s->state.jobs, due[i]);
        CNK_ASSERT(body && due[i]->due_ms <= s->now_ms);

        const cnk_text key = cnk_schedule_copy_key(body);
        const int32_t partition =
            (int32_t)(key.p ? cnk_record_key_hash((const uint8_t *)key.p, key.len) % spread : keyless);
        c->jobs[i] = (cnk_schedule_pair){partition, due[i]->number};
        c->places[i] = (cnk_schedule_pair){partition, s->to.at[partition].end};
    }

    qsort(c->places, c->job_count, sizeof *c->places, by_partition);
    for (size_t i = 0; i < c->job_count; i++)
        if (i == 0 || c->places[i].partition != c->places[c->place_count - 1].partition)
            c->places[c->place_count++] = c->places[i];
}

static void append_claim(cnk_scheduler *s, const cnk_meta_topic *target) {
    if (cnk_schedule_room(s->p, CNK_BATCH_HEADER_BYTES) == CHRONIK_ENOSPC) {
        s->claims.next_ms = cnk_schedule_loop_ms(s) + FULL_GAP_MS;
        cnk_schedule_append(s, CHRONIK_ENOSPC, NULL);
        return;
    }

    const uint32_t ready = s->state.jobs.counts[CNK_JOB_READY];
    const size_t max = ready < s->claims.jobs_max ? ready : s->claims.jobs_max;
    cnk_schedule_job **due = cnk_malloc(max * sizeof(cnk_schedule_job *));
    cnk_schedule_command c = {
        .target = target->id, .places = cnk_malloc(max * sizeof *c.places), .jobs = cnk_malloc(max * sizeof *c.jobs)};

    if (due && c.places && c.jobs) {
        const size_t count = cnk_schedule_jobs_list(&s->state.jobs, CNK_JOB_READY, s->now_ms, due, max);
        c.job_count = count_fitting(s, target, due, count);
        place_jobs(s, target, due, &c);

        const chronik_io *io = s->task.shard->broker->io;
        io->entropy(io->entropy_self, &c.value, sizeof c.value);
        c.value |= 1;

        const bool is_full = c.job_count < count || count == s->claims.jobs_max;
        const int64_t loop_ms = cnk_schedule_loop_ms(s);
        s->claims.next_ms = is_full ? loop_ms : loop_ms + CLAIM_GAP_MS;
        s->copy.lease_ms = loop_ms + CNK_SCHEDULE_CALL_MS; /* the commit proves that this node led after now */
        s->pass.claims++;
        cnk_schedule_append_command(s, CNK_SCHEDULE_CLAIM, &c, on_claimed);
    } else {
        cnk_schedule_append(s, CHRONIK_ENOMEM, NULL);
    }

    cnk_schedule_command_free(&c);
    cnk_free((void *)due);
}

bool cnk_schedule_claim(cnk_scheduler *s, const cnk_meta_topic *target) {
    CNK_ASSERT(!s->state.has_claim);
    const cnk_schedule_jobs *jobs = &s->state.jobs;
    const cnk_schedule_job *ready = cnk_schedule_job_first(jobs, CNK_JOB_READY);
    const cnk_schedule_job *unread = cnk_schedule_job_first(jobs, CNK_JOB_UNREAD);
    const int64_t loop_ms = cnk_schedule_loop_ms(s), read_ms = read_time_ms(s, unread);

    /* Due jobs are gathered first while that fills a claim. */
    const bool gathers = unread && unread->due_ms <= s->now_ms && jobs->body_bytes < 2 * CNK_SCHEDULE_BATCH_BYTES;
    const bool is_due = ready && ready->due_ms <= s->now_ms;
    if (is_due && !gathers && loop_ms >= s->claims.next_ms) {
        if (!cnk_schedule_learn_ends(s, target)) append_claim(s, target);
        return true;
    }
    if (unread && read_ms <= s->now_ms) {
        cnk_schedule_read_body(s, unread);
        return true;
    }

    const int64_t limit_ms = s->now_ms + HORIZON_MS; /* the runner wakes before that */
    if (ready && ready->due_ms < limit_ms)
        cnk_schedule_wake_at(s, is_due ? s->claims.next_ms : loop_ms + (ready->due_ms - s->now_ms));
    if (read_ms < limit_ms) cnk_schedule_wake_at(s, loop_ms + (read_ms - s->now_ms));
    return false;
}
