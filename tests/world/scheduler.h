/* Virtual time, timers, and the fibers that stand for threads. */
#ifndef WORLD_SCHEDULER_H
#define WORLD_SCHEDULER_H

#include "world/context.h"
#include "world/process.h"

typedef struct timer {
    void (*fire)(struct timer *t); /* must not wait */
    uint64_t at_ns;
    struct timer *next, **link; /* link is NULL unless it is set */
} timer;

typedef struct fiber {
    enum { FIBER_RUNNING, FIBER_READY, FIBER_WAITING, FIBER_ENDED } state;
    const void *awaited;
    process *process;
    timer timeout;
    bool timed_out, detached;
    unsigned global_locks; /* while it holds one it must not wait, since a kill would block all other processes */
    void *(*run)(void *arg);
    void *value; /* run's argument, and then its result */
    context context;
} fiber;

extern fiber *running;

/* Makes the caller the driver's fiber. */
void scheduler_begin(void);

/* Returns the nanoseconds since the world began. */
uint64_t world_now(void);

/* Lets time pass without a switch, as computing does. */
void time_spend(uint64_t ns);

/* Sets or moves a timer. NEVER cancels it. */
void timer_set(timer *t, uint64_t at_ns);

/* Creates a ready fiber. Its end wakes those that wait for its address. */
fiber *fiber_new(process *p, void *(*run)(void *arg), void *arg);

/* Drops another fiber wherever it stands. */
void fiber_free(fiber *f);

/* Runs the others until one wakes the address, or until that time. Returns false in the latter case. */
bool fiber_wait(const void *address, uint64_t until_ns);

/* Runs the others for so long. */
void fiber_sleep(uint64_t ns);

/* Sleeps for a moment now and then, as a thread that loses its processor. */
void fiber_preempt(void);

/* Wakes up to so many of the fibers that wait for the address. */
void fibers_wake(const void *address, int most);

/* Drops all fibers of another process. */
void fibers_drop(const process *p);

/* Takes note that a process has been paused or resumed. */
void fibers_reconsider(void);

#endif
