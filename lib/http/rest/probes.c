/* The probes, which every port but the registry's serves.
 *
 *     /health   200: a new start would mend nothing; 503 once the node is fenced, which one does mend.
 *               {"status":"ok"}; "full" or "hung" by the disk; "fenced". Behind it "damaged":N where N places were found since the
 *               start that cannot be read: the status stays, for probes that look for it. The header Chronik-Cluster-Id lets
 *               chronik-ctl see that the port belongs to the broker that it means.
 *     /ready    200 while the node serves producers and consumers; 503 before and after that, while producers are refused
 *               because the disk is full ("full"), while it hangs ("hung"), and once the node is fenced. "reason" tells why an
 *               upgrade waits
 *     /ready/caught-up   200 once all replicas here have been in sync, until the node stops, is fenced or is removed. A full disk
 *               or a lost majority does not end it: clients must still reach the node. 503 while it lacks the object store
 *     /metrics  what telemetry/metrics.c tells, in Prometheus' text format 0.0.4
 *
 * A node of a cluster that waits to get ready serves only these and the page's files. Its ACLs may be old then, so /metrics names no topic.
 *
 * Owner: the request's shard. That is shard 0, except for /health. */
#include <stdio.h>

#include "http/rest/routes.h"
#include "node/dispatch/missing.h"
#include "node/runtime/disk_status.h"
#include "node/telemetry/metrics.h"
#include "platform/base/json_writer.h"

/* It runs on any shard, and takes no lock. */
static int put_health(cnk_http_request *r) {
    cnk_runtime *rt = cnk_api_of(r)->rt;
    char cluster[CNK_UUID_TEXT_SIZE];
    const uint64_t places = cnk_runtime_damage_count(rt);
    const char *status = cnk_runtime_health(rt);
    cnk_json_object(r->body, NULL);
    cnk_json_string(r->body, "status", status);
    if (places) cnk_json_uint(r->body, "damaged", places);
    cnk_json_finish(r->body);
    cnk_uuid_format(&rt->identity.cluster_id, cluster);
    snprintf(r->allow, sizeof r->allow, "Chronik-Cluster-Id: %s\r\n", cluster);
    r->headers = r->allow;
    return strcmp(status, "fenced") == 0 ? 503 : 200;
}

/* `against` is the status, or NULL if the node is ready. */
static int put_readiness(cnk_http_request *r, const char *against) {
    char obstacle[CNK_UPGRADE_OBSTACLE_BYTES];

    cnk_json_object(r->body, NULL);
    cnk_json_string(r->body, "status", against ? against : "ready");
    if (against && cnk_broker_upgrade_obstacle(cnk_api_of(r)->rt->broker, obstacle))
        cnk_json_string(r->body, "reason", obstacle);
    cnk_json_finish(r->body);
    return against ? 503 : 200;
}

static int put_ready(cnk_http_request *r) { return put_readiness(r, cnk_runtime_why_unready(cnk_api_of(r)->rt)); }

static const char *why_not_caught_up(cnk_runtime *rt) {
    cnk_wal_stats wal;
    cnk_wal_stats_get(rt->wal, &wal);

    if (wal.fenced) return "fenced";
    if (atomic_load(&rt->state) != CNK_RUNTIME_READY) return "not ready";
    if (cnk_broker_is_removed(rt->broker)) return "removed";
    if (cnk_broker_lacks_store(rt->broker)) return "without the object store";
    return cnk_broker_caught_up(rt->broker) ? NULL : "catching up";
}

static int put_caught_up(cnk_http_request *r) { return put_readiness(r, why_not_caught_up(cnk_api_of(r)->rt)); }

static int put_metrics(cnk_http_request *r) {
    r->type = "text/plain; version=0.0.4; charset=utf-8";
    cnk_api_name_node(r);
    cnk_telemetry_metrics_put(cnk_api_of(r)->telemetry, r->body);
    return 200;
}

/* HAProxy asks with OPTIONS, and for / unless it is given a path. */
static int put_ready_at_root(cnk_http_request *r) {
    r->route = "/ready";
    return put_ready(r);
}

static const cnk_api_route routes[] = {
    {CNK_API_ROUTE("GET OPTIONS", "/health", OPEN, READS, ANY, NONE), .respond = put_health,
     .flags = CNK_API_ANY_SHARD},
    {CNK_API_ROUTE("GET OPTIONS", "/ready", OPEN, READS, ANY, NONE), .respond = put_ready},
    {CNK_API_ROUTE("GET OPTIONS", "/ready/caught-up", OPEN, READS, ANY, NONE), .respond = put_caught_up},
    {CNK_API_ROUTE("OPTIONS", "/", OPEN, READS, ANY, NONE), .respond = put_ready_at_root},

    /* Metrics name all topics. */
    {CNK_API_ROUTE("GET", "/metrics", METRICS, READS, CLUSTER, DESCRIBE), .respond = put_metrics},
    {0}};

const cnk_api_table cnk_rest_probe_routes = {.routes = routes,
                                             .title = "Monitoring",
                                             .flags = CNK_API_PROBE | CNK_API_BEFORE_READY,
                                             .input = CNK_API_LENIENT,
                                             .ports = CNK_API_METRICS_PORT | CNK_API_PROXY_PORT,
                                             .other_methods = CNK_API_PASSES_ON};
