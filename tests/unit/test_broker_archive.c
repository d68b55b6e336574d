/* Old records go to the object store, are read from there, and go from there when nobody wants them: a broker in the simulated world, with its
 * clock. */
#include "storage/backup/backup.h"
#include "broker/shard/shard.h"
#include "broker_sim.h"
#include "broker/housekeeping/op_backup.h"
#include "mutations/switches.h"
#include "replication/replica/internal.h"
#include "storage/tier/internal.h"

static void setup_with(uint32_t page_segments) {
    world_new();
    w.options.store_page_segments = page_segments;
    w.store = sim_store_new(1);
    w.local_bytes = 1;
    w.seal_after_ms = 60000;
    w.options.store_segment_bytes = 20000;
    boot(1);
}

static void setup(void) { setup_with(CNK_PAGE_SEGMENTS_MAX); }
static void setup_pages(void) { setup_with(4); }

/* ---- operations --------------------------------------------------------------------------------------------------- */

/* A batch of one record of `len` bytes, all of them its number. */
static void put(int number, size_t len) {
    char value[10000];
    cnk_batch_builder b;
    memset(value, 'a' + number % 26, sizeof value);
    const cnk_record_spec r = {.timestamp = now_ms(), .key = "k", .key_len = 1, .value = value, .value_len = len};
    cnk_batch_builder_init(&b, CNK_CODEC_NONE, CNK_CODEC_LEVEL_DEFAULT, 0);
    ck_assert_int_eq(cnk_batch_builder_add(&b, &r), 0);
    cnk_writer_growing(&bytes, 0);
    ck_assert_int_eq(cnk_batch_builder_finish(&b, &bytes), 0);
    cnk_batch_builder_free(&b);
    part = (cnk_produce_part){.route.topic = {"t", 1}, .data = bytes.data, .len = (uint32_t)bytes.len};
    do_it(run_produce);
    cnk_writer_free(&bytes);
    ck_assert_int_eq(part.error, 0);
}

static cnk_fetch_part fetched;
static cnk_fetch fetch;
static void fetch_done(cnk_fetch *op) { (void)op, w.over = true; }
static void run_fetch(void) {
    fetch = (cnk_fetch){.bytes_max = 1 << 20, .parts = &fetched, .part_count = 1, .done = fetch_done};
    if (cnk_broker_fetch(cnk_broker_shard(w.broker, 0), &fetch) == CNK_DONE) w.over = true;
}
static void run_fetch_end(void) {
    cnk_broker_fetch_end(&fetch);
    w.over = true;
}

/* Reads records from the offset on, whose values say which they are, up to `end`. */
static void read_all(int64_t offset, int64_t end) {
    while (offset < end) {
        fetched = (cnk_fetch_part){.route.topic = {"t", 1}, .leader_epoch = -1, .offset = offset, .bytes_max = 1 << 20};
        do_it(run_fetch);
        ck_assert_int_eq(fetched.error, 0);
        ck_assert_uint_gt(fetched.bytes, 0);
        uint8_t *all = malloc(fetched.bytes);
        size_t len = 0;
        for (size_t i = 0; i < fetched.slice_count; i++) {
            memcpy(all + len, fetched.slices[i].iov_base, fetched.slices[i].iov_len);
            len += fetched.slices[i].iov_len;
        }
        for (size_t at = 0; at < len;) {
            cnk_batch b;
            ck_assert_int_eq(cnk_batch_parse(all + at, len - at, &b), 0);
            ck_assert_int_eq(b.base_offset, offset);
            ck_assert_int_eq(all[at + b.len - 2], 'a' + offset % 26);
            offset++;
            at += b.len;
        }
        free(all);
        do_it(run_fetch_end);
    }
}

static cnk_list_offsets_part asked;
static cnk_list_offsets list;
static void list_done(cnk_list_offsets *op) { (void)op, w.over = true; }
static void run_list(void) {
    list = (cnk_list_offsets){.parts = &asked, .part_count = 1, .done = list_done};
    if (cnk_broker_list_offsets(cnk_broker_shard(w.broker, 0), &list) == CNK_DONE) w.over = true;
}
static int64_t offset_of(int64_t kind) {
    asked = (cnk_list_offsets_part){.route.topic = {"t", 1}, .leader_epoch = -1, .timestamp = kind};
    do_it(run_list);
    ck_assert_int_eq(asked.error, 0);
    return asked.offset;
}

static cnk_delete_topic deleted;
static cnk_delete_topics delete_;
static void delete_done(cnk_delete_topics *op) { (void)op, w.over = true; }
static void run_delete(void) {
    deleted = (cnk_delete_topic){.name = {"t", 1}};
    delete_ = (cnk_delete_topics){.timeout_ms = 60000, .topics = &deleted, .topic_count = 1, .done = delete_done};
    ck_assert_int_eq(cnk_broker_delete_topics(cnk_broker_shard(w.broker, 0), &delete_), CNK_PENDING);
}

static cnk_tier_stats stats(void) {
    cnk_tier_stats s;
    cnk_tier_stats_get(w.tier, &s);
    return s;
}

static void make(void) {
    partition_count = 1;
    make_topic();
}

static void fill(int from, int to) {
    for (int n = from; n < to; n++) put(n, 5000);
    sim_world_run(w.sim, 200 * SIM_SECOND); /* the file is sealed, becomes a pack, and is uploaded */
}

static struct {
    const char *suffix;
    size_t count;
    char keys[8][CNK_TIER_KEY_BYTES]; /* the first ones */
} listed;

static int note_listed(void *arg, const chronik_store_object *object) {
    (void)arg;
    if (!strstr(object->key, listed.suffix)) return 0;
    if (listed.count < 8) snprintf(listed.keys[listed.count], CNK_TIER_KEY_BYTES, "%s", object->key);
    listed.count++;
    return 0;
}

static size_t list_all(const char *suffix) {
    sim_store_door door = {.store = w.store};
    const cnk_store store = sim_store_of(&door);
    listed.suffix = suffix;
    listed.count = 0;
    ck_assert_int_eq(store.ops->list(store.self, "segments/t/0/", NULL, note_listed, NULL, NULL), 0);
    return listed.count;
}

static size_t objects(void) { return list_all(".segment"); }
static size_t pages(void) { return list_all(".page"); }

/* ---- tests -------------------------------------------------------------------------------------------------------- */

/* Objects are found by it, so it never changes. */
START_TEST(a_segment_has_its_key) {
    const cnk_segment_name name = {"segments/t/7/", {{0xab, [15] = 1}}};
    const cnk_segment s = {.term = 30, .uid = {1, 2, 3, 4, 5, 6, 7, 0xf8}, .section.end_offset = INT64_MAX};
    char key[CNK_TIER_KEY_BYTES];
    cnk_segment_key(&name, &s, key);
    ck_assert_str_eq(key, "segments/t/7/00000000000000000000-09223372036854775806.ab000000000000000000000000000001-30-"
                          "01020304050607f8.segment");
}
END_TEST

/* What the store has leaves the disk, and is read from there, over all kinds of ends. */
START_TEST(records_are_read_from_the_store) {
    make();
    fill(0, 60);
    ck_assert_uint_ge(objects(), 60 * 5000 / 20000);
    ck_assert_uint_eq(objects(), stats().segments);
    for (int i = 0; i < 4; i++) {
        ck_assert_uint_lt(stats().live_bytes, 30000);
        read_all(0, 60 + 20 * i);
        again(1 + (unsigned)i % 3);
        ck_assert_uint_eq(stats().segments, objects());
        read_all(0, 60 + 20 * i);
        fill(60 + 20 * i, 80 + 20 * i);
    }
}
END_TEST

/* Kafka's names for the places where one ends and the other begins. */
START_TEST(the_places_have_offsets) {
    make();
    ck_assert_int_eq(offset_of(CNK_OFFSET_EARLIEST_LOCAL), 0);
    ck_assert_int_eq(offset_of(CNK_OFFSET_LATEST_TIERED), -1);
    ck_assert_int_eq(offset_of(CNK_OFFSET_EARLIEST_PENDING_UPLOAD), -1);
    fill(0, 40);
    put(40, 10);
    const int64_t pending = offset_of(CNK_OFFSET_EARLIEST_PENDING_UPLOAD), local = offset_of(CNK_OFFSET_EARLIEST_LOCAL);
    ck_assert_int_gt(pending, 30);
    ck_assert_int_le(pending, 40);
    ck_assert_int_eq(offset_of(CNK_OFFSET_LATEST_TIERED), pending - 1);
    ck_assert_int_gt(local, 0);
    ck_assert_int_le(local, pending);
    ck_assert_int_eq(offset_of(CNK_OFFSET_EARLIEST), 0);
}
END_TEST

/* An hour after the records, and not before; what is left is still read. The second turn puts a mistake back. */
START_TEST(deleted_records_leave_the_store) {
    make();
    fill(0, 60);
    const size_t before = objects();
    cut_part = (cnk_delete_records_part){.route.topic = {"t", 1}, .offset = 30};
    do_it(run_cut);
    ck_assert_int_eq(cut_part.error, 0);
    cnk_backup_bug = _i ? CNK_BACKUP_BUG_DELETES_EARLY : CNK_BACKUP_BUG_NONE;
    sim_world_run(w.sim, 3000 * SIM_SECOND);
    cnk_backup_bug = CNK_BACKUP_BUG_NONE;
    ck_assert_int_eq(objects() == before, !_i);
    if (_i) return;
    again(1);
    ck_assert_uint_eq(objects(), before);
    sim_world_run(w.sim, HOURS(1));
    ck_assert_uint_lt(objects(), before - 5);
    ck_assert_uint_eq(objects(), stats().segments);
    read_all(30, 60);
    again(2);
    read_all(30, 60);
}
END_TEST

static cnk_replica *replica(void) {
    cnk_shard *shard = cnk_broker_shard(w.broker, 0);
    const cnk_meta_topic *t = cnk_meta_topic_by_name(cnk_shard_image(shard), "t", 1);
    return cnk_shard_partition(shard, t->partitions[0].stream)->replica;
}

static void run_begin_transaction(void) {
    const cnk_record_spec r = {.timestamp = now_ms(), .value = "x", .value_len = 1};
    cnk_replica_place place;
    cnk_batch_builder b;
    cnk_batch batch;
    cnk_batch_builder_init(&b, CNK_CODEC_NONE, CNK_CODEC_LEVEL_DEFAULT, 0);
    cnk_batch_builder_producer(&b, 5, 0, 0);
    b.attributes = CNK_BATCH_TRANSACTIONAL;
    cnk_writer_growing(&bytes, 0);
    ck_assert(cnk_batch_builder_add(&b, &r) == 0 && cnk_batch_builder_finish(&b, &bytes) == 0);
    ck_assert_int_eq(cnk_batch_parse(bytes.data, bytes.len, &batch), 0);
    ck_assert_int_eq(cnk_replica_propose_batch(replica(), &batch, -1, true, &place), 0);
    cnk_batch_builder_free(&b);
    cnk_writer_free(&bytes);
    w.over = true;
}

static void run_commit(void) {
    cnk_replica_place place;
    ck_assert_int_eq(cnk_replica_propose_marker(replica(), &(cnk_marker){.producer_id = 5, .commit = true}, 1, &place),
                     0);
    w.over = true;
}

/* And so does all behind it, until it ends. The second turn puts the mistake back. */
START_TEST(an_open_transaction_stays_here) {
    make();
    fill(0, 10);
    do_it(run_begin_transaction);
    cnk_backup_bug = _i ? CNK_BACKUP_BUG_NOT_STABLE : CNK_BACKUP_BUG_NONE;
    fill(11, 40);
    cnk_backup_bug = CNK_BACKUP_BUG_NONE;
    ck_assert_int_eq(offset_of(CNK_OFFSET_LATEST_TIERED) < 10, !_i);
    do_it(run_commit);
    sim_world_run(w.sim, 200 * SIM_SECOND);
    ck_assert_int_gt(offset_of(CNK_OFFSET_LATEST_TIERED), 30);
}
END_TEST

static void run_abort(void) {
    cnk_replica_place place;
    ck_assert_int_eq(cnk_replica_propose_marker(replica(), &(cnk_marker){.producer_id = 5}, 1, &place), 0);
    w.over = true;
}

/* Compaction leaves the store's segments as they are, so readers must still be told of the transaction in them. */
START_TEST(a_stored_transaction_stays_aborted_when_the_topic_is_compacted) {
    make();
    fill(0, 6);
    do_it(run_begin_transaction);
    do_it(run_abort);
    fill(8, 30);
    ck_assert_int_gt(offset_of(CNK_OFFSET_EARLIEST_LOCAL), 7);
    set("cleanup.policy", "compact");
    alter_topic();
    fill(30, 60);
    for (int life = 0; life < 2; life++) {
        ck_assert_int_gt(cnk_replica_dirt(replica(), 0).clean_to, 30);
        ck_assert_uint_eq(cnk_log_aborted_in(cnk_replica_log(replica()), 6, 8, NULL, 0), 1);
        again(1);
    }
}
END_TEST

static void run_begin_and_configure(void) {
    run_begin_transaction();
    ck_assert_int_eq(cnk_replica_configure(replica(), cnk_replica_config_of(replica())), CHRONIK_EAGAIN);
}

/* A sole voter's core is made anew when it is to get others, also before it has heard of the last entry. */
START_TEST(a_batch_outlives_the_first_change_of_members) {
    make();
    do_it(run_begin_and_configure);
    sim_world_run(w.sim, 5 * SIM_SECOND);
    ck_assert_int_eq(cnk_replica_role_of(replica()), CNK_ROLE_LEADER);
    ck_assert_int_eq(cnk_log_high_watermark(cnk_replica_log(replica())), 1);
}
END_TEST

static bool has_object(void *arg) { return (void)arg, objects() > 0; }
static void run_next_term(void) { replica()->term++, w.over = true; }

static int note_term(void *arg, const chronik_store_object *object) {
    *(bool *)arg |= strstr(object->key, "-1-") != NULL;
    return 0;
}

/* Others may have led in between, and uploaded the same records. The second turn puts the mistake back. */
START_TEST(an_upload_of_an_earlier_term_is_deleted) {
    sim_store_door door = {.store = w.store};
    const cnk_store store = sim_store_of(&door);
    bool old = false;
    make();
    ck_assert_uint_eq(cnk_replica_term(replica()), 1);
    for (int n = 0; n < 20; n++) put(n, 5000);
    ck_assert(sim_world_run_until(w.sim, has_object, NULL, 200 * SIM_SECOND));
    cnk_backup_bug = _i ? CNK_BACKUP_BUG_OLD_TERM : CNK_BACKUP_BUG_NONE;
    cnk_invariants_are_off = 1; /* the term is forged, so Raft's core does not know it */
    do_it(run_next_term);
    sim_world_run(w.sim, 200 * SIM_SECOND);
    cnk_backup_bug = CNK_BACKUP_BUG_NONE;
    ck_assert_int_eq(store.ops->list(store.self, "segments/", NULL, note_term, &old, NULL), 0);
    ck_assert_int_eq(old, _i);
    ck_assert_uint_eq(objects(), stats().segments);
    read_all(0, 20);
    cnk_invariants_are_off = 0;
}
END_TEST

/* Also where the topic's name is in use again, and where nobody looked before the broker had stopped. */
START_TEST(a_deleted_topic_leaves_nothing) {
    make();
    fill(0, 40);
    ck_assert_uint_gt(objects(), 0);
    do_it(run_delete);
    ck_assert_int_eq(deleted.error, 0);
    if (_i) again(1);
    make();
    ck_assert_uint_gt(objects(), 0);
    sim_world_run(w.sim, HOURS(2));
    ck_assert_uint_eq(objects() + pages(), 0);
    fill(0, 40);
    const size_t count = objects();
    ck_assert_uint_gt(count, 0);
    sim_world_run(w.sim, HOURS(2));
    ck_assert_uint_eq(objects(), count);
    read_all(0, 40);
}
END_TEST

/* A topic is deleted every 24 minutes. Its objects stay for an hour, so 17 minutes later those of two topics are left. */
START_TEST(objects_go_while_deletions_go_on) {
    size_t each = 0;
    for (int deletions = 0; deletions < 12; deletions++) {
        make();
        fill(0, 3);
        if (deletions == 0) each = objects();
        do_it(run_delete);
        sim_world_run(w.sim, 1050 * SIM_SECOND);
        ck_assert_uint_eq(objects(), each * (size_t)(deletions < 2 ? deletions + 1 : 2));
        sim_world_run(w.sim, 200 * SIM_SECOND);
    }
    ck_assert_uint_gt(each, 0);
}
END_TEST

/* The new topic has objects before those of the old one go. The second turn puts the mistake back. */
START_TEST(a_new_topic_of_the_same_name_keeps_its_objects) {
    make();
    fill(0, 20);
    const size_t old = objects();
    do_it(run_delete);
    make();
    fill(0, 20);
    const size_t both = objects();
    ck_assert(old > 0 && both > old);
    cnk_broker_bug = _i ? CNK_BROKER_BUG_BY_NAME : CNK_BROKER_BUG_NONE;
    sim_world_run(w.sim, HOURS(2));
    cnk_broker_bug = CNK_BROKER_BUG_NONE;
    ck_assert_uint_eq(objects(), _i ? 0 : both - old);
    if (!_i) read_all(0, 20);
}
END_TEST

/* Nobody has asked for a retention: that is the promise of the store. */
START_TEST(records_stay_for_ever) {
    if (_i) set("retention.ms", "604800000");
    make();
    fill(0, 20);
    sim_world_run(w.sim, HOURS(24 * 10));
    ck_assert_int_eq(offset_of(CNK_OFFSET_EARLIEST), _i ? 20 : 0);
    ck_assert_int_eq(objects() == 0, _i);
}
END_TEST

START_TEST(a_topic_may_stay_out) {
    static const char *const rows[][2] = {
        {"remote.storage.enable", "false"}, {"cleanup.policy", "compact"}, {"remote.log.copy.disable", "true"}};
    set(rows[_i][0], rows[_i][1]);
    make();
    fill(0, 40);
    ck_assert_uint_eq(objects(), 0);
    ck_assert_uint_eq(stats().segments, 0);
}
END_TEST

/* Less of it stays here than there is room for. */
START_TEST(a_topic_says_how_much_stays_here) {
    down(true);
    w.local_bytes = 1 << 30;
    boot(1);
    set("local.retention.bytes", "60000");
    make();
    fill(0, 60);
    ck_assert_uint_lt(stats().live_bytes, 110000);
    ck_assert_uint_gt(stats().live_bytes, 50000);
    read_all(0, 60);
    set("local.retention.ms", "1000");
    alter_topic();
    sim_world_run(w.sim, 100 * SIM_SECOND);
    ck_assert_uint_lt(stats().live_bytes, 30000);
    read_all(0, 60);
}
END_TEST

static int note_first(void *arg, const chronik_store_object *object) {
    snprintf(arg, CNK_TIER_KEY_BYTES, "%s", object->key);
    return 1;
}

/* Deletes the first object with the prefix, or cuts it short. */
static void lose(const char *prefix, bool cuts) {
    sim_store_door door = {.store = w.store};
    const cnk_store store = sim_store_of(&door);
    char key[CNK_TIER_KEY_BYTES];
    ck_assert_int_eq(store.ops->list(store.self, prefix, NULL, note_first, key, NULL), 1);
    sim_store_lose(w.store, key, cuts ? 1 : 0);
}

/* Long after its upload, and before the disk lets go of its records. The object is deleted or cut; with a start in between, or without. */
START_TEST(a_lost_segment_is_uploaded_again) {
    down(true);
    w.local_bytes = 1 << 30;
    boot(1);
    make();
    fill(0, 60);
    const size_t before = objects();
    lose("segments/", _i & 1);
    if (_i & 2) again(1);
    set("local.retention.ms", "1000");
    alter_topic();
    sim_world_run(w.sim, 100 * SIM_SECOND);
    ck_assert_msg(objects() == before, "LOST a segment");
    ck_assert_ptr_nonnull(strstr(w.notice, "uploaded again"));
    ck_assert_uint_lt(stats().live_bytes, 30000);
    again(1);
    read_all(0, 60);
}
END_TEST

/* The same, when the disk needs room. */
START_TEST(a_full_disk_does_not_drop_the_last_copy) {
    down(true);
    w.local_bytes = 1 << 20;
    boot(1);
    make();
    fill(0, 40);
    ck_assert_uint_eq(stats().evicted_bytes, 0);
    lose("segments/", false);
    for (int n = 40; n < 400; n += 40) fill(n, n + 40);
    ck_assert_int_gt(offset_of(CNK_OFFSET_EARLIEST_LOCAL), 40);
    ck_assert_uint_le(stats().pack_bytes, w.local_bytes);
    ck_assert_uint_gt(stats().pack_bytes, w.local_bytes / 2);
    again(1);
    read_all(0, 400);
}
END_TEST

/* Nothing goes there, and the failures are counted. A store that has only lost its owner's name is taken again. */
START_TEST(an_empty_store_is_not_taken) {
    make();
    fill(0, 20);
    sim_store *right = w.store;
    down(true);
    w.store = sim_store_new(2);
    boot(1);
    fill(20, 40);
    ck_assert_uint_eq(sim_store_count(w.store, ""), 0);
    ck_assert_ptr_nonnull(strstr(w.notice, "mount the directory"));
    ck_assert_uint_gt(stats().upload_failures, 0);
    down(true);
    sim_store_free(w.store);
    w.store = right;
    lose("chronik.json", false);
    boot(1);
    fill(40, 60);
    ck_assert_uint_eq(sim_store_count(w.store, "chronik.json"), 1);
    ck_assert_int_gt(offset_of(CNK_OFFSET_EARLIEST_LOCAL), 40);
    read_all(0, 60);
}
END_TEST

static int fetch_error(int64_t offset) {
    fetched = (cnk_fetch_part){.route.topic = {"t", 1}, .leader_epoch = -1, .offset = offset, .bytes_max = 1};
    do_it(run_fetch);
    do_it(run_fetch_end);
    return fetched.error;
}

/* It has this cluster's chronik.json, but not the id. Its missing segments are no damage, so readers try again. */
START_TEST(another_store_of_this_cluster_is_not_taken) {
    make();
    fill(0, 60);
    sim_store *right = w.store;
    const cnk_uuid cluster_id = cnk_broker_shard(w.broker, 0)->image->cluster_id;
    ck_assert(!cnk_broker_lacks_store(w.broker));
    down(true);
    w.store = sim_store_new(2);
    char id[CNK_UUID_TEXT_SIZE], owner[100];
    cnk_uuid_format(&cluster_id, id);
    const chronik_store_body body =
        cnk_store_body(owner, (size_t)snprintf(owner, sizeof owner, "{\"format\": 1, \"cluster_id\": \"%s\"}\n", id));
    boot(1);
    const cnk_store other = sim_store_of(&w.door);
    ck_assert_int_eq(other.ops->put(other.self, "chronik.json", &body, 0, NULL), 0);
    fill(60, 80);
    ck_assert(cnk_broker_lacks_store(w.broker));
    ck_assert_uint_eq(sim_store_count(w.store, ""), 1);
    ck_assert_int_eq(fetch_error(4), CHRONIK_ESTORAGE);
    down(true);
    sim_store_free(w.store);
    w.store = right;
    boot(1);
    read_all(0, 80);
}
END_TEST

/* A store with another cluster's objects is left alone, and nothing is let go of here. */
START_TEST(another_clusters_store_is_refused) {
    make();
    fill(0, 20);
    const size_t before = sim_store_count(w.store, "");
    down(true);
    sim_disk_free(w.disk);
    w.disk = sim_disk_new(4712, NULL);
    w.options.cluster_id.bytes[0] = 9;
    boot(1);
    make();
    fill(0, 40);
    ck_assert_uint_eq(sim_store_count(w.store, ""), before);
    ck_assert_ptr_nonnull(strstr(w.notice, "belongs to another cluster"));
    read_all(0, 40);
    w.options.cluster_id.bytes[0] = 0;
}
END_TEST

/* ---- pages, of four segments with three records each ---------------------------------------------------------------- */

static uint64_t requests_to_read(int64_t offset) {
    const uint64_t before = sim_store_gets(w.store);
    const cnk_log_cold *cold = cnk_tier_cold(w.tier);
    int64_t found = -1;
    w.door.world = NULL; /* this is no job */
    ck_assert_int_eq(
        cold->find_timestamp(cold->self, cnk_replica_stream_id(replica()), 0, offset, offset + 1, &found, NULL), 0);
    w.door.world = w.sim;
    ck_assert_int_eq(found, offset);
    return sim_store_gets(w.store) - before;
}

/* The first segment is in no page. In the second turn the cache has room for one page. */
START_TEST(a_page_costs_a_reader_one_request) {
    make();
    fill(0, 60);
    ck_assert_uint_eq(cnk_shard_image(cnk_broker_shard(w.broker, 0))->features[CNK_FEATURE_SEGMENTS], 2);
    again(1);
    ck_assert(pages() >= 4 && pages() == stats().pages);
    if (_i) w.tier->options.open_bytes_max = 1;
    const uint64_t plain = requests_to_read(0);
    ck_assert_uint_eq(requests_to_read(3), plain + 1);
    ck_assert_uint_eq(requests_to_read(6), plain);
    ck_assert_uint_eq(requests_to_read(30), plain + 1);
    ck_assert_uint_eq(requests_to_read(9), plain + (unsigned)_i);
    read_all(0, 60);
}
END_TEST

static void fill_slowly(int64_t ret_times[60]) {
    for (int n = 0; n < 60; n++) {
        ret_times[n] = now_ms();
        put(n, 5000);
        sim_world_run(w.sim, SIM_SECOND);
    }
    fill(60, 60);
}

START_TEST(a_time_is_found_with_one_page) {
    int64_t times[60];
    make();
    fill_slowly(times);
    again(1);
    ck_assert_int_eq(offset_of(times[40]), 40);
    ck_assert_uint_eq(stats().page_reads, 1);
    for (int n = 0; n < 60; n++) ck_assert_int_eq(offset_of(times[n]), n);
}
END_TEST

/* By size or by age, into the middle of a page. Exactly the segments before the start go, and in the end all pages. */
START_TEST(retention_reaches_into_pages) {
    make();
    fill(0, 31);
    sim_world_run(w.sim, HOURS(2));
    fill(31, 60);
    again(1);
    set(_i ? "retention.ms" : "retention.bytes", _i ? "7000000" : "145000");
    alter_topic();
    sim_world_run(w.sim, 4000 * SIM_SECOND);
    ck_assert_int_eq(offset_of(CNK_OFFSET_EARLIEST), 31);
    ck_assert_uint_eq(objects(), stats().segments);
    ck_assert_int_gt(strtoll(strrchr(listed.keys[0], '/') + 1, NULL, 10), 28);
    ck_assert_uint_eq(pages(), stats().pages + 1);
    again(2);
    read_all(31, 60);
    set("retention.ms", "600000");
    alter_topic();
    sim_world_run(w.sim, HOURS(3)); /* the start doubts the clock for an hour */
    ck_assert_uint_eq(objects() + pages(), 0);
}
END_TEST

/* A segment in a page, or the page, which the cache may still have. */
START_TEST(no_record_leaves_the_disk_for_a_lost_object) {
    down(true);
    w.local_bytes = 1 << 30;
    boot(1);
    make();
    fill(0, 60);
    if (_i & 2) again(1), fill(60, 60);
    const char *suffix = _i & 1 ? ".page" : ".segment";
    const size_t before = list_all(suffix);
    sim_store_lose(w.store, listed.keys[2], 0);
    set("local.retention.ms", "1000");
    alter_topic();
    sim_world_run(w.sim, 100 * SIM_SECOND);
    ck_assert_uint_eq(list_all(suffix), before);
    ck_assert_uint_lt(stats().live_bytes, 30000);
    again(1);
    read_all(0, 60);
}
END_TEST

/* Another object with the offsets of the listed one, of term 0. */
static void put_orphan(char *key) {
    const cnk_store store = sim_store_of(&w.door);
    const chronik_store_body body = cnk_store_body("x", 1);
    char *dash = strrchr(key, '-');
    dash[-1] = '0';
    memset(dash + 1, 'f', 16);
    ck_assert_int_eq(store.ops->put(store.self, key, &body, 0, NULL), 0);
}

/* It is missing, or cut. In the last turn a segment is lost too: then readers get errors, and all else goes on. */
START_TEST(a_lost_page_is_made_from_its_segments) {
    make();
    fill(0, 60);
    again(1);
    ck_assert_uint_gt(pages(), 0);
    sim_store_lose(w.store, listed.keys[0], _i == 1 ? 100 : 0);
    ck_assert_uint_gt(objects(), 4);
    put_orphan(listed.keys[2]);
    if (_i == 2) sim_store_lose(w.store, listed.keys[3], 0);
    ck_assert_int_eq(fetch_error(4), CHRONIK_ESTORAGE); /* clients retry */
    ck_assert_ptr_nonnull(strstr(w.notice, "rebuilds it"));
    cut_part = (cnk_delete_records_part){.route.topic = {"t", 1}, .offset = 4};
    if (_i == 2) do_it(run_cut);
    fill(60, 90);
    fill(90, 90);
    ck_assert_int_eq(fetch_error(4), _i == 2 ? CHRONIK_ECORRUPTMESSAGE : 0);
    if (_i == 2) ck_assert_ptr_nonnull(strstr(w.notice, "chronik-recovery(7)"));
    ck_assert_int_gt(offset_of(CNK_OFFSET_EARLIEST_LOCAL), 80);
    read_all(_i == 2 ? 15 : 0, 90);
}
END_TEST

/* Beside dropped, unfolded and folded segments. From the second turn on a page is lost; the last one puts the mistake back. */
START_TEST(the_sweep_deletes_only_orphans) {
    make();
    fill(0, 60);
    cut_part = (cnk_delete_records_part){.route.topic = {"t", 1}, .offset = 7};
    do_it(run_cut);
    fill(60, 60);
    const size_t before = objects() + pages();
    w.options.store_orphan_ms = 10000;
    again(1);
    ck_assert_uint_gt(objects(), 8);
    for (int i = 0; i < 8; i++) put_orphan(listed.keys[i]);
    ck_assert_uint_gt(pages(), 2);
    for (int i = 0; i < 2; i++) put_orphan(listed.keys[i]);
    if (_i > 0) sim_store_lose(w.store, listed.keys[2], 0);
    cnk_backup_bug = _i == 2 ? CNK_BACKUP_BUG_PAGE_AS_EMPTY : CNK_BACKUP_BUG_NONE;
    fill(60, 60);
    cnk_backup_bug = CNK_BACKUP_BUG_NONE;
    ck_assert_uint_eq(objects() + pages(), _i == 2 ? before - 5 : before);
    if (_i < 2) read_all(7, 60);
}
END_TEST

static TCase *with_pages(void) {
    TCase *tc = tcase_create("pages");
    tcase_add_checked_fixture(tc, setup_pages, teardown);
    tcase_set_timeout(tc, 0);
    tcase_add_test(tc, records_are_read_from_the_store);
    tcase_add_test(tc, the_places_have_offsets);
    tcase_add_test(tc, deleted_records_leave_the_store);
    tcase_add_test(tc, a_stored_transaction_stays_aborted_when_the_topic_is_compacted);
    tcase_add_test(tc, a_deleted_topic_leaves_nothing);
    tcase_add_loop_test(tc, a_page_costs_a_reader_one_request, 0, 2);
    tcase_add_test(tc, a_time_is_found_with_one_page);
    tcase_add_loop_test(tc, retention_reaches_into_pages, 0, 2);
    tcase_add_loop_test(tc, no_record_leaves_the_disk_for_a_lost_object, 0, 4);
    tcase_add_loop_test(tc, a_lost_page_is_made_from_its_segments, 0, 3);
    tcase_add_loop_test(tc, the_sweep_deletes_only_orphans, 0, 3);
    return tc;
}

int main(void) {
    Suite *s = suite_create("broker: the object store");
    TCase *tc = tcase_create("archive");
    tcase_add_checked_fixture(tc, setup, teardown);
    tcase_set_timeout(tc, 0);
    tcase_add_test(tc, a_segment_has_its_key);
    tcase_add_test(tc, records_are_read_from_the_store);
    tcase_add_test(tc, the_places_have_offsets);
    tcase_add_loop_test(tc, deleted_records_leave_the_store, 0, 2);
    tcase_add_loop_test(tc, an_open_transaction_stays_here, 0, 2);
    tcase_add_test(tc, a_stored_transaction_stays_aborted_when_the_topic_is_compacted);
    tcase_add_loop_test(tc, an_upload_of_an_earlier_term_is_deleted, 0, 2);
    tcase_add_loop_test(tc, a_deleted_topic_leaves_nothing, 0, 2);
    tcase_add_test(tc, objects_go_while_deletions_go_on);
    tcase_add_loop_test(tc, a_new_topic_of_the_same_name_keeps_its_objects, 0, 2);
    tcase_add_loop_test(tc, records_stay_for_ever, 0, 2);
    tcase_add_loop_test(tc, a_topic_may_stay_out, 0, 3);
    tcase_add_test(tc, a_batch_outlives_the_first_change_of_members);
    tcase_add_test(tc, a_topic_says_how_much_stays_here);
    tcase_add_loop_test(tc, a_lost_segment_is_uploaded_again, 0, 4);
    tcase_add_test(tc, a_full_disk_does_not_drop_the_last_copy);
    tcase_add_test(tc, an_empty_store_is_not_taken);
    tcase_add_test(tc, another_store_of_this_cluster_is_not_taken);
    tcase_add_test(tc, another_clusters_store_is_refused);
    suite_add_tcase(s, tc);
    suite_add_tcase(s, with_pages());
    SRunner *r = srunner_create(s);
    srunner_run_all(r, CK_NORMAL);
    const int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed ? 1 : 0;
}
