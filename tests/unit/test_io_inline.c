/* Inline jobs: when a loop steps a job itself, when it leaves the job to the lane, and how the stand-in keeps the loop running. */
#include <check.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "platform/io/event.h"

static cnk_event_loop *loop;
static const chronik_loop *l;
static pthread_t owner;
static chronik_job job;
static unsigned on_loop, on_lane, in_a_row; /* jobs so far; in_a_row: on the loop */
static bool (*is_finished)(void);           /* asked after each job */
static void (*in_step)(void);               /* what a job does on the loop before it reports; may be NULL */

static void submit(chronik_post *post);
static chronik_post start = {.run = submit};

static void reported(chronik_post *post) {
    if (is_finished())
        cnk_event_loop_stop(loop);
    else
        submit(post);
}

static chronik_post report = {.run = reported};

/* This lane only counts the job, and reports at once. */
static void lane_submit(void *self, unsigned lane, chronik_job *submitted) {
    (void)self;
    ck_assert(lane == CHRONIK_LANE_WAL && submitted == &job);
    on_lane++;
    in_a_row = 0;
    l->ops->post(l->self, &report);
}

static const chronik_jobs_ops lane_ops = {.size = sizeof lane_ops, .submit = lane_submit};
static const chronik_io io = {.size = sizeof io, .jobs_ops = &lane_ops};

static void submit(chronik_post *post) {
    (void)post;
    cnk_event_loop_submit(l, &io, &job);
}

static int64_t step(chronik_job *stepped) {
    (void)stepped;
    ck_assert(pthread_equal(pthread_self(), owner));
    on_loop++;
    in_a_row++;
    if (in_step) in_step();
    l->ops->post(l->self, &report);
    return CHRONIK_JOB_DONE;
}

static void setup(void) {
    ck_assert_int_eq(cnk_event_loop_new(NULL, NULL, &loop), 0);
    l = cnk_event_loop_get(loop);
    owner = pthread_self();
    job = (chronik_job){.step = step};
    on_loop = on_lane = in_a_row = 0;
    in_step = NULL;
}

static void teardown(void) { cnk_event_loop_free(loop); }

static void run_until(bool (*finished)(void), chronik_post *first) {
    is_finished = finished;
    l->ops->post(l->self, first);
    cnk_event_loop_run_with_jobs(loop);
}

static bool at_once(void) { return true; }
static bool after_1000(void) { return on_loop + on_lane >= 1000; }
static bool after_20_in_a_row(void) { return in_a_row >= 20; }

/* ---- who steps the job ------------------------------------------------------------------------------------------ */

START_TEST(an_idle_loop_steps_the_job) {
    run_until(at_once, &start);
    ck_assert(on_loop == 1 && on_lane == 0);
    run_until(after_20_in_a_row, &start);
}
END_TEST

START_TEST(a_plain_run_steps_none) {
    is_finished = after_1000;
    l->ops->post(l->self, &start);
    cnk_event_loop_run(loop);
    ck_assert_uint_eq(on_loop, 0);
}
END_TEST

static void nothing(chronik_post *post) { (void)post; }
static chronik_post other = {.run = nothing};
static void post_other(void) { l->ops->post(l->self, &other); }

static void submit_and_post(chronik_post *post) {
    submit(post);
    post_other();
}

START_TEST(a_loop_with_other_work_leaves_the_job) {
    run_until(at_once, &(chronik_post){.run = submit_and_post});
    ck_assert(on_loop == 0 && on_lane == 1);
}
END_TEST

static void submit_and_refuse(chronik_post *post) {
    submit(post);
    cnk_event_loop_refuse_jobs(loop);
}

START_TEST(a_refusal_holds_for_a_job_that_waits_too) {
    run_until(after_1000, &(chronik_post){.run = submit_and_refuse});
    ck_assert_uint_eq(on_loop, 0);
}
END_TEST

static int64_t step_with_delay(chronik_job *stepped) {
    (void)stepped;
    return 1000;
}

START_TEST(a_job_that_wants_a_delay_moves_to_the_lane) {
    job.step = step_with_delay;
    run_until(at_once, &start);
    ck_assert_uint_eq(on_lane, 1);
}
END_TEST

/* ---- backing off ------------------------------------------------------------------------------------------------ */

static int sockets[2];

static void write_socket(void) { ck_assert_int_eq(write(sockets[1], "x", 1), 1); }
static void take_long(void) { usleep(2500); }

static void read_socket(void *arg, unsigned events) {
    char bytes[64];
    (void)arg;
    (void)events;
    ck_assert_int_gt(read(sockets[0], bytes, sizeof bytes), 0);
}

/* Up to 8 jobs pass before a socket is noticed. The backoff then doubles 8 times, and 1,000 jobs hold few of its longest pauses. */
START_TEST(a_hindered_loop_backs_off_and_comes_back) {
    void (*const hindrances[])(void) = {post_other, write_socket, take_long};
    chronik_watch *watch;
    ck_assert_int_eq(socketpair(AF_UNIX, SOCK_STREAM, 0, sockets), 0);
    ck_assert_int_eq(l->ops->watch_new(l->self, sockets[0], read_socket, NULL, &watch), 0);
    l->ops->watch_set(l->self, watch, CHRONIK_WATCH_READ);
    in_step = hindrances[_i];
    run_until(after_1000, &start);
    ck_assert_uint_le(on_loop, 25);
    in_step = NULL;
    run_until(after_20_in_a_row, &start);
    l->ops->watch_free(l->self, watch);
    close(sockets[0]);
    close(sockets[1]);
}
END_TEST

/* ---- turns without a poll ---------------------------------------------------------------------------------------- */

static unsigned turns;

static void post_for_ever(chronik_post *post) {
    if (turns++ == 0) write_socket();
    l->ops->post(l->self, post);
}

static void read_and_stop(void *arg, unsigned events) {
    read_socket(arg, events);
    cnk_event_loop_stop(loop);
}

static int64_t step_and_post_for_ever(chronik_job *stepped) {
    static chronik_post message = {.run = post_for_ever};
    (void)stepped;
    l->ops->post(l->self, &message);
    return CHRONIK_JOB_DONE;
}

START_TEST(messages_after_a_job_do_not_starve_sockets) {
    chronik_watch *watch;
    ck_assert_int_eq(socketpair(AF_UNIX, SOCK_STREAM, 0, sockets), 0);
    ck_assert_int_eq(l->ops->watch_new(l->self, sockets[0], read_and_stop, NULL, &watch), 0);
    l->ops->watch_set(l->self, watch, CHRONIK_WATCH_READ);

    job.step = step_and_post_for_ever;
    run_until(at_once, &start);
    ck_assert_uint_le(turns, 12);

    l->ops->watch_free(l->self, watch);
    close(sockets[0]);
    close(sockets[1]);
}
END_TEST

/* ---- the stand-in ----------------------------------------------------------------------------------------------- */

static atomic_uint served;   /* by the stand-in */
static unsigned loop_memory; /* plain, so that ThreadSanitizer checks each change of threads */
static chronik_timer *timer;

static void serve(void *arg) {
    (void)arg;
    ck_assert(!pthread_equal(pthread_self(), owner));
    loop_memory++;
    served++;
}

static void serve_socket(void *arg, unsigned events) {
    read_socket(arg, events);
    serve(arg);
}

static void serve_message(chronik_post *post) {
    l->ops->timer_set(l->self, timer, l->ops->now_ns(l->self) + 1000000);
    serve(post);
}

static void hang_until_all_is_served(void) {
    static chronik_post message = {.run = serve_message};
    served = 0;
    l->ops->post(l->self, &message);
    write_socket();
    while (served < 3) usleep(1000);
}

static bool after_4_on_the_loop(void) {
    loop_memory++;
    return on_loop == 4;
}

START_TEST(the_loop_runs_on_while_a_job_hangs) {
    chronik_watch *watch;
    ck_assert_int_eq(socketpair(AF_UNIX, SOCK_STREAM, 0, sockets), 0);
    ck_assert_int_eq(l->ops->watch_new(l->self, sockets[0], serve_socket, NULL, &watch), 0);
    ck_assert_int_eq(l->ops->timer_new(l->self, serve, NULL, &timer), 0);
    l->ops->watch_set(l->self, watch, CHRONIK_WATCH_READ);
    in_step = hang_until_all_is_served;
    run_until(after_4_on_the_loop, &start);
    ck_assert_uint_ge(on_lane, 3);
    l->ops->timer_free(l->self, timer);
    l->ops->watch_free(l->self, watch);
    close(sockets[0]);
    close(sockets[1]);
}
END_TEST

static void serve_and_stop(chronik_post *post) {
    cnk_event_loop_stop(loop);
    serve(post);
}

static int64_t hang_until_stopped(chronik_job *stepped) {
    static chronik_post message = {.run = serve_and_stop};
    (void)stepped;
    served = 0;
    l->ops->post(l->self, &message);
    while (served == 0) usleep(1000);
    return CHRONIK_JOB_DONE;
}

START_TEST(a_stop_while_a_job_hangs_ends_the_run) {
    job.step = hang_until_stopped;
    run_until(at_once, &start);
    ck_assert_uint_eq(served, 1);
    job.step = step;
    run_until(after_20_in_a_row, &start);
}
END_TEST

static int64_t step_for_ever(chronik_job *stepped) {
    (void)stepped;
    usleep(1000);
    return 0;
}

START_TEST(a_job_without_an_end_moves_to_the_lane) {
    job.step = step_for_ever;
    run_until(at_once, &start);
    ck_assert_uint_eq(on_lane, 1);
}
END_TEST

int main(void) {
    Suite *suite = suite_create("io_inline");
    TCase *t = tcase_create("all");
    tcase_set_timeout(t, 120);
    tcase_add_checked_fixture(t, setup, teardown);
    tcase_add_test(t, an_idle_loop_steps_the_job);
    tcase_add_test(t, a_plain_run_steps_none);
    tcase_add_test(t, a_loop_with_other_work_leaves_the_job);
    tcase_add_test(t, a_refusal_holds_for_a_job_that_waits_too);
    tcase_add_test(t, a_job_that_wants_a_delay_moves_to_the_lane);
    tcase_add_loop_test(t, a_hindered_loop_backs_off_and_comes_back, 0, 3);
    tcase_add_test(t, messages_after_a_job_do_not_starve_sockets);
    tcase_add_test(t, the_loop_runs_on_while_a_job_hangs);
    tcase_add_test(t, a_stop_while_a_job_hangs_ends_the_run);
    tcase_add_test(t, a_job_without_an_end_moves_to_the_lane);
    suite_add_tcase(suite, t);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    const int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
