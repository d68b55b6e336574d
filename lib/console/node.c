/* The node, for the page: {"now":ms,"node":1,"version":"…","status":"ok","damaged":0,"host":"","port":9092,"disk":{"total":N,"usable":N,"used":N},
 * "nodes":[{"node":1,"address":"node1:9092","up":true}]}
 *
 * host, port: where Kafka's clients are told to come; "": to the host by which they have called. nodes: of a cluster.
 * paused: the paused views, as {"topic":…,"reason":…}. read_only: the option. admin: the client may read /admin/status.
 * Without DESCRIBE on the cluster, damaged and disk are null, and nodes is empty.
 *
 * Owner: shard 0's thread. */
#include "console/node.h"

#include <inttypes.h>

#include "base/put.h"
#include "console/topics.h"
#include "http/server.h"
#include "io/system.h"
#include "rest/access.h"
#include "rest/rest.h"
#include "runtime/caller.h"
#include "runtime/disk_status.h"
#include "runtime/runtime.h"
#include "tier/tier.h"
#include "transport/transport.h"

static const char *status_of(cnk_runtime *rt, const cnk_wal_stats *wal) {
    return wal->fenced                                    ? "fenced"
           : cnk_runtime_check_full(rt)                   ? "full"
           : cnk_broker_controller(rt->broker) < 0        ? "without a majority"
           : atomic_load(&rt->state) != CNK_RUNTIME_READY ? "not ready"
                                                          : "ok";
}

static void put_nodes(const cnk_runtime *rt, cnk_writer *w) {
    const cnk_meta_nodes *nodes = cnk_shard_image(rt->shards[0].broker)->nodes;
    cnk_put(w, ",\"nodes\":[");
    for (size_t i = 0; nodes && i < nodes->count; i++) {
        cnk_putf(w, "%s{\"node\":%" PRId32 ",\"address\":", i ? "," : "", nodes->at[i].who.node);
        cnk_json_write(w, nodes->at[i].host, strlen(nodes->at[i].host));
        cnk_putf(w, ",\"port\":%u,\"up\":%s}", (unsigned)nodes->at[i].port,
                 cnk_broker_node_up(rt->broker, nodes->at[i].who.node) ? "true" : "false");
    }
    cnk_put(w, "]");
}

static bool sees_cluster(const cnk_http_request *r) {
    cnk_runtime_caller caller;
    cnk_rest_caller_init(&caller, r);
    return cnk_runtime_caller_sees(&caller, CNK_RESOURCE_CLUSTER,
                                   (cnk_text){CNK_CLUSTER_NAME, strlen(CNK_CLUSTER_NAME)});
}

static void put_paused(const cnk_http_request *r) {
    cnk_runtime_caller caller;
    cnk_rest_caller_init(&caller, r);
    const cnk_view view = cnk_shard_view_of(cnk_rest_of(r)->rt->shards[0].broker, &caller.context);
    const cnk_meta_topic *topic;
    cnk_put(r->body, ",\"paused\":[");
    for (size_t it = 0, count = 0; (topic = cnk_shard_view_next(&view, &it));) {
        const char *reason = cnk_console_pause_of(&caller.context, topic);
        if (!reason) continue;
        cnk_putf(r->body, "%s{\"topic\":\"%s\",\"reason\":", count++ ? "," : "", topic->name);
        cnk_json_write(r->body, reason, strlen(reason));
        cnk_put(r->body, "}");
    }
    cnk_put(r->body, "]");
}

static void put_access(const cnk_http_request *r) {
    const char *why;
    cnk_putf(r->body, ",\"read_only\":%s,\"admin\":%s",
             cnk_conf_bool(cnk_rest_of(r)->rt->conf, CNK_CONF_CONSOLE_READ_ONLY) ? "true" : "false",
             cnk_rest_admit(r, REST_AREA_ADMIN_READ, &why) == 200 && sees_cluster(r) ? "true" : "false");
}

int cnk_console_node(cnk_http_request *r) {
    cnk_runtime *rt = cnk_rest_of(r)->rt;
    const cnk_transport *transport = cnk_rest_of(r)->transport;
    const cnk_broker_options *settings = cnk_broker_settings(rt->broker);
    const transport_listener *kafka = transport->listeners;
    cnk_wal_stats wal;
    cnk_tier_stats tier;
    uint64_t total = 0, usable = 0;
    cnk_wal_stats_get(rt->wal, &wal);
    cnk_tier_stats_get(rt->tier, &tier);
    if (settings->space) (void)settings->space(settings->hook_arg, &total, &usable);
    while (kafka + 1 < transport->listeners + transport->listener_count && kafka->kind != LISTENER_KAFKA) kafka++;
    cnk_putf(r->body, "{\"now\":%" PRId64 ",\"node\":%" PRId32 ",\"version\":\"%s\",\"status\":\"%s\"", cnk_wall_ms(),
             rt->identity.node_id, CNK_VERSION, status_of(rt, &wal));
    cnk_put(r->body, ",\"host\":");
    cnk_json_write(r->body, kafka->told_host, strlen(kafka->told_host));
    cnk_putf(r->body, ",\"port\":%u", (unsigned)(kafka->door.port ? kafka->door.port : kafka->local.port));
    put_paused(r);
    put_access(r);
    if (!sees_cluster(r)) {
        cnk_put(r->body, ",\"damaged\":null,\"disk\":null,\"nodes\":[]}\n");
        return 200;
    }
    cnk_putf(r->body,
             ",\"damaged\":%" PRIu64 ",\"disk\":{\"total\":%" PRIu64 ",\"usable\":%" PRIu64 ",\"used\":%" PRIu64 "}",
             cnk_runtime_damage_count(rt), total, usable, wal.bytes_on_disk + tier.pack_bytes);
    put_nodes(rt, r->body);
    cnk_put(r->body, "}\n");
    return 200;
}
