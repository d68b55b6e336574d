/* See preempt.h. */
#include "sim/preempt.h"

#include <stdio.h>

#include "sim/io_state.h"

#define HUNTED_SEEDS_FROM UINT64_C(1000000000000000)
#define EARLY_MAX_NS (4 * SIM_MILLISECOND) /* covers an ordinary call; a slow one stays slow */

enum { RUNS_MAX = 16 }; /* the writer needs five for a commit */

static struct {
    cnk_rng rng;
    uint32_t one_in;  /* points; 0: no preemption */
    sim_world *world; /* whose turn runs */
    bool happened;
    uint64_t total;
} preempt;

uint64_t sim_preempt_begin(uint64_t seed) {
    const bool in_range = seed >= SIM_PREEMPTED_SEEDS_FROM && seed < SIM_PREEMPTED_SEEDS_END;
    const bool hunted = seed >= HUNTED_SEEDS_FROM && seed % 31 < 15;

    cnk_rng_seed(&preempt.rng, seed);
    preempt.one_in = in_range || hunted ? 4u << cnk_rng_below(&preempt.rng, 6) : 0;
    return in_range ? seed - SIM_PREEMPTED_SEEDS_FROM : seed;
}

void sim_preempt_print_totals(void) {
    if (preempt.total > 0) printf("; %llu preemptions", (unsigned long long)preempt.total);
}

void sim_preempt_turn(sim_world *world) {
    if (preempt.one_in == 0) return;
    preempt.world = world;
    preempt.happened = false;
}

bool sim_preempt_happened(void) { return preempt.happened; }

/* The rest of a turn must not run in a dead world, so the fatal call waits for the turn's end. */
static bool can_run(const sim_world *world, const sim_thread *thread) {
    if (world->dead || world->crash_at == world->calls + 1) return false;
    if (thread->state == THREAD_IDLE) return world->lanes[thread->lane].ready.first != NULL;
    return thread->state == THREAD_SLEEPS && thread->wake_ns <= world->now_ns + EARLY_MAX_NS;
}

static sim_thread *draw_thread(sim_world *world) {
    sim_thread *found[THREADS_MAX];
    unsigned count = 0;
    for (unsigned i = 0; i < world->thread_count; i++)
        if (can_run(world, &world->threads[i])) found[count++] = &world->threads[i];
    return count > 0 ? found[cnk_rng_below(&preempt.rng, count)] : NULL;
}

void sim_preempt_point(void) {
    sim_world *world = preempt.world;
    if (!world || world->running || !cnk_rng_chance(&preempt.rng, 1, preempt.one_in)) return;
    sim_thread *thread = draw_thread(world);
    if (!thread) return;

    sim_trace(world, "lane %u preempts the turn", thread->lane);
    world->in_loop = false;
    for (uint64_t runs = 1 + cnk_rng_below(&preempt.rng, RUNS_MAX); runs > 0 && can_run(world, thread); runs--)
        sim_thread_run(world, thread);
    world->in_loop = true;
    sim_trace(world, "the turn goes on");

    preempt.happened = true;
    preempt.total++;
}
