/* Which shard owns a stream, which shards are a pair, and how many a node runs. */
#include <check.h>

#include "assembly/wiring/shards.h"
#include "replication/replica/ranges.h"

/* Nodes of different releases must agree on them. */
START_TEST(owners_never_change) {
    static const unsigned of_three[] = {0, 0, 2, 1, 0, 2, 0, 2, 1, 0, 2, 1},
                          of_nine[] = {0, 2, 7, 4, 1, 6, 3, 8, 5, 2, 7, 4};
    for (unsigned i = 0; i < sizeof of_three / sizeof of_three[0]; i++) {
        ck_assert_uint_eq(cnk_range_owner(i + 1, 3), of_three[i]);
        ck_assert_uint_eq(cnk_range_owner(i + 1, 9), of_nine[i]);
    }
}
END_TEST

START_TEST(the_owners_of_a_stream_are_a_pair) {
    unsigned apart = 0;
    for (uint8_t a = 1; a <= CNK_RANGE_SHARDS_MAX; a++)
        for (uint8_t b = 1; b <= CNK_RANGE_SHARDS_MAX; b++)
            for (uint64_t stream = 2; stream < 500; stream++)
                apart += !cnk_range_overlaps((cnk_range){(uint8_t)cnk_range_owner(stream, a), a},
                                             (cnk_range){(uint8_t)cnk_range_owner(stream, b), b});
    ck_assert_uint_eq(apart, 0);
}
END_TEST

START_TEST(equal_counts_pair_one_to_one) {
    for (uint8_t i = 0; i < 9; i++)
        for (uint8_t j = 0; j < 9; j++)
            ck_assert(cnk_range_overlaps((cnk_range){i, 9}, (cnk_range){j, 9}) == (i == j && i > 0));
}
END_TEST

static const struct {
    const char *option;
    unsigned processors, threads, part_mib;
} counts[] = {{"auto", 1, 1, 64},   {"auto", 7, 1, 64}, {"auto", 8, 2, 32}, {"auto", 16, 5, 16},
              {"auto", 256, 9, 16}, {"3", 64, 3, 64},   {"4", 1, 5, 64},    {"64", 1, 64, 64}};

START_TEST(threads_and_budgets) {
    static chronik_node node;
    cnk_conf *conf = NULL;
    ck_assert_int_eq(cnk_conf_new(&conf), 0);
    ck_assert_int_eq(cnk_conf_set(conf, "shards", counts[_i].option, CNK_CONF_FROM_PROGRAM, NULL, NULL), 0);
    node.rt.conf = conf;
    node.rt.shard_count = cnk_node_shards_wanted(conf, counts[_i].processors);
    ck_assert_uint_eq(node.rt.shard_count, counts[_i].threads);
    ck_assert_uint_eq(cnk_node_shards_part(&node, 64 << 20, 16 << 20) >> 20, counts[_i].part_mib);
    ck_assert_uint_eq(cnk_node_shards_part(&node, 1000, 16 << 20), 1000);
    cnk_conf_free(conf);
}
END_TEST

int main(void) {
    Suite *s = suite_create("shard_ranges");
    TCase *t = tcase_create("shard_ranges");
    tcase_add_test(t, owners_never_change);
    tcase_add_test(t, the_owners_of_a_stream_are_a_pair);
    tcase_add_test(t, equal_counts_pair_one_to_one);
    tcase_add_loop_test(t, threads_and_budgets, 0, sizeof counts / sizeof counts[0]);
    suite_add_tcase(s, t);
    SRunner *r = srunner_create(s);
    srunner_set_fork_status(r, CK_NOFORK);
    srunner_run_all(r, CK_NORMAL);
    const int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed != 0;
}
