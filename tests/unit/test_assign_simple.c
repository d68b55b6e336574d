/* The assignor of share groups, on groups that change at random. */
#include <check.h>

#include "broker/coord/assignor.h"
#include "platform/base/rng.h"

enum { TOPICS = 3, PARTITIONS = 6, MEMBERS = 12 };

static cnk_arena arena;
static cnk_assign_topic topics[TOPICS];
static cnk_assign_member members[MEMBERS];
static uint32_t subscriptions[MEMBERS][TOPICS];

/* Returns the number of old pairs that are given up. */
static size_t assign(uint32_t count) {
    cnk_assign a = {{&arena, 0}, topics, members, TOPICS, count, 0};
    size_t lost = 0;
    for (uint8_t t = 0; t < TOPICS; t++) {
        topics[t].id.bytes[0] = t;
        topics[t].first = a.partition_count;
        a.partition_count += topics[t].partitions;
    }
    for (uint32_t m = 0; m < MEMBERS; m++) {
        members[m].old = members[m].target;
        members[m].target.count = 0;
    }
    ck_assert_int_eq(cnk_assign_simple(&a), 0);
    for (uint32_t m = 0; m < count; m++)
        lost += members[m].old.count - cnk_assignment_common(members[m].old, members[m].target);
    return lost;
}

static void subscribe(uint32_t m, uint64_t bits) {
    members[m].topics = subscriptions[m];
    members[m].topic_count = 0;
    for (uint32_t t = 0; t < TOPICS; t++)
        if (bits >> t & 1) subscriptions[m][members[m].topic_count++] = t;
}

static uint32_t members_of(uint32_t topic, uint32_t partition) {
    const cnk_assigned p = {.topic = topics[topic].id, .partition = (int32_t)partition};
    uint32_t count = 0;
    for (uint32_t m = 0; m < MEMBERS; m++) count += cnk_assignment_find(members[m].target, &p) != NULL;
    return count;
}

START_TEST(equal_subscriptions_are_balanced_and_sticky) {
    cnk_rng rng;
    cnk_rng_seed(&rng, 1);
    for (uint32_t m = 0; m < MEMBERS; m++) subscribe(m, UINT64_MAX);
    for (int round = 0; round < 500; round++) {
        const uint32_t count = 1 + (uint32_t)cnk_rng_below(&rng, MEMBERS - 1);
        uint32_t all = 0;
        for (uint32_t t = 0; t < TOPICS; t++)
            all += topics[t].partitions = (t == 0) + (uint32_t)cnk_rng_below(&rng, PARTITIONS);
        (void)assign(count);
        const uint32_t sharing = (count + all - 1) / all;
        for (uint32_t t = 0; t < TOPICS; t++)
            for (uint32_t p = 0; p < topics[t].partitions; p++) ck_assert_uint_eq(members_of(t, p), sharing);
        for (uint32_t m = 0; m < count; m++) ck_assert_uint_le(members[m].target.count - all * sharing / count, 1);
        ck_assert_uint_eq(assign(count), 0);
        if (count < all) ck_assert_uint_eq(assign(count + 1), all / (count + 1));
    }
}
END_TEST

START_TEST(each_partition_gets_a_subscriber_and_each_member_a_partition) {
    cnk_rng rng;
    cnk_rng_seed(&rng, 2);
    for (int round = 0; round < 500; round++) {
        const uint32_t count = (uint32_t)cnk_rng_below(&rng, MEMBERS);
        uint64_t bits[MEMBERS], any = 0;
        for (uint32_t t = 0; t < TOPICS; t++) topics[t].partitions = 1 + (uint32_t)cnk_rng_below(&rng, PARTITIONS);
        for (uint32_t m = 0; m < count; m++) {
            any |= bits[m] = cnk_rng_below(&rng, 1 << TOPICS);
            subscribe(m, bits[m]);
        }
        (void)assign(count);
        for (uint32_t m = 0; m < count; m++) {
            ck_assert((members[m].target.count > 0) == (bits[m] != 0));
            for (size_t i = 0; i < members[m].target.count; i++)
                ck_assert(bits[m] >> members[m].target.at[i].topic.bytes[0] & 1);
        }
        for (uint32_t t = 0; t < TOPICS; t++)
            for (uint32_t p = 0; p < PARTITIONS; p++)
                ck_assert((members_of(t, p) > 0) == (p < topics[t].partitions && (any >> t & 1)));
    }
}
END_TEST

int main(void) {
    Suite *suite = suite_create("assign_simple");
    TCase *tc = tcase_create("all");
    tcase_set_timeout(tc, 60);
    tcase_add_test(tc, equal_subscriptions_are_balanced_and_sticky);
    tcase_add_test(tc, each_partition_gets_a_subscriber_and_each_member_a_partition);
    suite_add_tcase(suite, tc);
    SRunner *runner = srunner_create(suite);
    cnk_arena_init(&arena, 4096, 0);
    srunner_run_all(runner, CK_ENV);
    const int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    cnk_arena_free(&arena);
    return failed > 0;
}
