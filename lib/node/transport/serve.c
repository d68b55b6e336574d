/* Kafka clients whose connection the host has accepted: what is special about them, and those that come with a socket. */
#include "node/transport/serve.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <strings.h>

#include "node/runtime/runtime.h"
#include "node/runtime/state.h"
#include "node/transport/conn.h"
#include "node/transport/transport.h"
#include "platform/base/ascii.h"
#include "platform/base/cancel.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "platform/conf/advertised.h"
#include "platform/io/posix.h"

typedef struct guest_settings {
    const char *address, *principal, *host, *listener; /* NULL: not given */
} guest_settings;

static int settings_read(const char *const *settings, chronik_error *err, guest_settings *ret) {
    for (; settings && settings[0]; settings += 2) {
        const char *name = settings[0], *value = settings[1];
        if (!value) return cnk_error(err, CHRONIK_EINVAL, 0, "the setting %s has no value", name);
        if (strcmp(name, "advertised.addr") == 0)
            ret->address = value;
        else if (strcmp(name, "principal") == 0)
            ret->principal = value;
        else if (strcmp(name, "client.host") == 0)
            ret->host = value;
        else if (strcmp(name, "listener") == 0)
            ret->listener = value;
        else
            return cnk_error(
                err, CHRONIK_EINVAL, 0,
                "%s is not a setting of a connection; use advertised.addr, principal, client.host or listener", name);
    }
    return 0;
}

static int listener_find(const cnk_transport *transport, const guest_settings *given, chronik_error *err,
                         const transport_listener **ret_listener) {
    for (size_t i = 0; i < transport->listener_count && transport->listeners[i].kind == LISTENER_KAFKA; i++) {
        const transport_listener *l = &transport->listeners[i];
        if (strcasecmp(l->title, given->listener) != 0) continue;
        if (l->door.login && given->principal)
            return cnk_error(err, CHRONIK_EINVAL, 0, "clients of the listener %s log in, so give no principal",
                             l->title);
        if (!l->door.login && l->protocol & CNK_CONF_SSL && !given->principal)
            return cnk_error(err, CHRONIK_EINVAL, 0,
                             "the node sees no certificate on this connection, so the listener %s needs a principal",
                             l->title);
        *ret_listener = l;
        return 0;
    }
    return cnk_error(err, CHRONIK_EINVAL, 0, "the node has no listener %.63s; check kafka.enable and listeners",
                     given->listener);
}

typedef struct told_address {
    char host[256];
    uint16_t port;
} told_address;

/* What has not been said before. */
static void complete(told_address *to, const char *host, uint16_t port) {
    if (!to->host[0]) snprintf(to->host, sizeof to->host, "%s", host);
    if (!to->port) to->port = port;
}

static int address_find(const cnk_transport *transport, const char *given, const transport_arrival *a,
                        chronik_error *err, told_address *to) {
    const char *listener =
        a->listener ? a->listener->text : chronik_node_address(cnk_runtime_node(transport->rt), "kafka");
    if (given) {
        const int rc = cnk_conf_advertised_parse(given, to->host, sizeof to->host, &to->port, err);
        if (rc) return rc;
    }
    if (a->listener)
        complete(to, a->listener->told_host, a->listener->door.port);
    else
        complete(to, transport->advertised_host, transport->advertised_port);
    complete(to, a->local.host, a->local.port);
    if (listener) {
        told_address own = {.port = 0};
        const int rc = cnk_conf_advertised_parse(listener, own.host, sizeof own.host, &own.port, err);
        if (rc) return rc;
        complete(to, own.host, own.port);
    }
    if (to->host[0] && to->port) return 0;
    return cnk_error(err, CHRONIK_EINVAL, 0,
                     "clients need an address for further connections: give the setting advertised.addr as host:port");
}

/* An IPv4 address that a dual-stack socket has mapped into IPv6 counts as itself. */
static bool address_read(const char *text, chronik_address *ret) {
    struct in6_addr bytes;
    const int family = strchr(text, ':') ? AF_INET6 : AF_INET;
    if (inet_pton(family, text, &bytes) != 1) return false;

    if (family == AF_INET6 && IN6_IS_ADDR_V4MAPPED(&bytes))
        return inet_ntop(AF_INET, bytes.s6_addr + 12, ret->host, sizeof ret->host) != NULL;
    return inet_ntop(family, &bytes, ret->host, sizeof ret->host) != NULL;
}

/* As "10.0.0.9:4711", "[::1]" or a list from X-Forwarded-For do. */
static bool holds_address(const char *text) {
    if (strchr(text, ':') != strrchr(text, ':')) return true;

    for (char last[2]; *text; text++)
        if (sscanf(text, "%*[0-9].%*[0-9].%*[0-9].%1[0-9]", last) == 1) return true;
    return false;
}

/* Only an address replaces the socket's for ACLs. `peer` gets the text that descriptions show. */
static int source_find(const char *given, chronik_address *peer, chronik_error *err, chronik_address *ret_source) {
    *ret_source = peer->host[0] ? *peer : (chronik_address){.host = CNK_ACL_HOST_UNKNOWN};
    if (given && strlen(given) >= sizeof peer->host)
        return cnk_error(err, CHRONIK_EINVAL, 0, "client.host has more than %zu bytes", sizeof peer->host - 1);
    if (given && !address_read(given, ret_source) && holds_address(given))
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "ACLs cannot read client.host=%s. Give the address alone, without a port or brackets", given);

    if (given) snprintf(peer->host, sizeof peer->host, "%s", given);
    /* Members of groups without a host are taken for those of the process, which end with it (coord/classic.c). */
    if (!peer->host[0]) snprintf(peer->host, sizeof peer->host, "local");
    return 0;
}

static int guest_new(const char *principal, const chronik_address *source, const told_address *to, chronik_error *err,
                     cnk_kafka_guest **ret_guest) {
    const size_t principal_len = strlen(principal), host_len = strlen(to->host);
    cnk_kafka_guest *g = cnk_malloc(sizeof *g + principal_len + host_len);
    if (!g) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    memcpy(g->texts, principal, principal_len);
    memcpy(g->texts + principal_len, to->host, host_len);
    g->principal = (cnk_text){g->texts, principal_len};
    g->host = (cnk_text){g->texts + principal_len, host_len};
    g->port = to->port;
    g->source = *source;
    *ret_guest = g;
    return 0;
}

static int guest_read(const cnk_transport *transport, const char *const *settings, chronik_error *err,
                      transport_arrival *a) {
    guest_settings given = {.address = NULL};
    told_address to = {.port = 0};
    chronik_address source;
    int rc = settings_read(settings, err, &given);
    if (!rc && given.listener) rc = listener_find(transport, &given, err, &a->listener);
    if (!rc) rc = address_find(transport, given.address, a, err, &to);
    if (!rc) rc = source_find(given.host, &a->peer, err, &source);
    return rc ? rc : guest_new(given.principal ? given.principal : "User:ANONYMOUS", &source, &to, err, &a->guest);
}

/* What notes the sockets of an io, for forked children; NULL: that is the host's business. */
static cnk_descriptors *notes_of(const chronik_io *io) {
    return io && io->net_ops == &cnk_posix_net_ops ? io->net : NULL;
}

/* Counted before the state is looked at, and a stopping node sets its state before it looks at the count: one of the two sees the
 * other. */
int cnk_transport_host_conn_arrive(cnk_transport *transport, const char *const *settings, chronik_error *err,
                                   transport_arrival *a) {
    const bool room = cnk_transport_conn_enter(transport);
    const int state = atomic_load(&transport->rt->state);
    int rc = 0;
    if (state < CNK_RUNTIME_READY)
        rc = cnk_error(err, CHRONIK_EBUSY, 0, "the node is not ready yet");
    else if (state > CNK_RUNTIME_READY)
        rc = cnk_error(err, CHRONIK_ESHUTDOWN, 0, "the node is stopping, or has stopped");
    else if (!room)
        rc = cnk_error(err, CHRONIK_EAGAIN, 0, "there are as many connections as max.connections allows");
    else
        rc = guest_read(transport, settings, err, a);
    if (!rc && !a->io) {
        a->io = transport->rt->io;
        a->loop = a->shard->loop;
        (void)cnk_descriptors_note(notes_of(a->io), a->fd);
    }
    if (!rc && cnk_transport_conn_send(a)) {
        rc = cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
        cnk_free(a->guest);
    }
    if (rc && room) cnk_transport_conn_leave(transport);
    return rc;
}

int chronik_node_serve(chronik_node *node, int fd, const char *const *settings, chronik_error *err) {
    CNK_DEFER_CANCEL();
    cnk_transport *transport = node ? cnk_runtime_of(node)->transport : NULL;
    transport_arrival a = {.fd = fd};
    int rc = transport ? 0 : cnk_error(err, CHRONIK_EINVAL, 0, "there is no node");
    if (!rc && transport->rt->proxy) rc = cnk_runtime_not_shared(__func__, err);
    if (!rc && cnk_forked(transport->rt->process)) rc = cnk_runtime_forked(err);
    if (!rc) rc = cnk_socket_adopt(fd, err, &a.local, &a.peer);
    if (!rc) {
        a.shard = cnk_transport_shard_next(transport);
        rc = cnk_transport_host_conn_arrive(transport, settings, err, &a);
    }
    if (rc) cnk_descriptors_close(notes_of(a.io), fd);
    return rc;
}
