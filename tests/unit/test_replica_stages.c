/* The order of the work at the end of a shard's turn, and the polls in between. */
#include <check.h>
#include <string.h>

#include "platform/base/list.h"
#include "replication/replica/stages.h"

typedef struct work {
    chronik_post post;
    char name;
    const char *asks; /* the stages that its first run asks for */
} work;

static const char names[] = "wfnc"; /* write, finish, nodes, clients */
static work works[CNK_STAGE_COUNT];
static cnk_stages stages;
static chronik_post *deferred;
static char trace[32];

static void defer(void *self, chronik_post *post) {
    (void)self;
    ck_assert_ptr_null(deferred); /* a message must not be deferred while it waits */
    deferred = post;
}

static void ask(const char *all) {
    for (; all && *all; all++) {
        const cnk_stage stage = (cnk_stage)(strchr(names, *all) - names);
        cnk_stages_defer(&stages, stage, &works[stage].post);
    }
}

static void run_work(chronik_post *post) {
    work *w = CNK_CONTAINER(post, work, post);
    const char *asks = w->asks;
    trace[strlen(trace)] = w->name;
    w->asks = NULL;
    ask(asks);
}

/* Runs the loop until it would sleep. A '|' stands for a poll. */
static void run_turns(void) {
    while (deferred) {
        chronik_post *post = deferred;
        deferred = NULL;
        post->run(post);
        trace[strlen(trace)] = '|';
    }
}

static const struct {
    const char *asked, *asks[CNK_STAGE_COUNT], *trace;
} cases[] = {
    {"cnfw", {NULL}, "wfnc|"},
    {"w", {[CNK_STAGE_WRITE] = "n"}, "wn|"},
    {"f", {[CNK_STAGE_FINISH] = "c"}, "fc|"},
    {"c", {[CNK_STAGE_CLIENTS] = "c"}, "c|c|"},
    {"c", {[CNK_STAGE_CLIENTS] = "w", [CNK_STAGE_WRITE] = "n"}, "c|wn|"},
    {"f", {[CNK_STAGE_FINISH] = "wfc"}, "fc|wf|"},
};

START_TEST(only_a_step_back_costs_a_poll) {
    static const chronik_loop_ops ops = {.size = sizeof ops, .defer = defer};
    static const chronik_loop loop = {&ops, NULL};
    cnk_stages_init(&stages, &loop);
    for (int round = 0; round < 2; round++) { /* the first one must leave nothing behind */
        memset(trace, 0, sizeof trace);
        for (int i = 0; i < CNK_STAGE_COUNT; i++) works[i] = (work){{NULL, run_work}, names[i], cases[_i].asks[i]};
        ask(cases[_i].asked);
        ck_assert_str_eq(trace, "");
        run_turns();
        ck_assert_str_eq(trace, cases[_i].trace);
    }
}
END_TEST

int main(void) {
    Suite *s = suite_create("replica_stages");
    TCase *t = tcase_create("replica_stages");
    tcase_add_loop_test(t, only_a_step_back_costs_a_poll, 0, sizeof cases / sizeof cases[0]);
    suite_add_tcase(s, t);
    SRunner *r = srunner_create(s);
    srunner_set_fork_status(r, CK_NOFORK);
    srunner_run_all(r, CK_NORMAL);
    const int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed != 0;
}
