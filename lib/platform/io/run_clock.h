/* A loop's run clock: its monotonic clock without the time in which the loop stood still, as under SIGSTOP, swapping or a CPU quota.
 *
 * A timeout that judges another party goes by it, since a paused node has heard no heartbeat. A time that safety rests on does not.
 *
 * The loop renews the clock with a pulse. The clock stops when a pulse is a whole period late, and goes on with that pulse. So two periods
 * of a pause count at most, and a reader need not wait for the loop to notice the pause. An idle loop has no pulse, and all its time counts.
 *
 * Owner: the loop's thread, unless a function says otherwise. */
#ifndef CNK_IO_RUN_CLOCK_H
#define CNK_IO_RUN_CLOCK_H

#include <stdatomic.h>
#include <stdint.h>

#include <chronik/io.h>

#define CNK_RUN_CLOCK_PERIOD_MS 250u

typedef struct cnk_run_clock {
    const chronik_loop *loop;
    void (*pulsed)(void *arg, uint64_t pause_ms); /* 0: the pulse came in time */
    void *arg;
    chronik_timer *timer;
    uint64_t due_ns;             /* of the next pulse, by the loop's clock */
    uint64_t watch_until_ns;     /* by this clock, like the next */
    _Atomic uint64_t stop_ns;    /* UINT64_MAX: there is no pulse */
    _Atomic uint64_t skipped_ns; /* how far it is behind the loop's clock */
} cnk_run_clock;

/* Starts the clock, without a pulse. Returns 0 or ENOMEM. */
int cnk_run_clock_open(cnk_run_clock *clock, const chronik_loop *loop, void (*pulsed)(void *arg, uint64_t pause_ms),
                       void *arg);
/* Frees the timer. It accepts a zeroed clock. */
void cnk_run_clock_close(cnk_run_clock *clock);

/* Keeps the pulse going for at least so long. NULL-safe. */
void cnk_run_clock_watch(cnk_run_clock *clock, uint64_t for_ms);
/* Gives a pulse from the caller's own periodic timer, which saves the clock's wake-ups. NULL-safe. */
void cnk_run_clock_pulse(cnk_run_clock *clock, uint32_t period_ms);

/* Returns the clock's time, given the loop's present time. A NULL clock skips nothing. Any thread. */
uint64_t cnk_run_clock_at(const cnk_run_clock *clock, uint64_t now_ns);
/* Returns the earliest time of the loop at which the clock shows `run_ns`. A timer that is set to it must read the clock again. NULL-safe. */
uint64_t cnk_run_clock_due(const cnk_run_clock *clock, uint64_t run_ns);

#endif
