/* The wait between two tries of a forwarded call (E6). See forward.h.
 *
 * Thousands of leaders are announced at once when a node has died. So an announcement only asks for one look at all
 * pauses, after the events at hand.
 *
 * Owner: the shard's thread. */
#include "broker/request/forward.h"
#include "broker/request/forward_events.h"
#include "broker/request/state.h"
#include "broker/shard/view.h"
#include "platform/base/backoff.h"

static void end(cnk_forward_pause *pause) {
    cnk_request_forward_pause_clear(pause);
    pause->over(pause);
}

static void on_due(cnk_deadline *due) { end(CNK_CONTAINER(due, cnk_forward_pause, due)); }

int cnk_request_forward_await_leader(cnk_shard *shard, cnk_forward_pause *pause, const cnk_route *route) {
    cnk_request_forward_pause_clear(pause);
    if (shard->stopping) return CHRONIK_ESHUTDOWN;
    pause->shard = shard;
    pause->route = route;
    pause->leader = route->leader;
    cnk_list_push_back(&shard->request->forward.pauses, &pause->node);
    return 0;
}

static bool has_new_leader(const cnk_forward_pause *pause) {
    const cnk_route *route = pause->route;
    const cnk_view view = cnk_shard_view_of(pause->shard, NULL);
    const cnk_meta_topic *topic = cnk_shard_view_topic(&view, route->topic, &route->topic_id);
    if (topic == NULL || route->partition < 0 || route->partition >= topic->partition_count) return false;
    const cnk_leader now = cnk_leader_of(topic->partitions[route->partition].leader);
    return now.id >= 0 && (now.id != pause->leader.id || now.epoch != pause->leader.epoch);
}

int cnk_request_forward_pause(cnk_shard *shard, cnk_forward_pause *pause, const cnk_route *route) {
    pause->last_ms = (uint32_t)cnk_backoff_next(pause->last_ms, CNK_FORWARD_PAUSE_MIN_MS, CNK_FORWARD_PAUSE_MAX_MS);
    int rc = cnk_request_forward_await_leader(shard, pause, route);
    if (rc != 0) return rc;
    const uint32_t wait_ms = has_new_leader(pause) ? 1 : pause->last_ms; /* announced during the try */
    pause->due.fire = on_due;
    rc = cnk_shard_deadline_set(shard, &pause->due, cnk_shard_now_ns(shard) + wait_ms * UINT64_C(1000000));
    if (rc != 0) cnk_list_remove(&pause->node);
    return rc;
}

void cnk_request_forward_pause_clear(cnk_forward_pause *pause) {
    cnk_list_remove(&pause->node);
    cnk_shard_deadline_clear(pause->shard, &pause->due);
}

static void run_wake(chronik_post *post) {
    cnk_shard *shard = CNK_CONTAINER(post, cnk_request_shard, forward.wake)->shard;
    cnk_list rest;
    shard->request->forward.waking = false;
    cnk_list_move(&shard->request->forward.pauses, &rest);
    for (cnk_list *node; (node = cnk_list_turn(&rest, &shard->request->forward.pauses)) != NULL;) {
        cnk_forward_pause *pause = CNK_CONTAINER(node, cnk_forward_pause, node);
        if (shard->stopping || has_new_leader(pause)) end(pause);
    }
    cnk_shard_release(shard);
}

void cnk_request_forward_wake(cnk_shard *shard) {
    if (shard->request->forward.waking || cnk_list_empty(&shard->request->forward.pauses)) return;
    shard->request->forward.waking = true;
    shard->request->forward.wake.run = run_wake;
    cnk_shard_hold(shard);
    shard->loop->ops->defer(shard->loop->self, &shard->request->forward.wake);
}
