/* Lets the threads of job lanes run in the middle of a loop's turn. README.md, "Preemption", has the rules. */
#ifndef SIM_PREEMPT_H
#define SIM_PREEMPT_H

#include "sim/io_sim.h"

enum { SIM_PREEMPTED_SEEDS_FROM = 100000000, SIM_PREEMPTED_SEEDS_END = 200000000 };

/* Turns preemption on or off for all worlds, as the seed demands. Returns the seed that the simulation plays. */
uint64_t sim_preempt_begin(uint64_t seed);
void sim_preempt_print_totals(void);

/* A turn of this world begins. NULL: the turn is over. */
void sim_preempt_turn(sim_world *world);
/* Whether a thread has run since the turn began. */
bool sim_preempt_happened(void);
/* A thread may run here. The caller holds no mutex. Does nothing outside of a turn. */
void sim_preempt_point(void);

#endif
