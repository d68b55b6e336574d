/* schedule: the state as a function of the log. Claims, passes and losses race with clients' records, against a plain model. */
#include <check.h>
#include <string.h>

#include "broker/schedule/state.h"
#include "platform/base/mem.h"

enum { LOG_MAX = 4000, KEYS = 12 };

static struct {
    cnk_writer batches[LOG_MAX]; /* one record each */
    int64_t end;
} log_;
static cnk_schedule_state state;

static void setup(void) { memset(&log_, 0, sizeof log_); }

static void teardown(void) {
    for (int64_t i = 0; i < log_.end; i++) cnk_writer_free(&log_.batches[i]);
    cnk_schedule_state_free(&state);
}

static cnk_writer *next_batch(void) {
    ck_assert_int_lt(log_.end, LOG_MAX);
    cnk_writer_growing(&log_.batches[log_.end], 0);
    return &log_.batches[log_.end++];
}

static cnk_schedule_item item_at(int64_t offset) {
    cnk_batch batch;
    cnk_records records;
    cnk_schedule_item item = {.end = offset + 1};
    ck_assert_int_eq(cnk_batch_parse(log_.batches[offset].data, log_.batches[offset].len, &batch), 0);
    ck_assert_int_eq(cnk_records_open(&batch, 0, &records), 0);
    ck_assert_int_eq(cnk_records_next(&records, &item.record), 1);
    cnk_records_close(&records);

    item.kind = cnk_schedule_kind_of(&batch);
    item.record.offset = offset;
    return item;
}

/* Applies the rest of a log that begins at `start`. */
static void follow(cnk_schedule_state *s, int64_t start) {
    while (s->applied < log_.end) {
        const cnk_schedule_item hole = {.kind = CNK_SCHEDULE_HOLE, .end = start};
        const cnk_schedule_item item = s->applied < start ? hole : item_at(s->applied);
        if (cnk_schedule_state_apply(s, &item) != 0) cnk_schedule_state_rewind(s);
    }
    cnk_schedule_state_check(s);
}

/* key 0: none. */
static int64_t produce(uint8_t key, const char *value, int64_t due_ms) {
    cnk_batch_builder b;
    cnk_batch_builder_init(&b, 0, 0, 0);
    const cnk_record_spec record = {due_ms, key ? &key : NULL, value, 1, value ? strlen(value) : 0, NULL, 0};
    ck_assert_int_eq(cnk_batch_builder_add(&b, &record), 0);
    ck_assert_int_eq(cnk_batch_builder_finish(&b, next_batch()), 0);
    cnk_batch_builder_free(&b);
    return log_.end - 1;
}

static void move(int64_t number) {
    const cnk_schedule_item item = item_at(number);
    cnk_batch_builder b;
    cnk_schedule_builder_init(&b, CNK_SCHEDULE_MOVED);
    ck_assert_int_eq(cnk_schedule_add_moved(&b, &item.record, number, item.record.timestamp), 0);
    ck_assert_int_eq(cnk_batch_builder_finish(&b, next_batch()), 0);
    cnk_batch_builder_free(&b);
}

/* A negative place or number is left out. */
static int64_t command(cnk_schedule_kind kind, int64_t value, int64_t place, int64_t number) {
    cnk_schedule_pair places = {0, place}, jobs = {0, number};
    const cnk_schedule_command c = {{{1}}, value, &places, &jobs, place >= 0, number >= 0};
    ck_assert_int_eq(cnk_schedule_command_write(kind, &c, 1, next_batch()), 0);
    return log_.end - 1;
}

static bool waits(const cnk_schedule_state *s, int64_t number) {
    const cnk_schedule_job *job = cnk_schedule_job_by_number(&s->jobs, number);
    return job && job->stage != CNK_JOB_UNCONFIRMED;
}

START_TEST(a_cancel_wins_before_the_claim_and_after_a_void_one) {
    const int64_t early = produce(1, "a", 5);
    produce(1, NULL, 0);
    int64_t claim = command(CNK_SCHEDULE_CLAIM, 1, 0, early);
    follow(&state, 0);
    ck_assert(state.has_claim && state.claim.job_count == 0);
    command(CNK_SCHEDULE_DONE, claim, -1, -1);

    const int64_t late = produce(1, "b", 5);
    claim = command(CNK_SCHEDULE_CLAIM, 1, 0, late);
    const int64_t newer = produce(1, "c", 9);
    follow(&state, 0);
    ck_assert(state.claim.job_count == 1 && waits(&state, late) && waits(&state, newer));

    command(CNK_SCHEDULE_DONE, claim, -1, -1);
    follow(&state, 0);
    ck_assert(!state.has_claim && !waits(&state, late) && waits(&state, newer));
}
END_TEST

START_TEST(a_loss_reopens_only_the_copies_in_the_gap) {
    const int64_t kept = produce(0, "a", 1), lost = produce(0, "b", 1);
    command(CNK_SCHEDULE_DONE, command(CNK_SCHEDULE_CLAIM, 1, 0, kept), 10, -1);
    command(CNK_SCHEDULE_DONE, command(CNK_SCHEDULE_CLAIM, 1, 10, lost), 11, -1);
    follow(&state, 0);
    ck_assert(!waits(&state, lost) && state.copied_ends[0] == 11);

    command(CNK_SCHEDULE_LOST, 0, 10, -1);
    follow(&state, 0);
    ck_assert(!waits(&state, kept) && waits(&state, lost) && state.copied_ends[0] == 0);

    command(CNK_SCHEDULE_DONE, command(CNK_SCHEDULE_CLAIM, 1, 10, lost), 11, -1);
    cnk_schedule_state_free(&state);
    follow(&state, 0);
    ck_assert_uint_eq(cnk_schedule_jobs_count(&state.jobs), 0);
}
END_TEST

START_TEST(a_start_without_its_pass_is_a_hole_until_it_is_reported) {
    produce(0, "a", 1);
    move(0);
    follow(&state, 1);
    ck_assert(!waits(&state, 0) && state.hole_first == 0 && state.hole_end == 1);

    command(CNK_SCHEDULE_LOST, 1, -1, -1);
    follow(&state, 1);
    ck_assert_int_eq(state.hole_end, 0);
}
END_TEST

START_TEST(a_lack_of_memory_ends_in_the_same_state) {
    for (int i = 0; i < 200; i++) produce(0, "a", i % 7);
    command(CNK_SCHEDULE_DONE, command(CNK_SCHEDULE_CLAIM, 1, 0, 3), 1, -1);

    for (long n = 0; n < 30; n++) {
        cnk_schedule_state_free(&state);
        cnk_mem_fail_at(n);
        follow(&state, 0);
        cnk_mem_fail_at(-1);
        ck_assert(cnk_schedule_jobs_count(&state.jobs) == 199 && !waits(&state, 3));
    }
}
END_TEST

/* ---- random logs ---- */

static struct {
    uint64_t seed;
    bool waits[LOG_MAX];
    int64_t by_key[KEYS]; /* 1 + the number */
} model;

static unsigned below(unsigned n) { return (unsigned)(cnk_hash_u64(model.seed++) % n); }

static void clients_write(void) {
    for (unsigned n = below(3); n > 0; n--) {
        const uint8_t key = (uint8_t)below(KEYS);
        const bool cancels = key != 0 && below(3) == 0;
        const int64_t number = produce(key, cancels ? NULL : "v", below(50));

        if (key != 0 && model.by_key[key] > 0) model.waits[model.by_key[key] - 1] = false;
        model.by_key[key] = number + 1;
        model.waits[number] = !cancels;
    }
}

static void claim_first(void) {
    const cnk_schedule_job *job = cnk_schedule_job_first(&state.jobs, CNK_JOB_UNREAD);
    if (!job) return;

    const int64_t number = job->number;
    clients_write();
    const int64_t claim = command(CNK_SCHEDULE_CLAIM, 1, 0, number);
    clients_write();

    const bool is_stored = below(4) > 0;
    command(CNK_SCHEDULE_DONE, claim, is_stored ? claim : -1, -1);
    if (is_stored) model.waits[number] = false;
}

/* Returns the new start, or -1 if the leader fails meanwhile. A step on a full disk has a start before the log's end. */
static int64_t pass(bool is_step) {
    const int64_t wanted = is_step ? state.passed + below((unsigned)(state.applied - state.passed) + 1) : state.applied;
    const int64_t start = cnk_schedule_state_safe_start(&state, wanted);
    if (start < state.passed) return -1;

    for (int64_t number = 0; number < start; number++) {
        if (!waits(&state, number) || cnk_schedule_job_by_number(&state.jobs, number)->position >= start) continue;
        if (below(30) == 0) return -1;

        clients_write();
        move(number);
        follow(&state, 0);
        if (below(3) == 0) claim_first();
        follow(&state, 0);
    }

    for (uint32_t i = 1; i <= state.jobs.used; i++)
        if (state.jobs.at[i].stage == CNK_JOB_UNCONFIRMED && state.jobs.at[i].position >= start)
            command(CNK_SCHEDULE_CANCEL, 0, -1, state.jobs.at[i].number);
    command(CNK_SCHEDULE_PASSED, start, -1, -1);
    return start;
}

static void compare(int64_t start) {
    cnk_schedule_state loaded = {.secret = {model.seed}};
    follow(&loaded, start);
    follow(&state, 0);

    bool agree = loaded.hole_end == 0;
    for (int64_t n = 0; n < log_.end; n++)
        agree &= waits(&loaded, n) == model.waits[n] && waits(&state, n) == model.waits[n];
    ck_assert_msg(agree, "the log from %d to %d", (int)start, (int)log_.end);
    cnk_schedule_state_free(&loaded);
}

START_TEST(every_start_gives_the_same_jobs) {
    memset(&model, 0, sizeof model);
    model.seed = (uint64_t)_i << 32;

    for (int64_t start = 0; log_.end < 600;) {
        clients_write();
        follow(&state, 0);
        const int64_t passed = below(8) == 0 ? pass(_i % 2 && below(4) > 0) : -1;
        compare(start);
        if (passed >= 0) compare(start = passed);
        if (below(2) == 0) claim_first();
    }
}
END_TEST

/* ---- all heaps in order ---- */

static void add_job(cnk_schedule_jobs *jobs, int64_t number) {
    const int64_t due_ms = (int64_t)(cnk_hash_u64((uint64_t)number) % 5000);
    ck_assert_int_eq(
        cnk_schedule_job_add(jobs, &(cnk_schedule_job){.number = number, .position = number, .due_ms = due_ms}), 0);
}

static bool is_from(const cnk_schedule_job *job, cnk_schedule_rank from) {
    return job->due_ms > from.due_ms || (job->due_ms == from.due_ms && job->number >= from.number);
}

static cnk_schedule_rank behind(const cnk_schedule_job *job) {
    return (cnk_schedule_rank){job->due_ms, job->number + 1};
}

START_TEST(a_long_list_walks_the_heaps_a_few_times) {
    enum { JOBS = 100000 };
    const cnk_schedule_job *job = NULL;
    cnk_schedule_rank from = {0, 0};
    int listed = 0, walks = 0;
    for (int n = 0; n < JOBS; n++) add_job(&state.jobs, n);

    for (; cnk_schedule_job_from(&state.jobs, from, &job) == 0 && job && is_from(job, from); listed++) {
        walks += memcmp(&state.jobs.window.from, &from, sizeof from) == 0;
        from = behind(job);
    }
    ck_assert_int_eq(listed, JOBS);
    ck_assert_int_lt(walks, 20);
}
END_TEST

START_TEST(a_list_follows_each_change) {
    cnk_schedule_jobs *jobs = &state.jobs;
    cnk_schedule_rank from = {0, 0};
    int64_t added = 0;
    while (added < 1500) add_job(jobs, added++);

    for (uint64_t step = 0; step < 8000; step++) {
        const uint64_t dice = cnk_hash_u64(step + 77777);
        cnk_schedule_job *other = cnk_schedule_job_by_number(jobs, (int64_t)((dice >> 16) % (uint64_t)added));
        if (dice % 16 == 0) add_job(jobs, added++);
        if (dice % 16 == 1 && other) cnk_schedule_job_remove(jobs, other);
        if (dice % 16 > 10 && other) {
            const cnk_schedule_stage away = dice % 16 > 12 ? CNK_JOB_CLAIMED : CNK_JOB_REFUSED;
            cnk_schedule_job_move(jobs, other, other->stage == CNK_JOB_UNREAD ? away : CNK_JOB_UNREAD);
        }

        const cnk_schedule_job *wanted = NULL, *found = NULL;
        for (const cnk_schedule_job *job = jobs->at + 1; job <= jobs->at + jobs->used; job++)
            if (job->stage < CNK_JOB_HEAPS && is_from(job, from) && !(wanted && is_from(job, behind(wanted))))
                wanted = job;
        ck_assert(cnk_schedule_job_from(jobs, from, &found) == 0 && found == wanted);

        from = found && dice % 1009 > 0 ? behind(found) : (cnk_schedule_rank){(int64_t)(dice % 3000), 0};
    }
}
END_TEST

int main(void) {
    Suite *s = suite_create("schedule_state");
    TCase *tc = tcase_create("state");
    tcase_add_checked_fixture(tc, setup, teardown);
    tcase_set_timeout(tc, 0);
    tcase_add_test(tc, a_cancel_wins_before_the_claim_and_after_a_void_one);
    tcase_add_test(tc, a_loss_reopens_only_the_copies_in_the_gap);
    tcase_add_test(tc, a_start_without_its_pass_is_a_hole_until_it_is_reported);
    tcase_add_test(tc, a_lack_of_memory_ends_in_the_same_state);
    tcase_add_test(tc, a_long_list_walks_the_heaps_a_few_times);
    tcase_add_test(tc, a_list_follows_each_change);
    tcase_add_loop_test(tc, every_start_gives_the_same_jobs, 0, 60);
    suite_add_tcase(s, tc);

    SRunner *runner = srunner_create(s);
    srunner_run_all(runner, CK_NORMAL);
    const int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed ? 1 : 0;
}
