/* See shards.h. */
#include "assembly/wiring/shards.h"

#include "node/runtime/state.h"
#include "replication/replica/ranges.h"

enum { PROCESSORS_EACH = 4, AUTO_MAX = 8 };
_Static_assert(CNK_BROKER_SHARDS_MAX <= CNK_RANGE_SHARDS_MAX, "other nodes would refuse so many shards");

static bool is_auto(const cnk_conf *conf) { return cnk_conf_int(conf, CNK_CONF_SHARDS) == 0; }

size_t cnk_node_shards_wanted(const cnk_conf *conf, unsigned processors) {
    const size_t fit = processors / PROCESSORS_EACH;
    size_t count = (size_t)cnk_conf_int(conf, CNK_CONF_SHARDS);
    if (is_auto(conf)) count = fit < 1 ? 1 : fit > AUTO_MAX ? AUTO_MAX : fit;
    return count < CNK_BROKER_SHARDS_MAX ? count + cnk_range_first(count + 1) : count;
}

size_t cnk_node_shards_dividing(const chronik_node *node) {
    if (node->host_loops || !is_auto(node->rt.conf)) return 1;
    return node->rt.shard_count - cnk_range_first(node->rt.shard_count);
}

uint64_t cnk_node_shards_part(const chronik_node *node, uint64_t bytes, uint64_t bytes_min) {
    if (bytes <= bytes_min) return bytes;
    const uint64_t part = bytes / cnk_node_shards_dividing(node);
    return part > bytes_min ? part : bytes_min;
}

/* ---- the pause ------------------------------------------------------------------------------------------------------ */

typedef enum stage { RUNS, WAITS, MAY_GO } stage;

typedef struct pause_request {
    chronik_post post;
    cnk_runtime *rt;
    stage now; /* under the runtime's mutex */
} pause_request;

static void set_and_await(pause_request *p, stage set, stage awaited) {
    p->now = set;
    pthread_cond_broadcast(&p->rt->changed);
    while (p->now != awaited) pthread_cond_wait(&p->rt->changed, &p->rt->mutex);
}

static void run_pause(chronik_post *post) {
    pause_request *p = CNK_CONTAINER(post, pause_request, post);
    cnk_runtime *rt = p->rt;
    pthread_mutex_lock(&rt->mutex);
    set_and_await(p, WAITS, MAY_GO);
    set_and_await(p, RUNS, RUNS);
    pthread_mutex_unlock(&rt->mutex);
}

int cnk_node_shards_paused(chronik_node *node, int (*run)(chronik_node *node, chronik_error *err), chronik_error *err) {
    pause_request all[CNK_BROKER_SHARDS_MAX];
    const size_t count = node->rt.shard_count;
    pthread_mutex_lock(&node->rt.mutex);
    for (size_t i = 1; i < count; i++) {
        all[i] = (pause_request){.post.run = run_pause, .rt = &node->rt};
        node->loops[i]->ops->post(node->loops[i]->self, &all[i].post);
        set_and_await(&all[i], RUNS, WAITS);
    }
    pthread_mutex_unlock(&node->rt.mutex);
    const int rc = run(node, err);
    pthread_mutex_lock(&node->rt.mutex);
    for (size_t i = 1; i < count; i++) set_and_await(&all[i], MAY_GO, RUNS);
    pthread_mutex_unlock(&node->rt.mutex);
    return rc;
}
