/* log: idempotency keys (K15). */
#include "broker/request/op_produce.h"
#include "log_world.h"
#include "platform/base/map.h"
#include "storage/log/copy_tag.h"
#include "storage/log/internal.h"
#include "storage/log/link.h"

#define NOW_MS INT64_C(1800000000000)
#define DAY_MS (CNK_LOG_KEY_KEPT_S * INT64_C(1000))

static int32_t first_count; /* of the last duplicate */

/* Its records are far older than the leader's clock. */
static attempt try_with(cnk_log_key key, int count) {
    cnk_writer bytes;
    cnk_batch batch;
    cnk_log_append a;
    cnk_log_original original = {.base_offset = -1};
    build(&bytes, -1, -1, -1, count, 1000);
    ck_assert_int_eq(cnk_batch_parse(bytes.data, bytes.len, &batch), 0);
    const int rc = cnk_log_check_keyed(w.log, &batch, key, w.term, -1, &a, &original);
    attempt result = {rc, original.index, original.base_offset};
    first_count = original.count;
    append_filled(&a, &result);
    cnk_writer_free(&bytes);
    return result;
}

static attempt try_key(uint64_t key, int count, int64_t now_ms) {
    return try_with((cnk_log_key){.hash = cnk_hash_u64(key), .now_ms = now_ms, .tag = CNK_LOG_COPY_TAG + 1}, count);
}

static void stored(uint64_t key, int64_t now_ms) { ck_assert_int_eq(try_key(key, 1, now_ms).rc, 0); }

static void known_at(uint64_t key, int64_t now_ms, int64_t offset) {
    const attempt a = try_key(key, 1, now_ms);
    ck_assert_int_eq(a.rc, CHRONIK_EDUPLICATE);
    ck_assert_int_eq(a.base_offset, offset);
}

START_TEST(test_a_retry_gets_the_first_batch) {
    ck_assert_int_eq(try_append(5, 0, 0, 2).rc, 0);
    const attempt first = try_key(1, 3, NOW_MS);
    stored(2, NOW_MS);
    attempt again = try_key(1, 7, NOW_MS);
    ck_assert_int_eq(again.rc, CHRONIK_EDUPLICATE);
    ck_assert_uint_eq(again.index, first.index); /* its answer waits for that commit */
    commit_all();
    again = try_key(1, 7, NOW_MS);
    ck_assert(again.rc == CHRONIK_EDUPLICATE && again.index == 0 && again.base_offset == 2 && first_count == 3);
    ck_assert_uint_eq(cnk_log_producer_count(w.log), 1);
    ck_assert_uint_eq(w.shard.keys, 2);
}
END_TEST

START_TEST(test_a_producer_id_never_names_a_key) {
    const int64_t id = INT64_MIN + (int64_t)(cnk_hash_u64(1) >> 2);
    ck_assert_int_eq(try_append(id, 0, 0, 1).rc, 0);
    commit_all();
    stored(1, NOW_MS);
    ck_assert_int_eq(try_append(id, 0, 0, 1).rc, 0);
    known_at(1, NOW_MS, 1);
}
END_TEST

static int try_tag(uint16_t tag, bool only_looks) { return try_with((cnk_log_key){64, NOW_MS, tag, only_looks}, 1).rc; }

START_TEST(test_a_tag_tells_requests_apart_and_a_look_stores_nothing) {
    cnk_writer state;
    cnk_log *restored = NULL, *first = w.log;
    cnk_log_shard shard = {.wal = w.wal};
    ck_assert_int_eq(try_tag(7, true), CHRONIK_ENOTFOUND);
    ck_assert_int_eq(try_tag(7, false), 0);
    commit_all();
    const uint64_t applied = cnk_log_commit_index(w.log);
    snapshot_bytes(w.log, &state);
    ck_assert_int_eq(cnk_log_new(&shard, w.stream, state.data, state.len, applied, applied, NULL, &restored), 0);
    for (int i = 0; i < 4; i++) {
        w.log = i < 2 ? restored : first;
        ck_assert_int_eq(try_tag(7, i % 2), CHRONIK_EDUPLICATE);
        ck_assert_int_eq(try_tag(0, i % 2), CHRONIK_EDUPLICATE);
        ck_assert_int_eq(try_tag(8, i % 2), CHRONIK_ECONFLICT);
    }
    cnk_log_free(restored);
    cnk_writer_free(&state);
}
END_TEST

START_TEST(test_a_truncation_forgets_only_its_keys) {
    for (uint64_t key = 0; key < 100; key++) {
        stored(key, NOW_MS);
        if (key == 49) commit_all();
    }
    truncate_to_commit();
    for (uint64_t key = 100; key-- > 50;) stored(key, NOW_MS);
    for (int64_t key = 0; key < 100; key++) known_at((uint64_t)key, NOW_MS, key < 50 ? key : 149 - key);
}
END_TEST

START_TEST(test_a_key_lasts_a_day) {
    stored(1, NOW_MS);
    stored(2, NOW_MS);
    commit_all();
    known_at(1, NOW_MS + DAY_MS, 0);
    known_at(1, NOW_MS - 2 * DAY_MS, 0); /* a leader whose clock is behind */
    stored(1, NOW_MS + DAY_MS + 1000);
    known_at(1, NOW_MS + DAY_MS + 1000, 2);
    commit_all();
    known_at(1, NOW_MS + DAY_MS + 1000, 2);
    ck_assert_uint_eq(w.shard.keys, 1);
}
END_TEST

static int64_t read_ms(void *ms) { return *(const int64_t *)ms; }

START_TEST(test_a_key_expires_by_the_trusted_time) {
    int64_t trusted_ms = NOW_MS;
    w.shard.trusted_ms = read_ms;
    w.shard.trusted_arg = &trusted_ms;

    stored(1, NOW_MS);
    stored(2, NOW_MS + 30 * DAY_MS);
    commit_all();
    known_at(1, NOW_MS + 30 * DAY_MS, 0);

    const cnk_log_key name = {.hash = cnk_hash_u64(3), .now_ms = NOW_MS};
    ck_assert_int_eq(try_with(name, 1).rc, 0);
    commit_all();
    ck_assert_int_eq(try_with((cnk_log_key){.hash = name.hash, .now_ms = NOW_MS + DAY_MS}, 1).rc, CHRONIK_EDUPLICATE);
    ck_assert_int_eq(try_with((cnk_log_key){.hash = name.hash, .now_ms = NOW_MS + DAY_MS + 1000}, 1).rc, 0);

    trusted_ms = NOW_MS + 31 * DAY_MS;
    stored(1, trusted_ms);
    known_at(2, trusted_ms, 1);
    w.shard.trusted_ms = NULL;
    w.shard.trusted_arg = NULL;
}
END_TEST

START_TEST(test_the_state_and_the_rows_bring_keys_back) {
    cnk_writer state;
    cnk_log *other = NULL;
    cnk_log_shard shard = {.wal = w.wal};
    stored(1, NOW_MS);
    commit_all();
    stored(2, NOW_MS);
    const uint64_t applied = cnk_log_commit_index(w.log);
    snapshot_bytes(w.log, &state);
    commit_all();
    stored(3, NOW_MS);
    check_restores(&state, applied);
    for (size_t len = 1; len < state.len; len++)
        ck_assert_int_eq(cnk_log_new(&shard, w.stream, state.data, len, applied, applied, NULL, &other),
                         CHRONIK_ECORRUPT);
    cnk_log_free(w.log);
    ck_assert_int_eq(cnk_log_new(&w.shard, w.stream, state.data, state.len, applied, applied, NULL, &w.log), 0);
    for (int64_t key = 1; key <= 3; key++) known_at((uint64_t)key, NOW_MS, key - 1);
    cnk_writer_free(&state);
}
END_TEST

/* Commits keys from `first` on in another log of the shard, as a follower would. They have come in the last `seconds`. */
static cnk_log *flood_with_copies(uint64_t first, uint64_t count, uint64_t seconds, uint64_t first_copy) {
    cnk_log *log = cnk_log_new_empty(&w.shard);
    cnk_log_bind(log, w.stream);
    for (uint64_t i = 0; i < count; i++) {
        cnk_wal_entry e = {.kind = CNK_ENTRY_DATA, .index = i + 1, .base_offset = (int64_t)i, .count = 1};
        cnk_store_le64(e.aux, UINT64_C(1) << 63 | cnk_hash_u64(first + i) >> 2);
        cnk_store_le16(e.aux + 8, CNK_LOG_COPY_TAG + (i < first_copy));
        cnk_store_le32(e.aux + 12, (uint32_t)(NOW_MS / 1000 - (count - 1 - i) * seconds / count));
        if (cnk_log_ready(log, &e) != 0) abort();
        cnk_log_appended(log, &e);
        cnk_log_committed(log, e.index);
    }
    return log;
}

static cnk_log *flood(uint64_t first, uint64_t count, uint64_t seconds) {
    return flood_with_copies(first, count, seconds, count);
}

/* The second run has a limit of the shard, too. */
START_TEST(test_copies_evict_no_key_of_a_client) {
    enum { CLIENTS = 3, ALL = CLIENTS + CNK_LOG_KEYS_MAX + 5 };
    w.shard.keys_max = _i ? 5000 : 0;
    cnk_log_free(w.log);
    w.log = flood_with_copies(0, ALL, 80000, CLIENTS);
    ck_assert_uint_le(w.shard.keys, _i ? w.shard.keys_max : CLIENTS + CNK_LOG_KEYS_MAX);

    cnk_log_original original;
    for (uint64_t key = 0; key < ALL; key += key == CLIENTS ? ALL - CLIENTS - 1 : 1) {
        const cnk_log_key asked = {.hash = cnk_hash_u64(key), .now_ms = NOW_MS};
        ck_assert_int_eq(cnk_log_key_find(w.log, asked, &original), key != CLIENTS);
    }

    cnk_log_aborted rows[CLIENTS + 1];
    cnk_log_key key;
    ck_assert_uint_eq(cnk_log_keys_in(w.log, 1, ALL, rows, CLIENTS), w.shard.keys - 1);
    ck_assert_int_eq(cnk_log_key_of_row(rows[1], &key), 2);
    ck_assert_int_gt(cnk_log_key_of_row(rows[2], &key), CLIENTS);
    ck_assert_uint_eq(key.tag, CNK_LOG_COPY_TAG);
}
END_TEST

START_TEST(test_a_full_log_forgets_its_oldest_keys) {
    cnk_counter evicted = {0};
    w.shard.keys_evicted = &evicted;
    cnk_log_free(w.log);
    w.log = flood(0, CNK_LOG_KEYS_MAX + 5, 2 * CNK_LOG_RETRY_S);
    ck_assert_uint_eq(w.shard.keys, CNK_LOG_KEYS_MAX);
    ck_assert_uint_eq(cnk_counter_get(&evicted), 5);
    known_at(5, NOW_MS, 5);
    stored(4, NOW_MS);
}
END_TEST

START_TEST(test_no_limit_takes_a_young_key) {
    w.shard.keys_max = 10;
    for (uint64_t key = 0; key < 10 * CNK_LOG_LIMIT_FACTOR; key++) {
        ck_assert(cnk_log_takes_key(w.log, NOW_MS));
        stored(key, NOW_MS);
        commit_all();
    }

    ck_assert(!cnk_log_takes_key(w.log, NOW_MS));
    known_at(0, NOW_MS, 0);
    ck_assert(cnk_log_takes_key(w.log, NOW_MS + 1000 * (CNK_LOG_RETRY_S + 1)));
}
END_TEST

/* In the second run, the quiet log's keys have expired. */
START_TEST(test_a_full_shard_spares_quiet_logs) {
    const int64_t written_ms = _i == 0 ? NOW_MS : NOW_MS - 2 * DAY_MS;
    w.shard.keys_max = 1000;
    for (uint64_t key = 0; key < 100; key++) stored(key, written_ms);
    commit_all();
    cnk_log *busy = flood(1000, 5000, 10 * CNK_LOG_RETRY_S);
    ck_assert(w.shard.keys > 950 && w.shard.keys <= 1000);
    cnk_log_free(busy);
    ck_assert_uint_eq(w.shard.keys, _i == 0 ? 100 : 0);
    for (int64_t key = 0; key < 100 && _i == 0; key++) known_at((uint64_t)key, NOW_MS, key);
}
END_TEST

/* A release with another hash would store retries twice after an upgrade. The value is from Python's hmac. */
START_TEST(test_the_hash_of_a_key_never_changes) {
    uint64_t key = 0;
    ck_assert_int_eq(cnk_produce_key(cnk_text_of("User:alice"), cnk_text_of("delivery-1"), &key), 0);
    ck_assert_uint_eq(key, UINT64_C(0x32636fb258d46fa4));
}
END_TEST

int main(void) {
    Suite *s = suite_create("idempotency keys in a log");
    TCase *tc = tcase_create("log");
    tcase_add_checked_fixture(tc, setup, teardown);
    tcase_set_timeout(tc, 0);
    tcase_add_test(tc, test_a_retry_gets_the_first_batch);
    tcase_add_test(tc, test_a_producer_id_never_names_a_key);
    tcase_add_test(tc, test_a_tag_tells_requests_apart_and_a_look_stores_nothing);
    tcase_add_test(tc, test_a_truncation_forgets_only_its_keys);
    tcase_add_test(tc, test_a_key_lasts_a_day);
    tcase_add_test(tc, test_a_key_expires_by_the_trusted_time);
    tcase_add_test(tc, test_the_state_and_the_rows_bring_keys_back);
    tcase_add_test(tc, test_a_full_log_forgets_its_oldest_keys);
    tcase_add_loop_test(tc, test_copies_evict_no_key_of_a_client, 0, 2);
    tcase_add_test(tc, test_no_limit_takes_a_young_key);
    tcase_add_loop_test(tc, test_a_full_shard_spares_quiet_logs, 0, 2);
    tcase_add_test(tc, test_the_hash_of_a_key_never_changes);
    suite_add_tcase(s, tc);
    SRunner *runner = srunner_create(s);
    srunner_run_all(runner, CK_NORMAL);
    const int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed ? 1 : 0;
}
