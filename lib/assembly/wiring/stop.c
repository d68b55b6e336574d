/* How a node stops. Shard 0's thread drives it, in this order: it waits for the jobs of a shared directory's clients, and for its workers; in a cluster, it waits for replicas that catch up, leaves the lists of brokers, and then refuses new
 * clients while others take over what it leads; all listeners close; every shard stops reading and lets requests end, and at the deadline
 * closes its connections; when no shard has a connection or a call, a short run does its overdue housekeeping; a last copy goes to the object store; the tier ends its jobs; the broker stops, which drains the WAL's ports;
 * then the loops. */
#include <limits.h>

#include "broker/erase/erase.h"
#include "links/link/links.h"
#include "node/client/call.h"
#include "node/client/call_fetch.h"
#include "node/client/consumer.h"
#include "node/runtime/runtime.h"
#include "node/runtime/state.h"
#include "node/runtime/store.h"
#include "assembly/multiprocess/client.h"
#include "assembly/multiprocess/server.h"
#include "node/telemetry/group_lag.h"
#include "node/telemetry/span_export.h"
#include "node/transport/conn.h"
#include "node/transport/listen.h"
#include "node/transport/peer.h"
#include "node/transport/transport.h"
#include "assembly/wiring/node.h"
#include "assembly/wiring/restarts.h"
#include "assembly/wiring/settle.h"
#include "assembly/wiring/start_watch.h"
#include "assembly/wiring/survey.h"
#include "assembly/wiring/tokens.h"
#include "assembly/wiring/topics.h"
#include "schemas/decode/decode.h"
#include "schemas/registry/registry.h"
#include "search/indexer/indexer.h"
#include "search/query/cache.h"
#include "storage/tier/tier.h"

enum {
    STOP_TICK_MS = 5,       /* how often a stopping node looks whether all is closed */
    WORKERS_MS = 5000,      /* for workers to give their jobs back */
    WORKERS_LATE_MS = 2000, /* they get so long whatever the deadline */
    HAND_OVER_MS = 500,
    UNLIST_MS = 100,  /* for clients that have just read a list of brokers with this node in it */
    LEAVES_MS = 500,  /* after the deadline: a lost LeaveGroup would block its group for a whole session */
    GREETING_MS = 100 /* for a new connection's first requests */
};

static void shard_closed(chronik_post *post);
static void shard_stop(chronik_post *post);
static void on_conns_closed(const cnk_runtime_shard *shard);

static cnk_runtime_shard *shard_of(const node_thread *s) { return &s->node->rt.shards[s->index]; }
static cnk_transport_shard *conns_of(const node_thread *s) { return &s->node->transport.shards[s->index]; }

/* ---- shard 0's part ---------------------------------------------------------------------------------------------- */

static void finish_loops(chronik_node *node) {
    if (node->host_loops) {
        cnk_runtime_ready_set(&node->rt, CHRONIK_ESHUTDOWN, NULL);
        chronik_event *event = node->stopped_event;
        node->stopped_event = NULL;
        int code = node->stop_code;
        cnk_node_restarts_reset(node);
        atomic_fetch_add(&node->rt.holders, CNK_RUNTIME_HOLDER); /* its owner may free it as soon as he knows */
        cnk_runtime_state_set(&node->rt, CNK_RUNTIME_STOPPED);
        cnk_runtime_notify(&node->rt, &event, code, code ? chronik_strerror(code) : "");
        cnk_node_orphan_end(node);
        cnk_runtime_release(&node->rt, CNK_RUNTIME_HOLDER);
        return;
    }
    for (size_t i = 0; i < node->rt.shard_count; i++) cnk_event_loop_stop(node->threads[i].own_loop);
}

static void broker_stopped(void *arg, int code) {
    chronik_node *node = arg;
    cnk_node_survey_close(node);
    cnk_transport_peers_close(&node->transport);
    node->stop_code = code;
    chronik_error why = CHRONIK_ERROR_INIT;
    if (code) cnk_wal_fenced_by(node->rt.wal, &why);
    if (why.code == CHRONIK_EFENCED) /* no fault of the disk */
        cnk_runtime_log(&node->rt, CHRONIK_LOG_ERROR, "stopped: %s", why.text);
    else if (code)
        cnk_runtime_log(&node->rt, CHRONIK_LOG_ERROR, "stopped, but not everything could be synced: %s",
                        chronik_strerror(code));
    else
        cnk_runtime_log(&node->rt, CHRONIK_LOG_INFO, "stopped; everything is synced");
    finish_loops(node);
}

static void on_deadline(chronik_post *post) {
    node_thread *s = CNK_CONTAINER(post, node_thread, close_post);
    cnk_http_close(&s->node->http, s->index);
    cnk_client_calls_cancel(shard_of(s), true);
    if (s->node->rt.peer_count == 0) cnk_client_consumers_cancel(shard_of(s));
    if (conns_of(s)->kafka) cnk_transport_shard_close_all(conns_of(s));
    cnk_transport_shard_check(conns_of(s));
}

static void on_leaves_late(chronik_post *post) {
    cnk_client_consumers_cancel(shard_of(CNK_CONTAINER(post, node_thread, leaves_post)));
}

static void tier_drained(void *arg) {
    chronik_node *node = arg;
    cnk_query_caches_drop(&node->searches);
    cnk_broker_stop(node->rt.broker, broker_stopped, node);
}

/* From here on nobody is let in. */
static void drain(chronik_node *node) {
    node->drains = true;
    node->transport.shard_closed = on_conns_closed;
    cnk_pgwire_stop(&node->pgwire);
    cnk_views_stop(&node->views);
    cnk_executor_stop(&node->executor);
    cnk_indexer_stop(node->searches.indexer);
    cnk_erase_stop(node->rest.eraser);
    cnk_decode_stop(node->rt.decode);
    cnk_registry_stop(node->rt.registry);
    cnk_transport_listeners_close(&node->transport);
    cnk_http_drain(&node->http, 0);
    cnk_transport_peers_quiet(&node->transport);
    for (size_t i = 0; i < node->rt.shard_count; i++) {
        node_thread *s = &node->threads[i];
        s->close_post.run = on_deadline;
        s->leaves_post.run = on_leaves_late;
        s->down_post.run = shard_closed;
        s->stop_post.run = shard_stop;
        node->loops[i]->ops->post(node->loops[i]->self, &s->stop_post);
    }
}

static void on_workers_stop(chronik_post *post) {
    cnk_client_workers_stop(shard_of(CNK_CONTAINER(post, node_thread, workers_post)));
}

/* The program's workers give their jobs back while this node still leads. Otherwise even a job that the program has not
 * taken would pay for a crash or an expired lock. */
static void stop_workers(chronik_node *node, uint64_t now, int most_ms) {
    if (atomic_load(&node->client.workers) == 0) return;
    if (most_ms < WORKERS_LATE_MS) most_ms = WORKERS_LATE_MS;
    node->workers_until_ns = now + (uint64_t)(most_ms < WORKERS_MS ? most_ms : WORKERS_MS) * 1000000u;
    for (size_t i = 0; i < node->rt.shard_count; i++) {
        node->threads[i].workers_post.run = on_workers_stop;
        node->loops[i]->ops->post(node->loops[i]->self, &node->threads[i].workers_post);
    }
}

/* True: not yet. It leads on while it is needed, for a copy would begin again with another leader.
 *
 * Some clients give up when a connection ends before its first answer, but not when it is refused. So new ones are refused a little earlier. */
static bool leave(chronik_node *node, uint64_t now) {
    const bool has_time = now < node->stop_deadline_ns;
    const bool workers_have_time = has_time || now - node->stop_deadline_ns < WORKERS_LATE_MS * UINT64_C(1000000);
    if (workers_have_time && now < node->workers_until_ns && atomic_load(&node->client.workers) > 0) return true;
    if (node->rt.peer_count == 0) return false;
    if (has_time && now < node->needed_until_ns && cnk_broker_is_needed(node->rt.broker)) return true;
    node->needed_until_ns = 0;
    if (node->leaving_ns == 0) node->leaving_ns = now;
    node->hands_over |=
        cnk_broker_hand_over(node->rt.broker); /* again: others give partitions back until it has gone */

    const uint64_t ms = (now - node->leaving_ns) / 1000000u;
    if (has_time && ms < UNLIST_MS) return true;

    cnk_transport_kafka_listeners_close(&node->transport);
    return has_time && ((ms < UNLIST_MS + GREETING_MS && atomic_load(&node->transport.connections) > 0) ||
                        (ms < HAND_OVER_MS && node->hands_over && cnk_broker_leads(node->rt.broker)));
}

/* Returns true while dead letters are under way, or a short run does its housekeeping. */
static bool catch_up(chronik_node *node, uint64_t now) {
    if (node->stopper.begun_ns == 0) return false;

    bool has_time = node->stop_deadline_ns != UINT64_MAX;
    if (atomic_load(&node->stopper.by_free))
        has_time =
            (now - node->stopper.begun_ns) / 1000000u < (uint64_t)cnk_conf_int(node->rt.conf, CNK_CONF_STOP_TIMEOUT);

    if (has_time && cnk_broker_lead_is_pinned(node->rt.broker)) return true;
    return !cnk_shared_server_is_replaced(node->shared) && cnk_housekeeping_overdue_run(node->rt.broker, has_time);
}

/* Looks whether everything has ended; at the deadline, ends it. */
static void stop_tick(void *arg) {
    chronik_node *node = arg;
    const chronik_loop *loop = node->rt.shards[0].loop;
    uint64_t now = loop->ops->now_ns(loop->self);
    if (node->broker_stopping) return;
    if (!node->drains && leave(node, now)) {
        loop->ops->timer_set(loop->self, node->stop_timer, now + (uint64_t)STOP_TICK_MS * 1000000u);
        return;
    }
    if (!node->drains) drain(node);
    if (now >= node->stop_deadline_ns) {
        node->stop_deadline_ns = UINT64_MAX; /* once */
        if (node->rt.peer_count > 0) node->leaves_until_ns = now + LEAVES_MS * UINT64_C(1000000);
        for (size_t i = 0; i < node->rt.shard_count; i++) {
            node_thread *s = &node->threads[i];
            node->loops[i]->ops->post(node->loops[i]->self, &s->close_post);
        }
    }
    if (node->leaves_until_ns != 0 && now >= node->leaves_until_ns) {
        node->leaves_until_ns = 0;
        for (size_t i = 0; i < node->rt.shard_count; i++)
            node->loops[i]->ops->post(node->loops[i]->self, &node->threads[i].leaves_post);
    }
    /* A connection that the host sends may be on its way to a shard that has closed. No message of one follows its end, so they are
     * looked at before the calls. */
    const bool busy = !cnk_shared_server_stop(node->shared, node->stop_deadline_ns == UINT64_MAX) ||
                      !cnk_telemetry_group_lag_stop(&node->telemetry) || !cnk_node_tokens_settle(node) ||
                      !cnk_node_settle_stop(node) || !cnk_node_topics_stop(node) ||
                      cnk_transport_peers_busy(&node->transport) || node->shards_closed < node->rt.shard_count ||
                      atomic_load(&node->transport.connections) || cnk_http_is_busy(&node->http) || catch_up(node, now);
    if (cnk_runtime_store_await_copy(&node->rt, !busy) || busy || !cnk_telemetry_tracing_settled(&node->telemetry) ||
        !cnk_client_lent_wait(&node->rt)) {
        loop->ops->timer_set(loop->self, node->stop_timer, now + (uint64_t)STOP_TICK_MS * 1000000u);
        return;
    }
    node->broker_stopping = true;
    cnk_transport_peers_calls_quiet(&node->transport);
    cnk_node_stop_timer_free(node);
    cnk_tier_drain(node->rt.tier, tier_drained, node);
}

int cnk_node_stop_timer_new(chronik_node *node) {
    const chronik_loop *loop = node->rt.shards[0].loop;
    return loop->ops->timer_new(loop->self, stop_tick, node, &node->stop_timer);
}

void cnk_node_stop_timer_free(chronik_node *node) {
    if (node->stop_timer) node->rt.shards[0].loop->ops->timer_free(node->rt.shards[0].loop->self, node->stop_timer);
    node->stop_timer = NULL;
}

/* A shard has closed; on shard 0's thread. */
static void shard_closed(chronik_post *post) {
    chronik_node *node = CNK_CONTAINER(post, node_thread, down_post)->node;
    node->shards_closed++;
    stop_tick(node);
}

/* ---- every shard's part ------------------------------------------------------------------------------------------ */

static void on_shard_tick(void *arg);

static void shard_stop(chronik_post *post) {
    node_thread *s = CNK_CONTAINER(post, node_thread, stop_post);
    cnk_http_drain(&s->node->http, s->index);
    cnk_transport_shard_drain(conns_of(s));
    cnk_client_calls_cancel(shard_of(s), false);
    cnk_client_consumers_stop(shard_of(s));
    cnk_links_stop(s->node->rt.links, shard_of(s)->broker);
    on_shard_tick(s);
}

static void on_conns_closed(const cnk_runtime_shard *shard) {
    chronik_node *node = cnk_runtime_node(shard->rt);
    node_thread *s = &node->threads[shard->index];
    if (s->tick) shard->loop->ops->timer_free(shard->loop->self, s->tick);
    s->tick = NULL;
    node->loops[0]->ops->post(node->loops[0]->self, &s->down_post);
}

/* Operations of connections that are closed already end a little later, without telling: looks again. */
static void on_shard_tick(void *arg) {
    node_thread *s = arg;
    const chronik_loop *loop = shard_of(s)->loop;
    cnk_transport_shard_check(conns_of(s));
    if (conns_of(s)->closed) return;
    if (!s->tick && loop->ops->timer_new(loop->self, on_shard_tick, s, &s->tick)) {
        /* No memory for a timer: asks again by message. */
        s->stop_post.run = shard_stop;
        loop->ops->post(loop->self, &s->stop_post);
        return;
    }
    loop->ops->timer_set(loop->self, s->tick, loop->ops->now_ns(loop->self) + (uint64_t)STOP_TICK_MS * 1000000u);
}

/* On shard 0's thread: the beginning, or a nearer deadline. */
static void stop_message(chronik_post *post) {
    chronik_node *node = CNK_CONTAINER(post, node_stopper, post)->node;
    const chronik_loop *loop = node->rt.shards[0].loop;
    pthread_mutex_lock(&node->rt.mutex);
    node->stopper.posted = false;
    int deadline_ms = node->stopper.deadline_ms, backup_ms = node->stopper.backup_ms;
    pthread_mutex_unlock(&node->rt.mutex);
    if (!node->stop_begun && cnk_shared_server_drain(node->shared, deadline_ms)) return;

    const bool is_replaced = cnk_shared_server_is_replaced(node->shared);
    if (is_replaced && deadline_ms < CNK_SHARED_STOP_MS_MIN) deadline_ms = CNK_SHARED_STOP_MS_MIN;
    if (backup_ms < deadline_ms) backup_ms = deadline_ms;
    uint64_t until = loop->ops->now_ns(loop->self) + (uint64_t)deadline_ms * 1000000u;
    if (node->stop_begun) {
        cnk_runtime_store_hurry(&node->rt, backup_ms);
        if (until < node->stop_deadline_ns && node->stop_deadline_ns != UINT64_MAX) node->stop_deadline_ns = until;
        if (!node->broker_stopping) stop_tick(node);
        return;
    }

    node->stop_begun = true;
    cnk_node_start_watch_end(node);
    if (atomic_load(&node->rt.state) == CNK_RUNTIME_READY) node->stopper.begun_ns = loop->ops->now_ns(loop->self);
    cnk_runtime_store_stop(&node->rt, backup_ms);
    node->stop_deadline_ns = until;
    cnk_runtime_state_set(&node->rt, CNK_RUNTIME_STOPPING);
    cnk_runtime_ready_set(&node->rt, CHRONIK_ESHUTDOWN, NULL);
    cnk_runtime_log(&node->rt, CHRONIK_LOG_INFO, "stopping");
    const uint64_t now = loop->ops->now_ns(loop->self);
    const int needed_ms = deadline_ms / 2;
    stop_workers(node, now, needed_ms);
    if (needed_ms > 0 && cnk_broker_is_needed(node->rt.broker)) {
        node->needed_until_ns = now + (uint64_t)needed_ms * 1000000u;
        cnk_runtime_log(&node->rt, CHRONIK_LOG_WARN,
                        "another node is still catching up; this one serves until it has, for %d ms at most",
                        needed_ms);
    }
    if (!leave(node, now)) drain(node);
    loop->ops->timer_set(loop->self, node->stop_timer, now + (uint64_t)STOP_TICK_MS * 1000000u);
}

static void ask_to_stop(chronik_node *node, int deadline_ms, int backup_ms) {
    node_stopper *s = &node->stopper;
    pthread_mutex_lock(&node->rt.mutex);

    const int state = atomic_load(&node->rt.state);
    if (state != CNK_RUNTIME_NEW && state != CNK_RUNTIME_STOPPED && !node->opening_failed) {
        const int timeout_ms = (int)cnk_conf_int(node->rt.conf, CNK_CONF_STOP_TIMEOUT);
        if (deadline_ms < 0) deadline_ms = timeout_ms;
        if (backup_ms < 0) backup_ms = timeout_ms;
        if (!node->rt.stop_asked || deadline_ms < s->deadline_ms) s->deadline_ms = deadline_ms;
        if (!node->rt.stop_asked || backup_ms < s->backup_ms) s->backup_ms = backup_ms;
        node->rt.stop_asked = true;

        if (!s->posted) {
            s->posted = true;
            s->node = node;
            s->post.run = stop_message;
            node->rt.shards[0].loop->ops->post(node->rt.shards[0].loop->self, &s->post);
        }
    }
    pthread_mutex_unlock(&node->rt.mutex);
}

void chronik_node_stop(chronik_node *node, int deadline_ms) {
    if (node && node->rt.proxy) cnk_shared_client_stop(&node->rt, deadline_ms);
    if (node && !node->rt.proxy && !cnk_forked(node->rt.process)) ask_to_stop(node, deadline_ms, deadline_ms);
}

void cnk_node_stop_to_free(chronik_node *node) {
    pthread_mutex_lock(&node->rt.mutex);
    const bool is_first = !node->rt.stop_asked;
    atomic_store(&node->stopper.by_free, is_first);
    pthread_mutex_unlock(&node->rt.mutex);

    ask_to_stop(node, 0, is_first ? -1 : INT_MAX);
}
