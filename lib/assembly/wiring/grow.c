/* A single node becomes the first of a cluster while it serves clients.
 *
 * Write order
 *
 *     the ports for other nodes are bound → `identity` says that the cluster has begun, and where this node is reached → the broker
 *     becomes a cluster's → other nodes may come
 *
 * From the second step on, a new start does the rest, also without cluster.peers: the metadata has the addresses of all later nodes.
 *
 * Owner: shard 0's thread. The other shards pause meanwhile, so each of their events sees a single node or a cluster. */
#include <stdio.h>

#include "node/datadir/identity.h"
#include "node/runtime/disk_status.h"
#include "node/runtime/runtime.h"
#include "node/runtime/state.h"
#include "node/transport/bootstrap.h"
#include "node/transport/listen.h"
#include "node/transport/peer.h"
#include "assembly/wiring/node.h"
#include "assembly/wiring/option_rows.h"
#include "assembly/wiring/shards.h"
#include "platform/base/error.h"
#include "platform/net/certificates.h"
#include "storage/backup/read_only.h"

static int check(const chronik_node *node, chronik_error *err) {
    const char *why = NULL;
    if (node->rt.peer_count > 0)
        why = "this node belongs to a cluster already";
    else if (cnk_backup_is_read_only(node->rt.store.ops))
        why = "this node is read-only, and begins no cluster";
    else if (node->host_loops)
        why = "a node that runs on the host's event loops cannot be part of a cluster";
    else if (atomic_load(&node->rt.state) != CNK_RUNTIME_READY || !node->rt.identity.log_made)
        why = "the node is not ready";
    else if ((cnk_conf_int(node->rt.conf, CNK_CONF_INTER_BROKER) & CNK_CONF_SSL) &&
             !cnk_net_tls_has(node->transport.certificates, CNK_NET_TLS_DIALS))
        why = "TLS between nodes needs certificates; start this node with ssl.keystore.location and "
              "ssl.truststore.location";
    return why ? cnk_error(err, CHRONIK_EINVAL, 0, "%s", why) : 0;
}

/* One address is this node's. Of several it is the one with its id. */
static int own_entry(const chronik_node *node, const char *list, cnk_conf_peer *ret, chronik_error *err) {
    cnk_conf_peer all[CNK_CONF_PEERS_MAX];
    size_t count, at = 0;
    const int rc = cnk_conf_peers_read(list, "begin", all, CNK_CONF_PEERS_MAX, &count, err);
    if (rc) return rc;
    while (count > 1 && at < count && all[at].id != node->rt.identity.node_id) at++;
    if (at == count)
        return cnk_error(err, CHRONIK_EINVAL, 0, "the list must include this node, whose id is %d",
                         (int)node->rt.identity.node_id);
    *ret = all[at];
    ret->id = node->rt.identity.node_id;
    return 0;
}

static uint16_t port_of(const chronik_node *node, const char *listener, uint16_t otherwise) {
    const transport_listener *l = cnk_transport_listener_find(&node->transport, listener);
    return l ? l->local.port : otherwise;
}

static int write_down(chronik_node *node, chronik_error *err) {
    cnk_conf_peer *self = &node->transport.peers[0];
    cnk_founding alone;
    self->kafka = port_of(node, "kafka", self->kafka);
    self->wal = port_of(node, "wal", self->wal);
    self->raft = port_of(node, "raft", self->raft);
    int rc = cnk_transport_bootstrap_alone(&node->transport, &alone, err);
    snprintf(node->rt.identity.self, sizeof node->rt.identity.self,
             strchr(self->host, ':') ? "[%s]:%u:%u:%u" : "%s:%u:%u:%u", self->host, self->kafka, self->wal, self->raft);
    if (!rc) rc = cnk_transport_bootstrap_keyring_alone(&node->transport, err);
    if (!rc)
        rc = cnk_directory_found(node->rt.io, cnk_conf_text(node->rt.conf, CNK_CONF_DATA_DIR), &node->rt.identity,
                                 &alone, err);
    return rc ? rc : cnk_transport_bootstrap(&node->transport, NULL, err);
}

static int grow(chronik_node *node, chronik_error *err) {
    const size_t listeners = node->transport.listener_count;
    cnk_event_loop_refuse_jobs(node->threads[0].own_loop); /* a cluster's loop has its heartbeats */
    for (size_t i = 0; i < node->rt.shard_count; i++) cnk_event_loop_lend(node->threads[i].own_loop, false);
    node->rt.peer_count = 1;
    int rc = cnk_transport_peers_listen(&node->transport, err);
    if (!rc) rc = write_down(node, err);
    if (!rc) rc = cnk_node_broker_grow(node, err);
    if (rc) { /* it can be tried again */
        cnk_transport_listeners_cut(&node->transport, listeners);
        node->rt.peer_count = 0;
        return rc;
    }
    cnk_runtime_log(&node->rt, CHRONIK_LOG_INFO, "the cluster has begun; this is node %d, at %s",
                    (int)node->rt.identity.node_id, node->rt.identity.self);
    cnk_node_rows_cluster(node);
    (void)cnk_runtime_check_full(&node->rt); /* starts its timer */
    if (cnk_transport_peers_open(&node->transport) != 0)
        return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory; restart the node");
    return cnk_transport_peers_accept_start(&node->transport, err);
}

int cnk_node_grow(chronik_node *node, const char *list, chronik_error *err) {
    int rc = check(node, err);
    if (!rc) rc = own_entry(node, list, &node->transport.peers[0], err);
    if (!rc) rc = cnk_transport_check_reachable(&node->transport, node->transport.peers[0].host, err);
    return rc ? rc : cnk_node_shards_paused(node, grow, err);
}
