/* A fiber runs until it waits. The next one is drawn from the ready ones. If none is ready, time jumps to the first timer.
 *
 *     READY ──► RUNNING ──► WAITING ──► READY
 *                  └──────► ENDED
 *
 * `ready` has exactly the READY fibers of processes that are not paused. No order depends on an address. */
#include "world/scheduler.h"

#include <limits.h>
#include <stdlib.h>

#include "platform/base/list.h"

enum { FIBERS_MAX = 4096, PREEMPT_ONE_IN = 64, PREEMPTED_NS = 20 * MICROSECOND };

fiber *running;

static fiber *fibers[FIBERS_MAX], *ready[FIBERS_MAX];
static size_t fiber_count, ready_count;
static timer *timers; /* the earliest first. Most new ones are short, so a list is fast */
static uint64_t now_ns;

/* ---- time ------------------------------------------------------------------------------------------------------- */

uint64_t world_now(void) { return now_ns; }

void time_spend(uint64_t ns) { now_ns += ns; }

void timer_set(timer *t, uint64_t at_ns) {
    if (t->link) {
        *t->link = t->next;
        if (t->next) t->next->link = t->link;
        t->link = NULL;
    }
    if (at_ns == NEVER) return;

    timer **link = &timers;
    while (*link && (*link)->at_ns <= at_ns) link = &(*link)->next;

    *t = (timer){.fire = t->fire, .at_ns = at_ns, .next = *link, .link = link};
    if (t->next) t->next->link = &t->next;
    *link = t;
}

/* ---- switches --------------------------------------------------------------------------------------------------- */

static void make_ready(fiber *f) {
    CNK_ASSERT(f->state == FIBER_WAITING);
    f->state = FIBER_READY;
    f->awaited = NULL;
    timer_set(&f->timeout, NEVER);
    if (!f->process->paused) ready[ready_count++] = f;
}

static void on_timeout(timer *t) {
    fiber *f = CNK_CONTAINER(t, fiber, timeout);
    f->timed_out = true;
    make_ready(f);
}

static void run_next(void) {
    CNK_ASSERT(running->state != FIBER_RUNNING && running->global_locks == 0);

    while (ready_count == 0 || (timers && timers->at_ns <= now_ns)) {
        timer *first = timers;
        if (!first) halt("all fibers wait for ever");

        if (now_ns < first->at_ns) now_ns = first->at_ns;
        timer_set(first, NEVER);
        first->fire(first);
    }

    fiber *previous = running;
    const size_t chosen = ready_count > 1 ? draw_below(ready_count) : 0;
    running = ready[chosen];
    ready[chosen] = ready[--ready_count];

    CNK_ASSERT(running->state == FIBER_READY);
    running->state = FIBER_RUNNING;
    if (running != previous) context_switch(&previous->context, &running->context);
}

bool fiber_wait(const void *address, uint64_t until_ns) {
    running->state = FIBER_WAITING;
    running->awaited = address;
    running->timed_out = false;
    timer_set(&running->timeout, until_ns);

    run_next();
    return !running->timed_out;
}

void fiber_sleep(uint64_t ns) { (void)fiber_wait(NULL, now_ns + ns); }

void fiber_preempt(void) {
    if (running->global_locks == 0 && draw_below(PREEMPT_ONE_IN) == 0) fiber_sleep(draw_delay(PREEMPTED_NS));
}

void fibers_wake(const void *address, int most) {
    for (size_t i = 0; i < fiber_count && most > 0; i++) {
        if (fibers[i]->awaited != address) continue;
        make_ready(fibers[i]);
        most--;
    }
}

void fibers_reconsider(void) {
    ready_count = 0;
    for (size_t i = 0; i < fiber_count; i++)
        if (fibers[i]->state == FIBER_READY && !fibers[i]->process->paused) ready[ready_count++] = fibers[i];
}

/* ---- life ------------------------------------------------------------------------------------------------------- */

void scheduler_begin(void) {
    static fiber first = {.process = &driver, .timeout.fire = on_timeout};
    CNK_ASSERT(fiber_count == 0);

    contexts_begin();
    running = fibers[fiber_count++] = &first;
}

static void fiber_main(void) {
    running->value = running->run(running->value);
    running->state = FIBER_ENDED;
    fibers_wake(running, INT_MAX);
    run_next();
}

fiber *fiber_new(process *p, void *(*run)(void *arg), void *arg) {
    for (size_t i = fiber_count; i-- > 0;)
        if (fibers[i]->detached && fibers[i]->state == FIBER_ENDED) fiber_free(fibers[i]);

    fiber *f = malloc(sizeof *f);
    if (!f || fiber_count == FIBERS_MAX) halt("there are too many threads");

    *f = (fiber){.state = FIBER_WAITING, .process = p, .timeout.fire = on_timeout, .run = run, .value = arg};
    context_init(&f->context, fiber_main);
    fibers[fiber_count++] = f;
    make_ready(f);
    return f;
}

void fiber_free(fiber *f) {
    CNK_ASSERT(f != running);

    size_t i = 0;
    while (fibers[i] != f) i++;
    fibers[i] = fibers[--fiber_count];
    if (f->state == FIBER_READY) fibers_reconsider();

    timer_set(&f->timeout, NEVER);
    context_free(&f->context);
    free(f);
}

void fibers_drop(const process *p) {
    for (size_t i = fiber_count; i-- > 0;)
        if (fibers[i]->process == p) fiber_free(fibers[i]);
}
