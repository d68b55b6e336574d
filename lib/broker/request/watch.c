/* Watches: tell a reader at the end of a partition, once, that the partition has changed since its last answer.
 *
 *   watcher's shard                                    owner's shard
 *     IDLE ── arm ─────────── post ───────────────────► unchanged: in the partition's list; else fires at once
 *     ARMED                                                    │ the partition has moved
 *     FIRED, in the watcher's list ◄── post ───────────────────┘
 *       │ at the flush: news, next
 *     IDLE
 *     ARMED ── disarm ─────── disarm_post ─────────────► out of the list ── disarm_post ──► off, IDLE
 *
 * `node` belongs to the owner while the watch is ARMED or DISARMING.
 *
 * A watch that fires while it is being disarmed is not reported. Messages keep their order, so this one arrives before
 * the reply to the disarming. Within one shard there are no messages, and disarming takes effect at once. */
#include "broker/request/op_fetch.h"
#include "broker/request/state.h"
#include "broker/request/watch.h"
#include "broker/shard/route.h"
#include "platform/base/assert.h"

static void run_arm(chronik_post *post);
static bool as_told(const cnk_partition *p, const cnk_watch *w);
static void fire(cnk_watch *w);
static void run_fired(chronik_post *post);
static void run_disarm(chronik_post *post);
static void run_off(chronik_post *post);

void cnk_watcher_init(cnk_watcher *watcher, cnk_shard *shard, void (*news)(cnk_watcher *watcher),
                      void (*off)(cnk_watch *watch)) {
    *watcher = (cnk_watcher){.shard = shard, .news = news, .off = off};
    cnk_list_init(&watcher->fired);
    cnk_list_init(&watcher->node);
}

void cnk_watcher_close(cnk_watcher *watcher) {
    CNK_ASSERT(cnk_list_empty(&watcher->fired));
    cnk_list_remove(&watcher->node);
}

bool cnk_watch_arm(cnk_watcher *watcher, cnk_watch *w, int64_t high_watermark, int64_t log_start) {
    cnk_shard *shard = watcher->shard;
    const cnk_meta_topic *found = NULL;
    CNK_ASSERT(w->state == CNK_WATCH_IDLE);
    if (cnk_shard_route_find(shard, NULL, CNK_RIGHT_READ, &w->route, &found) != 0) return false;
    w->watcher = watcher;
    w->high_watermark = high_watermark;
    w->log_start = log_start;
    w->state = CNK_WATCH_ARMED;
    w->post.run = run_arm;
    cnk_shard_post(shard, w->route.owner, &w->post);
    return true;
}

cnk_watch *cnk_watch_next(cnk_watcher *watcher) {
    cnk_list *node = cnk_list_pop_front(&watcher->fired);
    if (node == NULL) return NULL;
    cnk_watch *w = CNK_CONTAINER(node, cnk_watch, node);
    w->state = CNK_WATCH_IDLE;
    return w;
}

bool cnk_watch_disarm(cnk_watch *w) {
    if (w->state == CNK_WATCH_ARMED && w->route.owner != w->watcher->shard) {
        w->state = CNK_WATCH_DISARMING;
        w->disarm_post.run = run_disarm;
        cnk_shard_post(w->watcher->shard, w->route.owner, &w->disarm_post);
    }
    if (w->state == CNK_WATCH_DISARMING) return false;
    cnk_list_remove(&w->node);
    w->state = CNK_WATCH_IDLE;
    return true;
}

/* ---- on the owner ------------------------------------------------------------------------------------------------ */

static void run_arm(chronik_post *post) {
    cnk_watch *w = CNK_CONTAINER(post, cnk_watch, post);
    cnk_partition *p;
    const int rc = cnk_shard_route_partition(w->route.owner, w->route.stream, &p);
    if (rc == 0 && as_told(p, w))
        cnk_list_push_back(&p->watch.armed, &w->node);
    else
        fire(w);
}

static bool as_told(const cnk_partition *p, const cnk_watch *w) {
    const cnk_log *log = cnk_replica_log(p->replica);
    return cnk_shard_route_leader(p).id >= 0 && cnk_log_high_watermark(log) == w->high_watermark &&
           cnk_log_start(log) == w->log_start;
}

void cnk_watch_moved(cnk_partition *p) {
    for (cnk_list *node; (node = cnk_list_pop_front(&p->watch.armed)) != NULL;)
        fire(CNK_CONTAINER(node, cnk_watch, node));
}

static void fire(cnk_watch *w) {
    w->post.run = run_fired;
    cnk_shard_post(w->route.owner, w->watcher->shard, &w->post);
}

static void run_disarm(chronik_post *post) {
    cnk_watch *w = CNK_CONTAINER(post, cnk_watch, disarm_post);
    cnk_list_remove(&w->node);
    w->disarm_post.run = run_off;
    cnk_shard_post(w->route.owner, w->watcher->shard, &w->disarm_post);
}

/* ---- back on the watcher's shard --------------------------------------------------------------------------------- */

static void run_fired(chronik_post *post) {
    cnk_watch *w = CNK_CONTAINER(post, cnk_watch, post);
    cnk_watcher *watcher = w->watcher;
    if (w->state == CNK_WATCH_DISARMING) return;
    w->state = CNK_WATCH_FIRED;
    cnk_list_push_back(&watcher->fired, &w->node);
    if (!cnk_list_linked(&watcher->node)) cnk_list_push_back(&watcher->shard->request->watch.due, &watcher->node);
    cnk_shard_flush(watcher->shard);
}

static void run_off(chronik_post *post) {
    cnk_watch *w = CNK_CONTAINER(post, cnk_watch, disarm_post);
    w->state = CNK_WATCH_IDLE;
    w->watcher->off(w);
}

void cnk_watch_flush(cnk_shard *shard) {
    for (cnk_list *node; (node = cnk_list_pop_front(&shard->request->watch.due)) != NULL;) {
        cnk_watcher *watcher = CNK_CONTAINER(node, cnk_watcher, node);
        watcher->news(watcher);
    }
}
