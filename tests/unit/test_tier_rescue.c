/* A pack that keeps its WAL file has copies of the batches from other files, between payloads of other kinds. */
#include <check.h>

#include "platform/codec/codec.h"
#include "storage/record/record.h"
#include "storage/tier/rescue.h"

static uint8_t bytes[CNK_PACK_ALIGN];
static cnk_pack_section section;

static int64_t read_bytes(void *disk, chronik_file *file, void *buf, size_t len, uint64_t pos, chronik_error *err) {
    (void)disk, (void)file, (void)err;
    ck_assert_uint_le(pos + len, sizeof bytes);
    memcpy(buf, bytes + pos, len);
    return (int64_t)len;
}

static void close_file(void *disk, chronik_file *file) { (void)disk, (void)file; }

static size_t write_batch(uint8_t *to, const void *value, size_t len) {
    cnk_batch_builder builder;
    cnk_writer batch;
    cnk_writer_growing(&batch, 0);
    cnk_batch_builder_init(&builder, CNK_CODEC_NONE, CNK_CODEC_LEVEL_DEFAULT, 0);
    ck_assert_int_eq(cnk_batch_builder_add(&builder, &(cnk_record_spec){.value = value, .value_len = len}), 0);
    ck_assert_int_eq(cnk_batch_builder_finish(&builder, &batch), 0);
    cnk_batch_builder_free(&builder);

    const size_t batch_len = batch.len;
    memcpy(to, batch.data, batch_len);
    cnk_store_be64(to, (uint64_t)section.end_offset);
    cnk_writer_free(&batch);
    return batch_len;
}

/* Adds another payload, and then a batch whose value is a batch too. Returns the outer batch's position. */
static uint64_t add_entries(void) {
    enum { OTHER_BYTES = 77 };
    uint8_t inner[100];
    const uint64_t pos = section.control_bytes + OTHER_BYTES;
    memset(bytes + section.control_bytes, 2, OTHER_BYTES);

    const size_t len = write_batch(bytes + pos, inner, write_batch(inner, "v", 1));
    section.control_bytes = pos + len;
    section.data_bytes += len;
    section.end_offset++;
    return pos;
}

static void check_found(const uint64_t *places, size_t expected_count) {
    static const chronik_disk_ops ops = {.read = read_bytes, .close = close_file};
    const chronik_io io = {.disk_ops = &ops};
    cnk_pack pack = {.io = &io, .file = (void *)bytes, .file_bytes = sizeof bytes, .in_place = true};
    pack.sections = &section;
    pack.section_count = 1;

    cnk_tier_rescue *rescue;
    const cnk_pack_row *rows;
    size_t count;
    ck_assert_int_eq(cnk_tier_rescue_begin(&pack, NULL, NULL, &rescue), 0);
    ck_assert_int_eq(cnk_tier_rescue_find(rescue, &section, &rows, &count), 0);
    ck_assert_uint_eq(count, expected_count);
    for (size_t i = 0; i < expected_count; i++) {
        ck_assert_int_eq(rows[i].base_offset, (int64_t)i);
        ck_assert_uint_eq(rows[i].pos, places[i]);
    }

    cnk_tier_rescue_end(rescue);
    section = (cnk_pack_section){0};
}

START_TEST(copied_batches_are_found) {
    uint64_t places[3];
    for (size_t i = 0; i < 3; i++) places[i] = add_entries();
    check_found(places, 3);
}
END_TEST

START_TEST(a_value_is_not_taken_for_its_damaged_batch) {
    memset(bytes + add_entries(), 0, CNK_BATCH_HEADER_BYTES);
    check_found(NULL, 0);
}
END_TEST

int main(void) {
    Suite *s = suite_create("tier_rescue");
    TCase *t = tcase_create("rescue");
    tcase_add_test(t, copied_batches_are_found);
    tcase_add_test(t, a_value_is_not_taken_for_its_damaged_batch);
    suite_add_tcase(s, t);

    SRunner *r = srunner_create(s);
    srunner_run_all(r, CK_NORMAL);
    const int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed != 0;
}
