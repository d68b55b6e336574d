/* Partitions that move to other nodes, in the metadata: TARGET records, and who may still found a partition. */
#include "meta_world.h"
#include "replication/meta/roles.h"

static const cnk_meta_topic *topic(void) { return cnk_meta_topic_any_by_id(now(), &topic_id); }

static cnk_meta_list list_of(const char *nodes) {
    cnk_meta_list list = {.count = 0};
    for (; *nodes; nodes++) list.node[list.count++] = *nodes - '0';
    return list;
}

static void check_list(const cnk_meta_list *is, const char *wanted) {
    char text[CNK_META_REPLICAS_MAX + 1] = "";
    ck_assert_uint_le(is->count, CNK_META_REPLICAS_MAX);
    for (unsigned i = 0; i < is->count; i++) text[i] = (char)('0' + is->node[i]);
    ck_assert_str_eq(text, wanted);
}

static void check_replicas(int32_t partition, const char *wanted) {
    const cnk_meta_partition *p = &topic()->partitions[partition];
    cnk_meta_list is = {.count = p->replica_count};
    memcpy(is.node, p->replicas, sizeof is.node);
    check_list(&is, wanted);
}

/* As the leader of the metadata does: to `to`; they are there already, or still on `previous`, too. */
static void target(cnk_meta_command *c, int32_t partition, const char *to, const char *previous) {
    const cnk_meta_list replicas = list_of(to);
    cnk_meta_move m = cnk_meta_move_begin(topic(), partition);
    m.previous = list_of(previous);
    if (m.previous.count == 0) cnk_meta_move_left(&m, &replicas);
    cnk_meta_command_init(c);
    cnk_meta_command_target(c, &topic_id, &replicas, &m);
}

static void move(int32_t partition, const char *to, const char *previous) {
    cnk_meta_command c;
    target(&c, partition, to, previous);
    ck_assert_int_eq(apply(&c), 0);
    check_snapshot();
}

/* Of nodes 1 to 5, in the directories that they had at first. */
static void check_may_found(int32_t partition, const char *wanted) {
    char is[6] = "";
    size_t len = 0;
    for (int32_t id = 1; id <= 5; id++) {
        cnk_voter who = node_of(id, "").who;
        if (cnk_meta_may_found(topic(), partition, &who)) is[len++] = (char)('0' + id);
        who.directory.bytes[5] ^= 1; /* a new disk has not the log's beginning */
        ck_assert(!cnk_meta_may_found(topic(), partition, &who));
    }
    ck_assert_str_eq(is, wanted);
}

static void more_partitions(const char *nodes) { /* one on each, made but not online */
    const cnk_meta_list on = list_of(nodes);
    uint8_t counts[CNK_META_REPLICAS_MAX];
    cnk_meta_command c;
    uint64_t next = 0;
    memset(counts, 1, sizeof counts);
    cnk_meta_command_init(&c);
    cnk_meta_command_partitions(&c, cnk_meta_image_head(meta), &next, &topic_id, on.count, on.node, counts);
    ck_assert_int_eq(apply(&c), 0);
}

static void online(void) {
    cnk_meta_command c;
    cnk_meta_command_init(&c);
    cnk_meta_command_online(&c, &topic_id);
    ck_assert_int_eq(apply(&c), 0);
}

/* The same image, from its snapshot. */
static void restore(void) {
    cnk_writer w;
    cnk_writer_growing(&w, 0);
    ck_assert_int_eq(cnk_meta_snapshot(meta, &w), 0);
    cnk_meta_free(meta);
    ck_assert_int_eq(cnk_meta_new(&options, &meta), 0);
    ck_assert_int_eq(cnk_meta_restore(meta, w.data, w.len, applied), 0);
    cnk_writer_free(&w);
}

static void world(void) { /* partition 0 on 3 1 2, 1 on 2 alone */
    setup();
    add_nodes(5);
    add_topic();
}

START_TEST(pins_and_times_outlast_moves_and_snapshots) {
    const cnk_meta_list nodes = list_of("123");
    for (int32_t i = 0; i < 2; i++) {
        cnk_meta_move m = cnk_meta_move_begin(topic(), i);
        cnk_meta_command c;
        m.pinned = i == 1;
        m.balanced_ms = i == 0 ? 0x060504030201 : 0;
        cnk_meta_command_init(&c);
        cnk_meta_command_target(&c, &topic_id, &nodes, &m);
        const cnk_text flags = i == 0 ? (cnk_text){"\4\1\2\3\4\5\6\0\0", 9} : (cnk_text){"\2", 1};
        ck_assert_mem_eq(c.bytes.data + c.bytes.len - flags.len, flags.p, flags.len);
        ck_assert_int_eq(apply(&c), 0);
        move(i, "145", "123");
    }
    restore();
    ck_assert(!topic()->moves[0].pinned && topic()->moves[0].balanced_ms == 0x060504030201);
    ck_assert(topic()->moves[1].pinned && topic()->moves[1].balanced_ms == 0);
}
END_TEST

/* Adds a query node, and compares the query nodes of the streams from 2 on. */
static void check_query_nodes(int32_t id, const char *wanted) {
    cnk_meta_node node = node_of(id, "host");
    cnk_meta_partition p = {.stream = 2, .state = CNK_PARTITION_ONLINE};
    const cnk_meta_topic searchable = {.partitions = &p, .settings.searchable = true};
    node.role = CNK_NODE_QUERY;
    node.drained = true;
    ck_assert_int_eq(add_node(&node), 0);
    for (; *wanted; wanted++, p.stream++)
        ck_assert_int_eq(cnk_meta_query_node(now(), &searchable, 0)->node, *wanted - '0');
    ck_assert_ptr_null(cnk_meta_query_node(now(), topic(), 0));
}

START_TEST(only_a_new_query_node_gains_partitions) { /* all releases must have these results */
    check_query_nodes(6, "666666666666666666666666");
    check_query_nodes(7, "676767676776677776776766");
    check_query_nodes(8, "678767878786877788776788");
}
END_TEST

START_TEST(a_partition_moves) {
    ck_assert_ptr_null(cnk_meta_move_of(topic(), 0));
    cnk_meta_image *held = cnk_meta_image_ref(cnk_meta_image_now(meta));
    move(0, "145", "312");
    for (int again = 0; again < 2; again++) {
        const cnk_meta_move *m = cnk_meta_move_of(topic(), 0);
        ck_assert_ptr_nonnull(m);
        check_replicas(0, "145");
        check_list(&m->previous, "312");
        check_list(&m->founders, "312");
        check_list(&m->stayed, "312");
        check_replicas(1, "2");
        ck_assert_ptr_null(cnk_meta_move_of(topic(), 1));
        restore();
    }
    move(1, "5", "2");
    move(0, "145", "");
    for (int again = 0; again < 2; again++) {
        const cnk_meta_move *m = cnk_meta_move_of(topic(), 0);
        ck_assert_uint_eq(topic()->move_count, 2);
        check_replicas(0, "145");
        check_list(&m->previous, "");
        check_list(&m->founders, "312");
        check_list(&m->stayed, "1");
        check_list(&cnk_meta_move_of(topic(), 1)->previous, "2");
        restore();
    }
    ck_assert_uint_eq(cnk_meta_topic_any_by_id(held, &topic_id)->move_count, 0);
    ck_assert_int_eq(cnk_meta_topic_any_by_id(held, &topic_id)->partitions[0].replicas[0], 3);
    cnk_meta_image_unref(held);
}
END_TEST

/* Whoever left has not the log's beginning, also once it is back; whoever stayed may have been away when it was founded. */
START_TEST(who_stayed_may_found) {
    check_may_found(0, "123");
    check_may_found(1, "2");
    move(0, "145", "312");
    check_may_found(0, "123"); /* they all have it still */
    move(0, "145", "");
    check_may_found(0, "1");
    check_may_found(1, "2");
    restore();
    check_may_found(0, "1");
    move(0, "312", "145");
    move(0, "312", "");
    check_may_found(0, "1");
    move(0, "4", "");
    check_may_found(0, "");
    cnk_voters founders; /* and yet the first entry is the same for all */
    ck_assert(cnk_meta_founders(topic(), 0, &founders));
    ck_assert_uint_eq(founders.count, 3);
    ck_assert_int_eq(founders.voter[0].node, 3);
}
END_TEST

/* More partitions come when a founder has another directory: it founds these, and none of the earlier ones. */
START_TEST(a_new_directory_founds_what_is_new) {
    cnk_meta_node n = node_of(2, "host");
    n.who.directory.bytes[9] = 1;
    ck_assert_int_eq(add_node(&n), 0);
    ck_assert(!cnk_meta_may_found(topic(), 0, &n.who));
    more_partitions("4");
    ck_assert(!topic()->refounded);
    online();
    check_may_found(0, "123");
    more_partitions("24");
    for (int again = 0; again < 2; again++) {
        ck_assert(topic()->refounded);
        ck_assert(!cnk_meta_may_found(topic(), 0, &n.who));
        ck_assert(cnk_meta_may_found(topic(), 3, &n.who));
        check_may_found(0, "");
        check_may_found(4, "4");
        restore();
    }
    online();
    ck_assert(!cnk_meta_may_found(topic(), 0, &n.who));
    check_snapshot();
}
END_TEST

START_TEST(moves_outlast_other_changes_of_their_topic) {
    move(0, "145", "312");
    more_partitions("5");
    check_snapshot();
    online();
    const cnk_meta_node n = node_of(4, "elsewhere");
    ck_assert_int_eq(add_node(&n), 0);
    check_replicas(0, "145");
    check_replicas(2, "5");
    check_list(&cnk_meta_move_of(topic(), 0)->previous, "312");
    check_snapshot();
}
END_TEST

START_TEST(moves_are_found_in_whatever_order_they_came) {
    static const int32_t order[] = {5, 1, 4, 0, 3};
    more_partitions("1111");
    online();
    for (size_t i = 0; i < 5; i++) {
        const char to[] = {(char)('1' + i), 0};
        move(order[i], to, "3");
    }
    for (int again = 0; again < 2; again++) {
        for (size_t i = 0; i < 5; i++) {
            const char to[] = {(char)('1' + i), 0};
            check_replicas(order[i], to);
            ck_assert_int_eq(cnk_meta_move_of(topic(), order[i])->partition, order[i]);
        }
        ck_assert_ptr_null(cnk_meta_move_of(topic(), 2));
        ck_assert_uint_eq(topic()->move_count, 5);
        restore();
    }
}
END_TEST

START_TEST(a_way_back_is_known_until_it_ends) {
    const cnk_meta_list home = list_of("2");
    cnk_meta_command c;
    move(0, "145", "312");
    move(1, "5", "2");
    cnk_meta_move m = cnk_meta_move_begin(topic(), 1);
    m.previous = list_of("5");
    m.back = true;
    cnk_meta_command_init(&c);
    cnk_meta_command_target(&c, &topic_id, &home, &m);
    ck_assert_int_eq(apply(&c), 0);
    for (int again = 0; again < 2; again++) {
        ck_assert(!cnk_meta_move_of(topic(), 0)->back);
        ck_assert(cnk_meta_move_of(topic(), 1)->back);
        restore();
    }
    move(1, "2", "");
    ck_assert(!cnk_meta_move_of(topic(), 1)->back);
}
END_TEST

START_TEST(a_topic_grows_although_later_partitions_have_founders) {
    ck_assert(!topic()->grows);
    teardown();
    setup();
    add_topic();
    add_nodes(3);
    more_partitions("3");
    online();
    restore();
    ck_assert_ptr_nonnull(topic()->founders);
    ck_assert(topic()->grows);
}
END_TEST

/* The partitions of a running node point to them. */
START_TEST(leaders_outlast_a_snapshot_that_is_taken_over) {
    cnk_meta_image *before = cnk_meta_image_ref(cnk_meta_image_now(meta));
    cnk_meta_leader *leader = topic()->partitions[1].leader;
    cnk_writer old, later;
    cnk_writer_growing(&old, 0), cnk_writer_growing(&later, 0);
    ck_assert_int_eq(cnk_meta_snapshot(meta, &old), 0);
    more_partitions("5");
    ck_assert_int_eq(cnk_meta_snapshot(meta, &later), 0);
    ck_assert_int_eq(cnk_meta_restore(meta, old.data, old.len, applied), 0);
    cnk_meta_image_unref(before);
    cnk_leader_set(leader, (cnk_leader){2, 7});
    ck_assert_int_eq(cnk_meta_restore(meta, later.data, later.len, applied), 0);
    ck_assert_ptr_eq(topic()->partitions[1].leader, leader);
    ck_assert_int_eq(cnk_leader_of(leader).epoch, 7);
    ck_assert_int_eq(cnk_leader_of(topic()->partitions[2].leader).id, -1);
    cnk_writer_free(&old), cnk_writer_free(&later);
}
END_TEST

static void refused(cnk_meta_command *c) {
    ck_assert_int_eq(apply(c), CHRONIK_ECORRUPT);
    ck_assert_uint_eq(topic()->move_count, 0);
    check_replicas(0, "312");
    check_replicas(1, "2");
}

START_TEST(targets_that_cannot_be) {
    const cnk_uuid stranger = {{1}};
    const cnk_meta_list to = list_of("45"), nobody = list_of("");
    cnk_meta_move m = cnk_meta_move_begin(topic(), 0);
    cnk_meta_command c;
    cnk_meta_command_init(&c);
    cnk_meta_command_target(&c, &stranger, &to, &m);
    refused(&c);
    cnk_meta_command_init(&c);
    cnk_meta_command_target(&c, &topic_id, &nobody, &m);
    refused(&c);
    for (m.partition = -1; m.partition <= 2; m.partition += 3) {
        cnk_meta_command_init(&c);
        cnk_meta_command_target(&c, &topic_id, &to, &m);
        refused(&c);
    }
}
END_TEST

/* Cut off, or with a changed byte: all or nothing, and an image that is in order. */
START_TEST(damaged_targets) {
    cnk_meta_command c;
    cnk_writer image;
    cnk_writer_growing(&image, 0);
    ck_assert_int_eq(cnk_meta_snapshot(meta, &image), 0);
    target(&c, 0, "145", "312");
    const size_t len = c.bytes.len;
    int refused = 0;
    for (size_t cut = 1; cut < len; cut++) {
        uint8_t *copy = cnk_memdup(c.bytes.data, cut);
        refused += cnk_meta_apply(meta, NULL, ++applied, copy, cut) != 0;
        ck_assert_uint_eq(topic()->move_count, 0);
        check_replicas(0, "312");
        cnk_free(copy);
    }
    ck_assert_int_ge(refused, (int)len - 2); /* but for a command without a record */
    for (size_t at = 0; at < len * 255; at++) {
        uint8_t *copy = cnk_memdup(c.bytes.data, len);
        copy[at / 255] ^= (uint8_t)(1 + at % 255);
        cnk_meta_free(meta);
        ck_assert_int_eq(cnk_meta_new(&options, &meta), 0);
        ck_assert_int_eq(cnk_meta_restore(meta, image.data, image.len, applied), 0);
        const int rc = cnk_meta_apply(meta, NULL, ++applied, copy, len);
        cnk_free(copy);
        if (rc != 0) {
            ck_assert_uint_eq(topic()->move_count, 0);
            check_replicas(0, "312");
            check_replicas(1, "2");
            continue;
        }
        if (topic() == NULL) continue; /* it has become another record, of this topic's end */
        for (size_t i = 0; i < topic()->move_count; i++) {
            const cnk_meta_move *m = &topic()->moves[i];
            ck_assert_int_lt(m->partition, topic()->partition_total);
            ck_assert_int_ge(m->partition, 0);
            const cnk_meta_list *const lists[] = {&m->previous, &m->founders, &m->stayed};
            for (size_t n = 0; n < 3; n++) ck_assert_uint_le(lists[n]->count, CNK_META_REPLICAS_MAX);
            ck_assert_uint_ge(topic()->partitions[m->partition].replica_count, 1);
            ck_assert_uint_le(topic()->partitions[m->partition].replica_count, CNK_META_REPLICAS_MAX);
        }
        check_snapshot();
    }
    cnk_writer_free(&image);
    cnk_meta_command_free(&c);
}
END_TEST

#ifdef CNK_TEST_HOOKS
START_TEST(each_allocation_may_fail) {
    cnk_meta_command c;
    move(1, "4", "2");
    target(&c, 0, "145", "312");
    for (long at = 0;; at++) {
        cnk_mem_fail_at(at);
        const int rc = cnk_meta_apply(meta, NULL, applied + 1, c.bytes.data, c.bytes.len);
        cnk_mem_fail_at(-1);
        if (rc == 0) {
            ck_assert_int_gt(at, 1);
            break;
        }
        ck_assert_int_eq(rc, CHRONIK_ENOMEM);
        check_replicas(0, "312");
        ck_assert_uint_eq(topic()->move_count, 1);
    }
    check_replicas(0, "145");
    ck_assert_uint_eq(topic()->move_count, 2);
    cnk_meta_command_free(&c);
}
END_TEST
#endif

int main(void) {
    Suite *s = suite_create("meta_targets");
    TCase *t = tcase_create("meta_targets");
    tcase_add_checked_fixture(t, world, teardown);
    tcase_add_test(t, a_partition_moves);
    tcase_add_test(t, who_stayed_may_found);
    tcase_add_test(t, a_new_directory_founds_what_is_new);
    tcase_add_test(t, moves_outlast_other_changes_of_their_topic);
    tcase_add_test(t, moves_are_found_in_whatever_order_they_came);
    tcase_add_test(t, a_way_back_is_known_until_it_ends);
    tcase_add_test(t, a_topic_grows_although_later_partitions_have_founders);
    tcase_add_test(t, leaders_outlast_a_snapshot_that_is_taken_over);
    tcase_add_test(t, pins_and_times_outlast_moves_and_snapshots);
    tcase_add_test(t, only_a_new_query_node_gains_partitions);
    tcase_add_test(t, targets_that_cannot_be);
    tcase_add_test(t, damaged_targets);
#ifdef CNK_TEST_HOOKS
    tcase_add_test(t, each_allocation_may_fail);
#endif
    suite_add_tcase(s, t);
    SRunner *r = srunner_create(s);
    srunner_set_fork_status(r, CK_NOFORK);
    srunner_run_all(r, CK_NORMAL);
    int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed != 0;
}
