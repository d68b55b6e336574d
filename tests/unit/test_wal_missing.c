/* A log that has lost a file which no other file names. It must not open as an empty or a shorter one. */
#include <chronik/wal.h>

#include "unit/node_host.h"

#define OK(call) ck_assert_msg((call) == 0, "%s", err.text)

enum { SAID_BYTES = 4000 };

static const char *path_of(const char *name) {
    static char path[160];
    snprintf(path, sizeof path, "%s/wal/%s", root, name);
    return path;
}

static const char *file_path(int number) {
    char name[32];
    snprintf(name, sizeof name, "%020d.wal", number);
    return path_of(name);
}

static void expect_refusal(int code) {
    ck_assert_int_eq(code, CHRONIK_ECORRUPT);
    ck_assert_msg(strstr(err.text, "missing") && strstr(err.text, "restore"), "%s", err.text);
}

static int open_and_close(const char *dir) {
    chronik_wal *wal;
    const int code = chronik_wal_open(dir, NULL, &err, &wal);
    if (code == 0) chronik_wal_close(wal);
    return code;
}

/* In the second turn, another start leaves a spare. */
START_TEST(a_log_without_its_first_file_is_refused_until_a_repair) {
    char dir[160];
    chronik_wal *wal;
    uint64_t index;
    snprintf(dir, sizeof dir, "%s/wal", root);
    OK(chronik_wal_open(dir, NULL, &err, &wal));
    OK(chronik_wal_stream_create(wal, 1, &err));
    OK(chronik_wal_append(wal, 1, "x", 1, &err, &index));
    OK(chronik_wal_sync(wal, &err));
    chronik_wal_close(wal);
    if (_i) OK(open_and_close(dir));
    ck_assert_int_eq(unlink(file_path(1)), 0);
    expect_refusal(open_and_close(dir));
    expect_refusal(chronik_wal_fsck(dir, 0, NULL, NULL, &err));
    OK(chronik_wal_fsck(dir, CHRONIK_WAL_FSCK_CUT, NULL, NULL, &err));
    OK(open_and_close(dir));
}
END_TEST

/* A start on a full disk leaves such a directory. */
START_TEST(a_log_without_a_commit_may_begin_with_any_number) {
    char dir[160], first[160];
    snprintf(dir, sizeof dir, "%s/wal", root);
    OK(open_and_close(dir));
    snprintf(first, sizeof first, "%s", file_path(1));
    ck_assert_int_eq(rename(first, file_path(3)), 0);
    OK(chronik_wal_fsck(dir, 0, NULL, NULL, &err));
    OK(open_and_close(dir));
}
END_TEST

/* Half of the first file is used, so the node prepares the second one. */
START_TEST(a_node_with_only_a_spare_is_refused) {
    static const char value[400000];
    const chronik_record record = {
        .size = sizeof record, .timestamp_ms = -1, .value = value, .value_len = sizeof value};
    chronik_node *node;
    OK(chronik_node_open(root, NULL, NULL, &err, &node));
    OK(chronik_topic_create_sync(node, "t", NULL, &err));
    OK(chronik_produce_sync(node, "t", 0, &record, 1, &err, NULL));
    while (access(file_path(2), F_OK) != 0) usleep(1000);
    chronik_node_free(node);
    ck_assert_int_eq(unlink(file_path(1)), 0);
    expect_refusal(chronik_node_open(root, NULL, NULL, &err, &node));
    expect_refusal(chronik_fsck(root, 0, NULL, NULL, &err));
    OK(chronik_fsck(root, CHRONIK_FSCK_CUT, NULL, NULL, &err));
    OK(chronik_node_open(root, NULL, NULL, &err, &node));
    chronik_node_free(node);
}
END_TEST

static void note_line(void *said, const char *line) {
    const size_t len = strlen(said);
    snprintf((char *)said + len, SAID_BYTES - len, "%s\n", line);
}

/* Each start writes to a new file. */
START_TEST(a_log_without_its_newest_file_is_refused_and_the_loss_is_unknown) {
    char dir[160], said[SAID_BYTES] = "";
    snprintf(dir, sizeof dir, "%s/wal", root);
    for (int life = 0; life < 2; life++) {
        chronik_wal *wal;
        uint64_t index;
        OK(chronik_wal_open(dir, NULL, &err, &wal));
        if (life == 0) OK(chronik_wal_stream_create(wal, 1, &err));
        OK(chronik_wal_append(wal, 1, "x", 1, &err, &index));
        OK(chronik_wal_sync(wal, &err));
        chronik_wal_close(wal);
    }
    ck_assert_int_eq(_i ? truncate(file_path(2), 0) : unlink(file_path(2)), 0);
    expect_refusal(open_and_close(dir));
    OK(chronik_wal_fsck(dir, CHRONIK_WAL_FSCK_CUT, note_line, said, &err));
    ck_assert_msg(strstr(said, "an unknown number of entries"), "%s", said);
    OK(open_and_close(dir));
    OK(chronik_wal_fsck(dir, 0, NULL, NULL, &err));
}
END_TEST

static void move_checkpoints(const char *from, const char *to) {
    for (int number = 1; number < 100; number++) {
        char old_path[200], new_path[200];
        snprintf(old_path, sizeof old_path, "%s/wal/%020d.%s", root, number, from);
        snprintf(new_path, sizeof new_path, "%s/wal/%020d.%s", root, number, to);
        (void)rename(old_path, new_path);
    }
}

/* The metadata's entries have left the log, so only the checkpoints know its stream. */
START_TEST(a_repair_that_cannot_give_a_start_changes_nothing) {
    static const char value[100000];
    static const char *const options[] = {"wal.rotation.size", "1000000", NULL};
    const chronik_record record = {
        .size = sizeof record, .timestamp_ms = -1, .value = value, .value_len = sizeof value};
    char said[SAID_BYTES] = "";
    chronik_node *node;
    int64_t offset;
    OK(chronik_node_open(root, options, NULL, &err, &node));
    OK(chronik_topic_create_sync(node, "t", NULL, &err));
    for (int n = 0; n < 20; n++) OK(chronik_produce_sync(node, "t", 0, &record, 1, &err, NULL));
    while (access(file_path(1), F_OK) == 0) usleep(1000);
    chronik_node_free(node);
    move_checkpoints("checkpoint", "away");
    move_checkpoints("checkpoint.copy", "copy-away");
    ck_assert_int_eq(chronik_fsck(root, CHRONIK_FSCK_CUT, note_line, said, &err), CHRONIK_ECORRUPT);
    ck_assert_msg(strstr(err.text, "the metadata is missing") && strstr(said, "cannot help"), "%s", said);
    move_checkpoints("away", "checkpoint");
    OK(chronik_node_open(root, options, NULL, &err, &node));
    OK(chronik_produce_sync(node, "t", 0, &record, 1, &err, &offset));
    ck_assert_int_eq(offset, 20);
    chronik_node_free(node);
}
END_TEST

int main(void) {
    Suite *s = suite_create("wal_missing");
    TCase *t = tcase_create("all");
    tcase_add_checked_fixture(t, root_make, root_remove);
    tcase_set_timeout(t, 120);
    tcase_add_loop_test(t, a_log_without_its_first_file_is_refused_until_a_repair, 0, 2);
    tcase_add_test(t, a_log_without_a_commit_may_begin_with_any_number);
    tcase_add_test(t, a_node_with_only_a_spare_is_refused);
    tcase_add_loop_test(t, a_log_without_its_newest_file_is_refused_and_the_loss_is_unknown, 0, 2);
    tcase_add_test(t, a_repair_that_cannot_give_a_start_changes_nothing);
    suite_add_tcase(s, t);
    SRunner *r = srunner_create(s);
    srunner_run_all(r, CK_ENV);
    const int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed != 0;
}
