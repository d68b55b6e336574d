/* Sockets and watches for the simulated world. A broker serves one request of a connection at a time, as Kafka does. */
#include "sim/link_net.h"

#include "platform/base/error.h"
#include "sim/io_state.h"

enum { WIRES_MAX = 1024, FIRST_FD = 1 << 20, SEND_BUFFER_BYTES = 32768, MISHAP_ONE_IN = 60, LATE_MS_MAX = 20000 };

struct chronik_watch {
    void (*ready)(void *arg, unsigned events); /* NULL: there is no watch */
    void *arg;
    unsigned shard, events;
};

typedef struct wire {
    node *node; /* NULL: the slot is free */
    int32_t broker;
    chronik_watch watch;
    bool closed, broken, silent, late; /* closed: by the node */
    cnk_writer up, down;
    size_t carried;     /* bytes of `up` that have reached the broker */
    int64_t arrived_ms; /* of the first request, once its mishap is drawn; else 0 */
    link_mishap mishap;
} wire;

struct link_net link_net;
static wire wires[WIRES_MAX];
static size_t wire_count;

static wire *wire_of(int fd) {
    wire *w = &wires[fd - FIRST_FD];
    if (w->node == NULL || w->closed) abort();
    return w;
}

static void drop_front(cnk_writer *bytes, size_t len) {
    memmove(bytes->data, bytes->data + len, bytes->len - len);
    bytes->len -= len;
}

static void wire_free(wire *w) {
    cnk_writer_free(&w->up);
    cnk_writer_free(&w->down);
    w->node = NULL;
}

/* ---- the node's side ---- */

static int net_connect(void *self, const char *host, uint16_t port, int timeout_ms, chronik_error *err, int *ret_fd) {
    node *n = self;
    wire *w = wires;
    (void)timeout_ms;
    sim_pass(n->world, below(the_sim, 20) * SIM_MILLISECOND);
    if (!alive(n) || link_net.down || port <= KAFKA_PORT || port > KAFKA_PORT + KAFKA_BROKERS || kafka_fails(20))
        return cnk_error(err, CHRONIK_ECLOSED, 0, "%s:%d refuses the connection", host, port);
    while (w < wires + wire_count && w->node) w++;
    if (w == wires + wire_count && wire_count++ == WIRES_MAX) abort();
    *w = (wire){.node = n, .broker = port - KAFKA_PORT};
    cnk_writer_growing(&w->up, 0);
    cnk_writer_growing(&w->down, 0);
    *ret_fd = FIRST_FD + (int)(w - wires);
    return 0;
}

static size_t some_of(size_t len) { return len > 0 && kafka_fails(10) ? 1 + below(the_sim, len) : len; }

static ssize_t net_recv(void *self, int fd, const struct iovec *iov, int count) {
    wire *w = wire_of(fd);
    if (!alive(self) || w->broken) return CHRONIK_ECLOSED;
    if (w->down.len == 0 || w->silent || count == 0) return CHRONIK_EAGAIN;
    const size_t len = some_of(iov->iov_len < w->down.len ? iov->iov_len : w->down.len);
    memcpy(iov->iov_base, w->down.data, len);
    drop_front(&w->down, len);
    return (ssize_t)len;
}

static size_t room_of(const wire *w) { return SEND_BUFFER_BYTES - (w->up.len - w->carried); }

static ssize_t net_send(void *self, int fd, const struct iovec *iov, int count) {
    wire *w = wire_of(fd);
    const size_t before = w->up.len;
    if (!alive(self) || w->broken) return CHRONIK_ECLOSED;
    for (int i = 0; i < count; i++) {
        const size_t len = some_of(iov[i].iov_len < room_of(w) ? iov[i].iov_len : room_of(w));
        cnk_write_bytes(&w->up, iov[i].iov_base, len);
        if (len < iov[i].iov_len) break;
    }
    return w->up.len > before ? (ssize_t)(w->up.len - before) : CHRONIK_EAGAIN;
}

static void net_close(void *self, int fd) { (void)self, wire_of(fd)->closed = true; }

static int watch_new(void *loop, int fd, void (*ready)(void *arg, unsigned events), void *arg,
                     chronik_watch **ret_watch) {
    *ret_watch = &wire_of(fd)->watch;
    **ret_watch = (chronik_watch){.ready = ready, .arg = arg, .shard = ((const sim_loop *)loop)->index};
    return 0;
}

static void watch_set(void *loop, chronik_watch *watch, unsigned events) { (void)loop, watch->events = events; }

static void watch_free(void *loop, chronik_watch *watch) {
    (void)loop;
    if (watch) *watch = (chronik_watch){0};
}

void link_net_attach(node *n) {
    static const chronik_net_ops net_ops = {
        .size = sizeof net_ops, .recv = net_recv, .send = net_send, .close = net_close, .connect = net_connect};
    static chronik_loop_ops loop_ops;
    loop_ops = *n->loops[0]->ops;
    loop_ops.watch_new = watch_new;
    loop_ops.watch_set = watch_set;
    loop_ops.watch_free = watch_free;
    for (unsigned i = 0; i < n->shards; i++) n->world->loops[i].handle.ops = &loop_ops;
    n->world->io.net_ops = &net_ops;
    n->world->io.net = n;
}

static unsigned events_of(const wire *w) {
    const bool readable = w->broken || (w->down.len > 0 && !w->silent), writable = w->broken || room_of(w) > 0;
    return w->watch.events & ((readable ? CHRONIK_WATCH_READ : 0u) | (writable ? CHRONIK_WATCH_WRITE : 0u));
}

static void run_ready(void *arg) {
    const wire *w = arg;
    w->watch.ready(w->watch.arg, events_of(w));
}

/* ---- Kafka's side ---- */

static bool has_request(const wire *w) { return w->carried >= 4 && w->carried - 4 >= cnk_load_be32(w->up.data); }

static bool serve(wire *w) {
    const size_t len = cnk_load_be32(w->up.data);
    if (!kafka_serve(w->broker, w->up.data + 4, len, kafka.now_ms - w->arrived_ms, &w->down)) return false;
    drop_front(&w->up, 4 + len);
    w->carried -= 4 + len;
    w->arrived_ms = 0;
    return true;
}

static void serve_late(wire *w) {
    trace(the_sim, "Kafka: a late request arrives");
    (void)serve(w);
    w->late = false;
}

static link_mishap draw_mishap(const wire *w, int api) {
    const link_mishap chosen = link_net.meddle && !w->closed ? link_net.meddle(w->node, api) : MISHAP_NONE;
    if (chosen != MISHAP_NONE || !kafka_fails(MISHAP_ONE_IN)) return chosen;
    return kafka_fails(50) ? MISHAP_SILENCE : (link_mishap)(MISHAP_REQUEST_LOST + below(the_sim, 3));
}

/* A late request does most harm inside a later transaction. */
static void take_request(wire *w) {
    const int api = cnk_load_be16(w->up.data + 4);
    if (w->arrived_ms == 0) {
        w->arrived_ms = kafka.now_ms;
        w->mishap = draw_mishap(w, api);
        if (w->mishap)
            trace(the_sim, "node %d: mishap %d with API %d at broker %d", w->node->index + 1, w->mishap, api,
                  w->broker);
    }
    w->late = w->mishap == MISHAP_LATE;
    if (w->mishap != MISHAP_REQUEST_LOST && !w->late && !serve(w)) return;
    w->silent = w->mishap == MISHAP_SILENCE;
    w->broken |= w->mishap != MISHAP_NONE && !w->silent;
    if (api != CNK_KAFKA_API_PRODUCE && api != CNK_KAFKA_API_ADD_PARTITIONS_TO_TXN) return;
    for (wire *other = wires; other < wires + wire_count; other++)
        if (other->node && other->late && other != w && chance(the_sim, 1, 3)) serve_late(other);
}

/* The kernel still sends the bytes of a closed socket. */
static void wire_step(wire *w, size_t *line) {
    const bool passes = !w->broken && !w->silent;
    const size_t unsent = passes ? w->up.len - w->carried : 0, carried = unsent < *line ? unsent : *line;
    w->carried += carried;
    *line -= carried;
    if (passes && has_request(w) && !kafka_fails(3)) take_request(w);
    if (w->late && kafka.now_ms > w->arrived_ms + LATE_MS_MAX) serve_late(w);
    if (events_of(w) && awake(the_sim, w->node) && !kafka_fails(3))
        sim_world_on(w->node->world, w->watch.shard, run_ready, w);
    if (w->closed && !w->watch.ready && !w->late && unsent == 0 && !(passes && has_request(w))) wire_free(w);
}

void link_net_step(void) {
    size_t line = link_net.bytes_per_step ? link_net.bytes_per_step : SIZE_MAX;
    for (size_t i = 0, first = below(the_sim, WIRES_MAX); i < wire_count; i++)
        if (wires[(first + i) % wire_count].node) wire_step(&wires[(first + i) % wire_count], &line);
}

void link_net_cut(void) {
    trace(the_sim, "the line to Kafka is cut");
    link_net.down = true;
    for (wire *w = wires; w < wires + wire_count; w++) {
        w->broken = true;
        w->late = false;
    }
}

void link_net_check_closed(const node *n) {
    for (const wire *w = wires; w < wires + wire_count; w++)
        if (w->node == n && (!w->closed || w->watch.ready))
            violation(the_sim, "node %d has left a socket open", n->index + 1);
}

void link_net_free(void) {
    for (wire *w = wires; w < wires + wire_count; w++)
        if (w->node) wire_free(w);
    wire_count = 0;
    link_net = (struct link_net){0};
}
