/* See run_clock.h. A pulse stores `skipped_ns` before `stop_ns`, and readers load them in the other order. So no reader sees a pause count. */
#include "platform/io/run_clock.h"

#include "platform/base/assert.h"

#define NS_OF_MS UINT64_C(1000000)

static uint64_t loop_now_ns(const cnk_run_clock *c) { return c->loop->ops->now_ns(c->loop->self); }

uint64_t cnk_run_clock_at(const cnk_run_clock *c, uint64_t now_ns) {
    if (c == NULL) return now_ns;

    const uint64_t stop_ns = atomic_load(&c->stop_ns);
    const uint64_t skipped_ns = atomic_load(&c->skipped_ns);
    if (now_ns < skipped_ns) return 0; /* another thread has read the time before a long pause */
    return now_ns - skipped_ns < stop_ns ? now_ns - skipped_ns : stop_ns;
}

uint64_t cnk_run_clock_due(const cnk_run_clock *c, uint64_t run_ns) {
    if (c == NULL || run_ns == UINT64_MAX) return run_ns;

    /* A pause that no pulse has noted yet is included. Otherwise a timer could fire again and again before the pulse. */
    const uint64_t now_ns = loop_now_ns(c);
    return run_ns + (now_ns - cnk_run_clock_at(c, now_ns));
}

/* Returns the length of the pause that has ended, or 0. */
static uint64_t renew(cnk_run_clock *c, uint32_t period_ms) {
    const uint64_t now_ns = loop_now_ns(c), run_ns = cnk_run_clock_at(c, now_ns);
    const uint64_t pause_ns = run_ns == atomic_load(&c->stop_ns) ? now_ns - c->due_ns : 0;
    CNK_ASSERT(period_ms <= CNK_RUN_CLOCK_PERIOD_MS);

    atomic_store(&c->skipped_ns, now_ns - run_ns);
    atomic_store(&c->stop_ns, run_ns + period_ms * NS_OF_MS * 2);
    c->due_ns = now_ns + period_ms * NS_OF_MS;
    c->loop->ops->timer_set(c->loop->self, c->timer, now_ns + CNK_RUN_CLOCK_PERIOD_MS * NS_OF_MS);
    return pause_ns / NS_OF_MS;
}

void cnk_run_clock_pulse(cnk_run_clock *c, uint32_t period_ms) {
    if (c) c->pulsed(c->arg, renew(c, period_ms));
}

void cnk_run_clock_watch(cnk_run_clock *c, uint64_t for_ms) {
    if (c == NULL) return;

    const uint64_t until_ns = cnk_run_clock_at(c, loop_now_ns(c)) + for_ms * NS_OF_MS;
    if (until_ns > c->watch_until_ns) c->watch_until_ns = until_ns;
    if (atomic_load(&c->stop_ns) == UINT64_MAX) (void)renew(c, CNK_RUN_CLOCK_PERIOD_MS);
}

static void on_timer(void *arg) {
    cnk_run_clock *c = arg;
    cnk_run_clock_pulse(c, CNK_RUN_CLOCK_PERIOD_MS);
    if (cnk_run_clock_at(c, loop_now_ns(c)) < c->watch_until_ns) return;

    atomic_store(&c->stop_ns, UINT64_MAX);
    c->loop->ops->timer_set(c->loop->self, c->timer, UINT64_MAX);
}

int cnk_run_clock_open(cnk_run_clock *c, const chronik_loop *loop, void (*pulsed)(void *arg, uint64_t pause_ms),
                       void *arg) {
    *c = (cnk_run_clock){.loop = loop, .pulsed = pulsed, .arg = arg, .stop_ns = UINT64_MAX};
    return loop->ops->timer_new(loop->self, on_timer, c, &c->timer);
}

void cnk_run_clock_close(cnk_run_clock *c) {
    if (c->timer) c->loop->ops->timer_free(c->loop->self, c->timer);
    c->timer = NULL;
}
