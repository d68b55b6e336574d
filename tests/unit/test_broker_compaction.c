/* Which partitions are compacted, and when: a broker in the simulated world, with its clock. */
#include "storage/backup/backup.h"
#include "broker/shard/shard.h"
#include "broker_sim.h"
#include "cold_read.h"
#include "mutations/switches.h"
#include "storage/tier/internal.h"

#define DAYS(n) HOURS(24 * (n))

static int64_t skew_ms; /* of the producer's clock */

static void setup(void) {
    skew_ms = 0;
    world_new();
    cut_part.offset = 0;
    w.seal_after_ms = 1000 * 60;
    w.options.compaction_backoff_ms = 1000 * 60;
    boot(1);
}

/* Records of 100 bytes for the keys from `first` on; `len` 0: tombstones. */
static void put_in(int32_t partition, int first, int count, size_t len) {
    static const char value[100];
    cnk_batch_builder b;
    cnk_batch_builder_init(&b, CNK_CODEC_NONE, CNK_CODEC_LEVEL_DEFAULT, 0);
    for (int i = first; i < first + count; i++) {
        const cnk_record_spec r = {.timestamp = now_ms() + skew_ms,
                                   .key = &i,
                                   .key_len = sizeof i,
                                   .value = len ? value : NULL,
                                   .value_len = len};
        ck_assert_int_eq(cnk_batch_builder_add(&b, &r), 0);
    }
    cnk_writer_growing(&bytes, 0);
    ck_assert_int_eq(cnk_batch_builder_finish(&b, &bytes), 0);
    cnk_batch_builder_free(&b);
    part = (cnk_produce_part){
        .route.topic = {"t", 1}, .route.partition = partition, .data = bytes.data, .len = (uint32_t)bytes.len};
    do_it(run_produce);
    cnk_writer_free(&bytes);
    ck_assert_int_eq(part.error, 0);
}

static void put(int first, int count, size_t len) { put_in(0, first, count, len); }

static uint64_t stream(void) {
    return cnk_meta_topic_by_name(cnk_shard_image(cnk_broker_shard(w.broker, 0)), "t", 1)->partitions[0].stream;
}

/* Records that packs have; or why they cannot be read. */
static int left(void) {
    cnk_writer out;
    cnk_batch batch;
    int count = 0;
    cnk_writer_growing(&out, 0);
    const int rc = cold_read(cnk_tier_cold(w.tier), stream(), cut_part.offset, INT64_MAX, 100 << 20, true, &out, NULL);
    for (size_t at = 0; at < out.len; at += batch.len) {
        ck_assert_int_eq(cnk_batch_parse(out.data + at, out.len - at, &batch), 0);
        count += batch.count;
    }
    cnk_writer_free(&out);
    return rc ? rc : count;
}

static void make_compacted(void) {
    set("cleanup.policy", "compact");
    make_topic();
}

START_TEST(test_the_dirtiest_has_its_turn) {
    make_compacted();
    put(0, 100, 100);
    put(0, 100, 100);
    sim_world_run(w.sim, HOURS(1));
    ck_assert_int_eq(left(), 100);
    put(0, 60, 100); /* less than half of it */
    sim_world_run(w.sim, HOURS(1));
    ck_assert_int_eq(left(), 160);
    again(1); /* what was compacted is remembered, also after a kill */
    sim_world_run(w.sim, HOURS(1));
    ck_assert_int_eq(left(), 160);
    set("min.cleanable.dirty.ratio", "0.3");
    set("cleanup.policy", "compact");
    alter_topic();
    sim_world_run(w.sim, HOURS(1));
    ck_assert_int_eq(left(), 100);
}
END_TEST

START_TEST(test_lags) {
    set("min.compaction.lag.ms", "86400000");
    make_compacted();
    put(0, 100, 100);
    put(0, 100, 100);
    sim_world_run(w.sim, HOURS(20));
    ck_assert_int_eq(left(), 200);
    sim_world_run(w.sim, HOURS(10));
    ck_assert_int_eq(left(), 100);
    set("max.compaction.lag.ms", "86400000");
    set("cleanup.policy", "compact");
    alter_topic();
    put(0, 10, 100);
    sim_world_run(w.sim, DAYS(2));
    ck_assert_int_eq(left(), 100);
}
END_TEST

START_TEST(test_tombstones_stay_for_their_time) {
    set("min.cleanable.dirty.ratio", "0");
    set("delete.retention.ms", "86400000");
    make_compacted();
    put(0, 100, 100);
    put(0, 50, 0);
    sim_world_run(w.sim, HOURS(1));
    ck_assert_int_eq(left(), 100);
    for (int n = 1; n < 25; n++) {
        put(99, 1, 100); /* each hour a round */
        sim_world_run(w.sim, HOURS(1));
        if (n % 7 == 0) again(1);
    }
    ck_assert_int_eq(left(), 100);
    sim_world_run(w.sim, HOURS(4));
    put(99, 1, 100);
    sim_world_run(w.sim, HOURS(1));
    ck_assert_int_eq(left(), 50);
}
END_TEST

/* ---- quiet topics ------------------------------------------------------------------------------------------------- */

#define MINUTES(n) ((n)*UINT64_C(60) * SIM_SECOND)

static cnk_tier_stats tier_stats(void) {
    cnk_tier_stats stats;
    cnk_tier_stats_get(w.tier, &stats);
    return stats;
}

/* No file is sealed for its age. */
static void make_quiet(const char *option, const char *value) {
    w.seal_after_ms = 0;
    again(1);
    set(option, value);
    make_compacted();
}

START_TEST(test_deadlines_hold_whatever_the_timestamps) {
    skew_ms = (const int64_t[]){0, HOUR - 1, -1000 * (int64_t)HOUR}[_i / 2];
    make_quiet(_i % 2 ? "segment.ms" : "max.compaction.lag.ms", "600000");
    put(0, 20, 100);
    put(0, 20, 100);
    sim_world_run(w.sim, MINUTES(8));
    ck_assert_uint_eq(tier_stats().compactions, 0);
    sim_world_run(w.sim, MINUTES(4));
    ck_assert_int_eq(left(), 20);
    put(0, 1, 100); /* too little for min.cleanable.dirty.ratio */
    sim_world_run(w.sim, MINUTES(13));
    ck_assert_uint_eq(tier_stats().compacted_records, _i % 2 ? 20 : 21);
    const uint64_t files = tier_stats().files_converted;
    sim_world_run(w.sim, HOURS(2));
    ck_assert_uint_eq(tier_stats().files_converted, files);
}
END_TEST

START_TEST(test_segment_bytes) {
    make_quiet("segment.bytes", "3000");
    put(0, 10, 100);
    put(0, 10, 100);
    sim_world_run(w.sim, HOURS(1));
    ck_assert_uint_eq(tier_stats().compactions, 0);
    put(0, 10, 100);
    sim_world_run(w.sim, MINUTES(2));
    ck_assert_int_eq(left(), 10);
}
END_TEST

START_TEST(test_a_file_is_sealed_once_a_second_at_most) {
    w.options.compaction_backoff_ms = 10;
    make_quiet("max.compaction.lag.ms", "1");
    sim_world_run(w.sim, SIM_SECOND);
    const uint64_t files = tier_stats().files_converted;
    const int64_t began_ms = now_ms();
    for (int n = 0; n < 50; n++) {
        put(0, 1, 100);
        sim_world_run(w.sim, SIM_SECOND / 5);
    }
    ck_assert_uint_ge(tier_stats().files_converted - files, 5);
    ck_assert_uint_le(tier_stats().files_converted - files, (uint64_t)(now_ms() - began_ms) / 1000 + 1);
}
END_TEST

static void run_now(void) { cnk_housekeeping_compaction_now(cnk_broker_shard(w.broker, 0)), w.over = true; }

START_TEST(test_tombstones_go_without_new_records) {
    make_compacted();
    put(0, 100, 100);
    put(0, 50, 0);
    sim_world_run(w.sim, HOURS(23));
    ck_assert_int_eq(left(), 100);
    down(true);
    boot(1);
    sim_world_run(w.sim, HOURS(5));
    ck_assert_int_eq(left(), 51); /* the last record stays */
    ck_assert_uint_eq(tier_stats().compactions, 1);

    do_it(run_now);
    sim_world_run(w.sim, 10 * SIM_SECOND);
    ck_assert_int_eq(left(), 50);
    cnk_writer out; /* the last batch stays, though the start has put a section without records behind it */
    cnk_writer_growing(&out, 0);
    ck_assert_int_eq(cold_read(cnk_tier_cold(w.tier), stream(), 149, INT64_MAX, 1 << 20, true, &out, NULL), 0);
    ck_assert_uint_eq(out.len, CNK_BATCH_HEADER_BYTES);
    cnk_writer_free(&out);
}
END_TEST

/* ---- transactions ------------------------------------------------------------------------------------------------- */

static struct {
    int64_t producer_id;
    int first, count;
    bool commit, stays_open;
} txn;

/* As a coordinator allows it, and ends it. */
static void run_txn(void) {
    cnk_shard *shard = cnk_broker_shard(w.broker, 0);
    const cnk_meta_topic *t = cnk_meta_topic_by_name(cnk_shard_image(shard), "t", 1);
    cnk_replica *replica = cnk_shard_partition(shard, t->partitions[0].stream)->replica;
    const cnk_marker marker = {.producer_id = txn.producer_id, .commit = txn.commit};
    cnk_replica_place place;
    cnk_batch_builder b;
    cnk_batch batch;
    cnk_batch_builder_init(&b, CNK_CODEC_NONE, CNK_CODEC_LEVEL_DEFAULT, 0);
    cnk_batch_builder_producer(&b, txn.producer_id, 0, 0);
    b.attributes = CNK_BATCH_TRANSACTIONAL;
    for (int i = txn.first; i < txn.first + txn.count; i++) {
        const cnk_record_spec r = {.timestamp = now_ms(), .key = &i, .key_len = sizeof i, .value = "x", .value_len = 1};
        ck_assert_int_eq(cnk_batch_builder_add(&b, &r), 0);
    }
    cnk_writer_growing(&bytes, 0);
    ck_assert_int_eq(cnk_batch_builder_finish(&b, &bytes), 0);
    cnk_batch_builder_free(&b);
    ck_assert_int_eq(cnk_batch_parse(bytes.data, bytes.len, &batch), 0);
    ck_assert_int_eq(cnk_replica_propose_batch(replica, &batch, -1, true, &place), 0);
    if (!txn.stays_open) ck_assert_int_eq(cnk_replica_propose_marker(replica, &marker, now_ms(), &place), 0);
    cnk_writer_free(&bytes);
    w.over = true;
}

static void transaction(int64_t producer_id, int first, int count, bool commit) {
    txn.producer_id = producer_id, txn.first = first, txn.count = count, txn.commit = commit;
    do_it(run_txn);
}

START_TEST(test_an_open_transaction_causes_no_rounds) {
    set("max.compaction.lag.ms", "1000");
    make_compacted();
    put(0, 10, 100);
    txn.stays_open = true;
    transaction(5, 0, 10, true);
    txn.stays_open = false;
    sim_world_run(w.sim, MINUTES(3));
    ck_assert_uint_eq(tier_stats().compactions, 1);
}
END_TEST

/* The second turn puts a mistake back. */
START_TEST(test_markers_stay_while_they_are_needed) {
    set("min.cleanable.dirty.ratio", "0");
    set("delete.retention.ms", "86400000");
    make_compacted();
    transaction(5, 0, 10, true);
    transaction(6, 0, 10, false);
    transaction(7, 70, 1, true);
    put(50, 1, 100);
    cnk_tier_bug = _i ? CNK_TIER_BUG_MARKER_BY_KEY : CNK_TIER_BUG_NONE;
    sim_world_run(w.sim, HOURS(1));
    cnk_tier_bug = CNK_TIER_BUG_NONE;
    ck_assert_int_eq(left(), 10 + 1 + 1 + (_i ? 0 : 3)); /* what was aborted is gone; three markers */
    if (_i) return;
    for (int n = 0; n < 2; n++) {
        put(0, 10, 100);
        sim_world_run(w.sim, HOURS(1));
        ck_assert_int_eq(left(), 10 + 1 + 1 + 3);
    }
    for (int n = 1; n < 30; n++) {
        put(99, 1, 100); /* each hour a round */
        sim_world_run(w.sim, HOURS(1));
        if (n % 7 == 0) again(1);
        if (n < 20) ck_assert_int_eq(left(), 10 + 1 + 1 + 3 + 1);
    }
    ck_assert_int_eq(left(), 10 + 1 + 1 + 1 + 1); /* the marker of the one that has still a record */
}
END_TEST

/* ---- replaced sections in a pack that another partition keeps alive ------------------------------------------------- */

static void share_a_pack(void) {
    set("min.cleanable.dirty.ratio", "0");
    set("cleanup.policy", "compact,delete");
    make_topic();
    put_in(1, 0, 100, 100);
    for (int i = 0; i < 8; i++) put(100 + i, 1, 100);
    transaction(6, 0, 10, false);
    put(50, 1, 100);
}

/* A cut does that by itself only in sections with several row blocks. */
static void run_trim(void) {
    cnk_replica *replica = cnk_shard_partition(cnk_broker_shard(w.broker, 0), stream())->replica;
    ck_assert_int_eq(cnk_replica_trim_entries(replica, 10), 0);
    w.over = true;
}

/* Copies the directory to a store, loses the disk, and starts on a new one from that copy. */
static void recover(void) {
    static const bool faulty = false;
    sim_store_door door = {sim_store_new(1), w.sim, &faulty};
    const cnk_store store = sim_store_of(&door);
    const cnk_backup_options of = {.io = sim_world_io(w.sim),
                                   .wal = w.wal,
                                   .tier = w.tier,
                                   .wal_dir = "wal",
                                   .store = store.ops,
                                   .store_self = store.self};
    cnk_backup *backup;
    cnk_backup_copies copies = {0};
    cnk_backup_result result;
    int rc = cnk_backup_new(&of, &backup);
    ck_assert_int_eq(rc, 0);
    while ((rc = cnk_backup_step(backup, 0, NULL)) > 0) continue;
    ck_assert_int_eq(rc, 0);
    cnk_backup_free(backup);
    down(true);
    sim_disk_free(w.disk);
    w.disk = sim_disk_new(4712, NULL);
    door.world = sim_world_new(w.disk, NULL);
    ck_assert_int_eq(cnk_backup_find(store.ops, store.self, &copies, NULL), 0);
    ck_assert_int_eq(cnk_backup_restore(sim_world_io(door.world), ".", store.ops, store.self, copies.at, NULL, &result),
                     0);
    cnk_free(copies.at);
    sim_world_free(door.world);
    sim_store_free(door.store);
    boot(1);
}

START_TEST(test_aborted_records_stay_away_behind_a_trim) {
    w.options.compaction_backoff_ms = 2 * HOUR;
    again(1);
    share_a_pack();
    sim_world_run(w.sim, HOURS(1));
    cut_part = (cnk_delete_records_part){.route.topic = {"t", 1}, .offset = 8};
    do_it(run_cut);
    ck_assert_int_eq(cut_part.error, 0);
    do_it(run_trim);
    ck_assert_int_eq(left(), 10 + 1 + 1);
    sim_world_run(w.sim, HOURS(2));
    for (int n = 0; n < 3; n++) {
        ck_assert_int_eq(left(), 1 + 1);
        if (_i)
            recover();
        else
            again(1);
    }
}
END_TEST

/* The second turn puts a mistake back. */
START_TEST(test_aborted_records_stay_away_while_a_pack_is_unreadable) {
    cnk_tier_stats stats;
    share_a_pack();
    sim_world_run(w.sim, HOURS(1));
    ck_assert_int_eq(left(), 8 + 1 + 1);
    snprintf(w.unreadable, sizeof w.unreadable, "%s",
             cnk_tier_found_locked(w.tier, stream())->sections[0].in->pack->path);
    again(1);
    ck_assert_int_eq(left(), CHRONIK_ECORRUPT);
    cnk_tier_bug = _i ? CNK_TIER_BUG_OVER_HOLE : CNK_TIER_BUG_NONE;
    put(50, 1, 100);
    sim_world_run(w.sim, HOURS(1));
    cnk_tier_bug = CNK_TIER_BUG_NONE;
    cnk_tier_stats_get(w.tier, &stats);
    ck_assert_int_eq(stats.compactions > 0, _i);
    if (_i) return;
    w.unreadable[0] = 0;
    again(1);
    sim_world_run(w.sim, HOURS(1));
    ck_assert_int_eq(left(), 8 + 1 + 1);
}
END_TEST

START_TEST(test_only_topics_that_ask_for_it) {
    make_topic();
    put(0, 100, 100);
    put(0, 100, 100);
    sim_world_run(w.sim, HOURS(5));
    ck_assert_int_eq(left(), 200);
}
END_TEST

START_TEST(test_all_at_once) {
    make_compacted();
    w.options.compaction_backoff_ms = 1000 * 3600 * 24;
    w.seal_after_ms = 0;
    again(1);
    put(0, 100, 100);
    put(0, 100, 100);
    sim_world_run(w.sim, HOURS(1));
    ck_assert_int_eq(left(), 0); /* all in the log's open file */
    do_it(run_now);
    ck_assert(!cnk_housekeeping_compaction_is_done(cnk_broker_shard(w.broker, 0)));
    sim_world_run(w.sim, 10 * SIM_SECOND);
    ck_assert(cnk_housekeeping_compaction_is_done(cnk_broker_shard(w.broker, 0)));
    ck_assert_int_eq(left(), 100);
}
END_TEST

/* The log's writer is in a sync, and seals the file only afterwards. */
START_TEST(test_all_at_once_waits_for_a_slow_disk) {
    make_compacted();
    w.options.compaction_backoff_ms = 1000 * 3600 * 24;
    w.seal_after_ms = 0;
    again(1);
    put(0, 100, 100);
    put(0, 100, 100);
    sim_world_hang(w.sim, true);
    sim_world_run(w.sim, 10 * SIM_SECOND); /* the witness of the last commit */
    do_it(run_now);
    sim_world_run(w.sim, 10 * SIM_SECOND);
    ck_assert(!cnk_housekeeping_compaction_is_done(cnk_broker_shard(w.broker, 0)));
    sim_world_hang(w.sim, false);
    sim_world_run(w.sim, 10 * SIM_SECOND);
    ck_assert(cnk_housekeeping_compaction_is_done(cnk_broker_shard(w.broker, 0)));
    ck_assert_int_eq(left(), 100);
}
END_TEST

static cnk_alter_topic broker;
static cnk_topic_setting hours;
static void run_hours(void) {
    hours = (cnk_topic_setting){{"log.cleaner.hours", 17}, {"3-5", 3}};
    broker = (cnk_alter_topic){.broker = true, .name = {"", 0}, .settings = &hours, .setting_count = 1};
    alter = (cnk_alter_configs){.timeout_ms = 60000, .topics = &broker, .topic_count = 1, .done = alter_done};
    ck_assert_int_eq(cnk_broker_alter_configs(cnk_broker_shard(w.broker, 0), &alter), CNK_PENDING);
}

START_TEST(test_hours) {
    make_compacted();
    do_it(run_hours);
    ck_assert_int_eq(broker.error, 0);
    put(0, 100, 100);
    put(0, 100, 100);
    const int64_t hour = now_ms() / HOUR % 24, wait = (24 + 3 - hour) % 24;
    if (wait > 2) sim_world_run(w.sim, HOURS(wait - 1));
    if (wait > 2) ck_assert_int_eq(left(), 200);
    sim_world_run(w.sim, HOURS(26));
    ck_assert_int_eq(left(), 100);
}
END_TEST

/* ---- groups ------------------------------------------------------------------------------------------------------- */

static cnk_group_call call;
static cnk_coord_offset offset;
static cnk_coord_topic offsets;
static void call_done(cnk_group_call *op) { (void)op, w.over = true; }
static void run_call(void) {
    call.partition = -1;
    call.done = call_done;
    ck_assert_int_ge(cnk_broker_group(cnk_broker_shard(w.broker, 0), &call), 0);
}
static int ask(cnk_group_kind kind, const char *group, int32_t partition, int64_t value) {
    int rc = CHRONIK_ECOORDINATORLOADING;
    while (rc == CHRONIK_ECOORDINATORLOADING) {
        offset = (cnk_coord_offset){.partition = partition, .offset = value, .leader_epoch = -1, .timestamp_ms = -1};
        offsets = (cnk_coord_topic){.name = {"t", 1}, .offsets = &offset, .offset_count = 1};
        call = (cnk_group_call){
            .call = {.head.kind = (int)kind, .head.key = {group, strlen(group)}, .generation = -1, .retention_ms = -1}};
        if (kind != CNK_GROUP_DELETE) call.call.topics = &offsets;
        if (kind != CNK_GROUP_DELETE) call.call.topic_count = 1;
        do_it(run_call);
        rc = call.call.head.error;
        cnk_broker_group_end(&call);
    }
    return rc;
}

static void run_create_groups(void) {
    topic = (cnk_create_topic){
        .name = {CNK_COORD_GROUPS_TOPIC, strlen(CNK_COORD_GROUPS_TOPIC)}, .partitions = -1, .replication = -1};
    create = (cnk_create_topics){.timeout_ms = 60000,
                                 .automatic = true,
                                 .coordinator = true,
                                 .topics = &topic,
                                 .topic_count = 1,
                                 .done = create_done};
    ck_assert_int_eq(cnk_broker_create_topics(cnk_broker_shard(w.broker, 0), &create), CNK_PENDING);
}

/* A start loads a snapshot that still has the group, and the log behind it, which must say that it was deleted. With the mistake put
 * back the group returns, so the test comes to the place. */
START_TEST(test_deleted_groups_stay_deleted) {
    static const cnk_broker_config_row rows[] = {
        {.name = "log.cleaner.delete.retention.ms", .value = "0", .type = CNK_CONFIG_LONG, .set = true},
        {.name = "log.cleaner.min.cleanable.ratio", .value = "0", .type = CNK_CONFIG_DOUBLE, .set = true}};
    cnk_broker_bug = _i ? CNK_BROKER_BUG_TOMBSTONE : CNK_BROKER_BUG_NONE;
    w.options.configs = rows;
    w.options.config_count = 2;
    w.options.offsets_partitions = 1;
    w.options.groups.snapshot_records = 50;
    again(1);
    do_it(run_create_groups);
    for (int32_t i = 0; i < 60; i++) ck_assert_int_eq(ask(CNK_GROUP_OFFSET_COMMIT, "g", i % 10, i), 0);
    sim_world_run(w.sim, HOURS(1));
    ck_assert_int_eq(ask(CNK_GROUP_DELETE, "g", 0, 0), 0);
    for (int32_t i = 0; i < 6; i++) {
        ck_assert_int_eq(ask(CNK_GROUP_OFFSET_COMMIT, "other", 0, i), 0);
        sim_world_run(w.sim, HOURS(1));
    }
    again(1);
    ck_assert_int_eq(ask(CNK_GROUP_OFFSET_FETCH, "g", 5, 0), 0);
    ck_assert_int_eq(offset.offset, _i ? 45 : -1);
    cnk_broker_bug = CNK_BROKER_BUG_NONE;
}
END_TEST

static int count_roster(void *count, const char *name) {
    *(int *)count += strstr(name, TIER_ROSTER) != NULL;
    return 0;
}

static int rosters(void) {
    int count = 0;
    ck_assert_int_eq(w.tier->io->disk_ops->list(w.tier->io->disk, "packs", count_roster, &count, NULL), 0);
    return count;
}

static void deleted(cnk_delete_topics *op) { (void)op, w.over = true; }

static void run_delete(void) {
    static cnk_delete_topic one;
    static cnk_delete_topics op;
    one = (cnk_delete_topic){.name = {"t", 1}};
    op = (cnk_delete_topics){.timeout_ms = 60000, .topics = &one, .topic_count = 1, .done = deleted};
    if (cnk_broker_delete_topics(cnk_broker_shard(w.broker, 0), &op) == CNK_DONE) w.over = true;
}

/* 1: all its records have been deleted before, so it has no sections. */
START_TEST(test_a_roster_goes_with_its_topic) {
    set("cleanup.policy", "compact,delete");
    make_topic();
    put(0, 100, 100);
    put(0, 100, 100);
    sim_world_run(w.sim, HOURS(1));
    cut_part = (cnk_delete_records_part){.route.topic = {"t", 1}, .offset = _i ? 200 : 1};
    do_it(run_cut);
    ck_assert_int_eq(cut_part.error, 0);
    sim_world_run(w.sim, HOURS(1));
    ck_assert_int_eq(rosters(), 1);
    do_it(run_delete);
    sim_world_run(w.sim, HOURS(1));
    ck_assert_int_eq(rosters(), 0);
}
END_TEST

int main(void) {
    Suite *s = suite_create("broker compaction");
    TCase *t = tcase_create("compaction");
    tcase_set_timeout(t, 100);
    tcase_add_checked_fixture(t, setup, teardown);
    tcase_add_test(t, test_the_dirtiest_has_its_turn);
    tcase_add_test(t, test_lags);
    tcase_add_loop_test(t, test_deadlines_hold_whatever_the_timestamps, 0, 6);
    tcase_add_test(t, test_segment_bytes);
    tcase_add_test(t, test_a_file_is_sealed_once_a_second_at_most);
    tcase_add_test(t, test_tombstones_go_without_new_records);
    tcase_add_test(t, test_an_open_transaction_causes_no_rounds);
    tcase_add_test(t, test_tombstones_stay_for_their_time);
    tcase_add_loop_test(t, test_markers_stay_while_they_are_needed, 0, 2);
    tcase_add_loop_test(t, test_aborted_records_stay_away_behind_a_trim, 0, 2);
    tcase_add_loop_test(t, test_aborted_records_stay_away_while_a_pack_is_unreadable, 0, 2);
    tcase_add_test(t, test_only_topics_that_ask_for_it);
    tcase_add_test(t, test_all_at_once);
    tcase_add_test(t, test_all_at_once_waits_for_a_slow_disk);
    tcase_add_test(t, test_hours);
    tcase_add_loop_test(t, test_a_roster_goes_with_its_topic, 0, 2);
    tcase_add_loop_test(t, test_deleted_groups_stay_deleted, 0, 2);
    suite_add_tcase(s, t);
    SRunner *runner = srunner_create(s);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed != 0;
}
