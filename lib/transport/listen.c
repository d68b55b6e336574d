/* Listeners: their ports are bound before anything is recovered, and accept once the node is ready. A node of a cluster may wait long
 * for that, so it accepts other nodes and HTTP before. Shard 0 accepts, and gives what comes to conn.c or http.c. */
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/error.h"
#include "node/internal.h"

/* ---- binding ----------------------------------------------------------------------------------------------------- */

/* Where a client on this machine finds a socket that is bound to this address. */
static const char *reachable(const char *host) {
    if (strcmp(host, "0.0.0.0") == 0) return "127.0.0.1";
    if (strcmp(host, "::") == 0) return "localhost";
    return host;
}

static int listen_on(chronik_node *node, const char *name, const char *host, uint16_t port, chronik_error *err) {
    CNK_ASSERT(node->listener_count < NODE_LISTENERS_MAX);
    node_listener *l = &node->listeners[node->listener_count];
    memset(l, 0, sizeof *l);
    int rc = node->io->net_ops->listen(node->io->net, host, port, err, &l->fd, &l->local);
    if (rc) return rc;
    l->name = name;
    l->node = node;
    l->kind = strcmp(name, "kafka") == 0                              ? LISTENER_KAFKA
              : strcmp(name, "raft") == 0 || strcmp(name, "wal") == 0 ? LISTENER_PEERS
                                                                      : LISTENER_HTTP;
    const char *shown = host[0] ? reachable(l->local.host) : "127.0.0.1"; /* all addresses, IPv4 among them */
    snprintf(l->text, sizeof l->text, strchr(shown, ':') ? "[%s]:%u" : "%s:%u", shown, l->local.port);
    node->listener_count++;
    return 0;
}

/* What the option says; else, in a cluster, what the list of nodes says of this one, if it is known which that is. */
static uint16_t port_of(const chronik_node *node, cnk_conf_id port) {
    const bool named = cnk_conf_source_of(node->conf, CNK_CONF_NODE_ID) != CNK_CONF_FROM_DEFAULT ||
                       node->identity.founding.stage == CNK_FOUND_BEGUN || node->peer_count == 1;
    if (cnk_conf_source_of(node->conf, port) == CNK_CONF_FROM_DEFAULT && named)
        for (size_t i = 0; i < node->peer_count; i++) {
            const cnk_conf_peer *p = &node->peers[i];
            if (p->id != node->identity.node_id) continue;
            if (port == CNK_CONF_KAFKA_PORT) return p->kafka;
            if (port == CNK_CONF_WAL_PORT) return p->wal;
            if (port == CNK_CONF_RAFT_PORT) return p->raft;
        }
    return (uint16_t)cnk_conf_int(node->conf, port);
}

static int listen_at(chronik_node *node, const char *name, cnk_conf_id port, chronik_error *err) {
    /* Nobody has said where: then by IPv6 too, which `localhost` may mean first. */
    bool anywhere = cnk_conf_source_of(node->conf, CNK_CONF_BIND_ADDR) == CNK_CONF_FROM_DEFAULT;
    chronik_error why = CHRONIK_ERROR_INIT;
    int rc =
        listen_on(node, name, anywhere ? "" : cnk_conf_text(node->conf, CNK_CONF_BIND_ADDR), port_of(node, port), &why);
    if (!rc || !err) return rc;
    cnk_error(err, rc, 0, "%s (%s: %s)", why.text, cnk_conf_option_at(port)->name, cnk_conf_origin(node->conf, port));
    err->sys_errno = why.sys_errno;
    return rc;
}

/* A port that nobody asked for is no reason not to serve: two nodes on one machine would be in each other's way. */
static int listen_http(chronik_node *node, chronik_error *err) {
    chronik_error why = CHRONIK_ERROR_INIT;
    int rc = listen_at(node, "http", CNK_CONF_HTTP_PORT, &why);
    if (rc == CHRONIK_EBUSY && cnk_conf_source_of(node->conf, CNK_CONF_HTTP_PORT) == CNK_CONF_FROM_DEFAULT) {
        cnk_node_log(node, CHRONIK_LOG_WARN, "%s; serving without HTTP", why.text);
        return 0;
    }
    if (rc && err) *err = why;
    return rc;
}

/* The first is "kafka" to programs, the others have Kafka's names. */
static int listen_kafka(chronik_node *node, chronik_error *err) {
    const bool listed = cnk_conf_lists_listeners(node->conf);
    cnk_conf_listener all[CNK_CONF_LISTENERS_MAX];
    size_t count = 0;
    int rc = cnk_conf_listeners(node->conf, all, &count, err);
    for (size_t i = 0; !rc && i < count; i++) {
        rc = listed ? listen_on(node, "kafka", all[i].host, all[i].port, err)
                    : listen_at(node, "kafka", CNK_CONF_KAFKA_PORT, err);
        if (rc) break;
        node_listener *l = &node->listeners[node->listener_count - 1];
        cnk_node_door_set(node, l, &all[i]);
        if (i > 0) l->name = l->title;
    }
    return rc;
}

int cnk_node_listen(chronik_node *node, chronik_error *err) {
    const cnk_conf *c = node->conf;
    int rc = cnk_conf_bool(c, CNK_CONF_KAFKA_ENABLE) ? listen_kafka(node, err) : 0;
    if (!rc) rc = cnk_node_doors_open(node, err); /* HTTP needs the authorizer too */
    if (!rc && cnk_conf_bool(c, CNK_CONF_HTTP_ENABLE)) rc = listen_http(node, err);
    if (!rc && cnk_conf_is_set(c, CNK_CONF_METRICS_PORT)) rc = listen_at(node, "metrics", CNK_CONF_METRICS_PORT, err);
    return !rc && node->peer_count > 0 ? cnk_node_peers_listen(node, err) : rc;
}

int cnk_node_peers_listen(chronik_node *node, chronik_error *err) {
    const int rc = listen_at(node, "raft", CNK_CONF_RAFT_PORT, err);
    return rc ? rc : listen_at(node, "wal", CNK_CONF_WAL_PORT, err);
}

int cnk_node_listener(const chronik_node *node, const char *name) {
    for (size_t i = 0; i < node->listener_count; i++)
        if (strcmp(node->listeners[i].name, name) == 0) return node->listeners[i].fd;
    return -1;
}

const char *chronik_node_address(const chronik_node *node, const char *listener) {
    if (!node || !listener || cnk_forked(node->process)) return NULL;
    for (size_t i = 0; i < node->listener_count; i++)
        if (strcmp(node->listeners[i].name, listener) == 0) return node->listeners[i].text;
    return NULL;
}

/* ---- accepting --------------------------------------------------------------------------------------------------- */

static void rest_until(const node_listener *l, uint64_t ns) {
    const chronik_loop *loop = l->node->shards[0].loop;
    loop->ops->watch_set(loop->self, l->watch, 0);
    loop->ops->timer_set(loop->self, l->retry, ns);
}

/* Over max.connection.creation.rate, clients wait in the sockets' backlogs. */
static bool is_over_rate(chronik_node *node) {
    const uint64_t until_ns = cnk_node_limit_rate(node);
    for (size_t i = 0; until_ns && i < node->listener_count; i++)
        if (node->listeners[i].kind == LISTENER_KAFKA && node->listeners[i].retry)
            rest_until(&node->listeners[i], until_ns);
    return until_ns != 0;
}

/* What has failed would fail at once again. */
static void arrivals_rest(node_listener *l) {
    const chronik_loop *loop = l->node->shards[0].loop;
    if (!l->failing)
        cnk_node_log(l->node, CHRONIK_LOG_WARN,
                     "cannot accept connections: no descriptor (ulimit -n) or no memory is left; "
                     "trying again every 100 ms");
    l->failing = true;
    rest_until(l, loop->ops->now_ns(loop->self) + 100000000u);
}

static void on_arrival(void *arg, unsigned events) {
    node_listener *l = arg;
    chronik_node *node = l->node;
    if (events & CHRONIK_WATCH_FAILED) {
        arrivals_rest(l);
        return;
    }
    for (int i = 0; i < NODE_ACCEPTS_MAX; i++) {
        int fd;
        chronik_address local, peer;
        int rc = node->io->net_ops->accept(node->io->net, l->fd, &fd, &local, &peer);
        if (rc == CHRONIK_EAGAIN) return;
        if (rc == CHRONIK_ECLOSED) continue; /* it went away while it waited */
        if (rc) {
            arrivals_rest(l);
            return;
        }
        l->failing = false;
        if (l->kind == LISTENER_PEERS)
            cnk_node_peer_accept(node, fd);
        else if (l->kind == LISTENER_HTTP)
            cnk_node_http_accept(node, fd, &peer);
        else
            cnk_node_conn_accept(l, fd, &local, &peer);
        if (l->kind == LISTENER_KAFKA && is_over_rate(node)) return;
    }
}

static void accept_again(void *arg) {
    node_listener *l = arg;
    const chronik_loop *loop = l->node->shards[0].loop;
    loop->ops->watch_set(loop->self, l->watch, CHRONIK_WATCH_READ);
}

static int accept_start(chronik_node *node, bool clients, chronik_error *err) {
    const chronik_loop *loop = node->shards[0].loop;
    for (size_t i = 0; i < node->listener_count; i++) {
        node_listener *l = &node->listeners[i];
        if (l->watch || (l->kind == LISTENER_KAFKA && !clients)) continue;
        int rc = loop->ops->watch_new(loop->self, l->fd, on_arrival, l, &l->watch);
        if (!rc) rc = loop->ops->timer_new(loop->self, accept_again, l, &l->retry);
        if (rc) return cnk_error(err, rc, 0, "cannot accept connections");
        loop->ops->watch_set(loop->self, l->watch, CHRONIK_WATCH_READ);
    }
    return 0;
}

int cnk_node_accept_start(chronik_node *node, chronik_error *err) { return accept_start(node, true, err); }

int cnk_node_peers_accept_start(chronik_node *node, chronik_error *err) {
    return node->peer_count > 0 ? accept_start(node, false, err) : 0;
}

static void close_listener(const chronik_node *node, node_listener *l) {
    if (l->watch) node->shards[0].loop->ops->watch_free(node->shards[0].loop->self, l->watch);
    if (l->retry) node->shards[0].loop->ops->timer_free(node->shards[0].loop->self, l->retry);
    if (l->fd >= 0) node->io->net_ops->close(node->io->net, l->fd);
    l->watch = NULL;
    l->retry = NULL;
    l->fd = -1;
}

void cnk_node_kafka_listeners_close(chronik_node *node) {
    for (size_t i = 0; i < node->listener_count; i++)
        if (node->listeners[i].kind == LISTENER_KAFKA) close_listener(node, &node->listeners[i]);
}

void cnk_node_listeners_close(chronik_node *node) {
    for (size_t i = 0; i < node->listener_count; i++) close_listener(node, &node->listeners[i]);
    cnk_node_limits_close(node);
    cnk_node_http_close(node);
}
