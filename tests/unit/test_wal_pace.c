/* The pace on a modelled disk, which serves one request after the other; sizes from the machine. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>

#include "assembly/wiring/sizing.h"
#include "sim/io_sim.h"
#include "storage/wal/internal.h"

#define MB UINT64_C(1000000)
#define MIB (UINT64_C(1) << 20)
enum { RECORDS = 200000, WARM_RECORDS = 40000, RECORD_NS = 100000, SECONDS = 16 /* after the warm-up */ };

typedef struct load {
    uint64_t disk_rate, sync_ns, producer_rate;
} load;

typedef struct outcome {
    uint64_t p99_ns, work_rate;
} outcome;

static uint64_t clock_ns, disk_free_ns;
static uint64_t read_clock(void *self) { return *(uint64_t *)self; }
static const chronik_jobs_ops clock_ops = {.size = sizeof clock_ops, .now_ns = read_clock};
static const chronik_io clock_io = {.size = sizeof clock_io, .jobs_ops = &clock_ops, .jobs = &clock_ns};
static cnk_wal wal;

static void setup(void) {
    wal = (cnk_wal){.io = &clock_io, .options.profile = CNK_WAL_OF_SINGLE_NODE};
    cnk_wal_pace_init(&wal);
    atomic_store(&wal.busy_until_ns, UINT64_MAX);
    clock_ns = disk_free_ns = SIM_SECOND;
}

/* Returns the time at which the disk has done it. */
static uint64_t request(const load *l, uint64_t bytes) {
    disk_free_ns = (disk_free_ns > clock_ns ? disk_free_ns : clock_ns) + bytes * SIM_SECOND / l->disk_rate;
    return disk_free_ns;
}

static int ascending(const void *a, const void *b) {
    return (*(const uint64_t *)a > *(const uint64_t *)b) - (*(const uint64_t *)a < *(const uint64_t *)b);
}

/* Each commit takes all records that have come. Background work, if any, is endless. */
static outcome run(const load *l, bool works) {
    static uint64_t latencies[RECORDS];
    const uint64_t record_bytes = l->producer_rate * RECORD_NS / SIM_SECOND;
    uint64_t commit_at = SIM_SECOND, work_at = works ? SIM_SECOND : UINT64_MAX, acked = 0, taken = 0, step = 0,
             worked = 0;
    setup();
    while (acked < RECORDS) {
        clock_ns = commit_at < work_at ? commit_at : work_at;
        if (clock_ns == commit_at) {
            if (taken > 0) cnk_wal_pace_commit_end(&wal, (taken - acked) * record_bytes, clock_ns);
            for (; acked < taken && acked < RECORDS; acked++)
                latencies[acked] = clock_ns - SIM_SECOND - acked * RECORD_NS;
            taken = (clock_ns - SIM_SECOND) / RECORD_NS + 1;
            cnk_wal_pace_commit_begin(&wal);
            commit_at = request(l, (taken - acked) * record_bytes) + l->sync_ns;
        } else if (step == 0) {
            step = cnk_wal_pace_step(&wal, CNK_WORK_REWRITE, 2 * MIB);
            work_at = request(l, step);
        } else {
            work_at += cnk_wal_pace_pay(&wal, CNK_WORK_REWRITE, step);
            if (acked >= WARM_RECORDS) worked += step;
            step = 0;
        }
    }
    const size_t count = RECORDS - WARM_RECORDS;
    qsort(latencies + WARM_RECORDS, count, sizeof *latencies, ascending);
    const outcome o = {latencies[WARM_RECORDS + count / 100 * 99], worked / SECONDS};
    printf("disk %llu MB/s, producer %llu, background %llu: p99 %.2f ms\n", (unsigned long long)(l->disk_rate / MB),
           (unsigned long long)(l->producer_rate / MB), (unsigned long long)(o.work_rate / MB), (double)o.p99_ns / 1e6);
    fflush(stdout);
    return o;
}

START_TEST(a_fast_disk_is_used) {
    const outcome o = run(&(load){3000 * MB, 200 * SIM_MICROSECOND, 300 * MB}, true);
    ck_assert_uint_ge(o.work_rate, 1000 * MB);
    ck_assert_uint_le(o.p99_ns, 3 * SIM_MILLISECOND);
}
END_TEST

START_TEST(a_slow_disk_is_spared) {
    const load l = {200 * MB, SIM_MILLISECOND, (uint64_t)_i * 50 * MB};
    const outcome alone = run(&l, false), beside = run(&l, true);
    ck_assert_uint_le(beside.p99_ns, 2 * alone.p99_ns);
    ck_assert_uint_ge(beside.work_rate, 30 * MB);
}
END_TEST

START_TEST(kinds_of_work_share_the_rate_while_there_are_commits) {
    const uint64_t tenth = cnk_wal_pace_rate(&wal) / 10;
    ck_assert_uint_eq(cnk_wal_pace_pay(&wal, CNK_WORK_SEND, tenth) / (10 * SIM_MILLISECOND), 9);
    ck_assert_uint_eq(cnk_wal_pace_pay(&wal, CNK_WORK_UPLOAD, tenth) / (10 * SIM_MILLISECOND), 19);
    ck_assert(cnk_wal_pace_try(&wal, CNK_WORK_READ, MIB));
    ck_assert(!cnk_wal_pace_try(&wal, CNK_WORK_READ, MIB));
    atomic_store(&wal.busy_until_ns, 0);
    ck_assert_uint_eq(cnk_wal_pace_pay(&wal, CNK_WORK_SEND, tenth), 0);
    cnk_wal_pace_commit_begin(&wal); /* it may hang for long */
    ck_assert_uint_gt(cnk_wal_pace_pay(&wal, CNK_WORK_SEND, tenth), 0);
}
END_TEST

START_TEST(sizes_follow_the_machine_only_on_request) {
    cnk_conf *conf;
    ck_assert_int_eq(cnk_conf_new(&conf), 0);
    ck_assert_uint_eq(cnk_node_read_threads(conf, 32), 4);
    ck_assert_int_eq(cnk_conf_set(conf, "sizing", "machine", CNK_CONF_FROM_PROGRAM, NULL, NULL), 0);
    ck_assert_uint_eq(cnk_node_read_threads(conf, 2), 4);
    ck_assert_uint_eq(cnk_node_read_threads(conf, 32), 16);
    ck_assert_uint_eq(cnk_node_read_threads(conf, 256), 32);
    cnk_conf_free(conf);
}
END_TEST

int main(void) {
    Suite *s = suite_create("wal_pace");
    TCase *t = tcase_create("pace");
    tcase_set_timeout(t, 60);
    tcase_add_checked_fixture(t, setup, NULL);
    tcase_add_test(t, a_fast_disk_is_used);
    tcase_add_loop_test(t, a_slow_disk_is_spared, 1, 3);
    tcase_add_test(t, kinds_of_work_share_the_rate_while_there_are_commits);
    tcase_add_test(t, sizes_follow_the_machine_only_on_request);
    suite_add_tcase(s, t);
    SRunner *runner = srunner_create(s);
    srunner_run_all(runner, CK_NORMAL);
    const int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed != 0;
}
