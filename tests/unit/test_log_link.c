/* The LINK state and copied batches, in a log over a real WAL. */
#include "storage/log/link.h"
#include "unit/log_world.h"

static int store(cnk_log_link state) {
    const cnk_wal_state *s = cnk_wal_stream_state(w.stream);
    const cnk_wal_payload payload = {
        .iov = {{state.bytes, state.len}}, .iov_count = state.len > 0, .crc = cnk_crc32c(0, state.bytes, state.len)};
    cnk_wal_entry e;
    const int rc = cnk_log_check_link(w.log, &state, &e);
    if (rc != 0) return rc;
    e.index = s->last_index + 1;
    e.term = w.term;
    e.base_offset = s->next_offset;
    e.max_timestamp = -1;
    ck_assert_int_eq(cnk_log_link_ready(w.log, &e, state.bytes), 0);
    ck_assert_int_eq(cnk_log_reserve(w.log), 0);
    ck_assert_int_eq(cnk_wal_append(w.stream, &e, &payload), 0);
    cnk_log_appended(w.log, &e);
    return 0;
}

static int confirm(int64_t offset) {
    return store((cnk_log_link){
        .forwards = true, .confirmed = offset, .len = CNK_LOG_LINK_BYTES_MAX, .bytes = {(uint8_t)offset}});
}

static void seal(uint8_t *bytes, size_t len) {
    cnk_store_be64(bytes, (uint64_t)cnk_log_end(w.log));
    cnk_store_be32(bytes + 17, cnk_crc32c(0, bytes + CNK_BATCH_CRC_FROM, len - CNK_BATCH_CRC_FROM));
}

static int copy(const uint8_t *bytes, size_t len) {
    cnk_batch batch;
    cnk_log_append append;
    ck_assert_int_eq(cnk_batch_parse(bytes, len, &batch), 0);
    attempt result = {.rc = cnk_log_check_copy(w.log, &batch, w.term, 1000, &append)};
    append_filled(&append, &result);
    return result.rc;
}

/* Copies a batch that takes two offsets. */
static int copy_of(int64_t producer, int32_t sequence, uint16_t attributes, uint32_t count) {
    cnk_writer b;
    build(&b, producer, 0, sequence, 2, INT64_MAX);
    cnk_store_be16(b.data + 21, attributes);
    cnk_store_be32(b.data + 57, count);
    seal(b.data, b.len);
    const int rc = copy(b.data, b.len);
    cnk_writer_free(&b);
    return rc;
}

static void copy_marker(cnk_marker marker) {
    uint8_t bytes[CNK_MARKER_BYTES];
    cnk_marker_write(&marker, 1000, bytes);
    seal(bytes, sizeof bytes);
    ck_assert_int_eq(copy(bytes, sizeof bytes), 0);
}

static void check_snapshot_and_replay(void) {
    cnk_writer state;
    snapshot_bytes(w.log, &state);
    check_restores(&state, cnk_log_commit_index(w.log));
    check_restores(&(cnk_writer){0}, 0);
    cnk_writer_free(&state);
}

START_TEST(test_a_state_counts_once_it_is_committed) {
    ck_assert_int_eq(confirm(5), 0);
    ck_assert(cnk_log_link_committed(w.log) == NULL && cnk_log_link_held(w.log) == 0);
    commit_all();
    ck_assert_int_eq(confirm(9), 0);
    ck_assert_int_eq(cnk_log_link_held(w.log), 5);
    ck_assert_int_eq(confirm(2), 0); /* a reset holds at once */
    ck_assert_int_eq(cnk_log_link_held(w.log), 2);
    ck_assert_int_eq(cnk_log_link_committed(w.log)->bytes[0], 5);
    check_snapshot_and_replay();
    truncate_to_commit();
    ck_assert_int_eq(cnk_log_link_newest(w.log)->bytes[0], 5);
    for (int i = 0; i < CNK_LOG_LINKS_PENDING_MAX; i++) ck_assert_int_eq(confirm(7), 0);
    ck_assert_int_eq(confirm(8), CHRONIK_EAGAIN);
    commit_all();
    ck_assert_int_eq(cnk_log_link_held(w.log), 7);
    check_snapshot_and_replay();
}
END_TEST

START_TEST(test_a_copy_keeps_its_bytes) {
    cnk_writer b;
    cnk_log_piece piece;
    build(&b, 1, 0, 0, 2, 1000);
    cnk_store_be16(b.data + 21, 8); /* LogAppendTime */
    seal(b.data, b.len);
    b.data[b.len - 1] ^= 1;
    ck_assert_int_eq(copy(b.data, b.len), CHRONIK_ECORRUPTMESSAGE);
    b.data[b.len - 1] ^= 1;
    ck_assert_int_eq(copy(b.data, b.len), 0);
    ck_assert_int_eq(copy(b.data, b.len), CHRONIK_EOFFSETRANGE);
    cnk_log_find(w.log, 0, 2, UINT32_MAX, &piece);
    cnk_store_be32(b.data + 12, w.term);
    ck_assert_mem_eq(piece.data, b.data, b.len);
    cnk_writer_free(&b);
}
END_TEST

START_TEST(test_copied_transactions) {
    cnk_marker marker;
    cnk_log_aborted row;
    ck_assert_int_eq(copy_of(1, 0, CNK_BATCH_TRANSACTIONAL, 0), 0); /* the cleaner has emptied it */
    copy_marker((cnk_marker){.producer_id = 9, .commit = true});
    ck_assert_uint_eq(cnk_log_open_transactions(w.log, &marker), 0);
    ck_assert_int_eq(copy_of(3, 70, CNK_BATCH_TRANSACTIONAL, 1), 0);
    ck_assert_int_eq(copy_of(3, 70, CNK_BATCH_TRANSACTIONAL, 2), 0);
    ck_assert_int_eq(copy_of(2, 5, CNK_BATCH_TRANSACTIONAL, 2), 0);
    ck_assert_uint_eq(cnk_log_open_transactions(w.log, &marker), 2);
    copy_marker(marker);
    commit_all();
    ck_assert_int_eq(cnk_log_last_stable(w.log), 7);
    ck_assert_uint_eq(cnk_log_aborted_in(w.log, 0, 7, &row, 1), 1);
    ck_assert(row.producer_id == 3 && row.first_offset == 3);
    ck_assert_int_eq(copy_of(-1, 0, CNK_BATCH_TRANSACTIONAL, 2), CHRONIK_EINVALIDRECORD);
    ck_assert_int_eq(copy_of(2, 0, CNK_BATCH_TRANSACTIONAL | CNK_BATCH_CONTROL, 2), CHRONIK_EINVALIDRECORD);
    ck_assert_int_eq(copy_of(2, 0, 0, 3), CHRONIK_EINVALIDRECORD);
    check_snapshot_and_replay();
}
END_TEST

/* Kafka's cleaner has given the marker a delete horizon. From _i = 2 on, its key and value have a later version too. */
START_TEST(test_a_longer_marker_ends_its_transaction) {
    const uint8_t commit = _i % 2 != 0, more = _i >= 2;
    uint8_t bytes[CNK_MARKER_BYTES + 8];
    cnk_writer record;
    cnk_marker_write(&(cnk_marker){.producer_id = 1}, 1000, bytes);
    bytes[22] |= 64;
    cnk_store_be64(bytes + 27, 86401000);
    cnk_writer_fixed(&record, bytes + CNK_BATCH_HEADER_BYTES, sizeof bytes - CNK_BATCH_HEADER_BYTES);
    cnk_write_varint(&record, 19 + 2 * more);
    cnk_write_u8(&record, 0);
    cnk_write_varint(&record, -86400000);
    cnk_write_varint(&record, 0);
    cnk_write_varint(&record, 4 + more);
    cnk_write_bytes(&record, (uint8_t[]){0, more, 0, commit, 0}, 4u + more);
    cnk_write_varint(&record, 6 + more);
    cnk_write_bytes(&record, (uint8_t[]){0, more, 0, 0, 0, 7, 0}, 6u + more);
    cnk_write_varint(&record, 0);
    ck_assert_int_eq(copy_of(1, 0, CNK_BATCH_TRANSACTIONAL, 2), 0);
    for (size_t len = CNK_BATCH_HEADER_BYTES, whole = len + record.len; len <= whole; len++) {
        cnk_store_be32(bytes + 8, (uint32_t)len - 12);
        seal(bytes, len);
        ck_assert_int_eq(copy(bytes, len), len == whole ? 0 : CHRONIK_EINVALIDRECORD);
    }
    commit_all();
    ck_assert_uint_eq(cnk_log_open_transactions(w.log, &(cnk_marker){0}), 0);
    ck_assert_uint_eq(cnk_log_aborted_in(w.log, 0, 3, &(cnk_log_aborted){0}, 1), !commit);
    check_snapshot_and_replay();
}
END_TEST

START_TEST(test_no_header_makes_the_state_unreadable) {
    static const uint8_t values[] = {0, 1, 0x10, 0x30, 0x7f, 0x80, 0xff};
    for (size_t at = CNK_BATCH_CRC_FROM; at < CNK_MARKER_BYTES; at++)
        for (size_t i = 0; i < sizeof values; i++) {
            uint8_t bytes[CNK_MARKER_BYTES];
            cnk_marker_write(&(cnk_marker){.producer_id = 1}, 1000, bytes);
            bytes[22] = values[_i];
            bytes[at] = values[i];
            seal(bytes, sizeof bytes);
            const int rc = copy(bytes, sizeof bytes);
            ck_assert(rc == 0 || rc == CHRONIK_EINVALIDRECORD);
            commit_all();
            check_snapshot_and_replay();
        }
}
END_TEST

START_TEST(test_a_promotion_forgets_all_producers) {
    ck_assert_int_eq(copy_of(1, 0, 0, 2), 0);
    commit_all();
    ck_assert_int_eq(store((cnk_log_link){.promoted = true}), 0);
    truncate_to_commit();
    ck_assert_int_eq(try_append(1, 0, 0, 2).rc, CHRONIK_EDUPLICATE);
    ck_assert_int_eq(copy_of(2, 0, 0, 2), 0);
    ck_assert_int_eq(store((cnk_log_link){.promoted = true}), 0);
    ck_assert_int_eq(try_append(1, 0, 0, 2).base_offset, 4);
    commit_all();
    ck_assert_uint_eq(cnk_log_producer_count(w.log), 1);
    check_snapshot_and_replay();
}
END_TEST

int main(void) {
    Suite *s = suite_create("log_link");
    TCase *t = tcase_create("link");
    tcase_add_checked_fixture(t, setup, teardown);
    tcase_set_timeout(t, 120);
    tcase_add_test(t, test_a_state_counts_once_it_is_committed);
    tcase_add_test(t, test_a_copy_keeps_its_bytes);
    tcase_add_test(t, test_copied_transactions);
    tcase_add_loop_test(t, test_a_longer_marker_ends_its_transaction, 0, 4);
    tcase_add_loop_test(t, test_no_header_makes_the_state_unreadable, 1, 4);
    tcase_add_test(t, test_a_promotion_forgets_all_producers);
    suite_add_tcase(s, t);
    SRunner *runner = srunner_create(s);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed != 0;
}
