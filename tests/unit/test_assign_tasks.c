/* The assignor of streams groups. sim_streams checks its balance and its invariants on random groups. */
#include <check.h>

#include "broker/coord/assign_tasks.h"

enum { TASKS = 12, MEMBERS = 6 };

static cnk_arena arena;
static cnk_assigned tasks[TASKS];
static cnk_task_member members[MEMBERS];

static void setup(void) {
    cnk_arena_init(&arena, 4096, 0);
    memset(members, 0, sizeof members);
    for (int i = 0; i < TASKS; i++) tasks[i] = (cnk_assigned){{{(uint8_t)(i / 6)}}, i % 6, 0};
}

static void teardown(void) { cnk_arena_free(&arena); }

/* Each letter is a member's process. The last target becomes the old one. Returns the active tasks that have stayed. */
static size_t assign(const char *processes, size_t task_count, size_t standbys) {
    bool stateful[TASKS];
    cnk_task_assign a = {{&arena, 0}, {tasks, task_count}, stateful, standbys, members, strlen(processes)};
    size_t stayed = 0;
    memset(stateful, true, sizeof stateful);
    for (size_t i = 0; i < a.member_count; i++) {
        members[i].id = (cnk_text){&"012345"[i], 1};
        members[i].process = (cnk_text){&processes[i], 1};
        memcpy(members[i].old, members[i].target, sizeof members[i].old);
    }
    cnk_assign_tasks(&a);
    ck_assert_int_eq(a.memory.error, 0);
    for (size_t i = 0; i < a.member_count; i++)
        stayed += cnk_assignment_common(members[i].old[CNK_TASK_ACTIVE], members[i].target[CNK_TASK_ACTIVE]);
    return stayed;
}

static size_t active(size_t member) { return members[member].target[CNK_TASK_ACTIVE].count; }

START_TEST(only_a_newcomers_share_moves) {
    assign("a", TASKS, 1);
    ck_assert_uint_eq(assign("ab", TASKS, 1), 6);
    ck_assert_uint_eq(cnk_assignment_topic_end(members[0].target[CNK_TASK_ACTIVE], 0), 3); /* of each subtopology */
    ck_assert_uint_eq(assign("abc", TASKS, 1), 8);
    ck_assert_uint_eq(assign("abccd", TASKS, 1), 8);
    ck_assert_uint_eq(assign("abccd", TASKS, 1), TASKS);
}
END_TEST

START_TEST(few_tasks_spread_over_processes) {
    assign("aabbcc", 3, 0);
    for (size_t i = 0; i < MEMBERS; i += 2) ck_assert_uint_eq(active(i) + active(i + 1), 1);
}
END_TEST

START_TEST(owner_then_standby_then_highest_offset) {
    static cnk_task_offset low = {.offset = 5}, high = {.offset = 9};
    members[1].offsets = (cnk_task_offsets){&low, 1};
    members[2].offsets = (cnk_task_offsets){&high, 1};
    members[3].target[CNK_TASK_STANDBY] = members[4].target[CNK_TASK_ACTIVE] = (cnk_assignment){tasks, 1};
    assign("abcde", 1, 1);
    ck_assert_uint_eq(active(4), 1);
    assign("abcd", 1, 0);
    ck_assert_uint_eq(active(3), 1);
    assign("abc", 1, 0);
    ck_assert_uint_eq(active(2), 1);
}
END_TEST

int main(void) {
    Suite *suite = suite_create("assign_tasks");
    TCase *tc = tcase_create("all");
    tcase_set_timeout(tc, 60);
    tcase_add_checked_fixture(tc, setup, teardown);
    tcase_add_test(tc, only_a_newcomers_share_moves);
    tcase_add_test(tc, few_tasks_spread_over_processes);
    tcase_add_test(tc, owner_then_standby_then_highest_offset);
    suite_add_tcase(suite, tc);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    const int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed > 0;
}
