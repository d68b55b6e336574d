/* Connections between the nodes of a cluster: sockets for cluster/link.c. This node opens two to each other one and sends on them alone; what others
 * have opened it reads. Shard 0 accepts all of them, and dials those between the nodes. peer_pairs.c dials those between shards.
 *
 *     dial ─ a job connects ─► open ─ broken ─► dial again: at once, then after pauses that double up to REDIAL_MS
 *
 * The third connection, `calls`, is dialled only while calls wait for it. A stopping node still dials it, to finish its own operations.
 *
 * A node that refuses a connection has no process any more: its partitions are to get other leaders at once. A dying process may still take
 * the first new connection, so the second try comes soon.
 *
 * A node may have two addresses: the one in cluster.peers, and the one at which it was let in or has moved to. Either may be out of date, so they are tried in
 * turn until the node has answered at one. A dial ends when its node has left the cluster, and is used again for a later node.
 *
 * DNS may give a restarted node's old IP for a while. So the source of its own, authenticated connection is tried in turn with the name.
 * The greeting and the certificate's name are checked there as anywhere.
 *
 * With TLS (net/tls_stream.c) a connection is the same, with another io and another loop beneath its socket. Who dials chooses the channel, by what the
 * last try has shown (cluster/channel.h). Who accepts sees it from the first bytes. */
#include "node/transport/peer.h"

#include <stdio.h>
#include <string.h>

#include "node/runtime/state.h"
#include "node/transport/peer_conn.h"
#include "node/transport/peer_pairs.h"
#include "node/transport/peer_security.h"
#include "node/transport/transport.h"
#include "platform/base/backoff.h"
#include "platform/base/mem.h"
#include "platform/net/certificates.h"
#include "platform/net/socket.h"
#include "platform/net/tls_stream.h"
#include "platform/tls/self_signed.h"
#include "replication/cluster/calls.h"
#include "replication/cluster/memory.h"
#include "replication/cluster/pairs.h"
#include "replication/replica/stages.h"

enum {
    REDIAL_FIRST_MS = 5,
    REDIAL_MS = 200,
    TELL_MS = 5000, /* without an answer, until the log names the address */
    NO_NODE = -1,
    TURN_BYTES = 4 << 20,
    STRANGERS_MAX = 64 /* connections whose other end has not proved yet that it is a node */
};

typedef struct dial {
    chronik_job job;
    cnk_list link;
    transport_peers *peers;
    cnk_voter who; /* node NO_NODE: the dial is free. Directory zero: not known yet */
    cnk_peer_link_class class_;
    address listed, admitted; /* in cluster.peers; in the metadata */
    address at;               /* of this try; the job reads it */
    chronik_address via;      /* the IP that this try takes in place of at.host; host "": none */
    bool settled;             /* the node has answered at this address */
    bool refused;             /* the try before this one */
    bool logged;              /* that the node does not answer */
    uint64_t failing_ns;      /* since when; 0: the last try has succeeded */
    chronik_timer *timer;
    peer_conn *conn;   /* NULL: there is none */
    bool busy;         /* the job is under way */
    uint32_t pause_ms; /* before the next try */
    int code, fd;
} dial;

static bool is_quiet(const dial *d) {
    return d->class_ == CNK_PEER_LINK_CALLS ? d->peers->calls_quiet : d->peers->quiet;
}

static bool is_wanted(const dial *d) {
    return d->class_ != CNK_PEER_LINK_CALLS || cnk_calls_wanted(d->peers->cluster, d->who.node);
}

static void redial(dial *d) {
    const chronik_loop *loop = d->peers->loop;
    const uint32_t ms = d->pause_ms;
    d->pause_ms = (uint32_t)cnk_backoff_next(ms, REDIAL_FIRST_MS, REDIAL_MS);
    if (!is_quiet(d))
        loop->ops->timer_set(loop->self, d->timer, loop->ops->now_ns(loop->self) + ms * UINT64_C(1000000));
}

/* ---- addresses -------------------------------------------------------------------------------------------------------- */

static address address_of(cnk_peer_link_class class_, const char *host, uint16_t wal, uint16_t raft) {
    address a = {.port = class_ == CNK_PEER_LINK_FAST ? raft : wal};
    snprintf(a.host, sizeof a.host, "%s", host);
    return a;
}

static bool same_address(const address *a, const address *b) {
    return a->port == b->port && strcmp(a->host, b->host) == 0;
}

static bool has_two_addresses(const dial *d) {
    return d->listed.host[0] && d->admitted.host[0] && !same_address(&d->listed, &d->admitted);
}

static void choose_address(dial *d) {
    if (d->settled) return;
    const bool admitted = !d->listed.host[0] || (has_two_addresses(d) && same_address(&d->at, &d->listed));
    const cnk_channel channel = d->at.channel;
    d->at = admitted ? d->admitted : d->listed;
    d->at.channel = channel;
}

/* The oldest link `fast` on which the node has proved the secret. NULL: none is open. */
static const peer_conn *incoming(const transport_peers *p, int32_t node) {
    CNK_LIST_EACH (l, &p->conns) {
        const peer_conn *c = CNK_CONTAINER(l, peer_conn, link);
        if (cnk_peer_link_proven_dialler(c->to) == node) return c;
    }
    return NULL;
}

static void choose_route(dial *d) {
    if (d->via.host[0] && d->failing_ns == 0) return; /* it has answered there */
    const peer_conn *in = d->failing_ns != 0 && !d->via.host[0] ? incoming(d->peers, d->who.node) : NULL;
    d->via = in && strcmp(in->source.host, d->at.host) != 0 ? in->source : (chronik_address){.port = 0};
    if (!d->via.host[0]) choose_address(d);
}

/* Logs the address once for each outage. */
static void try_failed(dial *d) {
    const chronik_loop *loop = d->peers->loop;
    const uint64_t now = loop->ops->now_ns(loop->self);
    char second[sizeof d->at.host + 16] = "";
    if (d->class_ == CNK_PEER_LINK_CALLS) return; /* `bulk` has the same address */
    if (d->failing_ns == 0) d->failing_ns = now;
    if (d->logged || d->peers->quiet || now - d->failing_ns < TELL_MS * UINT64_C(1000000)) return;
    if (d->class_ != CNK_PEER_LINK_FAST && !cnk_cluster_up(d->peers->cluster, d->who.node))
        return; /* one line is enough */
    const address *other = same_address(&d->at, &d->listed) ? &d->admitted : &d->listed;
    if (!d->settled && has_two_addresses(d)) snprintf(second, sizeof second, " or %s:%u", other->host, other->port);
    d->logged = true;
    cnk_runtime_log(
        d->peers->transport->rt, CHRONIK_LOG_WARN,
        "node %d does not answer at %s:%u%s. Start it, or check the network. If it has a new address, put that "
        "into cluster.peers on all nodes. If it runs without cluster.peers, stop it: it is a cluster of its own, "
        "and takes clients' records",
        (int)d->who.node, d->at.host, d->at.port, second);
}

static void try_succeeded(peer_conn *c) {
    c->answered = true;
    if (!c->dial->via.host[0]) c->dial->settled = true;
    c->dial->logged = false;
    c->dial->failing_ns = 0;
    cnk_transport_pairs_route(c->peers, c->dial->who.node, c->dial->class_, &c->dial->at, &c->dial->via);
}

/* ---- bytes ------------------------------------------------------------------------------------------------------------ */

static void conn_close(peer_conn *c) {
    dial *d = c->dial;
    const chronik_loop *loop = c->peers->loop;
    const bool soon = loop->ops->now_ns(loop->self) - c->since_ns < REDIAL_MS * UINT64_C(1000000);
    cnk_list_remove(&c->link);
    cnk_list_remove(&c->woken);
    if (d) d->at.channel = cnk_peer_link_next_channel(c->to);
    cnk_peer_link_close(c->to);
    cnk_net_socket_close(&c->socket);
    if (d && !c->answered) try_failed(d);
    cnk_free(c);
    if (d) {
        d->conn = NULL;
        if (!soon) d->pause_ms = 0;
        redial(d);
    }
}

/* The node comes from a new IP while its old connection is open: its machine has vanished without closing any. The connections
 * to the old IP would stay until TCP gives up, since the node's beats arrive again. */
static void leave_old_ip(const peer_conn *c) {
    const int32_t node = cnk_peer_link_proven_dialler(c->to);
    const peer_conn *old = node < 0 ? NULL : incoming(c->peers, node);
    if (old == NULL || strcmp(old->source.host, c->source.host) == 0) return;
    CNK_LIST_EACH (l, &c->peers->dials) {
        dial *d = CNK_CONTAINER(l, dial, link);
        if (d->who.node != node || d->conn == NULL) continue;
        conn_close(d->conn);
        d->via = c->source;
    }
}

/* False: the connection is broken. */
static bool send_all(peer_conn *c, bool *ret_blocked) {
    struct iovec iov[TRANSPORT_IOV_MAX];
    for (int n; !*ret_blocked && (n = cnk_peer_link_send(c->to, iov, TRANSPORT_IOV_MAX)) > 0;) {
        size_t all = 0;
        for (int i = 0; i < n; i++) all += iov[i].iov_len;
        const ssize_t sent = cnk_net_socket_send(&c->socket, iov, n);
        if (sent < 0) return false;
        cnk_peer_link_sent(c->to, (size_t)sent);
        *ret_blocked = (size_t)sent < all;
    }
    return true;
}

static void on_wake(void *arg);
static void on_socket(void *arg, unsigned events);

/* `host`: that was dialled; NULL: the connection was accepted. The descriptor stays the caller's where this fails. */
static int socket_open_secure(peer_conn *c, int fd, const char *host, cnk_text first) {
    cnk_net_tls_stream *secure;
    cnk_net_tls *context;
    int rc = cnk_transport_peer_tls_take(c->peers->transport, c->channel, host != NULL, &context);
    if (rc) return rc;

    rc = cnk_net_tls_stream_of_node(&c->peers->tls, fd, context,
                                    host ? cnk_transport_peer_tls_host(c->channel, host) : NULL,
                                    host ? host : "another node", first, &secure);
    cnk_net_tls_drop(context);
    if (rc) return rc;

    rc = cnk_net_socket_open(&c->socket, cnk_net_tls_stream_io(secure), cnk_net_tls_stream_loop(secure), fd, on_socket,
                             c);
    if (rc)
        cnk_net_tls_stream_drop(secure);
    else
        c->secure = secure;
    return rc;
}

/* The first bytes are TLS: they go there. */
static bool go_secure(peer_conn *c, cnk_text first) {
    cnk_net_socket plain = c->socket;
    plain.loop->ops->watch_free(plain.loop->self, plain.watch);
    if (socket_open_secure(c, plain.fd, NULL, first) == 0) return true;
    c->socket = plain;
    c->socket.watch = NULL;
    return false;
}

/* The first plaintext has come, so a handshake is over. A key that cannot be hashed stays zero, which no greeting names. */
static void protect(peer_conn *c) {
    cnk_protection protection = {.channel = c->channel};
    const uint8_t *der;
    const ssize_t len = c->channel == CNK_CHANNEL_KEYS ? cnk_net_tls_stream_peer(c->secure, &der) : 0;
    if (len > 0) protection.shown = cnk_tls_fingerprint(der, (size_t)len);

    cnk_peer_link_protection_set(c->to, protection);
    c->fresh = false;
}

static void run_moved(chronik_post *post) {
    peer_conn *c = CNK_CONTAINER(post, peer_conn, move);
    transport_peers *p = c->peers;
    if (c->secure)
        cnk_net_tls_stream_enter(c->secure, &p->tls);
    else
        c->socket.loop = p->loop;
    const cnk_net_socket unwatched = c->socket;
    cnk_list_push_back(&p->conns, &c->link);
    cnk_pair_adopt(p->cluster, c->to);
    if (cnk_net_socket_open(&c->socket, unwatched.io, unwatched.loop, unwatched.fd, on_socket, c) == 0) return;
    c->socket = unwatched;
    conn_close(c);
}

/* Gives socket, TLS session and link to the shard that is meant. */
static void move(peer_conn *c) {
    transport_peers *to = c->peers->transport->shards[cnk_pair_destination(c->to)].links;
    cnk_net_socket_watch(&c->socket, 0);
    if (c->secure && !cnk_net_tls_stream_idle(c->secure)) {
        on_wake(c);
        return;
    }
    c->socket.loop->ops->watch_free(c->socket.loop->self, c->socket.watch);
    c->socket.watch = NULL;
    if (c->secure) cnk_net_tls_stream_leave(c->secure);
    cnk_list_remove(&c->link);
    cnk_list_remove(&c->woken);
    c->peers = to;
    c->move.run = run_moved;
    to->loop->ops->post(to->loop->self, &c->move);
}

/* After its greeting such a connection receives nothing but its end, and the socket tells of that. */
static bool only_sends(const peer_conn *c) { return c->one_way && cnk_peer_link_known(c->to); }

/* The connection may be gone afterwards. */
static void pump(peer_conn *c, bool woken) {
    bool blocked = false;
    size_t taken = 0;
    void *to;
    size_t room;
    if (!send_all(c, &blocked)) goto close;
    while (!(woken && only_sends(c)) && cnk_peer_link_space(c->to, &to, &room)) {
        if (taken >= TURN_BYTES) {
            on_wake(c); /* after the others */
            break;
        }
        const ssize_t got = cnk_net_socket_receive(&c->socket, to, room);
        if (got < 0) goto close;
        if (got == 0) break;
        if (c->fresh && !c->secure && !c->dial && !c->of_pair) {
            const cnk_text first = {to, (size_t)got};
            c->channel = cnk_transport_peer_channel_of(c->peers->transport, first);
            if (c->channel != CNK_CHANNEL_CLEAR && !go_secure(c, first)) goto close;
            if (c->secure) break;
        }
        if (c->fresh) protect(c);
        taken += (size_t)got;
        cnk_peer_link_added(c->to, (size_t)got);
        if ((size_t)got < room) break;
    }
    if (!send_all(c, &blocked) || cnk_peer_link_over(c->to)) goto close;
    if (cnk_pair_destination(c->to) >= 0) {
        move(c);
        return;
    }
    if (c->dial && !c->answered && cnk_peer_link_known(c->to)) try_succeeded(c);
    if (!c->dial && !c->identified && cnk_peer_link_known(c->to)) {
        c->identified = true;
        leave_old_ip(c);
        cnk_transport_peer_hold(c->peers);
    }
    const bool reads = cnk_peer_link_space(c->to, &to, &room);
    cnk_net_socket_watch(&c->socket,
                         (reads ? (unsigned)CHRONIK_WATCH_READ : 0u) | (blocked ? (unsigned)CHRONIK_WATCH_WRITE : 0u));
    return;
close:
    conn_close(c);
}

static void run_woken(chronik_post *post) {
    transport_peers *p = CNK_CONTAINER(post, transport_peers, post);
    cnk_list batch;
    p->posted = false;
    cnk_list_init(&batch);
    for (cnk_list *l; (l = cnk_list_pop_front(&p->woken));) cnk_list_push_back(&batch, l);
    for (cnk_list *l; (l = cnk_list_pop_front(&batch));) pump(CNK_CONTAINER(l, peer_conn, woken), true);
}

static void on_wake(void *arg) {
    peer_conn *c = arg;
    transport_peers *p = c->peers;
    if (!cnk_list_linked(&c->woken)) cnk_list_push_back(&p->woken, &c->woken);
    if (p->posted) return;
    p->posted = true;
    cnk_stages_defer(p->stages, CNK_STAGE_NODES, &p->post);
}

static void on_socket(void *arg, unsigned events) {
    if (events & CHRONIK_WATCH_FAILED)
        conn_close(arg);
    else
        pump(arg, false);
}

/* ---- connections ------------------------------------------------------------------------------------------------------- */

/* `at`: that was dialled, by `d` or for `pair`; NULL: the connection was accepted. */
static peer_conn *conn_new(transport_peers *p, dial *d, const cnk_pair_target *pair, const address *at, int fd) {
    peer_conn *c = cnk_calloc(1, sizeof *c);
    int rc = c ? 0 : CHRONIK_ENOMEM;
    if (!rc) {
        const chronik_loop *loop = p->loop;
        c->peers = p;
        c->dial = d;
        c->of_pair = pair != NULL;
        c->one_way = d ? d->class_ != CNK_PEER_LINK_CALLS : pair && pair->class_ != CNK_PEER_LINK_CALLS;
        c->fresh = true;
        c->channel = at ? at->channel : CNK_CHANNEL_CLEAR;
        c->since_ns = loop->ops->now_ns(loop->self);
        rc = d      ? cnk_peer_link_dialled(p->cluster, d->who.node, d->class_, on_wake, c, &c->to)
             : pair ? cnk_pair_dialled(p->cluster, *pair, on_wake, c, &c->to)
                    : cnk_peer_link_accepted(p->cluster, on_wake, c, &c->to);
    }
    if (!rc) {
        cnk_peer_link_protection_set(c->to, (cnk_protection){.channel = c->channel});
        rc = c->channel != CNK_CHANNEL_CLEAR
                 ? socket_open_secure(c, fd, at->host, (cnk_text){NULL, 0})
                 : cnk_net_socket_open(&c->socket, p->transport->rt->io, p->loop, fd, on_socket, c);
        if (rc) cnk_peer_link_close(c->to);
    }
    if (rc) {
        p->transport->rt->io->net_ops->close(p->transport->rt->io->net, fd);
        cnk_free(c);
        return NULL;
    }
    cnk_list_push_back(&p->conns, &c->link);
    on_wake(c);
    return c;
}

void cnk_transport_peer_connected(transport_peers *p, cnk_pair_target target, const address *at, int fd) {
    (void)conn_new(p, NULL, &target, at, fd); /* else the cluster asks again */
}

/* One more takes the place of the oldest. After a start, all links of all other nodes come at once. */
static void limit_strangers(transport_peers *p) {
    peer_conn *oldest = NULL;
    size_t count = 0;
    CNK_LIST_EACH (l, &p->conns) {
        peer_conn *c = CNK_CONTAINER(l, peer_conn, link);
        if (c->dial || c->of_pair || cnk_peer_link_known(c->to)) continue;
        if (count++ == 0) oldest = c;
    }
    if (oldest && count >= STRANGERS_MAX && count >= cnk_pairs_links_max(p->cluster)) conn_close(oldest);
}

void cnk_transport_peer_accept(cnk_transport *transport, int fd, const chronik_address *source) {
    if (transport->links == NULL || transport->links->closing) {
        transport->rt->io->net_ops->close(transport->rt->io->net, fd);
        return;
    }
    limit_strangers(transport->links);
    peer_conn *c = conn_new(transport->links, NULL, NULL, NULL, fd);
    if (c == NULL) return;
    c->source = *source;
    cnk_peer_link_source_set(c->to, c->source.host);
}

static int64_t dial_step(chronik_job *job) {
    dial *d = CNK_CONTAINER(job, dial, job);
    const chronik_io *io = d->peers->transport->rt->io;
    d->code = io->net_ops->connect(io->net, d->via.host[0] ? d->via.host : d->at.host, d->at.port, PEER_CONNECT_MS,
                                   NULL, &d->fd);
    return CHRONIK_JOB_DONE;
}

static void dial_done(chronik_job *job) {
    dial *d = CNK_CONTAINER(job, dial, job);
    transport_peers *p = d->peers;
    const bool refused = d->code == CHRONIK_ECLOSED && d->class_ != CNK_PEER_LINK_CALLS;
    d->busy = false;
    p->busy--;
    if (d->code == 0 && (p->closing || (is_quiet(d) && d->at.channel != CNK_CHANNEL_CLEAR)))
        p->transport->rt->io->net_ops->close(p->transport->rt->io->net, d->fd);
    else if (d->code == 0)
        d->conn = conn_new(p, d, NULL, &d->at, d->fd);
    else if (refused && !p->closing && (d->settled || d->refused || !has_two_addresses(d)))
        cnk_cluster_refused(p->cluster, d->who.node);
    d->refused = refused;
    if (d->code != 0) try_failed(d);
    if (d->conn == NULL && d->class_ == CNK_PEER_LINK_CALLS && !p->closing)
        cnk_calls_dial_failed(p->cluster, d->who.node);
    if (d->conn == NULL) redial(d);
}

static void dial_now(void *arg) {
    dial *d = arg;
    const chronik_io *io = d->peers->transport->rt->io;
    if (d->busy || d->conn || is_quiet(d)) return;
    if (!cnk_cluster_has(d->peers->cluster, d->who.node)) {
        d->who.node = NO_NODE;
        return;
    }
    if (!is_wanted(d)) return;
    choose_route(d);
    d->busy = true;
    d->peers->busy++;
    d->job = (chronik_job){.loop = d->peers->loop, .step = dial_step, .done = dial_done};
    io->jobs_ops->submit(io->jobs, CHRONIK_LANE_REMOTE, &d->job);
}

/* ---- life --------------------------------------------------------------------------------------------------------------- */

static dial *dial_find(const transport_peers *p, int32_t id, cnk_peer_link_class class_) {
    CNK_LIST_EACH (l, &p->dials) {
        dial *d = CNK_CONTAINER(l, dial, link);
        if (d->who.node == id && d->class_ == class_) return d;
    }
    return NULL;
}

/* A dial without a node. NULL: no memory. */
static dial *dial_take(transport_peers *p, cnk_peer_link_class class_) {
    const chronik_loop *loop = p->loop;
    CNK_LIST_EACH (l, &p->dials) { /* an idle dial of `calls` has no timer that would notice its node's leaving */
        dial *idle = CNK_CONTAINER(l, dial, link);
        if (!idle->busy && !idle->conn && !cnk_cluster_has(p->cluster, idle->who.node) && !is_wanted(idle))
            idle->who.node = NO_NODE;
    }
    dial *d = dial_find(p, NO_NODE, class_);
    if (d) {
        *d = (dial){.link = d->link, .timer = d->timer};
    } else {
        d = cnk_calloc(1, sizeof *d);
        if (d == NULL || loop->ops->timer_new(loop->self, dial_now, d, &d->timer) != 0) {
            cnk_free(d);
            return NULL;
        }
        cnk_list_push_back(&p->dials, &d->link);
    }
    d->peers = p;
    d->class_ = class_;
    d->who.node = NO_NODE;
    d->at.channel = p->transport->claim.choice;
    return d;
}

static address listed_address(const cnk_transport *transport, int32_t id, cnk_peer_link_class class_) {
    for (const cnk_conf_peer *to = transport->peers; to < transport->peers + transport->rt->peer_count; to++)
        if (to->id == id) return address_of(class_, to->host, to->wal, to->raft);
    return (address){.port = 0};
}

/* Begins to dial the node, or notes its new address. */
static int dial_node(transport_peers *p, const cnk_meta_node *other, cnk_peer_link_class class_) {
    address listed = listed_address(p->transport, other->who.node, class_);
    const address admitted = address_of(class_, other->link.host, other->link.wal, other->link.raft);
    if (!listed.host[0] && !admitted.host[0]) /* a founder that this node's list leaves out */
        listed = address_of(class_, other->own.host, other->own.wal, other->own.raft);
    if (!listed.host[0] && !admitted.host[0]) return 0;
    dial *d = dial_find(p, other->who.node, class_);
    if (d == NULL) {
        d = dial_take(p, class_);
        if (d == NULL) return CHRONIK_ENOMEM;
        redial(d);
    }
    const bool replaced =
        !cnk_uuid_is_zero(&d->who.directory) && !cnk_uuid_equal(&d->who.directory, &other->who.directory);
    if (replaced || !same_address(&d->admitted, &admitted)) d->settled = false;
    d->who = other->who;
    d->listed = listed;
    d->admitted = admitted;
    return 0;
}

static int dial_all(transport_peers *p, const cnk_meta_node *other) {
    int rc = 0;
    for (int l = 0; l < CNK_PEER_LINK_CLASSES && rc == 0; l++) rc = dial_node(p, other, (cnk_peer_link_class)l);
    return rc;
}

/* The callers pause between their tries, so the dial begins at once. It goes where `bulk` has found the node. */
static void on_calls_wanted(void *arg, int32_t node) {
    const transport_peers *p = arg;
    const chronik_loop *loop = p->loop;
    const dial *bulk = dial_find(p, node, CNK_PEER_LINK_BULK);
    dial *d = dial_find(p, node, CNK_PEER_LINK_CALLS);
    if (d == NULL || d->busy) return;
    d->settled = bulk && bulk->settled;
    d->via = bulk && bulk->failing_ns == 0 ? bulk->via : (chronik_address){.port = 0};
    if (bulk && (d->settled || d->via.host[0])) d->at = bulk->at;
    if (bulk) d->at.channel = bulk->at.channel;
    loop->ops->timer_set(loop->self, d->timer, loop->ops->now_ns(loop->self));
}

/* After a failure, the next change of the metadata tries again. */
void cnk_transport_peer_met(cnk_transport *transport, const cnk_meta_node *other) {
    if (transport->links && !transport->links->closing && dial_all(transport->links, other) != 0)
        cnk_runtime_log(transport->rt, CHRONIK_LOG_ERROR,
                        "out of memory for the connections to node %d; restart this node", (int)other->who.node);
}

static void on_tls_refused(void *arg, const char *why) {
    const cnk_net_tls_group *clients = &((const cnk_transport_shard *)arg)->tls;
    clients->refused(clients->arg, why);
}

static void on_tls_freed(void *arg) { cnk_transport_peer_hold(((const cnk_transport_shard *)arg)->links); }

static int shard_open(cnk_transport_shard *s) {
    transport_peers *p = s->links = cnk_calloc(1, sizeof *p);
    if (!p) return CHRONIK_ENOMEM;
    p->transport = s->transport;
    p->loop = s->loop;
    p->stages = cnk_shard_stages(s->base->broker);
    p->cluster = cnk_shard_cluster(s->base->broker);
    cnk_cluster_catch_up_limit(p->cluster, cnk_budget_catch_up_bytes(&s->transport->rt->budget));
    /* Counted apart: they outlive the shard's clients. */
    p->tls = (cnk_net_tls_group){s->tls.io, s->loop, s->tls.certificates, on_tls_refused, on_tls_freed, s, 0};
    p->post.run = run_woken;
    cnk_list_init(&p->conns);
    cnk_list_init(&p->dials);
    cnk_list_init(&p->woken);
    cnk_transport_pairs_open(p);
    return 0;
}

int cnk_transport_peers_open(cnk_transport *transport) {
    int rc = 0;
    if (transport->rt->peer_count == 0) return 0;
    for (size_t i = 0; i < transport->rt->shard_count; i++)
        if (shard_open(&transport->shards[i]) != 0) return CHRONIK_ENOMEM;
    transport_peers *p = transport->links = transport->shards[0].links;
    cnk_calls_dialler_set(p->cluster, on_calls_wanted, p);
    int32_t others[CNK_CLUSTER_NODES_MAX];
    const size_t count = cnk_cluster_others(p->cluster, others);
    for (size_t i = 0; i < count && rc == 0; i++) {
        const cnk_meta_node *known = cnk_broker_node_newest(transport->rt->broker, others[i]);
        rc = dial_all(p, known ? known : &(cnk_meta_node){.who.node = others[i]});
    }
    return rc;
}

static bool is_in_handshake(const peer_conn *c) { return c->secure && !cnk_net_tls_stream_open(c->secure); }

/* Handshakes are jobs, which must not begin any more. */
void cnk_transport_peers_quiet(cnk_transport *transport) {
    if (!transport->links) return;
    transport->links->quiet = true;
    CNK_LIST_EACH (l, &transport->links->conns) {
        peer_conn *c = CNK_CONTAINER(l, peer_conn, link);
        if (is_in_handshake(c) && (c->dial == NULL || is_quiet(c->dial))) conn_close(c);
    }
}

void cnk_transport_peers_calls_quiet(cnk_transport *transport) {
    transport_peers *p = transport->links;
    if (!p) return;
    p->calls_quiet = true;
    cnk_calls_dialler_set(p->cluster, NULL, NULL);
}

static void shard_close(transport_peers *p) {
    if (p->closing) return;
    p->closing = true;
    CNK_LIST_EACH (l, &p->conns) conn_close(CNK_CONTAINER(l, peer_conn, link));
    CNK_LIST_EACH (l, &p->dials) p->loop->ops->timer_free(p->loop->self, CNK_CONTAINER(l, dial, link)->timer);
}

static void run_close(chronik_post *post) { shard_close(CNK_CONTAINER(post, transport_peers, close_post)); }

/* The message to a shard comes after all connections that are on their way there. */
void cnk_transport_peers_close(cnk_transport *transport) {
    if (!transport->links || transport->links->closing) return;
    transport->links->quiet = true;
    cnk_transport_peers_calls_quiet(transport);
    shard_close(transport->links);
    for (size_t i = 1; i < transport->rt->shard_count; i++) {
        transport_peers *p = transport->shards[i].links;
        p->close_post.run = run_close;
        p->loop->ops->post(p->loop->self, &p->close_post);
    }
}

/* What is closed lives on while a job has it. */
static bool is_busy(transport_peers *p) {
    size_t secure = 0;
    CNK_LIST_EACH (l, &p->conns) {
        const peer_conn *c = CNK_CONTAINER(l, peer_conn, link);
        if ((c->dial || c->of_pair) && is_in_handshake(c)) return true; /* its next step is a job */
        secure += c->secure != NULL;
    }
    return p->busy > 0 || p->tls.count > secure;
}

bool cnk_transport_peers_busy(const cnk_transport *transport) { return transport->links && is_busy(transport->links); }

/* The node's stop asks only shard 0. The other shards hold the broker's stop. */
void cnk_transport_peer_hold(transport_peers *p) {
    if (p == p->transport->links || p->closing || p->holds == is_busy(p)) return;
    p->holds = !p->holds;
    cnk_pairs_hold(p->cluster, p->holds);
}

void cnk_transport_peers_free(cnk_transport *transport) {
    if (transport->links) transport->links->quiet = true;
    cnk_transport_peers_calls_quiet(transport);
    for (size_t i = transport->rt->shard_count; i-- > 0;) {
        transport_peers *p = transport->shards[i].links;
        if (!p) continue;
        shard_close(p);
        cnk_transport_pairs_free(p);
        for (cnk_list *l; (l = cnk_list_pop_front(&p->dials));) cnk_free(CNK_CONTAINER(l, dial, link));
        cnk_free(p);
        transport->shards[i].links = NULL;
    }
    transport->links = NULL;
}
