/* Kafka's connections: moves bytes between sockets and lib/kafka. One connection belongs to one shard, and only
 * that shard's thread touches it. Sockets are watched level-triggered; a turn receives at most NODE_PUMP_BYTES_MAX from one
 * connection, and sends at most NODE_SEND_BYTES_MAX to all of them, so that fast ones starve nobody.
 *
 *     accepted (shard 0) ─► message to the shard ─► pump ◄─► kafka conn
 *                                                    ▲
 *                         readable, writable, woken ─┘        close: peer's end, error, protocol, idle, deadline */
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "transport/conn.h"

typedef struct node_conn {
    cnk_list link, woken;
    cnk_list fresh; /* until the client has shown what its listener wants: TLS, a login */
    node_shard *shard;
    node_socket socket;
    node_secure *secure; /* NULL: without TLS */
    cnk_kafka_conn *kafka;
    node_tally *of_address, *of_user; /* NULL: it has no limit */
    bool named;                       /* by its certificate, if it has shown one; or it logs in */
    uint64_t arrived_ns;
    uint64_t active_ns; /* when bytes moved last */
} node_conn;

enum { NAME_BYTES = 4096, STORM_FRESH = 128, CALM_FRESH = 8, DISPLACING_MAX = 16, GRACE_MS = 1000 };
#define NODE_REFUSED_PAUSE_NS UINT64_C(60000000000) /* between lines of the log about requests that are not offered */

/* A socket on its way to its shard. */
typedef struct newcomer {
    chronik_post post;
    node_arrival arrival;
} newcomer;

static uint64_t now_ns(const node_shard *s) { return s->loop->ops->now_ns(s->loop->self); }

/* ---- the life of a connection ------------------------------------------------------------------------------------ */

/* A client hardly ever says why its connection was closed. One line a minute does, of all shards together. */
void cnk_node_conn_tell(const node_shard *s, const char *what) {
    char more[96] = "";
    chronik_node *node = s->node;
    const uint64_t now = now_ns(s);
    uint64_t told = atomic_load(&node->refused_told_ns);
    if ((told != 0 && now < told + NODE_REFUSED_PAUSE_NS) ||
        !atomic_compare_exchange_strong(&node->refused_told_ns, &told, now)) {
        atomic_fetch_add(&node->refused_untold, 1);
        return;
    }
    const uint64_t untold = atomic_exchange(&node->refused_untold, 0);
    if (untold > 0)
        snprintf(more, sizeof more, "; %llu more were closed for such a request since the last line",
                 (unsigned long long)untold);
    cnk_node_log(node, CHRONIK_LOG_WARN, "a connection is closed: %s%s", what, more);
}

static void tell_refused(const node_conn *c) {
    char what[CNK_KAFKA_REFUSED_TEXT];
    if (cnk_kafka_conn_refused(c->kafka, what, sizeof what)) cnk_node_conn_tell(c->shard, what);
}

static void tell_carrier(const chronik_node *node, const chronik_io *io, node_close why) {
    if (io != node->io) ((node_carried *)io->net)->why = why;
}

static void fresh_end(node_conn *c) {
    cnk_list_remove(&c->fresh);
    c->shard->fresh_count--;
}

static void conn_close(node_conn *c, node_close why) {
    node_shard *s = c->shard;
    chronik_node *node = s->node;
    if (why == NODE_CLOSE_PROTOCOL) tell_refused(c);
    tell_carrier(node, c->socket.io, why);
    cnk_counter_add(&s->closed_for[why], 1);
    cnk_kafka_conn_close(c->kafka);
    cnk_node_tally_leave(node, c->of_address);
    cnk_node_tally_leave(node, c->of_user);
    cnk_socket_close(&c->socket);
    if (cnk_list_linked(&c->fresh)) fresh_end(c);
    cnk_list_remove(&c->link);
    cnk_list_remove(&c->woken);
    cnk_counter_sub(&s->conn_count, 1);
    atomic_fetch_sub(&node->connections, 1);
    cnk_free(c);
}

static bool can_close_quietly(const node_conn *c) { return c->shard->draining && cnk_kafka_conn_settled(c->kafka); }

static node_close protocol_says(const node_conn *c) {
    switch (cnk_kafka_conn_why(c->kafka)) {
    case CNK_KAFKA_SLOW: return NODE_CLOSE_SLOW;
    case CNK_KAFKA_MEMORY: return NODE_CLOSE_MEMORY;
    case CNK_KAFKA_CUT_OFF: return NODE_CLOSE_CUT_OFF;
    default: return NODE_CLOSE_PROTOCOL;
    }
}

/* The loop has been to all others. */
static void run_send_again(chronik_post *post) {
    node_shard *s = CNK_CONTAINER(post, node_shard, send_post);
    s->send_posted = false;
}

/* Cuts the pieces of one who has been sent so much in this go to what he may still be sent. The number of those that are left;
 * 0: none. */
static int send_share(node_shard *s, struct iovec *iov, int n, size_t sent) {
    size_t all = sent;
    for (int i = 0; i < n; i++) all += iov[i].iov_len;
    if (all <= NODE_SEND_SMALL_BYTES) return n;
    if (!s->send_posted) {
        s->send_posted = true;
        s->send_left = NODE_SEND_BYTES_MAX;
        s->send_post.run = run_send_again;
        s->loop->ops->defer(s->loop->self, &s->send_post);
    }
    size_t left = s->send_left;
    for (int i = 0; i < n; left -= iov[i++].iov_len) {
        if (left == 0) return i;
        if (iov[i].iov_len > left) iov[i].iov_len = left;
    }
    return n;
}

/* Sends what waits. False: the connection is broken. *ret_blocked: the socket takes no more; *ret_later: others have their
 * turn; *sent_bytes: in this go. */
static bool pump_out(node_conn *c, bool *ret_blocked, bool *ret_later, size_t *sent_bytes) {
    node_shard *s = c->shard;
    struct iovec iov[NODE_IOV_MAX];
    int n = cnk_kafka_conn_send(c->kafka, iov, NODE_IOV_MAX);
    if (n <= 0) return true;
    n = send_share(s, iov, n, *sent_bytes);
    if (n == 0) {
        *ret_blocked = *ret_later = true;
        return true;
    }
    size_t all = 0;
    for (int i = 0; i < n; i++) all += iov[i].iov_len;
    ssize_t sent = cnk_socket_send(&c->socket, iov, n);
    if (sent < 0) return false;
    if ((size_t)sent < all) *ret_blocked = true;
    if (sent == 0) return true;
    *sent_bytes += (size_t)sent;
    if (s->send_posted) s->send_left -= (size_t)sent < s->send_left ? (size_t)sent : s->send_left;
    cnk_counter_add(&s->sent_bytes, (uint64_t)sent);
    cnk_kafka_conn_sent(c->kafka, (size_t)sent);
    return true;
}

/* Receives once. False: the peer has closed, or the connection is broken. *ret_empty: there is no more for now. */
static bool pump_in(node_conn *c, bool *ret_empty, size_t *ret_moved) {
    node_shard *s = c->shard;
    void *to;
    size_t room;
    if (!cnk_kafka_conn_recv_space(c->kafka, &to, &room)) {
        *ret_empty = true;
        return true;
    }
    const ssize_t got = cnk_socket_receive(&c->socket, to, room);
    const size_t bytes = got > 0 ? (size_t)got : 0;
    /* A short read means that the socket is empty; level-triggered, it tells when that changes. */
    if (bytes < room) *ret_empty = true;
    *ret_moved += bytes;
    cnk_counter_add(&s->received_bytes, bytes);
    cnk_kafka_conn_recv_added(c->kafka, bytes);
    return got >= 0;
}

static void on_wake(void *arg);

static bool has_shown(const node_conn *c) {
    if (cnk_kafka_conn_user(c->kafka).p) return true; /* also while it logs in again */
    return !cnk_kafka_conn_locked(c->kafka) && (!c->secure || cnk_node_secure_open(c->secure));
}

/* Who the client is by its certificate, before anything that it says is read. False: nobody, and it may not stay. */
static bool name_client(node_conn *c) {
    const uint8_t *der = NULL;
    char name[NAME_BYTES], user[NAME_BYTES], what[NAME_BYTES + 128];
    if (!cnk_node_secure_open(c->secure)) return true;
    c->named = true;
    const ssize_t len = cnk_node_secure_peer(c->secure, &der);
    if (len == 0) return true;
    int rc = len < 0 ? (int)len : cnk_certificate_name(der, (size_t)len, name, sizeof name);
    if (rc == 0) rc = cnk_name_rules_apply(c->shard->node->name_rules, name, user, sizeof user);
    if (rc == 0) rc = cnk_kafka_conn_known(c->kafka, (cnk_text){user, strlen(user)});
    if (rc == 0) return true;
    if (rc == CHRONIK_ENOTFOUND)
        snprintf(what, sizeof what, "no rule of ssl.principal.mapping.rules is for the certificate of %s", name);
    else
        snprintf(what, sizeof what, "the name in a client's certificate cannot be used: %s", chronik_strerror(rc));
    cnk_node_conn_tell(c->shard, what);
    return false;
}

static node_close tell_limit(const node_shard *s, int code, cnk_text who, const char *option) {
    char name[128] = "", what[256];
    if (code == CHRONIK_ENOMEM) return NODE_CLOSE_MEMORY;
    for (size_t i = 0; i < who.len && i < sizeof name - 1; i++)
        name[i] = (char)((unsigned char)who.p[i] < ' ' ? '.' : who.p[i]);
    snprintf(what, sizeof what, "%s has all the connections that %s allows", name, option);
    cnk_node_conn_tell(s, what);
    return NODE_CLOSE_LIMIT;
}

/* A fresh connection's handshake or login may have ended. False: it may not stay. A user over the limit gets no answer to the login: clients try
 * again after a close, but give up after a refusal. */
static bool let_in(node_conn *c, node_close *ret_why) {
    if (!c->named && !name_client(c)) {
        *ret_why = NODE_CLOSE_PROTOCOL;
        return false;
    }
    if (!has_shown(c)) return true;
    fresh_end(c);
    const cnk_text user = cnk_kafka_conn_user(c->kafka);
    const int rc = user.p ? cnk_node_limit_user(c->shard->node, user, &c->of_user) : 0;
    if (rc) *ret_why = tell_limit(c->shard, rc, user, "max.connections.per.principal");
    return rc == 0;
}

/* Moves bytes both ways until nothing moves or the turn's share is used up. The connection may be gone afterwards.
 * readable: whether a read may find something; the loop tells as long as it watches. */
static void pump(node_conn *c, bool readable) {
    node_shard *s = c->shard;
    bool blocked = false, later = false, empty = !readable, moved = true;
    size_t received = 0, sent = 0;
    unsigned wants = 0;
    node_close why = NODE_CLOSE_PEER;
    if (cnk_list_linked(&c->fresh) && !let_in(c, &why)) goto close;
    cnk_kafka_conn_turn(c->kafka);
    while (moved) {
        wants = cnk_kafka_conn_wants(c->kafka);
        if (wants & CNK_CONN_CLOSE) {
            why = protocol_says(c);
            goto close;
        }
        const size_t before = received + sent;
        if ((wants & CNK_CONN_SEND) && !blocked && !pump_out(c, &blocked, &later, &sent)) goto close;
        if ((wants & CNK_CONN_RECV) && !empty && !s->draining && received < NODE_PUMP_BYTES_MAX &&
            !pump_in(c, &empty, &received))
            goto close;
        moved = received + sent > before;
        if (moved) c->active_ns = now_ns(s);
    }
    if (can_close_quietly(c)) {
        why = NODE_CLOSE_SHUTDOWN;
        goto close;
    }
    if (wants & CNK_CONN_TURN) wants |= c->socket.watched & CHRONIK_WATCH_READ ? (unsigned)CNK_CONN_RECV : 0u;
    if (later) wants &= ~(unsigned)CNK_CONN_SEND;
    if (later || wants & CNK_CONN_TURN) on_wake(c); /* goes on after the others */
    unsigned watch = ((wants & CNK_CONN_RECV) && !s->draining ? (unsigned)CHRONIK_WATCH_READ : 0u) |
                     ((wants & CNK_CONN_SEND) ? (unsigned)CHRONIK_WATCH_WRITE : 0u);
    cnk_socket_watch(&c->socket, watch);
    return;
close:
    conn_close(c, why);
    if (s->draining) cnk_node_shard_check(s);
}

/* A socket that the loop cannot watch would never be heard again. */
static void on_socket(void *arg, unsigned events) {
    node_conn *c = arg;
    node_shard *s = c->shard;
    if (!(events & CHRONIK_WATCH_FAILED)) {
        pump(c, (events & CHRONIK_WATCH_READ) != 0);
        return;
    }
    conn_close(c, NODE_CLOSE_MEMORY);
    if (s->draining) cnk_node_shard_check(s);
}

/* From within lib/kafka: something has changed. Looked at after the events at hand. */
static void on_wake(void *arg) {
    node_conn *c = arg;
    node_shard *s = c->shard;
    if (!cnk_list_linked(&c->woken)) cnk_list_push_back(&s->woken, &c->woken);
    if (s->defer_posted) return;
    s->defer_posted = true;
    s->loop->ops->defer(s->loop->self, &s->defer_post);
}

static void pump_woken(chronik_post *post) {
    node_shard *s = CNK_CONTAINER(post, node_shard, defer_post);
    s->defer_posted = false;
    /* Those that are woken meanwhile have their turn in the next message. */
    cnk_list batch;
    cnk_list_init(&batch);
    for (cnk_list *l; (l = cnk_list_pop_front(&s->woken));) cnk_list_push_back(&batch, l);
    for (cnk_list *l; (l = cnk_list_pop_front(&batch));) {
        node_conn *c = CNK_CONTAINER(l, node_conn, woken);
        pump(c, !(c->socket.watched & CHRONIK_WATCH_READ));
    }
}

/* ---- idle connections -------------------------------------------------------------------------------------------- */

/* When the connection has to go, as far as is known now; UINT64_MAX: it may stay. */
static uint64_t due_ns(const node_conn *c) {
    const int64_t idle_ms = cnk_conf_int(c->shard->node->conf, CNK_CONF_IDLE_MS);
    const bool ends = idle_ms > 0 && idle_ms <= INT64_C(1000000) * 3600 * 24;
    const uint64_t idle = ends ? c->active_ns + (uint64_t)idle_ms * 1000000u : UINT64_MAX;
    const uint64_t shown = cnk_list_linked(&c->fresh) ? c->arrived_ns + (uint64_t)NODE_FRESH_MS * 1000000u : UINT64_MAX;
    return idle < shown ? idle : shown;
}

static void sweep_by(node_shard *s, uint64_t due) {
    if (due >= s->sweep_ns) return;
    s->sweep_ns = due;
    s->loop->ops->timer_set(s->loop->self, s->sweep, due);
}

static int64_t trim(chronik_job *job) {
    (void)job;
    cnk_mem_trim();
    return CHRONIK_JOB_DONE;
}

static void trimmed(chronik_job *job) { CNK_CONTAINER(job, node_shard, trim)->trimming = false; }

/* The allocator would keep the memory of all those handshakes. */
static void storm_end(node_shard *s) {
    s->stormed = false;
    s->trimming = true;
    s->trim = (chronik_job){.loop = s->loop, .step = trim, .done = trimmed};
    s->node->io->jobs_ops->submit(s->node->io->jobs, CHRONIK_LANE_COMPUTE, &s->trim);
}

/* The timer stands at the earliest time at which any connection can have to go, so it hardly ever fires. */
static void sweep(void *arg) {
    node_shard *s = arg;
    const uint64_t now = now_ns(s), soonest = now + (uint64_t)NODE_SWEEP_MS * 1000000u;
    uint64_t next = UINT64_MAX;
    s->sweep_ns = UINT64_MAX;
    if (s->stormed && s->fresh_count <= CALM_FRESH && !s->trimming) storm_end(s);
    if (s->stormed) next = soonest;
    CNK_LIST_EACH (l, &s->conns) {
        node_conn *c = CNK_CONTAINER(l, node_conn, link);
        const uint64_t due = due_ns(c);
        if (now >= due)
            conn_close(c, cnk_list_linked(&c->fresh) ? NODE_CLOSE_SLOW : NODE_CLOSE_IDLE);
        else if (due < next)
            next = due;
    }
    if (next != UINT64_MAX) sweep_by(s, next < soonest ? soonest : next);
}

/* ---- arriving ---------------------------------------------------------------------------------------------------- */

/* One that has shown nothing yet makes room for the next. */
static void fresh_begin(node_conn *c) {
    node_shard *s = c->shard;
    if (s->fresh_count >= NODE_FRESH_MAX) conn_close(CNK_CONTAINER(s->fresh.next, node_conn, fresh), NODE_CLOSE_LIMIT);
    cnk_list_push_back(&s->fresh, &c->fresh);
    s->fresh_count++;
    if (s->fresh_count < STORM_FRESH) return;
    s->stormed = true;
    sweep_by(s, c->arrived_ns + (uint64_t)NODE_SWEEP_MS * 1000000u);
}

static int socket_open(node_conn *c, const node_arrival *a) {
    if (!a->listener || !(a->listener->protocol & CNK_CONF_SSL))
        return cnk_socket_open(&c->socket, a->io, a->loop, a->fd, on_socket, c);
    int rc = cnk_node_secure_new(a, &c->secure);
    if (rc) return rc;
    rc = cnk_socket_open(&c->socket, cnk_node_secure_io(c->secure), cnk_node_secure_loop(c->secure), a->fd, on_socket,
                         c);
    if (rc) cnk_node_secure_drop(c->secure);
    return rc;
}

static int conn_open(const node_arrival *a) {
    node_shard *s = a->shard;
    node_conn *c = cnk_calloc(1, sizeof *c);
    if (!c) return CHRONIK_ENOMEM;
    c->shard = s;
    c->of_address = a->of_address;
    c->active_ns = c->arrived_ns = now_ns(s);
    int rc = cnk_kafka_conn_new(s->kafka, a->listener ? a->listener->title : "PLAINTEXT", &a->peer, &a->local, on_wake,
                                c, &c->kafka);
    if (!rc && (rc = socket_open(c, a)) != 0) cnk_kafka_conn_close(c->kafka);
    if (rc) {
        cnk_free(c);
        return rc;
    }
    if (a->guest) cnk_kafka_conn_guest(c->kafka, a->guest);
    if (a->listener) cnk_kafka_conn_door(c->kafka, &a->listener->door);
    c->named = !c->secure || a->listener->door.login;
    if (c->secure) cnk_kafka_conn_called(c->kafka, cnk_node_secure_host(c->secure));
    if (!has_shown(c)) fresh_begin(c);
    cnk_list_push_back(&s->conns, &c->link);
    cnk_counter_add(&s->conn_count, 1);
    cnk_counter_add(&s->accepted, 1);
    sweep_by(s, due_ns(c));
    pump(c, true);
    return 0;
}

/* Closes the oldest connection that has shown nothing, once it has had time to. False: there is none. */
static bool displace(node_shard *s) {
    node_conn *oldest = cnk_list_empty(&s->fresh) ? NULL : CNK_CONTAINER(s->fresh.next, node_conn, fresh);
    if (!oldest || now_ns(s) - oldest->arrived_ns < GRACE_MS * UINT64_C(1000000)) return false;
    conn_close(oldest, NODE_CLOSE_LIMIT);
    return true;
}

void cnk_node_conn_arrive(const node_arrival *a) {
    node_shard *s = a->shard;
    const bool room = !s->draining && (!a->displaces || displace(s));
    if (room && conn_open(a) == 0) return;
    const node_close why = s->draining ? NODE_CLOSE_SHUTDOWN : room ? NODE_CLOSE_MEMORY : NODE_CLOSE_LIMIT;
    cnk_counter_add(&s->closed_for[why], 1);
    tell_carrier(s->node, a->io, why);
    a->io->net_ops->close(a->io->net, a->fd);
    cnk_free(a->guest);
    cnk_node_tally_leave(s->node, a->of_address);
    cnk_node_conn_leave(s->node);
    if (s->draining) cnk_node_shard_check(s);
}

static void receive_newcomer(chronik_post *post) {
    newcomer *n = CNK_CONTAINER(post, newcomer, post);
    cnk_node_conn_arrive(&n->arrival);
    cnk_free(n);
}

bool cnk_node_conn_enter(chronik_node *node) {
    if (atomic_fetch_add(&node->connections, 1) < atomic_load(&node->connections_max)) return true;
    cnk_node_conn_leave(node);
    return false;
}

void cnk_node_conn_leave(chronik_node *node) { atomic_fetch_sub(&node->connections, 1); }

int cnk_node_conn_send(const node_arrival *a) {
    newcomer *n = cnk_malloc(sizeof *n);
    if (!n) return CHRONIK_ENOMEM;
    *n = (newcomer){.post = {NULL, receive_newcomer}, .arrival = *a};
    a->shard->loop->ops->post(a->shard->loop->self, &n->post);
    return 0;
}

static void turn_away(chronik_node *node, int fd, node_close why) {
    cnk_counter_add(&node->shards[0].closed_for[why], 1);
    node->io->net_ops->close(node->io->net, fd);
}

/* All places are taken. Counts one more connection, if a shard has strangers whose place it may take. NULL: none has. */
static node_shard *enter_instead(chronik_node *node) {
    node_shard *most = &node->shards[0];
    if (!node->connections_told)
        cnk_node_log(node, CHRONIK_LOG_WARN,
                     "%llu connections are all that max.connections and the limit of open files allow; "
                     "more are closed at once",
                     (unsigned long long)node->connections_max);
    node->connections_told = true;
    for (size_t i = 1; i < node->shard_count; i++)
        if (node->shards[i].fresh_count > most->fresh_count) most = &node->shards[i];
    if (most->fresh_count == 0 || node->connections >= node->connections_max + DISPLACING_MAX) return NULL;
    atomic_fetch_add(&node->connections, 1);
    return most;
}

void cnk_node_conn_accept(const node_listener *listener, int fd, const chronik_address *local,
                          const chronik_address *peer) {
    chronik_node *node = listener->node;
    const cnk_text address = {peer->host, strlen(peer->host)};
    if (cnk_node_limit_quota(node, fd, peer->host)) {
        cnk_counter_add(&node->shards[0].closed_for[tell_limit(&node->shards[0], CHRONIK_EBUSY, address,
                                                               "its connection_creation_rate")],
                        1);
        return;
    }
    const bool full = !cnk_node_conn_enter(node);
    node_shard *s = full ? enter_instead(node) : cnk_node_shard_next(node);
    if (!s) {
        turn_away(node, fd, NODE_CLOSE_LIMIT);
        return;
    }
    node_arrival a = {.shard = s,
                      .io = node->io,
                      .loop = s->loop,
                      .fd = fd,
                      .local = *local,
                      .peer = *peer,
                      .listener = listener,
                      .displaces = full};
    int rc = cnk_node_limit_address(node, peer->host, &a.of_address);
    if (!rc && s->index == 0)
        cnk_node_conn_arrive(&a);
    else if (!rc)
        rc = cnk_node_conn_send(&a);
    if (!rc) return;
    cnk_node_tally_leave(node, a.of_address);
    cnk_node_conn_leave(node);
    turn_away(node, fd, tell_limit(&node->shards[0], rc, address, "max.connections.per.ip"));
}

/* ---- a shard's connections --------------------------------------------------------------------------------------- */

int cnk_node_shard_conns_init(node_shard *s) {
    cnk_list_init(&s->conns);
    cnk_list_init(&s->woken);
    cnk_list_init(&s->fresh);
    s->sweep_ns = UINT64_MAX;
    cnk_list_init(&s->calls);
    cnk_list_init(&s->consumers);
    cnk_list_init(&s->departing);
    s->defer_post.run = pump_woken;
    return s->loop->ops->timer_new(s->loop->self, sweep, s, &s->sweep);
}

void cnk_node_shard_drain(node_shard *s) {
    s->draining = true;
    /* pump closes those that have nothing under way, and stops reading from the others. */
    CNK_LIST_EACH (l, &s->conns) pump(CNK_CONTAINER(l, node_conn, link), false);
}

void cnk_node_shard_close_all(node_shard *s) {
    CNK_LIST_EACH (l, &s->conns) conn_close(CNK_CONTAINER(l, node_conn, link), NODE_CLOSE_SHUTDOWN);
}

void cnk_node_shard_check(node_shard *s) {
    if (!s->draining || s->closed) return;
    if (!cnk_list_empty(&s->conns) || s->secure_count > 0 || s->trimming || cnk_kafka_conn_count(s->kafka) ||
        !cnk_kafka_quiesce(s->kafka) ||
        (s == &s->node->shards[0] && (!cnk_node_certificates_settled(s->node) || !cnk_node_audit_settled(s->node))))
        return;
    s->closed = true;
    s->loop->ops->timer_free(s->loop->self, s->sweep);
    if (s->tick) s->loop->ops->timer_free(s->loop->self, s->tick);
    s->sweep = s->tick = NULL;
    cnk_kafka_free(s->kafka);
    s->kafka = NULL;
    const chronik_loop *home = s->node->shards[0].loop;
    home->ops->post(home->self, &s->down_post);
}
