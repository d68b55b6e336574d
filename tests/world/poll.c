/* Waiting for descriptors: poll, epoll and eventfd. The real libevent runs above these. A descriptor is in one set at most. */
#include <errno.h>
#include <limits.h>

#include "world/descriptors.h"
#include "world/failures.h"
#include "world/scheduler.h"

_Static_assert(POLLIN == EPOLLIN && POLLOUT == EPOLLOUT, "both calls share their events");

enum { TURN_NS = 10 * MICROSECOND };

typedef struct epoll_set {
    descriptor descriptor;
    descriptor *first;
} epoll_set;

typedef struct wakeup {
    descriptor descriptor;
    bool is_readable;
} wakeup;

static uint64_t deadline(int timeout_ms) {
    return timeout_ms < 0 ? NEVER : world_now() + (uint64_t)timeout_ms * MILLISECOND;
}

void descriptor_changed(descriptor *d) {
    d->has_edge = true;
    if (d->set && (d->kind->events(d) & d->interest.events)) fibers_wake(d->set, INT_MAX);

    if (d->is_polled) fibers_wake(d->owner, INT_MAX);
    d->is_polled = false;
}

/* ---- poll ------------------------------------------------------------------------------------------------------- */

int world_poll(struct pollfd *fds, size_t count, uint64_t until_ns) {
    for (;;) {
        int found = 0;
        for (struct pollfd *p = fds; p < fds + count; p++) {
            p->revents = 0;
            if (p->fd < 0) continue;

            descriptor *d = descriptor_get(running->process, p->fd, NULL);
            d->is_polled = true;
            p->revents = (short)(d->kind->events(d) & (unsigned)p->events);
            found += p->revents != 0;
        }

        if (found > 0 || world_now() >= until_ns) return found;
        (void)fiber_wait(running->process, until_ns);
    }
}

int WRAP(poll)(struct pollfd *fds, nfds_t count, int timeout_ms) {
    fiber_preempt();
    return world_poll(fds, count, deadline(timeout_ms));
}

/* ---- epoll ------------------------------------------------------------------------------------------------------ */

void descriptor_unwatch(descriptor *d) {
    if (!d->set) return;

    descriptor **link = &d->set->first;
    while (*link != d) link = &(*link)->next_in_set;
    *link = d->next_in_set;
    d->set = NULL;
}

static void set_close(descriptor *d) {
    const epoll_set *set = (epoll_set *)d;
    while (set->first) descriptor_unwatch(set->first);
}

static const descriptor_kind set_kind = {sizeof(epoll_set), NULL, set_close};

int WRAP(epoll_create1)(int flags) {
    (void)flags;
    const descriptor *d = descriptor_new(running->process, &set_kind);
    return d->fd;
}

int WRAP(epoll_ctl)(int set_fd, int operation, int fd, const struct epoll_event *interest) {
    epoll_set *set = descriptor_get(running->process, set_fd, &set_kind);
    descriptor *d = descriptor_get(running->process, fd, NULL);
    CNK_ASSERT(d->set == (operation == EPOLL_CTL_ADD ? NULL : set));
    if (operation == EPOLL_CTL_ADD && call_fails(FALLIBLE_SOCKET, ENOSPC)) return -1;

    descriptor_unwatch(d);
    if (operation == EPOLL_CTL_DEL) return 0;

    d->set = set;
    d->interest = *interest;
    d->next_in_set = set->first;
    set->first = d;
    descriptor_changed(d);
    return 0;
}

int WRAP(epoll_wait)(int set_fd, struct epoll_event *ret_events, int most, int timeout_ms) {
    const epoll_set *set = descriptor_get(running->process, set_fd, &set_kind);
    const uint64_t until_ns = deadline(timeout_ms);
    running->process->wakes++;

    /* A loop that always has work must not stop the others. */
    if (timeout_ms == 0)
        fiber_sleep(draw_delay(TURN_NS));
    else
        fiber_preempt();

    for (;;) {
        int found = 0;
        for (descriptor *d = set->first; d && found < most; d = d->next_in_set) {
            if (!d->has_edge) continue;

            const unsigned events = d->kind->events(d) & d->interest.events;
            if (events) ret_events[found++] = (struct epoll_event){events, d->interest.data};
            d->has_edge = events && !(d->interest.events & EPOLLET);
        }

        if (found > 0 || world_now() >= until_ns) return found;
        (void)fiber_wait(set, until_ns);
    }
}

/* ---- eventfd ---------------------------------------------------------------------------------------------------- */

static unsigned wakeup_events(const descriptor *d) { return ((const wakeup *)d)->is_readable ? POLLIN : 0; }

static const descriptor_kind wakeup_kind = {sizeof(wakeup), wakeup_events, NULL};

int wakeup_open(process *owner) {
    const descriptor *d = descriptor_new(owner, &wakeup_kind);
    return d->fd;
}

void wakeup_send(const process *owner, int fd) {
    wakeup *w = descriptor_get(owner, fd, &wakeup_kind);
    w->is_readable = true;
    descriptor_changed(&w->descriptor);
}

bool wakeup_take(int fd) {
    wakeup *w = descriptor_get(running->process, fd, &wakeup_kind);
    const bool was_readable = w->is_readable;
    w->is_readable = false;
    return was_readable;
}

int WRAP(eventfd)(unsigned value, int flags) {
    (void)flags;
    CNK_ASSERT(value == 0);
    return wakeup_open(running->process);
}

/* libevent opens one for signals, and never uses it. */
int WRAP(pipe2)(int ret_ends[2], int flags) {
    for (int i = 0; i < 2; i++) ret_ends[i] = WRAP(eventfd)(0, flags);
    return 0;
}
