/* Where new partitions go: on distinct nodes, evenly, and not on those that are down. */
#include <check.h>
#include <stdlib.h>

#include "platform/base/rng.h"
#include "broker/shard/shard.h"
#include "broker/core/broker.h"
#include "broker/admin/placement.h"

static cnk_rng rng;
static cnk_placer placer;

static size_t below(size_t bound) { return (size_t)cnk_rng_below(&rng, bound); }

static void begin(uint64_t seed, size_t count) {
    cnk_rng_seed(&rng, seed);
    placer = (cnk_placer){.count = count};
    for (size_t i = 0; i < count; i++) placer.node[i].id = (int32_t)(10 * i + 1), placer.node[i].up = true;
}

static size_t at(int32_t id) {
    size_t i = 0;
    while (i < placer.count && placer.node[i].id != id) i++;
    ck_assert_uint_lt(i, placer.count);
    return i;
}

/* One partition: its nodes are distinct, counted, and up as far as there are enough. */
static void place(int replicas) {
    const cnk_placer before = placer;
    int32_t nodes[CNK_META_NODES_MAX];
    bool taken[CNK_META_NODES_MAX] = {false};
    int up = 0, used = 0;
    cnk_admin_place(&placer, replicas, nodes);
    for (size_t i = 0; i < placer.count; i++) up += placer.node[i].up;
    for (int r = 0; r < replicas; r++) {
        const size_t i = at(nodes[r]);
        ck_assert(!taken[i]);
        taken[i] = true;
        used += placer.node[i].up;
        ck_assert_int_eq(placer.node[i].up, r < up); /* the leader, too */
        ck_assert_uint_eq(placer.node[i].leaders, before.node[i].leaders + (r == 0));
    }
    ck_assert_int_eq(used, up < replicas ? up : replicas);
    for (size_t i = 0; i < placer.count; i++)
        ck_assert_uint_eq(placer.node[i].replicas, before.node[i].replicas + taken[i]);
}

/* Between the node that has most and the one that has fewest, of those that are up. */
static void check_spread(uint32_t leaders, uint32_t replicas) {
    uint32_t least[2] = {UINT32_MAX, UINT32_MAX}, most[2] = {0, 0};
    for (size_t i = 0; i < placer.count; i++) {
        const uint32_t has[2] = {placer.node[i].leaders, placer.node[i].replicas};
        for (int k = 0; placer.node[i].up && k < 2; k++) {
            if (has[k] < least[k]) least[k] = has[k];
            if (has[k] > most[k]) most[k] = has[k];
        }
    }
    ck_assert_uint_le(most[0] - least[0], leaders);
    ck_assert_uint_le(most[1] - least[1], replicas);
}

START_TEST(partitions_are_spread_evenly) {
    for (size_t count = 1; count <= 7; count++)
        for (int replicas = 1; replicas <= (int)count; replicas++) {
            begin(count, count);
            for (int p = 0; p < 300; p++) {
                place(replicas);
                check_spread(1, 1);
            }
        }
}
END_TEST

START_TEST(topics_of_different_replication) {
    for (uint64_t seed = 0; seed < 20; seed++) {
        begin(seed, 3 + seed % 5);
        for (int p = 0; p < 300; p++) {
            place(1 + (int)below(placer.count));
            check_spread(1, 8); /* leaders come first */
        }
    }
}
END_TEST

START_TEST(nodes_that_are_down_are_avoided) {
    for (uint64_t seed = 0; seed < 40; seed++) {
        begin(seed, 3 + seed % 5);
        for (int p = 0; p < 60; p++) {
            if (below(5) == 0) {
                const size_t i = below(placer.count);
                placer.node[i].up = !placer.node[i].up;
            }
            place(1 + (int)below(placer.count));
        }
        /* Once all are back, what comes next makes up for it. */
        for (size_t i = 0; i < placer.count; i++) placer.node[i].up = true;
        for (int p = 0; p < 300; p++) place(1);
        check_spread(1, UINT32_MAX);
    }
}
END_TEST

static const char *broker_value(void *arg, const char *name) {
    (void)arg, (void)name;
    return NULL;
}

/* Seven nodes, of which three are in the first rack and two in each other one. */
START_TEST(replicas_go_to_different_racks) {
    begin(1, 7);
    for (size_t i = 0; i < 7; i++) placer.node[i].rack = (uint8_t)(i % 3 + 1);
    for (int p = 0; p < 42; p++) {
        int32_t nodes[3];
        unsigned racks = 0;
        cnk_admin_place(&placer, 3, nodes);
        for (int r = 0; r < 3; r++) racks |= 1u << placer.node[at(nodes[r])].rack;
        ck_assert_uint_eq(racks, 2 | 4 | 8);
    }
    for (size_t i = 0; i < 7; i++) {
        ck_assert_uint_eq(placer.node[i].leaders, 6);
        ck_assert_int_le(abs((int)placer.node[i].replicas - (i % 3 == 0 ? 14 : 21)), 1);
    }
}
END_TEST

/* What the metadata has already counts. Without connections to other nodes this one alone is up. */
START_TEST(partitions_that_are_there_count) {
    static const cnk_meta_options options = {.broker_value = broker_value, .node_id = 2};
    static const int32_t replicas[] = {1, 2, 3, 1, 3, 2, 3};
    static const uint8_t counts[] = {3, 2, 2};
    const cnk_meta_topic_spec spec = {
        .name = "t", .name_len = 1, .id = {{1}}, .partition_count = 3, .replicas = replicas, .replica_counts = counts};
    cnk_broker *broker = calloc(1, sizeof *broker);
    broker->shards = calloc(1, sizeof *broker->shards);
    broker->shards->broker = broker;
    cnk_meta *meta = NULL;
    cnk_meta_command c;
    uint64_t next = 0;
    ck_assert_int_eq(cnk_meta_new(&options, &meta), 0);
    cnk_meta_command_init(&c);
    cnk_meta_command_topic(&c, cnk_meta_image_head(meta), &next, &spec);
    ck_assert_int_eq(cnk_meta_apply(meta, NULL, 1, c.bytes.data, c.bytes.len), 0);
    broker->options.node_id = 2;
    placer = cnk_admin_placer_of(broker, cnk_meta_image_now(meta));
    ck_assert_uint_eq(placer.count, 1);
    place(1);
    broker->options.nodes = (cnk_voters){3, {{.node = 1}, {.node = 2}, {.node = 3}}};
    placer = cnk_admin_placer_of(broker, cnk_meta_image_now(meta));
    ck_assert_uint_eq(placer.count, 3);
    for (size_t i = 0; i < 3; i++) {
        ck_assert_int_eq(placer.node[i].id, (int)i + 1);
        ck_assert_int_eq(placer.node[i].up, i == 1);
        ck_assert_uint_eq(placer.node[i].replicas, i == 2 ? 3 : 2);
        ck_assert_uint_eq(placer.node[i].leaders, 2 - i);
    }
    place(2);
    cnk_meta_command_free(&c);
    cnk_meta_free(meta);
    free(broker->shards);
    free(broker);
}
END_TEST

int main(void) {
    Suite *s = suite_create("broker_place");
    TCase *t = tcase_create("broker_place");
    tcase_set_timeout(t, 0);
    tcase_add_test(t, partitions_are_spread_evenly);
    tcase_add_test(t, topics_of_different_replication);
    tcase_add_test(t, nodes_that_are_down_are_avoided);
    tcase_add_test(t, replicas_go_to_different_racks);
    tcase_add_test(t, partitions_that_are_there_count);
    suite_add_tcase(s, t);
    SRunner *r = srunner_create(s);
    srunner_set_fork_status(r, CK_NOFORK);
    srunner_run_all(r, CK_NORMAL);
    int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed != 0;
}
