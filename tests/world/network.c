/* A sender appends to its peer's buffer. A timer lets the bytes arrive, sometimes in pieces, and the stream's end after them.
 *
 *     buffer:   0 ── taken ── arrived ── sent ── capacity
 *                         readable   under way */
#include "world/network.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "platform/base/list.h"
#include "world/scheduler.h"

enum {
    WINDOW_BYTES = 256 << 10,
    LATENCY_NS = 100 * MICROSECOND,
    SPLIT_ONE_IN = 16,
    PORTS = 65536,
    FIRST_BOUND_PORT = 10000,
    FIRST_CLIENT_PORT = 32768
};

typedef struct endpoint {
    descriptor descriptor;
    int port, peer_port;
    const host *remote;        /* NULL until it is connected */
    struct endpoint *peer;     /* NULL once either side has shut down */
    struct endpoint *listener; /* until it is accepted */
    struct endpoint *backlog;  /* a listener's oldest new connection, or such a connection's successor */

    char *buffer;
    size_t taken, arrived, sent, capacity, low_water;
    bool has_ended;
    timer arrival;
} endpoint;

static endpoint *listeners[PORTS];
static uint64_t delays_ns[HOSTS_MAX][HOSTS_MAX]; /* from, to */

static unsigned endpoint_events(const descriptor *d);
static void endpoint_close(descriptor *d);
static void on_arrival(timer *t);

static const descriptor_kind endpoint_kind = {sizeof(endpoint), endpoint_events, endpoint_close};

static endpoint *endpoint_of(int fd) { return descriptor_get(running->process, fd, &endpoint_kind); }

static const host *host_of(const endpoint *e) { return e->descriptor.owner->host; }

static uint64_t delay_ns(const host *from, const host *to) { return delays_ns[from->number][to->number]; }

static size_t smaller(size_t a, size_t b) { return a < b ? a : b; }

static size_t window(const endpoint *e) { return WINDOW_BYTES - (e->sent - e->taken); }

/* ---- bytes ------------------------------------------------------------------------------------------------------ */

static unsigned endpoint_events(const descriptor *d) {
    const endpoint *e = (const endpoint *)d;
    if (listeners[e->port] == e) return e->backlog ? POLLIN : 0;

    const bool readable = e->has_ended || e->arrived - e->taken >= e->low_water;
    const bool writable = e->remote && (!e->peer || window(e->peer) > 0);
    return (readable ? POLLIN : 0u) | (writable ? POLLOUT : 0u);
}

static void expect_arrival(endpoint *e) {
    const uint64_t ns = delay_ns(e->remote, host_of(e));
    if (!e->arrival.link && ns != NEVER) timer_set(&e->arrival, world_now() + ns + draw_delay(LATENCY_NS));
}

static void on_arrival(timer *t) {
    endpoint *e = CNK_CONTAINER(t, endpoint, arrival);
    const size_t under_way = e->sent - e->arrived;

    e->arrived += draw_below(SPLIT_ONE_IN) == 0 ? draw_below(under_way + 1) : under_way;
    if (e->arrived < e->sent)
        expect_arrival(e);
    else if (!e->peer)
        e->has_ended = true;
    descriptor_changed(&e->descriptor);
}

static void append(endpoint *e, const void *bytes, size_t len) {
    if (e->taken > 0) {
        memmove(e->buffer, e->buffer + e->taken, e->sent - e->taken);
        e->sent -= e->taken;
        e->arrived -= e->taken;
        e->taken = 0;
    }

    if (e->sent + len > e->capacity) {
        e->capacity = 2 * (e->sent + len);
        e->buffer = realloc(e->buffer, e->capacity);
        CNK_ASSERT(e->buffer);
    }

    memcpy(e->buffer + e->sent, bytes, len);
    e->sent += len;
}

ssize_t world_send(int fd, const void *bytes, size_t len) {
    const endpoint *e = endpoint_of(fd);
    if (e->has_ended) return fail_with(EPIPE);
    if (!e->peer || len == 0) return (ssize_t)len; /* it has not heard of the end yet */

    len = smaller(len, window(e->peer));
    if (len == 0) return fail_with(EAGAIN);

    traffic_note(TRAFFIC_SENT, bytes, len);
    append(e->peer, bytes, len);
    expect_arrival(e->peer);
    return (ssize_t)len;
}

ssize_t world_receive(int fd, void *bytes, size_t len) {
    endpoint *e = endpoint_of(fd);
    if (len == 0) return 0;
    if (e->taken == e->arrived) return e->has_ended ? 0 : fail_with(EAGAIN);

    const bool was_full = window(e) == 0;
    len = smaller(len, e->arrived - e->taken);
    memcpy(bytes, e->buffer + e->taken, len);
    e->taken += len;

    if (was_full && e->peer) descriptor_changed(&e->peer->descriptor);
    return (ssize_t)len;
}

void socket_set_low_water(int fd, size_t bytes) {
    endpoint *e = endpoint_of(fd);
    e->low_water = bytes == 0 ? 1 : smaller(bytes, WINDOW_BYTES / 2);
    descriptor_changed(&e->descriptor);
}

/* ---- connections ------------------------------------------------------------------------------------------------ */

static endpoint *endpoint_new(process *owner) {
    endpoint *e = descriptor_new(owner, &endpoint_kind);
    e->low_water = 1;
    e->arrival.fire = on_arrival;
    return e;
}

int world_socket(void) { return endpoint_new(running->process)->descriptor.fd; }

int world_bind(int fd, int port) {
    static int unused = FIRST_BOUND_PORT;
    CNK_ASSERT(port >= 0 && port < PORTS && unused < FIRST_CLIENT_PORT);
    return endpoint_of(fd)->port = port ? port : unused++;
}

int world_listen(int fd) {
    endpoint *e = endpoint_of(fd);
    if (listeners[e->port]) return fail_with(EADDRINUSE);

    listeners[e->port] = e;
    return 0;
}

int socket_port(int fd, bool of_peer) { return of_peer ? endpoint_of(fd)->peer_port : endpoint_of(fd)->port; }

int world_connect(int fd, int port) {
    static int count;
    endpoint *client = endpoint_of(fd), *listener = listeners[port];
    if (!listener) return fail_with(ECONNREFUSED);

    const host *here = host_of(client), *there = host_of(listener);
    if (delay_ns(here, there) == NEVER || delay_ns(there, here) == NEVER) return fail_with(EINPROGRESS);

    endpoint *server = endpoint_new(listener->descriptor.owner);
    server->port = client->peer_port = port;
    server->peer_port = client->port = FIRST_CLIENT_PORT + count++ % (PORTS - FIRST_CLIENT_PORT);
    server->peer = client;
    client->peer = server;
    server->remote = here;
    client->remote = there;

    endpoint *last = listener;
    while (last->backlog) last = last->backlog;
    last->backlog = server;
    server->listener = listener;
    descriptor_changed(&listener->descriptor);
    return 0;
}

static void leave_backlog(endpoint *e) {
    endpoint *before = e->listener;
    while (before->backlog != e) before = before->backlog;

    before->backlog = e->backlog;
    e->listener = e->backlog = NULL;
}

int world_accept(int fd) {
    const endpoint *listener = endpoint_of(fd);
    endpoint *e = listener->backlog;
    if (!e) return fail_with(listener->has_ended ? EINVAL : EAGAIN);

    leave_backlog(e);
    return e->descriptor.fd;
}

static void end_stream(endpoint *e) {
    e->has_ended = true;
    timer_set(&e->arrival, NEVER);
    descriptor_changed(&e->descriptor);
}

static void endpoint_shutdown(endpoint *e) {
    if (e->listener) leave_backlog(e);
    while (e->backlog) descriptor_close(&e->backlog->descriptor);
    if (listeners[e->port] == e) listeners[e->port] = NULL;

    if (e->peer) {
        e->peer->peer = NULL;
        expect_arrival(e->peer);
        e->peer = NULL;
    }

    end_stream(e);
}

void world_shutdown(int fd) { endpoint_shutdown(endpoint_of(fd)); }

static void endpoint_close(descriptor *d) {
    endpoint *e = (endpoint *)d;
    endpoint_shutdown(e);
    free(e->buffer);
}

/* ---- faults ----------------------------------------------------------------------------------------------------- */

void world_delay(const host *from, const host *to, uint64_t ns) {
    delays_ns[from->number][to->number] = ns;

    for (endpoint *e = NULL; (e = descriptor_next(e, &endpoint_kind));) {
        if (e->remote != from || host_of(e) != to || e->has_ended) continue;
        timer_set(&e->arrival, NEVER);
        expect_arrival(e);
    }
}

void world_reset(const host *a, const host *b) {
    for (endpoint *e = NULL; (e = descriptor_next(e, &endpoint_kind));) {
        if (!(host_of(e) == a && e->remote == b) && !(host_of(e) == b && e->remote == a)) continue;
        e->peer = NULL;
        end_stream(e);
    }
}
