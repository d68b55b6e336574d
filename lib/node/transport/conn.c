/* Kafka's connections: moves bytes between sockets and lib/broker/kafka. One connection belongs to one shard, and only
 * that shard's thread touches it. Sockets are watched level-triggered; a turn receives at most TRANSPORT_PUMP_BYTES_MAX from one
 * connection, and sends at most TRANSPORT_SEND_BYTES_MAX to all of them, so that fast ones starve nobody.
 *
 *     accepted (shard 0) ─► message to the shard ─► pump ◄─► kafka conn
 *                                                    ▲
 *                         readable, writable, woken ─┘        close: peer's end, error, protocol, idle, deadline */
#include "node/transport/conn.h"

#include <stdio.h>
#include <string.h>

#include "broker/core/broker.h"
#include "broker/kafka/receive.h"
#include "platform/base/mem.h"
#include "platform/http/server.h"
#include "platform/net/certificates.h"
#include "replication/meta/addresses.h"
#include "platform/net/socket.h"
#include "platform/net/tls_expect.h"
#include "platform/net/tls_stream.h"
#include "platform/problem/list.h"
#include "replication/replica/stages.h"
#include "node/runtime/audit.h"
#include "node/runtime/state.h"
#include "node/transport/limits.h"
#include "node/transport/tool.h"
#include "node/transport/transport.h"

typedef struct transport_conn {
    cnk_list link, woken;
    cnk_list fresh; /* until the client has shown what its listener wants: TLS, a login */
    cnk_transport_shard *shard;
    cnk_net_socket socket;
    cnk_net_tls_stream *secure;       /* NULL: without TLS */
    const cnk_name_rules *name_rules; /* its listener's, with TLS */
    cnk_kafka_conn *kafka;
    cnk_net_traffic *traffic;              /* that of `kafka` */
    transport_tally *of_address, *of_user; /* NULL: it has no limit */
    bool named;                            /* by its certificate, if it has shown one; or it logs in */
    bool spare;                            /* it counts in transport->spares */
    bool of_tool;
    bool of_host; /* the host has accepted it, and has named no listener */
    uint64_t arrived_ns;
    uint64_t active_ns; /* when bytes moved last */
} transport_conn;

enum { NAME_BYTES = 4096, STORM_FRESH = 128, CALM_FRESH = 8, DISPLACING_MAX = 16, GRACE_MS = 1000 };
#define TRANSPORT_REFUSED_PAUSE_NS                                                                                     \
    UINT64_C(60000000000) /* between lines of the log about requests that are not offered */

/* A socket on its way to its shard. */
typedef struct newcomer {
    chronik_post post;
    transport_arrival arrival;
} newcomer;

static uint64_t now_ns(const cnk_transport_shard *s) { return s->loop->ops->now_ns(s->loop->self); }

/* ---- the life of a connection ------------------------------------------------------------------------------------ */

/* A client hardly ever says why its connection was closed. One line a minute does, of all shards together. */
static void log_refusal(const cnk_transport_shard *s, const char *what) {
    char more[96] = "";
    cnk_transport *transport = s->transport;
    const uint64_t now = now_ns(s);
    uint64_t told = atomic_load(&transport->refused_told_ns);
    if ((told != 0 && now < told + TRANSPORT_REFUSED_PAUSE_NS) ||
        !atomic_compare_exchange_strong(&transport->refused_told_ns, &told, now)) {
        atomic_fetch_add(&transport->refused_untold, 1);
        return;
    }
    const uint64_t untold = atomic_exchange(&transport->refused_untold, 0);
    if (untold > 0)
        snprintf(more, sizeof more, "; %llu more were closed for such a request since the last line",
                 (unsigned long long)untold);
    cnk_runtime_log(transport->rt, CHRONIK_LOG_WARN, "a connection is closed: %s%s", what, more);
}

static void tell_refused(const transport_conn *c) {
    char what[CNK_KAFKA_REFUSED_TEXT];
    if (cnk_kafka_conn_refused(c->kafka, what, sizeof what)) log_refusal(c->shard, what);
}

static void tell_carrier(const cnk_transport *transport, const chronik_io *io, transport_close why) {
    if (io != transport->rt->io) ((transport_carried *)io->net)->why = why;
}

static void fresh_end(transport_conn *c) {
    cnk_list_remove(&c->fresh);
    c->shard->fresh_count--;
}

static void conn_close(transport_conn *c, transport_close why) {
    cnk_transport_shard *s = c->shard;
    cnk_transport *transport = s->transport;
    if (why == TRANSPORT_CLOSE_PROTOCOL) tell_refused(c);
    if (!c->secure) tell_carrier(transport, c->socket.io, why);
    cnk_counter_add(&s->closed_for[why], 1);
    if (why == TRANSPORT_CLOSE_PEER) cnk_kafka_conn_peer_left(c->kafka);
    cnk_kafka_conn_close(c->kafka);
    cnk_transport_tally_leave(transport, c->of_address);
    cnk_transport_tally_leave(transport, c->of_user);
    cnk_net_socket_close(&c->socket);
    if (cnk_list_linked(&c->fresh)) fresh_end(c);
    cnk_list_remove(&c->link);
    cnk_list_remove(&c->woken);
    cnk_counter_sub(&s->conn_count, 1);
    if (c->spare)
        cnk_transport_spare_leave(transport);
    else
        cnk_transport_conn_leave(transport);
    cnk_free(c);
}

/* A tool that does not read must not use up the time of a program's stop. */
static bool can_close_quietly(const transport_conn *c) {
    return c->shard->base->draining &&
           (cnk_kafka_conn_settled(c->kafka) || (c->of_tool && cnk_kafka_conn_wants(c->kafka) & CNK_CONN_SEND));
}

/* Kafka's protocol has no response to an unread request, so the log has the cause. Clients retry, so the lines get rarer. */
static transport_close refuse_for_budget(cnk_runtime *rt) {
    const uint64_t count = ++rt->budget.frames_refused;
    if ((count & (count - 1)) == 0)
        cnk_runtime_log(rt, CHRONIK_LOG_WARN,
                        "a connection was closed, since the memory budget allows Produce requests of %llu bytes "
                        "(socket.request.max.bytes), and others of about %llu: lower the client's "
                        "max.request.size, or " CNK_BUDGET_REMEDY,
                        (unsigned long long)rt->budget.frame_bytes, (unsigned long long)rt->budget.frame_own_bytes / 9);
    return TRANSPORT_CLOSE_MEMORY;
}

static transport_close protocol_says(const transport_conn *c) {
    switch (cnk_kafka_conn_why(c->kafka)) {
    case CNK_KAFKA_SLOW: return TRANSPORT_CLOSE_SLOW;
    case CNK_KAFKA_MEMORY: return TRANSPORT_CLOSE_MEMORY;
    case CNK_KAFKA_NO_FIT: return refuse_for_budget(c->shard->base->rt);
    case CNK_KAFKA_CUT_OFF: return TRANSPORT_CLOSE_CUT_OFF;
    default: return TRANSPORT_CLOSE_PROTOCOL;
    }
}

/* The loop has been to all others. */
static void run_send_again(chronik_post *post) {
    cnk_transport_shard *s = CNK_CONTAINER(post, cnk_transport_shard, send_post);
    s->send_posted = false;
}

/* Cuts the pieces of one who has been sent so much in this go to what he may still be sent. The number of those that are left;
 * 0: none. */
static int send_share(cnk_transport_shard *s, struct iovec *iov, int n, size_t sent) {
    size_t all = sent;
    for (int i = 0; i < n; i++) all += iov[i].iov_len;
    if (all <= TRANSPORT_SEND_SMALL_BYTES) return n;
    if (!s->send_posted) {
        s->send_posted = true;
        s->send_left = TRANSPORT_SEND_BYTES_MAX;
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
static bool pump_out(transport_conn *c, bool *ret_blocked, bool *ret_later, size_t *sent_bytes) {
    cnk_transport_shard *s = c->shard;
    struct iovec iov[TRANSPORT_IOV_MAX];
    int n = cnk_kafka_conn_send(c->kafka, iov, TRANSPORT_IOV_MAX);
    if (n <= 0) return true;
    n = send_share(s, iov, n, *sent_bytes);
    if (n == 0) {
        *ret_blocked = *ret_later = true;
        return true;
    }
    size_t all = 0;
    for (int i = 0; i < n; i++) all += iov[i].iov_len;
    ssize_t sent = cnk_net_socket_send(&c->socket, iov, n);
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
static bool pump_in(transport_conn *c, bool *ret_empty, size_t *ret_moved) {
    cnk_transport_shard *s = c->shard;
    void *to;
    size_t room;
    if (!cnk_kafka_conn_recv_space(c->kafka, &to, &room)) {
        *ret_empty = true;
        return true;
    }
    const ssize_t got = cnk_net_socket_receive(&c->socket, to, room);
    const size_t bytes = got > 0 ? (size_t)got : 0;
    /* A short read means that the socket is empty; level-triggered, it tells when that changes. */
    if (bytes < room) *ret_empty = true;
    *ret_moved += bytes;
    cnk_counter_add(&s->received_bytes, bytes);
    cnk_kafka_conn_recv_added(c->kafka, bytes);
    if (c->secure && bytes < room) cnk_net_tls_stream_expect(c->secure, cnk_kafka_conn_missing_bytes(c->kafka));
    return got >= 0;
}

static void on_wake(void *arg);

static bool has_shown(const transport_conn *c) {
    if (cnk_kafka_conn_user(c->kafka).p) return true; /* also while it logs in again */
    return !cnk_kafka_conn_locked(c->kafka) && (!c->secure || cnk_net_tls_stream_open(c->secure));
}

/* Who the client is by its certificate, before anything that it says is read. False: nobody, and it may not stay. */
static bool name_client(transport_conn *c) {
    const uint8_t *der = NULL;
    char name[NAME_BYTES], user[NAME_BYTES], what[NAME_BYTES + 128];
    if (!cnk_net_tls_stream_open(c->secure)) return true;
    c->named = true;
    const ssize_t len = cnk_net_tls_stream_peer(c->secure, &der);
    if (len == 0) return true;
    int rc = len < 0 ? (int)len : cnk_certificate_name(der, (size_t)len, name, sizeof name);
    if (rc == 0) rc = cnk_name_rules_apply(c->name_rules, name, user, sizeof user);
    if (rc == 0) rc = cnk_kafka_conn_known(c->kafka, (cnk_text){user, strlen(user)});
    if (rc == 0) return true;
    if (rc == CHRONIK_ENOTFOUND)
        snprintf(what, sizeof what, "no rule of ssl.principal.mapping.rules matches the certificate of %s", name);
    else
        snprintf(what, sizeof what, "the name in a client's certificate cannot be used: %s", chronik_strerror(rc));
    log_refusal(c->shard, what);
    return false;
}

static transport_close tell_limit(const cnk_transport_shard *s, int code, cnk_text who, const char *option) {
    char name[128] = "", what[256];
    if (code == CHRONIK_ENOMEM) return TRANSPORT_CLOSE_MEMORY;
    for (size_t i = 0; i < who.len && i < sizeof name - 1; i++)
        name[i] = (char)((unsigned char)who.p[i] < ' ' ? '.' : who.p[i]);
    snprintf(what, sizeof what, "%s has reached the limit of connections that %s sets", name, option);
    log_refusal(s, what);
    return TRANSPORT_CLOSE_LIMIT;
}

/* A spare takes a place that has become free. Otherwise only a super user may keep it. */
static bool keep_spare(transport_conn *c, cnk_text user) {
    cnk_transport *transport = c->shard->transport;
    if (!cnk_transport_conn_enter(transport))
        return user.p && cnk_holder_of_user(&transport->rt->authorizer, user) == CNK_HOLDER_ADMIN;

    c->spare = false;
    cnk_transport_spare_leave(transport);
    return true;
}

/* A fresh connection's handshake or login may have ended. False: it may not stay. A user over the limit gets no answer to the login: clients try
 * again after a close, but give up after a refusal. */
static bool let_in(transport_conn *c, transport_close *ret_why) {
    if (!c->named && !name_client(c)) {
        *ret_why = TRANSPORT_CLOSE_PROTOCOL;
        return false;
    }
    if (!has_shown(c)) return true;
    fresh_end(c);
    const cnk_text user = cnk_kafka_conn_user(c->kafka);
    if (c->spare && !keep_spare(c, user)) {
        *ret_why = TRANSPORT_CLOSE_LIMIT;
        return false;
    }

    const char *option = NULL;
    const int rc = user.p ? cnk_transport_limit_user(c->shard->transport, user, &option, &c->of_user) : 0;
    if (rc) *ret_why = tell_limit(c->shard, rc, user, option);
    return rc == 0;
}

static void count_bytes(transport_conn *c, size_t received, size_t sent) {
    c->active_ns = now_ns(c->shard);
    cnk_net_traffic_add(c->traffic, CNK_NET_RECEIVED, received, c->active_ns);
    cnk_net_traffic_add(c->traffic, CNK_NET_SENT, sent, c->active_ns);
}

/* Moves bytes both ways until nothing moves or the turn's share is used up. The connection may be gone afterwards.
 * readable: whether a read may find something; the loop tells as long as it watches. */
static void pump(transport_conn *c, bool readable) {
    cnk_transport_shard *s = c->shard;
    bool blocked = false, later = false, empty = !readable, moved = true;
    size_t received = 0, sent = 0;
    unsigned wants = 0;
    transport_close why = TRANSPORT_CLOSE_PEER;
    if (cnk_list_linked(&c->fresh) && !let_in(c, &why)) goto close;
    cnk_kafka_conn_turn(c->kafka);
    while (moved) {
        wants = cnk_kafka_conn_wants(c->kafka);
        if (wants & CNK_CONN_CLOSE) {
            why = protocol_says(c);
            goto close;
        }
        const size_t received_before = received, sent_before = sent;
        if ((wants & CNK_CONN_SEND) && !blocked && !pump_out(c, &blocked, &later, &sent)) goto close;
        if ((wants & CNK_CONN_RECV) && !empty && !s->base->draining && received < TRANSPORT_PUMP_BYTES_MAX &&
            !pump_in(c, &empty, &received))
            goto close;
        moved = received > received_before || sent > sent_before;
        if (moved) count_bytes(c, received - received_before, sent - sent_before);
    }
    if (can_close_quietly(c)) {
        why = TRANSPORT_CLOSE_SHUTDOWN;
        goto close;
    }
    if (wants & CNK_CONN_TURN) wants |= c->socket.watched & CHRONIK_WATCH_READ ? (unsigned)CNK_CONN_RECV : 0u;
    if (later) wants &= ~(unsigned)CNK_CONN_SEND;
    if (later || wants & CNK_CONN_TURN) on_wake(c); /* goes on after the others */
    unsigned watch = ((wants & CNK_CONN_RECV) && !s->base->draining ? (unsigned)CHRONIK_WATCH_READ : 0u) |
                     ((wants & CNK_CONN_SEND) ? (unsigned)CHRONIK_WATCH_WRITE : 0u);
    cnk_net_socket_watch(&c->socket, watch);
    return;
close:
    conn_close(c, why);
    if (s->base->draining) cnk_transport_shard_check(s);
}

/* A socket that the loop cannot watch would never be heard again. */
static void on_socket(void *arg, unsigned events) {
    transport_conn *c = arg;
    cnk_transport_shard *s = c->shard;
    if (!(events & CHRONIK_WATCH_FAILED)) {
        pump(c, (events & CHRONIK_WATCH_READ) != 0);
        return;
    }
    conn_close(c, TRANSPORT_CLOSE_MEMORY);
    if (s->base->draining) cnk_transport_shard_check(s);
}

/* From within lib/broker/kafka: something has changed. Looked at after the events at hand. */
static void on_wake(void *arg) {
    transport_conn *c = arg;
    cnk_transport_shard *s = c->shard;
    if (!cnk_list_linked(&c->woken)) cnk_list_push_back(&s->woken, &c->woken);
    if (s->defer_posted) return;
    s->defer_posted = true;
    cnk_stages_defer(cnk_shard_stages(s->base->broker), CNK_STAGE_CLIENTS, &s->defer_post);
}

static void pump_woken(chronik_post *post) {
    cnk_transport_shard *s = CNK_CONTAINER(post, cnk_transport_shard, defer_post);
    s->defer_posted = false;
    /* Those that are woken meanwhile have their turn in the next message. */
    cnk_list batch;
    cnk_list_init(&batch);
    for (cnk_list *l; (l = cnk_list_pop_front(&s->woken));) cnk_list_push_back(&batch, l);
    for (cnk_list *l; (l = cnk_list_pop_front(&batch));) {
        transport_conn *c = CNK_CONTAINER(l, transport_conn, woken);
        pump(c, !(c->socket.watched & CHRONIK_WATCH_READ));
    }
}

/* ---- idle connections -------------------------------------------------------------------------------------------- */

/* When the connection has to go, as far as is known now; UINT64_MAX: it may stay. */
static uint64_t due_ns(const transport_conn *c) {
    const int64_t idle_ms = cnk_conf_int(c->shard->transport->rt->conf, CNK_CONF_IDLE_MS);
    const bool ends = idle_ms > 0 && idle_ms <= INT64_C(1000000) * 3600 * 24;
    const uint64_t idle = ends ? c->active_ns + (uint64_t)idle_ms * 1000000u : UINT64_MAX;
    const uint64_t shown =
        cnk_list_linked(&c->fresh) ? c->arrived_ns + (uint64_t)TRANSPORT_FRESH_MS * 1000000u : UINT64_MAX;
    return idle < shown ? idle : shown;
}

static void sweep_by(cnk_transport_shard *s, uint64_t due) {
    if (due >= s->sweep_ns) return;
    s->sweep_ns = due;
    s->loop->ops->timer_set(s->loop->self, s->sweep, due);
}

static int64_t trim(chronik_job *job) {
    (void)job;
    cnk_mem_trim();
    return CHRONIK_JOB_DONE;
}

static void trimmed(chronik_job *job) { CNK_CONTAINER(job, cnk_transport_shard, trim)->trimming = false; }

/* The allocator would keep the memory of all those handshakes. */
static void storm_end(cnk_transport_shard *s) {
    s->stormed = false;
    s->trimming = true;
    s->trim = (chronik_job){.loop = s->loop, .step = trim, .done = trimmed};
    s->transport->rt->io->jobs_ops->submit(s->transport->rt->io->jobs, CHRONIK_LANE_COMPUTE, &s->trim);
}

/* The timer stands at the earliest time at which any connection can have to go, so it hardly ever fires. */
static void sweep(void *arg) {
    cnk_transport_shard *s = arg;
    const uint64_t now = now_ns(s), soonest = now + (uint64_t)TRANSPORT_SWEEP_MS * 1000000u;
    uint64_t next = UINT64_MAX;
    s->sweep_ns = UINT64_MAX;
    if (s->stormed && s->fresh_count <= CALM_FRESH && !s->trimming) storm_end(s);
    if (s->stormed) next = soonest;
    CNK_LIST_EACH (l, &s->conns) {
        transport_conn *c = CNK_CONTAINER(l, transport_conn, link);
        const uint64_t due = due_ns(c);
        if (now >= due)
            conn_close(c, cnk_list_linked(&c->fresh) ? TRANSPORT_CLOSE_SLOW : TRANSPORT_CLOSE_IDLE);
        else if (due < next)
            next = due;
    }
    if (next != UINT64_MAX) sweep_by(s, next < soonest ? soonest : next);
}

/* ---- arriving ---------------------------------------------------------------------------------------------------- */

/* One that has shown nothing yet makes room for the next. */
static void fresh_begin(transport_conn *c) {
    cnk_transport_shard *s = c->shard;
    if (s->fresh_count >= TRANSPORT_FRESH_MAX)
        conn_close(CNK_CONTAINER(s->fresh.next, transport_conn, fresh), TRANSPORT_CLOSE_LIMIT);
    cnk_list_push_back(&s->fresh, &c->fresh);
    s->fresh_count++;
    if (s->fresh_count < STORM_FRESH) return;
    s->stormed = true;
    sweep_by(s, c->arrived_ns + (uint64_t)TRANSPORT_SWEEP_MS * 1000000u);
}

static int socket_open(transport_conn *c, const transport_arrival *a) {
    if (a->guest || !a->listener || !(a->listener->protocol & CNK_CONF_SSL))
        return cnk_net_socket_open(&c->socket, a->io, a->loop, a->fd, on_socket, c);
    c->name_rules = a->listener->name_rules;
    int rc =
        cnk_net_tls_stream_new(&a->shard->tls, a->fd, a->listener->tls, a->peer.host, (cnk_text){NULL, 0}, &c->secure);
    if (rc) return rc;
    rc = cnk_net_socket_open(&c->socket, cnk_net_tls_stream_io(c->secure), cnk_net_tls_stream_loop(c->secure), a->fd,
                             on_socket, c);
    if (rc) cnk_net_tls_stream_drop(c->secure);
    return rc;
}

static int conn_open(const transport_arrival *a, bool spare) {
    cnk_transport_shard *s = a->shard;
    transport_conn *c = cnk_calloc(1, sizeof *c);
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
    c->traffic = cnk_kafka_conn_traffic(c->kafka);
    c->of_host = !a->listener;
    c->of_tool = a->guest && cnk_text_is(a->guest->principal, CNK_TOOL_PRINCIPAL);
    if (a->guest) cnk_kafka_conn_guest(c->kafka, a->guest);
    if (a->listener) cnk_kafka_conn_door(c->kafka, &a->listener->door);
    c->named = !c->secure || a->listener->door.login;
    if (c->secure) cnk_kafka_conn_called(c->kafka, cnk_net_tls_stream_host(c->secure));
    c->spare = spare;
    if (spare) cnk_transport_conn_leave(s->transport);
    if (!has_shown(c)) fresh_begin(c);
    cnk_list_push_back(&s->conns, &c->link);
    cnk_counter_add(&s->conn_count, 1);
    cnk_counter_add(&s->accepted, 1);
    sweep_by(s, due_ns(c));
    pump(c, true);
    return 0;
}

/* Closes the oldest connection that has shown nothing, once it has had time to. False: that has freed no place within the limit. */
static bool displace(cnk_transport_shard *s) {
    transport_conn *oldest = cnk_list_empty(&s->fresh) ? NULL : CNK_CONTAINER(s->fresh.next, transport_conn, fresh);
    if (!oldest || now_ns(s) - oldest->arrived_ns < GRACE_MS * UINT64_C(1000000)) return false;

    const bool had_place = !oldest->spare;
    conn_close(oldest, TRANSPORT_CLOSE_LIMIT);
    return had_place;
}

/* Returns whether a client of this listener may turn out to be a super user. */
static bool knows_admins(const transport_listener *l) {
    const cnk_authorizer *authorizer = &l->transport->rt->authorizer;
    return authorizer->enforced && authorizer->super_users[0] && (l->door.login || (l->protocol & CNK_CONF_SSL));
}

bool cnk_transport_listener_is_served(const transport_listener *l, const cnk_transport_shard *s) {
    if (l == l->transport->listeners) return true;
    const cnk_meta_node *self = cnk_meta_node_find(cnk_shard_image(s->base->broker), s->base->rt->identity.node_id);
    return !self || cnk_meta_listener_find(self, cnk_text_of(l->title));
}

void cnk_transport_conn_arrive(const transport_arrival *a) {
    cnk_transport_shard *s = a->shard;
    const bool is_full = !s->base->draining && a->displaces && !displace(s);
    const bool spare =
        is_full && knows_admins(a->listener) && cnk_transport_spare_enter(s->transport, TRANSPORT_SPARES_MAX);
    const bool room = !s->base->draining && (!is_full || spare);
    const bool early = room && a->guest && a->listener && !cnk_transport_listener_is_served(a->listener, s);
    if (room && !early && conn_open(a, spare) == 0) return;

    if (spare) cnk_transport_spare_leave(s->transport);
    const transport_close why = s->base->draining ? TRANSPORT_CLOSE_SHUTDOWN
                                : early           ? TRANSPORT_CLOSE_CUT_OFF
                                : room            ? TRANSPORT_CLOSE_MEMORY
                                                  : TRANSPORT_CLOSE_LIMIT;
    cnk_counter_add(&s->closed_for[why], 1);
    tell_carrier(s->transport, a->io, why);
    a->io->net_ops->close(a->io->net, a->fd);
    cnk_free(a->guest);
    cnk_transport_tally_leave(s->transport, a->of_address);
    cnk_transport_conn_leave(s->transport);
    if (s->base->draining) cnk_transport_shard_check(s);
}

static void receive_newcomer(chronik_post *post) {
    newcomer *n = CNK_CONTAINER(post, newcomer, post);
    cnk_transport_conn_arrive(&n->arrival);
    cnk_free(n);
}

size_t cnk_transport_http_room(const cnk_transport *transport) {
    const uint64_t room = transport->connections_room, kafka = atomic_load(&transport->connections);
    const uint64_t left = kafka < room ? room - kafka : 0, most = left < room / 3 * 2 ? left : room / 3 * 2;
    return most < TRANSPORT_HTTP_KEPT ? TRANSPORT_HTTP_KEPT : most < SIZE_MAX ? (size_t)most : SIZE_MAX;
}

/* Kafka's and HTTP's connections share the descriptors. */
bool cnk_transport_conn_enter(cnk_transport *transport) {
    const uint64_t http = atomic_load(&transport->http->connections);
    const uint64_t others = atomic_fetch_add(&transport->connections, 1);
    if (others < atomic_load(&transport->connections_max) &&
        (http <= TRANSPORT_HTTP_KEPT || others + http - TRANSPORT_HTTP_KEPT < transport->connections_room))
        return true;
    cnk_transport_conn_leave(transport);
    return false;
}

void cnk_transport_conn_leave(cnk_transport *transport) { atomic_fetch_sub(&transport->connections, 1); }

bool cnk_transport_spare_enter(cnk_transport *transport, size_t most) {
    if (atomic_fetch_add(&transport->spares, 1) < most) return true;

    cnk_transport_spare_leave(transport);
    return false;
}

void cnk_transport_spare_leave(cnk_transport *transport) { atomic_fetch_sub(&transport->spares, 1); }

int cnk_transport_conn_send(const transport_arrival *a) {
    newcomer *n = cnk_malloc(sizeof *n);
    if (!n) return CHRONIK_ENOMEM;
    *n = (newcomer){.post = {NULL, receive_newcomer}, .arrival = *a};
    a->shard->loop->ops->post(a->shard->loop->self, &n->post);
    return 0;
}

static void turn_away(cnk_transport *transport, int fd, transport_close why) {
    cnk_counter_add(&transport->shards[0].closed_for[why], 1);
    transport->rt->io->net_ops->close(transport->rt->io->net, fd);
}

/* All places are taken. Counts one more connection, if it may take a stranger's place or become a spare. NULL: neither. */
static cnk_transport_shard *enter_instead(const transport_listener *listener) {
    cnk_transport *transport = listener->transport;
    cnk_transport_shard *most = &transport->shards[0];
    cnk_problem_raise(transport->rt->problems, CNK_PROBLEM_CONNECTIONS, "limit",
                      "the limit of %llu connections is reached, so new ones are closed at once",
                      (unsigned long long)transport->connections_max);
    for (size_t i = 1; i < transport->rt->shard_count; i++)
        if (transport->shards[i].fresh_count > most->fresh_count) most = &transport->shards[i];
    if (most->fresh_count == 0 && !knows_admins(listener)) return NULL;
    if (transport->connections >= transport->connections_max + DISPLACING_MAX) {
        if (!knows_admins(listener)) return NULL;
        most = &transport->shards[0]; /* it decides at once, so no more sockets are on their way */
    }
    atomic_fetch_add(&transport->connections, 1);
    return most;
}

void cnk_transport_conn_accept(const transport_listener *listener, int fd, const chronik_address *local,
                               const chronik_address *peer) {
    cnk_transport *transport = listener->transport;
    const cnk_text address = {peer->host, strlen(peer->host)};
    if (cnk_transport_limit_quota(transport, fd, peer->host)) {
        cnk_counter_add(&transport->shards[0].closed_for[tell_limit(&transport->shards[0], CHRONIK_EBUSY, address,
                                                                    "its connection_creation_rate")],
                        1);
        return;
    }
    const bool full = !cnk_transport_conn_enter(transport);
    cnk_transport_shard *s = full ? enter_instead(listener) : cnk_transport_shard_next(transport);
    if (!s) {
        turn_away(transport, fd, TRANSPORT_CLOSE_LIMIT);
        return;
    }
    transport_arrival a = {.shard = s,
                           .io = transport->rt->io,
                           .loop = s->loop,
                           .fd = fd,
                           .local = *local,
                           .peer = *peer,
                           .listener = listener,
                           .displaces = full};
    int rc = cnk_transport_limit_address(transport, peer->host, &a.of_address);
    if (!rc && s->base->index == 0)
        cnk_transport_conn_arrive(&a);
    else if (!rc)
        rc = cnk_transport_conn_send(&a);
    if (!rc) return;
    cnk_transport_tally_leave(transport, a.of_address);
    cnk_transport_conn_leave(transport);
    turn_away(transport, fd, tell_limit(&transport->shards[0], rc, address, "max.connections.per.ip"));
}

/* ---- a shard's connections --------------------------------------------------------------------------------------- */

static void on_tls_refused(void *arg, const char *why) { log_refusal(arg, why); }

static void on_tls_freed(void *arg) { cnk_transport_shard_check(arg); }

int cnk_transport_shard_conns_init(cnk_transport_shard *s) {
    s->loop = s->base->loop;
    s->tls = (cnk_net_tls_group){.io = s->transport->rt->io,
                                 .loop = s->loop,
                                 .certificates = s->transport->certificates,
                                 .refused = on_tls_refused,
                                 .freed = on_tls_freed,
                                 .arg = s};
    cnk_list_init(&s->conns);
    cnk_list_init(&s->woken);
    cnk_list_init(&s->fresh);
    s->sweep_ns = UINT64_MAX;
    s->defer_post.run = pump_woken;
    return s->loop->ops->timer_new(s->loop->self, sweep, s, &s->sweep);
}

void cnk_transport_shard_each_client(const cnk_transport_shard *s, cnk_net_client_visit *visit, void *arg) {
    CNK_LIST_EACH (l, &s->conns) {
        const transport_conn *c = CNK_CONTAINER(l, transport_conn, link);
        cnk_net_client client = cnk_kafka_conn_client(c->kafka);

        client.tls = c->secure != NULL;
        if (c->of_host) client.listener = cnk_text_of(c->of_tool ? cnk_transport_tool_listener : "host");
        if (!c->named || !has_shown(c)) client.user = cnk_text_of(NULL);
        visit(arg, &client, c->traffic);
    }
}

void cnk_transport_shard_drain(cnk_transport_shard *s) {
    s->base->draining = true;
    /* pump closes those that have nothing under way, and stops reading from the others. */
    CNK_LIST_EACH (l, &s->conns) pump(CNK_CONTAINER(l, transport_conn, link), false);
}

void cnk_transport_shard_close_all(cnk_transport_shard *s) {
    CNK_LIST_EACH (l, &s->conns) conn_close(CNK_CONTAINER(l, transport_conn, link), TRANSPORT_CLOSE_SHUTDOWN);
}

void cnk_transport_shard_check(cnk_transport_shard *s) {
    if (!s->base->draining || s->closed) return;
    if (!cnk_list_empty(&s->conns) || s->tls.count > 0 || s->trimming || cnk_kafka_conn_count(s->kafka) ||
        !cnk_kafka_quiesce(s->kafka) ||
        (s == &s->transport->shards[0] &&
         (!cnk_net_certificates_settle(s->transport->certificates) || !cnk_runtime_audit_settled(s->transport->rt))))
        return;
    s->closed = true;
    cnk_transport_shard_free(s);
    s->transport->shard_closed(s->base);
}

void cnk_transport_shard_free(cnk_transport_shard *s) {
    if (s->sweep) s->loop->ops->timer_free(s->loop->self, s->sweep);
    s->sweep = NULL;
    cnk_kafka_free(s->kafka);
    s->kafka = NULL;
}
