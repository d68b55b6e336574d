/* Listeners: their ports are bound before anything is recovered, and accept once the node is ready. A node of a cluster may wait long
 * for that, so it accepts other nodes and HTTP before. Shard 0 accepts, and gives what comes to conn.c or http/server.c. */
#include "node/transport/listen.h"

#include <stdio.h>
#include <string.h>

#include "node/client/proxy.h"
#include "node/runtime/runtime.h"
#include "node/runtime/state.h"
#include "node/transport/conn.h"
#include "node/transport/limits.h"
#include "node/transport/listener_security.h"
#include "node/transport/peer.h"
#include "node/transport/peer_security.h"
#include "node/transport/transport.h"
#include "platform/base/assert.h"
#include "platform/base/error.h"
#include "platform/conf/listener_options.h"
#include "platform/http/server.h"
#include "platform/problem/list.h"

enum { FREE_PORT_TRIES = 16 }; /* a port that the kernel picks for one address may be taken at another */

/* ---- binding ----------------------------------------------------------------------------------------------------- */

/* Where a client on this machine finds a socket that is bound to this address. */
static const char *reachable(const char *host) {
    if (strcmp(host, "0.0.0.0") == 0) return "127.0.0.1";
    if (strcmp(host, "::") == 0) return "localhost";
    return host;
}

static void decide(const cnk_transport *transport, cnk_conf_bind *ret) {
    cnk_conf_bind_decide(transport->rt->conf, transport->peers, transport->rt->peer_count, ret);
}

static void add_host(cnk_conf_bind *bind, const char *host) {
    CNK_ASSERT(bind->count < CNK_CONF_BIND_HOSTS_MAX);
    if (!cnk_conf_bind_has(bind, host)) snprintf(bind->hosts[bind->count++], CNK_CONF_BIND_HOST_BYTES, "%s", host);
}

/* If each Kafka listener has one address, the other ports for clients get those and loopback. The listeners are open by now. */
static void follow_listeners(const cnk_transport *transport, cnk_conf_bind *bind) {
    const transport_listener *l = transport->listeners, *end = l + transport->listener_count;
    cnk_conf_bind narrow = {.count = 0};
    if (bind->is_loopback_default || !cnk_conf_bind_follows_listeners(transport->rt->conf)) return;

    for (; l < end && l->kind == LISTENER_KAFKA; l++) {
        if (reachable(l->local.host) != l->local.host) return;
        add_host(&narrow, l->local.host);
    }

    add_host(&narrow, "127.0.0.1");
    add_host(&narrow, "::1");
    *bind = narrow;
}

static int add_socket(const cnk_transport *transport, transport_listener *l, const char *host, uint16_t port,
                      chronik_error *err) {
    const chronik_io *io = transport->rt->io;
    chronik_address local;
    CNK_ASSERT(l->socket_count < CNK_CONF_BIND_HOSTS_MAX);

    const int rc = io->net_ops->listen(io->net, host, port, err, &l->sockets[l->socket_count].fd, &local);
    if (!rc && l->socket_count++ == 0) l->local = local;
    return rc;
}

static void close_listener(const cnk_transport *transport, transport_listener *l) {
    const chronik_loop *loop = l->retry || l->sockets[0].watch ? transport->rt->shards[0].loop : NULL;
    if (l->retry) loop->ops->timer_free(loop->self, l->retry);
    l->retry = NULL;

    for (size_t i = 0; i < l->socket_count; i++) {
        if (loop && l->sockets[i].watch) loop->ops->watch_free(loop->self, l->sockets[i].watch);
        l->sockets[i].watch = NULL;
        transport->rt->io->net_ops->close(transport->rt->io->net, l->sockets[i].fd);
    }
    l->socket_count = 0;
}

/* The machine may lack any address but the first, such as ::1. But if another process has the port there, it would get our clients. */
static int add_sockets(const cnk_transport *transport, transport_listener *l, const cnk_conf_bind *bind, uint16_t port,
                       chronik_error *err) {
    const int rc = add_socket(transport, l, bind->hosts[0], port, err);

    for (size_t i = 1; !rc && i < bind->count; i++) {
        chronik_error why = CHRONIK_ERROR_INIT;
        if (add_socket(transport, l, bind->hosts[i], l->local.port, &why) != CHRONIK_EBUSY) continue;

        close_listener(transport, l);
        if (err) *err = why;
        return CHRONIK_EBUSY;
    }
    return rc;
}

/* host: the listener's own, or "" for the node's addresses. */
static int listen_on(cnk_transport *transport, const char *name, const char *host, uint16_t port, chronik_error *err) {
    CNK_ASSERT(transport->listener_count < TRANSPORT_LISTENERS_MAX);
    transport_listener *l = &transport->listeners[transport->listener_count];
    cnk_conf_bind bind;
    memset(l, 0, sizeof *l);
    l->kind = strcmp(name, "kafka") == 0                              ? LISTENER_KAFKA
              : strcmp(name, "raft") == 0 || strcmp(name, "wal") == 0 ? LISTENER_PEERS
              : strcmp(name, TRANSPORT_SQL_LISTENER) == 0             ? LISTENER_SQL
                                                                      : LISTENER_HTTP;
    decide(transport, &bind);
    if (l->kind != LISTENER_KAFKA && l->kind != LISTENER_PEERS) follow_listeners(transport, &bind);

    int rc = host[0] ? add_socket(transport, l, host, port, err) : add_sockets(transport, l, &bind, port, err);
    for (int i = 1; rc == CHRONIK_EBUSY && !host[0] && port == 0 && i < FREE_PORT_TRIES; i++)
        rc = add_sockets(transport, l, &bind, port, err);
    if (rc) return rc;

    if (!host[0]) host = bind.hosts[0];
    l->name = name;
    l->transport = transport;
    const bool is_all = !host[0] || strcmp(host, "*") == 0; /* IPv4 among them */
    const char *shown = is_all ? "127.0.0.1" : reachable(l->local.host);
    snprintf(l->text, sizeof l->text, strchr(shown, ':') ? "[%s]:%u" : "%s:%u", shown, l->local.port);
    transport->listener_count++;
    return 0;
}

/* What the option says; else, in a cluster, what the list of nodes says of this one, if it is known which that is. */
static uint16_t port_of(const cnk_transport *transport, cnk_conf_id port) {
    const bool named = cnk_conf_source_of(transport->rt->conf, CNK_CONF_NODE_ID) != CNK_CONF_FROM_DEFAULT ||
                       transport->rt->identity.founding.stage == CNK_FOUND_BEGUN || transport->rt->peer_count == 1;
    if (cnk_conf_source_of(transport->rt->conf, port) == CNK_CONF_FROM_DEFAULT && named)
        for (size_t i = 0; i < transport->rt->peer_count; i++) {
            const cnk_conf_peer *p = &transport->peers[i];
            if (p->id != transport->rt->identity.node_id) continue;
            if (port == CNK_CONF_KAFKA_PORT) return p->kafka;
            if (port == CNK_CONF_WAL_PORT) return p->wal;
            if (port == CNK_CONF_RAFT_PORT) return p->raft;
        }
    return (uint16_t)cnk_conf_int(transport->rt->conf, port);
}

static int listen_at(cnk_transport *transport, const char *name, cnk_conf_id port, chronik_error *err) {
    chronik_error why = CHRONIK_ERROR_INIT;
    int rc = listen_on(transport, name, "", port_of(transport, port), &why);
    if (!rc || !err) return rc;
    cnk_error(err, rc, 0, "%s (%s: %s)", why.text, cnk_conf_option_at(port)->name,
              cnk_conf_origin(transport->rt->conf, port));
    err->sys_errno = why.sys_errno;
    return rc;
}

/* Kafka's listeners tell chronik-ctl of the HTTP port, which is the last listener. */
static void advertise_http(cnk_transport *transport) {
    const transport_listener *http = &transport->listeners[transport->listener_count - 1];
    for (transport_listener *l = transport->listeners; l < http; l++) {
        l->door.http.url = cnk_conf_text(l->conf, CNK_CONF_ADVERTISED_HTTP);
        l->door.http.port = http->local.port;
        l->door.http.tls = (l->protocol & CNK_CONF_SSL) != 0;
    }
}

/* Kafka's variables may have bound the node to one host. Health checks in the container ask loopback, so HTTP answers there too. */
static void listen_http_on_loopback(cnk_transport *transport) {
    const cnk_conf *c = transport->rt->conf;
    transport_listener *http = &transport->listeners[transport->listener_count - 1];
    const chronik_address *first = &http->local;
    const bool by_variables = cnk_conf_bool(c, CNK_CONF_KAFKA_ENVIRONMENT) &&
                              cnk_conf_source_of(c, CNK_CONF_BIND_ADDR) == CNK_CONF_FROM_AMBIENT;
    const bool is_there = reachable(first->host) != first->host || strcmp(first->host, "127.0.0.1") == 0;
    chronik_error why = CHRONIK_ERROR_INIT;
    if (!by_variables || is_there) return;
    if (add_socket(transport, http, "127.0.0.1", first->port, &why))
        cnk_runtime_log(transport->rt, CHRONIK_LOG_INFO, "%s; HTTP is served at %s alone", why.text, first->host);
}

/* A port that nobody asked for is no reason not to serve: two nodes on one machine would be in each other's way. */
static int listen_http(cnk_transport *transport, chronik_error *err) {
    chronik_error why = CHRONIK_ERROR_INIT;
    int rc = listen_at(transport, "http", CNK_CONF_HTTP_PORT, &why);
    if (rc == CHRONIK_EBUSY && cnk_conf_source_of(transport->rt->conf, CNK_CONF_HTTP_PORT) == CNK_CONF_FROM_DEFAULT) {
        cnk_runtime_log(transport->rt, CHRONIK_LOG_WARN, "%s; serving without HTTP", why.text);
        return 0;
    }
    if (rc && err) *err = why;
    if (!rc) advertise_http(transport);
    if (!rc) listen_http_on_loopback(transport);
    return rc;
}

static bool is_for_other_use(const cnk_transport *transport, uint16_t port) {
    const bool of_nodes =
        port == port_of(transport, CNK_CONF_WAL_PORT) || port == port_of(transport, CNK_CONF_RAFT_PORT);
    return port != 0 &&
           ((of_nodes && transport->rt->peer_count > 0) || port == port_of(transport, CNK_CONF_HTTP_PORT) ||
            port == port_of(transport, CNK_CONF_METRICS_PORT) || port == port_of(transport, CNK_CONF_REGISTRY_PORT) ||
            port == port_of(transport, CNK_CONF_REST_PROXY_PORT) || port == port_of(transport, CNK_CONF_SQL_PORT));
}

/* Earlier releases left the inner listener closed. On their directories it must neither let strangers into a closed node, nor stop the
 * start. False: it stays closed. */
static bool listen_inner_after_upgrade(cnk_transport *transport, const cnk_conf_listener *all, size_t count) {
    const cnk_conf_listener *inner = &all[count - 1];
    chronik_error why = CHRONIK_ERROR_INIT;
    bool alone_open = true;
    for (size_t i = 0; i < count; i++)
        alone_open &=
            cnk_conf_listener_authenticates(transport->rt->conf, all[i].name, all[i].protocol) != all[i].inner;
    if (alone_open)
        cnk_error(&why, CHRONIK_EINVAL, 0,
                  "it alone has no login. To open it, give it a login, or leave out inter.broker.listener.name");
    else if (is_for_other_use(transport, inner->port))
        cnk_error(&why, CHRONIK_EBUSY, 0, "the node needs port %u for another use. Give the listener its own",
                  inner->port);
    else if (listen_on(transport, "kafka", inner->host, inner->port, &why) == 0)
        return true;
    cnk_runtime_log(transport->rt, CHRONIK_LOG_WARN,
                    "the listener %s stays closed, as in the release that made this data directory: %s", inner->name,
                    why.text);
    return false;
}

/* Returns the host that `listeners` gives the listener, or NULL. That of the only one in a server.properties has become bind.addr. */
static const char *own_host(const cnk_transport *transport, const transport_listener *l, bool of_bind_addr) {
    const cnk_conf *conf = transport->rt->conf;
    const bool is_derived =
        cnk_conf_text(conf, CNK_CONF_LISTENER_NAME)[0] &&
        cnk_conf_source_of(conf, CNK_CONF_BIND_ADDR) == cnk_conf_source_of(conf, CNK_CONF_LISTENER_NAME);
    const char *host = of_bind_addr && is_derived ? cnk_conf_text(conf, CNK_CONF_BIND_ADDR) : l->listed_host;

    const bool is_one_name = host[0] && !strpbrk(host, ",[") && reachable(l->local.host) == l->local.host;
    return is_one_name && !l->door.port ? host : NULL;
}

/* The first is "kafka" to programs, the others have Kafka's names. */
static int listen_kafka(cnk_transport *transport, chronik_error *err) {
    const bool listed = cnk_conf_lists_listeners(transport->rt->conf);
    cnk_conf_listener all[CNK_CONF_LISTENERS_MAX];
    size_t count = 0;
    int rc = cnk_conf_listeners(transport->rt->conf, all, &count, err);
    for (size_t i = 0; !rc && i < count; i++) {
        if (!listed)
            rc = listen_at(transport, "kafka", CNK_CONF_KAFKA_PORT, err);
        else if (!all[i].inner || !transport->rt->identity.earlier)
            rc = listen_on(transport, "kafka", all[i].host, all[i].port, err);
        else if (!listen_inner_after_upgrade(transport, all, count))
            break;
        if (rc) break;
        transport_listener *l = &transport->listeners[transport->listener_count - 1];
        cnk_transport_listener_set(transport, l, &all[i]);
        if (i > 0) l->name = l->title;
        const bool of_bind_addr = !listed || (i == 0 && cnk_conf_text(transport->rt->conf, CNK_CONF_LISTENER_NAME)[0]);
        if (!of_bind_addr && reachable(l->local.host) == l->local.host)
            memcpy(l->listed_host, all[i].host, sizeof l->listed_host);
        l->door.listed_host = own_host(transport, l, of_bind_addr);
    }
    return rc;
}

static void tell_of_loopback(const cnk_transport *transport) {
    cnk_conf_bind bind;
    decide(transport, &bind);
    if (!bind.is_loopback_default || transport->listener_count == 0 || cnk_conf_lists_listeners(transport->rt->conf))
        return;

    cnk_runtime_log(transport->rt, CHRONIK_LOG_INFO,
                    "listening on loopback only. To admit other machines, name users in sasl.users, or set "
                    "bind.addr=0.0.0.0, which admits everybody");
}

int cnk_transport_listen(cnk_transport *transport, chronik_error *err) {
    const cnk_conf *c = transport->rt->conf;
    int rc = cnk_conf_bool(c, CNK_CONF_KAFKA_ENABLE) ? listen_kafka(transport, err) : 0;
    if (!rc) rc = cnk_transport_security_open(transport, err); /* HTTP needs the authorizer too */
    if (!rc && cnk_conf_bool(c, CNK_CONF_HTTP_ENABLE)) rc = listen_http(transport, err);
    if (!rc && cnk_conf_is_set(c, CNK_CONF_METRICS_PORT))
        rc = listen_at(transport, "metrics", CNK_CONF_METRICS_PORT, err);
    if (!rc && cnk_conf_is_set(c, CNK_CONF_REGISTRY_PORT))
        rc = listen_at(transport, "registry", CNK_CONF_REGISTRY_PORT, err);
    if (!rc && cnk_conf_is_set(c, CNK_CONF_REST_PROXY_PORT))
        rc = listen_at(transport, TRANSPORT_PROXY_LISTENER, CNK_CONF_REST_PROXY_PORT, err);
    if (!rc && cnk_conf_is_set(c, CNK_CONF_SQL_PORT))
        rc = listen_at(transport, TRANSPORT_SQL_LISTENER, CNK_CONF_SQL_PORT, err);
    if (!rc && transport->rt->peer_count > 0) rc = cnk_transport_peers_listen(transport, err);
    if (!rc) tell_of_loopback(transport);
    return rc;
}

int cnk_transport_check_reachable(const cnk_transport *transport, const char *host, chronik_error *err) {
    cnk_conf_bind bind;
    decide(transport, &bind);
    if (!bind.is_loopback_default || cnk_conf_bind_has(&bind, host)) return 0;

    return cnk_error(err, CHRONIK_EINVAL, 0,
                     "this node listens on loopback only, so no node reaches it at %s. Restart it with bind.addr or "
                     "advertised.addr, and try again",
                     host);
}

int cnk_transport_peers_listen(cnk_transport *transport, chronik_error *err) {
    int rc = cnk_transport_peer_security_open(transport, err);
    if (!rc) rc = listen_at(transport, "raft", CNK_CONF_RAFT_PORT, err);
    return rc ? rc : listen_at(transport, "wal", CNK_CONF_WAL_PORT, err);
}

const transport_listener *cnk_transport_listener_find(const cnk_transport *transport, const char *name) {
    for (size_t i = 0; i < transport->listener_count; i++)
        if (strcmp(transport->listeners[i].name, name) == 0) return &transport->listeners[i];
    return NULL;
}

const char *chronik_node_address(const chronik_node *node, const char *listener) {
    if (listener && cnk_proxy_of_node(node)) return cnk_proxy_of_node(node)->address(node, listener);
    if (!node || !listener || cnk_forked(cnk_runtime_of(node)->process)) return NULL;
    const cnk_transport *transport = cnk_runtime_of(node)->transport;
    for (size_t i = 0; i < transport->listener_count; i++)
        if (strcmp(transport->listeners[i].name, listener) == 0) return transport->listeners[i].text;

    /* The first of the option `listeners` is named "kafka", and has its own name as its title. */
    const transport_listener *first = transport->listeners;
    const bool is_listed =
        transport->listener_count > 0 && first->kind == LISTENER_KAFKA && cnk_conf_lists_listeners(transport->rt->conf);
    return is_listed && strcmp(first->title, listener) == 0 ? first->text : NULL;
}

/* ---- in a cluster ------------------------------------------------------------------------------------------------ */

_Static_assert(CNK_CONF_LISTENERS_MAX <= CNK_META_LISTENERS_MAX, "the metadata holds all listeners");

void cnk_transport_listeners_describe(const cnk_transport *transport, cnk_meta_node *self) {
    for (size_t i = 0; i < transport->listener_count && transport->listeners[i].kind == LISTENER_KAFKA; i++) {
        const transport_listener *l = &transport->listeners[i];
        const char *host = l->door.host                         ? l->told_host
                           : l->listed_host[0] && !l->door.port ? l->listed_host
                                                                : self->host;
        cnk_meta_listener *to = &self->listeners[self->listener_count++];
        memcpy(to->name, l->title, sizeof to->name);
        memcpy(to->host, host, sizeof to->host);
        to->port = l->door.port ? l->door.port : l->local.port;
        to->protocol = (uint8_t)l->protocol;
    }
    const char *host = self->listener_count ? self->listeners[0].host : transport->advertised_host;
    const uint16_t port = self->listener_count ? self->listeners[0].port : transport->advertised_port;
    if (host[0]) memcpy(self->host, host, sizeof self->host);
    if (port) self->port = port;
}

/* ---- accepting --------------------------------------------------------------------------------------------------- */

int cnk_transport_listener_accept(const transport_listener *l, const chronik_io *io, int *ret_fd,
                                  chronik_address *ret_local, chronik_address *ret_peer) {
    int rc = CHRONIK_EAGAIN;
    for (size_t i = 0; l && rc == CHRONIK_EAGAIN && i < l->socket_count; i++)
        rc = io->net_ops->accept(io->net, l->sockets[i].fd, ret_fd, ret_local, ret_peer);
    return rc;
}

static void watch_sockets(const transport_listener *l, unsigned events) {
    const chronik_loop *loop = l->transport->rt->shards[0].loop;
    for (size_t i = 0; i < l->socket_count; i++) loop->ops->watch_set(loop->self, l->sockets[i].watch, events);
}

static void rest_until(const transport_listener *l, uint64_t ns) {
    const chronik_loop *loop = l->transport->rt->shards[0].loop;
    watch_sockets(l, 0);
    loop->ops->timer_set(loop->self, l->retry, ns);
}

/* Over max.connection.creation.rate, clients wait in the sockets' backlogs. */
static bool rest_if_over_rate(cnk_transport *transport) {
    const uint64_t until_ns = cnk_transport_limit_rate(transport);
    for (size_t i = 0; until_ns && i < transport->listener_count; i++)
        if (transport->listeners[i].kind == LISTENER_KAFKA && transport->listeners[i].retry)
            rest_until(&transport->listeners[i], until_ns);
    return until_ns != 0;
}

/* What has failed would fail at once again. */
static void arrivals_rest(transport_listener *l) {
    const chronik_loop *loop = l->transport->rt->shards[0].loop;
    cnk_problem_raise(l->transport->rt->problems, CNK_PROBLEM_CONNECTIONS, "descriptors",
                      "cannot accept connections: no descriptor (ulimit -n) or no memory is left; "
                      "trying again every 100 ms");
    rest_until(l, loop->ops->now_ns(loop->self) + 100000000u);
}

static void on_arrival(void *arg, unsigned events) {
    transport_listener *l = arg;
    cnk_transport *transport = l->transport;
    if (events & CHRONIK_WATCH_FAILED) {
        arrivals_rest(l);
        return;
    }
    for (int i = 0; i < TRANSPORT_ACCEPTS_MAX; i++) {
        int fd;
        chronik_address local, peer;
        int rc = cnk_transport_listener_accept(l, transport->rt->io, &fd, &local, &peer);
        if (rc == CHRONIK_EAGAIN) return;
        if (rc == CHRONIK_ECLOSED) continue; /* it went away while it waited */
        if (rc) {
            arrivals_rest(l);
            return;
        }
        if (l->kind == LISTENER_PEERS)
            cnk_transport_peer_accept(transport, fd, &peer);
        else if (l->kind == LISTENER_HTTP)
            cnk_http_accept(transport->http, fd, &local, &peer, l->name);
        else if (l->kind == LISTENER_SQL)
            transport->sql.accept(transport->sql.arg, fd, &peer);
        else if (cnk_transport_listener_is_served(l, transport->shards))
            cnk_transport_conn_accept(l, fd, &local, &peer);
        else
            transport->rt->io->net_ops->close(transport->rt->io->net, fd);
        if (l->kind == LISTENER_KAFKA && rest_if_over_rate(transport)) return;
    }
}

static void accept_again(void *listener) { watch_sockets(listener, CHRONIK_WATCH_READ); }

static int accept_start(cnk_transport *transport, bool clients, chronik_error *err) {
    const chronik_loop *loop = transport->rt->shards[0].loop;
    for (size_t i = 0; i < transport->listener_count; i++) {
        transport_listener *l = &transport->listeners[i];
        if (l->sockets[0].watch || ((l->kind == LISTENER_KAFKA || l->kind == LISTENER_SQL) && !clients)) continue;

        int rc = 0;
        for (size_t s = 0; !rc && s < l->socket_count; s++)
            rc = loop->ops->watch_new(loop->self, l->sockets[s].fd, on_arrival, l, &l->sockets[s].watch);
        if (!rc) rc = loop->ops->timer_new(loop->self, accept_again, l, &l->retry);
        if (rc) return cnk_error(err, rc, 0, "cannot accept connections");
        watch_sockets(l, CHRONIK_WATCH_READ);
    }
    return 0;
}

int cnk_transport_accept_start(cnk_transport *transport, chronik_error *err) {
    return accept_start(transport, true, err);
}

int cnk_transport_peers_accept_start(cnk_transport *transport, chronik_error *err) {
    return transport->rt->peer_count > 0 ? accept_start(transport, false, err) : 0;
}

void cnk_transport_listeners_cut(cnk_transport *transport, size_t count) {
    while (transport->listener_count > count)
        close_listener(transport, &transport->listeners[--transport->listener_count]);
}

void cnk_transport_kafka_listeners_close(cnk_transport *transport) {
    for (size_t i = 0; i < transport->listener_count; i++)
        if (transport->listeners[i].kind == LISTENER_KAFKA) close_listener(transport, &transport->listeners[i]);
}

void cnk_transport_listeners_close(cnk_transport *transport) {
    for (size_t i = 0; i < transport->listener_count; i++) close_listener(transport, &transport->listeners[i]);
    cnk_transport_limits_close(transport);
}
