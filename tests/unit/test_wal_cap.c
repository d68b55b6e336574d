/* The pace on modelled disks with and without a bandwidth cap. Producers send 1,500 batches of 4 KiB a second. Each sealed file is
 * converted and merged, and the first files are filled with zeros. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>

#include "storage/wal/pace_read.h"
#include "storage/wal/internal.h"

#define MIB (UINT64_C(1) << 20)
#define MS UINT64_C(1000000)
#define SECOND (1000 * MS)
#define FILE_BYTES (64 * MIB)
#define RAW_RATE (1500 * MIB)
enum { WINDOWS = 9, WINDOW_BATCHES = 15000, BATCHES = WINDOWS * WINDOW_BATCHES, BATCH_NS = 666667, BATCH_BYTES = 4096 };
enum { BACKLOG_FROM_S = 35, BACKLOG_S = 30 };
enum { COMMITS, PACKS, ZEROS, BACKLOG, ACTORS };
typedef enum backlog { NONE, READ, UPLOADED } backlog;

typedef struct disk {
    uint64_t sync_ns, cap;
    uint64_t grant_ns, credit_ns; /* it grants credit so often, and keeps that of so long */
    uint64_t hiccup_every_ns;     /* one commit takes 30 ms */
    uint64_t cap_ends_ns;
} disk;

typedef struct outcome {
    uint64_t median_ns, worst_ns; /* of the windows' p99 */
    uint64_t backlog_rate, unconverted_max;
} outcome;

static struct world {
    cnk_wal log;
    disk disk;
    uint64_t now, free_ns, granted_ns, hiccup_ns;
    int64_t credit;
    uint64_t acked, taken, log_bytes, latencies[BATCHES];
    uint64_t at[ACTORS], step[ACTORS], moved[ACTORS];
} w;

static uint64_t read_clock(void *self) { return SECOND + *(uint64_t *)self; }
static const chronik_jobs_ops clock_ops = {.size = sizeof clock_ops, .now_ns = read_clock};
static const chronik_io clock_io = {.size = sizeof clock_io, .jobs_ops = &clock_ops, .jobs = &w.now};

static void wait_for_credit(uint64_t bytes) {
    const int64_t credit_max = (int64_t)(w.disk.cap * w.disk.credit_ns / SECOND);
    while (w.granted_ns + w.disk.grant_ns <= w.free_ns || w.credit < (int64_t)bytes) {
        w.granted_ns += w.disk.grant_ns;
        w.credit += (int64_t)(w.disk.cap * w.disk.grant_ns / SECOND);
        if (w.credit > credit_max) w.credit = credit_max;
    }

    if (w.free_ns < w.granted_ns) w.free_ns = w.granted_ns;
    w.credit -= (int64_t)bytes;
}

/* Returns the time at which the disk has done it. */
static uint64_t request(uint64_t bytes) {
    if (w.free_ns < w.now) w.free_ns = w.now;
    if (w.disk.cap && (!w.disk.cap_ends_ns || w.now < w.disk.cap_ends_ns)) wait_for_credit(bytes);
    return w.free_ns += bytes * SECOND / RAW_RATE;
}

static uint64_t commit(void) {
    if (w.taken > w.acked) cnk_wal_pace_commit_end(&w.log, w.step[COMMITS], read_clock(&w.now));
    for (; w.acked < w.taken && w.acked < BATCHES; w.acked++) w.latencies[w.acked] = w.now - w.acked * BATCH_NS;

    w.taken = w.now / BATCH_NS + 1;
    if (w.taken == w.acked) return w.taken * BATCH_NS;

    const bool hiccups = w.disk.hiccup_every_ns && w.now > w.hiccup_ns + w.disk.hiccup_every_ns;
    if (hiccups) w.hiccup_ns = w.now;
    w.step[COMMITS] = (w.taken - w.acked + 1) * BATCH_BYTES;
    w.log_bytes += w.step[COMMITS];
    cnk_wal_pace_commit_begin(&w.log);
    return request(w.step[COMMITS]) + (hiccups ? 30 * MS : w.disk.sync_ns);
}

static cnk_work work_of(int actor) {
    if (actor == BACKLOG) return CNK_WORK_UPLOAD;
    return w.moved[PACKS] / (2 * FILE_BYTES) % 2 ? CNK_WORK_REWRITE : CNK_WORK_KEEP_UP;
}

static uint64_t unconverted(void) {
    return w.log_bytes / FILE_BYTES - (w.moved[PACKS] + 2 * FILE_BYTES) / (4 * FILE_BYTES);
}

static bool has_work(int actor, backlog b) {
    if (actor == PACKS) return w.moved[PACKS] / (4 * FILE_BYTES) < w.log_bytes / FILE_BYTES;
    if (actor == BACKLOG) return b != NONE && w.now / SECOND - BACKLOG_FROM_S < BACKLOG_S;

    const uint64_t files = w.moved[ZEROS] / FILE_BYTES;
    return files < 2 && w.log_bytes > files * FILE_BYTES + FILE_BYTES / 4;
}

static uint64_t work(int actor, backlog b) {
    const bool reads = actor == BACKLOG && b == READ;
    const uint64_t bytes = w.step[actor];
    if (bytes == 0) {
        if (!has_work(actor, b)) return w.now + 10 * MS;
        w.step[actor] = reads || actor == ZEROS ? MIB : cnk_wal_pace_step(&w.log, work_of(actor), 2 * MIB);
        return request(w.step[actor]);
    }

    w.step[actor] = 0;
    w.moved[actor] += bytes;
    if (actor == PACKS && unconverted() > 1) { /* as tier/pacing.c does */
        cnk_wal_pace_bypass(&w.log);
        return w.now;
    }
    if (reads) return w.now + cnk_wal_pace_pay_read(&w.log, bytes);
    if (actor != ZEROS) return w.now + cnk_wal_pace_pay(&w.log, work_of(actor), bytes);

    const uint64_t wait_ns = cnk_wal_pace_pay_zeros(&w.log, bytes);
    return w.now + (wait_ns > 4 * MS ? wait_ns : 4 * MS);
}

static int ascending(const void *a, const void *b) {
    return (*(const uint64_t *)a > *(const uint64_t *)b) - (*(const uint64_t *)a < *(const uint64_t *)b);
}

static outcome run(disk d, backlog b) {
    memset(&w, 0, sizeof w);
    w.disk = d;
    w.credit = (int64_t)(d.cap * d.credit_ns / SECOND);
    w.log = (cnk_wal){.io = &clock_io, .options.profile = CNK_WAL_OF_SINGLE_NODE, .busy_until_ns = UINT64_MAX};
    cnk_wal_pace_init(&w.log);

    uint64_t unconverted_max = 0;
    while (w.acked < BATCHES) {
        int next = COMMITS;
        for (int a = 0; a < ACTORS; a++)
            if (w.at[a] < w.at[next]) next = a;
        w.now = w.at[next];
        w.at[next] = next == COMMITS ? commit() : work(next, b);

        if (unconverted() > unconverted_max) unconverted_max = unconverted();
    }

    uint64_t p99[WINDOWS];
    for (size_t n = 0; n < WINDOWS; n++) {
        qsort(w.latencies + n * WINDOW_BATCHES, WINDOW_BATCHES, sizeof(uint64_t), ascending);
        p99[n] = w.latencies[(n + 1) * WINDOW_BATCHES - WINDOW_BATCHES / 100];
        printf("%5.1f ", (double)p99[n] / 1e6);
    }
    printf("ms; backlog %llu MiB/s\n", (unsigned long long)(w.moved[BACKLOG] / BACKLOG_S / MIB));
    fflush(stdout);

    qsort(p99, WINDOWS, sizeof *p99, ascending);
    return (outcome){p99[WINDOWS / 2], p99[WINDOWS - 1], w.moved[BACKLOG] / BACKLOG_S, unconverted_max};
}

/* A control group's slices, and token buckets. */
static const disk capped[] = {{2200000, 125 * MIB, 100 * MS, .credit_ns = 100 * MS},
                              {2200000, 125 * MIB, MS / 10, .credit_ns = 100 * MS},
                              {2200000, 125 * MIB, MS / 10, .credit_ns = SECOND},
                              {2200000, 200 * MIB, 100 * MS, .credit_ns = 100 * MS}};

START_TEST(commits_do_not_stall_on_a_capped_disk) {
    const disk d = capped[_i / 3];
    const backlog b = (backlog)(_i % 3);
    const outcome o = run(d, b);

    /* An upload's short steps empty a bucket without a stall. Each commit then waits for a step or two. */
    const bool waits_for_steps = b == UPLOADED && d.grant_ns < MS;
    ck_assert_uint_le(o.worst_ns, waits_for_steps ? o.median_ns * 9 / 4 : o.median_ns * 3 / 2);
    ck_assert_uint_le(o.median_ns, 3 * d.sync_ns);
    ck_assert_uint_le(o.unconverted_max, 1);
    if (b != NONE) ck_assert_uint_ge(o.backlog_rate, d.cap * 2 / 5);
}
END_TEST

START_TEST(conversion_keeps_up_under_a_low_cap) {
    const outcome o = run((disk){2200000, 60 * MIB, 100 * MS, .credit_ns = 100 * MS}, (backlog)_i);
    ck_assert_uint_le(o.unconverted_max, _i == NONE ? 1 : 2);
}
END_TEST

START_TEST(a_cap_is_found_behind_quick_commits) {
    const outcome o = run((disk){MS, 125 * MIB, 100 * MS, .credit_ns = 100 * MS}, NONE);
    ck_assert_uint_le(o.median_ns, 3 * MS);
    ck_assert_uint_le(o.unconverted_max, 1);
}
END_TEST

static const disk fast[] = {{.sync_ns = MS / 5},
                            {.sync_ns = 3 * MS},
                            {MS / 5, .hiccup_every_ns = SECOND / 2},
                            {MS / 5, .hiccup_every_ns = 90 * MS},
                            {MS, 125 * MIB, 100 * MS, 100 * MS, .cap_ends_ns = 15 * SECOND}};

START_TEST(readers_have_all_of_a_disk_without_a_cap) {
    ck_assert_uint_ge(run(fast[_i], READ).backlog_rate, RAW_RATE / 10 * 9);
}
END_TEST

int main(void) {
    Suite *s = suite_create("wal_cap");
    TCase *t = tcase_create("cap");
    tcase_set_timeout(t, 60);
    tcase_add_loop_test(t, commits_do_not_stall_on_a_capped_disk, 0, 3 * sizeof capped / sizeof *capped);
    tcase_add_loop_test(t, conversion_keeps_up_under_a_low_cap, 0, 3);
    tcase_add_test(t, a_cap_is_found_behind_quick_commits);
    tcase_add_loop_test(t, readers_have_all_of_a_disk_without_a_cap, 0, sizeof fast / sizeof *fast);
    suite_add_tcase(s, t);

    SRunner *runner = srunner_create(s);
    srunner_run_all(runner, CK_NORMAL);
    const int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed != 0;
}
