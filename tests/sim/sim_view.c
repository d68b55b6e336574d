/* Rounds and checkpoints of a view, with two runners that crash, lose answers, and run at the same time.
 *
 * A row is one record of a window: its window's end, its partition and its offset. Each appended batch is checked:
 *  - No window comes twice, and none before the clock has passed its end and the grace.
 *  - A tumbling or hopping window has exactly its records below the cut.
 *  - No record is in two sessions, or twice in a view without windows.
 * At the end, each record that came in time is in all its windows. If none was late, sessions are those of the whole log.
 *
 * Some runs yield no rows, as if a WHERE had dropped them. Then only the group has the progress. */
#include <stdio.h>
#include <stdlib.h>

#include "base/mem.h"
#include "base/rng.h"
#include "sim/program.h"
#include "view/bugs.h"
#include "view/checkpoint.h"
#include "view/round.h"

enum { PARTITIONS = 3, RECORDS_MAX = 120, ROWS_MAX = PARTITIONS * RECORDS_MAX, STEPS = 900, TEXT_MAX = 2000 };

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

typedef struct batch {
    record *rows[ROWS_MAX];
    int64_t count, end_ms, expected_end;
    checkpoint checkpoint;
} batch;

typedef struct runner {
    view_state state;
    bool loaded, observed;
    batch batch;       /* under way, also after a crash; count 0: none */
    checkpoint commit; /* likewise */
} runner;

typedef struct world {
    sim_run *run;
    cnk_rng rng;
    view_rules rules;
    bool punctual, deletes, calm;
    int64_t now_ms;
    record log[PARTITIONS][RECORDS_MAX];
    int64_t start[PARTITIONS], end[PARTITIONS];
    int32_t partitions;
    runner runners[2];
    int64_t output_end, written_ms;
    checkpoint of_record, of_group;
} world;

static struct { unsigned long long batches, conflicts, late, left_out; } totals;

static void check(world *w, bool good, const char *what) {
    if (!good && !w->run->what[0])
        snprintf(w->run->what, sizeof w->run->what, "%s, at %lld ms", what, (long long)w->now_ms);
}

static bool one_in(world *w, uint32_t n) { return !w->calm && cnk_rng_chance(&w->rng, 1, n); }

static bool is_filtered(const world *w, int64_t end_ms) {
    return w->rules.kind == VIEW_WINDOWS && end_ms / w->rules.step_ms % 4 == 0;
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

static void crash(runner *r) {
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
        for (int64_t i = 0; i < b->count; i++) {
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

static int close_window(world *w, runner *r) {
    view_state *s = &r->state;
    batch *b = &r->batch;
    const bool windows = w->rules.kind == VIEW_WINDOWS;
    const int chosen = cnk_view_round_choose(s, cnk_rng_between(&w->rng, 0, 5), &b->end_ms);
    if (chosen < 0) return chosen;
    check(w, w->rules.kind == VIEW_PLAIN || b->end_ms + w->rules.grace_ms <= w->now_ms, "a window closes early");
    for (size_t i = 0; i < s->input_count && chosen && !is_filtered(w, b->end_ms); i++) {
        const view_input *in = &s->inputs[i];
        for (int64_t offset = 0; offset < in->end; offset++) {
            record *x = &w->log[in->partition][offset];
            if (windows && (x->ms < b->end_ms - w->rules.size_ms || x->ms >= b->end_ms)) continue;
            if (offset >= in->start && cnk_view_ranges_have(&in->chosen, offset))
                b->rows[b->count++] = x;
            else
                check(w, !windows, "a window lacks a record below the cut");
        }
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
    for (int32_t p = 0; p < w->partitions; p++) {
        view_input *in = cnk_view_input_add(s, 0, p);
        if (!in) return CHRONIK_ENOMEM;
        const view_bounds bounds = {w->start[p], w->end[p], w->end[p] + one_in(w, 20), 0, w->now_ms};
        check(w, cnk_view_round_observe(s, in, &bounds), "the cut lies behind the end");
    }
    return 0;
}

static int work(world *w, runner *r) {
    view_state *s = &r->state;
    if (!r->loaded) {
        const int rc = cnk_view_checkpoint_load(s, (cnk_text){w->of_record.text, w->of_record.len},
                                                (cnk_text){w->of_group.text, w->of_group.len}, w->output_end);
        r->loaded = true;
        return rc == CHRONIK_ENOTFOUND ? 0 : rc;
    }
    if (!r->observed) {
        r->observed = true;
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
    w->run->calls++;
    if (one_in(w, 15)) w->of_group = r->commit;
    if (r->batch.count > 0) {
        append(w, r);
        return;
    }
    if (one_in(w, 40)) cnk_mem_fail_at((long)cnk_rng_below(&w->rng, 6));
    const int rc = work(w, r);
    cnk_mem_fail_at(-1);
    check(w, rc == 0 || rc == CHRONIK_ENOMEM, chronik_strerror(rc));
    if (rc == 0 && !one_in(w, 50)) return;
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
    for (int64_t ms = w->rules.step_ms; w->rules.kind == VIEW_WINDOWS && ms <= w->rules.size_ms; ms += w->rules.step_ms)
        rows += !is_filtered(w, x->ms - x->ms % w->rules.step_ms + ms);
    check(w, x->rows == rows || w->deletes, "a record that came in time is missing");
    if (w->rules.kind == VIEW_SESSIONS && w->punctual && x->rows > 0)
        check(w, x->end_ms == session_end(w, x), "a session differs from that of the whole log");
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
}

static bool run_seed(sim_run *run) {
    world *w = calloc(1, sizeof *w);
    if (!w) abort();
    w->run = run;
    w->now_ms = 1000000;
    w->partitions = 1;
    cnk_rng_seed(&w->rng, run->seed);
    choose_rules(w);
    for (int i = 0; i < 2; i++) cnk_view_state_init(&w->runners[i].state, &w->rules);
    for (int i = 0; i < STEPS; i++) {
        w->now_ms += cnk_rng_between(&w->rng, 0, 120);
        if (one_in(w, 4)) produce(w);
        if (one_in(w, 150) && w->partitions < PARTITIONS) w->partitions++;
        if (w->deletes && one_in(w, 80)) w->start[0] = cnk_rng_between(&w->rng, w->start[0], w->end[0]);
        step(w, &w->runners[(i / 100 + one_in(w, 4)) % 2]);
    }
    w->calm = true;
    for (int i = 0; i < STEPS; i++, w->now_ms += 100) step(w, &w->runners[0]);
    for (int32_t p = 0; p < w->partitions; p++)
        for (int64_t offset = 0; offset < w->end[p]; offset++) check_record(w, &w->log[p][offset]);
    for (int i = 0; i < 2; i++) crash(&w->runners[i]);
    free(w);
    run->worlds++;
    return !run->what[0];
}

static void bug_set(size_t bug) { cnk_view_bug = (enum cnk_view_bug)bug; }

static void print_totals(void) {
    printf("%llu batches, %llu conflicts, %llu late records, %llu windows left out", totals.batches, totals.conflicts,
           totals.late, totals.left_out);
}

int main(int argc, char **argv) {
    static const char *const names[] = {"none",         "group-only", "late-reopens",  "no-clock",
                                        "first-is-cut", "no-compare", "late-unlisted", NULL};
    static const sim_program program = {"sim_view", 200, names, bug_set, run_seed, print_totals};
    return sim_main(&program, argc, argv);
}
