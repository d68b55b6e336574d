/* chronik/machine.h: its calls, its limits, and its misuse. */
#include <sys/wait.h>

#include <chronik/machine.h>

#include "platform/base/mem.h"
#include "unit/node_host.h"

static chronik_node *node;
static chronik_queue *queue;
static chronik_machine *machine;
static char applied[256]; /* each command's first byte; R for a snapshot */
static char big[3 << 19];
static size_t state_len = sizeof big; /* a snapshot is the start of `big` */
static int64_t done_a, leader;

static void machine_open(int64_t next, const char *name, const char *value) {
    const int rc =
        chronik_machine_new(node, "m", next, (const char *[]){name, value, NULL}, queue, &machine, &err, &machine);
    ck_assert_msg(rc == 0, "%s", err.text);
    memset(applied, 0, sizeof applied);
}

static void node_open(void) {
    /* None of these defaults may touch a machine. */
    static const char *const settings[] = {"auto.create.topics.enable",
                                           "false",
                                           "message.max.bytes",
                                           "1000",
                                           "log.cleanup.policy",
                                           "compact",
                                           "compression.type",
                                           "gzip",
                                           NULL};
    char dir[80];
    snprintf(dir, sizeof dir, "%s/data", root);
    node = host_open(dir, settings);
}

static void up(void) {
    root_make();
    node_open();
    ck_assert_int_eq(chronik_queue_new(&err, &queue), 0);
    machine_open(0, NULL, NULL);
    leader = -1;
}

static void down(void) {
    chronik_machine_free(machine);
    chronik_node_free(node);
    chronik_queue_free(queue);
    root_remove();
}

/* The next event, apart from LEADER. */
static chronik_event *next_event(void) {
    for (chronik_event *e;; chronik_event_free(e)) {
        ck_assert_int_eq(chronik_queue_poll(queue, 60000, &e), 1);
        if (chronik_event_type(e) != CHRONIK_EVENT_LEADER) return e;
        leader = chronik_event_a(e);
    }
}

static void note(char c) {
    if (strlen(applied) + 1 < sizeof applied) applied[strlen(applied)] = c;
}

/* Applies events up to a DONE or the machine's last one, and returns its error. */
static int await(int type) {
    for (;;) {
        chronik_event *e = next_event();
        const int error = chronik_event_error(e);
        const bool over = chronik_event_type(e) == type && (type == CHRONIK_EVENT_DONE || error != 0);
        size_t len;
        const void *state = chronik_event_data(e, 0, &len);
        ck_assert(!state || (len == state_len && memcmp(state, big, len) == 0));
        if (state) note('R');
        for (chronik_record r = CHRONIK_RECORD_INIT; chronik_event_record(e, &r) == 1;)
            note(*(r.value_len ? (const char *)r.value : "-"));
        done_a = chronik_event_a(e);
        chronik_event_free(e);
        if (over) return error;
    }
}

static int done(int rc) { return rc ? rc : await(CHRONIK_EVENT_DONE); }
static int propose(const char *command, int64_t expected) {
    return done(chronik_machine_propose(machine, command, strlen(command), expected, NULL));
}

static void reopen(int64_t next, const char *name, const char *value) {
    chronik_machine_free(machine);
    ck_assert_int_eq(await(CHRONIK_EVENT_APPLY), CHRONIK_ECANCELED);
    machine_open(next, name, value);
}

static int64_t start_of(int32_t partition) {
    int64_t start;
    ck_assert_int_eq(chronik_offset_find_sync(node, "__raft.m", partition, CHRONIK_OFFSET_START, &err, &start), 0);
    return start;
}

START_TEST(commands_and_snapshots) {
    for (size_t i = 0; i < sizeof big; i++) big[i] = (char)('z' - i % 23);
    ck_assert_int_eq(chronik_machine_propose(machine, "a", 1, -1, NULL), 0);
    ck_assert_int_eq(chronik_machine_propose(machine, NULL, 0, -1, NULL), 0);
    ck_assert_int_eq(chronik_machine_propose(machine, "b", 1, 2, NULL), 0);
    ck_assert_int_eq(chronik_machine_propose(machine, big, CHRONIK_MACHINE_COMMAND_MAX, -1, NULL), 0);
    for (int i = 0; i < 4; i++) ck_assert(done(0) == 0 && done_a == i && applied[i]);
    ck_assert(propose("x", 3) == CHRONIK_ECONFLICT && done_a == 4);
    ck_assert_str_eq(applied, "a-bz");
    ck_assert_int_ge(leader, 0);

    ck_assert_int_eq(done(chronik_machine_snapshot(machine, 1, NULL, 0, NULL)), 0);
    ck_assert_int_eq(done(chronik_machine_snapshot(machine, 3, big, sizeof big, NULL)), 0);
    for (int tries = 0; tries == 0 || (tries < 100 && start_of(0) + start_of(1) < 4);
         tries++) /* a slow replica delays trims */
        ck_assert(done(chronik_machine_snapshot(machine, 2, "old", 3, NULL)) == CHRONIK_EEXIST && done_a == 3);
    ck_assert(start_of(0) == 3 && start_of(1) == 1);
    for (int next = 2; next <= 4; next++) {
        do { /* This node's replica has the commands until the leader's trim reaches it. */
            reopen(next, NULL, NULL);
            ck_assert(done(chronik_machine_read(machine, NULL)) == 0 && done_a == 4);
        } while (next == 2 && strcmp(applied, "bz") == 0);
        ck_assert_str_eq(applied, next == 2 ? "Rz" : next == 3 ? "z" : "");
    }
    reopen(5, NULL, NULL);
    ck_assert_int_eq(propose("x", -1), CHRONIK_EOFFSETRANGE);
}
END_TEST

START_TEST(a_held_apply_holds_up_calls_until_their_limits) {
    ck_assert_int_eq(propose("a", -1), 0);
    reopen(0, "timeout.ms", "1");
    chronik_event *held = next_event();
    ck_assert_ptr_eq(chronik_event_opaque(held), &machine);
    const int late = done(chronik_machine_read(machine, NULL));
    ck_assert(late == CHRONIK_ETIMEDOUT || late == CHRONIK_ELEADERUNAVAILABLE);
    reopen(0, "timeout.ms", "600000");
    chronik_event_free(held);

    held = next_event();
    int rc, count = 0;
    while ((rc = chronik_machine_read(machine, NULL)) == 0) count++;
    ck_assert(rc == CHRONIK_EAGAIN && count == CHRONIK_MACHINE_CALLS_MAX);
    ck_assert_int_eq(chronik_machine_room(machine, &count), 0);
    chronik_event_free(held);
    chronik_event *e;
    for (count = 0; chronik_event_type(e = next_event()) == CHRONIK_EVENT_DONE; count++) chronik_event_free(e);
    ck_assert(count > 0 && chronik_event_type(e) == CHRONIK_EVENT_ROOM && chronik_event_opaque(e) == &count);
    ck_assert_int_eq(chronik_event_error(e), 0);
    chronik_event_free(e);
    ck_assert_int_eq(chronik_machine_read(machine, NULL), 0);
    ck_assert_int_eq(done(0), 0);
}
END_TEST

START_TEST(only_the_machine_changes_its_topic) {
    const chronik_record record = CHRONIK_RECORD_INIT;
    chronik_topic_options options = CHRONIK_TOPIC_OPTIONS_INIT;
    options.settings = (const char *const[]){"retention.ms", "1", NULL};
    ck_assert_int_eq(propose("a", -1), 0);
    for (int partition = -1; partition < 2; partition++)
        ck_assert_int_eq(chronik_produce_sync(node, "__raft.m", partition, &record, 1, &err, NULL),
                         CHRONIK_EINVALIDTOPIC);
    ck_assert_int_eq(chronik_topic_alter_sync(node, "__raft.m", &options, &err), CHRONIK_EINVALIDTOPIC);
    ck_assert_int_eq(chronik_topic_create_sync(node, "__raft.n", NULL, &err), CHRONIK_EINVALIDTOPIC);

    ck_assert_int_eq(chronik_topic_delete_sync(node, "__raft.m", &err), 0);
    ck_assert_int_eq(await(CHRONIK_EVENT_APPLY), CHRONIK_EUNKNOWNTOPIC);
    ck_assert_int_eq(propose("b", -1), CHRONIK_EUNKNOWNTOPIC);
    chronik_machine_free(machine);
    machine_open(0, NULL, NULL);
    ck_assert_int_eq(propose("c", 0), 0);
}
END_TEST

static int each_call_returns(int error) {
    return chronik_machine_propose(machine, "a", 1, -1, NULL) == error &&
           chronik_machine_read(machine, NULL) == error &&
           chronik_machine_snapshot(machine, 1, "s", 1, NULL) == error &&
           chronik_machine_members(machine, &(int32_t){1}, 1, NULL) == error &&
           chronik_machine_new(node, "m", 0, NULL, queue, NULL, NULL, &machine) == error;
}

START_TEST(wrong_arguments_and_wrong_states) {
    static const char *const settings[][3] = {
        {"timeout.ms"}, {"timeout.ms", "0"}, {"timeout.ms", "1s"}, {"retention.ms", "1"}, {"replication.factor", "99"}};
    char long_name[244] = {0};
    const char *const names[] = {"", "a/b", memset(long_name, 'n', sizeof long_name - 1)};
    chronik_machine *other = NULL;
    for (size_t i = 0; i < sizeof settings / sizeof *settings; i++)
        ck_assert_int_eq(chronik_machine_new(node, "m", 0, settings[i], queue, NULL, &err, &other), CHRONIK_EINVAL);
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        ck_assert_int_eq(chronik_machine_new(node, names[i], 0, NULL, queue, NULL, &err, &other),
                         CHRONIK_EINVALIDTOPIC);
    ck_assert_int_eq(chronik_machine_new(node, "m", -1, NULL, queue, NULL, &err, &other), CHRONIK_EINVAL);
    ck_assert_ptr_null(other);
    ck_assert_int_eq(chronik_machine_new(node, "wide", 0, (const char *[]){"replication.factor", "5", NULL}, queue,
                                         NULL, &err, &other),
                     0);
    ck_assert_int_eq(await(CHRONIK_EVENT_APPLY), CHRONIK_EINVALIDREPLICATION);
    chronik_machine_free(other);

    ck_assert_int_eq(propose("a", -1), 0);
    ck_assert_int_eq(propose("a", -2), CHRONIK_EINVAL);
    ck_assert_int_eq(chronik_machine_propose(machine, NULL, 1, -1, NULL), CHRONIK_EINVAL);
    ck_assert_int_eq(chronik_machine_propose(machine, big, CHRONIK_MACHINE_COMMAND_MAX + 1, -1, NULL),
                     CHRONIK_ETOOLARGE);
    ck_assert_int_eq(chronik_machine_snapshot(machine, 2, "s", 1, NULL), CHRONIK_EINVAL);
    ck_assert_int_eq(chronik_machine_snapshot(machine, 1, NULL, 1, NULL), CHRONIK_EINVAL);
    ck_assert_int_eq(chronik_machine_snapshot(machine, 1, big, CHRONIK_MACHINE_SNAPSHOT_MAX + 1, NULL),
                     CHRONIK_ETOOLARGE);
    ck_assert_int_eq(chronik_machine_members(machine, &(int32_t){1}, 0, NULL), CHRONIK_EINVAL);
    ck_assert_int_eq(done(chronik_machine_members(machine, &(int32_t){99}, 1, NULL)), CHRONIK_EINVALIDASSIGNMENT);
    ck_assert_int_eq(done(chronik_machine_members(machine, &(int32_t){(int32_t)leader}, 1, NULL)), 0);

    int status;
    const pid_t child = fork();
    if (child == 0) {
        chronik_machine_free(machine); /* does nothing here */
        _exit(!each_call_returns(CHRONIK_EFORKED));
    }
    ck_assert(waitpid(child, &status, 0) == child && status == 0);
    chronik_node_stop(node, 0);
    ck_assert_int_eq(await(CHRONIK_EVENT_APPLY), CHRONIK_ESHUTDOWN);
    ck_assert(each_call_returns(CHRONIK_ESHUTDOWN));
}
END_TEST

/* The test's number chooses one of the 24 orders. Calls of each kind are under way. */
START_TEST(frees_in_each_order) {
    int left[] = {0, 1, 2, 3};
    chronik_record r = CHRONIK_RECORD_INIT;
    ck_assert_int_eq(chronik_machine_propose(machine, "a", 1, -1, NULL), 0);
    chronik_event *held = next_event();
    char *state = calloc(1, 1000);
    ck_assert_int_eq(chronik_machine_snapshot(machine, 1, state, 1000, NULL), 0);
    ck_assert_int_eq(chronik_machine_propose(machine, "b", 1, -1, NULL), 0);
    ck_assert_int_eq(chronik_machine_read(machine, NULL), 0);
    ck_assert_int_eq(chronik_machine_members(machine, &(int32_t){1}, 1, NULL), 0);
    for (int n = 4, order = _i; n > 0; order /= n--) {
        const int which = left[order % n];
        left[order % n] = left[n - 1];
        if (which == 0) {
            chronik_machine_free(machine);
            free(state);
            state = NULL;
        } else if (which == 1) {
            chronik_node_free(node);
        } else if (which == 2) {
            chronik_queue_free(queue);
        } else {
            ck_assert(chronik_event_record(held, &r) == 1 && memcmp(r.value, "a", 1) == 0);
            chronik_event_free(held);
        }
    }
    free(state);
    machine = NULL;
    node = NULL;
    queue = NULL;
}
END_TEST

#ifdef CNK_TEST_HOOKS
/* Opens, restores, proposes, reads and snapshots. Returns the first error. */
static int whole_life(void) {
    chronik_machine *m;
    int rc = chronik_machine_new(node, "m", 0, NULL, queue, NULL, &err, &m);
    if (rc != 0) return rc;
    rc = done(chronik_machine_propose(m, "a", 1, -1, NULL));
    if (rc == 0) rc = done(chronik_machine_read(m, NULL));
    if (rc == 0) rc = done(chronik_machine_snapshot(m, done_a, big, state_len, NULL));
    chronik_machine_free(m);
    (void)await(CHRONIK_EVENT_APPLY);
    return rc;
}

START_TEST(each_allocation_may_fail) {
    int refused = 0;
    chronik_machine_free(machine);
    machine = NULL;
    ck_assert_int_eq(await(CHRONIK_EVENT_APPLY), CHRONIK_ECANCELED);
    state_len = 10;
    ck_assert_int_eq(whole_life(), 0);
    const long before = cnk_mem_count();
    ck_assert_int_eq(whole_life(), 0);
    for (long n = cnk_mem_count() - before; n >= 0; n--) {
        cnk_mem_fail_at(n);
        const int rc = whole_life();
        cnk_mem_fail_at(-1);
        ck_assert_msg(rc == 0 || rc == CHRONIK_ENOMEM || rc == CHRONIK_ESTORAGE || rc == CHRONIK_EAGAIN, "%ld: %d", n,
                      rc);
        refused += rc != 0;
    }
    ck_assert_int_gt(refused, 5);
    ck_assert_int_eq(whole_life(), 0);
}
END_TEST
#endif

int main(void) {
    Suite *s = suite_create("node_machine");
    TCase *t = tcase_create("node_machine");
    tcase_set_timeout(t, 0);
    tcase_add_checked_fixture(t, up, down);
    tcase_add_test(t, commands_and_snapshots);
    tcase_add_test(t, a_held_apply_holds_up_calls_until_their_limits);
    tcase_add_test(t, only_the_machine_changes_its_topic);
    tcase_add_test(t, wrong_arguments_and_wrong_states);
    tcase_add_loop_test(t, frees_in_each_order, 0, setup_is_cluster() ? 4 : 24); /* a cluster starts slowly */
#ifdef CNK_TEST_HOOKS
    tcase_add_test(t, each_allocation_may_fail);
#endif
    suite_add_tcase(s, t);
    SRunner *r = srunner_create(s);
    srunner_run_all(r, CK_ENV);
    const int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed != 0;
}
