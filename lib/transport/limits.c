/* Limits on Kafka's connections: in all, in a second, from one address, and of one user.
 *
 * Addresses and users are only counted while they have a limit, so a connection that is older than its limit does not count. All shards share the
 * counts under the node's mutex, which is taken when a connection comes or goes, never for a request. */
#include "base/mem.h"
#include "node/internal.h"

#define NO_LIMIT INT32_MAX
#define SECOND_NS UINT64_C(1000000000)

struct node_tally {
    int64_t count;
    size_t len;
    char name[];
};

/* ---- the options in force ------------------------------------------------------------------------------------------ */

static int64_t option(const chronik_node *node, cnk_conf_id id) {
    return cnk_shard_option(cnk_broker_shard(node->broker, 0), cnk_conf_option_at(id)->name,
                            cnk_conf_int(node->conf, id));
}

static cnk_text overrides(const chronik_node *node) {
    const cnk_meta_image *image = cnk_shard_image(cnk_broker_shard(node->broker, 0));
    const char *name = cnk_conf_option_at(CNK_CONF_PER_IP_OVERRIDES)->name;
    const char *list = cnk_meta_broker_config(image, node->identity.node_id, name);
    if (!list) list = cnk_meta_broker_config(image, CNK_META_ALL_BROKERS, name);
    if (!list) list = cnk_conf_text(node->conf, CNK_CONF_PER_IP_OVERRIDES);
    return (cnk_text){list, strlen(list)};
}

void cnk_node_limits_read(void *arg) {
    chronik_node *node = arg;
    const uint64_t max = (uint64_t)option(node, CNK_CONF_MAX_CONNECTIONS);
    const cnk_text list = overrides(node);
    chronik_error why = CHRONIK_ERROR_INIT;
    node->connections_max = max < node->connections_room ? max : node->connections_room;
    node->limits.per_address = option(node, CNK_CONF_PER_IP);
    node->limits.per_second = option(node, CNK_CONF_CREATION_RATE);
    node->limits.has_overrides = list.len > 0;
    /* A server.properties of Kafka's may have host names there, and must still start. */
    if (cnk_conf_address_limit(list, "", &(int64_t){0}, &why))
        cnk_node_log(node, CHRONIK_LOG_WARN, "%s; it is ignored", why.text);
}

/* ---- counting ------------------------------------------------------------------------------------------------------ */

uint64_t cnk_node_limit_rate(chronik_node *node) {
    const chronik_loop *loop = node->shards[0].loop;
    if (node->limits.per_second == NO_LIMIT) return 0;
    const uint64_t now = loop->ops->now_ns(loop->self);
    if (now >= node->limits.second_end_ns) {
        node->limits.second_end_ns = now + SECOND_NS;
        node->limits.accepted = 0;
    }
    return ++node->limits.accepted < node->limits.per_second ? 0 : node->limits.second_end_ns;
}

void cnk_node_limits_close(void *arg) {
    chronik_node *node = arg;
    const chronik_loop *loop = node->shards ? node->shards[0].loop : NULL;
    while (node->limits.held_count > 0)
        node->io->net_ops->close(node->io->net, node->limits.held[--node->limits.held_count]);
    if (loop && node->limits.held_timer) loop->ops->timer_free(loop->self, node->limits.held_timer);
    node->limits.held_timer = NULL;
}

/* As in Kafka (KIP-612) the close comes late, which slows a client that connects again at once. Too many to hold are closed now. */
bool cnk_node_limit_quota(chronik_node *node, int fd, const char *address) {
    const chronik_loop *loop = node->shards[0].loop;
    const uint64_t ns = cnk_shard_throttle_address_ns(node->shards[0].broker, (cnk_text){address, strlen(address)});
    if (ns == 0) return false;
    if (!node->limits.held_timer &&
        loop->ops->timer_new(loop->self, cnk_node_limits_close, node, &node->limits.held_timer) == 0)
        loop->ops->timer_set(loop->self, node->limits.held_timer,
                             loop->ops->now_ns(loop->self) + (ns < SECOND_NS ? ns : SECOND_NS));
    if (node->limits.held_timer && node->limits.held_count < NODE_HELD_MAX)
        node->limits.held[node->limits.held_count++] = fd;
    else
        node->io->net_ops->close(node->io->net, fd);
    return true;
}

static node_tally *tally_of(cnk_map *tallies, cnk_text name) {
    node_tally *t = cnk_map_get_bytes(tallies, name.p, name.len);
    if (t) return t;
    t = cnk_calloc(1, sizeof *t + name.len);
    if (!t) return NULL;
    t->len = name.len;
    memcpy(t->name, name.p, name.len);
    if (cnk_map_put_bytes(tallies, t->name, t->len, t) == 0) return t;
    cnk_free(t);
    return NULL;
}

static int enter(chronik_node *node, cnk_text name, int64_t limit, node_tally **ret_tally) {
    if (limit == NO_LIMIT) return 0;
    if (limit == 0) return CHRONIK_EBUSY;
    pthread_mutex_lock(&node->mutex);
    node_tally *t = tally_of(&node->tallies, name);
    const int rc = !t ? CHRONIK_ENOMEM : t->count >= limit ? CHRONIK_EBUSY : 0;
    if (rc == 0) {
        t->count++;
        *ret_tally = t;
    }
    pthread_mutex_unlock(&node->mutex);
    return rc;
}

int cnk_node_limit_address(chronik_node *node, const char *address, node_tally **ret_tally) {
    int64_t limit = node->limits.per_address;
    if (node->limits.has_overrides) (void)cnk_conf_address_limit(overrides(node), address, &limit, NULL);
    return enter(node, (cnk_text){address, strlen(address)}, limit, ret_tally);
}

int cnk_node_limit_user(chronik_node *node, cnk_text principal, node_tally **ret_tally) {
    return enter(node, principal, cnk_conf_int(node->conf, CNK_CONF_PER_PRINCIPAL), ret_tally);
}

void cnk_node_tally_leave(chronik_node *node, node_tally *t) {
    if (!t) return;
    pthread_mutex_lock(&node->mutex);
    if (--t->count == 0) cnk_free(cnk_map_remove_bytes(&node->tallies, t->name, t->len));
    if (node->tallies.count == 0) cnk_map_free(&node->tallies);
    pthread_mutex_unlock(&node->mutex);
}
