/* Joins the ports for the list of connections. Each shard's thread. */
#include "assembly/multiprocess/server.h"
#include "node/transport/conn.h"
#include "assembly/wiring/node.h"

void cnk_node_each_client(cnk_api *api, size_t shard, cnk_net_client_visit *visit, void *arg) {
    const chronik_node *node = cnk_runtime_node(api->rt);

    cnk_transport_shard_each_client(&node->transport.shards[shard], visit, arg);
    if (shard > 0) return;

    cnk_pgwire_each_client(&node->pgwire, visit, arg);
    cnk_shared_server_each_client(node->shared, visit, arg);
}
