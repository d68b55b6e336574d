/* Two loops, sockets, jobs and a clock for the HTTP server, all on one thread. Each use of a socket checks that its own loop runs. */
#ifndef TESTS_UNIT_HTTP_WORLD_H
#define TESTS_UNIT_HTTP_WORLD_H

#include <string.h>

#include "platform/base/assert.h"
#include "platform/base/put.h"
#include "platform/http/server.h"

enum { WORLD_SHARDS = 2, WORLD_CLIENTS = 160, WORLD_POSTS = 512 };

typedef struct world_client {
    cnk_writer said, heard;
    size_t read;     /* by the server, of `said` */
    size_t piece;    /* the most that one call moves */
    size_t appetite; /* bytes that it still takes */
    bool ended;      /* it says no more */
    bool closed;     /* by the server */
    unsigned watched;
    size_t shard;
    void (*ready)(void *arg, unsigned events);
    void *arg;
} world_client;

typedef struct world_loop {
    chronik_loop loop;
    cnk_net_tls_group net;
    chronik_post *posts[WORLD_POSTS];
    size_t post_count;
    void (*fire)(void *arg); /* NULL: it has no timer */
    void *arg;
    uint64_t due_ns;
} world_loop;

static struct world {
    world_loop loops[WORLD_SHARDS];
    world_client clients[WORLD_CLIENTS];
    size_t client_count, running;
    uint64_t now_ns;
    cnk_http_server server;
} world;

static inline size_t world_least(size_t a, size_t b) { return a < b ? a : b; }

static inline ssize_t world_receive(void *self, int fd, const struct iovec *iov, int count) {
    world_client *c = &world.clients[fd];
    const size_t n = world_least(world_least(c->piece, iov->iov_len), c->said.len - c->read);
    (void)self, (void)count;
    CNK_ASSERT(iov->iov_len > 0 && !c->closed && c->shard == world.running);
    if (n == 0) return c->ended ? 0 : CHRONIK_EAGAIN;
    memcpy(iov->iov_base, c->said.data + c->read, n);
    c->read += n;
    return (ssize_t)n;
}

static inline ssize_t world_send(void *self, int fd, const struct iovec *iov, int count) {
    world_client *c = &world.clients[fd];
    size_t sent = 0;
    (void)self;
    CNK_ASSERT(!c->closed && c->shard == world.running);
    for (int i = 0; i < count; i++) {
        const size_t n = world_least(world_least(c->piece - sent, c->appetite), iov[i].iov_len);
        cnk_write_bytes(&c->heard, iov[i].iov_base, n);
        c->appetite -= n;
        sent += n;
    }
    return sent > 0 ? (ssize_t)sent : CHRONIK_EAGAIN;
}

static inline void world_close(void *self, int fd) {
    (void)self;
    CNK_ASSERT(!world.clients[fd].closed && !world.clients[fd].ready);
    world.clients[fd].closed = true;
}

static inline uint64_t world_now_ns(void *self) { return (void)self, world.now_ns; }
static inline int64_t world_wall_ms(void *self) { return (void)self, (int64_t)(world.now_ns / 1000000); }

static inline int world_timer_new(void *self, void (*fire)(void *arg), void *arg, chronik_timer **ret_timer) {
    world_loop *l = self;
    CNK_ASSERT(!l->fire && l == &world.loops[world.running]);
    l->fire = fire;
    l->arg = arg;
    l->due_ns = UINT64_MAX;
    *ret_timer = self;
    return 0;
}

static inline void world_timer_set(void *self, chronik_timer *timer, uint64_t ns) {
    CNK_ASSERT((void *)timer == self && self == &world.loops[world.running]);
    ((world_loop *)self)->due_ns = ns;
}

static inline void world_timer_free(void *self, chronik_timer *timer) {
    if (timer) ((world_loop *)self)->fire = NULL;
}

static inline int world_watch_new(void *self, int fd, void (*ready)(void *arg, unsigned events), void *arg,
                                  chronik_watch **ret_watch) {
    world_client *c = &world.clients[fd];
    CNK_ASSERT(!c->ready && self == &world.loops[world.running]);
    c->shard = world.running;
    c->ready = ready;
    c->arg = arg;
    c->watched = 0;
    *ret_watch = (void *)c;
    return 0;
}

static inline void world_watch_set(void *self, chronik_watch *watch, unsigned events) {
    CNK_ASSERT(self == &world.loops[world.running]);
    ((world_client *)(void *)watch)->watched = events;
}

static inline void world_watch_free(void *self, chronik_watch *watch) {
    CNK_ASSERT(self == &world.loops[world.running]);
    if (watch) ((world_client *)(void *)watch)->ready = NULL;
}

static inline void world_post(void *self, chronik_post *post) {
    world_loop *l = self;
    CNK_ASSERT(l->post_count < WORLD_POSTS);
    l->posts[l->post_count++] = post;
}

static inline void world_run_job(chronik_post *post) {
    chronik_job *job = CNK_CONTAINER(post, chronik_job, post);
    CNK_ASSERT(job->step(job) == CHRONIK_JOB_DONE);
    job->done(job);
}

static inline void world_submit(void *self, unsigned lane, chronik_job *job) {
    (void)self, (void)lane;
    job->post.run = world_run_job;
    world_post(job->loop->self, &job->post);
}

static inline void world_refused(void *arg, const char *why) { (void)arg, (void)why; }
static inline cnk_net_tls_group *world_net(void *arg, size_t shard) { return (void)arg, &world.loops[shard].net; }
static inline size_t world_deal(void *arg) { return (void)arg, 1; }

static inline void world_begin(const cnk_http_options *options, const cnk_http_hooks *hooks) {
    static const chronik_net_ops net_ops = {
        .size = sizeof net_ops, .recv = world_receive, .send = world_send, .close = world_close};
    static const chronik_jobs_ops jobs_ops = {.size = sizeof jobs_ops, .submit = world_submit};
    static const chronik_loop_ops loop_ops = {sizeof loop_ops,  world_now_ns,     world_wall_ms,   world_timer_new,
                                              world_timer_set,  world_timer_free, world_watch_new, world_watch_set,
                                              world_watch_free, world_post,       world_post};
    static const chronik_io io = {.size = sizeof io, .net_ops = &net_ops, .jobs_ops = &jobs_ops};
    memset(&world, 0, sizeof world);
    world.now_ns = 1;
    for (world_loop *l = world.loops; l < world.loops + WORLD_SHARDS; l++) {
        l->loop = (chronik_loop){&loop_ops, l};
        l->net = (cnk_net_tls_group){.io = &io, .loop = &l->loop, .refused = world_refused};
    }
    cnk_http_init(&world.server, options, hooks, NULL);
}

static inline bool world_turn(world_loop *l) {
    bool busy = l->post_count > 0;
    world.running = (size_t)(l - world.loops);
    for (world_client *c = world.clients; c < world.clients + world.client_count; c++) {
        const unsigned events = (c->read < c->said.len || c->ended ? (unsigned)CHRONIK_WATCH_READ : 0u) |
                                (c->appetite > 0 ? (unsigned)CHRONIK_WATCH_WRITE : 0u);
        if (!c->ready || c->shard != world.running || !(events & c->watched)) continue;
        busy = true;
        c->ready(c->arg, events & c->watched);
    }
    for (size_t n = l->post_count; n > 0; n--) {
        chronik_post *post = l->posts[0];
        memmove((void *)l->posts, (void *)(l->posts + 1), --l->post_count * sizeof(chronik_post *));
        post->run(post);
    }
    if (!l->fire || l->due_ns > world.now_ns) return busy;
    l->due_ns = UINT64_MAX;
    l->fire(l->arg);
    return true;
}

/* Runs the loops until nothing happens. A server that spins never returns. */
static inline void world_settle(void) {
    for (bool busy = true; busy;) {
        busy = false;
        for (size_t i = 0; i < WORLD_SHARDS; i++) busy |= world_turn(&world.loops[i]);
    }
    world.running = 0;
}

static inline void world_pass(uint64_t ms) {
    for (world_settle(); ms > 0; world_settle()) {
        const uint64_t step = ms < 50 ? ms : 50;
        world.now_ns += step * 1000000;
        ms -= step;
    }
}

static inline world_client *world_connect(void) {
    CNK_ASSERT(world.client_count < WORLD_CLIENTS);
    world_client *c = &world.clients[world.client_count];
    world.running = 0;
    c->piece = c->appetite = SIZE_MAX;
    cnk_writer_growing(&c->said, 0);
    cnk_writer_growing(&c->heard, 0);
    cnk_http_accept(&world.server, (int)world.client_count++, NULL, &(chronik_address){.host = "127.0.0.1"}, "http");
    return c;
}

static inline void world_on_each_shard(void (*run)(cnk_http_server *server, size_t shard)) {
    for (world.running = 0; world.running < WORLD_SHARDS; world.running++) run(&world.server, world.running);
    world_settle();
}

/* Stops the server, and checks that it has given everything back. */
static inline void world_end(void) {
    world_on_each_shard(cnk_http_close);
    CNK_ASSERT(!cnk_http_is_busy(&world.server) && world.server.memory_bytes == 0 && world.server.connections == 0);
    CNK_ASSERT(!world.loops[0].fire && !world.loops[1].fire && world.server.displacing == 0);
    cnk_http_free(&world.server);
    for (world_client *c = world.clients; c < world.clients + world.client_count; c++) {
        CNK_ASSERT(c->closed);
        cnk_writer_free(&c->said);
        cnk_writer_free(&c->heard);
    }
}

#endif
