/* Puts the library's own loop (lib/platform/io/event.c) into a world, so that the WAL's writer runs as an inline job there.
 * A program that uses this is linked with the Makefile's WRAP_LOOP. */
#ifndef SIM_REAL_LOOP_H
#define SIM_REAL_LOOP_H

#include "sim/io_sim.h"

enum { SIM_INLINE_SEEDS_FROM = 9900000, SIM_BORROWED_SEEDS_FROM = 9950000 };

/* Returns true for the last tenth of the paced seeds, and for some seeds of `make hunt`. */
bool sim_seed_is_inline(uint64_t seed);

/* Replaces the only loop of a new world, until that world is freed. One world at a time may have such a loop.
 * sim_world_on then acts like a client: while an inline job holds the loop, the world runs on, and may die before the call is served.
 * With the later half of these seeds, most calls borrow the loop if it is idle. */
void sim_real_loop_begin(sim_world *world, uint64_t seed);

/* Returns true if there is such a loop, and only a timer or a new wake-up would give it a turn. */
bool sim_real_loop_sleeps(void);

/* Prints how many jobs ran inline in all worlds, as a part of a program's totals. Prints nothing if none did. */
void sim_real_loop_print_totals(void);

#endif
