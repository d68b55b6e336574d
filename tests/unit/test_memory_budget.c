/* The table of shares, and reservations on two simulated loops. */
#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "search/query/turns.h"
#include "sim/io_sim.h"
#include "node/runtime/budget.h"

#define MIB (UINT64_C(1) << 20)

/* ---- shares --------------------------------------------------------------------------------------------------------- */

static cnk_conf *conf;
static cnk_budget budget;
static char why[CNK_BUDGET_WARNING_BYTES];

static void set(const char *name, const char *value) {
    ck_assert_int_eq(cnk_conf_set(conf, name, value, CNK_CONF_FROM_PROGRAM, NULL, NULL), 0);
}

static void conf_new(void) {
    ck_assert_int_eq(cnk_conf_new(&conf), 0);
    ck_assert_int_eq(cnk_conf_set(conf, "node.embedded", "false", CNK_CONF_FROM_FLAG, NULL, NULL), 0);
}

static void conf_free(void) { cnk_conf_free(conf); }

/* Returns the sum of the shares. */
static uint64_t plan(uint64_t cgroup_mib, size_t shards) {
    const cnk_budget_machine machine = {(cgroup_mib ? cgroup_mib : 16384) * MIB, cgroup_mib * MIB, shards, 1, 2, 1};
    cnk_budget_plan(&budget, conf, &machine);

    uint64_t sum = 0;
    for (size_t i = 0; i < CNK_BUDGET_SHARES; i++) sum += budget.shares[i].bytes;
    return sum;
}

START_TEST(shares_fit_and_fill_the_limit) {
    for (size_t shards = 1; shards <= 5; shards += 4)
        for (uint64_t mib = 160; mib < 1900; mib += 7) {
            const uint64_t sum = plan(mib, shards);
            ck_assert(sum < (mib - 16) * MIB && sum > mib * MIB * 3 / 4);
            ck_assert(!cnk_budget_is_exceeded(&budget, conf, why));
        }
}
END_TEST

START_TEST(a_generous_limit_changes_nothing) {
    for (uint64_t mib = 0; mib <= 3072; mib += 3072) {
        plan(mib, 1);
        for (int i = 0; i < CNK_BUDGET_SHARES; i++) ck_assert(!cnk_budget_reduces(&budget, (cnk_budget_share)i));
    }

    plan(2048, 1); /* the chart's */
    for (int i = 0; i < CNK_BUDGET_SHARES; i++)
        ck_assert(i == CNK_BUDGET_RECEIVE_OTHER || !cnk_budget_reduces(&budget, (cnk_budget_share)i));

    plan(1024, 1);
    ck_assert(!budget.requests.is_strict && budget.statement_bytes == 128 * MIB && budget.frame_bytes == 100 * MIB);
}
END_TEST

START_TEST(a_set_option_wins_with_a_warning) {
    set("http.memory.bytes", "1MiB");
    set("queued.max.request.bytes", "-1");
    plan(256, 1);
    ck_assert(!cnk_budget_is_exceeded(&budget, conf, why));
    const uint64_t requests = budget.requests.limit;

    set("sql.memory.bytes", "1GiB");
    set("wal.cache.bytes", "9223372036854775807");
    plan(256, 1);
    ck_assert(budget.statement_bytes == 1024 * MIB && budget.sql.limit == 1024 * MIB);
    ck_assert_uint_eq(cnk_budget_scale(&budget, CNK_BUDGET_WAL_CACHE, INT64_MAX), INT64_MAX);
    ck_assert_uint_eq(budget.requests.limit, requests);
    ck_assert(cnk_budget_is_exceeded(&budget, conf, why) && strstr(why, "(wal.cache.bytes, sql.memory.bytes)"));
}
END_TEST

START_TEST(a_host_program_keeps_half_unless_it_sets_the_budget) {
    set("node.embedded", "true");
    ck_assert_uint_lt(plan(512, 1), 256 * MIB);
    ck_assert_uint_eq(budget.bytes, 256 * MIB);

    set("memory.bytes", "600MiB");
    plan(512, 1);
    ck_assert_uint_eq(budget.bytes, 600 * MIB);
    ck_assert(cnk_budget_is_exceeded(&budget, conf, why) && strstr(why, "limit of 512 MiB"));
}
END_TEST

/* ---- reservations --------------------------------------------------------------------------------------------------- */

enum { REQUESTS = 4, LIMIT = 100, WAIT_MS = 5000, BOB = 3, CAROL = 5 };

typedef struct request {
    cnk_reservation reservation;
    uint64_t bytes;
    unsigned loop;
    int result;
} request;

static sim_disk *disk;
static sim_world *world;
static cnk_memory_pool pool;
static request requests[REQUESTS];

static void world_new(void) {
    sim_world_options options = SIM_WORLD_OPTIONS_INIT;
    options.loops = 2;
    disk = sim_disk_new(1, NULL);
    world = sim_world_new(disk, &options);

    cnk_memory_pool_init(&pool, LIMIT, true);
    for (unsigned i = 0; i < REQUESTS; i++) requests[i] = (request){.reservation.pool = &pool, .loop = i % 2};
}

static void world_free(void) {
    for (size_t i = 0; i < REQUESTS; i++) cnk_reservation_end(&requests[i].reservation);
    ck_assert(pool.used == 0 && pool.overtaking_bytes == 0 && pool.waiting == 0 && pool.held.admins == 0);

    cnk_memory_pool_free(&pool);
    sim_world_free(world);
    sim_disk_free(disk);
}

static void on_done(cnk_reservation *reservation, int error) {
    request *r = CNK_CONTAINER(reservation, request, reservation);
    ck_assert_int_eq(r->result, CHRONIK_EAGAIN);
    r->result = error;
}

static void run_begin(void *arg) {
    request *r = arg;
    r->result = cnk_reservation_begin(&r->reservation, r->bytes, sim_world_loop(world, r->loop), WAIT_MS, on_done);
}

static int begin(size_t n, uint64_t bytes) {
    requests[n].bytes = bytes;
    sim_world_on(world, requests[n].loop, run_begin, &requests[n]);
    return requests[n].result;
}

static int result_soon(size_t n) {
    sim_world_run(world, 100 * SIM_MILLISECOND);
    return requests[n].result;
}

static int begin_as(cnk_holder holder, size_t n, uint64_t bytes) {
    requests[n].reservation.holder = holder;
    return begin(n, bytes);
}

START_TEST(a_tenant_over_its_share_holds_up_nobody) {
    ck_assert_int_eq(begin_as(BOB, 0, 51), CHRONIK_ETOOLARGE);
    ck_assert_int_eq(begin_as(BOB, 0, 10), 0);
    ck_assert_int_eq(begin_as(BOB, 1, 50), CHRONIK_EAGAIN);
    ck_assert_ptr_nonnull(strstr(cnk_budget_why_busy(&requests[1].reservation), "share"));
    ck_assert_int_eq(begin_as(CAROL, 2, 40), 0);
    ck_assert_int_eq(begin_as(CNK_HOLDER_ANYBODY, 3, 40), 0);

    cnk_reservation_end(&requests[3].reservation);
    ck_assert_int_eq(begin_as(CAROL, 3, 5), 0);
    ck_assert_int_eq(cnk_reservation_grow(&requests[3].reservation, 6, false), CHRONIK_EBUSY);

    cnk_reservation_end(&requests[0].reservation);
    ck_assert_int_eq(result_soon(1), 0);
}
END_TEST

START_TEST(administrators_have_a_quarter_beyond_a_full_pool) {
    ck_assert_int_eq(begin(0, LIMIT), 0);
    ck_assert_int_eq(begin(1, 1), CHRONIK_EAGAIN);
    ck_assert_int_eq(begin_as(CNK_HOLDER_ADMIN, 2, 20), 0);
    ck_assert_int_eq(cnk_reservation_grow(&requests[2].reservation, 25, false), 0);
    ck_assert_int_eq(cnk_reservation_grow(&requests[2].reservation, 26, false), CHRONIK_EBUSY);

    cnk_reservation_end(&requests[0].reservation);
    ck_assert_int_eq(result_soon(1), 0);
}
END_TEST

START_TEST(searches_of_others_pass_those_of_a_tenant) {
    static const cnk_authorizer authorizer = {.enforced = true, .multi_tenant = true};
    static const cnk_holder holders[] = {
        BOB, BOB, BOB, CAROL, CAROL, CNK_HOLDER_ANYBODY, CNK_HOLDER_ADMIN, CNK_HOLDER_ADMIN};
    static const size_t running[] = {0, 1, 3, 5, 6};
    static query_search searches[sizeof holders / sizeof *holders];
    static cnk_query_service service;
    cnk_list_init(&service.waiting);
    cnk_list_init(&service.running);
    for (size_t i = 0; i < sizeof holders / sizeof *holders; i++) {
        cnk_runtime_caller *c = &searches[i].caller;
        c->asker = (cnk_asker){.authorizer = &authorizer, .super = holders[i] == CNK_HOLDER_ADMIN};
        c->context = (cnk_context){.asker = &c->asker, .tenant = holders[i]};
        cnk_list_push_back(&service.waiting, &searches[i].link);
        service.waiting_count++;
    }

    for (size_t i = 0; i < sizeof running / sizeof *running; i++)
        ck_assert_ptr_eq(cnk_query_turn_next(&service), &searches[running[i]]);
    ck_assert_ptr_null(cnk_query_turn_next(&service));
}
END_TEST

START_TEST(small_requests_pass_a_large_one_but_do_not_starve_it) {
    ck_assert_int_eq(begin(0, 30), 0);
    ck_assert_int_eq(begin(1, 80), CHRONIK_EAGAIN);
    ck_assert_int_eq(begin(2, 20), 0);
    ck_assert_int_eq(begin(3, 1), CHRONIK_EAGAIN);

    cnk_reservation_end(&requests[0].reservation);
    ck_assert(result_soon(1) == 0 && result_soon(3) == CHRONIK_EAGAIN);

    cnk_reservation_move(&requests[0].reservation, &requests[2].reservation);
    cnk_reservation_set(&requests[0].reservation, 19);
    ck_assert(result_soon(3) == 0 && pool.used == LIMIT && pool.refusals == 0);
}
END_TEST

START_TEST(each_wait_ends_once) {
    ck_assert(begin(0, 60) == 0 && begin(1, LIMIT) == CHRONIK_EAGAIN && begin(2, 40) == CHRONIK_EAGAIN);
    cnk_reservation_cancel(&requests[1].reservation);
    cnk_reservation_cancel(&requests[2].reservation); /* too late: it has its memory */
    ck_assert(result_soon(1) == CHRONIK_ECANCELED && result_soon(2) == 0);

    ck_assert_int_eq(begin(3, 1), CHRONIK_EAGAIN);
    sim_world_run(world, WAIT_MS * SIM_MILLISECOND);
    ck_assert(result_soon(3) == CHRONIK_EBUSY && pool.refusals == 1);
}
END_TEST

START_TEST(a_refusal_says_whether_a_retry_can_help) {
    cnk_reservation *r = &requests[0].reservation;
    ck_assert_int_eq(begin(0, LIMIT + 1), CHRONIK_ETOOLARGE);
    ck_assert(begin(0, 10) == 0 && begin(1, 10) == 0);
    ck_assert_int_eq(cnk_reservation_grow(r, LIMIT, false), CHRONIK_EBUSY);
    ck_assert_int_eq(cnk_reservation_grow(r, LIMIT + 1, false), CHRONIK_ETOOLARGE);
    ck_assert_int_eq(cnk_reservation_grow(r, LIMIT + 1, true), CHRONIK_EBUSY);

    cnk_reservation_end(&requests[1].reservation);
    ck_assert_int_eq(cnk_reservation_grow(r, LIMIT + 1, true), 0);
}
END_TEST

START_TEST(a_lenient_pool_refuses_no_size) {
    pool.is_strict = false;
    ck_assert(begin(0, 1) == 0 && begin(1, 500) == CHRONIK_EAGAIN);
    ck_assert_int_eq(cnk_reservation_grow(&requests[0].reservation, 500, false), 0);

    cnk_reservation_end(&requests[0].reservation);
    ck_assert_int_eq(result_soon(1), 0);
}
END_TEST

int main(void) {
    Suite *suite = suite_create("memory_budget");
    TCase *t = tcase_create("shares");
    tcase_add_checked_fixture(t, conf_new, conf_free);
    tcase_add_test(t, shares_fit_and_fill_the_limit);
    tcase_add_test(t, a_generous_limit_changes_nothing);
    tcase_add_test(t, a_set_option_wins_with_a_warning);
    tcase_add_test(t, a_host_program_keeps_half_unless_it_sets_the_budget);
    suite_add_tcase(suite, t);

    t = tcase_create("reservations");
    tcase_add_checked_fixture(t, world_new, world_free);
    tcase_add_test(t, small_requests_pass_a_large_one_but_do_not_starve_it);
    tcase_add_test(t, a_tenant_over_its_share_holds_up_nobody);
    tcase_add_test(t, administrators_have_a_quarter_beyond_a_full_pool);
    tcase_add_test(t, searches_of_others_pass_those_of_a_tenant);
    tcase_add_test(t, each_wait_ends_once);
    tcase_add_test(t, a_refusal_says_whether_a_retry_can_help);
    tcase_add_test(t, a_lenient_pool_refuses_no_size);
    suite_add_tcase(suite, t);

    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    const int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
