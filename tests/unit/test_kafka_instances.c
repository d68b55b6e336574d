/* The table of clients that push metrics: its pace, its limits, and the share of one tenant. */
#include <check.h>

#include <chronik/error.h>

#include "broker/kafka/instances.h"

static cnk_instances *table;

static void setup(void) { ck_assert_int_eq(cnk_instances_new(1000, &table), 0); }
static void teardown(void) { cnk_instances_free(table); }

static int admit(uint64_t tenant, uint32_t id, uint64_t ms, cnk_instance_event event) {
    cnk_instance_request r = {.key.tenant = tenant, .interval_ms = 30000, .now_ns = ms * 1000000};
    cnk_store_le32(r.key.id.bytes, id);
    return cnk_instances_admit(table, &r, event);
}

START_TEST(one_push_in_each_interval) {
    ck_assert_int_eq(admit(1, 0, 0, CNK_INSTANCE_SUBSCRIBES), 0);
    ck_assert_int_eq(admit(1, 0, 0, CNK_INSTANCE_PUSHES), 0);
    ck_assert_int_eq(admit(1, 0, 26999, CNK_INSTANCE_PUSHES), CHRONIK_EBUSY);
    ck_assert_int_eq(admit(1, 0, 27000, CNK_INSTANCE_PUSHES), 0);
    ck_assert_int_eq(admit(1, 0, 27000, CNK_INSTANCE_TERMINATES), 0);
    ck_assert_int_eq(admit(1, 0, 60000, CNK_INSTANCE_PUSHES), CHRONIK_ECLOSED);
}
END_TEST

START_TEST(a_tenant_gets_half_the_places_until_they_expire) {
    for (uint64_t tenant = 1; tenant <= 5; tenant += 2) {
        uint32_t count = 0;
        while (admit(tenant, count, 0, CNK_INSTANCE_SUBSCRIBES) == 0) count++;
        ck_assert_uint_eq(count, tenant < 5 ? CNK_INSTANCES_MAX / 2 : 0);
    }
    ck_assert_int_eq(admit(1, 0, 89000, CNK_INSTANCE_PUSHES), 0);
    ck_assert_int_eq(admit(5, 0, 89000, CNK_INSTANCE_PUSHES), CHRONIK_EBUSY);
    ck_assert_int_eq(admit(1, CNK_INSTANCES_MAX, 90000, CNK_INSTANCE_PUSHES), 0);
    ck_assert_uint_eq(cnk_instances_stats_get(table, 0).instances, 2);
}
END_TEST

START_TEST(a_tenant_gets_half_the_queue) {
    static char bytes[CNK_INSTANCES_QUEUE_BYTES_MAX / 8];
    const cnk_instance_push push = {.otlp = {bytes, sizeof bytes}};
    cnk_writer taken;
    cnk_instances_export(table);
    for (uint64_t round = 1; round <= 2; round++) {
        for (int i = 0; i < 10; i++) cnk_instances_keep(table, &(cnk_instance_key){.tenant = i < 9 ? 1 : 3}, &push);
        ck_assert_uint_eq(cnk_instances_take(table, &taken), 5);
        ck_assert_uint_eq(taken.len, 5 * sizeof bytes);
        ck_assert_uint_eq(cnk_instances_stats_get(table, 0).dropped, 5 * round);
        cnk_writer_free(&taken);
    }
}
END_TEST

int main(void) {
    Suite *s = suite_create("kafka_instances");
    TCase *t = tcase_create("all");
    tcase_add_checked_fixture(t, setup, teardown);
    tcase_set_timeout(t, 60);
    tcase_add_test(t, one_push_in_each_interval);
    tcase_add_test(t, a_tenant_gets_half_the_places_until_they_expire);
    tcase_add_test(t, a_tenant_gets_half_the_queue);
    suite_add_tcase(s, t);
    SRunner *r = srunner_create(s);
    srunner_run_all(r, CK_ENV);
    const int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed ? 1 : 0;
}
