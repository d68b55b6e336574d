/* A link's backlog over a real WAL on the simulated disk: how much it reads, in which order it sends, and what it drops. */
#include <check.h>
#include <string.h>

#include "platform/base/crc32c.h"
#include "platform/base/mem.h"
#include "replication/cluster/backlog.h"
#include "replication/cluster/gather.h"
#include "sim/io_sim.h"

enum {
    STREAMS = 12,
    ENTRY_BYTES = 326,
    MESSAGE_BYTES = 64 << 10,
    MESSAGE_ENTRIES = MESSAGE_BYTES / ENTRY_BYTES,
    TERM = 9
};

static struct {
    sim_disk *disk;
    sim_world *world;
    chronik_io io;
    chronik_disk_ops disk_ops;
    cnk_wal_port *port;
    cnk_wal_stream *streams[STREAMS + 1]; /* by id, as are the other arrays */
    cnk_cluster_options cluster;
    cnk_backlog *backlog;
    uint32_t term, entry_bytes;
    uint64_t cached_from; /* entries before this index count as gone from the cache */
    uint64_t config;      /* the entry with this index is a configuration */
    uint64_t bad_pos;     /* 0: none */
    bool flips;           /* reads give a wrong byte there; else they fail */
    uint64_t memory_bytes;
    bool drained;
    uint64_t reads, read_bytes, longest_read, sent[STREAMS + 1];
    unsigned jobs, most_jobs, wakes, dropped, damaged[STREAMS + 1];
} w;

/* ---- the world ---- */

static int64_t counted_read(void *disk, chronik_file *file, void *buf, size_t len, uint64_t pos, chronik_error *err) {
    const int64_t got = sim_world_io(w.world)->disk_ops->read(disk, file, buf, len, pos, err);
    w.reads++;
    w.read_bytes += len;
    if (len > w.longest_read) w.longest_read = len;
    if (w.bad_pos == 0 || w.bad_pos - pos >= len) return got;
    ((uint8_t *)buf)[w.bad_pos - pos] ^= 1;
    return w.flips ? got : CHRONIK_EIO;
}

static void on_durable(void *arg, cnk_wal_stream *s, uint64_t index) { (void)arg, (void)s, (void)index; }
static void on_nothing(void *arg) { (void)arg; }
static void on_fenced(void *arg, const chronik_error *why) {
    (void)arg;
    ck_abort_msg("%s", why->text);
}
static void on_sealed(void *arg, uint32_t seq) { (void)arg, (void)seq; }
static int on_snapshot(void *arg, cnk_wal_stream *s, cnk_writer *out, uint64_t *ret_applied) {
    (void)arg, (void)s, (void)out;
    *ret_applied = 0;
    return 0;
}
static void on_drained(void *arg, int code) { (void)arg, w.drained = code == 0; }
static void on_hold(void *arg) {
    (void)arg;
    if (++w.jobs > w.most_jobs) w.most_jobs = w.jobs;
}
static void on_release(void *arg) { (void)arg, w.jobs--; }
static void on_damaged(void *arg, uint64_t stream) { (void)arg, w.damaged[stream]++; }
static uint32_t on_message_bytes(void *arg) { return (void)arg, MESSAGE_BYTES; }
static void on_wake(void *arg) { (void)arg, w.wakes++; }
static int on_find(void *arg, uint64_t stream, const chronik_raft_message *m, uint64_t index, cnk_wal_place *ret) {
    (void)arg;
    if (m->term != w.term || cnk_wal_find_index(w.streams[stream], index, ret) != 0) return CHRONIK_ENOTFOUND;
    if (index < w.cached_from) ret->data = NULL;
    return 0;
}

static void step(void) {
    if (!sim_world_step(w.world)) ck_abort_msg("nothing is under way");
}

static void begin(uint64_t file_bytes) {
    static const cnk_wal_port_events events = {on_durable, on_nothing, on_fenced, on_nothing, on_sealed, on_snapshot};
    cnk_wal_options o = CNK_WAL_OPTIONS_INIT;
    o.dir = "wal";
    o.file_bytes = file_bytes;
    memset(&w, 0, sizeof w);
    w.memory_bytes = UINT64_MAX;
    w.term = TERM;
    w.entry_bytes = ENTRY_BYTES;
    w.cached_from = UINT64_MAX;
    w.disk = sim_disk_new(1, NULL);
    w.world = sim_world_new(w.disk, NULL);
    w.io = *sim_world_io(w.world);
    w.disk_ops = *w.io.disk_ops;
    w.disk_ops.read = counted_read;
    w.io.disk_ops = &w.disk_ops;
    w.cluster = (cnk_cluster_options){
        .io = &w.io,
        .loop = sim_world_loop(w.world, 0),
        .hooks = {.damaged = on_damaged, .hold = on_hold, .release = on_release, .message_bytes = on_message_bytes}};
    ck_assert_int_eq(cnk_wal_open(&w.io, &o, NULL, NULL, NULL, &w.cluster.wal), 0);
    ck_assert_int_eq(cnk_wal_port_open(w.cluster.wal, w.cluster.loop, &events, NULL, &w.port), 0);
    for (uint64_t s = 1; s <= STREAMS; s++) ck_assert_int_eq(cnk_wal_stream_new(w.port, s, &w, &w.streams[s]), 0);
    w.backlog = cnk_backlog_new(&(cnk_backlog_options){&w.cluster, on_find, on_wake, NULL});
}

static void end(void) {
    cnk_backlog_free(w.backlog);
    cnk_wal_drain(w.port, on_drained, NULL);
    while (!w.drained || w.jobs > 0) step();
    cnk_wal_port_close(w.port);
    cnk_wal_free(w.cluster.wal);
    sim_world_free(w.world);
    sim_disk_free(w.disk);
}

static uint32_t term_of(uint64_t index) { return index == 0 ? 0 : index < 300 ? 1 : 2; }

static void sync_all(void) {
    cnk_wal_kick(w.port);
    while (cnk_wal_port_durable(w.port) < cnk_wal_port_appended(w.port)) step();
}

/* Each term begins with an entry without a payload. */
static void append(uint64_t stream) {
    static uint8_t bytes[CNK_GATHER_READ_BYTES + 1];
    const cnk_wal_state *state = cnk_wal_stream_state(w.streams[stream]);
    cnk_wal_entry e = {.index = state->last_index + 1, .base_offset = state->next_offset};
    e.term = term_of(e.index);
    e.kind = e.term != state->last_term ? CNK_ENTRY_LEADER : e.index == w.config ? CNK_ENTRY_CONFIG : CNK_ENTRY_DATA;
    e.count = e.kind == CNK_ENTRY_DATA;
    e.len = e.kind == CNK_ENTRY_LEADER ? 0 : w.entry_bytes;
    cnk_store_le64(bytes, stream << 32 | e.index);
    const cnk_wal_payload payload = {{{bytes, e.len}}, 1, cnk_crc32c(0, bytes, e.len)};
    for (int tries = 0; cnk_wal_append(w.streams[stream], &e, &payload) != 0; tries++) {
        ck_assert_int_lt(tries, 1000);
        cnk_wal_kick(w.port);
        sim_world_run(w.world, 10 * SIM_MILLISECOND);
    }
}

/* The streams' entries alternate in the log. */
static void write_log(uint64_t streams, uint64_t entries) {
    for (uint64_t i = 0; i < streams * entries; i++) {
        append(1 + i % streams);
        if (i % 50 == 49) sync_all();
    }
    sync_all();
    w.reads = w.read_bytes = w.longest_read = 0;
}

static int try_add(uint64_t stream, uint64_t index, uint64_t last) {
    const chronik_raft_message m = {.type = CHRONIK_RAFT_APPEND,
                                    .term = w.term,
                                    .index = index,
                                    .log_term = term_of(index),
                                    .count = (uint32_t)(last - index)};
    return cnk_backlog_add(w.backlog, stream, &m);
}

static void add(uint64_t stream, uint64_t index, uint64_t last) { ck_assert_int_eq(try_add(stream, index, last), 0); }

/* The part follows the one before it, keeps to the limits, and has the log's bytes. */
static void check_part(const cnk_backlog_part *p) {
    size_t bytes = 0;
    ck_assert_uint_eq(p->append.index, w.sent[p->stream]);
    ck_assert_uint_eq(p->append.log_term, term_of(p->append.index));
    for (uint32_t i = 1; i <= p->append.count; i++) {
        cnk_wal_place place = {0};
        ck_assert_int_eq(on_find(NULL, p->stream, &p->append, p->append.index + i, &place), 0);
        ck_assert_uint_eq(cnk_crc32c(0, p->payloads ? p->payloads + bytes : place.data, place.entry.len), place.crc);
        ck_assert(place.entry.kind != CNK_ENTRY_CONFIG || i == p->append.count);
        bytes += place.entry.len;
    }
    ck_assert(bytes <= MESSAGE_BYTES || p->append.count == 1);
    w.sent[p->stream] += p->append.count;
}

/* Returns false if nothing is ready. */
static bool send_one(void) {
    cnk_backlog_part part;
    cnk_backlog_read(w.backlog, w.memory_bytes);
    const int rc = cnk_backlog_next(w.backlog, &part);
    if (rc == 0) check_part(&part);
    w.dropped += rc == CHRONIK_ENOTFOUND;
    return rc != CHRONIK_EAGAIN;
}

static void send_ready(void) {
    while (send_one()) {
    }
}

static void send_all(void) {
    for (send_ready(); w.jobs > 0; send_ready())
        for (const unsigned wakes = w.wakes; w.wakes == wakes;) step();
    for (uint64_t s = 1; s <= STREAMS; s++) ck_assert(!cnk_backlog_has(w.backlog, s));
}

/* ---- tests ---- */

/* Raft queues a whole window of one stream, then that of the next. Each stream begins at another place. */
START_TEST(streams_share_their_reads) {
    const uint64_t last = 20 * (uint64_t)MESSAGE_ENTRIES;
    uint64_t entries = 0;
    begin(_i ? 1 << 20 : 24 << 20);
    write_log(STREAMS, last);
    for (uint64_t s = 1; s <= STREAMS; s++) {
        w.sent[s] = s % 4 * MESSAGE_ENTRIES;
        entries += last - w.sent[s];
        for (uint64_t at = w.sent[s]; at < last; at += MESSAGE_ENTRIES) add(s, at, at + MESSAGE_ENTRIES);
    }
    send_all();
    for (uint64_t s = 1; s <= STREAMS; s++) ck_assert_uint_eq(w.sent[s], last);
    ck_assert_uint_le(w.reads * 50, entries);
    ck_assert_uint_le(w.read_bytes, 3 * entries * ENTRY_BYTES);
    ck_assert_uint_le(w.longest_read, CNK_GATHER_READ_BYTES);
    ck_assert_uint_eq(w.most_jobs, CNK_BACKLOG_JOBS);
}
END_TEST

START_TEST(little_memory_means_one_short_read_at_a_time) {
    const uint64_t last = 20 * (uint64_t)MESSAGE_ENTRIES;
    begin(24 << 20);
    write_log(STREAMS, last);
    w.memory_bytes = 0;

    for (uint64_t s = 1; s <= STREAMS; s++) add(s, 0, last);
    send_all();

    for (uint64_t s = 1; s <= STREAMS; s++) ck_assert_uint_eq(w.sent[s], last);
    ck_assert_uint_lt(w.longest_read, UINT64_C(2) * CNK_BACKLOG_SPAN_BYTES_MIN);
    ck_assert_uint_eq(w.most_jobs, 1);
}
END_TEST

START_TEST(wide_gaps_are_not_read) {
    begin(4 << 20);
    w.entry_bytes = 10000;
    write_log(STREAMS, 11);
    add(1, 0, 11);
    send_all();
    ck_assert_uint_eq(w.sent[1], 11);
    ck_assert_uint_eq(w.reads, 10);
}
END_TEST

START_TEST(an_entry_may_be_larger_than_a_read) {
    begin(8 << 20);
    w.entry_bytes = CNK_GATHER_READ_BYTES + 1;
    write_log(1, 3);
    add(1, 0, 3);
    send_all();
    ck_assert_uint_eq(w.sent[1], 3);
}
END_TEST

START_TEST(cached_entries_pass_only_other_streams) {
    begin(1 << 20);
    w.config = 50;
    write_log(2, 600);
    w.cached_from = 400;
    add(1, w.sent[1] = 1, 500);
    add(1, 500, 600);
    add(2, w.sent[2] = 500, 600);
    send_ready();
    ck_assert_uint_eq(w.sent[1], 1);
    ck_assert_uint_eq(w.sent[2], 600);
    w.cached_from = 450; /* more entries leave the cache during the read */
    send_all();
    ck_assert_uint_eq(w.sent[1], 600);
}
END_TEST

START_TEST(repeats_are_sent_once) {
    begin(1 << 20);
    write_log(1, 600);
    w.cached_from = 0;
    add(1, 0, 500);
    ck_assert(send_one());
    add(1, 0, 100);
    add(1, 100, 600);
    add(1, 100, 300);
    send_all();
    ck_assert_uint_eq(w.sent[1], 600);
}
END_TEST

/* Further back, further on, and in another term. */
START_TEST(raft_begins_anew_during_a_read) {
    static const uint64_t places[] = {10, 400, 150};
    begin(1 << 20);
    write_log(1, 600);
    add(1, 100, 200);
    send_ready();
    w.term += _i == 2;
    add(1, w.sent[1] = places[_i], places[_i] + 20);
    send_all();
    ck_assert_uint_eq(w.sent[1], places[_i] + 20);
}
END_TEST

/* The term ends, or another entry takes the place. */
START_TEST(replaced_entries_are_not_sent) {
    begin(1 << 20);
    write_log(1, 10);
    add(1, w.sent[1] = 9, 10);
    send_ready();
    if (_i == 0) {
        w.term++;
    } else {
        ck_assert_int_eq(cnk_wal_truncate(w.streams[1], 9), 0);
        w.entry_bytes--;
        write_log(1, 1);
    }
    send_all();
    ck_assert_uint_eq(w.sent[1], 9);
    ck_assert_uint_eq(w.dropped, 1);
}
END_TEST

/* A bad sector, and a flipped bit. */
START_TEST(damage_stops_only_its_stream) {
    cnk_wal_place place;
    begin(1 << 20);
    w.entry_bytes = 10000;
    write_log(3, 10);
    ck_assert_int_eq(cnk_wal_find_index(w.streams[2], 5, &place), 0);
    w.bad_pos = place.file_pos + 5000;
    w.flips = _i;
    for (uint64_t s = 1; s <= 3; s++) add(s, 0, 10);
    send_all();
    for (uint64_t s = 1; s <= 3; s++) {
        ck_assert_uint_eq(w.sent[s], s == 2 ? 4 : 10);
        ck_assert_uint_eq(w.damaged[s], s == 2);
    }
    ck_assert_uint_eq(w.dropped, 1);
}
END_TEST

START_TEST(the_link_closes_during_reads) {
    begin(100000);
    write_log(1, 600);
    add(1, 0, 600);
    send_ready();
    ck_assert_uint_eq(w.jobs, CNK_BACKLOG_JOBS);
    cnk_backlog_free(w.backlog);
    w.backlog = NULL;
    while (w.jobs > 0) step();
    ck_assert_uint_eq(w.wakes, 0);
}
END_TEST

START_TEST(without_memory_entries_are_sent_or_reported) {
    begin(1 << 20);
    write_log(1, 100);
    sim_world_run(w.world, SIM_SECOND);
    for (long n = 0, used = 0; n <= used; n++) {
        const long before = cnk_mem_count();
        w.sent[1] = 0;
        cnk_mem_fail_at(n);
        w.dropped = try_add(1, 0, 100) != 0;
        send_all();
        cnk_mem_fail_at(-1);
        used = cnk_mem_count() - before;
        ck_assert_uint_eq(w.dropped, w.sent[1] < 100);
    }
    ck_assert_uint_eq(w.sent[1], 100);
    ck_assert_uint_eq(w.damaged[1], 0);
}
END_TEST

int main(void) {
    Suite *s = suite_create("cluster_backlog");
    TCase *t = tcase_create("cluster_backlog");
    tcase_add_checked_fixture(t, NULL, end);
    tcase_add_loop_test(t, streams_share_their_reads, 0, 2);
    tcase_add_test(t, little_memory_means_one_short_read_at_a_time);
    tcase_add_test(t, wide_gaps_are_not_read);
    tcase_add_test(t, an_entry_may_be_larger_than_a_read);
    tcase_add_test(t, cached_entries_pass_only_other_streams);
    tcase_add_test(t, repeats_are_sent_once);
    tcase_add_loop_test(t, raft_begins_anew_during_a_read, 0, 3);
    tcase_add_loop_test(t, replaced_entries_are_not_sent, 0, 2);
    tcase_add_loop_test(t, damage_stops_only_its_stream, 0, 2);
    tcase_add_test(t, the_link_closes_during_reads);
    tcase_add_test(t, without_memory_entries_are_sent_or_reported);
    suite_add_tcase(s, t);
    SRunner *r = srunner_create(s);
    srunner_set_fork_status(r, CK_NOFORK);
    srunner_run_all(r, CK_NORMAL);
    const int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed != 0;
}
