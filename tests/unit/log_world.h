/* A log over a stream of a real WAL, driven as its replica does. For test_log*.c. */
#ifndef TEST_LOG_WORLD_H
#define TEST_LOG_WORLD_H
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <chronik/io_posix.h>

#include "platform/base/crc32c.h"
#include "platform/base/mem.h"
#include "platform/base/rng.h"
#include "platform/codec/codec.h"
#include "platform/io/event.h"
#include "storage/log/log.h"
#include "storage/record/record.h"

typedef struct world {
    char dir[64], wal_dir[80];
    chronik_io *io;
    cnk_event_loop *loop;
    cnk_wal *wal;
    cnk_wal_port *port;
    cnk_wal_stream *stream;
    cnk_log_shard shard;
    cnk_log *log;
    uint32_t term;
    int drained;
} world;

static world w;

static inline void on_durable(void *arg, cnk_wal_stream *s, uint64_t index) { (void)arg, (void)s, (void)index; }
static inline void on_nothing(void *arg) { (void)arg; }
static inline void on_fenced(void *arg, const chronik_error *why) {
    (void)arg;
    ck_abort_msg("fenced: %s", why->text);
}
static inline void on_sealed(void *arg, uint32_t seq) { (void)arg, (void)seq; }
static inline int on_snapshot(void *arg, cnk_wal_stream *s, cnk_writer *out, uint64_t *ret_applied) {
    world *world_ = arg;
    (void)s;
    *ret_applied = cnk_log_commit_index(world_->log);
    return cnk_log_snapshot(world_->log, out);
}
static const cnk_wal_port_events events = {on_durable, on_nothing, on_fenced, on_nothing, on_sealed, on_snapshot};

static inline void open_wal(void) {
    chronik_error err = CHRONIK_ERROR_INIT;
    cnk_wal_options o = CNK_WAL_OPTIONS_INIT;
    o.dir = w.wal_dir;
    ck_assert_int_eq(chronik_io_posix_new(NULL, NULL, &w.io), 0);
    ck_assert_int_eq(cnk_event_loop_new(NULL, NULL, &w.loop), 0);
    ck_assert_msg(cnk_wal_open(w.io, &o, NULL, NULL, &err, &w.wal) == 0, "%s", err.text);
    ck_assert_int_eq(cnk_wal_port_open(w.wal, cnk_event_loop_get(w.loop), &events, &w, &w.port), 0);
    w.shard.wal = w.wal;
}

static inline void on_drained(void *arg, int code) {
    (void)arg;
    ck_assert_int_eq(code, 0);
    w.drained = 1;
    cnk_event_loop_stop(w.loop);
}

static inline void close_wal(void) {
    w.drained = 0;
    cnk_wal_kick(w.port);
    cnk_wal_drain(w.port, on_drained, NULL);
    while (!w.drained) cnk_event_loop_run(w.loop);
    cnk_log_free(w.log);
    cnk_wal_port_close(w.port);
    cnk_wal_free(w.wal);
    cnk_event_loop_free(w.loop);
    chronik_io_posix_free(w.io);
}

static inline void append_entry(cnk_wal_entry e) {
    const cnk_wal_state *s = cnk_wal_stream_state(w.stream);
    e.index = s->last_index + 1;
    e.term = w.term;
    e.base_offset = s->next_offset;
    e.max_timestamp = -1;
    cnk_wal_payload p = {.iov_count = 0, .crc = cnk_crc32c(0, NULL, 0)};
    ck_assert_int_eq(cnk_log_reserve(w.log), 0);
    ck_assert_int_eq(cnk_wal_append(w.stream, &e, &p), 0);
    cnk_log_appended(w.log, &e);
}

static inline void append_plain(uint16_t kind) { append_entry((cnk_wal_entry){.kind = kind}); }

static inline void append_expiry(int64_t cutoff_ms, int64_t before_offset) {
    cnk_wal_entry e = {.kind = CNK_ENTRY_COMMAND};
    cnk_log_expire_aux(cutoff_ms, before_offset, e.aux);
    append_entry(e);
}

static inline void append_trim(int64_t start_offset) {
    cnk_wal_entry e = {.kind = CNK_ENTRY_COMMAND};
    cnk_log_trim_aux(start_offset, e.aux);
    append_entry(e);
}

static inline void new_term(void) {
    w.term++;
    ck_assert_int_eq(cnk_wal_vote(w.stream, w.term, 1), 0);
    append_plain(CNK_ENTRY_LEADER);
}

static inline void setup(void) {
    w = (world){.term = 0, .shard = {.producers_per_log_max = 1000, .producers_max = 1000}};
    strcpy(w.dir, "/tmp/chronik-log-XXXXXX");
    ck_assert_ptr_nonnull(mkdtemp(w.dir));
    snprintf(w.wal_dir, sizeof w.wal_dir, "%s/wal", w.dir);
    open_wal();
    ck_assert_int_eq(cnk_wal_stream_new(w.port, 7, &w, &w.stream), 0);
    ck_assert_int_eq(cnk_log_new(&w.shard, w.stream, NULL, 0, 0, 0, NULL, &w.log), 0);
    append_plain(CNK_ENTRY_CONFIG);
    new_term();
}

static inline void teardown(void) {
    char command[128];
    close_wal();
    ck_assert_uint_eq(w.shard.producers, 0);
    snprintf(command, sizeof command, "rm -rf %s", w.dir);
    ck_assert_int_eq(system(command), 0);
}

typedef struct attempt {
    int rc;
    uint64_t index;
    int64_t base_offset;
} attempt;

static inline void build(cnk_writer *out, int64_t id, int16_t epoch, int32_t sequence, int count, int64_t timestamp) {
    cnk_batch_builder b;
    cnk_batch_builder_init(&b, CNK_CODEC_NONE, CNK_CODEC_LEVEL_DEFAULT, 0);
    cnk_batch_builder_producer(&b, id, epoch, sequence);
    for (int i = 0; i < count; i++) {
        cnk_record_spec r = {.timestamp = timestamp, .value = "v", .value_len = 1};
        ck_assert_int_eq(cnk_batch_builder_add(&b, &r), 0);
    }
    cnk_writer_growing(out, 0);
    ck_assert_int_eq(cnk_batch_builder_finish(&b, out), 0);
    cnk_batch_builder_free(&b);
}

/* What the replica does with what the log has filled. After a truncation the log may go on in an older term, as a follower's does. */
static inline void append_filled(cnk_log_append *a, attempt *result) {
    if (result->rc != 0) return;
    a->entry.index = cnk_wal_stream_state(w.stream)->last_index + 1;
    a->entry.term = w.term;
    result->rc = cnk_wal_append(w.stream, &a->entry, &a->payload);
    if (result->rc != 0) return;
    cnk_log_received(w.log, &a->entry);
    result->index = a->entry.index;
    result->base_offset = a->entry.base_offset;
}

static inline attempt try_append_at(int64_t id, int16_t epoch, int32_t sequence, int count, int64_t timestamp) {
    cnk_writer bytes;
    cnk_batch batch;
    cnk_log_append a;
    attempt result = {0, 0, -1};
    build(&bytes, id, epoch, sequence, count, timestamp);
    ck_assert_int_eq(cnk_batch_parse(bytes.data, bytes.len, &batch), 0);
    result.rc = cnk_log_check(w.log, &batch, w.term, -1, false, &a, &result.index, &result.base_offset);
    append_filled(&a, &result);
    cnk_writer_free(&bytes);
    return result;
}

static inline attempt try_append(int64_t id, int16_t epoch, int32_t sequence, int count) {
    return try_append_at(id, epoch, sequence, count, 1000);
}

static inline void commit_all(void) {
    uint64_t last = cnk_wal_stream_state(w.stream)->last_index;
    cnk_wal_stream_commit_set(w.stream, last);
    cnk_log_committed(w.log, last);
}

static inline void truncate_to_commit(void) {
    ck_assert_int_eq(cnk_wal_truncate(w.stream, cnk_log_commit_index(w.log)), 0);
    cnk_log_truncated(w.log, cnk_log_commit_index(w.log));
}

static inline void snapshot_bytes(const cnk_log *log, cnk_writer *out) {
    cnk_writer_growing(out, 0);
    ck_assert_int_eq(cnk_log_snapshot(log, out), 0);
}

/* A second log over the same stream, from a snapshot as of some index, must come to the same state. */
static inline void check_restores(const cnk_writer *snapshot, uint64_t applied) {
    cnk_log *other = NULL;
    cnk_log_shard shard = w.shard;
    cnk_writer a, b;
    shard.producers = 0;
    shard.keys = 0;
    shard.keyed = (cnk_list){0};
    ck_assert_int_eq(cnk_log_new(&shard, w.stream, snapshot->data, snapshot->len, applied, cnk_log_commit_index(w.log),
                                 NULL, &other),
                     0);
    snapshot_bytes(w.log, &a);
    snapshot_bytes(other, &b);
    ck_assert_uint_eq(a.len, b.len);
    ck_assert_int_eq(memcmp(a.data, b.data, a.len), 0);
    ck_assert_int_eq(cnk_log_high_watermark(other), cnk_log_high_watermark(w.log));
    cnk_writer_free(&a);
    cnk_writer_free(&b);
    cnk_log_free(other);
    ck_assert_uint_eq(shard.producers, 0);
}

#endif
