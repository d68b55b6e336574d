/* Rounds and checkpoints of a view, with two runners that crash, lose answers, and run at the same time.
 *
 * A row is one record of a window: its window's end, its partition and its offset. Each appended batch is checked:
 *  - No window comes twice, and none before the clock has passed its end and the grace.
 *  - A tumbling or hopping window has exactly its records below the cut.
 *  - No record is in two sessions, or twice in a view without windows.
 *  - A spool gives a window the same records as the log, in the same order.
 *  - After a change of the windows, none begins before the last written one has ended. After a source was made anew, no
 *    window is written that the checkpoint knew to have deleted records.
 * At the end, each record that came in time is in all its windows. If none was late, sessions are those of the whole log.
 * The counts of version 2 are exact.
 *
 * In some seeds the source is a file of old records, which fills one partition after the other, with single records from a
 * fast clock among them. All of its records count as in time. In others the definition changes, and runners notice it late.
 *
 * Some runs yield no rows, as if a WHERE had dropped them. Then only the group has the progress. */
#include <stdio.h>
#include <stdlib.h>

#include "mutations/switches.h"
#include "platform/base/mem.h"
#include "platform/base/rng.h"
#include "sim/program.h"
#include "sql/view/checkpoint.h"
#include "sql/view/round.h"
#include "sql/view/spool.h"
#include "sql/view/succession.h"

enum { PARTITIONS = 3, RECORDS_MAX = 120, ROWS_MAX = PARTITIONS * RECORDS_MAX, STEPS = 900, TEXT_MAX = 2000 };
enum { FILE_FIRST_STEP = 400, FILE_RECORDS = 30 /* of a partition */, FILE_IDLE_MS = 12000, SPOOL_BYTES = 1 << 16 };

typedef struct record {
    int64_t ms;
    char key;
    bool in_time;
    int rows;
    int64_t end_ms; /* of its last row */
} record;

typedef struct checkpoint {
    char text[TEXT_MAX];
    size_t len;
} checkpoint;

typedef struct definition {
    view_rules rules;
    view_lineage lineage; /* its `start` is set at each load */
    checkpoint start;
    int windows, source; /* these count their changes */
} definition;

typedef struct batch {
    record *rows[ROWS_MAX];
    int64_t count, start_ms, end_ms, expected_end;
    int windows;
    checkpoint checkpoint;
} batch;

typedef struct runner {
    view_state state;
    definition definition;
    bool loaded, observed;
    int64_t deleted_ms; /* the greatest time in the deleted source, as far as the checkpoint had read it */
    view_spool spool;
    int64_t spooled_ms; /* the end of the spool's last window */
    uint8_t file[SPOOL_BYTES];
    batch batch;       /* under way, also after a crash; count 0: none */
    checkpoint commit; /* likewise */
} runner;

typedef struct world {
    sim_run *run;
    cnk_rng rng;
    definition definition;
    view_rules rules; /* the definition's */
    bool punctual, deletes, loads_file, alters, calm;
    int version, written_windows;
    int64_t now_ms;
    record logs[2][PARTITIONS][RECORDS_MAX]; /* before and after the source is made anew */
    record (*log)[RECORDS_MAX];
    int64_t start[PARTITIONS], end[PARTITIONS];
    int32_t partitions;
    runner runners[2];
    int64_t output_end, written_ms;
    checkpoint of_record, of_group;
} world;

static struct { unsigned long long batches, conflicts, late, left_out, spooled, changes; } totals;

static void check(world *w, bool good, const char *what) {
    if (!good && !w->run->what[0])
        snprintf(w->run->what, sizeof w->run->what, "%s, at %lld ms", what, (long long)w->now_ms);
}

static bool one_in(world *w, uint32_t n) { return !w->calm && cnk_rng_chance(&w->rng, 1, n); }

static bool is_filtered(const view_rules *rules, int64_t end_ms) {
    return rules->kind == VIEW_WINDOWS && end_ms / rules->step_ms % 4 == 0;
}

static void produce(world *w) {
    const size_t p = cnk_rng_below(&w->rng, (uint64_t)w->partitions);
    int64_t ms = w->now_ms - cnk_rng_between(&w->rng, 0, !w->punctual && one_in(w, 3) ? 6000 : w->rules.grace_ms);
    if (!w->deletes && one_in(w, 20)) ms += 5000; /* a clock that is ahead */
    if (one_in(w, 40)) ms = one_in(w, 2) ? VIEW_NEVER : INT64_C(4070908800000);
    if (w->end[p] == RECORDS_MAX) return;
    w->log[p][w->end[p]++] =
        (record){.ms = ms,
                 .key = (char)cnk_rng_below(&w->rng, 4),
                 .in_time = ms >= w->now_ms - w->rules.grace_ms && ms < w->now_ms + VIEW_AHEAD_MAX_MS};
}

static void produce_from_file(world *w, int n) {
    const int p = n / FILE_RECORDS;
    if (n < 0 || p >= PARTITIONS) return;
    w->log[p][w->end[p]++] =
        (record){.ms = 500000 + n % FILE_RECORDS * 300, .key = (char)cnk_rng_below(&w->rng, 4), .in_time = true};
    if (one_in(w, 10)) w->log[p][w->end[p]++] = (record){.ms = w->now_ms + VIEW_AHEAD_MAX_MS / 2, .key = 9};
}

static void write_start(world *w) {
    view_state s;
    cnk_writer text;
    cnk_view_state_init(&s, &w->rules);
    s.number = w->definition.lineage.number;
    s.version = w->version;
    w->definition.start = (checkpoint){0};
    cnk_writer_fixed(&text, w->definition.start.text, TEXT_MAX - 1);
    cnk_view_checkpoint_write(&s, &text);
    w->definition.rules = w->rules;
}

/* A new query with the same windows, other windows from the earliest records on, or a source that is made anew. */
static void alter(world *w) {
    definition *d = &w->definition;
    d->lineage.number++;
    totals.changes++;
    if (w->rules.kind == VIEW_WINDOWS && one_in(w, 3)) {
        w->rules.step_ms = cnk_rng_between(&w->rng, 1, 3) * 1000;
        w->rules.size_ms = cnk_rng_between(&w->rng, 1, 2) * w->rules.step_ms;
        d->windows++;
        for (int32_t p = 0; p < w->partitions; p++)
            for (int64_t offset = 0; offset < w->end[p]; offset++) w->log[p][offset].rows = 0;
        d->lineage.since[0] = 0;
        write_start(w);
    } else if (d->source == 0 && one_in(w, 3)) {
        w->log = w->logs[++d->source];
        memset(w->end, 0, sizeof w->end);
        w->partitions = 1;
        d->lineage.since[0] = d->lineage.number;
    }
}

static void crash(runner *r) {
    cnk_view_spool_free(&r->spool);
    r->spooled_ms = -VIEW_NEVER;
    totals.late += r->state.counts.late;
    totals.left_out += r->state.counts.left_out;
    cnk_view_state_free(&r->state);
    r->loaded = r->observed = false;
}

static void append(world *w, runner *r) {
    batch *b = &r->batch;
    const bool fits = b->expected_end < 0 || b->expected_end == w->output_end, arrives = !one_in(w, 10);
    totals.conflicts += !fits;
    if (fits && arrives) {
        if (w->run->trace) printf("%lld rows of the window %lld\n", (long long)b->count, (long long)b->end_ms);
        check(w, w->rules.kind == VIEW_PLAIN || b->end_ms > w->written_ms, "a window comes twice");
        check(w, b->windows == w->written_windows || (b->windows > w->written_windows && b->start_ms >= w->written_ms),
              "windows of two definitions overlap");
        w->written_windows = b->windows;
        for (int64_t i = 0; i < b->count && b->windows == w->definition.windows; i++) {
            check(w, b->rows[i]->rows++ == 0 || w->rules.kind == VIEW_WINDOWS, "a record comes twice");
            b->rows[i]->end_ms = b->end_ms;
        }
        w->written_ms = b->end_ms;
        w->output_end += b->count;
        w->of_record = b->checkpoint;
        totals.batches++;
    }
    b->count = 0;
    if (!fits || !arrives || one_in(w, 10)) crash(r);
}

static int write_file(void *file, uint64_t at, const void *p, size_t len, chronik_error *err) {
    (void)err;
    if (at + len > SPOOL_BYTES) return CHRONIK_ENOSPC;
    memcpy((uint8_t *)file + at, p, len);
    return 0;
}

static int read_file(void *file, uint64_t at, void *p, size_t len, chronik_error *err) {
    (void)err;
    memcpy(p, (uint8_t *)file + at, len);
    return 0;
}

/* The due windows share a pass, whether that pays or not. */
static int fill_spool(world *w, runner *r) {
    view_state *s = &r->state;
    size_t windows = (size_t)cnk_rng_between(&w->rng, 1, 8);
    int rc = 0;
    cnk_view_spool_free(&r->spool);
    r->spool.run_bytes = (size_t)cnk_rng_between(&w->rng, 1, 1000);
    check(w, cnk_view_round_share(s, -VIEW_NEVER, &windows, &r->spooled_ms), "due windows refuse a shared pass");
    for (const view_input *in = s->inputs; in < s->inputs + s->input_count; in++)
        for (int64_t offset = in->unspooled.from; offset < in->unspooled.to && rc == 0; offset++) {
            const record *x = &w->log[in->partition][offset];
            const cnk_record stored = {
                .offset = offset, .timestamp = x->ms, .key = (const uint8_t *)&x->key, .key_len = 1};
            if (x->ms < r->spooled_ms)
                rc = cnk_view_spool_add(&r->spool, x->ms - x->ms % s->rules.step_ms, in, &stored);
            if (rc == 0 && cnk_view_spool_is_full(&r->spool) && (rc = cnk_view_spool_seal(&r->spool)) == 0)
                rc = cnk_view_spool_flush(&r->spool, NULL);
        }
    return rc ? rc : cnk_view_spool_seal(&r->spool);
}

static int compare_spool(world *w, runner *r, const batch *b) {
    view_spool_reader reader = {.spool = &r->spool, .start_ms = b->start_ms, .end_ms = b->end_ms};
    cnk_record got;
    int32_t p;
    int64_t count = 0;
    int rc;
    for (; (rc = cnk_view_spool_next(&reader, NULL, &p, &got)) > 0; count++) {
        const record *x = &w->log[p][got.offset];
        check(w, count < b->count && b->rows[count] == x, "the spool has another record than the log");
        check(w, got.timestamp == x->ms && got.key_len == 1 && *got.key == x->key && !got.value,
              "the spool changes a record");
    }
    cnk_view_spool_reader_free(&reader);
    check(w, rc < 0 || count == b->count, "the spool lacks a record");
    totals.spooled += rc == 0;
    return rc;
}

static int close_window(world *w, runner *r) {
    view_state *s = &r->state;
    batch *b = &r->batch;
    const bool windows = w->rules.kind == VIEW_WINDOWS;
    if (windows && cnk_view_round_next_end(s) > r->spooled_ms && one_in(w, 2)) return fill_spool(w, r);
    const int chosen = cnk_view_round_choose(s, cnk_rng_between(&w->rng, 0, 5), &b->end_ms);
    if (chosen < 0) return chosen;
    check(w, w->rules.kind == VIEW_PLAIN || b->end_ms + w->rules.grace_ms <= w->now_ms, "a window closes early");
    b->start_ms = b->end_ms - s->rules.size_ms;
    b->windows = r->definition.windows;
    check(w, !windows || !chosen || b->start_ms > r->deleted_ms, "a window lacks records of the deleted source");
    for (size_t i = 0; i < s->input_count && chosen && !is_filtered(&s->rules, b->end_ms); i++) {
        const view_input *in = &s->inputs[i];
        for (int64_t offset = 0; offset < in->end; offset++) {
            record *x = &w->log[in->partition][offset];
            if (windows && (x->ms < b->start_ms || x->ms >= b->end_ms)) continue;
            if (offset >= in->start && cnk_view_ranges_have(&in->chosen, offset))
                b->rows[b->count++] = x;
            else
                check(w, !windows, "a window lacks a record below the cut");
        }
    }
    const int rc = b->count > 0 && windows && b->end_ms <= r->spooled_ms ? compare_spool(w, r, b) : 0;
    if (rc != 0) {
        b->count = 0;
        return rc;
    }
    cnk_view_round_close(s, b->end_ms);
    cnk_writer text;
    cnk_writer_fixed(&text, b->checkpoint.text, TEXT_MAX);
    b->expected_end = cnk_view_checkpoint_for_batch(s, b->count, &text);
    b->checkpoint.len = text.len;
    if (text.error) b->count = 0;
    return text.error;
}

static int read_some(world *w, view_state *s, view_input *in) {
    const int64_t to = cnk_view_min(in->end, in->position + cnk_rng_between(&w->rng, 1, 30));
    for (int64_t offset = in->position; offset < to; offset++) {
        const record *x = &w->log[in->partition][offset];
        const int rc = cnk_view_round_record(s, in, offset, x->ms, (cnk_text){&x->key, 1});
        if (rc != 0) return rc;
    }
    cnk_view_round_advance(s, in, to);
    return 0;
}

static int observe(world *w, view_state *s) {
    s->wall_ms = s->now_ms = w->now_ms;
    s->version = w->version;
    for (int32_t p = 0; p < w->partitions; p++) {
        view_input *in = cnk_view_input_add(s, 0, p);
        if (!in) return CHRONIK_ENOMEM;
        const view_bounds bounds = {w->start[p], w->end[p], w->end[p] + one_in(w, 20), 0, w->now_ms};
        check(w, cnk_view_round_observe(s, in, &bounds), "the cut lies behind the end");
    }
    return 0;
}

static void note_deleted(world *w, runner *r) {
    const view_state *s = &r->state;
    for (const view_input *in = s->inputs; in < s->inputs + s->input_count; in++)
        for (const record *x = w->logs[0][in->partition]; x < w->logs[0][in->partition] + in->cut; x++)
            if (x->ms < w->now_ms + VIEW_AHEAD_MAX_MS && x->ms >= s->from_ms)
                r->deleted_ms = cnk_view_max(r->deleted_ms, x->ms);
}

static int load(world *w, runner *r) {
    view_state *s = &r->state;
    definition *d = &r->definition;
    view_state first;
    d->lineage.start = d->start.text;
    r->deleted_ms = -VIEW_NEVER;
    cnk_view_state_init(s, &d->rules);
    int rc = cnk_view_checkpoint_load(s, (cnk_text){w->of_record.text, w->of_record.len},
                                      (cnk_text){w->of_group.text, w->of_group.len}, w->output_end);
    if (rc == CHRONIK_ENOTFOUND)
        rc = cnk_view_checkpoint_load(s, cnk_text_of(d->start.text), (cnk_text){0}, w->output_end);
    cnk_view_state_init(&first, &d->rules);
    if (rc == 0) rc = cnk_view_checkpoint_read(&first, cnk_text_of(d->start.text));
    if (rc == 0 && s->number >= first.number && s->number < d->lineage.since[0]) note_deleted(w, r);
    cnk_view_state_free(&first);
    if (rc == 0) rc = cnk_view_succeed(s, &d->lineage);
    r->loaded = rc == 0;
    if (rc == CHRONIK_EAGAIN) crash(r);
    return rc == CHRONIK_EAGAIN ? 0 : rc;
}

static int work(world *w, runner *r) {
    view_state *s = &r->state;
    const bool outdated = r->definition.lineage.number < w->definition.lineage.number;
    if (outdated && (w->calm || r->definition.source != w->definition.source || one_in(w, 20))) {
        crash(r);
        r->definition = w->definition;
    }
    if (!r->loaded) return load(w, r);
    if (!r->observed) {
        r->observed = true;
        r->spooled_ms = -VIEW_NEVER;
        return observe(w, s);
    }
    if (cnk_view_round_is_due(s)) return close_window(w, r);
    if (cnk_view_round_unread(s)) return read_some(w, s, cnk_view_round_unread(s));
    cnk_writer text;
    cnk_writer_fixed(&text, r->commit.text, TEXT_MAX);
    cnk_view_checkpoint_write(s, &text);
    r->commit.len = text.len;
    r->observed = false;
    return text.error;
}

static void step(world *w, runner *r) {
    const uint32_t rarity = w->loads_file ? 20 : 1; /* after a crash, idle time counts from zero */
    w->run->calls++;
    if (one_in(w, 15)) w->of_group = r->commit;
    if (r->batch.count > 0) {
        append(w, r);
        return;
    }
    if (one_in(w, 40 * rarity)) cnk_mem_fail_at((long)cnk_rng_below(&w->rng, 6));
    const int rc = work(w, r);
    cnk_mem_fail_at(-1);
    check(w, rc == 0 || rc == CHRONIK_ENOMEM, chronik_strerror(rc));
    if (rc == 0 && !one_in(w, 50 * rarity)) return;
    w->run->crashes++;
    crash(r);
}

static int64_t session_end(const world *w, const record *x) {
    int64_t end_ms = x->ms + w->rules.size_ms;
    for (int64_t before = 0; before != end_ms;) {
        before = end_ms;
        for (int32_t p = 0; p < w->partitions; p++)
            for (const record *y = w->log[p]; y < w->log[p] + w->end[p]; y++)
                if (y->key == x->key && y->ms < end_ms) end_ms = cnk_view_max(end_ms, y->ms + w->rules.size_ms);
    }
    return (end_ms + 999) / 1000 * 1000;
}

static void check_record(world *w, const record *x) {
    int rows = w->rules.kind != VIEW_WINDOWS;
    if (w->rules.kind != VIEW_PLAIN && !x->in_time) return;
    const int64_t from_ms = w->runners[0].state.from_ms;
    if (from_ms > -VIEW_NEVER && (w->rules.kind == VIEW_SESSIONS || x->ms < from_ms + w->rules.size_ms)) return;
    for (int64_t ms = w->rules.step_ms; w->rules.kind == VIEW_WINDOWS && ms <= w->rules.size_ms; ms += w->rules.step_ms)
        rows += !is_filtered(&w->rules, x->ms - x->ms % w->rules.step_ms + ms);
    check(w, x->rows == rows || w->deletes, "a record that came in time is missing");
    if (w->rules.kind == VIEW_SESSIONS && w->punctual && x->rows > 0)
        check(w, x->end_ms == session_end(w, x), "a session differs from that of the whole log");
}

static void check_counts(world *w) {
    const view_counts *counts = &w->runners[0].state.counts;
    uint64_t untimed = 0, delayed = 0, missing = 0;
    for (int32_t p = 0; p < w->partitions; p++)
        for (const record *x = w->log[p]; x < w->log[p] + w->end[p]; x++) {
            untimed += x->ms > w->now_ms + VIEW_AHEAD_MAX_MS;
            if (x->in_time || x->ms > w->now_ms) continue;
            delayed++;
            missing += x->rows == 0 && !is_filtered(&w->rules, x->ms - x->ms % w->rules.step_ms + w->rules.step_ms);
        }
    check(w, counts->untimed == untimed, "the count of untimed records is wrong");
    check(w, counts->late >= missing && counts->late <= delayed, "the count of late records is wrong");
    check(w, counts->late == 0 || counts->grace_ms > w->rules.grace_ms || counts->idle_ms > w->rules.idle_ms,
          "late records have no remedy");
}

static void choose_rules(world *w) {
    view_rules *rules = &w->rules;
    rules->kind = (view_kind)cnk_rng_below(&w->rng, 3);
    rules->step_ms = VIEW_STEP_MIN_MS;
    rules->size_ms = cnk_rng_between(&w->rng, 1, 3) * (rules->kind == VIEW_SESSIONS ? 600 : 1000);
    rules->grace_ms = cnk_rng_between(&w->rng, 0, 1000);
    rules->idle_ms = cnk_rng_between(&w->rng, 0, 2000);
    w->punctual = one_in(w, 2);
    w->deletes = w->punctual && one_in(w, 3);
    w->loads_file = !w->deletes && one_in(w, 5);
    w->alters = !w->deletes && !w->loads_file && one_in(w, 3);
    w->version = w->alters || one_in(w, 2) ? 2 : 1;
    if (w->loads_file) rules->idle_ms = FILE_IDLE_MS;
    w->partitions = w->loads_file ? PARTITIONS : 1;
    write_start(w);
}

static bool run_seed(sim_run *run) {
    world *w = calloc(1, sizeof *w);
    if (!w) abort();
    w->run = run;
    w->now_ms = 1000000;
    w->log = w->logs[0];
    cnk_rng_seed(&w->rng, run->seed);
    choose_rules(w);
    const bool counts = w->version == 2 && w->rules.kind != VIEW_PLAIN && !w->deletes;
    for (runner *r = w->runners; r < w->runners + 2; r++) {
        cnk_view_state_init(&r->state, &w->rules);
        cnk_view_spool_init(&r->spool, (view_spool_file){write_file, read_file, r->file}, 0);
        r->definition = w->definition;
        r->spooled_ms = -VIEW_NEVER;
    }
    for (int i = 0; i < STEPS; i++) {
        w->now_ms += cnk_rng_between(&w->rng, 0, 120);
        if (w->loads_file) produce_from_file(w, i - FILE_FIRST_STEP);
        if (!w->loads_file && one_in(w, 4)) produce(w);
        if (w->alters && one_in(w, 200)) alter(w);
        if (one_in(w, 2000)) w->version = 2;
        if (one_in(w, 150) && w->partitions < PARTITIONS) w->partitions++;
        if (w->deletes && one_in(w, 80)) w->start[0] = cnk_rng_between(&w->rng, w->start[0], w->end[0]);
        step(w, &w->runners[(i / 100 + one_in(w, 4)) % 2]);
    }
    w->calm = true;
    for (int i = 0; i < STEPS; i++, w->now_ms += 100) step(w, &w->runners[0]);
    for (int32_t p = 0; p < w->partitions; p++)
        for (int64_t offset = 0; offset < w->end[p]; offset++) check_record(w, &w->log[p][offset]);
    if (counts && w->definition.windows + w->definition.source == 0) check_counts(w);
    for (int i = 0; i < 2; i++) crash(&w->runners[i]);
    free(w);
    run->worlds++;
    return !run->what[0];
}

static void bug_set(size_t bug) { cnk_view_bug = (enum cnk_view_bug)bug; }

static void print_totals(void) {
    printf("%llu batches, %llu conflicts, %llu late records, %llu windows left out, %llu spooled, %llu changes",
           totals.batches, totals.conflicts, totals.late, totals.left_out, totals.spooled, totals.changes);
}

int main(int argc, char **argv) {
    static const char *const names[] = {"none",         "group-only",       "late-reopens",   "no-clock",
                                        "first-is-cut", "no-compare",       "late-unlisted",  "ahead-counts",
                                        "idle-at-once", "closed-forgotten", "spool-unsorted", NULL};
    static const sim_program program = {"sim_view", 200, names, bug_set, run_seed, print_totals};
    return sim_main(&program, argc, argv);
}
