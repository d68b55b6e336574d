/* The life of a node. README.md draws it; the states are:
 *
 *     NEW ── start ──► OPENING ── broker ready ──► READY ── stop ──► STOPPING ── all closed, synced ──► STOPPED
 *                         │                                             ▲
 *                         ├── stop ────────────────────────────────────┘
 *                         └── opening failed ──► STOPPED
 *
 * Owner: shard 0's thread drives the state from OPENING on; `state` is atomic, and changes under `mutex`, so that
 * waiting threads see it. open.c opens, stop.c stops. */
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "base/assert.h"
#include "base/error.h"
#include "base/mem.h"
#include "io/lossy.h"
#include "io/system.h"
#include "node/internal.h"

const char *chronik_version(void) { return CNK_VERSION; }

/* ---- threads ----------------------------------------------------------------------------------------------------- */

static int start_thread(node_shard *s, void *(*run)(void *), chronik_error *err) {
    sigset_t all, before;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    int e = pthread_create(&s->thread, NULL, run, s);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (e) return cnk_error(err, CHRONIK_EAGAIN, e, "cannot start a thread");
    s->has_thread = true;
    return 0;
}

static void name_thread(const node_shard *s) {
    char name[16];
    snprintf(name, sizeof name, "chronik-%zu", s->index % 1000);
    cnk_thread_name_set(name);
}

static void *other_shard_main(void *arg) {
    node_shard *s = arg;
    name_thread(s);
    cnk_event_loop_run(s->own_loop);
    return NULL;
}

/* The opening has failed: says so, and that is all. */
static void fail_opening(chronik_node *node, int rc, const chronik_error *err) {
    pthread_mutex_lock(&node->mutex);
    node->opening_failed = true;
    pthread_mutex_unlock(&node->mutex);
    if (rc == CHRONIK_ESHUTDOWN) { /* as it was asked to, before it could begin */
        cnk_node_log(node, CHRONIK_LOG_INFO, "%s", err->text);
        cnk_node_ready_set(node, rc, err);
        return;
    }
    node->stop_code = rc;
    cnk_node_log(node, CHRONIK_LOG_ERROR, "cannot start: %s", err->text);
    cnk_node_tell(node, &node->failed_event, rc, err->text);
    cnk_node_ready_set(node, rc, err);
}

static void *first_shard_main(void *arg) {
    node_shard *s = arg;
    chronik_node *node = s->node;
    chronik_error err = CHRONIK_ERROR_INIT;
    name_thread(s);
    int rc = cnk_node_found(node, &err);
    if (!rc) rc = cnk_node_open(node, &err);
    for (size_t i = 1; !rc && i < node->shard_count; i++) rc = start_thread(&node->shards[i], other_shard_main, &err);
    if (rc) {
        fail_opening(node, rc, &err);
    } else {
        cnk_world_let(node->world);
        cnk_event_loop_run(s->own_loop);
    }
    for (size_t i = 1; i < node->shard_count; i++) {
        node_shard *other = &node->shards[i];
        if (!other->has_thread) continue;
        cnk_event_loop_stop(other->own_loop);
        pthread_join(other->thread, NULL);
        other->has_thread = false;
    }
    cnk_node_ready_set(node, CHRONIK_ESHUTDOWN, NULL);
    chronik_event *event = node->stopped_event;
    node->stopped_event = NULL;
    int code = node->stop_code;
    cnk_node_tell(node, &event, code, code ? chronik_strerror(code) : "");
    cnk_node_state_set(node, NODE_STOPPED);
    return NULL;
}

/* ---- the world --------------------------------------------------------------------------------------------------- */

/* A node that has begun its cluster while it ran (grow.c) needs no cluster.peers. */
static int take_self(chronik_node *node, chronik_error *err) {
    if (node->peer_count > 0) return 0;
    const int rc = cnk_conf_peers_read(node->identity.self, "cluster.self", node->peers, 1, &node->peer_count, err);
    node->peers[0].id = node->identity.node_id;
    return rc;
}

static int no_cluster(chronik_error *err) {
    return cnk_error(err, CHRONIK_EUNSUPPORTED, 0, "a node on a host's loops cannot be one of a cluster");
}

static int take_world(chronik_node *node, chronik_error *err) {
    chronik_error why = CHRONIK_ERROR_INIT;
    const cnk_conf *c = node->conf;
    int rc = 0;
    if (!node->io) {
        rc = chronik_io_posix_new(NULL, err, &node->own_io);
        if (rc) return rc;
        node->io = node->own_io;
    }
    if (cnk_conf_bool(c, CNK_CONF_DEBUG_LOSSY_DISK)) {
        rc = cnk_lossy_new(node->io, 0, err, &node->lossy_io);
        if (rc) return rc;
        node->io = node->lossy_io;
    }
    rc = cnk_conf_peers(c, node->peers, CNK_CONF_PEERS_MAX, &node->peer_count, err);
    if (rc) return rc;
    if (node->peer_count > 0 && node->host_loops) return no_cluster(err);
    bool named = cnk_conf_source_of(c, CNK_CONF_NODE_ID) != CNK_CONF_FROM_DEFAULT;
    rc = cnk_node_recover(node, err);
    if (rc) return rc;
    rc = cnk_directory_take(node->io, cnk_conf_text(c, CNK_CONF_DATA_DIR),
                            named ? (int32_t)cnk_conf_int(c, CNK_CONF_NODE_ID) : -1, err, &node->lock, &node->identity);
    if (!rc) rc = take_self(node, err);
    if (rc) return rc;
    if (node->peer_count > 0 && node->host_loops) return no_cluster(err);
    if (node->peer_count > 0 && node->shard_count > 1) {
        cnk_node_log(node, CHRONIK_LOG_WARN, "shards=%zu has no effect: a node of a cluster runs one shard",
                     node->shard_count);
        node->shard_count = 1;
    }
    rc = cnk_node_listen(node, err);
    if (!rc && cnk_conf_bool(c, CNK_CONF_HTTP_ENABLE) && cnk_node_admin_key(node, &why))
        cnk_node_log(node, CHRONIK_LOG_WARN, "%s: without a key nothing can be changed over HTTP", why.text);
    return rc;
}

/* Puts the world between the node and what it was given; then the timer for the stop. */
static int enter_world(chronik_node *node, chronik_error *err) {
    bool inline_jobs = cnk_conf_int(node->conf, CNK_CONF_JOBS) != 0;
    int rc = cnk_world_new(node->io, node->loops, node->shard_count, node->host_loops, inline_jobs, err, &node->world);
    if (rc) return rc;
    node->io = cnk_world_io(node->world);
    for (size_t i = 0; i < node->shard_count; i++)
        node->shards[i].loop = node->loops[i] = cnk_world_loop(node->world, i);
    rc = cnk_node_stop_timer_new(node);
    return rc ? cnk_error(err, rc, 0, "out of memory") : 0;
}

static void close_world(chronik_node *node) {
    cnk_node_listeners_close(node);
    if (node->lock) node->io->disk_ops->close(node->io->disk, node->lock);
    node->lock = NULL;
    node->listener_count = 0;
    cnk_node_doors_close(node);
    cnk_world_free(node->world);
    for (size_t i = 0; node->host_loops && i < node->shard_count; i++)
        node->shards[i].loop = node->loops[i] = node->shards[i].host_loop;
    cnk_lossy_free(node->lossy_io);
    chronik_io_posix_free(node->own_io);
    node->world = NULL;
    node->lossy_io = node->own_io = NULL;
    if (!node->host_loops) node->io = NULL;
}

/* ---- starting ---------------------------------------------------------------------------------------------------- */

static int start_own(chronik_node *node, chronik_error *err) {
    for (size_t i = 0; i < node->shard_count; i++) {
        node_shard *s = &node->shards[i];
        if (s->own_loop) continue; /* from a start that failed before */
        int rc = cnk_event_loop_new(NULL, err, &s->own_loop);
        if (rc) return rc;
        s->loop = node->loops[i] = cnk_event_loop_get(s->own_loop);
    }
    int rc = enter_world(node, err);
    if (rc) return rc;
    cnk_node_state_set(node, NODE_OPENING);
    rc = start_thread(&node->shards[0], first_shard_main, err);
    if (rc) cnk_node_state_set(node, NODE_NEW);
    return rc;
}

static int start_on_host(chronik_node *node, chronik_error *err) {
    int rc = enter_world(node, err);
    if (rc) return rc;
    cnk_node_state_set(node, NODE_OPENING);
    rc = cnk_node_open(node, err);
    if (!rc) {
        cnk_world_let(node->world);
        return 0;
    }
    cnk_node_close(node);
    pthread_mutex_lock(&node->mutex);
    atomic_store(&node->state, NODE_NEW); /* a stop that was asked for meanwhile is dropped with the other messages */
    node->stop_asked = node->stopper.posted = false;
    pthread_mutex_unlock(&node->mutex);
    return rc;
}

int chronik_node_start(chronik_node *node, chronik_error *err) {
    if (!node) return cnk_error(err, CHRONIK_EINVAL, 0, "there is no node");
    if (cnk_forked(node->process)) return cnk_node_forked(err);
    if (atomic_load(&node->state) != NODE_NEW)
        return cnk_error(err, CHRONIK_EINVAL, 0, "the node has been started already");
    const chronik_io *host_io = node->io;
    int rc = take_world(node, err);
    if (!rc) rc = node->host_loops ? start_on_host(node, err) : start_own(node, err);
    if (!rc) return 0;
    cnk_node_stop_timer_free(node);
    if (node->io) close_world(node);
    node->io = host_io;
    return rc;
}

/* ---- waiting, freeing -------------------------------------------------------------------------------------------- */

/* Waits for `changed`, with the mutex held, until the time: false. */
static bool wait_changed(chronik_node *node, const struct timespec *until) {
    if (!until) return pthread_cond_wait(&node->changed, &node->mutex) == 0;
    return pthread_cond_timedwait(&node->changed, &node->mutex, until) != ETIMEDOUT;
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
    if (cnk_forked(node->process)) return cnk_node_forked(err);
    struct timespec until = time_in(timeout_ms < 0 ? 0 : timeout_ms);
    pthread_mutex_lock(&node->mutex);
    while (!node->ready_known && wait_changed(node, timeout_ms < 0 ? NULL : &until)) {
    }
    int rc = node->ready_known ? node->ready_code : CHRONIK_ETIMEDOUT;
    if (rc && node->ready_known && node->ready_error.code && err)
        *err = node->ready_error;
    else if (rc)
        cnk_error(err, rc, 0, "%s", chronik_strerror(rc));
    pthread_mutex_unlock(&node->mutex);
    return rc;
}

int chronik_node_wait_stopped(chronik_node *node, int timeout_ms) {
    if (!node) return CHRONIK_EINVAL;
    if (cnk_forked(node->process)) return CHRONIK_EFORKED;
    struct timespec until = time_in(timeout_ms < 0 ? 0 : timeout_ms);
    pthread_mutex_lock(&node->mutex);
    while (atomic_load(&node->state) != NODE_STOPPED && wait_changed(node, timeout_ms < 0 ? NULL : &until)) {
    }
    int rc = atomic_load(&node->state) == NODE_STOPPED ? node->stop_code : CHRONIK_ETIMEDOUT;
    pthread_mutex_unlock(&node->mutex);
    return rc;
}

/* No loop runs it any more: all files are closed. What events and consumers still need of it goes with the last of them. */
static void close_all(chronik_node *node) {
    cnk_node_stop_timer_free(node);
    if (atomic_load(&node->state) == NODE_STOPPED) cnk_node_close(node);
    cnk_node_lent_stay(node);
    if (node->io) close_world(node);
    for (size_t i = 0; i < node->shard_count; i++) {
        cnk_event_loop_free(node->shards[i].own_loop);
        node->shards[i].own_loop = NULL;
    }
    cnk_node_let_go(node, NODE_HOLDER);
}

static void close_orphan(chronik_post *post) { close_all(CNK_CONTAINER(post, chronik_node, orphan_post)); }

/* Later, for it is the broker that calls. Of a node on several loops the memory stays: there is no thread on which all are at rest. */
void cnk_node_orphan_end(chronik_node *node) {
    pthread_mutex_lock(&node->mutex);
    const bool orphaned = node->orphaned;
    pthread_mutex_unlock(&node->mutex);
    if (!orphaned || node->shard_count > 1) return;
    node->orphan_post.run = close_orphan;
    node->shards[0].host_loop->ops->post(node->shards[0].host_loop->self, &node->orphan_post);
}

/* In a forked child: its copies of the descriptors close, and the memory stays as it is. */
static void leave(chronik_node *node) {
    for (size_t i = 0; i < node->shard_count; i++) cnk_event_loop_free(node->shards[i].own_loop);
    chronik_io_posix_free(node->own_io);
}

void chronik_node_free(chronik_node *node) {
    if (!node) return;
    if (cnk_forked(node->process)) {
        leave(node);
        return;
    }
    chronik_node_stop(node, 0);
    if (node->shards[0].has_thread) {
        pthread_join(node->shards[0].thread, NULL);
        node->shards[0].has_thread = false;
    }
    pthread_mutex_lock(&node->mutex);
    const int state = atomic_load(&node->state);
    node->orphaned = state != NODE_NEW && state != NODE_STOPPED;
    const bool orphaned = node->orphaned;
    pthread_mutex_unlock(&node->mutex);
    if (!orphaned) close_all(node);
}
