/* The node, for the page: {"now":ms,"node":1,"version":"…","status":"ok","damaged":0,"host":"","port":9092,"disk":{"total":N,"usable":N,"used":N},
 * "nodes":[{"node":1,"address":"node1:9092","up":true}]}
 *
 * host, port: where Kafka's clients are told to come; "": to the host by which they have called. nodes: of a cluster.
 * Without DESCRIBE on the cluster, damaged and disk are null, and nodes is empty.
 *
 * Owner: shard 0's thread. */
#include <inttypes.h>

#include "console/console.h"
#include "tier/tier.h"

static const char *status_of(chronik_node *node, const cnk_wal_stats *wal) {
    return wal->fenced                               ? "fenced"
           : cnk_node_is_full(node)                  ? "full"
           : cnk_broker_controller(node->broker) < 0 ? "without a majority"
           : atomic_load(&node->state) != NODE_READY ? "not ready"
                                                     : "ok";
}

static void put_nodes(const chronik_node *node, cnk_writer *w) {
    const cnk_meta_nodes *nodes = cnk_shard_image(node->shards[0].broker)->nodes;
    cnk_put(w, ",\"nodes\":[");
    for (size_t i = 0; nodes && i < nodes->count; i++) {
        cnk_node_putf(w, "%s{\"node\":%" PRId32 ",\"address\":", i ? "," : "", nodes->at[i].who.node);
        cnk_json_write(w, nodes->at[i].host, strlen(nodes->at[i].host));
        cnk_node_putf(w, ",\"port\":%u,\"up\":%s}", (unsigned)nodes->at[i].port,
                      cnk_broker_node_up(node->broker, nodes->at[i].who.node) ? "true" : "false");
    }
    cnk_put(w, "]");
}

static bool sees_cluster(const node_http_request *r) {
    node_caller caller;
    cnk_node_caller_init(&caller, r);
    return cnk_node_caller_sees(&caller, CNK_RESOURCE_CLUSTER, (cnk_text){CNK_CLUSTER_NAME, strlen(CNK_CLUSTER_NAME)});
}

int cnk_page_node(node_http_request *r) {
    chronik_node *node = r->node;
    const cnk_broker_options *settings = cnk_broker_settings(node->broker);
    const node_listener *kafka = node->listeners;
    cnk_wal_stats wal;
    cnk_tier_stats tier;
    uint64_t total = 0, usable = 0;
    cnk_wal_stats_get(node->wal, &wal);
    cnk_tier_stats_get(node->tier, &tier);
    if (settings->space) (void)settings->space(settings->hook_arg, &total, &usable);
    while (kafka + 1 < node->listeners + node->listener_count && kafka->kind != LISTENER_KAFKA) kafka++;
    cnk_node_putf(r->body, "{\"now\":%" PRId64 ",\"node\":%" PRId32 ",\"version\":\"%s\",\"status\":\"%s\"",
                  cnk_node_wall_ms(), node->identity.node_id, CNK_VERSION, status_of(node, &wal));
    cnk_put(r->body, ",\"host\":");
    cnk_json_write(r->body, kafka->told_host, strlen(kafka->told_host));
    cnk_node_putf(r->body, ",\"port\":%u", (unsigned)(kafka->door.port ? kafka->door.port : kafka->local.port));
    if (!sees_cluster(r)) {
        cnk_put(r->body, ",\"damaged\":null,\"disk\":null,\"nodes\":[]}\n");
        return 200;
    }
    cnk_node_putf(r->body,
                  ",\"damaged\":%" PRIu64 ",\"disk\":{\"total\":%" PRIu64 ",\"usable\":%" PRIu64 ",\"used\":%" PRIu64
                  "}",
                  cnk_node_damage_count(node), total, usable, wal.bytes_on_disk + tier.pack_bytes);
    put_nodes(node, r->body);
    cnk_put(r->body, "}\n");
    return 200;
}
