/* Producer ids, stream ids and the numbers of WAL files near their limits: each goes on, or ends with a refusal. None wraps. */
#include "broker_world.h"

#include "broker/shard/publish.h"
#include "broker/shard/shard.h"
#include "storage/wal/internal.h"

static world w;

static cnk_meta_image *image(void) { return cnk_meta_image_now(cnk_publisher_meta(w.broker->publisher)); }

static int new_producer(int64_t *ret_id) {
    call c;
    cnk_init_producer op = {.producer_id = -1};
    call_begin(&w, 0, &c, init_start, &op);
    ck_assert_int_eq(call_wait(&c), 0);
    *ret_id = op.ret_producer_id;
    return op.error;
}

START_TEST(producer_ids_pass_31_and_32_bits) {
    const int64_t first = (INT64_C(1) << _i) - 1;
    int64_t id, offset;
    world_new(&w, 1);
    ck_assert_int_eq(create(&w, "t", 1), 0);
    image()->next_producer_id = first;
    for (int i = 0; i < 2; i++) {
        ck_assert_int_eq(new_producer(&id), 0);
        ck_assert_int_eq(id, first + i);
        ck_assert_int_eq(produce_from(&w, 0, "t", 0, 1, (producer_fields){id, 0, 0}, -1, &offset), 0);
    }
    world_reopen(&w);
    ck_assert_int_eq(produce_from(&w, 0, "t", 0, 1, (producer_fields){id, 0, 0}, -1, &offset), 0);
    ck_assert_int_eq(offset, 1); /* a duplicate */
    ck_assert_int_eq(new_producer(&id), 0);
    ck_assert_int_eq(id, first + CNK_META_PRODUCER_BLOCK);
    world_free(&w);
}
END_TEST

START_TEST(producer_ids_end) {
    int64_t id;
    world_new(&w, 1);
    image()->next_producer_id = INT64_MAX - CNK_META_PRODUCER_BLOCK;
    for (int i = 0; i < CNK_META_PRODUCER_BLOCK; i++) ck_assert_int_eq(new_producer(&id), 0);
    ck_assert_int_eq(id, INT64_MAX - 1);
    ck_assert_int_eq(new_producer(&id), CHRONIK_EPOLICY);
    ck_assert_msg(strstr(w.notice, "producer ids are used up"), "%s", w.notice);
    world_reopen(&w);
    ck_assert_int_eq(new_producer(&id), CHRONIK_EPOLICY);
    world_free(&w);
}
END_TEST

START_TEST(stream_ids_pass_32_bits_and_end_before_48) {
    static const char *const names[] = {"a", "b", "c"};
    static const uint64_t firsts[] = {INT32_MAX, UINT32_MAX, (UINT64_C(1) << 48) - (UINT64_C(1) << 30)};
    world_new(&w, 1);
    for (int i = 0; i < 3; i++) {
        image()->next_stream = firsts[i];
        ck_assert_int_eq(create(&w, names[i], 2), 0);
        ck_assert_int_eq(produce(&w, names[i], 1, i + 1), 0);
    }
    image()->next_stream = (UINT64_C(1) << 48) - 1;
    ck_assert_int_eq(create(&w, "across", 2), CHRONIK_EPOLICY);
    image()->next_stream = UINT64_C(1) << 50;
    ck_assert_int_eq(create(&w, "beyond", 1), CHRONIK_EPOLICY);
    world_reopen(&w);
    for (int i = 0; i < 3; i++) ck_assert_int_eq(fetch(&w, names[i], 1, 0).next, i + 1);
    world_free(&w);
}
END_TEST

enum { BATCHES = 100, BATCH_BYTES = 200000 };

/* Writes several WAL files, with numbers from `first` on. Returns how many batches are acknowledged. */
static int fill_files(uint64_t first) {
    cnk_writer batch;
    int count = 0;
    world_new(&w, 1);
    w.with_tier = true;
    w.wal_options.file_bytes = 1u << 20;
    world_reopen(&w);
    ck_assert_int_eq(create(&w, "t", 1), 0);
    pthread_mutex_lock(&w.wal->mutex);
    cnk_wal_files_skip_number(w.wal, first - 1);
    pthread_mutex_unlock(&w.wal->mutex);
    make_batch(&batch, 1, 1700000000000, no_producer, BATCH_BYTES);
    for (; count < BATCHES; count++) {
        call c;
        cnk_produce_part part = {.route.topic = text("t"), .data = batch.data, .len = (uint32_t)batch.len};
        cnk_produce op = {.acks = -1, .timeout_ms = 60000, .version = 11, .parts = &part, .part_count = 1};
        call_begin(&w, 0, &c, produce_start, &op);
        if (call_wait(&c) != 0 || part.error != 0) break;
    }
    cnk_writer_free(&batch);
    return count;
}

START_TEST(wal_files_pass_31_bits) {
    ck_assert_int_eq(fill_files(INT32_MAX - 2), BATCHES);
    world_reopen(&w);
    ck_assert_int_eq(fetch_all(&w, "t", 0, 0).next, BATCHES);
    world_free(&w);
}
END_TEST

START_TEST(wal_files_end_at_32_bits) {
    chronik_error why;
    const int count = fill_files(UINT32_MAX - 4);
    ck_assert_int_lt(count, BATCHES);
    cnk_wal_fenced_by(w.wal, &why);
    ck_assert_msg(strstr(why.text, "file numbers are used up"), "%s", why.text);
    ck_assert_int_ge(fetch_all(&w, "t", 0, 0).next, count);
    world_free(&w);
}
END_TEST

int main(void) {
    Suite *s = suite_create("broker_counters");
    TCase *t = tcase_create("broker_counters");
    tcase_set_timeout(t, 0);
    tcase_add_loop_test(t, producer_ids_pass_31_and_32_bits, 31, 33);
    tcase_add_test(t, producer_ids_end);
    tcase_add_test(t, stream_ids_pass_32_bits_and_end_before_48);
    tcase_add_test(t, wal_files_pass_31_bits);
    tcase_add_test(t, wal_files_end_at_32_bits);
    suite_add_tcase(s, t);
    SRunner *r = srunner_create(s);
    srunner_run_all(r, CK_NORMAL);
    const int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed ? 1 : 0;
}
