/* The library's own loop in the simulated world. lib/platform/io/event.c runs unchanged: it decides which jobs run inline, hands jobs to
 * the lane, and passes the loop to the stand-in and back. The linker replaces what lies below it:
 *
 *     libevent         a base whose poll steps aside for the world's scheduler
 *     wake-ups         a flag
 *     the clock        virtual time
 *     io/standin.c     a fiber that takes over after one or two periods
 *
 * The loop's own thread, the owner, is a fiber too. It steps aside before, between and after the steps of an inline job.
 * A borrower runs between the fibers, in one piece. */
#include "sim/real_loop.h"

#include <assert.h>
#include <event2/event.h>
#include <event2/event_struct.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "platform/io/event.h"
#include "platform/io/standin.h"
#include "platform/io/system.h"
#include "sim/io_state.h"
#include "sim/paced.h"

enum { EVENTS_MAX = 6, CLIENT_FD = 1 << 30 };

#define PERIOD_NS (CNK_STANDIN_PERIOD_MS * SIM_MILLISECOND)
/* A client may wait for seven jobs of 2 ms without a poll, and then for the stand-in's two periods. */
#define CLIENT_WAIT_MAX_NS (4 * PERIOD_NS)

typedef struct base_event {
    const struct event *key;
    evutil_socket_t fd;
    event_callback_fn run;
    void *arg;
    bool watches;   /* its descriptor */
    uint64_t at_ns; /* of its timeout; UINT64_MAX: none */
    uint64_t place; /* in the queue of active events; 0: not active */
    short what;
} base_event;

static struct {
    sim_world *world; /* NULL: no world has this loop */
    cnk_event_loop *loop;
    sim_thread *owner, *polling; /* polling: NULL unless a thread waits for events */
    base_event events[EVENTS_MAX];
    unsigned event_count;
    uint64_t places;
    bool broken, woken, lends, is_borrowed;
    struct {
        chronik_watch *watch;
        chronik_post post;            /* of a borrower */
        void (*run)(void *arg), *arg; /* NULL: no call waits */
    } client;
    struct {
        sim_thread *thread;
        void (*duty)(void *arg), (*recall)(void *arg), *arg;
        bool on_duty, took_over;
    } standin;
} real;

static struct { uint64_t jobs, takeovers, loans; } totals;

/* ---- threads ---------------------------------------------------------------------------------------------------- */

static void step_aside(uint64_t until_ns) {
    const bool in_loop = real.world->in_loop;
    real.world->in_loop = false;
    sim_thread_wait(real.world, until_ns);
    real.world->in_loop = in_loop;
}

/* The owner may lose the processor for long, so the stand-in also takes over outside of disk calls. */
static void owner_pause(void) {
    step_aside(real.world->now_ns + (sim_chance(real.world, 60) ? sim_below(real.world, 10 * PERIOD_NS) : 0));
}

/* Inline calls are a small share of all calls. So a planned death or failure is often brought forward to this job. */
static void aim_faults(sim_world *world) {
    const uint64_t call = world->calls + 1 + sim_below(world, 2);
    if (world->crash_at > call && sim_chance(world, 12)) world->crash_at = call;
    if (world->fault_count > 0 && world->faults[0].at_call > call && sim_chance(world, 3))
        world->faults[0].at_call = call;
}

static void owner_main(sim_world *world) {
    world->in_loop = true;
    cnk_event_loop_run_with_jobs(real.loop);
    assert(false); /* nobody stops the loop: its fibers end with the world */
}

static void standin_main(sim_world *world) {
    world->in_loop = true;
    for (;;) {
        sim_trace(world, "the stand-in takes over");
        totals.takeovers++;
        real.standin.on_duty = real.standin.took_over = true;
        real.standin.duty(real.standin.arg);
        real.standin.on_duty = false;
        if (real.owner->wake_ns == UINT64_MAX) real.owner->wake_ns = world->now_ns;
        step_aside(UINT64_MAX);
    }
}

/* ---- the base --------------------------------------------------------------------------------------------------- */

static base_event *event_of(const struct event *key) {
    assert(!real.is_borrowed); /* the owner is inside libevent */
    unsigned n = 0;
    while (n < real.event_count && real.events[n].key != key) n++;
    assert(n < real.event_count);
    return &real.events[n];
}

static bool is_readable(const base_event *e) {
    return e->watches && (e->fd == CLIENT_FD ? real.client.run != NULL : real.woken);
}

/* Returns when the poll ends; 0: at once. */
static uint64_t poll_due_ns(void) {
    uint64_t due_ns = UINT64_MAX;
    for (const base_event *e = real.events; e < real.events + real.event_count; e++) {
        if (e->place || is_readable(e)) return 0;
        if (e->at_ns < due_ns) due_ns = e->at_ns;
    }
    return due_ns;
}

static void poll_update(void) {
    if (real.polling) real.polling->wake_ns = poll_due_ns();
}

static void activate(base_event *e, short what) {
    if (e->place) return;
    e->place = ++real.places;
    e->what = what;
}

/* As in libevent, descriptors come before timeouts. The order within each kind is drawn. */
static void poll_events(void) {
    assert(!real.polling);
    real.polling = real.world->running;
    step_aside(poll_due_ns());
    real.polling = NULL;
    const unsigned first = (unsigned)sim_below(real.world, real.event_count);
    for (unsigned n = 0; n < 2 * real.event_count; n++) {
        base_event *e = &real.events[(first + n) % real.event_count];
        if (n < real.event_count && is_readable(e)) activate(e, EV_READ);
        if (n < real.event_count || e->at_ns > real.world->now_ns) continue;
        e->at_ns = UINT64_MAX;
        activate(e, EV_TIMEOUT);
    }
}

static base_event *active_take(void) {
    base_event *first = NULL;
    for (base_event *e = real.events; e < real.events + real.event_count; e++)
        if (e->place && (!first || e->place < first->place)) first = e;
    if (first) first->place = 0;
    return first;
}

/* ---- what the linker puts below the loop ------------------------------------------------------------------------ */

/* NOLINTBEGIN: the linker chooses these names */
__typeof__(event_assign) __wrap_event_assign;
__typeof__(event_add) __wrap_event_add;
__typeof__(event_del) __wrap_event_del;
__typeof__(event_active) __wrap_event_active;
__typeof__(event_base_loop) __wrap_event_base_loop;
__typeof__(event_base_loopbreak) __wrap_event_base_loopbreak;
__typeof__(cnk_wakeup_send) __wrap_cnk_wakeup_send;
__typeof__(cnk_wakeup_take) __wrap_cnk_wakeup_take;
__typeof__(clock_gettime) __wrap_clock_gettime, __real_clock_gettime;
__typeof__(cnk_standin_new) __wrap_cnk_standin_new;
__typeof__(cnk_standin_leave) __wrap_cnk_standin_leave;
__typeof__(cnk_standin_took_over) __wrap_cnk_standin_took_over;
__typeof__(cnk_standin_return) __wrap_cnk_standin_return;

int __wrap_event_assign(struct event *key, struct event_base *base, evutil_socket_t fd, short what,
                        event_callback_fn run, void *arg) {
    (void)what;
    assert(real.event_count < EVENTS_MAX);
    key->ev_base = base;
    real.events[real.event_count++] = (base_event){.key = key, .fd = fd, .run = run, .arg = arg, .at_ns = UINT64_MAX};
    return 0;
}

/* As in libevent, a new timeout cancels one that has expired and has not run yet. */
int __wrap_event_add(struct event *key, const struct timeval *wait) {
    base_event *e = event_of(key);
    e->watches = !wait;
    if (wait) {
        e->at_ns = real.world->now_ns + (uint64_t)wait->tv_sec * SIM_SECOND + (uint64_t)wait->tv_usec * SIM_MICROSECOND;
        e->place = 0;
    }
    poll_update();
    return 0;
}

int __wrap_event_del(struct event *key) {
    base_event *e = event_of(key);
    e->watches = false;
    e->at_ns = UINT64_MAX;
    e->place = 0;
    poll_update();
    return 0;
}

void __wrap_event_active(struct event *key, int what, short calls) {
    (void)calls;
    activate(event_of(key), (short)what);
    poll_update();
}

/* After a break, the other active events wait for the next run. */
int __wrap_event_base_loop(struct event_base *base, int flags) {
    (void)base, (void)flags;
    for (real.broken = false; !real.broken;) {
        poll_events();
        for (const base_event *e; !real.broken && (e = active_take());) e->run(e->fd, e->what, e->arg);
    }
    return 0;
}

int __wrap_event_base_loopbreak(struct event_base *base) {
    (void)base;
    real.broken = true;
    return 0;
}

void __wrap_cnk_wakeup_send(const cnk_wakeup *wakeup) {
    (void)wakeup;
    real.woken = true;
    poll_update();
}

void __wrap_cnk_wakeup_take(const cnk_wakeup *wakeup) {
    (void)wakeup;
    real.woken = false;
}

/* A look at the clock takes time, or the loop would spin for ever. */
int __wrap_clock_gettime(clockid_t clock, struct timespec *ret_time) {
    sim_world *world = real.world;
    if (!world) return __real_clock_gettime(clock, ret_time);
    if (world->in_loop) world->now_ns += SIM_MICROSECOND;
    uint64_t ns = world->now_ns;
    if (clock == CLOCK_REALTIME) ns += (uint64_t)world->wall_start_ms * SIM_MILLISECOND - world->start_ns;
    *ret_time = (struct timespec){(time_t)(ns / SIM_SECOND), (long)(ns % SIM_SECOND)};
    return 0;
}

cnk_standin *__wrap_cnk_standin_new(void (*duty)(void *arg), void (*recall)(void *arg), void *arg) {
    real.standin.duty = duty;
    real.standin.recall = recall;
    real.standin.arg = arg;
    return (cnk_standin *)(void *)&real.standin;
}

void __wrap_cnk_standin_leave(cnk_standin *standin) {
    (void)standin;
    assert(real.world->running == real.owner);
    sim_trace(real.world, "an inline job begins");
    totals.jobs++;
    aim_faults(real.world);
    real.world->jobs_waiting++;
    real.world->in_loop = false;
    real.standin.thread->wake_ns = real.world->now_ns + PERIOD_NS + sim_below(real.world, PERIOD_NS);
    owner_pause();
}

bool __wrap_cnk_standin_took_over(const cnk_standin *standin) {
    (void)standin;
    owner_pause();
    return real.standin.took_over;
}

bool __wrap_cnk_standin_return(cnk_standin *standin) {
    (void)standin;
    owner_pause();
    if (real.standin.on_duty) {
        real.standin.recall(real.standin.arg);
        step_aside(UINT64_MAX);
    }
    sim_trace(real.world, "the inline job is over");
    const bool took_over = real.standin.took_over;
    real.standin.took_over = false;
    real.standin.thread->wake_ns = UINT64_MAX;
    real.world->jobs_waiting--;
    real.world->in_loop = true;
    return took_over;
}
/* NOLINTEND */

/* ---- the test's side -------------------------------------------------------------------------------------------- */

static void client_serve(void *arg, unsigned events) {
    (void)arg, (void)events;
    void (*run)(void *arg) = real.client.run;
    real.client.run = NULL;
    if (run) run(real.client.arg);
}

static void borrower_serve(chronik_post *post) {
    (void)post;
    sim_trace(real.world, "a caller borrows the loop");
    totals.loans++;

    real.is_borrowed = real.world->in_loop = true;
    client_serve(NULL, 0);
    real.is_borrowed = real.world->in_loop = false;
}

/* The test's calls borrow the loop, or arrive like requests on a socket. */
static void client_call(sim_world *world, void (*run)(void *arg), void *arg) {
    const uint64_t until_ns = world->now_ns + CLIENT_WAIT_MAX_NS;
    real.client.run = run;
    real.client.arg = arg;
    if (real.lends && !sim_chance(world, 4) && cnk_event_loop_borrow(&world->loops[0].handle, &real.client.post))
        return;

    poll_update();
    while (real.client.run && (!world->dead || world->limping)) {
        assert(world->now_ns <= until_ns); /* neither the owner nor the stand-in runs the loop */
        if (real.polling)
            sim_thread_run(world, real.polling);
        else if (!sim_world_step(world))
            assert(world->dead);
    }
    real.client.run = NULL;
}

static void loop_end(void) {
    const chronik_loop *loop = cnk_event_loop_get(real.loop);
    loop->ops->watch_free(loop->self, real.client.watch);
    cnk_event_loop_free(real.loop);
    memset(&real, 0, sizeof real);
}

bool sim_seed_is_inline(uint64_t seed) {
    if (seed >= SIM_PACED_SEEDS_END) return sim_seed_is_paced(seed) && seed % 7 < 2;
    return seed >= SIM_INLINE_SEEDS_FROM;
}

void sim_real_loop_begin(sim_world *world, uint64_t seed) {
    assert(!real.world && world->options.loops == 1);
    real.world = world;
    int rc = cnk_event_loop_new((struct event_base *)(void *)real.events, NULL, &real.loop);
    assert(rc == 0);
    const chronik_loop *loop = cnk_event_loop_get(real.loop);
    rc = loop->ops->watch_new(loop->self, CLIENT_FD, client_serve, NULL, &real.client.watch);
    assert(rc == 0);
    loop->ops->watch_set(loop->self, real.client.watch, CHRONIK_WATCH_READ);
    real.lends = seed >= SIM_PACED_SEEDS_END ? seed % 7 == 1 : seed >= SIM_BORROWED_SEEDS_FROM;
    real.client.post.run = borrower_serve;
    cnk_event_loop_lend(real.loop, real.lends);
    world->loops[0].handle = *loop;
    world->real_loop.call = client_call;
    world->real_loop.end = loop_end;
    real.owner = sim_thread_new(world, owner_main);
    real.standin.thread = sim_thread_new(world, standin_main);
    sim_thread_run(world, real.owner);
}

bool sim_real_loop_sleeps(void) { return real.polling && real.polling->wake_ns > real.world->now_ns; }

void sim_real_loop_print_totals(void) {
    if (totals.jobs == 0) return;
    printf("; %llu jobs inline, %llu with the stand-in", (unsigned long long)totals.jobs,
           (unsigned long long)totals.takeovers);
    if (totals.loans > 0) printf("; %llu calls borrowed the loop", (unsigned long long)totals.loans);
}
