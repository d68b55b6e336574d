/* Lets the driver decide the outcome of each call that can fail. */
#ifndef WORLD_FAILURES_H
#define WORLD_FAILURES_H

#include "world/world.h"

/* FALLIBLE_MEMORY includes new threads. */
typedef enum fallible { FALLIBLE_MEMORY = 1, FALLIBLE_READ = 2, FALLIBLE_CHANGE = 4, FALLIBLE_SOCKET = 8 } fallible;

typedef enum outcome { OUTCOME_PASSES, OUTCOME_FAILS, OUTCOME_LACKS_SPACE, OUTCOME_DIES } outcome;

/* Runs on the calling fiber, so it must not wait. It may fork. The stack has the innermost return address first. */
typedef outcome (*call_judge)(fallible kind, void *const *stack, int depth);

/* Passes the calls of these kinds to the judge, except the driver's own. */
void world_judge_calls(unsigned kinds, call_judge judge);

/* Returns true, with errno set, if the call must fail. Does not return if its process dies. */
bool call_fails(fallible kind, int error);

#endif
