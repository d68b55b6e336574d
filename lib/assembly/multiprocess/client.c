/* A client's life, in its process and in forked children. */
#include "assembly/multiprocess/client.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>

#include "node/runtime/state.h"
#include "assembly/multiprocess/client_state.h"
#include "assembly/multiprocess/options.h"
#include "platform/base/error.h"
#include "platform/conf/paths.h"
#include "platform/io/posix.h"
#include "platform/io/threads.h"

enum { STACK_BYTES = 512 << 10 };

static int start_thread(shared_client *c, int state, chronik_error *err) {
    if (cnk_wakeup_open(&c->wake) != 0) {
        const int rc = cnk_error(err, CHRONIK_EIO, errno, "cannot start the node");
        cnk_wakeup_close(&c->wake);
        return rc;
    }

    cnk_runtime_state_set(c->rt, state);
    c->has_thread = cnk_thread_start(&c->thread, STACK_BYTES, cnk_shared_client_run, c);
    if (c->has_thread) return 0;

    cnk_runtime_state_set(c->rt, CNK_RUNTIME_NEW);
    cnk_wakeup_close(&c->wake);
    return cnk_thread_refusal(err);
}

/* ---- forked children ------------------------------------------------------------------------------------------------
 * The parent's mutexes may be locked for ever. So a child reads only constants of the node, and makes a twin. */

/* Returns the node of this process, or NULL if a child has none yet. */
static chronik_node *existing(const cnk_runtime *rt) {
    if (!cnk_forked(rt->process)) return cnk_runtime_node((cnk_runtime *)rt);

    chronik_node *twin = atomic_load(&cnk_shared_client_of(rt)->twin);
    return twin && !cnk_forked(cnk_runtime_of(twin)->process) ? twin : NULL;
}

/* The twin is ready at once, and its calls wait for the connection. */
static chronik_node *twin_new(const shared_client *parent) {
    chronik_node *node;
    if (atomic_load(&parent->rt->state) != CNK_RUNTIME_READY || parent->copy_node(parent->rt->conf, &node)) return NULL;

    shared_client *c = cnk_shared_client_of(cnk_runtime_of(node));
    c->path = cnk_strdup(parent->path);
    c->addresses = parent->addresses;
    atomic_store(&c->may_start, atomic_load(&parent->may_start));
    cnk_runtime_ready_set(c->rt, 0, NULL);
    if (c->path && start_thread(c, CNK_RUNTIME_READY, NULL) == 0) return node;

    cnk_shared_client_close(c->rt);
    return NULL;
}

static chronik_node *here(const chronik_node *node) {
    shared_client *c = cnk_shared_client_of(cnk_runtime_of(node));
    chronik_node *before = atomic_load(&c->twin), *own = existing(c->rt);
    if (own) return own;

    own = twin_new(c);
    if (!own || atomic_compare_exchange_strong(&c->twin, &before, own)) return own;

    cnk_shared_client_close(cnk_runtime_of(own)); /* another thread was faster */
    return before;
}

static const char *address(const chronik_node *node, const char *listener) {
    const chronik_node *own = existing(cnk_runtime_of(node));
    const char *at = atomic_load(&cnk_shared_client_of(cnk_runtime_of(own ? own : node))->addresses);
    const size_t len = strlen(listener);

    for (; at && at[0]; at += strlen(at) + 1)
        if (strncmp(at, listener, len) == 0 && at[len] == '=') return at + len + 1;
    return NULL;
}

/* ---- life --------------------------------------------------------------------------------------------------------- */

int cnk_shared_client_new(cnk_runtime *rt, int (*copy_node)(const cnk_conf *conf, chronik_node **ret_node),
                          chronik_error *err) {
    if (cnk_conf_is_set(rt->conf, CNK_CONF_CLUSTER_PEERS))
        return cnk_error(err, CHRONIK_EUNSUPPORTED, 0,
                         "a shared open starts no node of a cluster. Run that node with shared=serve, and leave "
                         "cluster.peers out here");

    shared_client *c = cnk_calloc(1, sizeof *c);
    if (!c) return CHRONIK_ENOMEM;

    c->proxy = (cnk_proxy){cnk_shared_call, cnk_shared_ask, cnk_shared_handle_free, here, address};
    c->rt = rt;
    c->copy_node = copy_node;
    c->wake = (cnk_wakeup)CNK_WAKEUP_INIT;
    atomic_init(&c->may_start, cnk_conf_int(rt->conf, CNK_CONF_SHARED) == CNK_SHARED_STARTS);
    pthread_mutex_init(&c->mutex, NULL);
    cnk_shared_stream_init(&c->stream, -1);
    cnk_list_init(&c->calls);
    cnk_list_init(&c->handles);
    cnk_list_init(&c->taken);
    cnk_arena_init(&c->texts, 256, 0);
    rt->proxy = &c->proxy;

    c->ready_event = cnk_runtime_event_new(CHRONIK_EVENT_READY);
    c->failed_event = cnk_runtime_event_new(CHRONIK_EVENT_FAILED);
    c->stopped_event = cnk_runtime_event_new(CHRONIK_EVENT_STOPPED);
    if (!c->ready_event || !c->failed_event || !c->stopped_event || cnk_descriptors_init(&c->opened))
        return CHRONIK_ENOMEM;

    cnk_descriptors_close_at_fork(&c->opened);
    return 0;
}

void cnk_shared_client_free(cnk_runtime *rt) {
    if (!rt->proxy) return;
    shared_client *c = cnk_shared_client_of(rt);

    chronik_event_free(c->ready_event);
    chronik_event_free(c->failed_event);
    chronik_event_free(c->stopped_event);
    cnk_descriptors_free(&c->opened);
    cnk_map_free(&c->call_of);
    cnk_map_free(&c->handle_of);
    cnk_map_free(&c->event_of);
    cnk_arena_free(&c->texts);
    pthread_mutex_destroy(&c->mutex);
    cnk_free(c->path);
    cnk_free(c);
}

int cnk_shared_client_start(cnk_runtime *rt, chronik_error *err) {
    shared_client *c = cnk_shared_client_of(rt);
    const char *dir = cnk_conf_text(rt->conf, CNK_CONF_DATA_DIR);
    char base[PATH_MAX], path[2 * PATH_MAX];

    const bool has_base = cnk_working_directory(base, sizeof base);
    if (!has_base && dir[0] != '/') return cnk_error(err, CHRONIK_EIO, errno, "cannot find the working directory");
    if (dir[0] != '/') snprintf(path, sizeof path, "%s/%s", base, dir);

    cnk_free(c->path);
    c->path = cnk_strdup(dir[0] == '/' ? dir : path);
    if (!c->path || (has_base && cnk_conf_paths_anchor(rt->conf, base, false)))
        return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    return start_thread(c, CNK_RUNTIME_OPENING, err);
}

void cnk_shared_client_stop(cnk_runtime *rt, int deadline_ms) {
    rt = cnk_runtime_of(here(cnk_runtime_node(rt)));
    if (!rt || atomic_load(&rt->state) == CNK_RUNTIME_NEW) return;

    shared_client *c = cnk_shared_client_of(rt);
    const int64_t ms = deadline_ms < 0 ? cnk_conf_int(rt->conf, CNK_CONF_STOP_TIMEOUT) : deadline_ms;
    const uint64_t stop_ns = cnk_posix_now_ns() + (uint64_t)ms * 1000000;

    pthread_mutex_lock(&c->mutex);
    if (c->stop_ns == 0 || stop_ns < c->stop_ns) c->stop_ns = stop_ns;
    cnk_wakeup_send(&c->wake);
    pthread_mutex_unlock(&c->mutex);
}

void cnk_shared_client_close(cnk_runtime *rt) {
    if (cnk_forked(rt->process)) cnk_wakeup_close(&cnk_shared_client_of(rt)->wake);
    rt = cnk_runtime_of(existing(rt));
    if (!rt) return;

    shared_client *c = cnk_shared_client_of(rt);
    cnk_shared_client_stop(rt, 0);
    if (c->has_thread) pthread_join(c->thread, NULL);

    cnk_wakeup_close(&c->wake);
    cnk_runtime_release(rt, CNK_RUNTIME_HOLDER);
}
