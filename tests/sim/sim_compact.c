/* Proves compaction by simulation: records with few keys go through the log into packs, and are compacted, while crashes, power cuts,
 * failed calls, trims and merges come in between. After each restart, and at the end, all of every log is read and held against a
 * model:
 *
 *   - what is read was written, at that offset, and offsets ascend;
 *   - the newest record of a key is there, unless it is a tombstone whose time had come, and then no older one of the key is;
 *   - nothing is missing from where a round was to stop on;
 *   - who reads gets to the end;
 *   - batches that no round has reached count as dirty;
 *   - after rounds with nothing in the way only the newest records are left.
 *
 *     sim_compact [--seeds N] [--from S] [--bug NAME] [--trace] [--coverage] [--keep-going]
 *
 * Exit code 0: all seeds clean (or the bug found). The last line is `N passed, M failed`. */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cold_read.h"
#include "mutations/switches.h"
#include "platform/base/crc32c.h"
#include "platform/base/rng.h"
#include "platform/codec/codec.h"
#include "sim/paced.h"
#include "sim/program.h"
#include "storage/record/record.h"
#include "storage/tier/tier.h"
#include "storage/wal/wal.h"

enum { STREAMS = 3, RECORDS_MAX = 30000, KEYS = 40, LIVES = 8, DAY_MS = 86400000 };

typedef struct model_record {
    uint8_t key;
    bool tombstone, batch_end;
    uint64_t index;
    size_t batch_bytes; /* in a batch's first record */
} model_record;

typedef struct model_stream {
    uint64_t id;
    cnk_wal_stream *handle;
    model_record *records; /* by offset */
    int64_t end;           /* of what has been written */
    uint64_t index, acked;
    int64_t asked_end; /* the highest end of a round */
    bool deletes;      /* a round was asked for that may remove tombstones */
    cnk_tier_compaction round;
    bool busy;
    bool is_counted;    /* no trim has come since the last round began, and that round has not failed */
    int64_t checked_to; /* by check_rounds */
} model_stream;

typedef struct sim {
    cnk_rng rng;
    sim_disk *disk;
    sim_world *world;
    cnk_wal *wal;
    cnk_tier *tier;
    cnk_wal_port *wal_port;
    cnk_tier_port *port;
    cnk_wal_options wal_options;
    cnk_tier_options options;
    model_stream streams[STREAMS];
    int64_t now_ms;
    bool failed, drained, faulty, soon; /* soon: tombstones may go */
    uint64_t calls, crashes, worlds;
    char what[SIM_WHAT_BYTES];
} sim;

static sim *the_sim;
static struct { uint64_t rounds, removed, read; } totals;

static void violation(const char *format, ...) CHRONIK_PRINTF(1, 2);
static void violation(const char *format, ...) {
    sim *t = the_sim;
    if (t->failed) return;
    t->failed = true;
    va_list args;
    va_start(args, format);
    int used = snprintf(t->what, sizeof t->what, "world %llu: ", (unsigned long long)t->worlds);
    vsnprintf(t->what + used, sizeof t->what - (size_t)used, format, args);
    va_end(args);
}

static uint64_t below(sim *t, uint64_t n) { return cnk_rng_below(&t->rng, n); }
static bool chance(sim *t, uint32_t a, uint32_t b) { return cnk_rng_chance(&t->rng, a, b); }

/* ---- the model ---- */

static size_t value_of(const model_stream *m, int64_t offset, char *text, size_t size) {
    const int len =
        snprintf(text, size, "%llu/%lld/%.*s", (unsigned long long)m->id, (long long)offset, (int)(offset * 31 % 700),
                 "................................................................................................"
                 "................................................................................................");
    return (size_t)len;
}

/* What a reader has got, by offset. */
static void read_all(sim *t, model_stream *m, int64_t start, int64_t end, bool *there) {
    const cnk_log_cold *cold = cnk_tier_cold(t->tier);
    int64_t at = start;
    char text[1000];
    while (at < end && !t->failed) {
        chronik_error err = CHRONIK_ERROR_INIT;
        cnk_writer out;
        cnk_writer_growing(&out, 0);
        int rc = cold_read(cold, m->id, at, end, 50000, true, &out, &err);
        if (sim_world_dead(t->world)) out.len = 0; /* it has died in the middle of this read */
        if (sim_world_dead(t->world) || (rc && t->faulty))
            at = end;
        else if (rc)
            violation("offset %lld cannot be read: %s", (long long)at, err.text);
        else if (out.len == 0)
            violation("a reader of stream %llu stops at %lld, before %lld", (unsigned long long)m->id, (long long)at,
                      (long long)end);
        for (size_t from = 0; from < out.len && !t->failed;) {
            cnk_batch batch;
            cnk_records records;
            cnk_record r;
            if (cnk_batch_parse(out.data + from, out.len - from, &batch) || !cnk_batch_crc_valid(&batch) ||
                cnk_records_open(&batch, 1 << 20, &records)) {
                violation("offset %lld: no batch", (long long)at);
                break;
            }
            while ((rc = cnk_records_next(&records, &r)) > 0 && !t->failed) {
                const model_record *w = &m->records[r.offset];
                const size_t len = value_of(m, r.offset, text, sizeof text);
                if (r.offset < at && r.offset >= start) violation("offset %lld comes twice", (long long)r.offset);
                if (r.key_len != 1 || r.key[0] != w->key || w->tombstone != !r.value ||
                    (r.value && ((size_t)r.value_len != len || memcmp(r.value, text, len) != 0)))
                    violation("offset %lld has another record", (long long)r.offset);
                there[r.offset] = true;
                totals.read++;
            }
            if (rc) violation("offset %lld: a batch that does not end well", (long long)batch.base_offset);
            cnk_records_close(&records);
            at = batch.base_offset + batch.last_offset_delta + 1;
            from += batch.len;
        }
        cnk_writer_free(&out);
    }
}

/* `clean`: nothing but the newest records may be left. */
static void check_stream(sim *t, model_stream *m, bool clean) {
    const cnk_wal_state *state = cnk_wal_stream_state(m->handle);
    const int64_t start = state->start_offset, end = state->released_offset;
    int64_t newest[KEYS];
    bool *there = calloc(RECORDS_MAX, sizeof *there);
    for (int k = 0; k < KEYS; k++) newest[k] = -1;
    read_all(t, m, start, end, there);
    for (int64_t o = start; o < end; o++) newest[m->records[o].key] = o;
    for (int64_t o = start; o < end && !t->failed && !sim_world_dead(t->world) && !t->faulty; o++) {
        const model_record *r = &m->records[o];
        const int64_t last = newest[r->key];
        const bool gone = m->records[last].tombstone && !there[last];
        if (!there[o] && o >= m->asked_end)
            violation("offset %lld is missing, and rounds ended at %lld", (long long)o, (long long)m->asked_end);
        if (!there[o] && o == last && !(r->tombstone && m->deletes))
            violation("offset %lld, the newest of key %d, is missing", (long long)o, r->key);
        if (there[o] && o != last && gone)
            violation("offset %lld is back: key %d was deleted at %lld", (long long)o, r->key, (long long)last);
        if (there[o] && clean && o != last)
            violation("offset %lld is left, and key %d has %lld", (long long)o, r->key, (long long)last);
    }
    free(there);
}

/* A round that has ended has left one record of each key at most, whichever jobs ran beside it. */
static void check_rounds(sim *t, model_stream *m) {
    const int64_t start = cnk_wal_stream_state(m->handle)->start_offset,
                  end = cnk_tier_dirt_of(t->tier, m->id, 0).clean_to;
    bool newer[KEYS] = {false};
    if (end == m->checked_to) return;
    m->checked_to = end;
    bool *there = calloc(RECORDS_MAX, sizeof *there);
    read_all(t, m, start, cnk_wal_stream_state(m->handle)->released_offset, there);
    for (int64_t o = end; o-- > start; newer[m->records[o].key] = true)
        if (there[o] && newer[m->records[o].key])
            violation("offset %lld is back after a round to %lld", (long long)o, (long long)end);
    free(there);
}

/* The broker starts a round only for dirty bytes. They may be too few only if the compacted part has shrunk since its count. */
static void check_dirt(sim *t, const model_stream *m) {
    if (!m->handle || sim_world_dead(t->world) || t->faulty) return;

    const cnk_wal_state *state = cnk_wal_stream_state(m->handle);
    const cnk_tier_dirt dirt = cnk_tier_dirt_of(t->tier, m->id, state->released_offset);
    uint64_t bytes = 0;
    for (int64_t o = m->asked_end > state->start_offset ? m->asked_end : state->start_offset;
         o < state->released_offset; o++)
        bytes += m->records[o].batch_bytes;

    const bool is_exact = m->is_counted && !m->busy && m->round.read_bytes > 0;
    if (dirt.dirty_bytes < bytes && (is_exact || dirt.dirty_bytes == 0))
        violation("%llu bytes are dirty, and no round has reached %llu", (unsigned long long)dirt.dirty_bytes,
                  (unsigned long long)bytes);

    const bool ends_at_batch = m->asked_end > 0 && m->records[m->asked_end - 1].batch_end;
    if (is_exact && ends_at_batch && state->start_offset == 0 && dirt.clean_to == m->asked_end &&
        dirt.dirty_bytes > bytes)
        violation("a round has left out %llu compacted bytes", (unsigned long long)(dirt.dirty_bytes - bytes));
}

/* ---- what the WAL and the tier tell ---- */

static void on_durable(void *arg, cnk_wal_stream *s, uint64_t index) {
    (void)arg;
    sim *t = the_sim;
    if (sim_world_dead(t->world)) return;
    for (int n = 0; n < STREAMS; n++)
        if (t->streams[n].handle == s && index > t->streams[n].acked) t->streams[n].acked = index;
    cnk_wal_stream_commit_set(s, index);
}
static void on_durable_end(void *arg) { (void)arg; }
static void on_fenced(void *arg, const chronik_error *why) { (void)arg, (void)why; }
static void on_writable(void *arg) { (void)arg; }
static void on_sealed(void *arg, uint32_t file_seq) {
    (void)arg;
    cnk_tier_sealed(the_sim->tier, file_seq);
}
static int on_snapshot(void *arg, cnk_wal_stream *s, cnk_writer *out, uint64_t *ret_applied_index) {
    (void)arg;
    cnk_write_le64(out, cnk_wal_stream_state(s)->id);
    *ret_applied_index = 0;
    return 0;
}
static const cnk_wal_port_events wal_events = {on_durable,  on_durable_end, on_fenced,
                                               on_writable, on_sealed,      on_snapshot};

static void on_damaged(void *arg, uint64_t stream, const chronik_error *what) {
    (void)arg, (void)stream;
    if (!the_sim->faulty && !sim_world_dead(the_sim->world)) violation("damage is reported: %s", what->text);
}
static const cnk_tier_events tier_events = {NULL, NULL, on_damaged, NULL, NULL};

static void on_drained(void *arg) {
    (void)arg;
    the_sim->drained = true;
}

/* ---- work, on the port's loop ---- */

static void append_batch(sim *t, model_stream *m) {
    cnk_batch_builder b;
    cnk_writer out;
    char text[1000];
    const int64_t base = m->end;
    const unsigned codec = chance(t, 1, 3) ? CNK_CODEC_LZ4 : CNK_CODEC_NONE;
    const uint64_t count = 1 + below(t, 6);
    if (base + 10 > RECORDS_MAX) return;
    cnk_batch_builder_init(&b, codec, CNK_CODEC_LEVEL_DEFAULT, 0);
    for (uint64_t n = 0; n < count; n++) {
        model_record *r = &m->records[base + (int64_t)n];
        *r = (model_record){(uint8_t)below(t, KEYS), chance(t, 1, 5), n + 1 == count, m->index + 1, 0};
        cnk_record_spec spec = {.timestamp = t->now_ms, .key = &r->key, .key_len = 1};
        if (!r->tombstone) {
            spec.value_len = value_of(m, base + (int64_t)n, text, sizeof text);
            spec.value = text;
        }
        cnk_batch_builder_add(&b, &spec);
    }
    cnk_writer_growing(&out, 0);
    cnk_batch_builder_finish(&b, &out);
    cnk_batch_builder_free(&b);
    cnk_batch_place(out.data, base, 1);
    m->records[base].batch_bytes = out.len;
    cnk_wal_entry e = {.index = m->index + 1,
                       .term = 1,
                       .kind = CNK_ENTRY_DATA,
                       .count = (uint32_t)count,
                       .base_offset = base,
                       .max_timestamp = t->now_ms,
                       .len = (uint32_t)out.len};
    cnk_wal_payload p = {.iov = {{out.data, out.len}}, .iov_count = 1, .crc = cnk_crc32c(0, out.data, out.len)};
    if (cnk_wal_append(m->handle, &e, &p) == 0) {
        m->index++;
        m->end += (int64_t)count;
    }
    cnk_writer_free(&out);
}

static void round_done(cnk_tier_compaction *c) {
    model_stream *m = CNK_CONTAINER(c, model_stream, round);
    sim *t = the_sim;
    m->busy = false;
    m->is_counted &= c->code == 0;
    totals.rounds += c->code == 0;
    totals.removed += c->removed_records;
    if (c->code && c->code != CHRONIK_ESHUTDOWN && !t->faulty && !sim_world_dead(t->world))
        violation("a round fails: %s: %s", chronik_error_name(c->code), c->error.text);
}

static void ask_round(sim *t, model_stream *m, bool all) {
    if (m->busy) return;
    const int64_t end = cnk_wal_stream_state(m->handle)->released_offset;
    const bool soon = all || t->soon;
    m->round = (cnk_tier_compaction){.stream = m->id,
                                     .end = all ? end : end - (int64_t)below(t, 20),
                                     .young_ms = INT64_MAX,
                                     .now_ms = t->now_ms,
                                     .delete_retention_ms = soon ? 1000 : 100 * (int64_t)DAY_MS,
                                     .tombstones_end = INT64_MAX,
                                     .keys_bytes = 0,
                                     .done = round_done};
    if (!all && m->asked_end <= end && chance(t, 1, 4)) m->round.end = m->asked_end; /* as with an open transaction */
    if (t->options.has_lane && !all && chance(t, 1, 2))
        m->round.bytes_per_s = 10 << 20; /* files are converted meanwhile */
    m->deletes |= soon;
    if (m->round.end > m->asked_end) m->asked_end = m->round.end;
    m->busy = m->is_counted = true;
    cnk_tier_compact(t->port, &m->round);
}

static void trim(sim *t, model_stream *m) {
    const cnk_wal_state *st = cnk_wal_stream_state(m->handle);
    if (st->released_offset <= st->start_offset) return;
    m->is_counted = false;
    int64_t to = st->start_offset + (int64_t)below(t, (uint64_t)(st->released_offset - st->start_offset));
    while (to > st->start_offset && !m->records[to - 1].batch_end) to--;
    const uint64_t first = cnk_tier_last_index_before(t->port, m->id, to) + 1;
    if (cnk_wal_trim(m->handle, first > st->first_index ? first : st->first_index, to) == 0)
        cnk_tier_stream_trimmed(t->port, m->handle);
}

static void run_task(void *arg) {
    sim *t = arg;
    model_stream *m = &t->streams[below(t, STREAMS)];
    const uint64_t what = below(t, 100);
    t->now_ms += (int64_t)below(t, 50);
    if (what < 80)
        for (uint64_t n = below(t, 20); n > 0; n--) append_batch(t, m);
    else if (what < 95)
        ask_round(t, m, false);
    else if (what < 97)
        trim(t, m);
    else
        cnk_wal_checkpoint(t->wal_port);
    cnk_wal_kick(t->wal_port);
}

static void run_rounds(void *arg) {
    sim *t = arg;
    t->now_ms += DAY_MS;
    for (int n = 0; n < STREAMS; n++) ask_round(t, &t->streams[n], true);
}

static void run_start(void *arg) { cnk_tier_start(((sim *)arg)->tier); }
static void run_drain(void *arg) {
    sim *t = arg;
    cnk_tier_drain(t->tier, on_drained, NULL);
}

/* ---- worlds ---- */

static void print_trace(void *arg, const char *line) {
    (void)arg;
    puts(line);
}

static void stream_begin(sim *t, model_stream *m, cnk_wal_stream *recovered) {
    chronik_error err = CHRONIK_ERROR_INIT;
    m->busy = m->is_counted = false;
    m->handle = recovered;
    if (recovered) {
        const cnk_wal_state *st = cnk_wal_stream_state(recovered);
        if (st->last_index < m->acked)
            violation("stream %llu ends at %llu, and %llu was durable", (unsigned long long)m->id,
                      (unsigned long long)st->last_index, (unsigned long long)m->acked);
        cnk_wal_stream_attach(t->wal_port, recovered, NULL);
        cnk_wal_stream_commit_set(recovered, st->last_index);
        cnk_wal_stream_release(recovered, st->first_index - 1);
        m->index = m->acked = st->last_index;
        m->end = st->next_offset;
    } else if (m->acked > 0) {
        violation("stream %llu is gone", (unsigned long long)m->id);
    } else if (cnk_wal_stream_new(t->wal_port, m->id, NULL, &m->handle) == 0) {
        m->index = 0;
        m->end = 0;
    }
    int rc = m->handle ? cnk_tier_stream_attach(t->port, m->handle, &err) : 0;
    if (rc && !sim_world_dead(t->world) && !t->faulty) violation("attaching: %s", err.text);
}

static bool start(sim *t, bool trace, sim_coverage *coverage) {
    sim_world_options o = SIM_WORLD_OPTIONS_INIT;
    chronik_error err = CHRONIK_ERROR_INIT;
    cnk_wal_stream *recovered[STREAMS] = {NULL}, *s;
    o.loops = 1;
    o.seed = below(t, UINT64_MAX);
    o.coverage = coverage;
    if (trace) o.trace = print_trace;
    t->world = sim_world_new(t->disk, &o);
    t->faulty = t->drained = false;
    t->wal = NULL;
    t->tier = NULL;
    t->port = NULL;
    t->worlds++;
    const chronik_io *io = sim_world_io(t->world);
    int rc = cnk_wal_open(io, &t->wal_options, NULL, NULL, &err, &t->wal);
    if (rc == 0) rc = cnk_tier_open(io, t->wal, &t->options, &tier_events, NULL, &err, &t->tier);
    if (rc) violation("it does not start: %s", err.text);
    if (rc) return false;
    const chronik_loop *loop = sim_world_loop(t->world, 0);
    (void)cnk_wal_port_open(t->wal, loop, &wal_events, NULL, &t->wal_port);
    (void)cnk_tier_port_open(t->tier, loop, t->wal_port, &t->port);
    for (size_t it = 0; (s = cnk_wal_recovered_next(t->wal, &it));) recovered[cnk_wal_stream_state(s)->id - 1] = s;
    for (int n = 0; n < STREAMS; n++) stream_begin(t, &t->streams[n], recovered[n]);
    for (int n = 0; n < STREAMS && !t->failed; n++)
        if (t->streams[n].handle) check_stream(t, &t->streams[n], false);
    sim_world_on(t->world, 0, run_start, t);
    return !t->failed;
}

static void end(sim *t) {
    t->calls += sim_world_calls(t->world);
    t->crashes += sim_world_dead(t->world);
    sim_world_kill(t->world);
    sim_world_limp(t->world);
    if (t->port) sim_world_on(t->world, 0, run_drain, t);
    for (int n = 0; n < 100000 && (sim_world_jobs_waiting(t->world) > 0 || (t->port && !t->drained)); n++)
        (void)sim_world_step(t->world);
    cnk_tier_port_close(t->port);
    if (t->port) cnk_wal_port_close(t->wal_port);
    cnk_tier_free(t->tier);
    cnk_wal_free(t->wal);
    sim_world_free(t->world);
    t->world = NULL;
}

static void run_seal(void *arg) { cnk_wal_seal(((sim *)arg)->wal_port); }

/* With nothing in the way all is compacted, and only the newest records are left. */
static void come_to_rest(sim *t) {
    sim_world_on(t->world, 0, run_seal, t);
    sim_world_run(t->world, 20 * SIM_SECOND);
    for (int rounds = 0; rounds < 3; rounds++) {
        sim_world_on(t->world, 0, run_rounds, t);
        sim_world_run(t->world, 20 * SIM_SECOND);
        for (int n = 0; n < STREAMS; n++)
            if (t->streams[n].busy) violation("a round does not end");
    }
    for (int n = 0; n < STREAMS && !t->failed; n++) check_stream(t, &t->streams[n], true);
}

static bool run_seed(sim_run *run) {
    static const sim_op ops[] = {SIM_CREATE, SIM_WRITE,  SIM_SYNC,     SIM_ALLOCATE,
                                 SIM_RENAME, SIM_UNLINK, SIM_SYNC_DIR, SIM_OPEN};
    sim *t = calloc(1, sizeof *t);
    the_sim = t;
    cnk_rng_seed(&t->rng, run->seed * UINT64_C(0x9e3779b97f4a7c15) + 5);
    sim_disk_options disk = SIM_DISK_OPTIONS_INIT;
    t->disk = sim_disk_new(below(t, UINT64_MAX), &disk);
    t->now_ms = 1000000;
    t->soon = chance(t, 1, 2);
    t->wal_options = (cnk_wal_options)CNK_WAL_OPTIONS_INIT;
    t->wal_options.dir = "wal";
    t->wal_options.file_bytes = 100000 + below(t, 100000);
    t->wal_options.seal_after_ms = 20 + (uint32_t)below(t, 500);
    t->options = (cnk_tier_options)CNK_TIER_OPTIONS_INIT;
    t->options.dir = "packs";
    t->options.retry_ms = 5;
    t->options.pool_bytes = 4 << 20;
    t->options.merge_packs = 3 + (uint32_t)below(t, 3);
    t->options.merge_bytes_max = chance(t, 1, 2) ? 20000 + below(t, 100000) : 64 << 20;
    if (sim_seed_is_paced(run->seed)) sim_paced_options(&t->wal_options, &t->options);
    if (sim_seed_is_paced(run->seed)) t->options.window_bytes = 4096 * (uint32_t)(run->seed % 2);
    for (int n = 0; n < STREAMS; n++) {
        t->streams[n].id = (uint64_t)n + 1;
        t->streams[n].records = calloc(RECORDS_MAX, sizeof(model_record));
    }
    for (int life = 0; life < LIVES && !t->failed; life++) {
        const bool last = life + 1 == LIVES;
        if (start(t, run->trace, run->coverage)) {
            if (!last && chance(t, 4, 5)) sim_world_crash_in(t->world, 1 + below(t, 600));
            if (!last && chance(t, 1, 4)) {
                sim_world_fail_next(t->world, ops[below(t, 8)], "packs",
                                    chance(t, 1, 2) ? CHRONIK_EIO : CHRONIK_ENOSPC);
                t->faulty = true;
            }
            for (uint64_t n = last ? below(t, 4) : 40 + below(t, 200); n > 0 && !sim_world_dead(t->world) && !t->failed;
                 n--) {
                sim_world_on(t->world, 0, run_task, t);
                sim_world_run(t->world, below(t, 40) * SIM_MILLISECOND);
                for (int s = 0; t->options.has_lane && s < STREAMS; s++) check_rounds(t, &t->streams[s]);
                for (int s = 0; s < STREAMS; s++) check_dirt(t, &t->streams[s]);
            }
            if (last && !t->failed) come_to_rest(t);
        }
        end(t);
        sim_disk_crash(t->disk, chance(t, 1, 2) ? SIM_CRASH_POWER : SIM_CRASH_PROCESS);
    }
    run->calls = t->calls;
    run->crashes = t->crashes;
    run->worlds = t->worlds;
    const bool ok = !t->failed;
    if (!ok) memcpy(run->what, t->what, sizeof t->what);
    sim_disk_free(t->disk);
    for (int n = 0; n < STREAMS; n++) free(t->streams[n].records);
    free(t);
    return ok;
}

static const char *const bugs[] = {"none",     "tombstone-at-once", "noted-first", "old-section-stays",
                                   "end-goes", "pack-shared",       NULL};

static void bug_set(size_t bug) {
    cnk_tier_bug = bug ? CNK_TIER_BUG_TOMBSTONE_AT_ONCE + (enum cnk_tier_bug)(bug - 1) : CNK_TIER_BUG_NONE;
}

static void print_totals(void) {
    printf("%llu rounds, %llu records removed; %llu read", (unsigned long long)totals.rounds,
           (unsigned long long)totals.removed, (unsigned long long)totals.read);
}

int main(int argc, char **argv) {
    static const sim_program program = {"sim_compact", 100, bugs, bug_set, run_seed, print_totals};
    return sim_main(&program, argc, argv);
}
