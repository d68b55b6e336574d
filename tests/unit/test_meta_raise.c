/* The raise of a stored cluster's level, and the pins that come with it. */
#include "meta_world.h"
#include "replication/meta/features.h"

enum { WIDE = 5000, WIDE_TOPICS = 5 };

static void set_level(uint16_t level) {
    cnk_meta_command c;
    cnk_meta_command_init(&c);
    cnk_meta_command_feature(&c, CNK_FEATURE_CLUSTER, level);
    ck_assert_int_eq(apply(&c), 0);
}

/* Returns the number of commands. */
static int raise_level(void) {
    int commands = 0;
    for (; cnk_meta_level_is_below(now(), CNK_META_BASE_LEVEL); commands++) {
        cnk_meta_command c;
        cnk_meta_command_init(&c);
        cnk_meta_command_raise(&c, now());
        ck_assert_int_eq(apply(&c), 0);
        ck_assert_int_le(commands, WIDE_TOPICS);
    }
    return commands;
}

static void add_wide_topic(uint8_t number) {
    static int32_t replicas[WIDE * 3];
    static uint8_t counts[WIDE];
    for (int32_t i = 0; i < WIDE * 3; i++) replicas[i] = 1 + i % 3;
    memset(counts, 3, sizeof counts);

    const char name[] = {(char)('a' + number), 0};
    const cnk_meta_topic_spec spec = {.name = name,
                                      .name_len = 1,
                                      .id = {{9, number}},
                                      .partition_count = WIDE,
                                      .replicas = replicas,
                                      .replica_counts = counts};
    cnk_meta_command c;
    uint64_t next = 0;
    cnk_meta_command_init(&c);
    cnk_meta_command_topic(&c, now(), &next, &spec);
    ck_assert_int_eq(apply(&c), 0);
}

/* Partition 1 is on its way from node 2 to node 3. */
START_TEST(only_a_level_without_pins_gets_them_and_a_move_goes_on) {
    add_nodes(3);
    set_level((uint16_t)_i);
    add_topic();

    cnk_meta_command c;
    cnk_meta_move move = cnk_meta_move_begin(now()->by_id[0], 1);
    move.previous = (cnk_meta_list){.count = 1, .node = {2}};
    cnk_meta_command_init(&c);
    cnk_meta_command_target(&c, &topic_id, &(cnk_meta_list){.count = 1, .node = {3}}, &move);
    ck_assert_int_eq(apply(&c), 0);

    ck_assert_int_eq(raise_level(), 1);
    const cnk_meta_topic *topic = now()->by_id[0];
    const cnk_meta_move resting = cnk_meta_move_begin(topic, 0), moving = cnk_meta_move_begin(topic, 1);
    ck_assert(resting.pinned == (_i < CNK_META_PINS_LEVEL) && moving.pinned == resting.pinned);
    ck_assert(resting.previous.count == 0 && resting.stayed.count == 3 && topic->partitions[0].replicas[0] == 3);
    ck_assert(moving.previous.count == 1 && moving.previous.node[0] == 2 && topic->partitions[1].replicas[0] == 3);
    check_snapshot();
}
END_TEST

START_TEST(the_level_comes_with_the_last_of_many_pins) {
    add_nodes(3);
    set_level(6);
    for (uint8_t n = 0; n < WIDE_TOPICS; n++) add_wide_topic(n);

    ck_assert_int_gt(raise_level(), 1);
    ck_assert_uint_eq(now()->held_count, WIDE_TOPICS);
    for (size_t t = 0; t < now()->held_count; t++) ck_assert(cnk_meta_topic_is_pinned(now()->by_id[t]));
}
END_TEST

int main(void) {
    Suite *s = suite_create("meta_raise");
    TCase *t = tcase_create("raise");
    tcase_add_checked_fixture(t, setup, teardown);
    tcase_add_loop_test(t, only_a_level_without_pins_gets_them_and_a_move_goes_on, 1, CNK_META_BASE_LEVEL);
    tcase_add_test(t, the_level_comes_with_the_last_of_many_pins);
    suite_add_tcase(s, t);

    SRunner *runner = srunner_create(s);
    srunner_run_all(runner, CK_ENV);
    const int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed != 0;
}
