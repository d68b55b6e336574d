/* Offsets by time where it is hard: a batch whose header does not know its latest time, one that is far larger than it
 * looks, one that is damaged on the disk. And what produce says of each record that it refuses. */
#include <fcntl.h>
#include <sys/resource.h>
#include <time.h>
#include <zstd.h>

#include "broker_world.h"
#include "platform/base/crc32c.h"

#define HOUR 3600000

static world w;

static int64_t now_ms(void) {
    struct timespec t;
    clock_gettime(CLOCK_REALTIME, &t);
    return (int64_t)t.tv_sec * 1000 + t.tv_nsec / 1000000;
}

static void create_with(const char *name, const char *option, const char *value) {
    call c;
    cnk_topic_setting setting = {text(option), text(value)};
    cnk_create_topic t = {
        .name = text(name), .partitions = 1, .replication = -1, .settings = &setting, .setting_count = 1};
    cnk_create_topics op = {.timeout_ms = 60000, .topics = &t, .topic_count = 1};
    call_begin(&w, 0, &c, create_start, &op);
    ck_assert_int_eq(call_wait(&c), 0);
    ck_assert_msg(t.error == 0, "%s", t.error_text);
}

static cnk_produce_part put(const char *topic, const cnk_writer *batch, bool list_faults) {
    call c;
    cnk_produce_part part = {.route.topic = text(topic), .data = batch->data, .len = (uint32_t)batch->len};
    cnk_produce op = {
        .acks = -1, .timeout_ms = 600000, .version = 11, .list_faults = list_faults, .parts = &part, .part_count = 1};
    call_begin(&w, 0, &c, produce_start, &op);
    ck_assert_int_eq(call_wait(&c), 0);
    return part;
}

static cnk_writer batch_of(unsigned codec, const int64_t *times, const char *const *keys, int count, size_t value_len) {
    cnk_batch_builder b;
    cnk_writer out;
    uint8_t *value = calloc(1, value_len + 1);
    cnk_batch_builder_init(&b, codec, CNK_CODEC_LEVEL_DEFAULT, 0);
    for (int i = 0; i < count; i++) {
        const char *key = keys ? keys[i] : "k";
        cnk_record_spec r = {.timestamp = times[i],
                             .key = key,
                             .key_len = key ? strlen(key) : 0,
                             .value = value,
                             .value_len = value_len};
        ck_assert_int_eq(cnk_batch_builder_add(&b, &r), 0);
    }
    cnk_writer_growing(&out, 0);
    ck_assert_int_eq(cnk_batch_builder_finish(&b, &out), 0);
    cnk_batch_builder_free(&b);
    free(value);
    return out;
}

static void seal(cnk_writer *batch) {
    cnk_store_be32(batch->data + 8, (uint32_t)(batch->len - 12));
    cnk_store_be32(batch->data + 17, cnk_crc32c(0, batch->data + CNK_BATCH_CRC_FROM, batch->len - CNK_BATCH_CRC_FROM));
}

/* kafkajs stamps the records that come without a time, and leaves them out of the batch's maxTimestamp. What is small is
 * looked through in passing, what is large by a job, also where it is compressed anew. */
START_TEST(test_a_maxtimestamp_that_is_too_old) {
    static const char *const topics[] = {"as-sent", "zstd"};
    const int64_t now = now_ms(), times[] = {now - HOUR, now - 5, now - 7};
    world_new(&w, 1);
    create_with(topics[0], "compression.type", "producer");
    create_with(topics[1], "compression.type", "zstd");
    for (int i = 0; i < 4; i++) {
        cnk_writer batch = batch_of(CNK_CODEC_GZIP, times, NULL, 3, i / 2 ? 700000 : 100);
        cnk_store_be64(batch.data + 35, (uint64_t)(now - HOUR));
        seal(&batch);
        cnk_produce_part part = put(topics[i % 2], &batch, false);
        ck_assert_int_eq(part.error, 0);
        ck_assert_int_eq(part.unopened, i / 2 == 1);
        cnk_writer_free(&batch);
    }
    for (int round = 0; round < 2; round++) { /* then from the rows of the WAL */
        for (int i = 0; i < 2; i++) {
            ck_assert_int_eq(list_offset(&w, topics[i], 0, now - HOUR).offset, 0);
            ck_assert_int_eq(list_offset(&w, topics[i], 0, now - HOUR + 1).offset, 1);
            ck_assert_int_eq(list_offset(&w, topics[i], 0, now - 5).offset, 1);
            ck_assert_int_eq(list_offset(&w, topics[i], 0, now - 4).offset, -1);
            const cnk_list_offsets_part newest = list_offset(&w, topics[i], 0, CNK_OFFSET_MAX_TIMESTAMP);
            ck_assert_int_eq(newest.offset, 1);
            ck_assert_int_eq(newest.record_timestamp, now - 5);
        }
        world_reopen(&w);
    }
    world_free(&w);
}
END_TEST

/* Old records that say so stay what they are. */
START_TEST(test_old_records) {
    const int64_t now = now_ms(), times[] = {now - 3 * HOUR, now - 2 * HOUR};
    world_new(&w, 1);
    ck_assert_int_eq(create(&w, "t", 1), 0);
    for (unsigned codec = 0; codec < CNK_CODEC_COUNT; codec++) {
        cnk_writer batch = batch_of(codec, times, NULL, 2, 100);
        ck_assert_int_eq(put("t", &batch, false).error, 0);
        cnk_writer_free(&batch);
    }
    ck_assert_int_eq(list_offset(&w, "t", 0, now - 2 * HOUR).offset, 1);
    ck_assert_int_eq(list_offset(&w, "t", 0, now - 2 * HOUR + 1).offset, -1);
    world_free(&w);
}
END_TEST

/* 320 records of 900 kB that compress to almost nothing, made as they are compressed. */
enum { SWELLING = 320, VALUE = 900000 };

static void write_swelling(cnk_writer *out, int64_t first_time) {
    static uint8_t value[VALUE];
    const int64_t none[] = {first_time};
    *out = batch_of(CNK_CODEC_ZSTD, none, NULL, 1, 0);
    out->len = CNK_BATCH_HEADER_BYTES;
    cnk_store_be32(out->data + 23, SWELLING - 1);
    cnk_store_be64(out->data + 35, (uint64_t)(first_time + SWELLING - 1));
    cnk_store_be32(out->data + 57, SWELLING);
    ZSTD_CCtx *ctx = ZSTD_createCCtx();
    ZSTD_CCtx_setParameter(ctx, ZSTD_c_compressionLevel, 1);
    cnk_writer_reserve(out, 4u << 20);
    ZSTD_outBuffer to = {out->data + out->len, 4u << 20, 0};
    for (int i = 0; i < SWELLING; i++) {
        uint8_t head[40];
        cnk_writer h;
        cnk_writer_fixed(&h, head, sizeof head);
        cnk_write_varint(&h, (int64_t)(1 + cnk_varint_size(i) * 2 + 1 + cnk_varint_size(VALUE) + VALUE + 1));
        cnk_write_u8(&h, 0);
        cnk_write_varint(&h, i), cnk_write_varint(&h, i), cnk_write_varint(&h, -1), cnk_write_varint(&h, VALUE);
        ZSTD_inBuffer from[] = {{head, h.len, 0}, {value, VALUE, 0}, {"", 1, 0}};
        for (int k = 0; k < 3; k++)
            while (from[k].pos < from[k].size)
                ck_assert(!ZSTD_isError(ZSTD_compressStream2(ctx, &to, &from[k], ZSTD_e_continue)));
    }
    ZSTD_inBuffer end = {"", 0, 0};
    ck_assert_uint_eq(ZSTD_compressStream2(ctx, &to, &end, ZSTD_e_end), 0);
    ZSTD_freeCCtx(ctx);
    out->len += to.pos;
    seal(out);
}

static long peak_kb(void) {
    struct rusage usage;
    getrusage(RUSAGE_SELF, &usage);
    return usage.ru_maxrss;
}

START_TEST(test_a_batch_that_swells) {
    const int64_t first = now_ms() - 1000000;
    cnk_writer batch;
    world_new(&w, 1);
    ck_assert_int_eq(create(&w, "t", 1), 0);
    write_swelling(&batch, first);
    const long before = peak_kb();
    ck_assert_int_eq(put("t", &batch, false).error, 0);
    cnk_writer_free(&batch);
    static const int asked[] = {0, 1, SWELLING / 2, SWELLING - 1};
    for (int i = 0; i < 4; i++) ck_assert_int_eq(list_offset(&w, "t", 0, first + asked[i]).offset, asked[i]);
    ck_assert_int_eq(list_offset(&w, "t", 0, CNK_OFFSET_MAX_TIMESTAMP).offset, SWELLING - 1);
    ck_assert_msg(peak_kb() - before < 32 << 10, "%ld kB more", peak_kb() - before);
    world_free(&w);
}
END_TEST

/* Flips a bit of the only place that has these bytes, in the WAL's files. */
static void damage(const char *bytes, size_t len) {
    char command[256], path[256] = "";
    snprintf(command, sizeof command, "grep -rlaF '%.*s' %s", (int)len, bytes, w.wal_dir);
    FILE *found = popen(command, "r");
    ck_assert_ptr_nonnull(found);
    ck_assert_ptr_nonnull(fgets(path, sizeof path, found));
    pclose(found);
    path[strcspn(path, "\n")] = 0;
    int fd = open(path, O_RDWR);
    ck_assert_int_ge(fd, 0);
    const size_t size = (size_t)lseek(fd, 0, SEEK_END);
    uint8_t *all = malloc(size);
    ck_assert_int_eq(pread(fd, all, size, 0), (ssize_t)size);
    uint8_t *at = memmem(all, size, bytes, len);
    ck_assert_ptr_nonnull(at);
    at[1] ^= 1;
    ck_assert_int_eq(pwrite(fd, at, len, at - all), (ssize_t)len);
    ck_assert_int_eq(fsync(fd), 0);
    close(fd);
    free(all);
}

START_TEST(test_damage_is_told) {
    static const char mark[] = "a key that is nowhere else";
    static const char *const keys[] = {mark, "k"};
    const int64_t now = now_ms(), times[] = {now, now + 1};
    world_new(&w, 1);
    ck_assert_int_eq(create(&w, "t", 1), 0);
    cnk_writer batch = batch_of(CNK_CODEC_NONE, times, keys, 2, 100);
    ck_assert_int_eq(put("t", &batch, false).error, 0);
    cnk_writer_free(&batch);
    world_reopen(&w);
    ck_assert_int_eq(list_offset(&w, "t", 0, now + 1).offset, 1);
    damage(mark, sizeof mark - 1);
    ck_assert_int_eq(w.notices, 0);
    ck_assert_int_eq(list_offset(&w, "t", 0, now + 1).error, CHRONIK_ECORRUPTMESSAGE);
    ck_assert_int_ge(w.notices, 1);
    world_free(&w);
}
END_TEST

/* As Kafka's LogValidator: every record at fault, and INVALID_TIMESTAMP where any has a bad time. */
START_TEST(test_each_record_at_fault_is_named) {
    static const char *const keys[] = {"a", NULL, "b", NULL, NULL, "c"};
    const int64_t now = now_ms(), good[] = {now, now, now, now, now, now},
                  late[] = {now, now, now + 3 * HOUR, now, now + 3 * HOUR, now};
    world_new(&w, 1);
    create_with("compacted", "cleanup.policy", "compact");
    ck_assert_int_eq(create(&w, "t", 1), 0);
    for (int i = 0; i < 4; i++) { /* small and plain, small, large: judged by a job */
        const size_t len = i == 3 ? 300000 : 10;
        cnk_writer batch = batch_of(i ? CNK_CODEC_LZ4 : CNK_CODEC_NONE, good, keys, 6, len);
        cnk_produce_part part = put("compacted", &batch, i != 2);
        ck_assert_int_eq(part.error, CHRONIK_EINVALIDRECORD);
        ck_assert_int_eq(part.fault_record, 1);
        if (i == 2) { /* not asked for */
            ck_assert_ptr_null(part.faults);
        } else {
            ck_assert_uint_eq(part.fault_count, 3);
            ck_assert_int_eq(part.faults[0].record, 1);
            ck_assert_int_eq(part.faults[1].record, 3);
            ck_assert_int_eq(part.faults[2].record, 4);
            ck_assert_str_eq(part.faults[2].text, part.error_text);
        }
        cnk_free(part.faults);
        cnk_writer_free(&batch);
    }
    cnk_writer batch = batch_of(CNK_CODEC_NONE, late, keys, 6, 10);
    cnk_produce_part part = put("compacted", &batch, true);
    ck_assert_int_eq(part.error, CHRONIK_EINVALIDTIMESTAMP);
    ck_assert_uint_eq(part.fault_count, 4);
    static const int32_t at_fault[] = {1, 2, 3, 4};
    for (int i = 0; i < 4; i++) ck_assert_int_eq(part.faults[i].record, at_fault[i]);
    ck_assert_str_eq(part.faults[3].text, part.faults[0].text); /* of one with both faults: the key */
    ck_assert_str_ne(part.faults[1].text, part.faults[0].text);
    cnk_free(part.faults);
    part = put("t", &batch, true);
    ck_assert_int_eq(part.error, CHRONIK_EINVALIDTIMESTAMP);
    ck_assert_uint_eq(part.fault_count, 2);
    ck_assert_int_eq(part.faults[0].record, 2);
    ck_assert_int_eq(part.faults[1].record, 4);
    cnk_free(part.faults);
    cnk_writer_free(&batch);
    world_free(&w);
}
END_TEST

/* max.decompressed.message.bytes: of what has to be opened, here for a maxTimestamp that cannot be. */
START_TEST(test_what_is_opened_is_bounded_by_the_topic) {
    const int64_t now = now_ms(), times[] = {now, now};
    world_new(&w, 1);
    create_with("t", "max.decompressed.message.bytes", "1000");
    for (int large = 0; large < 2; large++) {
        cnk_writer batch = batch_of(CNK_CODEC_LZ4, times, NULL, 2, large ? 600 : 400);
        cnk_store_be64(batch.data + 35, (uint64_t)(now - 1));
        seal(&batch);
        ck_assert_int_eq(put("t", &batch, false).error, large ? CHRONIK_EBOMB : 0);
        cnk_writer_free(&batch);
    }
    world_free(&w);
}
END_TEST

static Suite *suite(void) {
    Suite *s = suite_create("broker_times");
    TCase *tc = tcase_create("times");
    tcase_set_timeout(tc, 0);
    tcase_add_test(tc, test_a_maxtimestamp_that_is_too_old);
    tcase_add_test(tc, test_old_records);
    tcase_add_test(tc, test_a_batch_that_swells);
    tcase_add_test(tc, test_damage_is_told);
    tcase_add_test(tc, test_each_record_at_fault_is_named);
    tcase_add_test(tc, test_what_is_opened_is_bounded_by_the_topic);
    suite_add_tcase(s, tc);
    return s;
}

int main(void) {
    SRunner *runner = srunner_create(suite());
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed ? 1 : 0;
}
