/* The node, for the page: {"now":ms,"node":1,"version":"…","status":"ok","damaged":0,"host":"","port":9092,"disk":{"total":N,"usable":N,"used":N},
 * "nodes":[{"node":1,"address":"node1:9092","up":true}]}
 *
 * host, port: where Kafka's clients are told to come; "": to the host by which they have called. nodes: of a cluster.
 * paused: the paused views, as {"topic":…,"reason":…}. read_only: the option. admin: the client may read /admin/status.
 * user: the name of the user who asks, or "". login: "password", "token" or "key" if a cookie is valid, or else "".
 * Without DESCRIBE on the cluster, damaged and disk are null, and nodes is empty. limits: see rights.h.
 *
 * Owner: shard 0's thread. */

#include "http/console/rights.h"
#include "http/console/pages.h"
#include "node/dispatch/access.h"
#include "node/dispatch/api.h"
#include "node/dispatch/session.h"
#include "node/runtime/caller.h"
#include "node/runtime/disk_status.h"
#include "node/runtime/runtime.h"
#include "node/transport/transport.h"
#include "platform/base/json_writer.h"
#include "platform/http/server.h"
#include "platform/io/system.h"
#include "storage/tier/tier.h"

static const char *status_of(cnk_runtime *rt) {
    const char *unready = cnk_runtime_why_unready(rt);
    if (unready) return unready;

    return cnk_broker_controller(rt->broker) < 0 ? "without a majority" : "ok";
}

static void put_nodes(const cnk_runtime *rt, cnk_writer *w) {
    const cnk_meta_nodes *nodes = cnk_shard_image(rt->shards[0].broker)->nodes;
    cnk_json_array(w, "nodes");
    for (size_t i = 0; nodes && i < nodes->count; i++) {
        cnk_json_object(w, NULL);
        cnk_json_int(w, "node", nodes->at[i].who.node);
        cnk_json_string(w, "address", nodes->at[i].host);
        cnk_json_uint(w, "port", nodes->at[i].port);
        cnk_json_bool(w, "up", cnk_broker_node_up(rt->broker, nodes->at[i].who.node));
        cnk_json_object_end(w);
    }
    cnk_json_array_end(w);
}

static bool sees_cluster(const cnk_http_request *r) {
    cnk_runtime_caller caller;
    cnk_api_caller_init(&caller, r);
    return cnk_runtime_caller_sees(&caller, CNK_RESOURCE_CLUSTER,
                                   (cnk_text){CNK_CLUSTER_NAME, strlen(CNK_CLUSTER_NAME)});
}

static void put_paused(const cnk_http_request *r) {
    cnk_runtime_caller caller;
    cnk_api_caller_init(&caller, r);
    const cnk_view view = cnk_shard_view_of(cnk_api_of(r)->rt->shards[0].broker, &caller.context);
    const cnk_meta_topic *topic;
    cnk_json_array(r->body, "paused");
    for (size_t it = 0; (topic = cnk_shard_view_next(&view, &it));) {
        const char *reason = cnk_console_pause_of(&caller.context, topic);
        if (!reason) continue;
        cnk_json_object(r->body, NULL);
        cnk_json_string(r->body, "topic", topic->name);
        cnk_json_string(r->body, "reason", reason);
        cnk_json_object_end(r->body);
    }
    cnk_json_array_end(r->body);
}

static void put_access(const cnk_http_request *r) {
    static const char *const logins[] = {[API_SESSION_NONE] = "",
                                         [API_SESSION_PASSWORD] = "password",
                                         [API_SESSION_TOKEN] = "token",
                                         [API_SESSION_KEY] = "key"};
    const char *why;
    cnk_runtime_caller caller;
    cnk_api_caller_init(&caller, r);
    cnk_console_limits_put(&caller, r->body);
    cnk_json_string(r->body, "user", r->principal ? r->principal + strlen("User:") : "");
    cnk_json_string(r->body, "login", logins[cnk_api_session_of(r).kind]);
    cnk_json_bool(r->body, "read_only", cnk_conf_bool(cnk_api_of(r)->rt->conf, CNK_CONF_CONSOLE_READ_ONLY));
    const cnk_runtime *rt = cnk_api_of(r)->rt;
    const bool is_admin = cnk_api_admit(r, API_AREA_ADMIN_READ, &why) == 200 && sees_cluster(r);
    cnk_json_bool(r->body, "admin", is_admin);
    cnk_json_bool(r->body, "linked",
                  is_admin && rt->links && cnk_shard_image(rt->shards[0].broker)->features[CNK_FEATURE_LINKS] > 0);
}

int cnk_console_node(cnk_http_request *r) {
    cnk_runtime *rt = cnk_api_of(r)->rt;
    const cnk_transport *transport = cnk_api_of(r)->transport;
    const cnk_broker_options *settings = cnk_broker_settings(rt->broker);
    const transport_listener *kafka = transport->listeners;
    cnk_wal_stats wal;
    cnk_tier_stats tier;
    uint64_t total = 0, usable = 0;
    cnk_wal_stats_get(rt->wal, &wal);
    cnk_tier_stats_get(rt->tier, &tier);
    if (settings->space) (void)settings->space(settings->hook_arg, &total, &usable);
    while (kafka + 1 < transport->listeners + transport->listener_count && kafka->kind != LISTENER_KAFKA) kafka++;
    cnk_json_object(r->body, NULL);
    cnk_json_int(r->body, "now", cnk_wall_ms());
    cnk_json_int(r->body, "node", rt->identity.node_id);
    cnk_json_string(r->body, "version", CNK_VERSION);
    cnk_json_string(r->body, "status", status_of(rt));
    cnk_json_string(r->body, "host", kafka->told_host);
    cnk_json_uint(r->body, "port", kafka->door.port ? kafka->door.port : kafka->local.port);
    put_paused(r);
    put_access(r);
    if (sees_cluster(r)) {
        cnk_json_uint(r->body, "damaged", cnk_runtime_damage_count(rt));
        cnk_json_object(r->body, "disk");
        cnk_json_uint(r->body, "total", total);
        cnk_json_uint(r->body, "usable", usable);
        cnk_json_uint(r->body, "used", wal.bytes_on_disk + tier.pack_bytes);
        cnk_json_object_end(r->body);
        put_nodes(rt, r->body);
    } else {
        cnk_json_null(r->body, "damaged");
        cnk_json_null(r->body, "disk");
        cnk_json_raw(r->body, "nodes", "[]");
    }
    cnk_json_finish(r->body);
    return 200;
}
