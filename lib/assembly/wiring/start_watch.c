/* No loop runs while a node opens, and a single node accepts no connection before it is ready. So a thread watches the start.
 * While that stalls, the thread answers the probes; otherwise they wait in the socket's backlog. */
#include "assembly/wiring/start_watch.h"

#include "assembly/wiring/node.h"
#include "assembly/wiring/waiting.h"
#include "platform/base/mem.h"
#include "platform/io/posix.h"
#include "platform/io/threads.h"
#include "platform/problem/list.h"

enum { PATIENCE_S = 8, STACK_BYTES = 1 << 20 };

typedef struct node_start_watch {
    chronik_node *node;
    pthread_t thread;
    cnk_bell wake; /* under the runtime's mutex */
    atomic_bool ends;
    atomic_int idle_s;
} node_start_watch;

/* Once the loop runs, the WAL notices a hang, and other waits have their own lines. */
static bool is_stalled(void *arg) {
    node_start_watch *w = arg;
    if (atomic_load(&w->ends) || atomic_load(&w->idle_s) < PATIENCE_S) return false;

    return !atomic_load(&w->node->client.running) || cnk_problem_count(w->node->rt.problems, CNK_PROBLEM_DISK_HUNG);
}

static void *run(void *arg) {
    node_start_watch *w = arg;
    cnk_runtime *rt = &w->node->rt;

    while (!atomic_load(&w->ends)) {
        pthread_mutex_lock(&rt->mutex);
        if (!atomic_load(&w->ends)) cnk_bell_wait(&w->wake, &rt->mutex, cnk_posix_now_ns() + UINT64_C(1000000000));
        pthread_mutex_unlock(&rt->mutex);
        atomic_fetch_add(&w->idle_s, 1);

        if (is_stalled(w)) {
            cnk_problem_raise(rt->problems, CNK_PROBLEM_START_STALLED, "",
                              "the start has stalled for %d seconds: the disk of %s or the object store may hang",
                              PATIENCE_S, cnk_conf_text(rt->conf, CNK_CONF_DATA_DIR));
            cnk_node_answer_stalled(w->node, is_stalled, w);
        }
        if (!is_stalled(w)) cnk_problem_clear(rt->problems, CNK_PROBLEM_START_STALLED, "");
    }
    return NULL;
}

void cnk_node_start_watch_begin(chronik_node *node) {
    if (cnk_conf_int(node->rt.conf, CNK_CONF_JOBS) != 0) return;

    node_start_watch *w = cnk_calloc(1, sizeof *w);
    if (!w || cnk_bell_init(&w->wake)) {
        cnk_free(w);
        return;
    }

    w->node = node;
    if (cnk_thread_start(&w->thread, STACK_BYTES, run, w)) {
        node->start_watch = w;
        return;
    }
    cnk_bell_free(&w->wake);
    cnk_free(w);
}

void cnk_node_start_watch_progress(chronik_node *node) {
    if (node->start_watch) atomic_store(&node->start_watch->idle_s, 0);
}

void cnk_node_start_watch_end(chronik_node *node) {
    node_start_watch *w = node->start_watch;
    if (!w) return;

    pthread_mutex_lock(&node->rt.mutex);
    atomic_store(&w->ends, true);
    cnk_bell_ring_and_unlock(&w->wake, &node->rt.mutex);

    pthread_join(w->thread, NULL);
    cnk_bell_free(&w->wake);
    cnk_free(w);
    node->start_watch = NULL;
}
