/* A node that waits for its cluster has no broker, and shard 0's loop must not run yet. So a temporary loop serves the probes and
 * the page's files, and takes the results of the bootstrap's jobs. All other requests get 503 with the reason.
 *
 * /health lacks the header with the cluster's id, so chronik-ctl sends this node no key.
 *
 * Owner: shard 0's thread; for a stalled start, the thread of start_watch.c. Any thread may ask for the reason of a wait. */
#include "assembly/wiring/waiting.h"

#include <string.h>

#include "node/dispatch/dispatch.h"
#include "node/runtime/state.h"
#include "node/transport/bootstrap.h"
#include "node/transport/listen.h"
#include "platform/base/error.h"
#include "platform/base/json_writer.h"
#include "platform/http/text.h"
#include "platform/problem/list.h"

enum { TURN_NS = 10000000, LAST_TURNS = 10 /* for requests that are under way at the end */ };

typedef struct waiting {
    cnk_bootstrap_wait wait;
    chronik_node *node;
    cnk_event_loop *loop;
    cnk_io_gate *gate; /* for jobs=inline; the node's own gate is still closed */
    chronik_timer *timer;
    cnk_net_tls_group tls;
    cnk_http_server http;
    bool (*is_stalled)(void *arg); /* NULL: the node waits for its cluster */
    void *arg;
} waiting;

/* The rows' probes need a broker, so they are answered here. */
static int on_request(void *arg, cnk_http_request *r) {
    const waiting *w = arg;
    const cnk_api_match *m = cnk_api_match_of(r);
    if (!cnk_api_is_get(r) || !(m->flags & CNK_API_BEFORE_READY) || m->route->access != API_AREA_OPEN)
        return cnk_http_refuse(r, 503, w->wait.reason);
    if (!(m->flags & CNK_API_PROBE)) return cnk_api_dispatch_request(NULL, r);

    if (strcmp(m->route->path, "/health") == 0) {
        cnk_json_message(r->body, "status", w->is_stalled ? "hung" : "ok");
        return 200;
    }

    cnk_json_object(r->body, NULL);
    cnk_json_string(r->body, "status", "waiting");
    cnk_json_string(r->body, "reason", w->wait.reason);
    cnk_json_finish(r->body);
    return 503;
}

static cnk_net_tls_group *net_of(void *arg, size_t shard) {
    (void)shard;
    return &((waiting *)arg)->tls;
}

static void style(void *arg, cnk_http_request *r) { cnk_api_dispatch_style(&((waiting *)arg)->node->rest, r); }

/* No request here takes time. */
static unsigned classify(void *arg, const cnk_http_request *r) {
    (void)arg, (void)r;
    return CNK_HTTP_PROBE;
}

static void on_tls_refused(void *arg, const char *why) {
    cnk_runtime_log(&((waiting *)arg)->node->rt, CHRONIK_LOG_DEBUG, "%s", why);
}

static void on_tls_freed(void *arg) { (void)arg; }
static void on_turn_end(void *arg) { cnk_event_loop_stop(arg); }

static void run_loop(const waiting *w) {
    const chronik_loop *loop = w->wait.loop;
    loop->ops->timer_set(loop->self, w->timer, loop->ops->now_ns(loop->self) + TURN_NS);
    cnk_event_loop_run(w->loop);
}

/* A NULL reason: the bootstrap has ended. */
static void publish_reason(chronik_node *node, const char *reason) {
    pthread_mutex_lock(&node->rt.mutex);
    cnk_error(&node->bootstrap_wait, reason ? CHRONIK_ETIMEDOUT : 0, 0, "timed out: %s", reason ? reason : "");
    pthread_mutex_unlock(&node->rt.mutex);
}

static void turn(cnk_bootstrap_wait *wait) {
    waiting *w = CNK_CONTAINER(wait, waiting, wait);
    const cnk_transport *transport = &w->node->transport;
    if (!w->is_stalled) publish_reason(w->node, wait->reason);

    for (const transport_listener *l = transport->listeners; l < transport->listeners + transport->listener_count; l++)
        for (int i = 0; l->kind == LISTENER_HTTP && i < TRANSPORT_ACCEPTS_MAX; i++) {
            int fd;
            chronik_address local, peer;
            if (cnk_transport_listener_accept(l, wait->io, &fd, &local, &peer) != 0) break;
            cnk_http_accept(&w->http, fd, &local, &peer, l->name);
        }
    run_loop(w);
}

static int serve(waiting *w, chronik_error *err) {
    static const cnk_http_hooks hooks = {.state_bytes = sizeof(cnk_api_dispatch),
                                         .net = net_of,
                                         .style = style,
                                         .classify = classify,
                                         .request = on_request};
    const cnk_http_options options = {
        .shard_count = 1, .connections_max = TRANSPORT_HTTP_KEPT, .memory_bytes = w->node->http.options.memory_bytes};
    cnk_io_gate_open(w->gate);
    w->wait.io = cnk_io_gate_io(w->gate);
    w->tls = (cnk_net_tls_group){.io = w->wait.io,
                                 .loop = w->wait.loop,
                                 .certificates = w->node->transport.certificates,
                                 .refused = on_tls_refused,
                                 .freed = on_tls_freed,
                                 .arg = w};
    cnk_http_init(&w->http, &options, &hooks, w);
    while (w->is_stalled && w->is_stalled(w->arg)) turn(&w->wait);
    const int rc = w->is_stalled ? 0 : cnk_transport_bootstrap(&w->node->transport, &w->wait, err);
    for (int i = 0; i < LAST_TURNS && cnk_http_is_busy(&w->http); i++) run_loop(w);
    cnk_http_close(&w->http, 0);
    while (w->tls.count > 0 || cnk_http_is_busy(&w->http)) run_loop(w);
    cnk_http_free(&w->http);
    return rc;
}

static int serve_on_own_loop(waiting *w, chronik_error *err) {
    int rc = cnk_event_loop_new(NULL, err, &w->loop);
    if (rc) return rc;
    const chronik_loop *loop = w->wait.loop = cnk_event_loop_get(w->loop);
    rc = cnk_io_gate_new(w->node->own_io, &loop, 1, false, cnk_conf_int(w->node->rt.conf, CNK_CONF_JOBS) != 0, err,
                         &w->gate);
    if (!rc && loop->ops->timer_new(loop->self, on_turn_end, w->loop, &w->timer) != 0)
        rc = cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    if (!rc) rc = serve(w, err);
    if (w->timer) loop->ops->timer_free(loop->self, w->timer);
    cnk_io_gate_free(w->gate);
    cnk_event_loop_free(w->loop);
    return rc;
}

int cnk_node_bootstrap(chronik_node *node, chronik_error *err) {
    if (node->rt.peer_count == 0 || node->rt.identity.founding.stage == CNK_FOUND_BEGUN)
        return cnk_transport_bootstrap(&node->transport, NULL, err);
    waiting w = {.wait = {.turn = turn, .reason = "the node looks for its cluster"}, .node = node};
    const int rc = serve_on_own_loop(&w, err);
    publish_reason(node, NULL);
    return rc;
}

void cnk_node_answer_stalled(chronik_node *node, bool (*is_stalled)(void *arg), void *arg) {
    waiting w = {.wait.reason = "the start waits for the disk or the object store",
                 .node = node,
                 .is_stalled = is_stalled,
                 .arg = arg};
    (void)serve_on_own_loop(&w, NULL);
}

static void take_first_obstacle(void *arg, const cnk_problem *p) {
    chronik_error *why = arg;
    const bool is_stall = strcmp(p->code, cnk_problem_of_kind(CNK_PROBLEM_START_STALLED).code) == 0;
    if (!why->code && (p->severity == CNK_SEVERITY_ERROR || is_stall))
        cnk_error(why, CHRONIK_ETIMEDOUT, 0, "timed out: %s. %s", p->cause, p->remedy);
}

int cnk_node_explain_wait(chronik_node *node, chronik_error *err) {
    pthread_mutex_lock(&node->rt.mutex);
    chronik_error why = node->bootstrap_wait;
    pthread_mutex_unlock(&node->rt.mutex);

    if (!why.code) cnk_problems_each(node->rt.problems, take_first_obstacle, &why);
    if (why.code) return cnk_error_because(err, CHRONIK_ETIMEDOUT, &why);

    const char *reason = "the node is still starting";
    if (atomic_load(&node->rt.state) == CNK_RUNTIME_NEW)
        reason = "the node has not been started";
    else if (atomic_load(&node->client.running) && node->rt.peer_count > 0)
        reason = "the node needs a majority of its cluster to catch up. Start the other nodes. If they run, ask one "
                 "for 'chronikd cluster status'";
    return cnk_error(err, CHRONIK_ETIMEDOUT, 0, "timed out: %s", reason);
}
