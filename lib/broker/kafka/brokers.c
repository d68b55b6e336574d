/* The brokers as clients are told of them: this node alone, by the address at which the client came, or those of the cluster that are up, by the
 * addresses that the metadata has for the client's listener; where too few are up, all of them. Controllers are left out. */
#include <string.h>

#include "broker/kafka/internal.h"
#include "replication/meta/addresses.h"
#include "replication/meta/roles.h"

static const cnk_meta_image *image_of(const cnk_kafka_request *r) { return cnk_kafka_request_view(r).image; }

static cnk_kafka_broker self_of(const cnk_kafka_request *r) {
    cnk_kafka_broker b = {.id = cnk_kafka_node_id(r), .rack = cnk_kafka_string_of(cnk_kafka_rack(r))};
    cnk_kafka_advertised(r, &b.host, &b.port);
    return b;
}

/* False: the node has no listener for this client. A host's connection that names none counts as one of the main listener. */
static bool broker_at(const cnk_kafka_request *r, const cnk_meta_node *n, cnk_kafka_broker *ret) {
    const cnk_meta_node *self = cnk_meta_node_find(image_of(r), cnk_kafka_node_id(r));
    const cnk_text listener = r->conn->door ? r->context.listener : (cnk_text){NULL, 0};
    const char *host;
    uint16_t port;
    if (!cnk_meta_node_address(self, listener, n, &host, &port)) return false;
    *ret = (cnk_kafka_broker){.id = n->who.node,
                              .host = cnk_kafka_string_of(host),
                              .port = port,
                              .rack = cnk_kafka_string_of(n->rack[0] ? n->rack : NULL)};
    return true;
}

bool cnk_kafka_lacks_listener(const cnk_kafka_request *r, int32_t id) {
    const cnk_meta_node *node = cnk_meta_node_find(image_of(r), id);
    cnk_kafka_broker unused;
    return node && !broker_at(r, node, &unused);
}

/* Without a majority it may be this node that is cut off, or was removed: then clients have to go on at the others. */
static bool lacks_majority(const cnk_kafka_request *r) {
    const cnk_meta_nodes *nodes = image_of(r)->nodes;
    size_t up = 0;
    for (size_t i = 0; nodes && i < nodes->count; i++)
        up += cnk_shard_node_up(cnk_kafka_request_shard(r), nodes->at[i].who.node);
    return nodes && up <= nodes->count / 2 &&
           (nodes->count <= CNK_META_VOTERS_MAX || cnk_shard_controller(cnk_kafka_request_shard(r)) < 0);
}

/* Clients keep asking a node to which they are connected, however often it names no leader. */
void cnk_kafka_send_on(cnk_kafka_request *r) {
    if (!lacks_majority(r)) return;
    const cnk_meta_nodes *nodes = image_of(r)->nodes;
    size_t may_run = 0;
    for (size_t i = 0; i < nodes->count; i++) {
        const int32_t node = nodes->at[i].who.node;
        may_run += node != cnk_kafka_node_id(r) && !cnk_shard_node_ended(cnk_kafka_request_shard(r), node);
    }
    if (may_run * 2 >= nodes->count) cnk_kafka_conn_fail(r->conn, CNK_KAFKA_CUT_OFF);
}

/* Admin clients call every listed broker, and wait for one that has gone. So a node that stops leaves the list at once, except:
 *  - beside all topics while it runs, since it may still lead some;
 *  - beside named topics, which producers ask for. librdkafka would hang without its former coordinator (cnk_cluster_listed). */
static bool is_listed(const cnk_shard *shard, int32_t node, cnk_kafka_listing listing) {
    if (listing == CNK_KAFKA_NAMED_TOPICS || !cnk_shard_node_stops(shard, node))
        return cnk_shard_node_listed(shard, node);
    return listing == CNK_KAFKA_ALL_TOPICS && cnk_shard_node_up(shard, node);
}

static size_t collect(const cnk_kafka_request *r, cnk_kafka_listing listing, bool listed, cnk_kafka_broker *ret) {
    const cnk_meta_nodes *nodes = image_of(r)->nodes;
    const bool all = lacks_majority(r);
    size_t count = 0;
    for (size_t i = 0; nodes && i < nodes->count; i++)
        if (!cnk_meta_node_is_hidden(&nodes->at[i]) &&
            (all || is_listed(cnk_kafka_request_shard(r), nodes->at[i].who.node, listing)) == listed)
            count += broker_at(r, &nodes->at[i], &ret[count]);
    return count;
}

size_t cnk_kafka_brokers(const cnk_kafka_request *r, cnk_kafka_listing listing, cnk_kafka_broker *ret) {
    if (image_of(r)->nodes) return collect(r, listing, true, ret);

    ret[0] = self_of(r);
    return 1;
}

size_t cnk_kafka_fenced_brokers(const cnk_kafka_request *r, cnk_kafka_broker *ret) {
    return collect(r, CNK_KAFKA_NO_TOPICS, false, ret);
}

bool cnk_kafka_broker_find(const cnk_kafka_request *r, int32_t id, cnk_kafka_broker *ret) {
    const cnk_meta_node *node = cnk_meta_node_find(image_of(r), id);
    if (node ? !broker_at(r, node, ret) : image_of(r)->nodes || id != cnk_kafka_node_id(r)) return false;
    if (!node) *ret = self_of(r);
    return cnk_shard_node_serves(cnk_kafka_request_shard(r), id);
}

static bool is_offered(const cnk_kafka_request *r, int32_t id) {
    const cnk_meta_node *node = cnk_meta_node_find(image_of(r), id);
    return id >= 0 && !(node && cnk_meta_node_is_hidden(node)) && !cnk_kafka_lacks_listener(r, id) &&
           !cnk_shard_node_stops(cnk_kafka_request_shard(r), id);
}

/* Any node takes administrative requests, but clients must know its address. */
int32_t cnk_kafka_controller(const cnk_kafka_request *r) {
    const cnk_meta_nodes *nodes = image_of(r)->nodes;
    const int32_t controller = cnk_shard_controller(cnk_kafka_request_shard(r)), self = cnk_kafka_node_id(r);
    if (is_offered(r, controller)) return controller;
    if (nodes == NULL || is_offered(r, self)) return self;
    for (const cnk_meta_node *node = nodes->at; node < nodes->at + nodes->count; node++)
        if (is_offered(r, node->who.node) && cnk_shard_node_up(cnk_kafka_request_shard(r), node->who.node))
            return node->who.node;
    return -1;
}

cnk_leader cnk_kafka_leader(const cnk_kafka_request *r, const cnk_meta_partition *p) {
    cnk_leader leader = cnk_leader_of(p->leader);
    if (leader.id >= 0 && image_of(r)->nodes && !cnk_shard_node_serves(cnk_kafka_request_shard(r), leader.id))
        leader.id = -1;
    return leader;
}

/* While the partition moves: who had it is in sync, and who leads it; of the others nobody here knows. */
static bool is_in_sync(const cnk_kafka_request *r, const cnk_meta_partition *p, const cnk_meta_move *move,
                       int32_t node) {
    if (image_of(r)->nodes == NULL) return true;

    const int32_t leader = cnk_kafka_leader(r, p).id;
    if (node == leader) return true;
    if (node == cnk_kafka_node_id(r) && leader >= 0 && !cnk_shard_node_up(cnk_kafka_request_shard(r), leader))
        return false;

    return cnk_shard_in_sync(cnk_kafka_request_shard(r), p, node) &&
           (move == NULL || move->previous.count == 0 || cnk_meta_list_has(&move->previous, node) ||
            cnk_meta_list_has(&move->stayed, node));
}

int cnk_kafka_replicas(cnk_kafka_request *r, const cnk_meta_topic *topic, int32_t partition,
                       cnk_kafka_replica_sets *ret) {
    const cnk_meta_partition *p = &topic->partitions[partition];
    const cnk_meta_move *move = cnk_meta_move_of(topic, partition);
    const cnk_meta_list none = {.count = 0}, *previous = move ? &move->previous : &none;
    const size_t max = (size_t)p->replica_count + previous->count;
    cnk_meta_list to = {.count = p->replica_count};
    memcpy(to.node, p->replicas, sizeof to.node);
    ret->all = cnk_kafka_request_alloc(r, max, sizeof *ret->all);
    ret->in_sync = cnk_kafka_request_alloc(r, max, sizeof *ret->in_sync);
    if (!ret->all || !ret->in_sync) return CHRONIK_ENOMEM;
    memcpy(ret->all, p->replicas, p->replica_count * sizeof *ret->all);
    ret->count = p->replica_count;
    for (unsigned i = 0; i < previous->count; i++)
        if (!cnk_meta_list_has(&to, previous->node[i])) ret->all[ret->count++] = previous->node[i];
    ret->in_sync_count = 0;
    for (int32_t i = 0; i < ret->count; i++)
        if (is_in_sync(r, p, move, ret->all[i])) ret->in_sync[ret->in_sync_count++] = ret->all[i];
    return 0;
}
