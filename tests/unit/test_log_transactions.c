/* Transactions in the partition log over a real WAL: who may begin and end one, and what readers of committed records are told, against
 * a plain model of the same entries. */
#include "unit/log_world.h"

enum { PRODUCERS = 6, STEPS = 1500, ENTRIES_MAX = STEPS + 10 };

static attempt put(int64_t id, int16_t epoch, int32_t sequence, int count, bool transactional, bool claimed) {
    cnk_writer bytes;
    cnk_batch batch;
    cnk_log_append a;
    attempt result = {0, 0, -1};
    build(&bytes, id, epoch, sequence, count, 1000);
    ck_assert_int_eq(cnk_batch_parse(bytes.data, bytes.len, &batch), 0);
    if (transactional) batch.attributes |= CNK_BATCH_TRANSACTIONAL; /* the row's; the log does not look at the bytes */
    result.rc = cnk_log_check(w.log, &batch, w.term, -1, claimed, &a, &result.index, &result.base_offset);
    append_filled(&a, &result);
    cnk_writer_free(&bytes);
    return result;
}

static attempt end(int64_t id, int16_t epoch, int32_t coordinator_epoch, bool commit) {
    const cnk_marker m = {id, epoch, coordinator_epoch, commit, false};
    cnk_log_append a;
    attempt result = {0, 0, -1};
    result.rc = cnk_log_check_marker(w.log, &m, 1000, w.term, &a, &result.index);
    append_filled(&a, &result);
    return result;
}

static size_t aborted(int64_t from, int64_t to, cnk_log_aborted rows[8]) {
    return cnk_log_aborted_in(w.log, from, to, rows, 8);
}

START_TEST(test_a_batch_begins_a_transaction_if_claimed) {
    ck_assert_int_eq(put(1, 0, 0, 2, true, false).rc, CHRONIK_ECLAIM);
    ck_assert_int_eq(put(1, 0, 0, 2, true, true).rc, 0);
    ck_assert_int_eq(put(1, 0, 2, 1, true, false).rc, 0); /* within it */
    ck_assert_int_eq(put(1, 0, 2, 1, true, false).rc, CHRONIK_EDUPLICATE);
    ck_assert_int_eq(put(1, 0, 3, 1, false, false).rc, CHRONIK_ETXNSTATE);
    ck_assert_int_eq(put(1, 1, 0, 1, false, false).rc, CHRONIK_ETXNSTATE); /* it would fence the marker */
    ck_assert_int_eq(put(1, 1, 0, 1, true, false).rc, CHRONIK_ECLAIM);     /* of the next epoch */
    ck_assert_int_eq(put(2, 0, 0, 1, false, false).rc, 0);
    ck_assert_int_eq(cnk_log_last_stable(w.log), 0);
    commit_all();
    ck_assert_int_eq(cnk_log_high_watermark(w.log), 4);
    ck_assert_int_eq(cnk_log_last_stable(w.log), 0);
    ck_assert_int_eq(end(1, 0, 5, true).rc, 0);
    ck_assert_int_eq(cnk_log_last_stable(w.log), 0); /* until it is committed */
    commit_all();
    ck_assert_int_eq(cnk_log_last_stable(w.log), 5);
    ck_assert_int_eq(put(1, 0, 3, 1, true, false).rc, CHRONIK_ECLAIM);
    ck_assert_int_eq(put(1, 0, 3, 1, false, false).rc, 0);
}
END_TEST

/* The aborted batch has the sequences 2 to 4. It is looked at before its marker is committed (0), and afterwards (1). */
START_TEST(test_no_batch_repeats_one_of_an_ended_transaction) {
    ck_assert_int_eq(put(1, 0, 0, 2, true, true).rc, 0);
    ck_assert_int_eq(put(1, 0, 2, 3, true, true).rc, 0);
    ck_assert_int_eq(put(1, 0, 2, 3, true, true).rc, CHRONIK_EDUPLICATE);
    ck_assert_int_eq(end(1, 0, 5, false).rc, 0);
    if (_i) commit_all();

    for (int32_t sequence = 0; sequence <= 4; sequence++)
        for (int count = 1; count <= 5; count++)
            ck_assert_int_eq(put(1, 0, sequence, count, true, count % 2).rc, CHRONIK_EUNKNOWNPRODUCER);
    ck_assert_int_eq(put(1, 0, 6, 1, true, true).rc, CHRONIK_EOUTOFORDER);

    /* Within the next transaction, its own retry is a duplicate, and a late one of the aborted batch is not. */
    const attempt next = put(1, 0, 5, 1, true, true), retry = put(1, 0, 5, 1, true, true);
    ck_assert_int_eq(next.rc, 0);
    ck_assert_int_eq(retry.rc, CHRONIK_EDUPLICATE);
    ck_assert_int_eq(retry.base_offset, next.base_offset);
    ck_assert_int_eq(put(1, 0, 2, 3, true, true).rc, CHRONIK_EUNKNOWNPRODUCER);

    ck_assert_int_eq(end(1, 0, 5, true).rc, 0);
    ck_assert_int_eq(put(1, 0, 5, 1, true, true).rc, CHRONIK_EUNKNOWNPRODUCER);
    ck_assert_int_eq(put(1, 1, 0, 1, true, true).rc, 0);
}
END_TEST

START_TEST(test_markers_are_fenced_and_may_be_repeated) {
    cnk_log_aborted rows[8];
    ck_assert_int_eq(put(1, 3, 0, 2, true, true).rc, 0);
    ck_assert_int_eq(end(1, 2, 5, true).rc, CHRONIK_EPRODUCEREPOCH);
    ck_assert_int_eq(end(9, -1, 5, true).rc, CHRONIK_EPRODUCEREPOCH);
    ck_assert_int_eq(end(-1, 0, 5, true).rc, CHRONIK_EPRODUCEREPOCH);
    const attempt first = end(1, 3, 5, false);
    ck_assert_int_eq(first.rc, 0);
    const attempt again = end(1, 3, 5, false);
    ck_assert_int_eq(again.rc, CHRONIK_EDUPLICATE);
    ck_assert_uint_ge(again.index, first.index); /* done when the first one is */
    ck_assert_int_eq(end(1, 3, 4, false).rc, CHRONIK_ETXNCOORDINATOR);
    ck_assert_int_eq(end(1, 4, 5, false).rc, 0); /* a newer epoch is noted, though nothing is open */
    ck_assert_int_eq(put(1, 3, 2, 1, true, true).rc, CHRONIK_EPRODUCEREPOCH);
    ck_assert_int_eq(put(1, 4, 1, 1, true, true).rc, CHRONIK_EOUTOFORDER);
    ck_assert_int_eq(put(1, 4, 0, 1, true, true).rc, 0);
    ck_assert_int_eq(end(9, 0, 1, true).rc, 0); /* of a producer that nothing is known of */
    commit_all();
    ck_assert_uint_eq(aborted(0, 2, rows), 1);
    ck_assert_int_eq(rows[0].producer_id, 1);
    ck_assert_int_eq(rows[0].first_offset, 0);
    ck_assert_uint_eq(aborted(3, 4, rows), 0);
    ck_assert_int_eq(end(1, 4, 5, true).rc, 0);
    truncate_to_commit(); /* it was not committed: the transaction is open again */
    ck_assert_int_eq(cnk_log_last_stable(w.log), 4);
    ck_assert_int_eq(put(1, 4, 1, 1, true, false).rc, 0);
}
END_TEST

/* A marker with a raised epoch that meets a transaction of that epoch is late (0). The highest epoch cannot be raised (1). */
START_TEST(test_a_marker_of_the_highest_epoch_is_never_late) {
    const cnk_marker m = {
        .producer_id = 1, .producer_epoch = (int16_t)(INT16_MAX - 1 + _i), .commit = true, .bumped = true};
    cnk_log_append a;
    attempt result = {0, 0, -1};
    ck_assert_int_eq(put(1, m.producer_epoch, 0, 1, true, true).rc, 0);
    result.rc = cnk_log_check_marker(w.log, &m, 1000, w.term, &a, &result.index);
    append_filled(&a, &result);
    ck_assert_int_eq(result.rc, _i ? 0 : CHRONIK_EPRODUCEREPOCH);
    ck_assert_int_eq(cnk_log_in_transaction(w.log, 1), !_i);
}
END_TEST

START_TEST(test_open_transactions_are_not_forgotten) {
    ck_assert_int_eq(put(1, 0, 0, 1, true, true).rc, 0);
    for (int64_t id = 2; id < 9; id++) ck_assert_int_eq(put(id, 0, 0, 1, false, false).rc, 0);
    commit_all();
    ck_assert_uint_eq(cnk_log_producer_count(w.log), 8);
    append_expiry(INT64_C(1) << 40, 1000);
    commit_all();
    ck_assert_uint_eq(cnk_log_producer_count(w.log), 1);
    ck_assert_int_eq(cnk_log_last_stable(w.log), 0);
    ck_assert_int_eq(put(1, 0, 1, 1, true, false).rc, 0);
    ck_assert_int_eq(end(1, 0, 1, true).rc, 0);
    commit_all();
    append_expiry(INT64_C(1) << 40, 1000);
    commit_all();
    ck_assert_uint_eq(cnk_log_producer_count(w.log), 0);
}
END_TEST

/* ---- against a model ------------------------------------------------------------------------------------------------ */

typedef struct entry {
    int64_t id, first, last;
    int part; /* 0: a plain batch, 1: a transactional one, 2: commit, 3: abort */
} entry;

static entry entries[ENTRIES_MAX];
static size_t entry_count, committed;

/* What follows from the committed entries: the offset before the first open transaction, and the aborted ones in a range. */
static int64_t model(int64_t from, int64_t to, cnk_log_aborted *rows, size_t *ret_count) {
    int64_t open[PRODUCERS], stable = cnk_log_high_watermark(w.log);
    for (int i = 0; i < PRODUCERS; i++) open[i] = -1;
    *ret_count = 0;
    for (size_t i = 0; i < committed; i++) {
        const entry *e = &entries[i];
        if (e->part == 1 && open[e->id] < 0) open[e->id] = e->first;
        if (e->part == 3 && open[e->id] >= 0 && open[e->id] < to && e->last >= from)
            rows[(*ret_count)++] = (cnk_log_aborted){e->id, open[e->id]};
        if (e->part >= 2) open[e->id] = -1;
    }
    for (int i = 0; i < PRODUCERS; i++)
        if (open[i] >= 0 && open[i] < stable) stable = open[i];
    return stable;
}

static int by_first(const void *a, const void *b) {
    const int64_t x = ((const cnk_log_aborted *)a)->first_offset, y = ((const cnk_log_aborted *)b)->first_offset;
    return (x > y) - (x < y);
}

static void compare(cnk_rng *rng) {
    static cnk_log_aborted want[ENTRIES_MAX], got[ENTRIES_MAX];
    const int64_t high = cnk_log_high_watermark(w.log), from = (int64_t)cnk_rng_below(rng, (uint64_t)high + 1),
                  to = from + (int64_t)cnk_rng_below(rng, 60);
    size_t count;
    ck_assert_int_eq(cnk_log_last_stable(w.log), model(from, to, want, &count));
    ck_assert_uint_eq(cnk_log_aborted_in(w.log, from, to, got, ENTRIES_MAX), count);
    qsort(want, count, sizeof *want, by_first);
    for (size_t i = 0; i < count; i++) {
        ck_assert_int_eq(got[i].first_offset, want[i].first_offset);
        ck_assert_int_eq(got[i].producer_id, want[i].producer_id);
    }
}

START_TEST(test_random) {
    int32_t sequence[PRODUCERS] = {0}, sequence_committed[PRODUCERS] = {0};
    uint64_t snapshot_index = 0;
    cnk_writer snapshot = {0};
    cnk_rng rng;
    cnk_rng_seed(&rng, (uint64_t)_i);
    entry_count = committed = 0;
    for (int step = 0; step < STEPS; step++) {
        const int64_t id = (int64_t)cnk_rng_below(&rng, PRODUCERS);
        const uint64_t what = cnk_rng_below(&rng, 100);
        const int count = 1 + (int)cnk_rng_below(&rng, 3);
        attempt r = {.rc = -1};
        int part = 0;
        if (what < 50) {
            r = put(id, 0, sequence[id], count, true, true);
            part = 1;
            ck_assert_int_eq(r.rc, 0);
            sequence[id] += count;
        } else if (what < 75) {
            part = what < 62 ? 2 : 3;
            r = end(id, 0, 1, part == 2);
            ck_assert(r.rc == 0 || r.rc == CHRONIK_EDUPLICATE);
        } else if (what < 80) {
            r = put(100 + id, 0, 0, 1, false, false); /* once; then it is a duplicate */
        } else if (what < 90) {
            commit_all();
            committed = entry_count;
            memcpy(sequence_committed, sequence, sizeof sequence);
            if (what < 82) {
                cnk_writer_free(&snapshot);
                snapshot_bytes(w.log, &snapshot);
                snapshot_index = cnk_log_commit_index(w.log);
            }
            if (snapshot_index) check_restores(&snapshot, snapshot_index);
        } else if (what < 92) {
            truncate_to_commit();
            entry_count = committed;
            memcpy(sequence, sequence_committed, sizeof sequence);
        }
        if (r.rc == 0 && (part >= 2 || count > 0))
            entries[entry_count++] =
                (entry){id, r.base_offset, part == 1 ? r.base_offset + count - 1 : r.base_offset, part};
        compare(&rng);
    }
    cnk_writer_free(&snapshot);
}
END_TEST

#ifdef CNK_TEST_HOOKS
START_TEST(test_each_allocation_fails) {
    int failures = 0;
    for (int64_t id = 0; id < 40; id++) {
        ck_assert_int_eq(put(id, 0, 0, 1, true, true).rc, 0);
        for (long n = 0;; n++) {
            const cnk_marker m = {id, 0, 1, false, false};
            cnk_log_append a;
            attempt r = {0};
            cnk_mem_fail_at(n);
            r.rc = cnk_log_check_marker(w.log, &m, 1000, w.term, &a, &r.index);
            cnk_mem_fail_at(-1);
            if (r.rc == 0) append_filled(&a, &r);
            if (r.rc == 0) break;
            ck_assert_int_eq(r.rc, CHRONIK_ENOMEM);
            failures++;
        }
    }
    ck_assert_int_gt(failures, 3);
    commit_all();
    ck_assert_uint_eq(cnk_log_aborted_in(w.log, 0, 80, NULL, 0), 40);
}
END_TEST
#endif

int main(void) {
    Suite *s = suite_create("transactions in a log");
    TCase *tc = tcase_create("log");
    tcase_add_checked_fixture(tc, setup, teardown);
    tcase_set_timeout(tc, 0);
    tcase_add_test(tc, test_a_batch_begins_a_transaction_if_claimed);
    tcase_add_loop_test(tc, test_no_batch_repeats_one_of_an_ended_transaction, 0, 2);
    tcase_add_test(tc, test_markers_are_fenced_and_may_be_repeated);
    tcase_add_loop_test(tc, test_a_marker_of_the_highest_epoch_is_never_late, 0, 2);
    tcase_add_test(tc, test_open_transactions_are_not_forgotten);
    tcase_add_loop_test(tc, test_random, 0, 10);
#ifdef CNK_TEST_HOOKS
    tcase_add_test(tc, test_each_allocation_fails);
#endif
    suite_add_tcase(s, tc);
    SRunner *runner = srunner_create(s);
    srunner_run_all(runner, CK_NORMAL);
    const int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed ? 1 : 0;
}
