/* Limits on Kafka's connections: in all, in a second, from one address, and of one user.
 *
 * Addresses and users are only counted while they have a limit, so a connection that is older than its limit does not count. All shards share the
 * counts under the node's mutex, which is taken when a connection comes or goes, never for a request. */
#include "node/transport/limits.h"

#include "broker/core/broker.h"
#include "node/runtime/state.h"
#include "node/transport/transport.h"
#include "platform/base/mem.h"
#include "platform/http/server.h"

#define NO_LIMIT INT32_MAX
#define SECOND_NS UINT64_C(1000000000)

struct transport_tally {
    int64_t count;
    size_t len;
    char name[];
};

/* ---- the options in force ------------------------------------------------------------------------------------------ */

static int64_t option(const cnk_transport *transport, cnk_conf_id id) {
    return cnk_shard_option(cnk_broker_shard(transport->rt->broker, 0), cnk_conf_option_at(id)->name,
                            cnk_conf_int(transport->rt->conf, id));
}

static cnk_text overrides(const cnk_transport *transport) {
    const cnk_meta_image *image = cnk_shard_image(cnk_broker_shard(transport->rt->broker, 0));
    const char *name = cnk_conf_option_at(CNK_CONF_PER_IP_OVERRIDES)->name;
    const char *list = cnk_meta_broker_config(image, transport->rt->identity.node_id, name);
    if (!list) list = cnk_meta_broker_config(image, CNK_META_ALL_BROKERS, name);
    if (!list) list = cnk_conf_text(transport->rt->conf, CNK_CONF_PER_IP_OVERRIDES);
    return (cnk_text){list, strlen(list)};
}

void cnk_transport_limits_read(void *arg) {
    cnk_transport *transport = arg;
    const uint64_t max = (uint64_t)option(transport, CNK_CONF_MAX_CONNECTIONS);
    const cnk_text list = overrides(transport);
    chronik_error why = CHRONIK_ERROR_INIT;
    transport->connections_max = max < transport->connections_room ? max : transport->connections_room;
    transport->limits.per_address = option(transport, CNK_CONF_PER_IP);
    transport->limits.per_second = option(transport, CNK_CONF_CREATION_RATE);
    transport->limits.has_overrides = list.len > 0;
    /* A server.properties of Kafka's may have host names there, and must still start. */
    if (cnk_conf_address_limit(list, "", &(int64_t){0}, &why))
        cnk_runtime_log(transport->rt, CHRONIK_LOG_WARN, "%s; it is ignored", why.text);
}

/* ---- counting ------------------------------------------------------------------------------------------------------ */

uint64_t cnk_transport_limit_rate(cnk_transport *transport) {
    const chronik_loop *loop = transport->rt->shards[0].loop;
    if (transport->limits.per_second == NO_LIMIT) return 0;
    const uint64_t now = loop->ops->now_ns(loop->self);
    if (now >= transport->limits.second_end_ns) {
        transport->limits.second_end_ns = now + SECOND_NS;
        transport->limits.accepted = 0;
    }
    return ++transport->limits.accepted < transport->limits.per_second ? 0 : transport->limits.second_end_ns;
}

void cnk_transport_limits_close(void *arg) {
    cnk_transport *transport = arg;
    const chronik_loop *loop = transport->rt->shards ? transport->rt->shards[0].loop : NULL;
    while (transport->limits.held_count > 0)
        transport->rt->io->net_ops->close(transport->rt->io->net,
                                          transport->limits.held[--transport->limits.held_count]);
    if (loop && transport->limits.held_timer) loop->ops->timer_free(loop->self, transport->limits.held_timer);
    transport->limits.held_timer = NULL;
}

/* As in Kafka (KIP-612) the close comes late, which slows a client that connects again at once. Too many to hold are closed now. */
bool cnk_transport_limit_quota(cnk_transport *transport, int fd, const char *address) {
    const chronik_loop *loop = transport->rt->shards[0].loop;
    const uint64_t ns =
        cnk_shard_throttle_address_ns(transport->rt->shards[0].broker, (cnk_text){address, strlen(address)});
    if (ns == 0) return false;
    if (!transport->limits.held_timer &&
        loop->ops->timer_new(loop->self, cnk_transport_limits_close, transport, &transport->limits.held_timer) == 0)
        loop->ops->timer_set(loop->self, transport->limits.held_timer,
                             loop->ops->now_ns(loop->self) + (ns < SECOND_NS ? ns : SECOND_NS));
    if (transport->limits.held_timer && transport->limits.held_count < TRANSPORT_HELD_MAX)
        transport->limits.held[transport->limits.held_count++] = fd;
    else
        transport->rt->io->net_ops->close(transport->rt->io->net, fd);
    return true;
}

static transport_tally *tally_of(cnk_map *tallies, cnk_text name) {
    transport_tally *t = cnk_map_get_bytes(tallies, name.p, name.len);
    if (t) return t;
    t = cnk_calloc(1, sizeof *t + name.len);
    if (!t) return NULL;
    t->len = name.len;
    memcpy(t->name, name.p, name.len);
    if (cnk_map_put_bytes(tallies, t->name, t->len, t) == 0) return t;
    cnk_free(t);
    return NULL;
}

/* The new connection is counted already. Those without a login give way, so they count as free. HTTP takes descriptors too. */
static bool exceeds_share(const cnk_transport *transport, cnk_holder holder, int64_t own) {
    if (!cnk_holder_is_tenant(holder)) return false;

    int64_t others = (int64_t)transport->connections - 1;
    for (size_t i = 0; i < transport->rt->shard_count; i++) others -= (int64_t)transport->shards[i].fresh_count;
    const uint64_t used = (uint64_t)(others > own ? others : own);

    return cnk_holder_exceeds(holder, (uint64_t)own, used, 1, transport->connections_max) ||
           cnk_holder_exceeds(holder, (uint64_t)own, used + transport->http->connections, 1,
                              transport->connections_room);
}

static int enter(cnk_transport *transport, cnk_text name, int64_t limit, cnk_holder holder,
                 transport_tally **ret_tally) {
    if (limit == NO_LIMIT && !cnk_holder_is_tenant(holder)) return 0;
    if (limit == 0) return CHRONIK_EBUSY;
    pthread_mutex_lock(&transport->rt->mutex);
    transport_tally *t = tally_of(&transport->tallies, name);
    int rc = t ? 0 : CHRONIK_ENOMEM;
    if (t && (t->count >= limit || exceeds_share(transport, holder, t->count))) rc = CHRONIK_EBUSY;
    if (rc == 0) {
        t->count++;
        *ret_tally = t;
    }
    pthread_mutex_unlock(&transport->rt->mutex);
    return rc;
}

int cnk_transport_limit_address(cnk_transport *transport, const char *address, transport_tally **ret_tally) {
    int64_t limit = transport->limits.per_address;
    if (transport->limits.has_overrides) (void)cnk_conf_address_limit(overrides(transport), address, &limit, NULL);
    return enter(transport, (cnk_text){address, strlen(address)}, limit, CNK_HOLDER_ANYBODY, ret_tally);
}

int cnk_transport_limit_user(cnk_transport *transport, cnk_text principal, const char **ret_option,
                             transport_tally **ret_tally) {
    const int64_t limit = cnk_conf_int(transport->rt->conf, CNK_CONF_PER_PRINCIPAL);
    *ret_option = "max.connections.per.principal";
    if (limit != NO_LIMIT) return enter(transport, principal, limit, CNK_HOLDER_ANYBODY, ret_tally);

    *ret_option = "multi.tenant";
    return enter(transport, principal, NO_LIMIT, cnk_holder_of_user(&transport->rt->authorizer, principal), ret_tally);
}

void cnk_transport_tally_leave(cnk_transport *transport, transport_tally *t) {
    if (!t) return;
    pthread_mutex_lock(&transport->rt->mutex);
    if (--t->count == 0) cnk_free(cnk_map_remove_bytes(&transport->tallies, t->name, t->len));
    if (transport->tallies.count == 0) cnk_map_free(&transport->tallies);
    pthread_mutex_unlock(&transport->rt->mutex);
}
