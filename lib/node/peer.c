/* Connections between the nodes of a cluster: sockets for cluster/link.c. This node opens two to each other one and sends on them alone; what others
 * have opened it reads. All of them are shard 0's.
 *
 *     dial ─ a job connects ─► open ─ broken ─► dial again: at once, then after pauses that double up to REDIAL_MS
 *
 * A node that refuses a connection has no process any more: its partitions are to get other leaders at once. A dying process may still take
 * the first new connection, so the second try comes soon.
 *
 * With TLS (secure.c) a connection is the same, with another io and another loop beneath its socket. Who dials chooses; who accepts sees it from the
 * first bytes. */
#include <stdio.h>

#include "base/mem.h"
#include "cluster/cluster.h"
#include "node/arrival.h"

enum {
    REDIAL_FIRST_MS = 5,
    REDIAL_MS = 200,
    CONNECT_MS = 1000,
    TURN_BYTES = 4 << 20,
    STRANGERS_MAX = 64 /* connections whose other end has not proved yet that it is a node */
};

typedef struct node_peers node_peers;

typedef struct peer_conn {
    cnk_list link, woken;
    node_peers *peers;
    struct dial *dial; /* NULL: the other node has opened it */
    node_socket socket;
    cnk_link *to;
    uint64_t since_ns;
    bool fresh;          /* accepted, and nothing received yet: it may speak TLS */
    node_secure *secure; /* NULL: without TLS */
} peer_conn;

typedef struct dial {
    chronik_job job;
    node_peers *peers;
    int32_t node;
    cnk_link_class class_;
    char host[256];
    uint16_t port;
    chronik_timer *timer;
    peer_conn *conn;   /* NULL: there is none */
    bool busy;         /* the job is under way */
    uint32_t pause_ms; /* before the next try */
    int code, fd;
} dial;

struct node_peers {
    chronik_node *node;
    cnk_cluster *cluster;
    cnk_list conns, woken;
    chronik_post post;
    bool posted, quiet, closing; /* quiet: nothing is opened any more */
    size_t busy;
    size_t dial_count;
    dial dials[(CNK_CONF_PEERS_MAX - 1) * CNK_LINK_CLASSES];
};

static void redial(dial *d) {
    const chronik_loop *loop = d->peers->node->shards[0].loop;
    const uint32_t ms = d->pause_ms;
    d->pause_ms = ms == 0 ? REDIAL_FIRST_MS : ms * 2 < REDIAL_MS ? ms * 2 : REDIAL_MS;
    if (!d->peers->quiet)
        loop->ops->timer_set(loop->self, d->timer, loop->ops->now_ns(loop->self) + ms * UINT64_C(1000000));
}

/* ---- bytes ------------------------------------------------------------------------------------------------------------ */

static void conn_close(peer_conn *c) {
    dial *d = c->dial;
    const chronik_loop *loop = c->peers->node->shards[0].loop;
    const bool soon = loop->ops->now_ns(loop->self) - c->since_ns < REDIAL_MS * UINT64_C(1000000);
    cnk_list_remove(&c->link);
    cnk_list_remove(&c->woken);
    cnk_link_close(c->to);
    cnk_socket_close(&c->socket);
    cnk_free(c);
    if (d) {
        d->conn = NULL;
        if (!soon) d->pause_ms = 0;
        redial(d);
    }
}

/* False: the connection is broken. */
static bool send_all(peer_conn *c, bool *ret_blocked) {
    struct iovec iov[NODE_IOV_MAX];
    for (int n; !*ret_blocked && (n = cnk_link_send(c->to, iov, NODE_IOV_MAX)) > 0;) {
        size_t all = 0;
        for (int i = 0; i < n; i++) all += iov[i].iov_len;
        const ssize_t sent = cnk_socket_send(&c->socket, iov, n);
        if (sent < 0) return false;
        cnk_link_sent(c->to, (size_t)sent);
        *ret_blocked = (size_t)sent < all;
    }
    return true;
}

static void on_wake(void *arg);
static void on_socket(void *arg, unsigned events);

/* `host`: this node has dialled it. The descriptor stays the caller's where this fails. */
static int socket_open_secure(peer_conn *c, int fd, node_tls_use use, const char *host, cnk_text first) {
    const chronik_node *node = c->peers->node;
    node_arrival a = {.shard = &node->shards[0], .io = node->io, .loop = node->shards[0].loop, .fd = fd};
    node_secure *secure;
    snprintf(a.peer.host, sizeof a.peer.host, "%s", host ? host : "another node");
    int rc = cnk_node_secure_as(&a, use, host, first, &secure);
    if (rc) return rc;
    rc = cnk_socket_open(&c->socket, cnk_node_secure_io(secure), cnk_node_secure_loop(secure), fd, on_socket, c);
    if (rc)
        cnk_node_secure_drop(secure);
    else
        c->secure = secure;
    return rc;
}

/* The first bytes are TLS: they go there. */
static bool go_secure(peer_conn *c, const void *first, size_t len) {
    const chronik_node *node = c->peers->node;
    node_socket plain = c->socket;
    if (!cnk_node_tls_has(node, NODE_TLS_NODES)) return false;
    plain.loop->ops->watch_free(plain.loop->self, plain.watch);
    if (socket_open_secure(c, plain.fd, NODE_TLS_NODES, NULL, (cnk_text){first, len}) == 0) return true;
    c->socket = plain;
    c->socket.watch = NULL;
    return false;
}

/* The connection may be gone afterwards. */
static void pump(peer_conn *c) {
    bool blocked = false;
    size_t taken = 0;
    void *to;
    size_t room;
    if (!send_all(c, &blocked)) goto close;
    while (cnk_link_space(c->to, &to, &room)) {
        if (taken >= TURN_BYTES) {
            on_wake(c); /* after the others */
            break;
        }
        const ssize_t got = cnk_socket_receive(&c->socket, to, room);
        if (got < 0) goto close;
        if (got == 0) break;
        if (c->fresh) {
            c->fresh = false;
            if (cnk_node_secure_begins(to, (size_t)got)) {
                if (!go_secure(c, to, (size_t)got)) goto close;
                break;
            }
        }
        taken += (size_t)got;
        cnk_link_added(c->to, (size_t)got);
        if ((size_t)got < room) break;
    }
    if (!send_all(c, &blocked) || cnk_link_over(c->to)) goto close;
    const bool reads = cnk_link_space(c->to, &to, &room);
    cnk_socket_watch(&c->socket,
                     (reads ? (unsigned)CHRONIK_WATCH_READ : 0u) | (blocked ? (unsigned)CHRONIK_WATCH_WRITE : 0u));
    return;
close:
    conn_close(c);
}

static void run_woken(chronik_post *post) {
    node_peers *p = CNK_CONTAINER(post, node_peers, post);
    cnk_list batch;
    p->posted = false;
    cnk_list_init(&batch);
    for (cnk_list *l; (l = cnk_list_pop_front(&p->woken));) cnk_list_push_back(&batch, l);
    for (cnk_list *l; (l = cnk_list_pop_front(&batch));) pump(CNK_CONTAINER(l, peer_conn, woken));
}

static void on_wake(void *arg) {
    peer_conn *c = arg;
    node_peers *p = c->peers;
    const chronik_loop *loop = p->node->shards[0].loop;
    if (!cnk_list_linked(&c->woken)) cnk_list_push_back(&p->woken, &c->woken);
    if (p->posted) return;
    p->posted = true;
    loop->ops->defer(loop->self, &p->post);
}

static void on_socket(void *arg, unsigned events) {
    if (events & CHRONIK_WATCH_FAILED)
        conn_close(arg);
    else
        pump(arg);
}

/* ---- connections ------------------------------------------------------------------------------------------------------- */

static peer_conn *conn_new(node_peers *p, dial *d, int fd) {
    peer_conn *c = cnk_calloc(1, sizeof *c);
    int rc = c ? 0 : CHRONIK_ENOMEM;
    if (!rc) {
        const chronik_loop *loop = p->node->shards[0].loop;
        c->peers = p;
        c->dial = d;
        c->fresh = d == NULL;
        c->since_ns = loop->ops->now_ns(loop->self);
        rc = d ? cnk_link_dialled(p->cluster, d->node, d->class_, on_wake, c, &c->to)
               : cnk_link_accepted(p->cluster, on_wake, c, &c->to);
    }
    if (!rc) {
        const bool secure = d && cnk_node_tls_has(p->node, NODE_TLS_DIALS);
        rc = secure ? socket_open_secure(c, fd, NODE_TLS_DIALS, d->host, (cnk_text){NULL, 0})
                    : cnk_socket_open(&c->socket, p->node->io, p->node->shards[0].loop, fd, on_socket, c);
        if (rc) cnk_link_close(c->to);
    }
    if (rc) {
        p->node->io->net_ops->close(p->node->io->net, fd);
        cnk_free(c);
        return NULL;
    }
    cnk_list_push_back(&p->conns, &c->link);
    on_wake(c);
    return c;
}

/* One more takes the place of the oldest. */
static void limit_strangers(node_peers *p) {
    peer_conn *oldest = NULL;
    size_t count = 0;
    CNK_LIST_EACH (l, &p->conns) {
        peer_conn *c = CNK_CONTAINER(l, peer_conn, link);
        if (c->dial || cnk_link_known(c->to)) continue;
        if (count++ == 0) oldest = c;
    }
    if (count >= STRANGERS_MAX) conn_close(oldest);
}

void cnk_node_peer_accept(chronik_node *node, int fd) {
    if (node->links == NULL || node->links->closing) {
        node->io->net_ops->close(node->io->net, fd);
        return;
    }
    limit_strangers(node->links);
    (void)conn_new(node->links, NULL, fd);
}

static int64_t dial_step(chronik_job *job) {
    dial *d = CNK_CONTAINER(job, dial, job);
    const chronik_io *io = d->peers->node->io;
    d->code = io->net_ops->connect(io->net, d->host, d->port, CONNECT_MS, NULL, &d->fd);
    return CHRONIK_JOB_DONE;
}

static void dial_done(chronik_job *job) {
    dial *d = CNK_CONTAINER(job, dial, job);
    node_peers *p = d->peers;
    d->busy = false;
    p->busy--;
    if (d->code == 0 && (p->closing || (p->quiet && cnk_node_tls_has(p->node, NODE_TLS_DIALS))))
        p->node->io->net_ops->close(p->node->io->net, d->fd);
    else if (d->code == 0)
        d->conn = conn_new(p, d, d->fd);
    else if (d->code == CHRONIK_ECLOSED && !p->closing)
        cnk_cluster_refused(p->cluster, d->node);
    if (d->conn == NULL) redial(d);
}

static void dial_now(void *arg) {
    dial *d = arg;
    const chronik_io *io = d->peers->node->io;
    if (d->busy || d->conn || d->peers->quiet) return;
    d->busy = true;
    d->peers->busy++;
    d->job = (chronik_job){.loop = d->peers->node->shards[0].loop, .step = dial_step, .done = dial_done};
    io->jobs_ops->submit(io->jobs, CHRONIK_LANE_REMOTE, &d->job);
}

/* ---- life --------------------------------------------------------------------------------------------------------------- */

static int dial_node(node_peers *p, int32_t id, const char *host, uint16_t wal, uint16_t raft) {
    const chronik_loop *loop = p->node->shards[0].loop;
    for (int l = 0; l < CNK_LINK_CLASSES; l++) {
        if (p->dial_count == sizeof p->dials / sizeof p->dials[0]) return 0;
        dial *d = &p->dials[p->dial_count];
        *d = (dial){.peers = p, .node = id, .class_ = (cnk_link_class)l, .port = l == CNK_LINK_FAST ? raft : wal};
        snprintf(d->host, sizeof d->host, "%s", host);
        const int rc = loop->ops->timer_new(loop->self, dial_now, d, &d->timer);
        if (rc) return rc;
        p->dial_count++;
        redial(d);
    }
    return 0;
}

static bool dials(const node_peers *p, int32_t id) {
    for (size_t i = 0; i < p->dial_count; i++)
        if (p->dials[i].node == id) return true;
    return false;
}

void cnk_node_peer_met(void *arg, const cnk_meta_node *other) {
    const chronik_node *node = arg;
    if (node->links && !node->links->closing && !dials(node->links, other->who.node))
        (void)dial_node(node->links, other->who.node, other->link.host, other->link.wal, other->link.raft);
}

/* Is it a node as far as is known? */
static bool is_node(const chronik_node *node, int32_t id) {
    const cnk_founding *f = &node->identity.founding;
    for (size_t i = 0; i < f->nodes.count; i++)
        if (f->nodes.voter[i].node == id) return true;
    return cnk_meta_node_find(cnk_shard_image(cnk_broker_shard(node->broker, 0)), id) != NULL;
}

int cnk_node_peers_open(chronik_node *node) {
    int rc = 0;
    if (node->peer_count == 0) return 0;
    node_peers *p = cnk_calloc(1, sizeof *p);
    if (!p) return CHRONIK_ENOMEM;
    node->links = p;
    p->node = node;
    p->cluster = cnk_broker_cluster(node->broker);
    p->post.run = run_woken;
    cnk_list_init(&p->conns);
    cnk_list_init(&p->woken);
    for (size_t i = 0; i < node->peer_count && rc == 0; i++) {
        const cnk_conf_peer *to = &node->peers[i];
        if (to->id != node->identity.node_id && is_node(node, to->id))
            rc = dial_node(p, to->id, to->host, to->wal, to->raft);
    }
    const cnk_meta_nodes *nodes = cnk_shard_image(cnk_broker_shard(node->broker, 0))->nodes;
    for (size_t i = 0; nodes && i < nodes->count; i++)
        if (nodes->at[i].who.node != node->identity.node_id && nodes->at[i].link.host[0])
            cnk_node_peer_met(node, &nodes->at[i]);
    return rc;
}

/* Handshakes are jobs, which must not begin any more. */
void cnk_node_peers_quiet(chronik_node *node) {
    if (!node->links) return;
    node->links->quiet = true;
    CNK_LIST_EACH (l, &node->links->conns) {
        peer_conn *c = CNK_CONTAINER(l, peer_conn, link);
        if (c->secure && !cnk_node_secure_open(c->secure)) conn_close(c);
    }
}

void cnk_node_peers_close(chronik_node *node) {
    node_peers *p = node->links;
    const chronik_loop *loop = node->shards[0].loop;
    if (!p || p->closing) return;
    p->closing = p->quiet = true;
    CNK_LIST_EACH (l, &p->conns) conn_close(CNK_CONTAINER(l, peer_conn, link));
    for (size_t i = 0; i < p->dial_count; i++) loop->ops->timer_free(loop->self, p->dials[i].timer);
}

/* What is closed lives on while a job has it. */
bool cnk_node_peers_busy(const chronik_node *node) {
    size_t secure = 0;
    if (!node->links) return false;
    CNK_LIST_EACH (l, &node->links->conns) secure += CNK_CONTAINER(l, peer_conn, link)->secure != NULL;
    return node->links->busy > 0 || node->nodes_tls_count > secure;
}

void cnk_node_peers_free(chronik_node *node) {
    cnk_node_peers_close(node);
    cnk_free(node->links);
    node->links = NULL;
}
