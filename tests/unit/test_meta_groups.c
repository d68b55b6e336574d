/* Options of groups in the metadata. tests/diff/Share.java has the values that are refused. */
#include "meta_world.h"
#include "platform/conf/conf.h"

/* group NULL: for all brokers. value NULL: no options. */
static void set(const char *group, char *name, char *value) {
    const cnk_meta_config config = {name, value};
    cnk_meta_command c;
    cnk_meta_command_init(&c);
    if (group)
        cnk_meta_command_group_configs(&c, cnk_text_of(group), &config, value != NULL);
    else
        cnk_meta_command_broker_configs(&c, CNK_META_ALL_BROKERS, &config, value != NULL);
    ck_assert_int_eq(apply(&c), 0);
}

static cnk_group_settings of(const char *group) { return cnk_meta_group_settings(now(), cnk_text_of(group)); }

START_TEST(a_group_follows_the_broker_unless_it_has_its_own_value) {
    ck_assert(of("a").share.assignment_interval_ms == 1000 && !of("a").share.assignment_interval_set);
    set("b", "share.assignment.interval.ms", "7");
    set(NULL, "group.share.assignment.interval.ms", "5");
    ck_assert(of("a").share.assignment_interval_ms == 5 && of("a").share.assignment_interval_set);
    ck_assert(of("b").share.assignment_interval_ms == 7 && !of("b").consumer.assignment_interval_set);
    set(NULL, "errors.deadletterqueue.topic.name.prefix", "dead-");
    ck_assert_str_eq(of("b").dead_letter_prefix, "dead-");
    set(NULL, NULL, NULL);
    ck_assert_str_eq(of("b").dead_letter_prefix, "dlq.");
}
END_TEST

START_TEST(old_images_and_snapshots_keep_their_options) {
    static const char *const ids[] = {"m", "a", "z", "ab", "b", "aa", "y"};
    cnk_writer state;
    for (size_t i = 0; i < 7; i++) set(ids[i], "share.delivery.count.limit", (char[]){(char)('2' + i), 0});
    cnk_writer_growing(&state, 0);
    ck_assert_int_eq(cnk_meta_snapshot(meta, &state), 0);
    cnk_meta_image *old = cnk_meta_image_ref(cnk_meta_image_now(meta));
    for (size_t i = 0; i < 7; i++) set(ids[i], NULL, NULL);
    ck_assert(now()->groups->count == 0 && now()->groups->bytes == 0 && of("m").deliveries_max == 5);
    ck_assert_int_eq(cnk_meta_restore(meta, state.data, state.len, ++applied), 0);
    for (int i = 0; i < 7; i++) {
        ck_assert_int_eq(cnk_meta_group_settings(old, cnk_text_of(ids[i])).deliveries_max, 2 + i);
        ck_assert(of(ids[i]).deliveries_max == 2 + i && of(ids[i]).lock_ms == 30000);
    }
    cnk_meta_image_unref(old);
    cnk_writer_free(&state);
}
END_TEST

START_TEST(a_reset_is_a_place_or_an_age) {
    ck_assert_int_eq(of("g").reset, CNK_SHARE_RESET_LATEST);
    set("g", "share.auto.offset.reset", "earliest");
    ck_assert_int_eq(of("g").reset, CNK_SHARE_RESET_EARLIEST);
    set("g", "share.auto.offset.reset", "by_duration:P1DT2H3M4.5678S");
    ck_assert_int_eq(of("g").reset, ((26 * 60 + 3) * 60 + 4) * 1000 + 567);
}
END_TEST

START_TEST(a_session_outlasts_a_heartbeat) {
    const cnk_meta_config configs[] = {{"streams.session.timeout.ms", "1000"},
                                       {"streams.heartbeat.interval.ms", "999"}};
    ck_assert_int_eq(cnk_group_options_agree(now(), configs, 1, NULL), CHRONIK_EINVALIDCONFIG);
    ck_assert_int_eq(cnk_group_options_agree(now(), configs, 2, NULL), 0);
    cnk_conf *conf = NULL;
    ck_assert_int_eq(cnk_conf_new(&conf), 0);
    ck_assert_int_eq(cnk_conf_set(conf, "group.share.session.timeout.ms", "900", CNK_CONF_FROM_FLAG, NULL, NULL), 0);
    ck_assert_int_eq(cnk_conf_check(conf, NULL), 0);
    ck_assert_int_eq(cnk_conf_set(conf, "group.share.heartbeat.interval.ms", "900", CNK_CONF_FROM_FLAG, NULL, NULL), 0);
    ck_assert_int_eq(cnk_conf_check(conf, NULL), CHRONIK_EINVAL);
    cnk_conf_free(conf);
}
END_TEST

int main(void) {
    Suite *s = suite_create("meta_groups");
    TCase *c = tcase_create("options");
    tcase_add_checked_fixture(c, setup, teardown);
    tcase_add_test(c, a_group_follows_the_broker_unless_it_has_its_own_value);
    tcase_add_test(c, old_images_and_snapshots_keep_their_options);
    tcase_add_test(c, a_reset_is_a_place_or_an_age);
    tcase_add_test(c, a_session_outlasts_a_heartbeat);
    suite_add_tcase(s, c);
    SRunner *r = srunner_create(s);
    srunner_run_all(r, CK_NORMAL);
    const int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed > 0;
}
