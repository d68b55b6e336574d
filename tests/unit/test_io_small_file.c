/* The table of a directory's files, and what their writer leaves after a failure or a power cut at each call. */
#include <check.h>
#include <string.h>

#include "platform/base/mem.h"
#include "platform/io/small_file.h"
#include "sim/io_sim.h"

#define OLD "the old and longer text"
#define NEW "the new text"

enum { CALLS_MAX = 6, SEEDS = 20 };

static sim_disk *disk;
static sim_world *world;

static cnk_small_file file_of(cnk_file_id id) { return cnk_small_file_of(sim_world_io(world), ".", id); }

static int put(cnk_file_id id, const char *text) { return cnk_small_file_write(file_of(id), text, strlen(text), NULL); }

static bool has(cnk_file_id id, const char *text) {
    uint8_t *bytes;
    size_t len;
    const bool is_equal = cnk_small_file_load(file_of(id), 100, NULL, &bytes, &len) == 0 && len == strlen(text) &&
                          strcmp((const char *)bytes, text) == 0;
    cnk_free(bytes);
    return is_equal;
}

static void begin(int seed) {
    disk = sim_disk_new((uint64_t)seed, NULL);
    world = sim_world_new(disk, NULL);
}

static void cut_power(void) {
    sim_world_free(world);
    sim_disk_crash(disk, SIM_CRASH_POWER);
    world = sim_world_new(disk, NULL);
}

static void end(void) {
    ck_assert_uint_eq(sim_world_open_files(world), 0);
    sim_world_free(world);
    sim_disk_free(disk);
}

START_TEST(a_power_cut_leaves_the_old_or_the_new_text) {
    for (int seed = 0; seed < SEEDS; seed++) {
        begin(seed);
        ck_assert_int_eq(put(CNK_FILE_IDENTITY, OLD), 0);

        sim_world_crash_in(world, (uint64_t)_i);
        const int rc = put(CNK_FILE_IDENTITY, NEW);
        cut_power();
        ck_assert((rc == 0) == (_i == CALLS_MAX));
        ck_assert(has(CNK_FILE_IDENTITY, NEW) || (rc && has(CNK_FILE_IDENTITY, OLD)));

        ck_assert_int_eq(put(CNK_FILE_IDENTITY, "x"), 0);
        ck_assert(has(CNK_FILE_IDENTITY, "x"));
        end();
    }
}
END_TEST

START_TEST(a_failure_is_returned_and_leaves_no_temporary_file) {
    begin(0);
    ck_assert_int_eq(put(CNK_FILE_IDENTITY, OLD), 0);

    sim_world_fail_in(world, (uint64_t)_i, CHRONIK_EIO);
    ck_assert_int_eq(put(CNK_FILE_IDENTITY, NEW), CHRONIK_EIO);
    ck_assert(has(CNK_FILE_IDENTITY, OLD) || has(CNK_FILE_IDENTITY, NEW));
    ck_assert(!sim_disk_exists(disk, "./identity.new"));
    end();
}
END_TEST

START_TEST(a_mark_and_its_removal_are_durable) {
    for (int seed = 0; seed < SEEDS; seed++) {
        begin(seed);
        for (int step = 0; step < 3; step++) {
            ck_assert_int_eq(cnk_small_file_mark(file_of(CNK_FILE_HALTED), step == 1, NULL), 0);
            cut_power();
            ck_assert(cnk_small_file_may_exist(file_of(CNK_FILE_HALTED)) == (step == 1));
        }

        sim_world_fail_in(world, 1, CHRONIK_EIO);
        ck_assert(cnk_small_file_may_exist(file_of(CNK_FILE_HALTED)));
        end();
    }
}
END_TEST

START_TEST(a_load_keeps_its_limit) {
    uint8_t *bytes;
    size_t len;
    begin(0);
    ck_assert_int_eq(cnk_small_file_load(file_of(CNK_FILE_CLOCK), 2, NULL, &bytes, &len), CHRONIK_ENOTFOUND);

    ck_assert_int_eq(put(CNK_FILE_CLOCK, "abc"), 0);
    ck_assert_int_eq(cnk_small_file_load(file_of(CNK_FILE_CLOCK), 2, NULL, &bytes, &len), CHRONIK_ETOOLARGE);
    ck_assert(!bytes && len == 0);
    end();
}
END_TEST

START_TEST(names_find_their_kinds) {
    ck_assert_str_eq(cnk_file_kind_find("wal", "0012.checkpoint")->path, "wal/N.checkpoint");
    ck_assert_str_eq(cnk_file_kind_find("", "packs/00af.wal")->path, "packs/N.wal");
    ck_assert_str_eq(cnk_file_kind_find("wal", "0012.wal.tmp")->path, "*.tmp");
    ck_assert_str_eq(cnk_file_kind_find("", "shared.toml")->path, "shared.toml");

    ck_assert_ptr_null(cnk_file_kind_find("wal", "._0012.wal"));
    ck_assert_ptr_null(cnk_file_kind_find("wal", ".wal"));
    ck_assert_ptr_null(cnk_file_kind_find("wal", "identity"));
    ck_assert_ptr_null(cnk_file_kind_find("", "clock.saved-0a"));
}
END_TEST

/* Whether the file was open before it got its second name (1). */
START_TEST(a_write_in_place_spares_a_hard_link) {
    chronik_file *held = NULL;
    char linked[sizeof OLD] = "";
    begin(1);
    cnk_small_file file = file_of(CNK_FILE_CLOCK);
    file.held = _i ? &held : NULL;

    ck_assert_int_eq(cnk_small_file_write(file, OLD, strlen(OLD), NULL), 0);
    ck_assert_int_eq(sim_disk_link(disk, "clock", "snapshot"), 0);
    ck_assert_int_eq(cnk_small_file_write(file, NEW, strlen(NEW), NULL), 0);
    ck_assert(sim_disk_peek(disk, "snapshot", 0, linked, strlen(OLD)));
    ck_assert_str_eq(linked, OLD);

    ck_assert_ptr_null(held);
    cut_power();
    ck_assert(has(CNK_FILE_CLOCK, NEW));
    end();
}
END_TEST

int main(void) {
    Suite *suite = suite_create("io_small_file");
    TCase *c = tcase_create("all");
    tcase_add_loop_test(c, a_power_cut_leaves_the_old_or_the_new_text, 1, CALLS_MAX + 1);
    tcase_add_loop_test(c, a_failure_is_returned_and_leaves_no_temporary_file, 1, CALLS_MAX);
    tcase_add_test(c, a_mark_and_its_removal_are_durable);
    tcase_add_loop_test(c, a_write_in_place_spares_a_hard_link, 0, 2);
    tcase_add_test(c, a_load_keeps_its_limit);
    tcase_add_test(c, names_find_their_kinds);
    suite_add_tcase(suite, c);

    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    const int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed > 0;
}
