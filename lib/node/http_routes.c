/* The HTTP server's hooks: logs a request in, hands it to the service that has its path, and answers the probes.
 *
 *     /health   200: a new start would mend nothing; 503 once the node is fenced, which one does mend.
 *               {"status":"ok"}; "full" while the disk is; "fenced". Behind it "damaged":N where N places were found since the
 *               start that cannot be read: the status stays, for probes that look for it. The header Chronik-Cluster-Id lets
 *               chronik-ctl see that the port belongs to the broker that it means.
 *     /ready    200 while the node serves producers and consumers; 503 before and after that, while producers are refused
 *               because the disk is full ("full"), and once the node is fenced
 *     /ready/caught-up   200 once all replicas here have been in sync, until the node stops, is fenced or is removed. A full disk
 *               or a lost majority does not end it: clients must still reach the node. 503 while it lacks the object store
 *     /metrics  what telemetry/metrics.c tells, in Prometheus' text format 0.0.4
 *
 * A node of a cluster that waits to get ready serves only these and the page's files. Its ACLs may be old then, so /metrics names no topic.
 *
 * Owner: shard 0's thread. */
#include <stdio.h>

#include "base/json_writer.h"
#include "console/console.h"
#include "gateway/gateway.h"
#include "http/server.h"
#include "http/text.h"
#include "node/node.h"
#include "rest/access.h"
#include "rest/admin_recover.h"
#include "rest/es.h"
#include "rest/es_search.h"
#include "rest/login.h"
#include "rest/missing.h"
#include "rest/registry.h"
#include "rest/routes.h"
#include "rest/sql.h"
#include "runtime/disk_status.h"
#include "runtime/runtime.h"
#include "runtime/state.h"
#include "telemetry/metrics.h"
#include "trace/trace.h"

typedef struct conn_state { /* cnk_http_state */
    cnk_http_conn *conn;
    rest_login login;
    const char *route; /* for its span; NULL: it gets none */
} conn_state;

/* ---- paths -------------------------------------------------------------------------------------------------------- */

static int put_health(chronik_node *node, cnk_http_request *r) {
    cnk_wal_stats wal;
    char cluster[CNK_UUID_TEXT_SIZE];
    const uint64_t places = cnk_runtime_damage_count(&node->rt);
    cnk_wal_stats_get(node->rt.wal, &wal);
    cnk_json_object(r->body, NULL);
    cnk_json_string(r->body, "status", wal.fenced ? "fenced" : wal.full ? "full" : "ok");
    if (places) cnk_json_uint(r->body, "damaged", places);
    cnk_json_finish(r->body);
    cnk_uuid_format(&node->rt.identity.cluster_id, cluster);
    snprintf(r->allow, sizeof r->allow, "Chronik-Cluster-Id: %s\r\n", cluster);
    r->headers = r->allow;
    return wal.fenced ? 503 : 200;
}

static int put_ready(chronik_node *node, cnk_writer *body) {
    cnk_wal_stats wal;
    cnk_wal_stats_get(node->rt.wal, &wal);
    const int state = atomic_load(&node->rt.state);
    const char *status = state > CNK_RUNTIME_READY                                         ? "not ready"
                         : wal.fenced                                                      ? "fenced"
                         : state == CNK_RUNTIME_READY && cnk_runtime_check_full(&node->rt) ? "full"
                         : !cnk_broker_has_majority(node->rt.broker)                       ? "without a majority"
                         : state < CNK_RUNTIME_READY                                       ? "not ready"
                                                                                           : "ready";
    cnk_json_message(body, "status", status);
    return strcmp(status, "ready") == 0 ? 200 : 503;
}

static int put_caught_up(chronik_node *node, cnk_writer *body) {
    cnk_wal_stats wal;
    cnk_wal_stats_get(node->rt.wal, &wal);
    const char *against = wal.fenced                                          ? "fenced"
                          : atomic_load(&node->rt.state) != CNK_RUNTIME_READY ? "not ready"
                          : cnk_broker_is_removed(node->rt.broker)            ? "removed"
                          : cnk_broker_lacks_store(node->rt.broker)           ? "without the object store"
                          : !cnk_broker_caught_up(node->rt.broker)            ? "catching up"
                                                                              : NULL;
    cnk_json_message(body, "status", against ? against : "ready");
    return against ? 503 : 200;
}

/* Metrics name all topics, so a user needs a right on the cluster. */
static int put_metrics(chronik_node *node, cnk_http_request *r) {
    if (!cnk_conf_bool(node->rt.conf, CNK_CONF_METRICS_OPEN)) {
        const char *why;
        const int status = cnk_rest_admit(r, REST_AREA_METRICS, &why);
        if (status != 200) return cnk_http_refuse(r, status, why);
        if (!cnk_rest_authorize(r, CNK_RIGHT_DESCRIBE, CNK_RESOURCE_CLUSTER, CNK_CLUSTER_NAME)) return 403;
    }
    r->type = "text/plain; version=0.0.4; charset=utf-8";
    cnk_rest_name_node(r);
    cnk_telemetry_metrics_put(&node->telemetry, r->body);
    return 200;
}

static int probe(chronik_node *node, cnk_http_request *r) {
    if (strcmp(r->path, "/metrics") == 0) return put_metrics(node, r);
    if (strcmp(r->path, "/health") == 0) return put_health(node, r);
    if (strcmp(r->path, "/ready") == 0) return put_ready(node, r->body);
    if (strcmp(r->path, "/ready/caught-up") == 0) return put_caught_up(node, r->body);
    return CNK_HTTP_ELSEWHERE;
}

static int status_for(chronik_node *node, cnk_http_request *r) {
    const bool reads = strcmp(r->method, "GET") == 0 || strcmp(r->method, "HEAD") == 0;
    int status = reads ? probe(node, r) : CNK_HTTP_ELSEWHERE;
    if (reads && status == CNK_HTTP_ELSEWHERE) status = cnk_console_serve_file(&node->console, r);
    if (status != CNK_HTTP_ELSEWHERE) return status;
    if (!cnk_runtime_was_ready(&node->rt) && strcmp(r->path, CNK_REST_RECOVER_PATH) != 0)
        return cnk_http_refuse(
            r, 503,
            "the node is not ready: it has started, and needs a majority of the cluster's nodes to catch up. "
            "If these run, ask one for the status: this node may have been removed. "
            "If they are lost for good, see 'chronikd cluster recover', which may lose records");
    if (cnk_gateway_has(r)) return (status = cnk_gateway_admit(r)) != 0 ? status : cnk_gateway_serve(r);
    if (strncmp(r->path, "/admin/", 7) == 0) return cnk_rest_admin(r);
    status = cnk_console_serve(&node->console, r);
    if (status == CNK_HTTP_ELSEWHERE) status = cnk_rest_sql(r);
    if (status == CNK_HTTP_ELSEWHERE) status = cnk_rest_registry(r);
    if (status == CNK_HTTP_ELSEWHERE) status = cnk_rest_es(r);
    if (status != CNK_HTTP_ELSEWHERE) return status;
    if (!reads) return 405;
    if (strcmp(r->path, "/openapi.json") == 0) return cnk_rest_openapi(r, cnk_gateway_describe);
    cnk_json_message(r->body, "error",
                     "no such path; try /health, /ready, /metrics, /_search, /TOPIC/_search, "
                     "/openapi.json, or / in a browser");
    return 404;
}

/* ---- hooks -------------------------------------------------------------------------------------------------------- */

static void on_login(rest_login *login) { cnk_http_resume(CNK_CONTAINER(login, conn_state, login)->conn); }

static bool on_head(void *arg, cnk_http_request *r, bool over_tls) {
    chronik_node *node = arg;
    conn_state *state = cnk_http_state(r->waiter);
    state->conn = r->waiter;
    state->login.done = on_login;
    r->service = &node->rest;
    cnk_rest_login_begin(&state->login, r, over_tls);
    return !state->login.check;
}

#define BASIC "WWW-Authenticate: Basic realm=\"Chronik\", charset=\"UTF-8\"\r\n"
#define BEARER "WWW-Authenticate: Bearer realm=\"Chronik\"\r\n"

/* Some clients log in only when asked to. The page always sends X-API-Key, so that the browser opens no dialog over its form. */
static const char *challenge(const chronik_node *node, const char *head) {
    const char *key;
    const bool basic = cnk_rest_has_passwords(&node->rest) && cnk_http_header(head, "X-API-Key", &key) == SIZE_MAX;
    if (node->transport.provider_count == 0) return basic ? BASIC : NULL;
    return basic ? BASIC BEARER : BEARER;
}

#define NO_DRY_RUN "this request has no dry run, so nothing was changed. Without that parameter it takes effect"

/* No route has a dry run by a parameter. To ignore one would delete the data that the user only asked about. */
static bool is_dry_run(const cnk_http_request *r) {
    return strcmp(r->method, "GET") != 0 && strcmp(r->method, "HEAD") != 0 && cnk_http_asks_for_dry_run(r->query);
}

static int serve(chronik_node *node, cnk_http_request *r, bool registry_port) {
    conn_state *state = cnk_http_state(r->waiter);
    const cnk_http_local *local = cnk_http_local_of(r->waiter);
    if (local && local->principal)
        snprintf(state->login.principal, sizeof state->login.principal, "%s", local->principal);
    r->from_host = local && !local->principal;
    if (state->login.busy) return cnk_http_refuse(r, 503, state->login.refused);
    r->service = &node->rest;
    r->principal = state->login.principal[0] ? state->login.principal : NULL;
    r->login_refused = state->login.refused;
    const int status = is_dry_run(r)   ? cnk_http_refuse(r, 400, NO_DRY_RUN)
                       : registry_port ? cnk_rest_registry_port(r)
                                       : status_for(node, r);
    if (status == 401) r->headers = challenge(node, r->head);
    state->route = r->route;
    return status;
}

static int on_request(void *arg, cnk_http_request *r) { return serve(arg, r, false); }
static int on_registry_request(void *arg, cnk_http_request *r) { return serve(arg, r, true); }

static void make_span(const chronik_node *node, const cnk_http_closed *c, const conn_state *state) {
    const chronik_loop *loop = node->rt.shards[0].loop;
    const cnk_text method = {c->head, strspn(c->head, "ABCDEFGHIJKLMNOPQRSTUVWXYZ")};
    cnk_text header = {NULL, 0};
    cnk_trace_parent parent;
    cnk_span span;
    char name[64];
    header.len = cnk_http_header(c->head, "traceparent", &header.p);
    const bool joins = header.p && cnk_trace_parent_read(header, &parent);
    if (!cnk_span_begin(&span, node->rt.tracer, joins ? &parent : NULL)) return;
    snprintf(name, sizeof name, "%.*s %s", (int)method.len, method.p, state->route);
    cnk_span_text(&span, "http.request.method", method);
    cnk_span_text(&span, "http.route", (cnk_text){state->route, strlen(state->route)});
    cnk_span_text(&span, "client.address", (cnk_text){c->peer->host, strlen(c->peer->host)});
    cnk_span_text(&span, "enduser.id", (cnk_text){state->login.principal, strlen(state->login.principal)});
    if (c->status) cnk_span_number(&span, "http.response.status_code", c->status);
    const char *error = c->status == 0     ? "closed before the answer"
                        : c->status >= 500 ? cnk_http_reason(c->status)
                                           : NULL;
    cnk_span_end(&span, name, loop->ops->wall_ms(loop->self), loop->ops->now_ns(loop->self) - c->begun_ns, error);
}

static void on_closed(void *arg, const cnk_http_closed *c) {
    chronik_node *node = arg;
    conn_state *state = cnk_http_state(c->conn);
    if (node->rt.tracer && state->route) make_span(node, c, state);
    cnk_rest_login_cancel(&state->login);
    if (!c->waiting) return;
    cnk_rest_gone(&node->rest, c->conn);
    cnk_rest_es_gone(&node->rest, c->conn);
    cnk_rest_sql_gone(&node->rest, c->conn);
    cnk_rest_registry_gone(&node->rest, c->conn);
    cnk_gateway_gone(&node->rest, c->conn);
    cnk_console_gone(&node->console, c->conn);
}

const cnk_http_hooks cnk_node_http_hooks = {
    .state_bytes = sizeof(conn_state), .head = on_head, .request = on_request, .closed = on_closed};
const cnk_http_hooks cnk_node_registry_hooks = {
    .state_bytes = sizeof(conn_state), .head = on_head, .request = on_registry_request, .closed = on_closed};
