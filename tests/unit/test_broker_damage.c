/* Readers who meet damage, in files of the WAL and in packs: each place is told once, by name, and counted; the reader gets
 * ECORRUPTMESSAGE there, all before it, and all behind it. */
#include "broker_world.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <sys/stat.h>

#include "broker/shard/shard.h"
#include "broker/shard/damage.h"
#include "storage/tier/tier.h"

enum { BATCHES = 40, RECORDS = 3, BAD = 17, BAD_OFFSET = BAD * RECORDS, END = BATCHES * RECORDS };

static world w;
static size_t value_len;
static int32_t length_error; /* is added to the length in the header of batch BAD */

/* A text that is in one batch only. */
static void mark(char *text_out, size_t size, int batch) { snprintf(text_out, size, "<batch %d of them>", batch); }

/* Appends the batch unvalidated, as a follower does. All checksums are right. */
static int append_malformed(call *c) {
    cnk_writer *bytes = c->op;
    cnk_batch batch;
    cnk_replica_place place;
    const cnk_partition *p = cnk_shard_partition(c->shard, cnk_shard_image(c->shard)->by_id[0]->partitions[1].stream);
    ck_assert_int_eq(cnk_batch_parse(bytes->data, bytes->len, &batch), 0);
    cnk_store_be32(bytes->data + 8, cnk_load_be32(bytes->data + 8) + (uint32_t)length_error);
    ck_assert_int_eq(cnk_replica_propose_batch(p->replica, &batch, -1, false, &place), 0);
    return CNK_DONE;
}

/* The mark stands in the middle, more than a page from the neighbours. */
static void put(int batch) {
    call c;
    cnk_writer out;
    cnk_batch_builder b;
    char *value = malloc(value_len), text_in[40];
    cnk_batch_builder_init(&b, CNK_CODEC_NONE, CNK_CODEC_LEVEL_DEFAULT, 0);
    mark(text_in, sizeof text_in, batch);
    for (int i = 0; i < RECORDS; i++) {
        cnk_record_spec r = {.timestamp = 1700000000000 + batch * RECORDS + i, .value = value, .value_len = value_len};
        memset(value, 'a' + batch % 26, value_len);
        if (i == RECORDS / 2) memcpy(value + value_len / 2, text_in, strlen(text_in));
        ck_assert_int_eq(cnk_batch_builder_add(&b, &r), 0);
    }
    cnk_writer_growing(&out, 0);
    ck_assert_int_eq(cnk_batch_builder_finish(&b, &out), 0);
    cnk_batch_builder_free(&b);
    free(value);
    if (batch == BAD && length_error != 0) {
        call_begin(&w, 0, &c, append_malformed, &out);
        ck_assert_int_eq(call_wait(&c), 0);
        cnk_writer_free(&out);
        return;
    }
    cnk_produce_part part = {
        .route.topic = text("t"), .route.partition = 1, .data = out.data, .len = (uint32_t)out.len};
    cnk_produce op = {.acks = -1, .timeout_ms = 60000, .version = 11, .parts = &part, .part_count = 1};
    call_begin(&w, 0, &c, produce_start, &op);
    ck_assert_int_eq(call_wait(&c), 0);
    ck_assert_int_eq(part.error, 0);
    ck_assert_int_eq(part.base_offset, batch * RECORDS);
    cnk_writer_free(&out);
}

/* Flips a bit in the mark of the batch, in each file of the directory that has it; gives their number. */
static int flip_in(const char *dir, int batch) {
    char wanted[40], path[512];
    int found = 0;
    mark(wanted, sizeof wanted, batch);
    DIR *d = opendir(dir);
    for (struct dirent *e; d && (e = readdir(d));) {
        struct stat st;
        snprintf(path, sizeof path, "%s/%s", dir, e->d_name);
        int fd = open(path, O_RDWR);
        if (fd < 0) continue;
        ck_assert_int_eq(fstat(fd, &st), 0);
        char *all = malloc((size_t)st.st_size + 1);
        ck_assert_int_eq(pread(fd, all, (size_t)st.st_size, 0), st.st_size);
        char *at = memmem(all, (size_t)st.st_size, wanted, strlen(wanted));
        if (at) {
            *at ^= 1;
            ck_assert_int_eq(pwrite(fd, at, 1, at - all), 1);
            ck_assert_int_eq(fsync(fd), 0);
            found++;
        }
        free(all);
        close(fd);
    }
    if (d) closedir(d);
    return found;
}

static uint64_t places(void) {
    uint64_t n = 0;
    for (size_t i = 0; i < w.shard_count; i++) {
        cnk_shard_stats stats;
        cnk_shard_stats_get(cnk_broker_shard(w.broker, i), &stats);
        n += stats.damaged_places;
    }
    return n;
}

enum { IN_WAL, IN_PACKS, IN_PLACE, WHERES };

/* All batches are there, and nothing is in memory. */
static void open_old(size_t shards, int where) {
    world_new(&w, shards);
    world_close(&w);
    value_len = where == IN_PLACE ? 90000 : 3000;
    w.wal_options.file_bytes = where == IN_PLACE ? 4u << 20 : 1u << 20;
    w.wal_options.budget_bytes = 64u << 20;
    w.with_tier = where != IN_WAL;
    w.damage_meant = true;
    world_open(&w);
    ck_assert_int_eq(create(&w, "t", 2), 0);
    for (int i = 0; i < BATCHES; i++) put(i);
    if (where != IN_WAL) { /* more, so that the file with these is full */
        call c;
        cnk_writer batch;
        ck_assert_int_eq(create(&w, "more", 1), 0);
        make_batch(&batch, 1, 1700000000000, no_producer, 300000);
        for (int i = 0; i < 16; i++) {
            cnk_produce_part part = {.route.topic = text("more"), .data = batch.data, .len = (uint32_t)batch.len};
            cnk_produce op = {.acks = -1, .timeout_ms = 60000, .version = 11, .parts = &part, .part_count = 1};
            call_begin(&w, 0, &c, produce_start, &op);
            ck_assert_int_eq(call_wait(&c), 0);
            ck_assert_int_eq(part.error, 0);
        }
        cnk_writer_free(&batch);
    }
    world_reopen(&w);
    cnk_tier_stats tier = {.files_waiting = 1};
    while (w.tier && tier.files_waiting > 0) {
        (void)fetch(&w, "t", 0, 0); /* the first loop runs */
        cnk_tier_stats_get(w.tier, &tier);
    }
}

/* Reads from an offset until there is an error, or the end; gives the error. */
static int read_on(size_t shard, int64_t *offset, uint32_t bytes_max) {
    while (*offset < END) {
        fetched f = fetch_from(&w, shard, "t", 1, *offset, bytes_max, 0);
        if (f.error != 0 && *offset / RECORDS == BAD) ck_assert_int_eq(f.damage_end, BAD_OFFSET + RECORDS);
        if (f.error != 0) return f.error;
        ck_assert_int_eq(f.first, *offset / RECORDS * RECORDS);
        *offset = f.next;
    }
    return 0;
}

START_TEST(test_a_damaged_batch) {
    static const char *const dirs[WHERES] = {w.wal_dir, w.pack_dir, w.pack_dir};
    const int where = _i % WHERES;
    const size_t shards = _i / WHERES ? 3 : 1;
    open_old(shards, where);
    ck_assert_int_eq(flip_in(dirs[where], BAD), 1);
    ck_assert_int_eq(w.notices, 0);
    for (size_t reader = 0; reader < 2 * shards; reader++) {
        int64_t offset = 0;
        ck_assert_int_eq(read_on(reader % shards, &offset, reader < shards ? 1u << 20 : 1000), CHRONIK_ECORRUPTMESSAGE);
        ck_assert_int_eq(offset, BAD_OFFSET);
        offset = BAD_OFFSET + RECORDS - 1; /* the same batch */
        ck_assert_int_eq(read_on(reader % shards, &offset, 1u << 20), CHRONIK_ECORRUPTMESSAGE);
        offset = BAD_OFFSET + RECORDS;
        ck_assert_int_eq(read_on(reader % shards, &offset, 1u << 20), 0);
        ck_assert_int_eq(offset, END);
    }
    char offsets[64];
    snprintf(offsets, sizeof offsets, "offsets %d to %d", BAD_OFFSET, BAD_OFFSET + RECORDS - 1);
    ck_assert_int_eq(w.notices, 1);
    ck_assert_uint_eq(places(), 1);
    ck_assert_msg(strstr(w.notice, "topic t, partition 1") && strstr(w.notice, offsets) &&
                      strstr(w.notice, dirs[where]),
                  "%s", w.notice);
    ck_assert_int_eq(flip_in(dirs[where], BAD + 2), 1); /* another place */
    int64_t offset = BAD_OFFSET + RECORDS;
    ck_assert_int_eq(read_on(0, &offset, 1000), CHRONIK_ECORRUPTMESSAGE);
    ck_assert_int_eq(offset, BAD_OFFSET + 2 * RECORDS);
    ck_assert_int_eq(w.notices, 2);
    ck_assert_uint_eq(places(), 2);
    world_free(&w);
}
END_TEST

static void open_in_memory(void) {
    world_new(&w, 1);
    value_len = 3000;
    ck_assert_int_eq(create(&w, "t", 2), 0);
    for (int i = 0; i < BATCHES; i++) put(i);
}

START_TEST(test_a_batch_with_a_wrong_length) {
    static const int32_t errors[] = {1 << 30, 1, -1};
    static const uint32_t limits[] = {30000, 1000, 1u << 20};
    length_error = errors[_i % 3];
    if (_i / 3 < WHERES)
        open_old(1, _i / 3);
    else
        open_in_memory();
    length_error = 0;
    for (size_t i = 0; i < sizeof limits / sizeof *limits; i++) {
        int64_t offset = 0;
        ck_assert_int_eq(read_on(0, &offset, limits[i]), CHRONIK_ECORRUPTMESSAGE);
        ck_assert_int_eq(offset, BAD_OFFSET);
        offset += RECORDS;
        ck_assert_int_eq(read_on(0, &offset, limits[i]), 0);
    }
    ck_assert_int_eq(w.notices, 1);
    ck_assert_msg(strstr(w.notice, "topic t, partition 1") && strstr(w.notice, "wrong length"), "%s", w.notice);
    world_free(&w);
}
END_TEST

/* The first answer makes the broker read on, and over the damage; nobody has asked for that yet. */
START_TEST(test_what_is_read_ahead_is_not_told) {
    open_old(1, _i);
    ck_assert_int_eq(flip_in(_i == IN_WAL ? w.wal_dir : w.pack_dir, BAD), 1);
    int64_t offset = 0;
    while (offset < BAD_OFFSET) {
        fetched f = fetch_from(&w, 0, "t", 1, offset, 30000, 0);
        ck_assert_int_eq(f.error, 0);
        offset = f.next;
        for (bool reads = true; reads;) { /* until all that is read ahead is there */
            (void)fetch(&w, "t", 0, 0);
            reads = cnk_broker_shard(w.broker, 0)->stop.holds > 0;
        }
        ck_assert_int_eq(w.notices, 0);
    }
    ck_assert_int_eq(fetch_from(&w, 0, "t", 1, offset, 30000, 0).error, CHRONIK_ECORRUPTMESSAGE);
    ck_assert_int_eq(w.notices, 1);
    world_free(&w);
}
END_TEST

/* ---- a disk that cannot read a place ---------------------------------------------------------------------------- */

static const chronik_disk_ops *disk;
static char unreadable[40];
static atomic_bool fails; /* the pool reads while the test changes its mind */

static int64_t failing_read(void *self, chronik_file *file, void *buf, size_t len, uint64_t pos, chronik_error *err) {
    const int64_t got = disk->read(self, file, buf, len, pos, err);
    if (got <= 0 || !fails || !memmem(buf, (size_t)got, unreadable, strlen(unreadable))) return got;
    if (err) {
        err->code = CHRONIK_EIO;
        snprintf(err->text, sizeof err->text, "file: cannot read %zu bytes at %llu", len, (unsigned long long)pos);
    }
    return CHRONIK_EIO;
}

static void with_failing_reads(chronik_io *io) {
    static chronik_disk_ops ops;
    disk = io->disk_ops;
    ops = *disk;
    ops.read = failing_read;
    mark(unreadable, sizeof unreadable, BAD);
    io->disk_ops = &ops;
}

START_TEST(test_a_disk_that_cannot_read) {
    open_old(1, _i);
    world_close(&w);
    w.io_made = with_failing_reads;
    world_open(&w);
    fails = true;
    for (int reader = 0; reader < 4; reader++) {
        int64_t offset = reader * 5;
        ck_assert_int_eq(read_on(0, &offset, reader % 2 ? 20000 : 1u << 20), CHRONIK_ESTORAGE);
        ck_assert_int_eq(offset, BAD_OFFSET);
        offset = BAD_OFFSET + RECORDS;
        ck_assert_int_eq(read_on(0, &offset, 20000), 0);
    }
    ck_assert_int_eq(w.notices, 1);
    ck_assert_msg(strstr(w.notice, "topic t, partition 1") && strstr(w.notice, "disk"), "%s", w.notice);
    fails = false;
    int64_t offset = 0;
    ck_assert_int_eq(read_on(0, &offset, 1u << 20), 0);
    world_free(&w);
}
END_TEST

/* ---- a repaired pack, whose last batches are gone ---------------------------------------------------------------- */

static cnk_log_cold emptied;
static const cnk_log_cold *whole;
static int64_t gone_from;

static int read_emptied(void *self, uint64_t stream, int64_t offset, int64_t end, uint32_t bytes_max, bool one_always,
                        cnk_rope *out, int64_t *ret_next, chronik_error *err) {
    if (offset < gone_from)
        return whole->read(self, stream, offset, end < gone_from ? end : gone_from, bytes_max, one_always, out,
                           ret_next, err);
    *ret_next = end;
    return 0;
}

START_TEST(test_nothing_is_left_at_an_offset) {
    open_old(_i ? 3 : 1, IN_PACKS);
    whole = w.broker->options.cold;
    emptied = *whole;
    emptied.read = read_emptied;
    gone_from = BAD_OFFSET;
    w.broker->options.cold = &emptied;
    int64_t offset = 0;
    while (offset < BAD_OFFSET) offset = fetch(&w, "t", 1, offset).next;
    ck_assert_int_eq(offset, BAD_OFFSET);
    call waiting, e; /* all is in packs: a batch without records takes the reader to the end */
    cnk_fetch_part part = {
        .route.topic = text("t"), .route.partition = 1, .leader_epoch = -1, .offset = offset, .bytes_max = 1 << 20};
    cnk_fetch op = {.max_wait_ms = 600000, .min_bytes = 1, .bytes_max = 1 << 20, .parts = &part, .part_count = 1};
    call_begin(&w, 0, &waiting, fetch_start, &op);
    ck_assert_int_eq(call_wait(&waiting), 0);
    ck_assert_int_eq(read_part(&part).next, END);
    ck_assert_uint_eq(part.bytes, CNK_BATCH_HEADER_BYTES);
    put(BATCHES);
    call_begin(&w, 0, &e, fetch_end_start, &op);
    call_wait(&e);
    ck_assert_int_eq(fetch(&w, "t", 1, offset + 1).first, END);
    ck_assert_int_eq(w.notices, 0);
    world_free(&w);
}
END_TEST

/* More places than are remembered: the rest is counted, and not told. */
START_TEST(test_many_places) {
    world_new(&w, 1);
    ck_assert_int_eq(create(&w, "t", 2), 0);
    cnk_shard *shard = cnk_broker_shard(w.broker, 0);
    const uint64_t stream = cnk_shard_image(shard)->by_id[0]->partitions[1].stream;
    for (int round = 0; round < 2; round++)
        for (int i = 0; i < CNK_DAMAGED_PLACES_MAX + 10; i++) {
            chronik_error why = {.code = CHRONIK_ECORRUPT};
            snprintf(why.text, sizeof why.text, "place %d", i);
            ck_assert_int_eq(cnk_shard_damaged(shard, stream, i, &why), CHRONIK_ECORRUPTMESSAGE);
        }
    ck_assert_int_eq(w.notices, CNK_DAMAGED_PLACES_MAX);
    ck_assert_uint_eq(places(), CNK_DAMAGED_PLACES_MAX + 2 * 10);
    chronik_error memory = {.code = CHRONIK_ENOMEM, .text = "no memory"};
    ck_assert_int_eq(cnk_shard_damaged(shard, stream, 0, &memory), CHRONIK_ENOMEM);
    ck_assert_uint_eq(places(), CNK_DAMAGED_PLACES_MAX + 2 * 10);
    world_free(&w);
}
END_TEST

/* ---- the end of a transaction on a partition that is offline ---------------------------------------------------------------- */

static cnk_replica *taken;

static cnk_partition *partition_of(call *c) {
    return cnk_shard_partition(c->shard, cnk_shard_image(c->shard)->by_id[0]->partitions[0].stream);
}

static void marker_done(cnk_write_marker *op) { call_over(op->arg); }

static int write_offline(call *c) {
    cnk_write_marker *op = c->op;
    taken = partition_of(c)->replica;
    partition_of(c)->replica = NULL;
    partition_of(c)->life = CNK_LIFE_OFFLINE;
    op->done = marker_done;
    op->arg = c;
    return cnk_broker_write_marker(c->shard, op);
}

static int back_online(call *c) {
    partition_of(c)->replica = taken;
    partition_of(c)->life = CNK_LIFE_RUNNING;
    return CNK_DONE;
}

/* Else what was open there would become part of the producer's next transaction, and be committed with that. */
START_TEST(test_a_marker_waits_for_an_offline_partition) {
    call writing, turn;
    int error = -1;
    const cnk_txn_partition at = {.topic = text("t")};
    cnk_write_marker op = {.marker = {.producer_id = 7}, .partitions = &at, .count = 1, .errors = &error};
    world_new(&w, 1);
    ck_assert_int_eq(create(&w, "t", 1), 0);
    call_begin(&w, 0, &writing, write_offline, &op);
    for (int i = 0; i < 5; i++) { /* each needs the loop */
        cnk_list_offsets_part part = {.route.topic = text("nowhere")};
        cnk_list_offsets list = {.parts = &part, .part_count = 1};
        call_begin(&w, 0, &turn, list_start, &list);
        ck_assert_int_eq(call_wait(&turn), 0);
    }
    ck_assert(!writing.over);
    call_begin(&w, 0, &turn, back_online, NULL);
    ck_assert_int_eq(call_wait(&turn), 0);
    ck_assert_int_eq(call_wait(&writing), 0);
    ck_assert_int_eq(error, 0);
    ck_assert_int_eq(fetch(&w, "t", 0, 0).next, 1);
    world_free(&w);
}
END_TEST

int main(void) {
    Suite *s = suite_create("broker_damage");
    TCase *t = tcase_create("broker_damage");
    tcase_set_timeout(t, 0);
    tcase_add_loop_test(t, test_a_damaged_batch, 0, 2 * WHERES);
    tcase_add_loop_test(t, test_a_batch_with_a_wrong_length, 0, 3 * (WHERES + 1));
    tcase_add_loop_test(t, test_what_is_read_ahead_is_not_told, 0, 2);
    tcase_add_loop_test(t, test_a_disk_that_cannot_read, 0, 2);
    tcase_add_loop_test(t, test_nothing_is_left_at_an_offset, 0, 2);
    tcase_add_test(t, test_many_places);
    tcase_add_test(t, test_a_marker_waits_for_an_offline_partition);
    suite_add_tcase(s, t);
    SRunner *r = srunner_create(s);
    srunner_run_all(r, CK_NORMAL);
    const int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed ? 1 : 0;
}
