/* A loop, a clock, jobs and sockets in memory, for the test and the fuzzer of lib/broker/kclient. The test plays the brokers.
 * The host "down" refuses connections. */
#ifndef KCLIENT_WORLD_H
#define KCLIENT_WORLD_H

#include <stdio.h>

#include "broker/kclient/kclient.h"
#include "platform/base/assert.h"

enum { SLOTS = 16, SOCKET_BYTES = 1 << 16 };

struct chronik_timer {
    void (*fire)(void *arg);
    void *arg;
    uint64_t at_ns;
};

typedef struct chronik_watch {
    char host[CNK_KCLIENT_HOST_BYTES];
    bool closed, cut, full;
    unsigned events;
    void (*ready)(void *arg, unsigned events);
    void *arg;
    size_t out_len, out_read, in_len, in_read; /* out: from the client */
} fake_socket;

static uint8_t out_bytes[SLOTS][SOCKET_BYTES], in_bytes[SLOTS][SOCKET_BYTES];
static struct {
    uint64_t now_ns;
    size_t piece; /* the bytes that one send or recv moves */
    chronik_timer timers[SLOTS];
    fake_socket sockets[SLOTS];
    int socket_count, dials;
    chronik_post *deferred;
    chronik_job *jobs[SLOTS];
    bool jobs_hang, closed;
    cnk_kclient_config *config;
    cnk_kclient *client;
} world;

static uint64_t fake_now(void *self) {
    (void)self;
    return world.now_ns;
}

static int fake_timer_new(void *self, void (*fire)(void *), void *arg, chronik_timer **ret) {
    chronik_timer *t = world.timers;
    (void)self;
    while (t->fire) t++;
    *t = (chronik_timer){fire, arg, UINT64_MAX};
    *ret = t;
    return 0;
}

static void fake_timer_set(void *self, chronik_timer *t, uint64_t at_ns) { (void)self, t->at_ns = at_ns; }

static void fake_timer_free(void *self, chronik_timer *t) {
    (void)self;
    if (t) t->fire = NULL;
}

static int fake_watch_new(void *self, int fd, void (*ready)(void *, unsigned), void *arg, chronik_watch **ret) {
    (void)self;
    *ret = &world.sockets[fd];
    (*ret)->ready = ready;
    (*ret)->arg = arg;
    return 0;
}

static void fake_watch_set(void *self, chronik_watch *w, unsigned events) { (void)self, w->events = events; }
static void fake_watch_free(void *self, chronik_watch *w) { (void)self, w->events = 0; }

static void fake_defer(void *self, chronik_post *post) {
    (void)self;
    CNK_ASSERT(!world.deferred);
    world.deferred = post;
}

static void fake_submit(void *self, unsigned lane, chronik_job *job) {
    chronik_job **slot = world.jobs;
    (void)self, (void)lane;
    while (*slot) slot++;
    *slot = job;
}

static int fake_connect(void *self, const char *host, uint16_t port, int timeout_ms, chronik_error *err, int *ret_fd) {
    (void)self, (void)port, (void)timeout_ms, (void)err;
    world.dials++;
    if (strcmp(host, "down") == 0 || world.socket_count == SLOTS) return CHRONIK_ECLOSED;
    *ret_fd = world.socket_count++;
    snprintf(world.sockets[*ret_fd].host, CNK_KCLIENT_HOST_BYTES, "%s", host);
    return 0;
}

static size_t least(size_t a, size_t b) { return a < b ? a : b; }

static ssize_t fake_recv(void *self, int fd, const struct iovec *iov, int count) {
    fake_socket *s = &world.sockets[fd];
    const size_t n = least(least(iov->iov_len, world.piece), s->in_len - s->in_read);
    (void)self, (void)count;
    CNK_ASSERT(!s->closed);
    memcpy(iov->iov_base, in_bytes[fd] + s->in_read, n);
    s->in_read += n;
    return n > 0 || s->cut ? (ssize_t)n : CHRONIK_EAGAIN;
}

static ssize_t fake_send(void *self, int fd, const struct iovec *iov, int count) {
    fake_socket *s = &world.sockets[fd];
    const size_t n = least(iov->iov_len, world.piece);
    (void)self, (void)count;
    CNK_ASSERT(!s->closed && s->out_len + n <= SOCKET_BYTES);
    if (s->full) return CHRONIK_EAGAIN;
    memcpy(out_bytes[fd] + s->out_len, iov->iov_base, n);
    s->out_len += n;
    return (ssize_t)n;
}

static void fake_close(void *self, int fd) {
    (void)self;
    CNK_ASSERT(!world.sockets[fd].closed);
    world.sockets[fd].closed = true;
}

static void fake_entropy(void *self, void *buf, size_t len) { (void)self, memset(buf, 0, len); }

static const chronik_loop_ops fake_loop_ops = {.size = sizeof fake_loop_ops,
                                               .now_ns = fake_now,
                                               .timer_new = fake_timer_new,
                                               .timer_set = fake_timer_set,
                                               .timer_free = fake_timer_free,
                                               .watch_new = fake_watch_new,
                                               .watch_set = fake_watch_set,
                                               .watch_free = fake_watch_free,
                                               .defer = fake_defer};
static const chronik_net_ops fake_net_ops = {
    .size = sizeof fake_net_ops, .recv = fake_recv, .send = fake_send, .close = fake_close, .connect = fake_connect};
static const chronik_jobs_ops fake_jobs_ops = {.size = sizeof fake_jobs_ops, .submit = fake_submit, .now_ns = fake_now};
static const chronik_loop fake_loop = {&fake_loop_ops, NULL};
static const chronik_io fake_io = {
    .size = sizeof fake_io, .net_ops = &fake_net_ops, .jobs_ops = &fake_jobs_ops, .entropy = fake_entropy};

static void run_events(int i) {
    const fake_socket *s = &world.sockets[i];
    chronik_timer *t = &world.timers[i];
    chronik_job *job = world.jobs_hang ? NULL : world.jobs[i];
    const unsigned events = s->events & ((s->cut || s->in_read < s->in_len ? CHRONIK_WATCH_READ : 0u) |
                                         (s->full ? 0u : CHRONIK_WATCH_WRITE));
    if (events) s->ready(s->arg, events);
    if (t->fire && t->at_ns <= world.now_ns) {
        t->at_ns = UINT64_MAX;
        t->fire(t->arg);
    }
    if (!job) return;
    world.jobs[i] = NULL;
    job->step(job);
    job->done(job);
}

/* Lets so much time pass, and runs the loop until it is idle. */
static void run(unsigned ms) {
    world.now_ns += ms * UINT64_C(1000000);
    for (;;) {
        for (int i = 0; i < SLOTS; i++) run_events(i);
        chronik_post *post = world.deferred;
        if (!post) return;
        world.deferred = NULL;
        post->run(post);
    }
}

static void feed(int fd, const void *bytes, size_t len) {
    fake_socket *s = &world.sockets[fd];
    len = least(len, SOCKET_BYTES - s->in_len);
    memcpy(in_bytes[fd] + s->in_len, bytes, len);
    s->in_len += len;
    run(0);
}

static const char *fake_token(void) { return "a.b.c"; }

/* `properties`: names and values, ended by NULL. */
static int world_open(const char *const *properties, chronik_error *err) {
    memset(&world, 0, sizeof world);
    world.piece = SOCKET_BYTES;
    world.config = cnk_kclient_config_new(&fake_io);
    if (!world.config) return CHRONIK_ENOMEM;
    cnk_kclient_config_token_source(world.config, fake_token);
    int rc = cnk_kclient_config_set(world.config, "bootstrap.servers", "seed", err);
    for (; !rc && *properties; properties += 2)
        rc = cnk_kclient_config_set(world.config, properties[0], properties[1], err);
    if (!rc) rc = cnk_kclient_config_finish(world.config, err);
    const cnk_kclient_options options = {
        .io = &fake_io, .loop = &fake_loop, .config = world.config, .response_bytes_max = SOCKET_BYTES};
    return rc ? rc : cnk_kclient_new(&options, &world.client);
}

static void on_closed(void *arg) { (void)arg, world.closed = true; }

/* No socket, timer or job may be left. */
static void world_close(void) {
    if (world.client) cnk_kclient_close(world.client, on_closed, NULL);
    world.jobs_hang = false;
    run(0);
    CNK_ASSERT(world.closed || !world.client);
    for (int i = 0; i < SLOTS; i++)
        CNK_ASSERT(!world.timers[i].fire && !world.jobs[i] && world.sockets[i].closed == (i < world.socket_count));
    cnk_kclient_config_free(world.config);
}

#endif
