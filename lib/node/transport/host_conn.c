/* Connections whose bytes the host carries. To conn.c one looks like a socket on a loop: the tables below are what it moves bytes
 * through, and what tells it when it can.
 *
 *     host: chronik_conn_recv ──► in  ──► receive ┐
 *                                                 ├ conn.c, on the shard's thread
 *     host: chronik_conn_send ◄── out ◄── send    ┘
 *
 * Who has put or taken bytes tells the other side, if that waits: the shard by message (`wake`), the host by event (`tell`). Both are
 * part of the connection, so telling cannot fail; there is one of each at a time, and what happens meanwhile is looked at again when it
 * is over.
 *
 * References: the owner's, the shard's until it closes the connection, the message's, the event's. A message counts among the node's
 * calls, and begins while the connection is open: so a node that stops waits for it (stop_tick).
 *
 * `mutex` guards all but what never changes and the shard's own. */
#include "node/runtime/queue.h"
#include "node/runtime/runtime.h"
#include "node/runtime/state.h"
#include "node/transport/conn.h"
#include "node/transport/pipe.h"
#include "node/transport/serve.h"
#include "node/transport/transport.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"

enum {
    PIPE_LOW = TRANSPORT_PIPE_BYTES_MAX / 2, /* who waits for room is told when no more than this is left */
    RECEIVE_PIECES = 64                      /* nearly all that a pipe can have */
};

struct chronik_conn {
    transport_carried carried; /* the first member, since `io.net` is the connection */
    chronik_io io;
    chronik_loop loop;
    cnk_transport *transport;
    cnk_transport_shard *shard;
    chronik_queue *queue;
    chronik_event event;
    chronik_post post;
    _Atomic uint32_t refs;
    pthread_mutex_t mutex;
    transport_pipe in, out;
    size_t shown; /* bytes of `out` that the host has been given */
    int ended;    /* why the shard has closed it; 0: it has not */
    bool freed;   /* by its owner */
    /* What the host waits for; its event is somewhere; and it is wanted again. */
    bool wants_bytes, wants_room, told, tell_again;
    /* What the shard waits for; its message is on its way, or runs. */
    unsigned watched;
    bool woken;
    /* the shard's own */
    void (*ready)(void *arg, unsigned events);
    void *ready_arg;
};

static void unref(chronik_conn *c) {
    if (atomic_fetch_sub(&c->refs, 1) != 1) return;
    cnk_transport_pipe_free(&c->in);
    cnk_transport_pipe_free(&c->out);
    pthread_mutex_destroy(&c->mutex);
    cnk_queue_let_go(c->queue);
    cnk_transport *transport = c->transport;
    cnk_free(c);
    cnk_runtime_release(transport->rt, CNK_RUNTIME_HOLDER);
}

/* ---- telling the host ---------------------------------------------------------------------------------------------- */

/* Both are called with the mutex, and give it back. */
static void push(chronik_conn *c) {
    c->told = true;
    c->tell_again = false;
    pthread_mutex_unlock(&c->mutex);
    atomic_fetch_add(&c->refs, 1);
    cnk_queue_push(c->queue, &c->event);
}

static void tell(chronik_conn *c) {
    const bool bytes = c->wants_bytes && c->out.bytes > 0, room = c->wants_room && c->in.bytes <= PIPE_LOW;
    if (bytes) c->wants_bytes = false;
    if (room) c->wants_room = false;
    c->tell_again |= bytes || room;
    if (c->tell_again && !c->told && !c->freed)
        push(c);
    else
        pthread_mutex_unlock(&c->mutex);
}

static void release(chronik_event *event) {
    chronik_conn *c = CNK_CONTAINER(event, chronik_conn, event);
    pthread_mutex_lock(&c->mutex);
    c->told = false;
    tell(c);
    unref(c);
}

/* ---- telling the shard --------------------------------------------------------------------------------------------- */

/* Level-triggered, as sockets are. Without an owner both are over, which a receive or a send finds out. */
static unsigned happens(const chronik_conn *c) {
    const bool readable = c->in.bytes > 0 || c->freed, writable = c->out.bytes <= PIPE_LOW || c->freed;
    return c->watched &
           ((readable ? (unsigned)CHRONIK_WATCH_READ : 0u) | (writable ? (unsigned)CHRONIK_WATCH_WRITE : 0u));
}

/* With the mutex, which it gives back. */
static void wake(chronik_conn *c) {
    const bool post = !c->ended && !c->woken && happens(c);
    if (post) {
        c->woken = true;
        atomic_fetch_add(&c->refs, 1);
        atomic_fetch_add(&c->transport->rt->calls_open, 1);
    }
    pthread_mutex_unlock(&c->mutex);
    if (post) c->shard->loop->ops->post(c->shard->loop->self, &c->post);
}

static void run(chronik_post *post) {
    chronik_conn *c = CNK_CONTAINER(post, chronik_conn, post);
    cnk_transport *transport = c->transport;
    pthread_mutex_lock(&c->mutex);
    const unsigned events = c->ended ? 0 : happens(c);
    pthread_mutex_unlock(&c->mutex);
    if (events) c->ready(c->ready_arg, events);
    pthread_mutex_lock(&c->mutex);
    c->woken = false;
    wake(c);
    unref(c);
    atomic_fetch_sub(&transport->rt->calls_open, 1);
}

/* ---- the loop and the network, as the shard sees them ---------------------------------------------------------------- */

static int watch_new(void *self, int fd, void (*ready)(void *arg, unsigned events), void *arg,
                     chronik_watch **ret_watch) {
    chronik_conn *c = self;
    (void)fd;
    c->ready = ready;
    c->ready_arg = arg;
    *ret_watch = self; /* the loop knows it anyway */
    return 0;
}

static void watch_set(void *self, chronik_watch *watch, unsigned events) {
    chronik_conn *c = self;
    (void)watch;
    pthread_mutex_lock(&c->mutex);
    c->watched = events;
    wake(c);
}

static void watch_free(void *self, chronik_watch *watch) {
    (void)self;
    (void)watch;
}

static ssize_t receive(void *self, int fd, const struct iovec *iov, int iov_count) {
    chronik_conn *c = self;
    struct iovec from[RECEIVE_PIECES];
    size_t done = 0;
    (void)fd;
    (void)iov_count; /* cnk_net_socket_receive gives one */
    pthread_mutex_lock(&c->mutex);
    const int count = cnk_transport_pipe_look(&c->in, from, RECEIVE_PIECES);
    const bool over = c->freed && count == 0;
    pthread_mutex_unlock(&c->mutex);
    if (count == 0) return over ? 0 : CHRONIK_EAGAIN;
    for (int i = 0; i < count && done < iov->iov_len; i++) {
        const size_t room = iov->iov_len - done, len = from[i].iov_len < room ? from[i].iov_len : room;
        memcpy((uint8_t *)iov->iov_base + done, from[i].iov_base, len);
        done += len;
    }
    pthread_mutex_lock(&c->mutex);
    cnk_transport_pipe_take(&c->in, done);
    tell(c);
    return (ssize_t)done;
}

static ssize_t deliver(void *self, int fd, const struct iovec *iov, int iov_count) {
    chronik_conn *c = self;
    (void)fd;
    pthread_mutex_lock(&c->mutex);
    const bool over = c->freed;
    pthread_mutex_unlock(&c->mutex);
    if (over) return CHRONIK_ECLOSED;
    const ssize_t done = cnk_transport_pipe_put(&c->out, &c->mutex, iov, iov_count);
    if (done < 0) return done;
    pthread_mutex_lock(&c->mutex);
    tell(c);
    return done > 0 ? done : CHRONIK_EAGAIN;
}

static int reason(transport_close why) {
    switch (why) {
    case TRANSPORT_CLOSE_PROTOCOL: return CHRONIK_EPROTO;
    case TRANSPORT_CLOSE_SHUTDOWN: return CHRONIK_ESHUTDOWN;
    case TRANSPORT_CLOSE_SLOW:
    case TRANSPORT_CLOSE_IDLE: return CHRONIK_ETIMEDOUT;
    default: return CHRONIK_ECLOSED;
    }
}

static void end(void *self, int fd) {
    chronik_conn *c = self;
    (void)fd;
    pthread_mutex_lock(&c->mutex);
    c->ended = reason(c->carried.why);
    cnk_transport_pipe_free(&c->in);
    c->wants_bytes = c->wants_room = false;
    c->tell_again = true;
    tell(c);
    unref(c);
}

static const chronik_loop_ops loop_ops = {
    .size = sizeof loop_ops, .watch_new = watch_new, .watch_set = watch_set, .watch_free = watch_free};
static const chronik_net_ops net_ops = {.size = sizeof net_ops, .recv = receive, .send = deliver, .close = end};

/* ---- the host's functions ------------------------------------------------------------------------------------------- */

/* The node is there as long as the connection. */
static bool forked(const chronik_conn *c) { return cnk_forked(c->transport->rt->process); }

int chronik_conn_new(chronik_node *node, const char *const *settings, chronik_queue *queue, void *opaque,
                     chronik_error *err, chronik_conn **ret_conn) {
    if (!node || !queue || !ret_conn) return cnk_error(err, CHRONIK_EINVAL, 0, "a connection needs a node and a queue");
    if (cnk_runtime_of(node)->proxy) return cnk_runtime_not_shared(__func__, err);
    cnk_transport *transport = cnk_runtime_of(node)->transport;
    if (cnk_forked(transport->rt->process) || cnk_queue_forked(queue)) return cnk_runtime_forked(err);
    chronik_conn *c = cnk_calloc(1, sizeof *c);
    if (!c) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    c->io = (chronik_io){.size = sizeof c->io, .net_ops = &net_ops, .net = c};
    c->loop = (chronik_loop){&loop_ops, c};
    c->transport = transport;
    atomic_fetch_add(&transport->rt->holders, CNK_RUNTIME_HOLDER);
    c->shard = cnk_transport_shard_next(transport);
    c->queue = queue;
    cnk_queue_hold(queue);
    c->event =
        (chronik_event){.type = CHRONIK_EVENT_CONN, .opaque = opaque, .text = "", .release = release, .a = -1, .b = -1};
    c->post.run = run;
    atomic_init(&c->refs, 2); /* the owner's and the shard's */
    pthread_mutex_init(&c->mutex, NULL);
    cnk_transport_pipe_init(&c->in);
    cnk_transport_pipe_init(&c->out);
    c->wants_bytes = true;
    transport_arrival a = {.shard = c->shard, .io = &c->io, .loop = &c->loop, .fd = -1};
    const int rc = cnk_transport_host_conn_arrive(transport, settings, err, &a);
    if (rc) {
        atomic_store(&c->refs, 1);
        unref(c);
        return rc;
    }
    *ret_conn = c;
    return 0;
}

void chronik_conn_free(chronik_conn *c) {
    if (!c || forked(c)) return; /* it has no descriptors */
    pthread_mutex_lock(&c->mutex);
    c->freed = true;
    c->event.opaque = NULL;
    wake(c);
    unref(c);
}

int64_t chronik_conn_recv(chronik_conn *c, const void *data, size_t len) {
    if (!c || (!data && len > 0)) return CHRONIK_EINVAL;
    if (forked(c)) return CHRONIK_EFORKED;
    pthread_mutex_lock(&c->mutex);
    const int ended = c->ended;
    pthread_mutex_unlock(&c->mutex);
    if (ended) return ended;
    const struct iovec iov = {(void *)(uintptr_t)data, len};
    const ssize_t taken = cnk_transport_pipe_put(&c->in, &c->mutex, &iov, 1);
    if (taken < 0) return taken;
    pthread_mutex_lock(&c->mutex);
    wake(c);
    if ((size_t)taken == len) return taken;
    pthread_mutex_lock(&c->mutex);
    c->wants_room = true;
    tell(c); /* there may be room by now */
    return taken;
}

int chronik_conn_send(chronik_conn *c, struct iovec *iov, int iov_max) {
    if (!c || !iov || iov_max < 1) return CHRONIK_EINVAL;
    if (forked(c)) return CHRONIK_EFORKED;
    pthread_mutex_lock(&c->mutex);
    int count = cnk_transport_pipe_look(&c->out, iov, iov_max);
    size_t bytes = 0;
    for (int i = 0; i < count; i++) bytes += iov[i].iov_len;
    if (bytes > c->shown) c->shown = bytes;
    if (count == 0 && c->ended)
        count = c->ended;
    else if (count == 0)
        c->wants_bytes = true;
    pthread_mutex_unlock(&c->mutex);
    return count;
}

int chronik_conn_sent(chronik_conn *c, size_t len) {
    if (!c) return CHRONIK_EINVAL;
    if (forked(c)) return CHRONIK_EFORKED;
    pthread_mutex_lock(&c->mutex);
    const bool right = len <= c->shown;
    if (right) {
        c->shown -= len;
        cnk_transport_pipe_take(&c->out, len);
    }
    wake(c);
    return right ? 0 : CHRONIK_EINVAL;
}
