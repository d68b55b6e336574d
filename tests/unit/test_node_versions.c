/* node: data directories of every version that was ever written are opened, read and written on.
 *
 * tests/unit/data/directory-N.txt holds one each, as text: `dir PATH`, `file PATH BYTES`, and below a file `POSITION HEX`
 * for whatever is not zero. A new one is made whenever a format changes, by the version before the change:
 *
 *     test_node_versions make DIR        fills a directory, and ends by SIGKILL, so that there is something to recover
 *     test_node_versions deleted DIR     does the same for format 29
 *     tests/unit/dump_directory DIR      writes it as text
 *
 * | file | written by |
 * | directory-1.txt | the WAL, packs and checkpoints of 0.1, with votes that name a node instead of a member |
 * | directory-2.txt | the first release (format 1 in lib/FORMATS.md): votes that name members, packs that a file of the log stays with |
 * | directory-3.txt | format 3: transactions, one of which is open; a log whose start expiry has moved |
 * | directory-7.txt | format 7: the same, with a user and ACLs |
 * | directory-8.txt | format 8: the same, and most records are in an object store, which is a folder of the directory |
 * | directory-9.txt | format 9: the same, with quotas |
 * | directory-29.txt | format 29: only deleted and restored topics, of which a checkpoint has some, and the log the others |
 */
#include <check.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <chronik/admin.h>

#include "kafka_txn.h"
#include "node_host.h"

enum { RECORDS = 60, VALUE_BYTES = 12000, LINE_BYTES = 1024 };

static char dir[128];
static bool stores; /* it has an object store */

static const char authorizer[] = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";

static host host_start(void) {
    chronik_config *config = config_in(dir, "wal.rotation.size", "150000");
    /* The records are years old, and nobody has asked for them to expire. */
    ck_assert_int_eq(chronik_config_set(config, "log.retention.check.interval.ms", "1", &err), 0);
    ck_assert_int_eq(chronik_config_set(config, "features.wait.ms", "0", &err), 0);
    ck_assert_int_eq(chronik_config_set(config, "offsets.topic.num.partitions", "1", &err), 0);
    ck_assert_int_eq(chronik_config_set(config, "transaction.state.log.num.partitions", "1", &err), 0);
    if (stores) {
        char url[200];
        snprintf(url, sizeof url, "file://%s/store", dir);
        (void)mkdir(url + 7, 0750);
        ck_assert_int_eq(chronik_config_set(config, "object.store.url", url, &err), 0);
        ck_assert_int_eq(chronik_config_set(config, "object.store.local.bytes", "1", &err), 0);
    }
    ck_assert_int_eq(chronik_config_set(config, "authorizer.class.name", authorizer, &err), 0);
    ck_assert_int_eq(chronik_config_set(config, "super.users", "User:ANONYMOUS", &err), 0);
    host h = host_with(config);
    host_up(&h);
    return h;
}

/* Record n of a partition: its key says so, and its value is zeros, which take no room in the text. */
static void append(host *h, int32_t partition, int n) {
    static const char zeros[VALUE_BYTES];
    char key[32];
    chronik_record r = CHRONIK_RECORD_INIT;
    snprintf(key, sizeof key, "p%d n%d", (int)partition, n);
    r.key = key, r.key_len = strlen(key), r.value = zeros, r.value_len = sizeof zeros,
    r.timestamp_ms = 1700000000000 + n;
    int64_t offset = -1;
    ck_assert_msg(chronik_produce_sync(h->node, "kept", partition, &r, 1, &err, &offset) == 0, "%s", err.text);
    ck_assert_int_eq(offset, n);
}

static const char *const for_ever[] = {"retention.ms", "-1", NULL};
static const char *const here[] = {"advertised.addr", "kafka.test:19092", NULL};

static wire client_of(const host *h) {
    wire w;
    ck_assert_int_eq(wire_open(&w, h->node, false, here, &err), 0);
    return w;
}

/* The last letters of what readers get of the topic, once nothing is open any more. */
static const char *letters_of(const host *h, const char *topic) {
    static char letters[64];
    size_t n = 0;
    int64_t next = 0, end = -1;
    while (next != end) {
        chronik_event *e;
        chronik_record r = CHRONIK_RECORD_INIT;
        ck_assert_msg(chronik_fetch_sync(h->node, topic, 0, next, NULL, &err, &e) == 0, "%s", err.text);
        while (chronik_event_record(e, &r) == 1) letters[n++] = *(const char *)r.value;
        next = chronik_event_next_offset(e);
        end = chronik_event_end_offset(e);
        chronik_event_free(e);
    }
    letters[n] = 0;
    return letters;
}

/* One transaction is committed, one aborted, one left open. */
static void fill_transactions(const host *h) {
    chronik_topic_options o = CHRONIK_TOPIC_OPTIONS_INIT;
    o.partitions = 1;
    o.settings = for_ever;
    ck_assert_int_eq(chronik_topic_create_sync(h->node, "txn", &o, &err), 0);
    wire w = client_of(h);
    for (int i = 0; i < 3; i++) {
        txn_producer p = txn_begin(&w, i == 0 ? "a" : i == 1 ? "b" : "c", "txn");
        txn_produce(&w, &p, i == 0 ? "A" : i == 1 ? "b" : "c");
        txn_offset(&w, &p, "group", i + 7);
        if (i < 2) txn_end(&w, &p, i == 0);
    }
    wire_close(&w);
}

static void check_transactions(const host *h, int round) {
    static const char *const letters[] = {"A", "AD", "ADD"};
    ck_assert_str_eq(letters_of(h, "txn"), letters[round]); /* what was open has timed out */
    wire w = client_of(h);
    ck_assert_int_eq(txn_offset_of(&w, "group", "txn"), round == 0 ? 7 : 19 + round);
    txn_producer p = txn_begin(&w, "c", "txn");
    txn_produce(&w, &p, "D");
    txn_offset(&w, &p, "group", 20 + round);
    txn_end(&w, &p, true);
    wire_close(&w);
}

/* A user, and who may do what. */
static void fill_rights(const host *h) {
    static const uint8_t salted[32] = "not a password";
    cnk_alter_user_scram_credentials_request_scram_credential_upsertion user = {.name = CNK_KAFKA_STRING("kept"),
                                                                                .mechanism = 1,
                                                                                .iterations = 4096,
                                                                                .salt = {salted, 8},
                                                                                .salted_password = {salted, 32}};
    cnk_alter_user_scram_credentials_request users = {.upsertions = {&user, 1}};
    cnk_alter_user_scram_credentials_response known;
    cnk_create_acls_request_acl_creation acls[] = {
        {2, CNK_KAFKA_STRING("kept"), 3, CNK_KAFKA_STRING("User:kept"), CNK_KAFKA_STRING("*"), 3, 3},
        {3, CNK_KAFKA_STRING("k"), 4, CNK_KAFKA_STRING("User:*"), CNK_KAFKA_STRING("10.0.0.0/8"), 2, 2}};
    cnk_create_acls_request rights = {{acls, 2}};
    cnk_create_acls_response made;
    wire w = client_of(h);
    ck_assert(wire_ask(&w, CNK_KAFKA_API_ALTER_USER_SCRAM_CREDENTIALS, 0, &users, &known));
    ck_assert_int_eq(known.results.items[0].error_code, 0);
    ck_assert(wire_ask(&w, CNK_KAFKA_API_CREATE_ACLS, 3, &rights, &made));
    for (int i = 0; i < 2; i++) ck_assert_int_eq(made.results.items[i].error_code, 0);
    wire_close(&w);
}

static void check_rights(const host *h) {
    cnk_describe_acls_request all;
    cnk_describe_acls_response rights;
    cnk_describe_user_scram_credentials_request each = {{NULL, 0}};
    cnk_describe_user_scram_credentials_response users;
    cnk_kafka_defaults(cnk_describe_acls_request_message.root, &all);
    all.resource_type_filter = all.pattern_type_filter = all.operation = all.permission_type = 1;
    all.resource_name_filter = all.principal_filter = all.host_filter = CNK_KAFKA_STRING_NULL;
    wire w = client_of(h);
    ck_assert(wire_ask(&w, CNK_KAFKA_API_DESCRIBE_ACLS, 3, &all, &rights));
    ck_assert_int_eq(rights.resources.count, 2);
    ck_assert_int_eq(rights.resources.items[1].pattern_type, 4);
    ck_assert_int_eq(rights.resources.items[1].acls.items[0].host.len, (int)strlen("10.0.0.0/8"));
    ck_assert(wire_ask(&w, CNK_KAFKA_API_DESCRIBE_USER_SCRAM_CREDENTIALS, 0, &each, &users));
    ck_assert_int_eq(users.results.count, 1);
    ck_assert_int_eq(users.results.items[0].credential_infos.items[0].iterations, 4096);
    wire_close(&w);
}

static void fill_quotas(const host *h) {
    cnk_alter_client_quotas_request_entity_data who = {CNK_KAFKA_STRING("user"), CNK_KAFKA_STRING("kept")};
    cnk_alter_client_quotas_request_op_data op = {CNK_KAFKA_STRING("consumer_byte_rate"), 1e12, false};
    cnk_alter_client_quotas_request_entry_data entry = {.entity = {&who, 1}, .ops = {&op, 1}};
    cnk_alter_client_quotas_request quotas = {.entries = {&entry, 1}};
    cnk_alter_client_quotas_response made;
    wire w = client_of(h);
    ck_assert(wire_ask(&w, CNK_KAFKA_API_ALTER_CLIENT_QUOTAS, 1, &quotas, &made));
    ck_assert_int_eq(made.entries.items[0].error_code, 0);
    wire_close(&w);
}

static void check_quotas(const host *h) {
    cnk_describe_client_quotas_request all = {.strict = false};
    cnk_describe_client_quotas_response quotas;
    wire w = client_of(h);
    ck_assert(wire_ask(&w, CNK_KAFKA_API_DESCRIBE_CLIENT_QUOTAS, 1, &all, &quotas));
    ck_assert_int_eq(quotas.entries.count, 1);
    ck_assert_int_eq(quotas.entries.items[0].entity.items[0].entity_name.len, (int)strlen("kept"));
    ck_assert(quotas.entries.items[0].values.items[0].value == 1e12);
    wire_close(&w);
}

/* All of it is old. */
static void fill_expired(const host *h) {
    static const char *const settings[] = {"retention.ms", "1000", NULL};
    chronik_topic_options o = CHRONIK_TOPIC_OPTIONS_INIT;
    chronik_record r = CHRONIK_RECORD_INIT;
    o.partitions = 1;
    o.settings = settings;
    ck_assert_int_eq(chronik_topic_create_sync(h->node, "old", &o, &err), 0);
    r.value = "x", r.value_len = 1, r.timestamp_ms = 1700000000000;
    for (int i = 0; i < 5; i++)
        ck_assert_msg(chronik_produce_sync(h->node, "old", 0, &r, 1, &err, NULL) == 0, "%s", err.text);
}

static void check_expired(const host *h) {
    chronik_event *e;
    ck_assert_int_eq(chronik_fetch_sync(h->node, "old", 0, 0, NULL, &err, &e), CHRONIK_EOFFSETRANGE);
    ck_assert_msg(strstr(err.text, "5 to 5") != NULL, "%s", err.text);
}

START_TEST(fill) {
    ck_assert(mkdir(dir, 0750) == 0 || access(dir, F_OK) == 0);
    stores = true;
    host h = host_start();
    chronik_topic_options o = CHRONIK_TOPIC_OPTIONS_INIT;
    o.partitions = 2;
    o.settings = for_ever;
    ck_assert_int_eq(chronik_topic_create_sync(h.node, "kept", &o, &err), 0);
    fill_expired(&h);
    fill_transactions(&h);
    fill_rights(&h);
    fill_quotas(&h);
    for (int n = 0; n < RECORDS / 2; n++)
        for (int p = 0; p < 2; p++) append(&h, p, n);
    host_end(&h);
    h = host_start();
    for (int n = RECORDS / 2; n < RECORDS; n++)
        for (int p = 0; p < 2; p++) append(&h, p, n);
    (void)sleep(6); /* sealed files become packs meanwhile, and these become objects */
    (void)kill(getpid(), SIGKILL);
}
END_TEST

static void check_partition(host *h, int32_t partition, int count) {
    int64_t next = 0;
    while (next < count) {
        chronik_event *e;
        chronik_record r = CHRONIK_RECORD_INIT;
        ck_assert_msg(chronik_fetch_sync(h->node, "kept", partition, next, NULL, &err, &e) == 0, "%s", err.text);
        int64_t before = next;
        for (; chronik_event_record(e, &r) == 1; next++) {
            char key[32];
            snprintf(key, sizeof key, "p%d n%d", (int)partition, (int)next);
            ck_assert_int_eq(r.offset, next);
            ck_assert_int_eq(r.timestamp_ms, 1700000000000 + next);
            ck_assert_uint_eq(r.key_len, strlen(key));
            ck_assert_int_eq(memcmp(r.key, key, r.key_len), 0);
            ck_assert_uint_eq(r.value_len, VALUE_BYTES);
        }
        chronik_event_free(e);
        ck_assert_int_gt(next, before);
    }
    ck_assert_int_eq(next, count);
}

/* ---- from text to a directory ---- */

static unsigned nibble(char c) { return (unsigned)(c <= '9' ? c - '0' : c - 'a' + 10); }

static void put_bytes(FILE *f, char *line) {
    uint8_t bytes[LINE_BYTES / 2];
    char *hex = strchr(line, ' ') + 1;
    size_t n = strcspn(hex, "\n") / 2;
    for (size_t i = 0; i < n; i++) bytes[i] = (uint8_t)(nibble(hex[2 * i]) << 4 | nibble(hex[2 * i + 1]));
    ck_assert_int_eq(fseek(f, strtol(line, NULL, 10), SEEK_SET), 0);
    ck_assert_uint_eq(fwrite(bytes, 1, n, f), n);
}

static void build(const char *text) {
    char line[LINE_BYTES], name[200], path[400];
    long size;
    const char *from = getenv("CNK_ROOT");
    snprintf(path, sizeof path, "%s/%s", from ? from : ".", text);
    FILE *in = fopen(path, "r"), *f = NULL;
    ck_assert_msg(in != NULL, "%s is missing", path);
    ck_assert_int_eq(mkdir(dir, 0750), 0);
    while (fgets(line, sizeof line, in)) {
        if (line[0] == '#') continue;
        if (sscanf(line, "dir %199s", name) == 1) {
            snprintf(path, sizeof path, "%s/%s", dir, name);
            ck_assert_int_eq(mkdir(path, 0750), 0);
        } else if (sscanf(line, "file %199s %ld", name, &size) == 2) {
            snprintf(path, sizeof path, "%s/%s", dir, name);
            if (f) fclose(f);
            f = fopen(path, "w");
            ck_assert_ptr_nonnull(f);
            ck_assert_int_eq(ftruncate(fileno(f), size), 0);
        } else {
            put_bytes(f, line);
        }
    }
    if (f) fclose(f);
    fclose(in);
}

/* Also where the directory was made before that was noted. A start without the log changes nothing. */
static void check_that_a_missing_log_is_missed(void) {
    char from[200], packs[200], to[200];
    snprintf(from, sizeof from, "%s/wal", dir);
    snprintf(packs, sizeof packs, "%s/packs", dir);
    snprintf(to, sizeof to, "%s-kept", dir);
    ck_assert_int_eq(rename(from, to), 0);
    char command[450];
    snprintf(command, sizeof command, "mv '%s' '%s-packs'", packs, dir);
    ck_assert_int_eq(system(command), 0);
    host h = host_with(config_in(dir, "wal.rotation.size", "150000"));
    ck_assert_int_eq(chronik_node_start(h.node, &err), 0);
    ck_assert_int_eq(chronik_node_wait_ready(h.node, 20000, &err), CHRONIK_ECORRUPT);
    ck_assert_msg(strstr(err.text, from) && strstr(err.text, "missing"), "%s", err.text);
    chronik_node_free(h.node);
    chronik_queue_free(h.queue);
    chronik_config_free(h.config);
    ck_assert_int_ne(access(from, F_OK), 0);
    ck_assert_int_eq(chronik_fsck(dir, 0, NULL, NULL, &err), CHRONIK_ECORRUPT);
    ck_assert_msg(strstr(err.text, from) && strstr(err.text, "missing"), "%s", err.text);
    ck_assert_int_eq(rename(to, from), 0);
    snprintf(command, sizeof command, "mv '%s-packs' '%s'", dir, packs);
    ck_assert_int_eq(system(command), 0);
    h = host_start();
    check_partition(&h, 0, RECORDS + 3);
    host_end(&h);
}

static const char *const versions[] = {"tests/unit/data/directory-1.txt", "tests/unit/data/directory-2.txt",
                                       "tests/unit/data/directory-3.txt", "tests/unit/data/directory-7.txt",
                                       "tests/unit/data/directory-8.txt", "tests/unit/data/directory-9.txt"};
enum { WITH_TRANSACTIONS = 2, WITH_RIGHTS = 3, WITH_STORE = 4, WITH_QUOTAS = 5 }; /* from these on */

START_TEST(a_directory_of_each_version_opens_and_goes_on) {
    build(versions[_i]);
    stores = _i >= WITH_STORE;
    for (int round = 0; round < 3; round++) {
        host h = host_start();
        for (int p = 0; p < 2; p++) check_partition(&h, p, RECORDS + round);
        for (int p = 0; p < 2; p++) append(&h, p, RECORDS + round);
        if (_i >= WITH_TRANSACTIONS) {
            check_expired(&h);
            check_transactions(&h, round);
        }
        if (_i >= WITH_RIGHTS) check_rights(&h);
        if (_i >= WITH_QUOTAS) check_quotas(&h);
        host_end(&h);
    }
    check_that_a_missing_log_is_missed();
}
END_TEST

static void make_and_delete(const host *h, const char *topic, const char *letter) {
    static const char *const settings[] = {"retention.ms", "-1", "undo.ms", "9000000000000", NULL};
    chronik_topic_options o = CHRONIK_TOPIC_OPTIONS_INIT;
    chronik_record r = CHRONIK_RECORD_INIT;
    o.partitions = 1;
    o.settings = settings;
    r.value = letter, r.value_len = 1;
    ck_assert_int_eq(chronik_topic_create_sync(h->node, topic, &o, &err), 0);
    ck_assert_int_eq(chronik_produce_sync(h->node, topic, 0, &r, 1, &err, &(int64_t){0}), 0);
    ck_assert_int_eq(chronik_topic_delete_sync(h->node, topic, &err), 0);
}

static int restore(const host *h, const char *topic, unsigned flags) {
    return chronik_topic_restore_sync(h->node, topic, NULL, NULL, flags, &err, NULL);
}

static const char *const twice_deleted[] = {"checkpointed", "logged"};

START_TEST(fill_deleted) {
    ck_assert(mkdir(dir, 0750) == 0 || access(dir, F_OK) == 0);
    for (int i = 0; i < 2; i++) {
        host h = host_start();
        make_and_delete(&h, twice_deleted[i], "a");
        make_and_delete(&h, twice_deleted[i], "b");
        ck_assert_int_eq(restore(&h, twice_deleted[i], 0), 0);
        if (i == 0) host_end(&h);
    }
    (void)kill(getpid(), SIGKILL);
}
END_TEST

START_TEST(deleted_topics_of_format_29_can_be_restored) {
    build("tests/unit/data/directory-29.txt");
    stores = false;
    for (int round = 0; round < 3; round++) {
        host h = host_start();
        for (int i = 0; i < 2; i++) {
            ck_assert_str_eq(letters_of(&h, twice_deleted[i]), round % 2 ? "a" : "b");
            ck_assert_int_eq(restore(&h, twice_deleted[i], 0), CHRONIK_ETOPICEXISTS);
            ck_assert_int_eq(restore(&h, twice_deleted[i], CHRONIK_RESTORE_REPLACE), 0);
        }
        host_end(&h);
    }
}
END_TEST

static const char *made; /* the directory to be made, instead of the tests */

static void setup(void) {
    if (made) {
        snprintf(dir, sizeof dir, "%s", made);
        return;
    }
    root_make();
    snprintf(dir, sizeof dir, "%s/data", root);
}

static void teardown(void) {
    if (!made) root_remove();
}

int main(int argc, char **argv) {
    const bool deleted = argc == 3 && strcmp(argv[1], "deleted") == 0;
    made = deleted || (argc == 3 && strcmp(argv[1], "make") == 0) ? argv[2] : NULL;
    Suite *s = suite_create("node_versions");
    TCase *tc = tcase_create("versions");
    tcase_add_checked_fixture(tc, setup, teardown);
    tcase_set_timeout(tc, 0);
    if (made)
        tcase_add_test(tc, deleted ? fill_deleted : fill);
    else
        tcase_add_loop_test(tc, a_directory_of_each_version_opens_and_goes_on, 0,
                            (int)(sizeof versions / sizeof versions[0]));
    if (!made) tcase_add_test(tc, deleted_topics_of_format_29_can_be_restored);
    suite_add_tcase(s, tc);
    SRunner *runner = srunner_create(s);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed ? 1 : 0;
}
