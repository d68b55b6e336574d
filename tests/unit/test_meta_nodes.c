/* The nodes of a cluster in the metadata: NODE records, what the image makes of them, the founders of partitions, snapshots. */
#include "replication/meta/addresses.h"
#include "platform/base/rng.h"
#include "meta_world.h"

START_TEST(nodes_are_sorted_and_replaced) {
    cnk_meta_node known[CNK_META_NODES_MAX + 1] = {{.port = 0}};
    cnk_rng rng;
    cnk_rng_seed(&rng, 1);
    ck_assert_ptr_null(now()->nodes);
    ck_assert_ptr_null(cnk_meta_node_find(now(), 1));
    check_snapshot();
    for (int round = 0; round < 200; round++) {
        const int32_t id = 1 + (int32_t)cnk_rng_below(&rng, CNK_META_NODES_MAX);
        char host[20];
        snprintf(host, sizeof host, "host-%d", round);
        known[id] = node_of(id, host);
        ck_assert_int_eq(add_node(&known[id]), 0);
        size_t count = 0;
        for (int32_t i = 1; i <= CNK_META_NODES_MAX; i++) {
            if (known[i].port == 0) {
                ck_assert_ptr_null(cnk_meta_node_find(now(), i));
                continue;
            }
            check_node(cnk_meta_node_find(now(), i), &known[i]);
            ck_assert_ptr_eq(cnk_meta_node_find(now(), i), &now()->nodes->at[count++]);
        }
        ck_assert_uint_eq(now()->nodes->count, count);
    }
    check_snapshot();
}
END_TEST

START_TEST(an_image_that_is_held_does_not_change) {
    add_nodes(3);
    cnk_meta_image *held = cnk_meta_image_ref(cnk_meta_image_now(meta));
    const cnk_meta_node old = node_of(2, "host"), moved = node_of(2, "elsewhere"), more = node_of(4, "host");
    ck_assert_int_eq(add_node(&moved), 0);
    ck_assert_int_eq(add_node(&more), 0);
    check_node(cnk_meta_node_find(held, 2), &old);
    ck_assert_uint_eq(held->nodes->count, 3);
    check_node(cnk_meta_node_find(now(), 2), &moved);
    ck_assert_uint_eq(now()->nodes->count, 4);
    cnk_meta_image_unref(held);
}
END_TEST

START_TEST(limits) {
    char longest[256];
    memset(longest, 'h', sizeof longest - 1);
    longest[sizeof longest - 1] = 0;
    cnk_meta_node n = node_of(0, longest);
    memset(n.rack, 'r', sizeof n.rack - 1);
    ck_assert_int_eq(add_node(&n), 0);
    check_node(cnk_meta_node_find(now(), 0), &n);
    add_nodes(CNK_META_NODES_MAX - 1);
    check_snapshot();
    cnk_meta_node more = node_of(CNK_META_NODES_MAX, "one too many"), nobody = node_of(-1, "host");
    ck_assert_int_eq(add_node(&more), CHRONIK_ECORRUPT);
    ck_assert_int_eq(add_node(&nobody), CHRONIK_ECORRUPT);
    more.who.node = 7; /* one that is known may still move */
    ck_assert_int_eq(add_node(&more), 0);
    check_node(cnk_meta_node_find(now(), 7), &more);
    ck_assert_uint_eq(now()->nodes->count, CNK_META_NODES_MAX);
}
END_TEST

/* Cut off, or with a changed bit: all or nothing, and an image that is in order. */
START_TEST(damaged_records) {
    const cnk_meta_node n = node_of(3, "host");
    cnk_meta_command c;
    cnk_meta_command_init(&c);
    cnk_meta_command_node(&c, &n);
    const size_t len = c.bytes.len;
    int refused = 0;
    for (size_t cut = 1; cut < len; cut++) {
        uint8_t *copy = cnk_memdup(c.bytes.data, cut);
        if (cnk_meta_apply(meta, NULL, ++applied, copy, cut) != 0) refused++;
        ck_assert_ptr_null(now()->nodes);
        cnk_free(copy);
    }
    ck_assert_int_ge(refused, (int)len - 2); /* but for a command without a record */
    for (size_t bit = 0; bit < len * 8; bit++) {
        cnk_meta *other = NULL;
        uint8_t *copy = cnk_memdup(c.bytes.data, len);
        copy[bit / 8] ^= (uint8_t)(1u << bit % 8);
        ck_assert_int_eq(cnk_meta_new(&options, &other), 0);
        const int rc = cnk_meta_apply(other, NULL, 1, copy, len);
        const cnk_meta_nodes *nodes = cnk_meta_image_now(other)->nodes;
        if (rc != 0) ck_assert_ptr_null(nodes);
        for (size_t i = 0; nodes && i < nodes->count; i++) {
            ck_assert_int_ge(nodes->at[i].who.node, 0);
            ck_assert_uint_lt(strnlen(nodes->at[i].host, sizeof n.host), sizeof n.host);
            ck_assert_uint_lt(strnlen(nodes->at[i].rack, sizeof n.rack), sizeof n.rack);
        }
        cnk_free(copy);
        cnk_meta_free(other);
    }
    cnk_meta_command_free(&c);
}
END_TEST

static void check_founders(int32_t partition, const char *wanted) {
    const cnk_meta_topic *t = cnk_meta_topic_any_by_id(now(), &topic_id);
    cnk_voters v;
    char is[CNK_REPLICA_VOTERS_MAX + 1] = "";
    ck_assert(cnk_meta_founders(t, partition, &v) == (wanted[0] != 0));
    for (size_t i = 0; i < v.count; i++) {
        const cnk_meta_node n = node_of(v.voter[i].node, "");
        is[i] = (char)('0' + v.voter[i].node);
        ck_assert(cnk_uuid_equal(&v.voter[i].directory, &n.who.directory));
    }
    ck_assert_str_eq(is, wanted);
}

static int node_gone(int32_t id) {
    cnk_meta_command c;
    cnk_meta_command_init(&c);
    cnk_meta_command_node_gone(&c, id);
    return apply(&c);
}

START_TEST(what_other_nodes_need_to_know_is_kept) {
    cnk_meta_node n = node_of(2, "host");
    n.flags = CNK_NODE_LEAVES;
    add_nodes(3);
    ck_assert_int_eq(add_node(&n), 0);
    check_node(cnk_meta_node_find(now(), 2), &n);
    check_snapshot();
    n.flags = CNK_NODE_FILLS;
    snprintf(n.link.host, sizeof n.link.host, "inside");
    n.link.wal = 7001, n.link.raft = 7002;
    n.former.bytes[15] = 9;
    ck_assert_int_eq(add_node(&n), 0);
    ck_assert(cnk_uuid_equal(&cnk_meta_node_find(now(), 2)->former, &n.former));
    check_node(cnk_meta_node_find(now(), 2), &n);
    check_snapshot();
}
END_TEST

START_TEST(a_node_that_is_gone) {
    static const int32_t order[] = {3, 1, 5}; /* from the middle, the first, the last */
    add_nodes(5);
    add_topic();
    for (size_t i = 0; i < sizeof order / sizeof *order; i++) {
        cnk_meta_image *held = cnk_meta_image_ref(cnk_meta_image_now(meta));
        ck_assert_int_eq(node_gone(order[i]), 0);
        ck_assert_ptr_null(cnk_meta_node_find(now(), order[i]));
        ck_assert_ptr_nonnull(cnk_meta_node_find(held, order[i]));
        ck_assert_uint_eq(now()->nodes->count, 4 - i);
        ck_assert_int_eq(node_gone(order[i]), CHRONIK_ECORRUPT); /* nobody knows it any more */
        cnk_meta_image_unref(held);
        check_snapshot();
    }
    for (int32_t id = 2; id <= 4; id += 2) {
        const cnk_meta_node n = node_of(id, "host");
        check_node(cnk_meta_node_find(now(), id), &n);
    }
    check_founders(0, "312"); /* that it has founded a partition stays true */
    const cnk_meta_node again = node_of(3, "elsewhere");
    ck_assert_int_eq(add_node(&again), 0);
    check_node(cnk_meta_node_find(now(), 3), &again);
    check_snapshot();
}
END_TEST

/* Another node may say where it is reached itself, and no more. */
START_TEST(a_command_that_is_a_nodes) {
    const cnk_meta_node n = node_of(3, "host");
    cnk_meta_command c;
    cnk_meta_node is;
    cnk_meta_command_init(&c);
    ck_assert(!cnk_meta_command_is_node(&c, 3, &is));
    cnk_meta_command_node(&c, &n);
    ck_assert(cnk_meta_command_is_node(&c, 3, &is));
    ck_assert_str_eq(is.host, "host");
    ck_assert(!cnk_meta_command_is_node(&c, 2, &is));
    cnk_meta_command_producer_block(&c, 1000);
    ck_assert(!cnk_meta_command_is_node(&c, 3, &is));
    cnk_meta_command_free(&c);
    cnk_meta_command_init(&c);
    cnk_meta_command_producer_block(&c, 3);
    ck_assert(!cnk_meta_command_is_node(&c, 3, &is));
    cnk_meta_command_free(&c);
    cnk_meta_command_init(&c);
    cnk_meta_command_node_gone(&c, 3); /* others decide that */
    ck_assert(!cnk_meta_command_is_node(&c, 3, &is));
    cnk_meta_command_free(&c);
}
END_TEST

/* Each letter is a listener's name and port; S has TLS. */
static cnk_meta_node listening(const char *letters) {
    cnk_meta_node n = node_of(1, "host");
    n.own = (cnk_meta_link){"own", 1, 2};
    n.port = (uint16_t)(letters[0] ? letters[0] : '?');
    for (; *letters; letters++)
        n.listeners[n.listener_count++] = (cnk_meta_listener){{*letters}, "host", (uint16_t)*letters, *letters == 'S'};
    return n;
}

START_TEST(a_link_waits_for_a_move) {
    cnk_meta_node known = node_of(1, "host"), says = listening("ABCDEFGS");
    add_nodes(1);
    ck_assert(!cnk_meta_node_is_current(&known, &says));
    cnk_meta_node_update(&known, &says);
    ck_assert_int_eq(add_node(&known), 0);
    ck_assert(cnk_meta_node_is_current(cnk_meta_node_find(now(), 1), &says));
    ck_assert_str_eq(known.link.host, "");
    says.own.raft = 3;
    cnk_meta_node_update(&known, &says);
    ck_assert_uint_eq(known.link.raft, 3);
}
END_TEST

START_TEST(a_client_is_told_the_listener_that_matches_its_own) {
    static const struct {
        const char *self, *by, *other;
        char told; /* 0: none */
    } cases[] = {{"AB", "B", "bA", 'b'}, {"AB", "B", "A", 0},   {"AB", "A", "CB", 0}, {"AB", "A", "P", 'P'},
                 {"P", "P", "AB", 'A'},  {"P", "P", "AP", 'P'}, {"AP", "A", "P", 0},  {"SA", "S", "P", 0},
                 {"S", "S", "P", 'P'},   {"AB", "A", "", '?'},  {"AB", "B", "", 0},   {"", "P", "AB", 'A'},
                 {"AB", "", "BA", 'A'}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        const cnk_meta_node self = listening(cases[i].self), other = listening(cases[i].other);
        const char *host;
        uint16_t port = 0;
        const bool found =
            cnk_meta_node_address(&self, (cnk_text){cases[i].by, strlen(cases[i].by)}, &other, &host, &port);
        ck_assert_msg(found == (cases[i].told != 0) && port == cases[i].told, "case %zu: %d", i, port);
    }
}
END_TEST

START_TEST(founders_of_partitions) {
    static const int32_t replicas[] = {5, 4, 1};
    static const uint8_t counts[] = {2, 1};
    cnk_meta_command c;
    uint64_t next = 0;
    add_nodes(5);
    add_topic();
    check_founders(0, "312");
    check_founders(1, "2");
    check_snapshot();
    cnk_meta_command_init(&c);
    cnk_meta_command_partitions(&c, cnk_meta_image_head(meta), &next, &topic_id, 2, replicas, counts);
    ck_assert_int_eq(apply(&c), 0);
    check_snapshot(); /* while they are being added */
    cnk_meta_command_init(&c);
    cnk_meta_command_online(&c, &topic_id);
    ck_assert_int_eq(apply(&c), 0);
    check_founders(0, "312");
    check_founders(1, "2");
    check_founders(2, "54");
    check_founders(3, "1");
    check_snapshot();
    const cnk_meta_node moved = node_of(1, "elsewhere");
    ck_assert_int_eq(add_node(&moved), 0);
    check_founders(0, "312");
}
END_TEST

START_TEST(a_single_nodes_topics_have_no_founders) {
    add_topic();
    check_founders(0, "");
    check_founders(1, "");
    check_snapshot();
}
END_TEST

#ifdef CNK_TEST_HOOKS
START_TEST(each_allocation_may_fail) {
    const cnk_meta_node n = node_of(2, "elsewhere");
    cnk_meta_command c;
    add_nodes(3);
    add_topic();
    cnk_meta_command_init(&c);
    cnk_meta_command_node(&c, &n);
    for (long at = 0;; at++) {
        cnk_mem_fail_at(at);
        const int rc = cnk_meta_apply(meta, NULL, applied + 1, c.bytes.data, c.bytes.len);
        cnk_mem_fail_at(-1);
        if (rc == 0) {
            ck_assert_int_gt(at, 1);
            break;
        }
        ck_assert_int_eq(rc, CHRONIK_ENOMEM);
        ck_assert_str_eq(cnk_meta_node_find(now(), 2)->host, "host");
    }
    check_node(cnk_meta_node_find(now(), 2), &n);
    check_founders(0, "312");
    cnk_meta_command_free(&c);
}
END_TEST
#endif

int main(void) {
    Suite *s = suite_create("meta_nodes");
    TCase *t = tcase_create("meta_nodes");
    tcase_add_checked_fixture(t, setup, teardown);
    tcase_add_test(t, nodes_are_sorted_and_replaced);
    tcase_add_test(t, an_image_that_is_held_does_not_change);
    tcase_add_test(t, limits);
    tcase_add_test(t, damaged_records);
    tcase_add_test(t, what_other_nodes_need_to_know_is_kept);
    tcase_add_test(t, a_node_that_is_gone);
    tcase_add_test(t, a_command_that_is_a_nodes);
    tcase_add_test(t, a_link_waits_for_a_move);
    tcase_add_test(t, a_client_is_told_the_listener_that_matches_its_own);
    tcase_add_test(t, founders_of_partitions);
    tcase_add_test(t, a_single_nodes_topics_have_no_founders);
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
