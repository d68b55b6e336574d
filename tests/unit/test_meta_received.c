/* Long runs of another leader's commands: their cost, and commits and truncations that end within them. */
#include "meta_world.h"

enum { PARTITIONS = 500 };

static uint64_t received; /* the last index */

static const cnk_meta_topic *topic_of(const cnk_meta_image *image) {
    return cnk_meta_topic_any_by_id(image, &topic_id);
}

static int receive(cnk_meta_command *c) {
    const int rc = cnk_meta_received(meta, NULL, received + 1, c->bytes.data, c->bytes.len);
    received += rc == 0;
    cnk_meta_command_free(c);
    return rc;
}

static void write_move(cnk_meta_command *c, int32_t partition) {
    const cnk_meta_move move = {.partition = partition, .previous = {1, {1}}};
    cnk_meta_command_target(c, &topic_id, &(cnk_meta_list){1, {2}}, &move);
}

static void receive_moves(int32_t from, int32_t to) {
    for (int32_t partition = from; partition < to; partition++) {
        cnk_meta_command c;
        cnk_meta_command_init(&c);
        write_move(&c, partition);
        ck_assert_int_eq(receive(&c), 0);
    }
}

static void commit(uint64_t index) {
    ck_assert_int_eq(cnk_meta_committing(meta, index), 0);
    while (applied < index) ck_assert_int_eq(cnk_meta_apply(meta, NULL, ++applied, NULL, 0), 0);
    ck_assert_uint_eq(now()->version, index);
}

static void check_moved(const cnk_meta_image *image, int32_t count) {
    ck_assert_uint_eq(topic_of(image)->move_count, (size_t)count);
    for (int32_t i = 0; i < PARTITIONS; i++)
        ck_assert_int_eq(topic_of(image)->partitions[i].replicas[0], i < count ? 2 : 1);
}

/* The topic is on node 1. Its command is entry 1, and not committed. */
static void world(void) {
    int32_t replicas[PARTITIONS];
    uint8_t counts[PARTITIONS];
    for (int i = 0; i < PARTITIONS; i++) replicas[i] = counts[i] = 1;
    const cnk_meta_topic_spec spec = {.name = "t",
                                      .name_len = 1,
                                      .id = topic_id,
                                      .partition_count = PARTITIONS,
                                      .replicas = replicas,
                                      .replica_counts = counts};
    setup();
    received = 0;

    cnk_meta_command c;
    uint64_t next = 0;
    cnk_meta_command_init(&c);
    cnk_meta_command_topic(&c, now(), &next, &spec);
    ck_assert_int_eq(receive(&c), 0);
}

START_TEST(a_commit_may_end_anywhere_in_a_run) {
    receive_moves(0, 100);
    commit(31);
    cnk_meta_image *first = cnk_meta_image_ref(cnk_meta_image_now(meta));
    check_moved(cnk_meta_image_head(meta), 100);

    cnk_meta_image *head = cnk_meta_image_ref(cnk_meta_image_head(meta));
    receive_moves(100, PARTITIONS);
    commit(received);

    check_moved(first, 30);
    check_moved(head, 100);
    check_moved(now(), PARTITIONS);
    ck_assert_ptr_eq(topic_of(now())->leaders, topic_of(first)->leaders);
    check_snapshot();
    cnk_meta_image_unref(first);
    cnk_meta_image_unref(head);
}
END_TEST

START_TEST(a_truncation_may_end_anywhere_in_a_run) {
    receive_moves(0, 100);
    cnk_meta_truncated(meta, received = 41);
    check_moved(cnk_meta_image_head(meta), 40);

    receive_moves(40, 50);
    commit(received);
    check_moved(now(), 50);
}
END_TEST

START_TEST(a_refused_command_leaves_nothing) {
    cnk_meta_command c;
    receive_moves(0, 10);
    cnk_meta_command_init(&c);
    write_move(&c, 10);
    write_move(&c, PARTITIONS);

    ck_assert_int_eq(receive(&c), CHRONIK_ECORRUPT);
    check_moved(cnk_meta_image_head(meta), 10);
    commit(received);
    check_moved(now(), 10);
}
END_TEST

#ifdef CNK_TEST_HOOKS
/* A copy of the image and of the topic takes ten allocations. */
START_TEST(a_run_copies_the_topic_once) {
    commit(1);
    cnk_meta_command c;
    cnk_meta_command_init(&c);
    write_move(&c, 0);

    long before = cnk_mem_count();
    for (int i = 0; i < PARTITIONS; i++)
        ck_assert_int_eq(cnk_meta_received(meta, NULL, ++received, c.bytes.data, c.bytes.len), 0);
    commit(received);
    ck_assert_int_le(cnk_mem_count() - before, PARTITIONS + 30);

    for (int32_t i = 1; i < PARTITIONS; i++) write_move(&c, i);
    before = cnk_mem_count();
    ck_assert_int_eq(receive(&c), 0);
    commit(received);
    ck_assert_int_le(cnk_mem_count() - before, 50);
    check_moved(now(), PARTITIONS);
}
END_TEST

START_TEST(a_commit_without_memory_changes_nothing) {
    commit(1);
    receive_moves(0, 20);

    long at = 0;
    for (int rc = CHRONIK_ENOMEM; rc != 0; at++) {
        cnk_mem_fail_at(at);
        rc = cnk_meta_committing(meta, 11);
        cnk_mem_fail_at(-1);
        ck_assert(rc == 0 || rc == CHRONIK_ENOMEM);
        check_moved(now(), 0);
    }
    ck_assert_int_gt(at, 5);

    commit(11);
    check_moved(now(), 10);
    receive_moves(20, 30);
    commit(received);
    check_moved(now(), 30);
}
END_TEST
#endif

int main(void) {
    Suite *s = suite_create("meta_received");
    TCase *t = tcase_create("meta_received");
    tcase_add_checked_fixture(t, world, teardown);
    tcase_add_test(t, a_commit_may_end_anywhere_in_a_run);
    tcase_add_test(t, a_truncation_may_end_anywhere_in_a_run);
    tcase_add_test(t, a_refused_command_leaves_nothing);
#ifdef CNK_TEST_HOOKS
    tcase_add_test(t, a_run_copies_the_topic_once);
    tcase_add_test(t, a_commit_without_memory_changes_nothing);
#endif
    suite_add_tcase(s, t);

    SRunner *r = srunner_create(s);
    srunner_set_fork_status(r, CK_NOFORK);
    srunner_run_all(r, CK_NORMAL);
    const int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed != 0;
}
