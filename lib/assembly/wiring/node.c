/* The life of a node. README.md draws it; the states are:
 *
 *     NEW ── start ──► OPENING ── broker ready ──► READY ── stop ──► STOPPING ── all closed, synced ──► STOPPED
 *                         │                                             ▲
 *                         ├── stop ────────────────────────────────────┘
 *                         └── opening failed ──► STOPPED
 *
 * Owner: shard 0's thread drives the state from OPENING on; `state` is atomic, and changes under `mutex`, so that
 * waiting threads see it. open.c opens, stop.c stops. */
#include "assembly/wiring/node.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include <chronik/io_posix.h>

#include "node/dispatch/access.h"
#include "node/dispatch/login.h"
#include "node/client/call_fetch.h"
#include "node/client/proxy.h"
#include "node/datadir/expected.h"
#include "node/datadir/identity.h"
#include "node/datadir/mixed.h"
#include "node/datadir/restore.h"
#include "node/runtime/config.h"
#include "node/runtime/runtime.h"
#include "node/runtime/state.h"
#include "assembly/multiprocess/client.h"
#include "assembly/multiprocess/options.h"
#include "assembly/multiprocess/server.h"
#include "node/transport/listen.h"
#include "node/transport/listener_security.h"
#include "node/transport/own_machine.h"
#include "assembly/wiring/look.h"
#include "assembly/wiring/read_only.h"
#include "assembly/wiring/restarts.h"
#include "assembly/wiring/shards.h"
#include "assembly/wiring/sizing.h"
#include "assembly/wiring/start_watch.h"
#include "assembly/wiring/waiting.h"
#include "platform/base/assert.h"
#include "platform/base/cancel.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "platform/conf/paths.h"
#include "platform/conf/setting.h"
#include "platform/io/event.h"
#include "platform/io/gate.h"
#include "platform/io/lossy.h"
#include "platform/io/posix.h"
#include "platform/io/system.h"
#include "platform/io/threads.h"
#include "platform/problem/list.h"
#include "storage/wal/lock.h"
#include "testkit/controls/testkit.h"

/* ---- threads ----------------------------------------------------------------------------------------------------- */

static int start_thread(node_thread *s, void *(*run)(void *), chronik_error *err) {
    if (!cnk_thread_start(&s->thread, CNK_LOOP_STACK_BYTES, run, s)) return cnk_thread_refusal(err);
    s->has_thread = true;
    return 0;
}

static void name_thread(const node_thread *s) {
    char name[16];
    snprintf(name, sizeof name, "chronik-%zu", s->index % 1000);
    cnk_thread_name_set(name);
}

static void *other_shard_main(void *arg) {
    node_thread *s = arg;
    name_thread(s);
    cnk_event_loop_run(s->own_loop);
    return NULL;
}

/* The opening has failed: says so, and that is all. */
static void fail_opening(chronik_node *node, int rc, const chronik_error *err) {
    pthread_mutex_lock(&node->rt.mutex);
    node->opening_failed = true;
    pthread_mutex_unlock(&node->rt.mutex);
    if (rc == CHRONIK_ESHUTDOWN) { /* as it was asked to, before it could begin */
        cnk_runtime_log(&node->rt, CHRONIK_LOG_INFO, "%s", err->text);
        cnk_runtime_ready_set(&node->rt, rc, err);
        return;
    }
    node->stop_code = rc;
    cnk_runtime_log(&node->rt, CHRONIK_LOG_ERROR, "cannot start: %s", err->text);
    cnk_runtime_notify(&node->rt, &node->failed_event, rc, err->text);
    cnk_runtime_ready_set(&node->rt, rc, err);
}

/* The loops of a node without peers may be borrowed, and its only loop may commit by itself. A cluster's loop has its heartbeats, and a
 * host's world gets all jobs. */
static void run_first_loop(chronik_node *node) {
    const bool own_lanes = node->own_io && cnk_conf_int(node->rt.conf, CNK_CONF_JOBS) == 0;
    const bool is_alone = own_lanes && node->rt.peer_count == 0;
    for (size_t i = 0; i < node->rt.shard_count; i++) cnk_event_loop_lend(node->threads[i].own_loop, is_alone);

    if (is_alone && node->rt.shard_count == 1)
        cnk_event_loop_run_with_jobs(node->threads[0].own_loop);
    else
        cnk_event_loop_run(node->threads[0].own_loop);
}

static void *first_shard_main(void *arg) {
    node_thread *s = arg;
    chronik_node *node = s->node;
    chronik_error err = CHRONIK_ERROR_INIT;
    name_thread(s);
    int rc = cnk_node_bootstrap(node, &err);
    if (!rc) cnk_node_start_watch_begin(node);
    if (!rc) rc = cnk_node_open(node, &err);
    for (size_t i = 1; !rc && i < node->rt.shard_count; i++)
        rc = start_thread(&node->threads[i], other_shard_main, &err);
    if (rc || node->rt.peer_count > 0) cnk_node_start_watch_end(node); /* a cluster's loop answers probes at once */
    if (rc) {
        fail_opening(node, rc, &err);
    } else {
        cnk_io_gate_open(node->world);
        atomic_store(&node->client.running, true);
        run_first_loop(node);
    }
    for (size_t i = 1; i < node->rt.shard_count; i++) {
        node_thread *other = &node->threads[i];
        if (!other->has_thread) continue;
        cnk_event_loop_stop(other->own_loop);
        pthread_join(other->thread, NULL);
        other->has_thread = false;
    }
    cnk_runtime_ready_set(&node->rt, CHRONIK_ESHUTDOWN, NULL);
    chronik_event *event = node->stopped_event;
    node->stopped_event = NULL;
    int code = node->stop_code;
    cnk_node_restarts_reset(node);
    cnk_runtime_notify(&node->rt, &event, code, code ? chronik_strerror(code) : "");
    cnk_runtime_state_set(&node->rt, CNK_RUNTIME_STOPPED);
    return NULL;
}

/* ---- the world --------------------------------------------------------------------------------------------------- */

/* A node that has begun its cluster while it ran (grow.c) needs no cluster.peers. */
static int take_self(chronik_node *node, chronik_error *err) {
    if (node->rt.peer_count > 0) return 0;
    const int rc = cnk_conf_peers_read(node->rt.identity.self, "cluster.self", node->transport.peers, 1,
                                       &node->rt.peer_count, err);
    node->transport.peers[0].id = node->rt.identity.node_id;
    return rc;
}

static int no_cluster(chronik_error *err) {
    return cnk_error(err, CHRONIK_EUNSUPPORTED, 0,
                     "a node that runs on the host's event loops cannot be part of a cluster");
}

static int anchor_paths(chronik_node *node, chronik_error *err) {
    char base[PATH_MAX];
    const bool host_disk = node->rt.io && node->rt.io->disk_ops != &cnk_posix_disk_ops;
    if (!cnk_working_directory(base, sizeof base) || !cnk_conf_paths_anchor(node->rt.conf, base, host_disk)) return 0;
    return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
}

/* A folder wal without an identity beside it may be a log that a program has open. */
static int explain_corrupt(chronik_node *node, chronik_error *err) {
    chronik_error why = CHRONIK_ERROR_INIT;
    const int rc = cnk_wal_lock(node->rt.io, node->rt.wal_dir, false, &why, &node->wal_lock);
    return rc == CHRONIK_EBUSY ? cnk_error_because(err, rc, &why) : CHRONIK_ECORRUPT;
}

static int take_world(chronik_node *node, chronik_error *err) {
    chronik_error why = CHRONIK_ERROR_INIT;
    const cnk_conf *c = node->rt.conf;
    int rc = anchor_paths(node, err);
    if (rc) return rc;
    if (!node->rt.io) {
        chronik_io_posix_options options = CHRONIK_IO_POSIX_OPTIONS_INIT;
        options.read_threads = cnk_node_read_threads(c, cnk_processors());
        rc = chronik_io_posix_new(&options, err, &node->own_io);
        if (rc) return rc;
        cnk_posix_close_at_fork(node->own_io);
        node->rt.io = node->own_io;
    }
    if (cnk_conf_bool(c, CNK_CONF_DEBUG_LOSSY_DISK)) {
        rc = cnk_lossy_new(node->rt.io, 0, err, &node->lossy_io);
        if (rc) return rc;
        node->rt.io = node->lossy_io;
    }
    rc = cnk_conf_peers(c, node->transport.peers, CNK_CONF_PEERS_MAX, &node->rt.peer_count, err);
    if (rc) return rc;
    if (node->rt.peer_count > 0 && node->host_loops) return no_cluster(err);
    bool named = cnk_conf_source_of(c, CNK_CONF_NODE_ID) != CNK_CONF_FROM_DEFAULT;
    if (node->own_io) rc = cnk_datadir_skip_if_older(&node->rt, err);
    if (!rc && !cnk_node_only_looks(node)) rc = cnk_datadir_restore(&node->rt, err);
    if (rc) return rc;
    rc = cnk_directory_take(node->rt.io, cnk_conf_text(c, CNK_CONF_DATA_DIR),
                            named ? (int32_t)cnk_conf_int(c, CNK_CONF_NODE_ID) : -1, err, &node->lock,
                            &node->rt.identity);
    if (rc == CHRONIK_ECORRUPT) rc = explain_corrupt(node, err);
    if (!rc) rc = cnk_directory_mixed_check(node->rt.io, cnk_conf_text(c, CNK_CONF_DATA_DIR), true, err);
    if (!rc && cnk_conf_int(c, CNK_CONF_SHARED) == CNK_SHARED_SERVES)
        rc = cnk_shared_server_open(&node->rt, err, &node->shared);
    if (!rc) rc = take_self(node, err);
    if (!rc) rc = cnk_node_look_check(node, err);
    if (!rc) rc = cnk_node_read_only_check(node, err);
    if (!rc) rc = cnk_datadir_expected_check(&node->rt, err);
    if (rc) return rc;
    if (node->rt.peer_count > 0 && node->host_loops) return no_cluster(err);
    if (node->rt.peer_count == 0 && cnk_conf_int(c, CNK_CONF_NODE_ROLE) != 0)
        cnk_runtime_log(&node->rt, CHRONIK_LOG_WARN, "the role %s has no effect: a single node does all jobs",
                        cnk_conf_text(c, CNK_CONF_NODE_ROLE));
    if (cnk_node_only_looks(node)) return cnk_transport_security_open(&node->transport, err);
    rc = cnk_transport_own_machine_check(&node->transport, err);
    if (!rc) rc = cnk_transport_listen(&node->transport, err);
    if (!rc) rc = cnk_testkit_open(&node->rt, err, &node->rt.testkit);
    const bool needs_key = cnk_conf_bool(c, CNK_CONF_HTTP_ENABLE) || cnk_conf_is_set(c, CNK_CONF_SQL_PORT);
    if (!rc && needs_key && cnk_api_admin_key(&node->rest, &why))
        cnk_runtime_log(&node->rt, CHRONIK_LOG_WARN, "%s: without a key nothing can be changed over HTTP", why.text);
    return rc;
}

/* Puts the world between the node and what it was given; then the timer for the stop. */
static int enter_world(chronik_node *node, chronik_error *err) {
    bool inline_jobs = cnk_conf_int(node->rt.conf, CNK_CONF_JOBS) != 0;
    int rc = inline_jobs ? 0 : cnk_jobs_reserve(node->rt.io, ~(1u << CHRONIK_LANE_QUERY), err);
    if (!rc)
        rc = cnk_io_gate_new(node->rt.io, node->loops, node->rt.shard_count, node->host_loops, inline_jobs, err,
                             &node->world);
    if (rc) return rc;
    node->rt.io = cnk_io_gate_io(node->world);
    for (size_t i = 0; i < node->rt.shard_count; i++)
        node->rt.shards[i].loop = node->loops[i] = cnk_io_gate_loop(node->world, i);
    rc = cnk_node_stop_timer_new(node);
    return rc ? cnk_error(err, rc, 0, "out of memory") : 0;
}

static void close_world(chronik_node *node) {
    cnk_transport_listeners_close(&node->transport);
    cnk_http_free(&node->http);
    cnk_shared_server_unlink(node->shared);
    if (node->wal_lock) node->rt.io->disk_ops->close(node->rt.io->disk, node->wal_lock);
    if (node->lock) node->rt.io->disk_ops->close(node->rt.io->disk, node->lock);
    node->lock = node->wal_lock = NULL;
    cnk_shared_server_free(node->shared);
    node->shared = NULL;
    node->transport.listener_count = 0;
    cnk_testkit_free(node->rt.testkit);
    node->rt.testkit = NULL;
    cnk_api_logins_free(&node->rest);
    cnk_transport_security_close(&node->transport);
    cnk_io_gate_free(node->world);
    for (size_t i = 0; node->host_loops && i < node->rt.shard_count; i++)
        node->rt.shards[i].loop = node->loops[i] = node->threads[i].host_loop;
    cnk_lossy_free(node->lossy_io);
    chronik_io_posix_free(node->own_io);
    node->world = NULL;
    node->lossy_io = node->own_io = NULL;
    if (!node->host_loops) node->rt.io = NULL;
}

/* ---- starting ---------------------------------------------------------------------------------------------------- */

static int start_own(chronik_node *node, chronik_error *err) {
    for (size_t i = 0; i < node->rt.shard_count; i++) {
        node_thread *s = &node->threads[i];
        if (s->own_loop) continue; /* from a start that failed before */
        int rc = cnk_event_loop_new(NULL, err, &s->own_loop);
        if (rc) return rc;
        node->rt.shards[i].loop = node->loops[i] = cnk_event_loop_get(s->own_loop);
    }
    int rc = enter_world(node, err);
    if (rc) return rc;
    cnk_runtime_state_set(&node->rt, CNK_RUNTIME_OPENING);
    rc = start_thread(&node->threads[0], first_shard_main, err);
    if (rc) cnk_runtime_state_set(&node->rt, CNK_RUNTIME_NEW);
    return rc;
}

static int start_on_host(chronik_node *node, chronik_error *err) {
    int rc = enter_world(node, err);
    if (rc) return rc;
    cnk_runtime_state_set(&node->rt, CNK_RUNTIME_OPENING);
    rc = cnk_node_open(node, err);
    if (!rc) {
        cnk_io_gate_open(node->world);
        atomic_store(&node->client.running, true);
        return 0;
    }
    cnk_node_close(node);
    pthread_mutex_lock(&node->rt.mutex);
    atomic_store(&node->rt.state,
                 CNK_RUNTIME_NEW); /* a stop that was asked for meanwhile is dropped with the other messages */
    node->rt.stop_asked = node->stopper.posted = false;
    pthread_mutex_unlock(&node->rt.mutex);
    return rc;
}

static int start_here(chronik_node *node, chronik_error *err) {
    const chronik_io *host_io = node->rt.io;
    int rc = take_world(node, err);
    if (!rc) rc = node->host_loops ? start_on_host(node, err) : start_own(node, err);
    if (!rc) return 0;
    cnk_node_stop_timer_free(node);
    if (node->rt.io) close_world(node);
    node->rt.io = host_io;
    return rc;
}

int chronik_node_start(chronik_node *node, chronik_error *err) {
    CNK_DEFER_CANCEL();
    if (!node) return cnk_error(err, CHRONIK_EINVAL, 0, "there is no node");
    if (cnk_forked(node->rt.process)) return cnk_runtime_forked(err);
    if (atomic_load(&node->rt.state) != CNK_RUNTIME_NEW)
        return cnk_error(err, CHRONIK_EINVAL, 0, "the node has been started already");

    chronik_error why = CHRONIK_ERROR_INIT;
    const int rc = node->rt.proxy ? cnk_shared_client_start(&node->rt, &why) : start_here(node, &why);
    return cnk_error_if_failed(err, rc, &why);
}

/* ---- waiting, freeing -------------------------------------------------------------------------------------------- */

/* Waits for `changed`, with the mutex held, until the time: false. */
static bool wait_changed(chronik_node *node, const struct timespec *until) {
    CNK_DEFER_CANCEL();
    if (!until) return pthread_cond_wait(&node->rt.changed, &node->rt.mutex) == 0;
    return cnk_condition_wait(&node->rt.changed, &node->rt.mutex, until) != ETIMEDOUT;
}

static struct timespec time_in(int timeout_ms) {
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    t.tv_sec += timeout_ms / 1000;
    t.tv_nsec += (long)(timeout_ms % 1000) * 1000000;
    if (t.tv_nsec >= 1000000000) t.tv_sec++, t.tv_nsec -= 1000000000;
    return t;
}

int chronik_node_wait_ready(chronik_node *node, int timeout_ms, chronik_error *err) {
    if (!node) return cnk_error(err, CHRONIK_EINVAL, 0, "there is no node");
    node = cnk_proxy_here(node);
    if (cnk_forked(node->rt.process)) return cnk_runtime_forked(err);
    struct timespec until = time_in(timeout_ms < 0 ? 0 : timeout_ms);
    pthread_mutex_lock(&node->rt.mutex);
    while (!node->rt.ready_known && wait_changed(node, timeout_ms < 0 ? NULL : &until)) {
    }
    const bool is_known = node->rt.ready_known;
    const int rc = is_known ? cnk_error_if_failed(err, node->rt.ready_code, &node->rt.ready_error) : 0;
    pthread_mutex_unlock(&node->rt.mutex);
    return is_known ? rc : cnk_node_explain_wait(node, err);
}

int chronik_node_wait_stopped(chronik_node *node, int timeout_ms) {
    if (!node) return CHRONIK_EINVAL;
    node = cnk_proxy_here(node);
    if (cnk_forked(node->rt.process)) return CHRONIK_EFORKED;
    struct timespec until = time_in(timeout_ms < 0 ? 0 : timeout_ms);
    pthread_mutex_lock(&node->rt.mutex);
    while (atomic_load(&node->rt.state) != CNK_RUNTIME_STOPPED && wait_changed(node, timeout_ms < 0 ? NULL : &until)) {
    }
    int rc = atomic_load(&node->rt.state) == CNK_RUNTIME_STOPPED ? node->stop_code : CHRONIK_ETIMEDOUT;
    pthread_mutex_unlock(&node->rt.mutex);
    return rc;
}

/* No loop runs it any more: all files are closed. What events and consumers still need of it goes with the last of them. */
static void close_all(chronik_node *node) {
    cnk_node_stop_timer_free(node);
    if (atomic_load(&node->rt.state) == CNK_RUNTIME_STOPPED) cnk_node_close(node);
    cnk_client_lent_stay(&node->rt);
    if (node->rt.io) close_world(node);
    for (size_t i = 0; i < node->thread_count; i++) {
        cnk_event_loop_free(node->threads[i].own_loop);
        node->threads[i].own_loop = NULL;
    }
    chronik_store_free(node->rt.host_store);
    cnk_runtime_release(&node->rt, CNK_RUNTIME_HOLDER);
}

static void close_orphan(chronik_post *post) { close_all(CNK_CONTAINER(post, chronik_node, orphan_post)); }

/* Later, for it is the broker that calls. Of a node on several loops the memory stays: there is no thread on which all are at rest. */
void cnk_node_orphan_end(chronik_node *node) {
    pthread_mutex_lock(&node->rt.mutex);
    const bool orphaned = node->orphaned;
    pthread_mutex_unlock(&node->rt.mutex);
    if (!orphaned || node->rt.shard_count > 1) return;
    node->orphan_post.run = close_orphan;
    node->threads[0].host_loop->ops->post(node->threads[0].host_loop->self, &node->orphan_post);
}

/* In a forked child: its copies of the descriptors close, and the memory stays as it is. */
static void leave(chronik_node *node) {
    for (size_t i = 0; i < node->thread_count; i++) cnk_event_loop_free(node->threads[i].own_loop);
    chronik_io_posix_free(node->own_io);
}

/* The node has stopped. */
static int outcome_of(chronik_node *node, chronik_error *err) {
    const chronik_error *backup = &node->rt.remote.last_copy_error;
    chronik_error fenced = CHRONIK_ERROR_INIT;
    if (node->stop_code == 0) return cnk_error_if_failed(err, backup->code, backup);
    if (node->opening_failed) return cnk_error_because(err, node->stop_code, &node->rt.ready_error);

    cnk_wal_fenced_by(node->rt.wal, &fenced);
    return cnk_error(err, node->stop_code, 0, "the node has stopped, but not everything could be synced: %s",
                     fenced.code ? fenced.text : chronik_strerror(node->stop_code));
}

int chronik_node_close(chronik_node *node, chronik_error *err) {
    CNK_DEFER_CANCEL();
    if (!node) return 0;
    if (node->rt.proxy) {
        cnk_shared_client_close(&node->rt);
        return 0;
    }
    if (cnk_forked(node->rt.process)) {
        leave(node);
        return cnk_runtime_forked(err);
    }

    cnk_node_stop_to_free(node);
    if (node->threads[0].has_thread) {
        pthread_join(node->threads[0].thread, NULL);
        node->threads[0].has_thread = false;
    }

    pthread_mutex_lock(&node->rt.mutex);
    const int state = atomic_load(&node->rt.state);
    node->orphaned = state != CNK_RUNTIME_NEW && state != CNK_RUNTIME_STOPPED;
    const bool orphaned = node->orphaned;
    pthread_mutex_unlock(&node->rt.mutex);
    if (orphaned)
        return cnk_error(err, CHRONIK_EBUSY, 0,
                         "the node still runs on the host's loops. To learn how it ends, stop it and wait for STOPPED");

    const int rc = outcome_of(node, err);
    close_all(node);
    return rc;
}

void chronik_node_free(chronik_node *node) { (void)chronik_node_close(node, NULL); }

/* ---- a node in one call -------------------------------------------------------------------------------------------- */

/* A shared directory's server has this default itself, and keeps a listener that another program has asked for. */
static int turn_off(chronik_config *config, cnk_conf_id listener, chronik_error *err) {
    const cnk_conf *conf = cnk_config_conf(config);
    if (cnk_shared_is_client(conf) || cnk_conf_source_of(conf, listener) != CNK_CONF_FROM_DEFAULT) return 0;
    return chronik_config_set(config, cnk_conf_option_at(listener)->name, "false", err);
}

/* It is no option of the node, because all other ways to start one can limit their own wait. */
static const cnk_conf_option open_timeout = {
    .name = "open.timeout.ms", .type = CNK_CONF_MS, .fallback = "0", .max = INT32_MAX, .unit = "", .others = ""};

static int configure(chronik_config *config, const char *data_dir, const char *const *settings, chronik_error *err,
                     int64_t *ret_timeout_ms) {
    int rc = chronik_config_set(config, "data.dir", data_dir, err);
    for (; settings && settings[0] && !rc; settings += 2) {
        if (!settings[1]) return cnk_error(err, CHRONIK_EINVAL, 0, "the setting %s has no value", settings[0]);
        if (cnk_conf_setting_is(&open_timeout, settings[0]))
            rc = cnk_conf_setting_parse(&open_timeout, settings[1], err, ret_timeout_ms);
        else
            rc = chronik_config_set(config, settings[0], settings[1], err);
    }
    if (!rc) rc = turn_off(config, CNK_CONF_KAFKA_ENABLE, err);
    return rc ? rc : turn_off(config, CNK_CONF_HTTP_ENABLE, err);
}

int chronik_node_open(const char *data_dir, const char *const *settings, chronik_queue *queue, chronik_error *err,
                      chronik_node **ret_node) {
    if (!data_dir || !ret_node) return cnk_error(err, CHRONIK_EINVAL, 0, "a node needs a data directory");
    chronik_config *config = NULL;
    chronik_node *node = NULL;
    int64_t timeout_ms = 0;
    int rc = chronik_config_new(&config);
    if (rc) return cnk_error(err, rc, 0, "out of memory");
    rc = configure(config, data_dir, settings, err, &timeout_ms);
    if (!rc) rc = chronik_node_new(config, queue, err, &node);
    chronik_config_free(config);
    if (!rc) node->no_space.gives_up = true; /* the caller has no node yet that it could stop */
    if (!rc) rc = chronik_node_start(node, err);
    if (!rc) rc = chronik_node_wait_ready(node, timeout_ms > 0 ? (int)timeout_ms : -1, err);
    if (rc)
        chronik_node_free(node);
    else
        *ret_node = node;
    return rc;
}
