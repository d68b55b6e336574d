/* What Kafka's consumers get from logs with empty and thinned batches (K16), wherever these lie (K17), and
 * from batches in an unportable form of their codec (K18). */
#include <lz4frame.h>

#include "broker/request/state.h"
#include "broker_world.h"

#include "broker/request/fetch.h"
#include "platform/base/crc32c.h"
#include "platform/base/rng.h"
#include "replication/replica/link.h"
#include "storage/log/leap.h"
#include "storage/log/link.h"
#include "storage/record/rewrite.h"

enum { BATCHES = 24, RECORDS_MAX = 4, OFFSETS_MAX = BATCHES * RECORDS_MAX, NO_LIMIT = 4 << 20, FOR_EVER_MS = 600000 };
enum { IN_MEMORY, IN_WAL, IN_PACKS, EVERYWHERE, PLACES = IN_PACKS }; /* EVERYWHERE: a third in each */

static world w;
static cnk_writer unstored; /* batches that `store` appends */
static int64_t log_end;
static bool has_record[OFFSETS_MAX];

/* ---- writing, as a link does ---- */

static void open_topic(size_t shards) {
    world_new(&w, shards);
    ck_assert_int_eq(create(&w, "t", 1), 0);
    cnk_writer_growing(&unstored, 0);
    memset(has_record, 0, sizeof has_record);
    log_end = 0;
}

static bool is_kept(void *mask, const cnk_record *record) {
    return *(unsigned *)mask >> (record->offset - log_end) & 1;
}

/* The bits of `mask` choose the records that remain. */
static void add_batch(unsigned codec, int count, unsigned mask, size_t value_len) {
    cnk_writer whole;
    cnk_batch batch;
    int32_t kept = 0;
    make_batch_codec(&whole, codec, count, 1700000000000, no_producer, value_len);
    cnk_batch_place(whole.data, log_end, 0);

    ck_assert_int_eq(cnk_batch_parse(whole.data, whole.len, &batch), 0);
    ck_assert_int_eq(cnk_batch_thin(&batch, is_kept, &mask, NO_LIMIT, &unstored, &kept), 0);
    if (kept == count) cnk_write_bytes(&unstored, whole.data, whole.len);
    cnk_writer_free(&whole);

    for (int i = 0; i < count; i++, log_end++)
        if (log_end < OFFSETS_MAX) has_record[log_end] = mask >> i & 1;
}

/* Adds one record, whose bytes are compressed as two members or frames. */
static void add_unportable(unsigned codec, size_t value_len) {
    cnk_writer plain, b;
    make_batch(&plain, 1, 1700000000000, no_producer, value_len);
    const uint8_t *records = plain.data + CNK_BATCH_HEADER_BYTES;
    const size_t len = plain.len - CNK_BATCH_HEADER_BYTES;

    cnk_writer_growing(&b, 0);
    cnk_write_bytes(&b, plain.data, CNK_BATCH_HEADER_BYTES);
    ck_assert_int_eq(cnk_codec_compress(codec, CNK_CODEC_LEVEL_DEFAULT, records, len / 2, &b), 0);
    ck_assert_int_eq(cnk_codec_compress(codec, CNK_CODEC_LEVEL_DEFAULT, records + len / 2, len - len / 2, &b), 0);
    cnk_store_be16(b.data + 21, (uint16_t)codec);
    cnk_batch_seal(&b);
    cnk_batch_place(b.data, log_end++, 0);

    cnk_write_bytes(&unstored, b.data, b.len);
    cnk_writer_free(&b);
    cnk_writer_free(&plain);
}

static void add_gap(int32_t offsets) {
    cnk_log_filler(log_end, offsets, cnk_write_space(&unstored, CNK_BATCH_HEADER_BYTES), &(cnk_batch){0});
    log_end += offsets;
}

static void add_transaction(int64_t producer, bool aborts) {
    cnk_writer b;
    make_batch(&b, 1, 1700000000000, (producer_fields){producer, 0, 0}, 1);
    cnk_batch_place(b.data, log_end++, 0);
    cnk_store_be16(b.data + 21, CNK_BATCH_TRANSACTIONAL);
    cnk_store_be32(b.data + 17, cnk_crc32c(0, b.data + CNK_BATCH_CRC_FROM, b.len - CNK_BATCH_CRC_FROM));
    cnk_write_bytes(&unstored, b.data, b.len);
    cnk_writer_free(&b);
    if (!aborts) return;

    uint8_t *marker = cnk_write_space(&unstored, CNK_MARKER_BYTES);
    cnk_marker_write(&(cnk_marker){.producer_id = producer}, 1700000000000, marker);
    cnk_batch_place(marker, log_end++, 0);
}

static void mark_as_copy(const cnk_partition *p) {
    const cnk_log_link state = {0};
    cnk_wal_entry entry;
    ck_assert_int_eq(cnk_log_check_link(cnk_replica_log(p->replica), &state, &entry), 0);
    ck_assert_int_eq(cnk_replica_propose_link(p->replica, entry, state.bytes, &(uint64_t){0}), 0);
}

static int append(call *c) {
    size_t *at = c->op;
    const cnk_partition *p = cnk_shard_partition(c->shard, cnk_shard_image(c->shard)->by_id[0]->partitions[0].stream);

    for (cnk_batch batch; p && *at < unstored.len; *at += batch.len) {
        ck_assert_int_eq(cnk_batch_parse(unstored.data + *at, unstored.len - *at, &batch), 0);
        if (!cnk_log_link_newest(cnk_replica_log(p->replica))) mark_as_copy(p);

        const int rc = cnk_replica_propose_copy(p->replica, &batch, 0);
        if (rc != 0) return rc == CHRONIK_EAGAIN ? CNK_DONE : rc;
    }
    return CNK_DONE;
}

static void reopen_with_packs(void) {
    world_close(&w);
    w.with_tier = true;
    world_open(&w);

    cnk_tier_stats tier = {.files_waiting = 1};
    while (tier.files_waiting > 0) {
        (void)list_offset(&w, "t", 0, CNK_OFFSET_LATEST);
        cnk_tier_stats_get(w.tier, &tier);
    }
    w.tier_options.budget_bytes = 1; /* later files stay in the WAL */
}

static void store(int place) {
    for (size_t at = 0, turn = 0; at < unstored.len; turn++) {
        call c;
        call_begin(&w, turn % w.shard_count, &c, append, &at);
        ck_assert_int_eq(call_wait(&c), 0);
    }
    cnk_writer_free(&unstored);
    cnk_writer_growing(&unstored, 0);

    while (list_offset(&w, "t", 0, CNK_OFFSET_LATEST).offset < log_end) continue;
    if (place == IN_PACKS) reopen_with_packs();
    if (place != IN_MEMORY) world_reopen(&w);
}

/* ---- reading ---- */

typedef struct reading {
    call call;
    size_t shard;
    cnk_fetch op;
    cnk_fetch_part part;
} reading;

typedef struct response {
    int error;
    uint32_t bytes;
    size_t aborted;
    bool put_off;
    int unportable;                       /* batches */
    int batches, empty, markers, records; /* records: from the asked offset on */
    int64_t first, last, next;            /* of those records and of the markers; behind the last batch */
} response;

static void prepare(reading *r, size_t shard, cnk_fetch_shape shape, int64_t offset, uint32_t bytes, int32_t wait_ms) {
    r->shard = shard;
    r->part = (cnk_fetch_part){.route.topic = text("t"), .leader_epoch = -1, .offset = offset, .bytes_max = bytes};
    r->op = (cnk_fetch){.max_wait_ms = wait_ms,
                        .min_bytes = 1,
                        .bytes_max = bytes,
                        .read_committed = true,
                        .shape = shape,
                        .portable = shape != CNK_SHAPE_STORED,
                        .parts = &r->part,
                        .part_count = 1};
}

static void begin(reading *r, size_t shard, cnk_fetch_shape shape, int64_t offset, uint32_t bytes, int32_t wait_ms) {
    prepare(r, shard, shape, offset, bytes, wait_ms);
    call_begin(&w, shard, &r->call, fetch_start, &r->op);
}

static void count_batch(const cnk_batch *b, int64_t from, response *to) {
    cnk_records records;
    ck_assert(cnk_batch_crc_valid(b) && b->base_offset >= to->next);
    to->next = b->base_offset + b->last_offset_delta + 1;
    to->batches++;
    to->unportable += b->count > 0 && cnk_batch_check_form(b, NULL, NO_LIMIT) != 0;
    to->empty += b->count == 0;
    to->markers += cnk_marker_read(b, &(cnk_marker){0});

    ck_assert_int_eq(cnk_records_open(b, NO_LIMIT, &records), 0);
    for (cnk_record record; cnk_records_next(&records, &record) == 1;) {
        ck_assert_int_lt(record.offset, to->next);
        if (record.offset < from) continue;

        if (to->first < 0) to->first = record.offset;
        to->last = record.offset;
        to->records += !cnk_batch_control(b);
    }
    cnk_records_close(&records);
}

static response finish(reading *r) {
    response got = {.error = call_wait(&r->call), .first = -1, .last = -1, .next = -1};
    cnk_mem_fail_at(-1);
    if (got.error != 0) return got;

    got.error = r->part.error;
    got.bytes = r->part.bytes;
    got.aborted = r->part.aborted_count;
    got.put_off = r->part.put_off;
    uint8_t *bytes = malloc(r->part.bytes + 1);
    cnk_slices_copy(&(cnk_slices){r->part.slices, 0, r->part.bytes}, bytes, r->part.bytes);
    cnk_batch b;
    for (size_t at = 0; at < r->part.bytes; at += b.len) {
        ck_assert_int_eq(cnk_batch_parse(bytes + at, r->part.bytes - at, &b), 0);
        count_batch(&b, r->part.offset, &got);
    }
    free(bytes);

    call c;
    call_begin(&w, r->shard, &c, fetch_end_start, &r->op);
    call_wait(&c);
    return got;
}

static response read_at(cnk_fetch_shape shape, int64_t offset, uint32_t bytes) {
    reading r;
    begin(&r, (size_t)offset % w.shard_count, shape, offset, bytes, 0);
    return finish(&r);
}

/* It hangs unless the fetch has enough. */
static response read_at_least(size_t shard, int64_t offset, uint32_t min_bytes, uint32_t bytes_max) {
    reading r;
    prepare(&r, shard, CNK_SHAPE_END_MARKER, offset, bytes_max, FOR_EVER_MS);
    r.op.min_bytes = min_bytes;
    call_begin(&w, shard, &r.call, fetch_start, &r.op);
    return finish(&r);
}

static int records_in(int64_t from, int64_t end) {
    int count = 0;
    for (; from < end; from++) count += has_record[from];
    return count;
}

static void check_rule(cnk_fetch_shape shape, int64_t offset, uint32_t bytes) {
    const response got = read_at(shape, offset, bytes);
    ck_assert_int_eq(got.error, 0);
    ck_assert_int_le(got.next, log_end);
    ck_assert_int_eq(got.records, records_in(offset, got.next));
    if (shape == CNK_SHAPE_END_MARKER && got.next == log_end) ck_assert_int_eq(got.last, log_end - 1);

    if (records_in(offset, log_end) > 0) {
        ck_assert(got.records > 0 && got.empty == 0 && got.markers == 0);
    } else if (shape == CNK_SHAPE_END_WAIT) {
        ck_assert_int_eq(got.batches, 0);
    } else {
        ck_assert(got.batches == 1 && got.next == log_end);
        ck_assert_int_eq(shape == CNK_SHAPE_END_MARKER ? got.markers : got.empty, 1);
    }
}

/* ---- tests ---- */

START_TEST(test_random_logs) {
    static const uint32_t limits[] = {1, 200, NO_LIMIT};
    cnk_rng rng;
    cnk_rng_seed(&rng, (uint64_t)_i);
    static const int places[] = {IN_MEMORY, IN_WAL, EVERYWHERE};
    const int place = places[_i % 3];
    open_topic(_i / 3 % 2 ? 3 : 1);

    for (int i = 0; i < BATCHES; i++) {
        const unsigned codec = (unsigned)cnk_rng_between(&rng, 0, CNK_CODEC_ZSTD);
        const int count = (int)cnk_rng_between(&rng, 1, RECORDS_MAX);
        add_batch(codec, count, cnk_rng_between(&rng, 0, 2) ? (unsigned)cnk_rng_between(&rng, 0, 15) : 0, 10);
        if (place == EVERYWHERE && i == BATCHES / 3) store(IN_PACKS);
        if (place == EVERYWHERE && i == BATCHES / 3 * 2) store(IN_WAL);
    }
    store(place == EVERYWHERE ? IN_MEMORY : place);

    for (int i = 0; i < 300; i++) {
        const int64_t offset = cnk_rng_between(&rng, 0, log_end - 1);
        check_rule((cnk_fetch_shape)(CNK_SHAPE_END_MARKER + i % 3), offset, limits[i / 3 % 3]);
    }
    ck_assert_int_eq(read_at(CNK_SHAPE_STORED, 0, NO_LIMIT).batches, BATCHES);
    world_free(&w);
}
END_TEST

/* From a file, this batch comes in several slices. */
START_TEST(test_a_large_thinned_batch_before_an_open_transaction) {
    open_topic(1);
    add_batch(CNK_CODEC_NONE, 4, 3, 700000);
    add_transaction(7, false);
    store(_i);

    ck_assert_int_eq(read_at(CNK_SHAPE_END_MARKER, 0, 1).next, 2);
    const response got = read_at(CNK_SHAPE_END_MARKER, 2, 1);
    ck_assert(got.markers == 1 && got.first == 3 && got.next == 4);
    ck_assert_int_eq(read_at(CNK_SHAPE_END_MARKER, 4, 1).batches, 0);
    world_free(&w);
}
END_TEST

START_TEST(test_without_a_marker_the_last_batch_takes_the_gap_if_it_can) {
    open_topic(1);
    add_batch(CNK_CODEC_GZIP, 2, 3, 10);
    for (int i = 0; i < _i; i++) add_gap(CNK_OFFSET_GAP);
    store(IN_MEMORY);

    const response got = read_at(CNK_SHAPE_END_WAIT, 0, NO_LIMIT);
    ck_assert(got.batches == 1 && got.records == 2);
    ck_assert_int_eq(got.next, _i == 1 ? log_end : 2);
    world_free(&w);
}
END_TEST

static int do_nothing(call *c) {
    (void)c;
    return CNK_DONE;
}

static int cancel_start(call *c) {
    cnk_broker_fetch_cancel(c->op);
    return CNK_DONE;
}

static int hurry_start(call *c) {
    cnk_broker_fetch_hurry(c->op);
    return CNK_DONE;
}

static cnk_shard_stats stats_after_a_turn(void) {
    call c;
    cnk_shard_stats stats;
    call_begin(&w, 0, &c, do_nothing, NULL);
    call_wait(&c);
    cnk_shard_stats_get(cnk_broker_shard(w.broker, 0), &stats);
    return stats;
}

START_TEST(test_a_long_run_holds_up_no_shard_and_is_read_once) {
    enum { RUN = 20000 };
    reading r;
    call c;
    open_topic(1);
    for (int i = 0; i < RUN; i++) add_gap(1);
    store(_i);

    begin(&r, 0, CNK_SHAPE_END_MARKER, 0, 1, 0);
    ck_assert_int_eq(list_offset(&w, "t", 0, CNK_OFFSET_LATEST).offset, RUN);
    call_begin(&w, 0, &c, cancel_start, &r.op);
    ck_assert_int_eq(finish(&r).error, CHRONIK_ECANCELED);
    call_wait(&c);

    begin(&r, 0, CNK_SHAPE_END_WAIT, 0, 10000, FOR_EVER_MS);
    call_begin(&w, 0, &c, hurry_start, &r.op);
    ck_assert_int_eq(finish(&r).batches, 0);
    call_wait(&c);

    const uint64_t read_bytes = stats_after_a_turn().fetch_cold_bytes;
    begin(&r, 0, CNK_SHAPE_END_WAIT, 0, 1, FOR_EVER_MS);
    const cnk_shard_stats stats = stats_after_a_turn();
    ck_assert(stats.waiting_fetches == 1 && stats.fetch_cold_bytes == read_bytes);

    ck_assert_int_eq(produce(&w, "t", 0, 1), 0);
    ck_assert_int_eq(finish(&r).first, RUN);
    world_free(&w);
}
END_TEST

/* Their list is limited, which ends the read early. That end must not fall into the leap. */
START_TEST(test_many_aborted_transactions_behind_a_leap) {
    open_topic(1);
    add_gap(CNK_OFFSET_GAP);
    for (int64_t producer = 0; producer < CNK_FETCH_ABORTED_MAX + 10; producer++) add_transaction(producer, true);
    store(_i);

    ck_assert_int_eq(read_at(CNK_SHAPE_STORED, 0, 1).next, CNK_OFFSET_GAP);
    const response got = read_at(CNK_SHAPE_END_MARKER, 0, NO_LIMIT);
    ck_assert(got.first == CNK_OFFSET_GAP && got.empty == 0 && got.records <= (int)CNK_FETCH_ABORTED_MAX);
    world_free(&w);
}
END_TEST

START_TEST(test_each_allocation_fails) {
    open_topic(1);
    add_gap(5);
    add_batch(CNK_CODEC_LZ4, 4, 1, 10);
    store(IN_MEMORY);

    long failures = 0;
    for (long n = 0; n < 40; n++) {
        cnk_mem_fail_at(n);
        const response got = read_at(CNK_SHAPE_END_MARKER, 0, NO_LIMIT);
        failures += got.error != 0;
        ck_assert(got.error == CHRONIK_ENOMEM || (got.error == 0 && got.batches == 1 && got.next == 6));
    }
    ck_assert(failures > 5 && failures < 40);
    world_free(&w);
}
END_TEST

/* Each place gets three batches of one record, the second of them aborted, and that one's marker. */
static void store_everywhere(void) {
    for (int place = IN_PACKS; place >= IN_MEMORY; place--) {
        add_batch(CNK_CODEC_NONE, 1, 1, 10);
        add_transaction(place, true);
        add_batch(CNK_CODEC_NONE, 1, 1, 10);
        store(place);
    }
}

START_TEST(test_a_fetch_goes_from_packs_to_memory_without_a_wait) {
    open_topic(_i ? 3 : 1);
    store_everywhere();
    add_transaction(9, false);
    store(IN_MEMORY);

    for (size_t shard = 0; shard < w.shard_count; shard++) {
        const response got = read_at_least(shard, 0, NO_LIMIT, NO_LIMIT);
        ck_assert(got.batches == 12 && got.next == 12 && got.aborted == 3);
        ck_assert_int_eq(read_at_least(shard, 7, NO_LIMIT, NO_LIMIT).batches, 5);
    }

    const uint64_t before = stats_after_a_turn().fetch_bytes;
    const response whole = read_at(CNK_SHAPE_STORED, 0, NO_LIMIT);
    ck_assert_uint_eq(stats_after_a_turn().fetch_bytes - before, whole.bytes);

    /* Each limit is met exactly. They descend, because a smaller cached extent may shorten a full response. */
    for (response last = whole; last.batches > 1;) {
        ck_assert_int_eq(read_at(CNK_SHAPE_STORED, 0, last.bytes).batches, last.batches);
        const response got = read_at(CNK_SHAPE_STORED, 0, last.bytes - 1);
        ck_assert_int_eq(got.batches, last.batches - 1);
        last = got;
    }
    world_free(&w);
}
END_TEST

START_TEST(test_a_full_response_is_enough) {
    open_topic(1);
    for (int i = 0; i < 3; i++) add_batch(CNK_CODEC_NONE, 1, 1, 600);
    store(_i);

    ck_assert_int_eq(read_at_least(0, 0, 1000, 1000).batches, 1);
    world_free(&w);
}
END_TEST

START_TEST(test_a_capped_read_waits_for_nothing) {
    open_topic(1);
    for (int i = 0; i < 3 * CNK_FETCH_FILE_PIECES_MAX; i++) add_batch(CNK_CODEC_NONE, 1, 1, 10);
    store(IN_WAL);

    ck_assert_int_eq(read_at_least(0, 0, 1, NO_LIMIT).batches, CNK_FETCH_FILE_PIECES_MAX);
    ck_assert_int_eq(read_at_least(0, 0, NO_LIMIT, NO_LIMIT).next, log_end);
    world_free(&w);
}
END_TEST

START_TEST(test_a_failed_round_leaves_the_data_before_it) {
    open_topic(1);
    store_everywhere();

    unsigned seen = 0; /* bit n: a response had n places */
    for (long n = 0; n < 80; n++) {
        cnk_mem_fail_at(n);
        const response got = read_at(CNK_SHAPE_END_MARKER, 0, NO_LIMIT);
        ck_assert(got.error != 0 || (got.first == 0 && got.next == got.batches));
        if (got.batches % 4 == 0) seen |= 1u << got.batches / 4;
    }
    ck_assert_uint_eq(seen, 15);
    world_free(&w);
}
END_TEST

START_TEST(test_consumers_get_portable_batches_from_each_place) {
    enum { EACH = CNK_CODEC_ZSTD, ALL = 3 * EACH };
    open_topic(_i ? 3 : 1);
    for (int place = IN_PACKS; place >= IN_MEMORY; place--) {
        for (unsigned codec = CNK_CODEC_GZIP; codec <= CNK_CODEC_ZSTD; codec++) {
            add_unportable(codec, 1000);
            add_batch(codec, 2, 1, 10);
        }
        store(place);
    }

    for (int64_t offset = 0; offset < log_end; offset += 3) {
        const int left = ALL - (int)offset / 3;
        const response got = read_at(CNK_SHAPE_END_MARKER, offset, NO_LIMIT);
        ck_assert(got.records == 2 * left && got.unportable == 0);
        ck_assert_int_eq(read_at(CNK_SHAPE_END_MARKER, offset, 1).records, 1);
        ck_assert_int_eq(read_at(CNK_SHAPE_STORED, offset, NO_LIMIT).unportable, left);
    }

    for (long n = 0; n < 150; n++) {
        cnk_mem_fail_at(n);
        const response got = read_at(CNK_SHAPE_END_MARKER, 0, NO_LIMIT);
        ck_assert(got.error != 0 || (got.first == 0 && got.unportable == 0));
    }
    world_free(&w);
}
END_TEST

/* A small frame is rewritten with small blocks, which compress its value worse than its own. */
static void add_growing(void) {
    cnk_writer plain, b;
    make_batch(&plain, 1, 1700000000000, no_producer, 1 << 20);
    const size_t len = plain.len - CNK_BATCH_HEADER_BYTES, bound = LZ4F_compressFrameBound(len, NULL);
    const LZ4F_preferences_t linked = {.frameInfo.blockSizeID = LZ4F_max256KB};

    cnk_writer_growing(&b, 0);
    cnk_write_bytes(&b, plain.data, CNK_BATCH_HEADER_BYTES);
    ck_assert_int_eq(cnk_writer_reserve(&b, bound), 0);
    b.len += LZ4F_compressFrame(b.data + b.len, bound, plain.data + CNK_BATCH_HEADER_BYTES, len, &linked);
    cnk_store_be16(b.data + 21, CNK_CODEC_LZ4);
    cnk_batch_seal(&b);
    cnk_batch_place(b.data, log_end++, 0);

    cnk_write_bytes(&unstored, b.data, b.len);
    cnk_writer_free(&b);
    cnk_writer_free(&plain);
}

START_TEST(test_batches_that_grow_keep_the_limit) {
    open_topic(1);
    for (int i = 0; i < 3; i++) add_growing();
    const uint32_t stored_bytes = (uint32_t)unstored.len;
    store(_i);

    const response two = read_at(CNK_SHAPE_END_MARKER, 0, stored_bytes);
    ck_assert(two.batches == 2 && two.unportable == 0 && two.bytes <= stored_bytes);
    const response one = read_at(CNK_SHAPE_END_MARKER, 0, stored_bytes / 3);
    ck_assert(one.batches == 1 && one.unportable == 0 && one.bytes > stored_bytes / 3);
    world_free(&w);
}
END_TEST

START_TEST(test_a_rewrite_waits_for_memory) {
    reading holder, waiter;
    open_topic(1);
    world_close(&w);
    w.options.fetch_cold_bytes_max = 1 << 20;
    world_open(&w);
    add_unportable(CNK_CODEC_LZ4, 1000);
    store(_i);

    begin(&holder, 0, CNK_SHAPE_END_MARKER, 0, NO_LIMIT, 0);
    ck_assert_int_eq(call_wait(&holder.call), 0);
    const response refused = read_at(CNK_SHAPE_END_MARKER, 0, NO_LIMIT);
    ck_assert(refused.error == 0 && refused.batches == 0 && refused.put_off);

    begin(&waiter, 0, CNK_SHAPE_END_MARKER, 0, NO_LIMIT, FOR_EVER_MS);
    while (cnk_counter_get(&cnk_broker_shard(w.broker, 0)->request->stats.cold_refused) == 0)
        (void)stats_after_a_turn();
    ck_assert_int_eq(finish(&holder).records, 1);

    const response got = finish(&waiter);
    ck_assert(got.records == 1 && got.unportable == 0);
    ck_assert_uint_eq(stats_after_a_turn().cold_bytes, 0);
    world_free(&w);
}
END_TEST

int main(void) {
    Suite *s = suite_create("broker_shapes");
    TCase *t = tcase_create("broker_shapes");
    tcase_set_timeout(t, 0);
    tcase_add_loop_test(t, test_random_logs, 0, 18);
    tcase_add_loop_test(t, test_a_large_thinned_batch_before_an_open_transaction, 0, PLACES);
    tcase_add_loop_test(t, test_without_a_marker_the_last_batch_takes_the_gap_if_it_can, 1, 3);
    tcase_add_loop_test(t, test_a_long_run_holds_up_no_shard_and_is_read_once, 0, PLACES);
    tcase_add_loop_test(t, test_many_aborted_transactions_behind_a_leap, 0, PLACES);
    tcase_add_test(t, test_each_allocation_fails);
    suite_add_tcase(s, t);

    t = tcase_create("places");
    tcase_set_timeout(t, 300);
    tcase_add_loop_test(t, test_a_fetch_goes_from_packs_to_memory_without_a_wait, 0, 2);
    tcase_add_loop_test(t, test_a_full_response_is_enough, 0, PLACES);
    tcase_add_test(t, test_a_capped_read_waits_for_nothing);
    tcase_add_test(t, test_a_failed_round_leaves_the_data_before_it);
    suite_add_tcase(s, t);

    t = tcase_create("codecs");
    tcase_set_timeout(t, 300);
    tcase_add_loop_test(t, test_consumers_get_portable_batches_from_each_place, 0, 2);
    tcase_add_loop_test(t, test_batches_that_grow_keep_the_limit, 0, PLACES);
    tcase_add_loop_test(t, test_a_rewrite_waits_for_memory, 0, PLACES);
    suite_add_tcase(s, t);

    SRunner *r = srunner_create(s);
    srunner_run_all(r, CK_NORMAL);
    const int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed ? 1 : 0;
}
