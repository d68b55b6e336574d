/* Linked partitions in a broker of the simulated world. The test plays the link. */
#include "broker/coord/copied.h"
#include "broker/request/link_partition.h"
#include "broker_sim.h"
#include "cold_read.h"
#include "platform/base/crc32c.h"
#include "storage/backup/backup.h"
#include "storage/tier/internal.h"

#define MINUTES(n) ((uint64_t)(n)*60 * SIM_SECOND)

static cnk_partition *led;
static const char *forwarder;
static int turns;
static bool lacks_worker;
static cnk_link_progress progress = {.source_end = -1};

static cnk_link_progress *on_lead(void *arg, const cnk_link_lead *lead) {
    (void)arg;
    ck_assert(led == NULL && strcmp(cnk_meta_link_of(lead->topic), "a") == 0);
    if (lacks_worker) return NULL;
    led = lead->partition;
    return &progress;
}
static void on_resign(cnk_link_progress *worker) {
    ck_assert(led != NULL && worker == &progress);
    led = NULL;
}
static void on_moved(cnk_link_progress *worker) { (void)worker, turns++; }
static const char *forwarder_of(void *arg, const char *name) { return (void)arg, (void)name, forwarder; }
static const cnk_link_hooks hooks = {
    .lead = on_lead, .resign = on_resign, .moved = on_moved, .forwarder = forwarder_of};
static const cnk_context as_link = {.link = true};

static void setup(void) {
    world_new();
    forwarder = NULL;
    lacks_worker = false;
    partition_count = w.options.offsets_partitions = 1;
    w.seal_after_ms = 60000;
    w.options.groups.offsets_retention_ms = HOUR;
    w.links = &hooks;
    boot(1);
}

static cnk_shard *shard(void) { return cnk_broker_shard(w.broker, 0); }
static const cnk_meta_topic *meta(void) { return cnk_meta_topic_by_name(shard()->image, "t", 1); }
static const cnk_log *the_log(void) {
    return cnk_link_partition_log(cnk_shard_partition(shard(), meta()->partitions[0].stream));
}
static void settle(void) { sim_world_run(w.sim, SIM_SECOND); }

static void on_shard(void (*run)(void *)) {
    sim_world_on(w.sim, 0, run, NULL);
    settle();
}

static void make_following(void) {
    w.context = &as_link;
    set(CNK_LINK_MARK_FOLLOW, "a");
    make_topic();
    w.context = NULL;
    settle();
}

static void make_forwarded(void) {
    forwarder = "a";
    make_topic();
    settle();
}

static void run_change(void) { ck_assert_int_eq(cnk_broker_alter_configs(shard(), &alter), CNK_PENDING); }

/* A NULL value deletes the option. */
static int change(const cnk_context *context, const char *name, const char *value) {
    static uint8_t how;
    how = value ? CNK_CHANGE_SET : CNK_CHANGE_DELETE;
    set(name, value);
    setting_count = 0;
    altered = (cnk_alter_topic){.name = {"t", 1}, .settings = settings, .changes = &how, .setting_count = 1};
    alter = (cnk_alter_configs){
        .context = context, .timeout_ms = 60000, .topics = &altered, .topic_count = 1, .done = alter_done};
    do_it(run_change);
    return altered.error;
}

/* One record of about 1,000 bytes, always with the same key. */
static void build(int32_t sequence) {
    static const char value[930];
    const cnk_record_spec r = {
        .timestamp = now_ms(), .key = "k", .key_len = 1, .value = value, .value_len = sizeof value};
    cnk_batch_builder b;
    cnk_batch_builder_init(&b, CNK_CODEC_NONE, CNK_CODEC_LEVEL_DEFAULT, 0);
    if (sequence >= 0) cnk_batch_builder_producer(&b, 7, 0, sequence);
    cnk_writer_growing(&bytes, 0);
    ck_assert(cnk_batch_builder_add(&b, &r) == 0 && cnk_batch_builder_finish(&b, &bytes) == 0);
    cnk_batch_builder_free(&b);
}

static int put(int32_t sequence) {
    build(sequence);
    part = (cnk_produce_part){.route.topic = {"t", 1}, .data = bytes.data, .len = (uint32_t)bytes.len};
    do_it(run_produce);
    cnk_writer_free(&bytes);
    return part.error;
}

static void put_ten(void) {
    for (int i = 0; i < 10; i++) ck_assert_int_eq(put(i), 0);
}

/* Leaves a transaction open at offset 100. */
static void run_copy(void *arg) {
    cnk_batch batch;
    (void)arg;
    build(0);
    cnk_store_be64(bytes.data, 100);
    cnk_store_be16(bytes.data + 21, CNK_BATCH_TRANSACTIONAL);
    cnk_store_be32(bytes.data + 17, cnk_crc32c(0, bytes.data + 21, bytes.len - 21));
    ck_assert_int_eq(cnk_batch_parse(bytes.data, bytes.len, &batch), 0);
    ck_assert_int_eq(cnk_link_partition_fill(led, INT64_MAX), CHRONIK_EOFFSETRANGE);
    ck_assert_int_eq(cnk_link_partition_fill(led, 100), 0);
    ck_assert_int_eq(cnk_link_partition_copy(led, &batch), 0);
    cnk_writer_free(&bytes);
}

static int64_t position;
static int stored;
static void run_store(void *arg) {
    (void)arg, stored = cnk_link_partition_store(led, position, "state", 5, &(uint64_t){0});
}
static int confirm(int64_t offset) {
    position = offset;
    on_shard(run_store);
    return stored;
}

static void run_trim(void *arg) { (void)arg, stored = cnk_link_partition_trim(led, 50); }

static cnk_delete_topic deleted;
static void delete_done(cnk_delete_topics *op) { (void)op, w.over = true; }
static void run_delete(void) {
    static cnk_delete_topics op;
    deleted = (cnk_delete_topic){.name = {"t", 1}};
    op = (cnk_delete_topics){.timeout_ms = 60000, .topics = &deleted, .topic_count = 1, .done = delete_done};
    ck_assert_int_eq(cnk_broker_delete_topics(shard(), &op), CNK_PENDING);
}

static int marker_error;
static void marker_done(cnk_write_marker *op) { (void)op, w.over = true; }
static void run_marker(void) {
    static const cnk_txn_partition where = {.topic = {"t", 1}};
    static cnk_write_marker op;
    op = (cnk_write_marker){
        .marker.producer_id = 7, .partitions = &where, .count = 1, .errors = &marker_error, .done = marker_done};
    ck_assert_int_eq(cnk_broker_write_marker(shard(), &op), CNK_PENDING);
}

static cnk_init_producer init;
static void init_done(cnk_init_producer *op) { (void)op, w.over = true; }
static void run_init(void) {
    init = (cnk_init_producer){.done = init_done};
    if (cnk_broker_init_producer(shard(), &init) == CNK_DONE) w.over = true;
}

static void run_create_groups(void) {
    topic = (cnk_create_topic){.name = cnk_text_of(CNK_COORD_GROUPS_TOPIC), .partitions = -1, .replication = -1};
    create = (cnk_create_topics){.timeout_ms = 60000,
                                 .automatic = true,
                                 .coordinator = true,
                                 .topics = &topic,
                                 .topic_count = 1,
                                 .done = create_done};
    ck_assert_int_eq(cnk_broker_create_topics(shard(), &create), CNK_PENDING);
}

static cnk_group_call call;
static void call_done(cnk_group_call *op) { (void)op, w.over = true; }
static void run_call(void) { ck_assert_int_eq(cnk_broker_group(shard(), &call), CNK_PENDING); }
static cnk_coord_offset ask(cnk_group_kind kind, const char *group, int64_t offset, int64_t retention_ms) {
    static cnk_coord_offset o;
    static cnk_coord_topic t;
    o = (cnk_coord_offset){.offset = offset, .leader_epoch = -1, .timestamp_ms = -1};
    t = (cnk_coord_topic){{"t", 1}, meta()->id, &o, 1};
    call = (cnk_group_call){.call = {.head = {.kind = (int)kind, .key = cnk_text_of(group)},
                                     .generation = -1,
                                     .topics = &t,
                                     .topic_count = 1,
                                     .retention_ms = retention_ms},
                            .partition = -1,
                            .done = call_done};
    do_it(run_call);
    ck_assert_int_eq(call.call.head.error, 0);
    cnk_broker_group_end(&call);
    return o;
}

START_TEST(test_clients_cannot_touch_a_mark) {
    set(CNK_LINK_MARK_FOLLOW, "a");
    do_it(run_create_set);
    ck_assert_int_eq(topic.error, CHRONIK_EINVALIDCONFIG);
    ck_assert_int_eq(shard()->image->features[CNK_FEATURE_LINKS], 0);
    make_following();
    ck_assert_int_eq(shard()->image->features[CNK_FEATURE_LINKS], 1);
    ck_assert_int_eq(change(NULL, CNK_LINK_MARK_FOLLOW, NULL), CHRONIK_EINVALIDCONFIG);
    ck_assert_int_eq(change(NULL, CNK_LINK_MARK_PROMOTED, "0"), CHRONIK_EINVALIDCONFIG);
    alter_topic(); /* replaces all options */
    ck_assert_int_eq(change(&as_link, CNK_LINK_MARK_FOLLOW, NULL), CHRONIK_EPOLICY);
    ck_assert_int_eq(change(&as_link, CNK_LINK_MARK_FOLLOW, "b"), CHRONIK_EPOLICY);
    ck_assert_int_eq(change(&as_link, CNK_LINK_MARK_FORWARD, "a"), CHRONIK_EPOLICY);
    ck_assert_int_eq(put(-1), CHRONIK_EPOLICY);
    do_it(run_delete);
    ck_assert(deleted.error == 0 && led == NULL);
    make_topic();
    ck_assert_int_eq(change(&as_link, CNK_LINK_MARK_FOLLOW, "a"), CHRONIK_EPOLICY);
}
END_TEST

START_TEST(test_only_its_link_changes_a_copy) {
    set("retention.ms", "60000");
    make_following();
    on_shard(run_copy);
    ck_assert_ptr_null(cnk_link_partition_state(led));
    do_it(run_marker);
    ck_assert_int_eq(marker_error, CHRONIK_EPOLICY);
    on_shard(run_trim);
    w.options.recoveries = 1;
    w.links = NULL;
    again(1);
    sim_world_run(w.sim, MINUTES(20));
    ck_assert_int_eq(put(-1), CHRONIK_EPOLICY);
    ck_assert(cnk_log_start(the_log()) == 50 && cnk_log_end(the_log()) == 101);
    ck_assert_int_eq(change(&as_link, CNK_LINK_MARK_ARCHIVE, "true"), 0);
    sim_world_run(w.sim, MINUTES(20));
    ck_assert_int_eq(cnk_log_start(the_log()), 101);
}
END_TEST

START_TEST(test_a_promotion_outlives_a_crash) {
    const int forced = _i & 1, recoveries = _i >> 1;
    make_following();
    on_shard(run_copy);
    w.options.recoveries = (uint32_t)recoveries;
    again(1);
    cnk_replica_refuse(cnk_shard_partition(shard(), meta()->partitions[0].stream)->replica, CHRONIK_ENOTLEADER);
    do_it(run_init);
    ck_assert_int_eq(change(&as_link, CNK_LINK_MARK_PROMOTED, forced ? "1 0 1 101 7" : "0 0 1 101 7"), 0);
    do_it(run_init);
    ck_assert(init.ret_producer_id > 1000000 && led == NULL && cnk_log_end(the_log()) == 101);
    for (int round = 0; round < 2; round++) {
        again(1);
        ck_assert_int_eq(put(0), 0); /* the copied batch has this id and sequence */
        ck_assert_int_eq(part.base_offset, 102 + (int64_t)(forced + 2 * recoveries) * CNK_OFFSET_GAP);
        ck_assert_int_eq(cnk_log_last_stable(the_log()), part.base_offset + 1);
        ck_assert_uint_eq(cnk_log_aborted_in(the_log(), 0, 102, NULL, 0), 1);
    }
    ck_assert_int_eq(change(&as_link, CNK_LINK_MARK_PROMOTED, NULL), CHRONIK_EPOLICY);
}
END_TEST

START_TEST(test_copied_commits_yield_and_stay) {
    char mark[64];
    make_following();
    do_it(run_create_groups);
    settle();
    ck_assert_int_eq(ask(CNK_GROUP_OFFSET_COMMIT, "own", 1, -1).error, 0);
    ck_assert_int_eq(ask(CNK_GROUP_OFFSET_COMMIT, "own", 2, CNK_COORD_COPIED).error, CHRONIK_ECONFLICT);
    ck_assert_int_eq(ask(CNK_GROUP_OFFSET_COMMIT, "g", 1, CNK_COORD_COPIED).error, 0);
    again(1);
    settle();
    ck_assert_int_eq(ask(CNK_GROUP_OFFSET_COMMIT, "g", 2, CNK_COORD_COPIED).error, 0);
    sim_world_run(w.sim, HOURS(2));
    snprintf(mark, sizeof mark, "0 %lld", (long long)now_ms());
    ck_assert_int_eq(change(&as_link, CNK_LINK_MARK_PROMOTED, mark), 0);
    sim_world_run(w.sim, MINUTES(50));
    ck_assert_int_eq(ask(CNK_GROUP_OFFSET_FETCH, "g", 0, -1).offset, 2);
    sim_world_run(w.sim, MINUTES(30));
    ck_assert_int_eq(ask(CNK_GROUP_OFFSET_FETCH, "g", 0, -1).offset, -1);
}
END_TEST

START_TEST(test_nothing_deletes_a_backlog) {
    set("retention.ms", "60000");
    make_forwarded();
    put_ten();
    for (int64_t confirmed = 0; confirmed < 9; confirmed += 3) {
        sim_world_run(w.sim, MINUTES(10));
        again(1);
        settle();
        ck_assert_int_eq(cnk_log_start(the_log()), confirmed);
        cut_part = (cnk_delete_records_part){.route.topic = {"t", 1}, .offset = confirmed + 1};
        do_it(run_cut);
        do_it(run_delete);
        ck_assert(cut_part.error == CHRONIK_EPOLICY && deleted.error == CHRONIK_EPOLICY);
        ck_assert_int_eq(confirm(confirmed + 3), 0);
        again(1);
        settle();
        ck_assert_mem_eq(cnk_link_partition_state(led)->bytes, "state", 5);
    }
    ck_assert_int_eq(_i ? confirm(10) : change(&as_link, CNK_LINK_MARK_FORWARD, NULL), 0);
    do_it(run_delete);
    ck_assert_int_eq(deleted.error, 0);
}
END_TEST

START_TEST(test_compaction_stops_at_the_backlog) {
    cnk_writer out;
    set("cleanup.policy", "compact");
    make_forwarded();
    put_ten();
    ck_assert_int_eq(confirm(4), 0);
    sim_world_run(w.sim, MINUTES(20));
    cnk_writer_growing(&out, 0);
    ck_assert_int_eq(cold_read(cnk_tier_cold(w.tier), led->stream, 0, INT64_MAX, 1 << 20, true, &out, NULL), 0);
    ck_assert_uint_eq(cnk_load_be64(out.data), 3);
    ck_assert_uint_eq(out.len / part.len, 7);
    cnk_writer_free(&out);
}
END_TEST

START_TEST(test_compaction_removes_outdated_positions) {
    uint64_t entries = 0;
    set("cleanup.policy", "compact");
    set("min.cleanable.dirty.ratio", "0");
    make_forwarded();
    for (int i = 0; i < 200; i++) ck_assert(put(i) == 0 && confirm(i + 1) == 0);
    sim_world_run(w.sim, MINUTES(20));
    again(1);
    settle();
    const tier_stream *packed = cnk_tier_found_locked(w.tier, led->stream);
    for (size_t i = 0; i < packed->count; i++) entries += packed->sections[i].s->entries;
    ck_assert(entries > 0 && entries < 20);
    ck_assert_int_eq(cnk_link_partition_state(led)->confirmed, 200);
}
END_TEST

START_TEST(test_a_full_backlog_refuses) {
    make_forwarded();
    cnk_link_partition_limit(led, 9500, false);
    put_ten();
    if (_i) sim_world_run(w.sim, MINUTES(10)); /* into packs */
    ck_assert_int_eq(put(10), CHRONIK_ESTORAGE);
    ck_assert_ptr_nonnull(strstr(w.notice, "backlog.bytes"));
    ck_assert_int_eq(put(9), 0);
    ck_assert_int_eq(confirm(_i ? 10 : 1), 0);
    ck_assert_int_eq(put(10), 0);
    ck_assert_int_eq(part.base_offset, 10);
}
END_TEST

START_TEST(test_a_full_backlog_drops) {
    set("retention.ms", "-1");
    make_forwarded();
    cnk_link_partition_limit(led, 20000, true);
    for (int i = 0; i < 150; i++) {
        ck_assert_int_eq(put(i), 0);
        settle();
        const int64_t kept = i + 1 - cnk_log_start(the_log());
        ck_assert(kept <= 21 && (kept >= 18 || kept == i + 1));
    }
}
END_TEST

START_TEST(test_a_refused_append_gets_another_turn) {
    make_forwarded();
    refuse(CHRONIK_ENOTLEADER);
    turns = 0;
    ck_assert_int_eq(confirm(0), CHRONIK_ENOTLEADER);
    ck_assert_int_eq(turns, 1);
    refuse(0);
}
END_TEST

START_TEST(test_a_link_without_memory_is_asked_again) {
    lacks_worker = true;
    make_forwarded();
    ck_assert_ptr_null(cnk_link_partition_find(shard(), meta()->partitions[0].stream));

    lacks_worker = false;
    settle();
    ck_assert_ptr_eq(cnk_link_partition_find(shard(), meta()->partitions[0].stream), &progress);
}
END_TEST

/* The partition loses its mark, and gets it again while memory is short. */
static void run_mark_without_memory(void *arg) {
    cnk_partition *p = cnk_shard_partition(shard(), meta()->partitions[0].stream);
    const char *why = NULL;
    (void)arg;
    cnk_request_link_free(p);
    cnk_mem_fail_at(0);
    cnk_request_link_update(p);
    cnk_mem_fail_at(-1);

    lacks_worker = false;
    cnk_request_link_moved(p);
    ck_assert_ptr_null(led);
    ck_assert_int_eq(cnk_request_link_admit(p, 1, &why), forwarder ? CHRONIK_ENOMEM : CHRONIK_EPOLICY);
    ck_assert_int_eq(cnk_request_link_held(p), forwarder ? 0 : INT64_MAX);
}

START_TEST(test_a_mark_guards_without_memory) {
    lacks_worker = true;
    (_i ? make_forwarded : make_following)();
    on_shard(run_mark_without_memory);
    ck_assert_ptr_nonnull(led);
    ck_assert_int_eq(put(-1), _i ? 0 : CHRONIK_EPOLICY);
}
END_TEST

int main(void) {
    Suite *s = suite_create("broker_link");
    TCase *t = tcase_create("link");
    tcase_add_checked_fixture(t, setup, teardown);
    tcase_set_timeout(t, 120);
    tcase_add_test(t, test_clients_cannot_touch_a_mark);
    tcase_add_test(t, test_only_its_link_changes_a_copy);
    tcase_add_loop_test(t, test_a_promotion_outlives_a_crash, 0, 4);
    tcase_add_test(t, test_copied_commits_yield_and_stay);
    tcase_add_loop_test(t, test_nothing_deletes_a_backlog, 0, 2);
    tcase_add_test(t, test_compaction_stops_at_the_backlog);
    tcase_add_test(t, test_compaction_removes_outdated_positions);
    tcase_add_loop_test(t, test_a_full_backlog_refuses, 0, 2);
    tcase_add_test(t, test_a_full_backlog_drops);
    tcase_add_test(t, test_a_refused_append_gets_another_turn);
    tcase_add_test(t, test_a_link_without_memory_is_asked_again);
    tcase_add_loop_test(t, test_a_mark_guards_without_memory, 0, 2);
    suite_add_tcase(s, t);
    SRunner *runner = srunner_create(s);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed != 0;
}
