/* Borrowing a loop, on real threads: when a loan is refused, what a borrower leaves to the loop's thread, and many borrowers at once. */
#include <check.h>
#include <pthread.h>
#include <sched.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "platform/base/list.h"
#include "platform/io/event.h"

static cnk_event_loop *loop;
static const chronik_loop *l;
static pthread_t owner;
static _Thread_local bool is_host; /* this thread is neither the loop's nor its stand-in */
static atomic_uint served;         /* by one of those two */
static unsigned loop_memory;       /* plain, so that ThreadSanitizer checks each change of threads */

static void *owner_main(void *arg) {
    (void)arg;
    cnk_event_loop_run_with_jobs(loop);
    return NULL;
}

static void serve(void *arg) {
    (void)arg;
    if (is_host) abort();
    loop_memory++;
    served++;
}

static void serve_message(chronik_post *post) { serve(post); }
static void never(chronik_post *post) { ck_abort_msg("the loop was borrowed for %p", (void *)post); }

static void await_served(unsigned count) {
    while (served < count) usleep(200);
}

/* A loop offers itself at the end of a turn. */
static void take_a_turn(void) {
    static chronik_post message = {.run = serve_message};
    const unsigned before = served;
    l->ops->post(l->self, &message);
    await_served(before + 1);
    served = 0;
}

static void borrow(void (*run)(chronik_post *post)) {
    while (!cnk_event_loop_borrow(l, &(chronik_post){.run = run})) usleep(200);
}

static bool is_refused(void) { return !cnk_event_loop_borrow(l, &(chronik_post){.run = never}); }

static void setup(void) {
    is_host = true;
    served = loop_memory = 0;
    ck_assert_int_eq(cnk_event_loop_new(NULL, NULL, &loop), 0);
    l = cnk_event_loop_get(loop);
    cnk_event_loop_lend(loop, true);
    ck_assert(is_refused()); /* it does not run yet */

    ck_assert_int_eq(pthread_create(&owner, NULL, owner_main, NULL), 0);
    take_a_turn();
}

static void teardown(void) {
    cnk_event_loop_stop(loop);
    pthread_join(owner, NULL);
    ck_assert(is_refused());
    cnk_event_loop_free(loop);
}

/* ---- refusals --------------------------------------------------------------------------------------------------- */

static void borrow_again(chronik_post *post) {
    (void)post;
    ck_assert(is_host);
    ck_assert(is_refused());
}

static void borrow_own_loop(chronik_post *post) {
    ck_assert(is_refused());
    serve(post);
}

START_TEST(a_loop_is_lent_once_and_only_if_allowed) {
    borrow(borrow_again);
    l->ops->post(l->self, &(chronik_post){.run = borrow_own_loop});
    await_served(1);

    cnk_event_loop_lend(loop, false);
    take_a_turn();
    for (int i = 0; i < 50; i++) {
        ck_assert(is_refused());
        usleep(200);
    }
}
END_TEST

/* ---- what a borrower leaves to the loop ------------------------------------------------------------------------- */

static chronik_timer *timer;

static void leave_message(chronik_post *post) {
    static chronik_post message = {.run = serve_message};
    (void)post;
    l->ops->defer(l->self, &message);
}

static void set_timer_in(uint64_t ms) { l->ops->timer_set(l->self, timer, l->ops->now_ns(l->self) + ms * 1000000); }

static void leave_late_timer(chronik_post *post) {
    (void)post;
    ck_assert_int_eq(l->ops->timer_new(l->self, serve, NULL, &timer), 0);
    set_timer_in(3600000);
}

static void leave_early_timer(chronik_post *post) {
    (void)post;
    set_timer_in(1);
}

static void free_timer(chronik_post *post) {
    (void)post;
    l->ops->timer_free(l->self, timer);
}

static int64_t step(chronik_job *job) {
    serve(job);
    return CHRONIK_JOB_DONE;
}

/* A loop that backs off sends the job here. */
static void lane_submit(void *self, unsigned lane, chronik_job *job) {
    static chronik_post message = {.run = serve_message};
    (void)self, (void)lane, (void)job;
    l->ops->post(l->self, &message);
}

static const chronik_jobs_ops lane_ops = {.size = sizeof lane_ops, .submit = lane_submit};
static const chronik_io io = {.size = sizeof io, .jobs_ops = &lane_ops};

static void leave_job(chronik_post *post) {
    static chronik_job job = {.step = step};
    (void)post;
    cnk_event_loop_submit(l, &io, &job);
}

/* Nothing else wakes the loop. After a job it spins, so later rounds borrow it in that state too. */
START_TEST(messages_timers_and_jobs_run_on_the_loop) {
    void (*const leave[])(chronik_post * post) = {leave_message, leave_early_timer, leave_job, leave_job};
    borrow(leave_late_timer);

    for (unsigned n = 0; n < 200; n++) {
        while (!cnk_event_loop_borrow(l, &(chronik_post){.run = leave[n % 4]})) sched_yield();
        while (served <= n) sched_yield();
    }
    borrow(free_timer);
    ck_assert_uint_eq(served, 200);
}
END_TEST

static atomic_bool hangs;

static int64_t hang(chronik_job *job) {
    (void)job;
    for (hangs = true; hangs;) usleep(200);
    return CHRONIK_JOB_DONE;
}

static void leave_hanging_job(chronik_post *post) {
    static chronik_job job = {.step = hang};
    leave_late_timer(post);
    set_timer_in(50);
    cnk_event_loop_submit(l, &io, &job);
}

START_TEST(a_borrowers_timer_fires_while_its_job_hangs) {
    borrow(leave_hanging_job);
    while (!hangs) usleep(200);
    await_served(1);

    l->ops->post(l->self, &(chronik_post){.run = free_timer});
    take_a_turn();
    hangs = false;
}
END_TEST

/* ---- watches ---------------------------------------------------------------------------------------------------- */

static int sockets[2];
static chronik_watch *watch;

static void read_socket(void *arg, unsigned events) {
    char byte;
    ck_assert_uint_eq(events, CHRONIK_WATCH_READ);
    ck_assert_int_eq(read(sockets[0], &byte, 1), 1);
    serve(arg);
}

static void begin_watch(chronik_post *post) {
    (void)post;
    ck_assert_int_eq(l->ops->watch_new(l->self, sockets[0], read_socket, NULL, &watch), 0);
    l->ops->watch_set(l->self, watch, CHRONIK_WATCH_READ);
}

/* The loop's thread is then in the watch's callback, where it waits for the borrower. */
static void make_readable(void) {
    ck_assert_int_eq(write(sockets[1], "x", 1), 1);
    usleep(2000);
}

static void free_watch(chronik_post *post) {
    (void)post;
    l->ops->watch_free(l->self, watch);
}

static void free_readable_watch(chronik_post *post) {
    make_readable();
    free_watch(post);
}

static void end_readable_watch(chronik_post *post) {
    (void)post;
    make_readable();
    l->ops->watch_set(l->self, watch, 0);
}

START_TEST(a_borrower_changes_watches) {
    ck_assert_int_eq(socketpair(AF_UNIX, SOCK_STREAM, 0, sockets), 0);
    ck_assert_int_eq(write(sockets[1], "x", 1), 1);
    borrow(begin_watch);
    await_served(1);

    borrow(_i ? end_readable_watch : free_readable_watch);
    if (_i) borrow(free_watch);
    borrow(borrow_again);
    ck_assert_uint_eq(served, 1);

    close(sockets[0]);
    close(sockets[1]);
}
END_TEST

/* ---- many callers ----------------------------------------------------------------------------------------------- */

enum { CALLERS = 3, LOANS = 3000, UNDER_WAY = 4 };

typedef struct caller {
    pthread_t thread;
    unsigned sent;
    atomic_uint ran;
    struct message {
        chronik_post post;
        struct caller *caller;
        unsigned number;
    } messages[UNDER_WAY];
} caller;

static void run_in_order(chronik_post *post) {
    struct message *m = CNK_CONTAINER(post, struct message, post);
    if (m->number != m->caller->ran) abort();
    if (++loop_memory % 100 == 0) set_timer_in(0);
    m->caller->ran++;
}

/* Every 16th message is posted, and the next ones must not pass it. */
static void *caller_main(void *arg) {
    caller *c = arg;
    is_host = true;

    for (unsigned loans = 0; loans < LOANS; c->sent++) {
        while (c->sent - c->ran == UNDER_WAY) usleep(50);
        struct message *m = &c->messages[c->sent % UNDER_WAY];
        *m = (struct message){{.run = run_in_order}, c, c->sent};

        if (c->sent % 16 != 0 && cnk_event_loop_borrow(l, &m->post))
            loans++;
        else
            l->ops->post(l->self, &m->post);
    }
    while (c->ran < c->sent) usleep(200);
    return NULL;
}

START_TEST(callers_keep_their_order_and_never_overlap) {
    static caller callers[CALLERS];
    unsigned sent = 1; /* the first turn's message */
    borrow(leave_late_timer);

    for (caller *c = callers; c < callers + CALLERS; c++) ck_assert(!pthread_create(&c->thread, NULL, caller_main, c));
    for (caller *c = callers; c < callers + CALLERS; c++) {
        pthread_join(c->thread, NULL);
        sent += c->sent;
    }

    borrow(free_timer);
    ck_assert_uint_gt(served, 0);
    ck_assert_uint_eq(loop_memory, sent + served);
}
END_TEST

int main(void) {
    Suite *suite = suite_create("io_borrow");
    TCase *t = tcase_create("all");
    tcase_set_timeout(t, 120);
    tcase_add_checked_fixture(t, setup, teardown);
    tcase_add_test(t, a_loop_is_lent_once_and_only_if_allowed);
    tcase_add_test(t, messages_timers_and_jobs_run_on_the_loop);
    tcase_add_test(t, a_borrowers_timer_fires_while_its_job_hangs);
    tcase_add_loop_test(t, a_borrower_changes_watches, 0, 2);
    tcase_add_test(t, callers_keep_their_order_and_never_overlap);
    suite_add_tcase(suite, t);

    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    const int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
