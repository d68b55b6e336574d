/* A node's memory, from chronik_node_new until the last of its holders lets go: its owner, consumers, calls with their events. It needs
 * neither disk nor network. Any thread. */
#include <stdio.h>
#include <string.h>

#include "http/console/console.h"
#include "node/dispatch/api.h"
#include "node/client/call.h"
#include "node/runtime/config.h"
#include "node/runtime/queue.h"
#include "node/runtime/runtime.h"
#include "node/runtime/state.h"
#include "assembly/multiprocess/client.h"
#include "assembly/multiprocess/options.h"
#include "node/telemetry/metrics.h"
#include "node/telemetry/telemetry.h"
#include "node/transport/transport.h"
#include "assembly/wiring/node.h"
#include "assembly/wiring/option_rows.h"
#include "assembly/wiring/shards.h"
#include "assembly/wiring/survey.h"
#include "platform/base/cancel.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "platform/conf/advertised.h"
#include "platform/http/server.h"
#include "platform/io/system.h"
#include "platform/problem/list.h"
#include "replication/meta/roles.h"
#include "search/query/query.h"

static char *join(const char *dir, const char *name) {
    size_t n = strlen(dir), m = strlen(name);
    char *path = cnk_malloc(n + m + 2);
    if (!path) return NULL;
    memcpy(path, dir, n);
    path[n] = '/';
    memcpy(path + n + 1, name, m + 1);
    return path;
}

/* Everything that needs neither disk nor network. Accepts a half-made node. */
static void node_free(cnk_runtime *rt) {
    chronik_node *node = cnk_runtime_node(rt);
    cnk_telemetry_metrics_free(&node->telemetry);
    cnk_console_free(&node->console);
    cnk_node_rows_free(node);
    cnk_memory_pool_free(&rt->budget.requests);
    cnk_memory_pool_free(&rt->budget.sql);
    cnk_holdings_free(&node->rest.waiting);
    cnk_holdings_free(&node->rest.append_bytes);
    cnk_holdings_free(&node->executor.scratch_bytes);
    cnk_free(node->ready_event);
    cnk_free(node->failed_event);
    cnk_free(node->fenced_event);
    cnk_free(node->stopped_event);
    cnk_free(node->rt.wal_dir);
    cnk_free(node->data_dir);
    cnk_free(node->pack_dir);
    cnk_free(node->identity_path);
    cnk_free(node->rt.shards);
    cnk_free(node->transport.shards);
    cnk_free(node->threads);
    cnk_free(node->loops);
    cnk_problems_free(node->rt.problems);
    cnk_conf_free(node->rt.conf);
    cnk_queue_let_go(node->rt.queue);
    cnk_queue_let_go(node->rt.warnings);
    cnk_shared_client_free(rt);
    pthread_cond_destroy(&node->rt.changed);
    pthread_mutex_destroy(&node->rt.mutex);
    cnk_free(node);
}

static void plan_budget(chronik_node *node) {
    const bool only_queries = cnk_conf_int(node->rt.conf, CNK_CONF_NODE_ROLE) == CNK_NODE_QUERY;
    const cnk_budget_machine machine = {.memory_bytes = cnk_memory(),
                                        .cgroup_bytes = cnk_memory_of_cgroup(),
                                        .shards = node->rt.shard_count,
                                        .dividing_shards = cnk_node_shards_dividing(node),
                                        .query_threads = cnk_query_threads(),
                                        .index_threads = only_queries ? cnk_idle_threads_max() : cnk_idle_threads()};
    cnk_budget_plan(&node->rt.budget, node->rt.conf, &machine);
}

/* Gives each service the lower ones that it uses. */
static void wire(chronik_node *node) {
    cnk_runtime *rt = &node->rt;
    cnk_transport *transport = &node->transport;
    rt->client = &node->client;
    rt->transport = transport;
    rt->survey = cnk_node_survey;
    transport->rt = rt;
    transport->http = &node->http;
    for (size_t i = 0; i < rt->shard_count; i++) {
        rt->shards[i] = (cnk_runtime_shard){.rt = rt, .index = i};
        node->threads[i] = (node_thread){.node = node, .index = i};
        transport->shards[i].transport = transport;
        transport->shards[i].base = &rt->shards[i];
    }
    cnk_client_init(&node->client);
    cnk_room_configure(&node->client.room, rt);
    const cnk_http_options http = {.shard_count = rt->shard_count,
                                   .connections_max = (size_t)cnk_conf_int(rt->conf, CNK_CONF_HTTP_CONNECTIONS),
                                   .memory_bytes = rt->budget.shares[CNK_BUDGET_HTTP].bytes,
                                   .idle_ms = cnk_conf_int(rt->conf, CNK_CONF_IDLE_MS),
                                   .keep_alive = cnk_conf_bool(rt->conf, CNK_CONF_HTTP_KEEP_ALIVE)};
    cnk_http_init(&node->http, &http, &cnk_node_http_hooks, node);
    cnk_query_service_init(&node->searches, rt);
    cnk_executor_init(&node->executor, rt, &node->searches);
    cnk_views_init(&node->views, rt, &node->executor);
    node->telemetry = (cnk_telemetry){.rt = rt, .transport = transport, .put_parts = cnk_node_parts_metrics_put};
    node->rest = (cnk_api){.rt = rt,
                           .transport = transport,
                           .searches = &node->searches,
                           .executor = &node->executor,
                           .views = &node->views,
                           .console = &node->console,
                           .telemetry = &node->telemetry,
                           .tables = cnk_node_http_tables,
                           .grow = cnk_node_grow,
                           .each_client = cnk_node_each_client};
    cnk_pgwire_init(&node->pgwire, &node->rest);
}

static int copy_node(const cnk_conf *conf, chronik_node **ret_node) {
    return chronik_node_new(&(chronik_config){.conf = (cnk_conf *)conf}, NULL, NULL, ret_node);
}

static int make(chronik_node *node, const chronik_config *config, size_t loop_count, chronik_error *err) {
    int rc = cnk_config_for_host(config, err, &node->rt.conf);
    if (rc) return rc;
    const char *advertised = cnk_conf_text(node->rt.conf, CNK_CONF_ADVERTISED_ADDR);
    if (advertised[0] &&
        (rc = cnk_conf_advertised_parse(advertised, node->transport.advertised_host,
                                        sizeof node->transport.advertised_host, &node->transport.advertised_port, err)))
        return rc;
    node->rt.shard_count = loop_count ? loop_count : cnk_node_shards_wanted(node->rt.conf, cnk_processors());
    node->thread_count = node->rt.shard_count;
    node->host_loops = loop_count > 0;
    node->rt.by_range = loop_count == 0;
    if (node->rt.shard_count > CNK_BROKER_SHARDS_MAX)
        return cnk_error(err, CHRONIK_EINVAL, 0, "at most %d loops can serve", CNK_BROKER_SHARDS_MAX);
    atomic_store(&node->rt.log_level, (int)cnk_conf_int(node->rt.conf, CNK_CONF_LOG_LEVEL));
    const char *dir = cnk_conf_text(node->rt.conf, CNK_CONF_DATA_DIR);
    node->rt.wal_dir = join(dir, "wal");
    node->pack_dir = join(dir, "packs");
    node->identity_path = join(dir, "identity");
    node->rt.shards = cnk_calloc(node->rt.shard_count, sizeof *node->rt.shards);
    node->transport.shards = cnk_calloc(node->rt.shard_count, sizeof *node->transport.shards);
    node->threads = cnk_calloc(node->rt.shard_count, sizeof *node->threads);
    node->loops = cnk_calloc(node->rt.shard_count, sizeof *node->loops);
    node->ready_event = cnk_runtime_event_new(CHRONIK_EVENT_READY);
    node->failed_event = cnk_runtime_event_new(CHRONIK_EVENT_FAILED);
    node->fenced_event = cnk_runtime_event_new(CHRONIK_EVENT_FENCED);
    node->stopped_event = cnk_runtime_event_new(CHRONIK_EVENT_STOPPED);
    node->rt.problems = cnk_runtime_problems_new(&node->rt);
    if (!node->rt.wal_dir || !node->pack_dir || !node->identity_path || !node->rt.shards || !node->transport.shards ||
        !node->threads || !node->loops || !node->ready_event || !node->failed_event || !node->fenced_event ||
        !node->stopped_event || !node->rt.problems)
        return CHRONIK_ENOMEM;
    node->no_space.gives_up = cnk_conf_bool(node->rt.conf, CNK_CONF_SHARED_ON_DEMAND);
    plan_budget(node);
    wire(node);
    if (!cnk_shared_is_client(node->rt.conf)) return 0;
    return loop_count ? cnk_runtime_not_shared("chronik_node_new_on", err)
                      : cnk_shared_client_new(&node->rt, copy_node, err);
}

static int node_new(const chronik_config *config, size_t loop_count, chronik_queue *queue, chronik_error *err,
                    chronik_node **ret_node) {
    CNK_DEFER_CANCEL();
    if (!config) return cnk_error(err, CHRONIK_EINVAL, 0, "a node needs a config");
    if (!ret_node) return cnk_error(err, CHRONIK_EINVAL, 0, "ret_node must not be NULL");
    if (cnk_queue_forked(queue)) return cnk_runtime_forked(err);
    chronik_node *node = cnk_calloc(1, sizeof *node);
    if (!node) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    pthread_mutex_init(&node->rt.mutex, NULL);
    (void)cnk_condition_init(&node->rt.changed); /* fails on no system that we know */
    node->rt.process = cnk_process();
    node->rt.queue = queue;
    cnk_queue_hold(queue);
    atomic_init(&node->rt.holders, CNK_RUNTIME_HOLDER);
    node->rt.free = node_free;
    cnk_list_init(&node->rt.disk.damages);
    int rc = make(node, config, loop_count, err);
    if (rc) {
        if (rc == CHRONIK_ENOMEM) cnk_error(err, rc, 0, "out of memory");
        node_free(&node->rt);
        return rc;
    }
    if (config->left_out[0]) cnk_runtime_log(&node->rt, CHRONIK_LOG_WARN, "%s", config->left_out);
    *ret_node = node;
    return 0;
}

int chronik_node_new(const chronik_config *config, chronik_queue *queue, chronik_error *err, chronik_node **ret_node) {
    return node_new(config, 0, queue, err, ret_node);
}

int chronik_node_new_on(const chronik_config *config, const chronik_io *io, const chronik_loop *const *loops,
                        size_t loop_count, chronik_queue *queue, chronik_error *err, chronik_node **ret_node) {
    if (!loops || !loop_count) return cnk_error(err, CHRONIK_EINVAL, 0, "at least one loop is needed");
    const int rc = node_new(config, loop_count, queue, err, ret_node);
    if (rc) return rc;
    chronik_node *node = *ret_node;
    node->rt.io = io;
    for (size_t i = 0; i < loop_count; i++)
        node->rt.shards[i].loop = node->threads[i].host_loop = node->loops[i] = loops[i];
    return 0;
}
