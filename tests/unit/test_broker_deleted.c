/* Deleting, restoring and purging topics: a broker in the simulated world, with three shards and an object store. */
#include "broker/admin/op_acls.h"
#include "broker/admin/op_deleted.h"
#include "broker/shard/rights.h"
#include "broker/shard/shard.h"
#include "broker_sim.h"

enum { VALUE_BYTES = 5000 };

static void setup(void) {
    world_new();
    w.options.undo_founding_ms = 24 * HOUR;
    w.store = sim_store_new(1);
    w.local_bytes = 1;
    w.seal_after_ms = 60000;
    w.options.store_segment_bytes = 20000;
    partition_count = 1;
    boot(SHARDS_MAX);
}

static cnk_shard *first(void) { return cnk_broker_shard(w.broker, 0); }
static const cnk_meta_image *image(void) { return cnk_shard_image(first()); }

static cnk_uuid make(void) {
    make_topic();
    return topic.topic_id;
}

static int put(char letter) {
    char value[VALUE_BYTES];
    cnk_batch_builder b;
    memset(value, letter, sizeof value);
    const cnk_record_spec r = {
        .timestamp = now_ms(), .key = "k", .key_len = 1, .value = value, .value_len = sizeof value};
    cnk_batch_builder_init(&b, CNK_CODEC_NONE, CNK_CODEC_LEVEL_DEFAULT, 0);
    ck_assert_int_eq(cnk_batch_builder_add(&b, &r), 0);
    cnk_writer_growing(&bytes, 0);
    ck_assert_int_eq(cnk_batch_builder_finish(&b, &bytes), 0);
    cnk_batch_builder_free(&b);
    part = (cnk_produce_part){.route.topic = {"t", 1}, .data = bytes.data, .len = (uint32_t)bytes.len};
    do_it(run_produce);
    cnk_writer_free(&bytes);
    return part.error;
}

static void put_all(const char *letters) {
    for (; *letters; letters++) ck_assert_int_eq(put(*letters), 0);
}

static cnk_fetch_part fetched;
static cnk_fetch fetch;
static bool has_fetched;
static void fetch_done(cnk_fetch *op) { (void)op, has_fetched = true; }
static void start_fetch(void *arg) { (void)arg, has_fetched = cnk_broker_fetch(first(), &fetch) == CNK_DONE; }
static void end_fetch(void *arg) { (void)arg, cnk_broker_fetch_end(&fetch); }

static void begin_fetch(int64_t offset, int32_t wait_ms) {
    fetched = (cnk_fetch_part){.route.topic = {"t", 1}, .leader_epoch = -1, .offset = offset, .bytes_max = 1};
    fetch = (cnk_fetch){
        .bytes_max = 1, .min_bytes = 1, .max_wait_ms = wait_ms, .parts = &fetched, .part_count = 1, .done = fetch_done};
    sim_world_on(w.sim, 0, start_fetch, NULL);
}

/* Returns a letter for each record. */
static const char *letters(void) {
    static char all[64];
    for (size_t n = 0;; n++) {
        begin_fetch((int64_t)n, 0);
        ck_assert(sim_world_run_until(w.sim, is, &has_fetched, 100 * SIM_SECOND));
        ck_assert_int_eq(fetched.error, 0);
        const struct iovec *last = fetched.bytes ? &fetched.slices[fetched.slice_count - 1] : NULL;
        all[n] = last ? ((const char *)last->iov_base)[last->iov_len - 2] : 0;
        sim_world_on(w.sim, 0, end_fetch, NULL);
        if (all[n] == 0) return all;
    }
}

static cnk_delete_topic deleted;
static cnk_delete_topics deletion;
static void deletion_done(cnk_delete_topics *op) { (void)op, w.over = true; }
static void run_delete(void) { ck_assert_int_eq(cnk_broker_delete_topics(first(), &deletion), CNK_PENDING); }
static void delete_as(const cnk_context *context, bool for_good) {
    deleted = (cnk_delete_topic){.name = {"t", 1}};
    deletion = (cnk_delete_topics){.context = context,
                                   .timeout_ms = 60000,
                                   .topics = &deleted,
                                   .topic_count = 1,
                                   .purge = for_good,
                                   .done = deletion_done};
    do_it(run_delete);
    ck_assert_int_eq(deleted.error, 0);
    ck_assert((deleted.final == NULL) == (deleted.restorable_until_ms != 0));
}
static void delete_topic(bool for_good) { delete_as(NULL, for_good); }

static cnk_restore_topic restoring;
static bool has_restored;
static void restore_done(cnk_restore_topic *op) { (void)op, has_restored = true; }
static void start_restore(void *arg) { ck_assert_int_eq(cnk_broker_restore_topic(arg, &restoring), CNK_PENDING); }
static void begin_restore(cnk_restore_topic op, unsigned shard) {
    restoring = op;
    restoring.name = op.name.p ? op.name : cnk_text_of("t");
    restoring.timeout_ms = 60000;
    restoring.done = restore_done;
    has_restored = false;
    sim_world_on(w.sim, shard, start_restore, cnk_broker_shard(w.broker, shard));
}
static int restore(cnk_restore_topic op) {
    begin_restore(op, w.shards - 1);
    ck_assert(sim_world_run_until(w.sim, is, &has_restored, 100 * SIM_SECOND));
    return restoring.error;
}
#define RESTORE(...) restore((cnk_restore_topic){__VA_ARGS__})

static cnk_purge_topic purged;
static cnk_purge_topics purging;
static void purge_done(cnk_purge_topics *op) { (void)op, w.over = true; }
static void run_purge(void) { ck_assert_int_eq(cnk_broker_purge_topics(first(), &purging), CNK_PENDING); }
static int purge(cnk_uuid id, int64_t deleted_ms) {
    purged = (cnk_purge_topic){.topic_id = id, .deleted_ms = deleted_ms};
    purging = (cnk_purge_topics){
        .timeout_ms = 60000, .reason = "a test", .topics = &purged, .topic_count = 1, .done = purge_done};
    do_it(run_purge);
    return purged.error;
}

static int count_object(void *arg, const chronik_store_object *object) { return (void)object, ++*(size_t *)arg, 0; }
static size_t objects(void) {
    sim_store_door door = {.store = w.store};
    const cnk_store store = sim_store_of(&door);
    size_t count = 0;
    ck_assert_int_eq(store.ops->list(store.self, "segments/t/", NULL, count_object, &count, NULL), 0);
    return count;
}

static cnk_alter_acls granting;
static void grant_done(cnk_alter_acls *op) { (void)op, w.over = true; }
static void run_grant(void) { ck_assert_int_eq(cnk_broker_alter_acls(first(), &granting), CNK_PENDING); }
static void grant(const char *user, cnk_right right, cnk_resource resource) {
    const cnk_text name = cnk_text_of(resource == CNK_RESOURCE_CLUSTER ? CNK_CLUSTER_NAME : "t");
    cnk_acl acl = {(uint8_t)resource, CNK_PATTERN_LITERAL, (uint8_t)right, CNK_PERMISSION_ALLOW, name,
                   cnk_text_of(user), cnk_text_of("*")};
    granting = (cnk_alter_acls){.timeout_ms = 60000, .acls = &acl, .count = 1, .done = grant_done};
    do_it(run_grant);
    ck_assert_int_eq(granting.error, 0);
}

/* The context serves one call on that shard. */
static const cnk_context *as_user(const char *user, unsigned shard) {
    static const cnk_authorizer authorizer = {.enforced = true, .super_users = ""};
    static cnk_asker asker;
    static cnk_context context;
    context = (cnk_context){.principal = cnk_text_of(user), .asker = &asker};
    cnk_shard_asker_init(&asker, &authorizer, cnk_broker_shard(w.broker, shard), context.principal,
                         cnk_text_of("here"));
    return &context;
}
#define RESTORE_AS(user, ...) RESTORE(.context = as_user(user, w.shards - 1), __VA_ARGS__)

static int32_t epoch(void) {
    return cnk_leader_of(cnk_meta_topic_by_name(image(), "t", 1)->partitions[0].leader).epoch;
}

/* ---- tests -------------------------------------------------------------------------------------------------------- */

START_TEST(a_topic_comes_back_after_hours_and_restarts) {
    const cnk_uuid id = make();
    put_all("abcdefghijklmnopqrstuvwxyz");
    sim_world_run(w.sim, 200 * SIM_SECOND);
    ck_assert_uint_gt(objects(), 0);
    put_all("AB");
    delete_topic(false);
    ck_assert_int_eq(deleted.restorable_until_ms, image()->by_deletion[0]->deleted->deleted_ms + 24 * HOUR);
    ck_assert_int_eq(put('x'), CHRONIK_EUNKNOWNTOPIC);
    for (unsigned shards = 1; shards <= SHARDS_MAX; shards++) {
        again(shards);
        sim_world_run(w.sim, HOURS(1));
    }
    ck_assert_int_eq(RESTORE(.validate_only = true), 0);
    ck_assert_int_eq(put('x'), CHRONIK_EUNKNOWNTOPIC);
    ck_assert_int_eq(RESTORE(.replace = false), 0);
    ck_assert(cnk_uuid_equal(&restoring.topic_id, &id) && restoring.partitions == 1);
    put_all("C");
    again(2);
    ck_assert_str_eq(letters(), "abcdefghijklmnopqrstuvwxyzABC");
    ck_assert_int_eq(RESTORE(.replace = false), CHRONIK_EUNKNOWNTOPIC);
}
END_TEST

START_TEST(a_purge_leaves_nothing_and_spares_the_newer_topic) {
    const cnk_uuid id = make();
    put_all("abcdefghijklmnopqrstuvwxyz");
    sim_world_run(w.sim, 200 * SIM_SECOND);
    delete_topic(false);
    set("remote.storage.enable", "false");
    const cnk_uuid newer = make();
    put_all("N");
    ck_assert_int_eq(purge(newer, 0), CHRONIK_EUNKNOWNTOPICID);
    ck_assert_uint_gt(objects(), 0);
    ck_assert_int_eq(purge(id, 0), 0);
    ck_assert_int_eq(RESTORE(.topic_id = id, .replace = true), CHRONIK_EUNKNOWNTOPICID);
    sim_world_run(w.sim, HOURS(2));
    ck_assert_uint_eq(objects(), 0);
    ck_assert_str_eq(letters(), "N");
}
END_TEST

/* Both are proposed before either is committed. */
START_TEST(a_purge_misses_a_topic_that_is_being_restored) {
    const cnk_uuid id = make();
    put_all("a");
    delete_topic(false);
    const int64_t deleted_ms = image()->by_deletion[0]->deleted->deleted_ms;
    begin_restore((cnk_restore_topic){0}, 0);
    ck_assert_int_eq(purge(id, 0), CHRONIK_EUNKNOWNTOPICID);
    ck_assert(sim_world_run_until(w.sim, is, &has_restored, 100 * SIM_SECOND));
    ck_assert_str_eq(letters(), "a");
    sim_world_run(w.sim, SIM_SECOND);
    delete_topic(false);
    ck_assert_int_eq(purge(id, deleted_ms), CHRONIK_EUNKNOWNTOPICID);
    ck_assert_uint_eq(image()->deleted_count, 1);
}
END_TEST

START_TEST(a_replacement_keeps_both_topics_and_raises_the_epochs) {
    const cnk_uuid old = make();
    put_all("old");
    delete_topic(false);
    set("undo.ms", "0");
    const cnk_uuid newer = make();
    put_all("new");
    const int32_t seen = epoch();
    ck_assert_int_eq(RESTORE(.replace = false), CHRONIK_ETOPICEXISTS);
    ck_assert(cnk_uuid_equal(&restoring.other_id, &newer));
    ck_assert_int_eq(RESTORE(.name = {"u", 1}, .topic_id = old), CHRONIK_EUNKNOWNTOPICID);
    ck_assert_int_eq(RESTORE(.replace = true), 0);
    ck_assert(cnk_uuid_equal(&restoring.other_id, &newer));
    if (_i) again(2);
    put_all("!");
    ck_assert_int_gt(epoch(), seen);
    ck_assert_str_eq(letters(), "old!");
    const int32_t seen_next = epoch();
    ck_assert_int_eq(RESTORE(.replace = true), 0);
    put_all("?");
    ck_assert_int_gt(epoch(), seen_next);
    ck_assert_str_eq(letters(), "new?");
}
END_TEST

static void run_create_and_replace(void) {
    ck_assert_int_eq(cnk_broker_create_topics(first(), &create), CNK_PENDING);
    start_restore(first());
}

/* Both are proposed before either is committed. Only an automatic creation accepts a topic that it has not created. */
START_TEST(a_restore_replaces_a_topic_that_is_being_created) {
    const cnk_uuid old = make();
    put_all("old");
    delete_topic(false);

    topic = (cnk_create_topic){.name = {"t", 1}, .partitions = -1, .replication = -1};
    create = (cnk_create_topics){
        .timeout_ms = 60000, .automatic = _i, .topics = &topic, .topic_count = 1, .done = create_done};
    restoring = (cnk_restore_topic){.name = {"t", 1}, .replace = true, .timeout_ms = 60000, .done = restore_done};
    has_restored = false;
    do_it(run_create_and_replace);
    ck_assert(sim_world_run_until(w.sim, is, &has_restored, 100 * SIM_SECOND));

    ck_assert_int_eq(restoring.error, 0);
    ck_assert_int_eq(topic.error, _i ? 0 : CHRONIK_EUNKNOWNTOPIC);
    if (_i) ck_assert(cnk_uuid_equal(&topic.topic_id, &old) && topic.partitions_made == 0);
    ck_assert_str_eq(letters(), "old");
}
END_TEST

static uint64_t free_bytes;
static int space(void *arg, uint64_t *ret_total, uint64_t *ret_free) {
    (void)arg;
    *ret_total = 1000000;
    *ret_free = free_bytes;
    return 0;
}

START_TEST(a_replacement_that_would_lose_the_newer_topic_is_refused) {
    free_bytes = 900000;
    w.options.space = space;
    again(2);
    (void)make();
    put_all("o");
    delete_topic(false);
    set("remote.storage.enable", "false");
    (void)make();
    put_all("abcdefghij");
    free_bytes = 100000;
    for (int dry = 0; dry < 2; dry++) {
        ck_assert_int_eq(RESTORE(.replace = true, .validate_only = dry), CHRONIK_EPOLICY);
        ck_assert_ptr_nonnull(strstr(restoring.error_text, "Make room"));
    }
    ck_assert_str_eq(letters(), "abcdefghij");
    free_bytes = 900000;
    ck_assert_int_eq(RESTORE(.replace = true), 0);
    ck_assert_str_eq(letters(), "o");
    free_bytes = 100000;
    ck_assert_int_eq(RESTORE(.replace = true), 0); /* the small topic fits */
    sim_world_run(w.sim, HOURS(1));
    ck_assert_str_eq(letters(), "abcdefghij");
    ck_assert_uint_eq(image()->deleted_count, 1);
}
END_TEST

START_TEST(a_purged_topics_objects_wait_for_kept_backups) {
    w.options.backup_keep_ms = 4 * HOUR;
    again(1);
    (void)make();
    put_all("abcdefghijklmnopqrstuvwxyz");
    sim_world_run(w.sim, 200 * SIM_SECOND);
    const size_t before = objects();
    ck_assert_uint_gt(before, 0);
    delete_topic(true);
    sim_world_run(w.sim, HOURS(4) + 1800 * SIM_SECOND); /* they get an hour more than the backups */
    ck_assert_uint_eq(objects(), before);
    sim_world_run(w.sim, HOURS(1));
    ck_assert_uint_eq(objects(), 0);
}
END_TEST

/* The first turn has retention, and the second has compaction. A node that may write shows that they are due. */
START_TEST(a_read_only_node_keeps_all_records) {
    if (_i) set("cleanup.policy", "compact");
    if (_i) set("min.cleanable.dirty.ratio", "0");
    set(_i ? "min.compaction.lag.ms" : "retention.ms", "1800000");
    (void)make();
    put_all("abcdefghijklmnopqrstuvwxyz");
    w.read_only = true;
    again(1);
    sim_world_run(w.sim, HOURS(2));
    ck_assert_str_eq(letters(), "abcdefghijklmnopqrstuvwxyz");
    w.read_only = false;
    again(1);
    sim_world_run(w.sim, HOURS(2));
    if (_i) {
        ck_assert_int_ne(letters()[0], 'a');
        return;
    }
    begin_fetch(0, 0);
    ck_assert(sim_world_run_until(w.sim, is, &has_fetched, 100 * SIM_SECOND));
    ck_assert_int_eq(fetched.error, CHRONIK_EOFFSETRANGE);
    sim_world_on(w.sim, 0, end_fetch, NULL);
}
END_TEST

START_TEST(a_restore_changes_options_in_the_same_commit) {
    const cnk_topic_setting wrong = {{"retention.ms", 12}, {"soon", 4}};
    const cnk_topic_setting changes[] = {{{"retention.ms", 12}, {"-1", 2}}, {{"segment.ms", 10}, {NULL, 0}}};
    set("max.message.bytes", "77777");
    set("segment.ms", "5");
    (void)make();
    delete_topic(false);
    const uint64_t version = image()->version;
    ck_assert_int_eq(RESTORE(.settings = &wrong, .setting_count = 1), CHRONIK_EINVALIDCONFIG);
    ck_assert_int_eq(RESTORE(.settings = changes, .setting_count = 2), 0);
    ck_assert_uint_eq(image()->version, version + 1);
    const cnk_meta_topic *t = cnk_meta_topic_by_name(image(), "t", 1);
    ck_assert(t->config_count == 2 && t->settings.own_ms && t->settings.max_message_bytes == 77777);
}
END_TEST

START_TEST(only_the_deleter_or_an_administrator_restores) {
    const cnk_topic_setting change = {{"retention.ms", 12}, {"-1", 2}};
    (void)make();
    put_all("a");
    grant("User:deleter", CNK_RIGHT_DELETE, CNK_RESOURCE_TOPIC);
    grant("User:owner", CNK_RIGHT_ALL, CNK_RESOURCE_TOPIC);
    grant("User:admin", CNK_RIGHT_ALTER, CNK_RESOURCE_CLUSTER);
    delete_as(as_user("User:deleter", 0), false);
    again(2);
    ck_assert_int_eq(RESTORE_AS("User:owner", .replace = false), CHRONIK_ETOPICAUTH);
    ck_assert_int_eq(RESTORE_AS("User:deleter", .replace = false), CHRONIK_ETOPICAUTH);
    grant("User:deleter", CNK_RIGHT_CREATE, CNK_RESOURCE_TOPIC);
    ck_assert_int_eq(RESTORE_AS("User:deleter", .settings = &change, .setting_count = 1), CHRONIK_ETOPICAUTH);
    ck_assert_int_eq(RESTORE_AS("User:deleter", .replace = false), 0);
    delete_topic(false);
    ck_assert_int_eq(RESTORE_AS("User:deleter", .replace = false), CHRONIK_ETOPICAUTH);
    ck_assert_int_eq(RESTORE_AS("User:admin", .replace = true), CHRONIK_ETOPICAUTH);
    ck_assert_int_eq(RESTORE_AS("User:admin", .replace = false), 0);
    ck_assert_str_eq(letters(), "a");
}
END_TEST

START_TEST(a_deletion_ends_a_waiting_fetch) {
    (void)make();
    begin_fetch(0, 600000);
    sim_world_run(w.sim, SIM_SECOND);
    ck_assert(!has_fetched);
    delete_topic(_i);
    ck_assert(sim_world_run_until(w.sim, is, &has_fetched, SIM_SECOND));
    ck_assert_int_eq(fetched.error, CHRONIK_EUNKNOWNTOPIC);
    sim_world_on(w.sim, 0, end_fetch, NULL);
}
END_TEST

START_TEST(a_final_deletion_needs_no_feature) {
    static const cnk_final reasons[] = {CNK_FINAL_OFF, CNK_FINAL_PURGED};
    const cnk_final why = reasons[_i];
    w.options.retention_check_ms = 0;
    down(true);
    sim_disk_free(w.disk);
    sim_store_free(w.store);
    w.disk = sim_disk_new(1, NULL);
    w.store = NULL;
    boot(1);
    if (why == CNK_FINAL_OFF) set("undo.ms", "0");
    (void)make();
    delete_topic(why == CNK_FINAL_PURGED);
    ck_assert_pstr_eq(deleted.final, cnk_meta_final_text(why));
    ck_assert(image()->held_count == 0 && image()->features[CNK_FEATURE_UNDO] == 0);
}
END_TEST

/* The default is the founding's, whatever later starts are given. */
START_TEST(only_a_founding_fixes_the_default) {
    w.options.undo_founding_ms = HOUR;
    again(1);
    (void)make();
    ck_assert_int_eq(image()->by_name[0]->settings.undo_ms, 24 * HOUR);
}
END_TEST

int main(void) {
    Suite *s = suite_create("broker_deleted");
    TCase *tc = tcase_create("deleted");
    tcase_add_checked_fixture(tc, setup, teardown);
    tcase_set_timeout(tc, 0);
    tcase_add_test(tc, a_topic_comes_back_after_hours_and_restarts);
    tcase_add_test(tc, a_purge_leaves_nothing_and_spares_the_newer_topic);
    tcase_add_test(tc, a_purge_misses_a_topic_that_is_being_restored);
    tcase_add_loop_test(tc, a_replacement_keeps_both_topics_and_raises_the_epochs, 0, 2);
    tcase_add_loop_test(tc, a_restore_replaces_a_topic_that_is_being_created, 0, 2);
    tcase_add_test(tc, a_replacement_that_would_lose_the_newer_topic_is_refused);
    tcase_add_test(tc, a_purged_topics_objects_wait_for_kept_backups);
    tcase_add_loop_test(tc, a_read_only_node_keeps_all_records, 0, 2);
    tcase_add_test(tc, a_restore_changes_options_in_the_same_commit);
    tcase_add_test(tc, only_the_deleter_or_an_administrator_restores);
    tcase_add_loop_test(tc, a_deletion_ends_a_waiting_fetch, 0, 2);
    tcase_add_loop_test(tc, a_final_deletion_needs_no_feature, 0, 2);
    tcase_add_test(tc, only_a_founding_fixes_the_default);
    suite_add_tcase(s, tc);
    SRunner *r = srunner_create(s);
    srunner_run_all(r, CK_NORMAL);
    const int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed ? 1 : 0;
}
