/* meta: the verdict on a stored position, in a promoted topic. */
#include "meta_world.h"
#include "replication/meta/position.h"
#include "replication/meta/promotion.h"

static const cnk_uuid source_id = {{8, 8}}, other_id = {{9, 9}};
static const cnk_meta_promotion promotion = {true, INT64_MAX, CNK_TOPIC_PARTITIONS_MAX, INT64_MAX, INT64_MAX};

static void set_mark(char *mark) {
    char source[CNK_UUID_TEXT_SIZE];
    cnk_uuid_format(&source_id, source);
    const cnk_meta_config configs[] = {{CNK_LINK_MARK_PROMOTED, mark}, {CNK_LINK_MARK_SOURCE, source}};

    cnk_meta_command c;
    add_nodes(3);
    add_topic();
    cnk_meta_command_init(&c);
    cnk_meta_command_configs(&c, &topic_id, configs, 2, false);
    ck_assert_int_eq(apply(&c), 0);
}

static void promote(const int64_t *ends, int32_t count) {
    char *mark = malloc(cnk_meta_promotion_text_size(count));
    cnk_meta_promotion_format(&promotion, ends, count, mark);
    ck_assert_int_eq(cnk_meta_promotion_parse(mark).producer_id, promotion.producer_id);

    set_mark(mark);
    free(mark);
}

static void expect(cnk_uuid id, int32_t partition, int64_t offset, cnk_position_state state, int64_t next) {
    const cnk_position_verdict v =
        cnk_meta_position_judge(now(), &(cnk_position){cnk_text_of("t"), id, partition, offset});
    ck_assert_int_eq(v.state, state);
    ck_assert_int_eq(v.offset, next);
}

START_TEST(test_the_sources_positions_hold_up_to_the_ends) {
    promote((int64_t[]){5, -1}, 2);

    expect(source_id, 0, 5, CNK_POSITION_CURRENT, 5);
    expect(source_id, 0, 6, CNK_POSITION_ROLLED_BACK, 5);
    expect(source_id, 1, 0, CNK_POSITION_REPLACED, -1);
    expect(source_id, 2, 3, CNK_POSITION_ROLLED_BACK, 0);
    expect(topic_id, 0, 6, CNK_POSITION_CURRENT, 6);
    expect(other_id, 0, 0, CNK_POSITION_REPLACED, -1);
}
END_TEST

START_TEST(test_a_mark_of_an_earlier_release_proves_nothing) {
    set_mark("0 1800000000000 2 10 0");
    expect(source_id, 0, 1, CNK_POSITION_REPLACED, -1);
}
END_TEST

START_TEST(test_an_end_that_did_not_fit_is_unknown) {
    static int64_t ends[CNK_TOPIC_PARTITIONS_MAX];
    for (size_t i = 0; i < CNK_TOPIC_PARTITIONS_MAX; i++) ends[i] = INT64_MAX;
    promote(ends, CNK_TOPIC_PARTITIONS_MAX);

    expect(source_id, 1500, 7, CNK_POSITION_CURRENT, 7);
    expect(source_id, CNK_TOPIC_PARTITIONS_MAX - 1, 7, CNK_POSITION_REPLACED, -1);
    check_snapshot();
}
END_TEST

int main(void) {
    Suite *s = suite_create("meta_position");
    TCase *tc = tcase_create("promotion");
    tcase_add_checked_fixture(tc, setup, teardown);
    tcase_add_test(tc, test_the_sources_positions_hold_up_to_the_ends);
    tcase_add_test(tc, test_a_mark_of_an_earlier_release_proves_nothing);
    tcase_add_test(tc, test_an_end_that_did_not_fit_is_unknown);
    suite_add_tcase(s, tc);

    SRunner *runner = srunner_create(s);
    srunner_run_all(runner, CK_NORMAL);
    const int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed ? 1 : 0;
}
