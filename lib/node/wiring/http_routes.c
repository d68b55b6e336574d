/* The HTTP server's hooks: logs a request in, hands it to the service that has its path, and answers the probes.
 *
 *     /health   200: a new start would mend nothing; 503 once the node is fenced, which one does mend.
 *               {"status":"ok"}; "full" or "hung" by the disk; "fenced". Behind it "damaged":N where N places were found since the
 *               start that cannot be read: the status stays, for probes that look for it. The header Chronik-Cluster-Id lets
 *               chronik-ctl see that the port belongs to the broker that it means.
 *     /ready    200 while the node serves producers and consumers; 503 before and after that, while producers are refused
 *               because the disk is full ("full"), while it hangs ("hung"), and once the node is fenced
 *     /ready/caught-up   200 once all replicas here have been in sync, until the node stops, is fenced or is removed. A full disk
 *               or a lost majority does not end it: clients must still reach the node. 503 while it lacks the object store
 *     /metrics  what telemetry/metrics.c tells, in Prometheus' text format 0.0.4
 *
 * A node of a cluster that waits to get ready serves only these and the page's files. Its ACLs may be old then, so /metrics names no topic.
 *
 * Owner: the request's shard. That is shard 0, except for /health and the gateway's paths. */
#include <stdio.h>

#include "http/console/console.h"
#include "http/gateway/gateway.h"
#include "http/rest/routes.h"
#include "node/api/access.h"
#include "node/api/login.h"
#include "node/api/missing.h"
#include "node/api/share.h"
#include "node/manage/recover.h"
#include "node/runtime/disk_status.h"
#include "node/runtime/runtime.h"
#include "node/runtime/state.h"
#include "node/telemetry/metrics.h"
#include "node/transport/conn.h"
#include "node/wiring/node.h"
#include "platform/base/json_writer.h"
#include "platform/base/text_file.h"
#include "platform/http/server.h"
#include "platform/http/text.h"
#include "platform/trace/trace.h"
#include "schemas/routes/registry.h"
#include "search/elastic/info.h"
#include "search/elastic/search.h"
#include "sql/routes/sql.h"

typedef struct request_state { /* cnk_http_state */
    api_login login;
    api_share share;
    bool login_begun;
    bool is_gateway;
} request_state;

/* ---- paths -------------------------------------------------------------------------------------------------------- */

/* It runs on any shard, and takes no lock. */
static int put_health(chronik_node *node, cnk_http_request *r) {
    char cluster[CNK_UUID_TEXT_SIZE];
    const uint64_t places = cnk_runtime_damage_count(&node->rt);
    const char *status = cnk_runtime_health(&node->rt);
    cnk_json_object(r->body, NULL);
    cnk_json_string(r->body, "status", status);
    if (places) cnk_json_uint(r->body, "damaged", places);
    cnk_json_finish(r->body);
    cnk_uuid_format(&node->rt.identity.cluster_id, cluster);
    snprintf(r->allow, sizeof r->allow, "Chronik-Cluster-Id: %s\r\n", cluster);
    r->headers = r->allow;
    return strcmp(status, "fenced") == 0 ? 503 : 200;
}

static int put_ready(chronik_node *node, cnk_http_request *r) {
    const char *against = cnk_runtime_why_unready(&node->rt);
    cnk_json_message(r->body, "status", against ? against : "ready");
    return against ? 503 : 200;
}

static int put_caught_up(chronik_node *node, cnk_http_request *r) {
    cnk_wal_stats wal;
    cnk_wal_stats_get(node->rt.wal, &wal);
    const char *against = wal.fenced                                          ? "fenced"
                          : atomic_load(&node->rt.state) != CNK_RUNTIME_READY ? "not ready"
                          : cnk_broker_is_removed(node->rt.broker)            ? "removed"
                          : cnk_broker_lacks_store(node->rt.broker)           ? "without the object store"
                          : !cnk_broker_caught_up(node->rt.broker)            ? "catching up"
                                                                              : NULL;
    cnk_json_message(r->body, "status", against ? against : "ready");
    return against ? 503 : 200;
}

/* Metrics name all topics, so a user needs a right on the cluster. */
static int put_metrics(chronik_node *node, cnk_http_request *r) {
    if (!cnk_conf_bool(node->rt.conf, CNK_CONF_METRICS_OPEN)) {
        const char *why;
        const int status = cnk_api_admit(r, API_AREA_METRICS, &why);
        if (status != 200) return cnk_http_refuse(r, status, why);
        if (!cnk_api_authorize(r, CNK_RIGHT_DESCRIBE, CNK_RESOURCE_CLUSTER, CNK_CLUSTER_NAME)) return 403;
    }
    r->type = "text/plain; version=0.0.4; charset=utf-8";
    cnk_api_name_node(r);
    cnk_telemetry_metrics_put(&node->telemetry, r->body);
    return 200;
}

typedef struct probe {
    const char *path;
    int (*put)(chronik_node *node, cnk_http_request *r);
} probe;

static bool is_read(const cnk_http_request *r) {
    return strcmp(r->method, "GET") == 0 || strcmp(r->method, "HEAD") == 0;
}
static bool is_registry_port(const cnk_http_request *r) { return strcmp(r->listener, "registry") == 0; }

/* NULL: the request is no probe. HAProxy asks with OPTIONS, and for / unless it is given a path. */
static const probe *probe_of(const cnk_http_request *r) {
    static const probe probes[] = {
        {"/health", put_health}, {"/ready", put_ready}, {"/ready/caught-up", put_caught_up}, {"/metrics", put_metrics}};
    const bool is_options = strcmp(r->method, "OPTIONS") == 0;
    const char *path = is_options && strcmp(r->path, "/") == 0 ? "/ready" : r->path;
    if ((!is_read(r) && !is_options) || is_registry_port(r)) return NULL;
    for (size_t i = 0; i < sizeof probes / sizeof *probes; i++)
        if (strcmp(path, probes[i].path) == 0) return is_options && probes[i].put == put_metrics ? NULL : &probes[i];
    return NULL;
}

/* The first test spares a busy node the runtime's lock. */
static bool was_ready(chronik_node *node) {
    return atomic_load(&node->rt.state) == CNK_RUNTIME_READY || cnk_runtime_was_ready(&node->rt);
}

/* The services without patterns for their paths are counted under one name each. Their requests get no span. */
static cnk_http_request *counted_as(cnk_http_request *r, const char *name) {
    r->route = name;
    return r;
}

static int refuse_unready(const cnk_http_request *r) {
    return cnk_http_refuse(r, 503,
                           "the node is not ready: it has started, and needs a majority of the cluster's nodes to "
                           "catch up. If these run, ask one for the status: this node may have been removed. "
                           "If they are lost for good, see 'chronikd cluster recover', which may lose records");
}

static int status_for(chronik_node *node, cnk_http_request *r) {
    const bool reads = is_read(r);
    int status = reads ? cnk_console_serve_file(&node->console, counted_as(r, "console")) : CNK_HTTP_ELSEWHERE;
    if (status != CNK_HTTP_ELSEWHERE) return status;
    if (!was_ready(node) && strcmp(r->path, CNK_REST_RECOVER_PATH) != 0) return refuse_unready(counted_as(r, NULL));
    /* A path such as /admin/_search means the topic of that name. */
    if (strncmp(r->path, "/admin/", 7) == 0 && r->path[7] != '_') return cnk_rest_admin(counted_as(r, "admin"));
    status = cnk_console_serve(&node->console, counted_as(r, "console"));
    if (status == CNK_HTTP_ELSEWHERE) status = cnk_rest_sql(counted_as(r, NULL));
    if (status == CNK_HTTP_ELSEWHERE) status = cnk_rest_registry(r);
    if (status == CNK_HTTP_ELSEWHERE) status = cnk_rest_es(counted_as(r, "elasticsearch"));
    if (status != CNK_HTTP_ELSEWHERE) return status;
    r->route = NULL;
    if (!reads) return 405;
    if (strcmp(r->path, "/openapi.json") == 0) return cnk_rest_openapi(r, cnk_gateway_describe);
    cnk_json_message(r->body, "error",
                     "no such path; try /health, /ready, /metrics, /_topics/TOPIC/records, /_search, "
                     "/TOPIC/_search, /openapi.json, or / in a browser");
    return 404;
}

/* ---- hooks -------------------------------------------------------------------------------------------------------- */

static cnk_net_tls_group *net_of(void *arg, size_t shard) {
    return &((chronik_node *)arg)->transport.shards[shard].tls;
}
static size_t deal(void *arg) { return cnk_transport_shard_next(&((chronik_node *)arg)->transport)->base->index; }
static size_t room(void *arg) { return cnk_transport_http_room(&((chronik_node *)arg)->transport); }

static bool is_gateway(const cnk_http_request *r) { return !is_registry_port(r) && cnk_gateway_has(r); }

void cnk_node_http_style(void *node, cnk_http_request *r) {
    r->service = &((chronik_node *)node)->rest;
    if (probe_of(r)) return;
    if (is_gateway(r))
        cnk_gateway_style(r);
    else if (is_registry_port(r) || cnk_rest_registry_has(r))
        cnk_rest_registry_style(r);
    else if (cnk_elastic_has(r))
        cnk_elastic_style(r);
}

/* A node that was never ready serves on shard 0 only. */
static unsigned classify(void *arg, const cnk_http_request *r) {
    const probe *p = probe_of(r);
    request_state *state = cnk_http_state(r->waiter);
    state->is_gateway = !p && is_gateway(r);
    const bool any_shard = state->is_gateway || (p && p->put == put_health);
    return (p ? (unsigned)CNK_HTTP_PROBE : 0u) | (any_shard && was_ready(arg) ? (unsigned)CNK_HTTP_ANY_SHARD : 0u);
}

#define BASIC "WWW-Authenticate: Basic realm=\"Chronik\", charset=\"UTF-8\"\r\n"
#define BEARER "WWW-Authenticate: Bearer realm=\"Chronik\"\r\n"

/* Some clients log in only when asked to. The page always sends X-API-Key, so that the browser opens no dialog over its form. */
static const char *challenge(const chronik_node *node, const cnk_http_request *r) {
    const char *key;
    const bool basic = cnk_api_meets_passwords(r) && cnk_http_header(r->head, "X-API-Key", &key) == SIZE_MAX;
    if (node->transport.provider_count == 0) return basic ? BASIC : NULL;
    return basic ? BASIC BEARER : BEARER;
}

#define NO_DRY_RUN                                                                                                     \
    "no parameter gives a dry run, so nothing was changed. Without that parameter the request takes effect. A "        \
    "restore takes dry_run in its body"

/* No route has a dry run by a parameter. To ignore one would delete the data that the user only asked about. */
static bool is_dry_run(const cnk_http_request *r) { return !is_read(r) && cnk_http_asks_for_dry_run(r->query); }

/* Decides on all that needs no body. A client that holds its body back is spared from sending it with a wrong password. */
static int admit(chronik_node *node, cnk_http_request *r) {
    request_state *state = cnk_http_state(r->waiter);
    r->principal = state->login.principal[0] ? state->login.principal : NULL;
    r->login_refused = state->login.refused;
    if (state->login.busy) {
        r->headers = "Retry-After: 1\r\n";
        const int busy = cnk_http_refuse(r, 503, r->login_refused);
        return state->is_gateway ? cnk_gateway_events_put_off(r, busy) : busy;
    }
    const int refused = cnk_api_share_begin(&state->share, r, !state->is_gateway);
    if (refused) return refused;
    if (is_dry_run(r)) return cnk_http_refuse(r, 400, NO_DRY_RUN);
    int status = 0;
    if (state->is_gateway && cnk_gateway_events_are_wanted(r))
        status = cnk_gateway_events_put_off(r, cnk_gateway_admit(r));
    else if (state->is_gateway)
        status = was_ready(node) ? cnk_gateway_admit(r) : refuse_unready(r);
    else if (r->login_refused && cnk_http_expects_continue(r->waiter) && !cnk_api_shows_key(r))
        status = cnk_http_refuse(r, 401, r->login_refused);
    if (status == 401) r->headers = challenge(node, r);
    return status ? status : CNK_HTTP_GO_ON;
}

static void on_login(api_login *login) { cnk_http_resume(login->request->waiter); }
static void on_login_cancel(void *login) { cnk_api_login_cancel(login); }

/* A login belongs to its request, since a proxy sends many users' requests through one connection. */
static int on_head(void *arg, cnk_http_request *r) {
    chronik_node *node = arg;
    request_state *state = cnk_http_state(r->waiter);
    const probe *p = probe_of(r);
    if (p && p->put != put_metrics) return CNK_HTTP_GO_ON;
    if (state->login_begun) return admit(node, r);
    state->login_begun = true;
    r->takes_cookie = !state->is_gateway;
    state->login.done = on_login;
    if (!cnk_api_login_begin(&state->login, r)) return admit(node, r);
    cnk_http_on_cancel(r->waiter, on_login_cancel, &state->login);
    return CNK_HTTP_LATER;
}

static int admit_local(chronik_node *node, cnk_http_request *r, const cnk_http_local *local) {
    request_state *state = cnk_http_state(r->waiter);
    if (local->principal) snprintf(state->login.principal, sizeof state->login.principal, "%s", local->principal);
    r->from_host = !local->principal;
    state->is_gateway = is_gateway(r);
    return admit(node, r);
}

/* Windows puts a byte order mark before JSON and SQL. The gateway's bodies may be records, which keep it. */
static void skip_mark(cnk_http_request *r) {
    const request_state *state = cnk_http_state(r->waiter);
    if (!state->is_gateway && cnk_text_file_mark(r->content) == 3)
        r->content = (cnk_text){r->content.p + 3, r->content.len - 3};
}

static int serve(chronik_node *node, cnk_http_request *r) {
    skip_mark(r);
    const request_state *state = cnk_http_state(r->waiter);
    const probe *p = probe_of(r);
    if (p) r->route = p->path;
    if (p) return p->put(node, r);
    if (state->is_gateway) return cnk_gateway_serve(r);
    return is_registry_port(r) ? cnk_rest_registry_port(r) : status_for(node, r);
}

static int on_request(void *arg, cnk_http_request *r) {
    const cnk_http_local *local = cnk_http_local_of(r->waiter);
    int status = local ? admit_local(arg, r, local) : CNK_HTTP_GO_ON;
    if (status == CNK_HTTP_GO_ON) status = serve(arg, r);
    if (status == 401) r->headers = challenge(arg, r);
    return status;
}

static void on_ended(void *arg, const cnk_http_request *r, int status, uint64_t begun_ns) {
    const chronik_node *node = arg;
    request_state *state = cnk_http_state(r->waiter);
    cnk_api_share_end(&state->share, r);
    if (!node->rt.tracer || !r->route || r->route[0] != '/' || probe_of(r)) return;
    const chronik_loop *loop = node->rt.shards[r->shard].loop;
    cnk_text header = {NULL, 0};
    cnk_trace_parent parent;
    cnk_span span;
    char name[64];
    header.len = cnk_http_header(r->head, "traceparent", &header.p);
    const bool joins = header.p && cnk_trace_parent_read(header, &parent);
    if (!cnk_span_begin(&span, node->rt.tracer, joins ? &parent : NULL)) return;
    snprintf(name, sizeof name, "%s %s", r->method, r->route);
    cnk_span_text(&span, "http.request.method", cnk_text_of(r->method));
    cnk_span_text(&span, "http.route", cnk_text_of(r->route));
    cnk_span_text(&span, "client.address", cnk_text_of(r->peer->host));
    cnk_span_text(&span, "enduser.id", cnk_text_of(state->login.principal));
    if (status) cnk_span_number(&span, "http.response.status_code", status);
    const char *error = status == 0 ? "closed before the answer" : status >= 500 ? cnk_http_reason(status) : NULL;
    cnk_span_end(&span, name, loop->ops->wall_ms(loop->self), loop->ops->now_ns(loop->self) - begun_ns, error);
}

const cnk_http_hooks cnk_node_http_hooks = {.state_bytes = sizeof(request_state),
                                            .net = net_of,
                                            .deal = deal,
                                            .room = room,
                                            .style = cnk_node_http_style,
                                            .classify = classify,
                                            .head = on_head,
                                            .request = on_request,
                                            .ended = on_ended};
