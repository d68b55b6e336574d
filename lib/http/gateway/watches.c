/* See watches.h. The readers of a shard that were told the same end of a partition share one watch, so a thousand streams
 * of a topic cost its leaders no more than one. A watch gives no records, so it needs no user's rights.
 *
 * A single node watches its own partitions. In a cluster a watch waits at the leader, which may be this node. */
#include "http/gateway/watches.h"

#include "platform/base/assert.h"
#include "platform/base/mem.h"

#define MS_NS UINT64_C(1000000)
enum { UNWATCHED_MS = 1000 };

typedef struct partition_end { /* a map's key, so it has no padding */
    cnk_uuid topic_id;
    int64_t partition, high_watermark, log_start;
} partition_end;

/* It is in its shard's map while it has readers, and counts as an open call until it is freed. */
typedef struct shared_watch {
    partition_end end;
    cnk_runtime_shard *shard;
    cnk_list readers;
    cnk_watcher watcher;
    cnk_watch here;
    cnk_leader_watch at_leader;
} shared_watch;

typedef struct gateway_partition {
    enum { DUE, AT_END, WATCHED, PAUSED } state;
    uint64_t due_ns; /* of a paused one */
    bool held;       /* its last read has ended at an open transaction */
    partition_end end;
    cnk_service_task *task;
    shared_watch *watch; /* of a watched one */
    cnk_list link;       /* in its readers */
} gateway_partition;

static const cnk_context as_broker = {.anywhere = CNK_ANYWHERE_BROKER};

/* ---- shared watches ------------------------------------------------------------------------------------------------- */

static bool in_cluster(const cnk_runtime_shard *shard) { return cnk_broker_cluster(shard->rt->broker) != NULL; }

static void unlist(shared_watch *w) {
    cnk_map *map = &w->shard->http_watches;
    (void)cnk_map_remove_bytes(map, &w->end, sizeof w->end);
    if (map->count == 0) cnk_map_free(map);
}

/* The watch is idle: it has fired, or it has been ended. */
static void finish(shared_watch *w) {
    _Atomic uint64_t *calls_open = &w->shard->rt->calls_open;
    if (!cnk_list_empty(&w->readers)) unlist(w);
    for (cnk_list *link; (link = cnk_list_pop_front(&w->readers)) != NULL;) {
        gateway_partition *p = CNK_CONTAINER(link, gateway_partition, link);
        p->state = DUE;
        cnk_service_task_wake(p->task, 0);
    }
    cnk_watcher_close(&w->watcher);
    cnk_free(w);
    atomic_fetch_sub(calls_open, 1);
}

static void on_off(cnk_watch *watch) { finish(CNK_CONTAINER(watch, shared_watch, here)); }
static void on_leader(cnk_leader_watch *watch) { finish(CNK_CONTAINER(watch, shared_watch, at_leader)); }

static void on_news(cnk_watcher *watcher) {
    cnk_watch *watch = cnk_watch_next(watcher);
    if (watch) on_off(watch);
}

static bool arm(shared_watch *w) {
    cnk_shard *shard = w->shard->broker;
    const cnk_fetch_part told = {.route = {.topic_id = w->end.topic_id, .partition = (int32_t)w->end.partition},
                                 .high_watermark = w->end.high_watermark,
                                 .log_start_offset = w->end.log_start};
    w->here.route = told.route;
    if (!in_cluster(w->shard)) return cnk_watch_arm(&w->watcher, &w->here, told.high_watermark, told.log_start_offset);
    return w->shard->http_watches.count <= CNK_GATEWAY_LEADER_WATCHES_MAX / w->shard->rt->shard_count &&
           cnk_broker_watch(shard, &w->at_leader, &told) == 0;
}

/* Returns an armed watch, or NULL if there can be none now. */
static shared_watch *watch_for(cnk_runtime_shard *shard, const partition_end *end) {
    shared_watch *w = cnk_map_get_bytes(&shard->http_watches, end, sizeof *end);
    if (w) return w;
    w = cnk_malloc(sizeof *w);
    if (!w) return NULL;
    *w = (shared_watch){.end = *end, .shard = shard, .at_leader = {.context = &as_broker, .done = on_leader}};
    cnk_list_init(&w->readers);
    cnk_watcher_init(&w->watcher, shard->broker, on_news, on_off);
    atomic_fetch_add(&shard->rt->calls_open, 1);
    if (cnk_map_put_bytes(&shard->http_watches, &w->end, sizeof w->end, w) == 0 && arm(w)) return w;
    unlist(w);
    finish(w);
    return NULL;
}

static void leave(gateway_partition *p) {
    shared_watch *w = p->watch;
    cnk_list_remove(&p->link);
    if (!cnk_list_empty(&w->readers)) return;
    unlist(w);
    if (in_cluster(w->shard) ? cnk_broker_watch_cancel(&w->at_leader) : cnk_watch_disarm(&w->here)) finish(w);
}

/* ---- one reader's partitions ---------------------------------------------------------------------------------------- */

static uint64_t now_ns(const cnk_gateway_watches *all) { return cnk_gateway_now_ns(all->shard->broker); }

int cnk_gateway_watches_add(cnk_gateway_watches *all) {
    if (cnk_array_reserve((void **)&all->at, &all->capacity, all->count + 1, sizeof(gateway_partition *)))
        return CHRONIK_ENOMEM;
    gateway_partition *p = cnk_malloc(sizeof *p);
    if (!p) return CHRONIK_ENOMEM;
    *p = (gateway_partition){.state = DUE, .task = all->task};
    all->at[all->count++] = p;
    return 0;
}

bool cnk_gateway_watches_is_due(const cnk_gateway_watches *all, size_t i) {
    return all->at[i]->state == DUE || (all->at[i]->state == PAUSED && all->at[i]->due_ns <= now_ns(all));
}

bool cnk_gateway_watches_are_at_end(const cnk_gateway_watches *all) {
    for (size_t i = 0; i < all->count; i++)
        if (all->at[i]->state == DUE) return false;
    return true;
}

bool cnk_gateway_watches_are_held(const cnk_gateway_watches *all) {
    for (size_t i = 0; i < all->count; i++)
        if (all->at[i]->held && all->at[i]->state != DUE) return true;
    return false;
}

void cnk_gateway_watches_at_end(cnk_gateway_watches *all, size_t i, const cnk_fetch_part *told) {
    gateway_partition *p = all->at[i];
    CNK_ASSERT(p->state != WATCHED);
    p->state = AT_END;
    p->held = told->last_stable_offset < told->high_watermark;
    p->end = (partition_end){told->route.topic_id, told->route.partition, told->high_watermark, told->log_start_offset};
}

void cnk_gateway_watches_pause(cnk_gateway_watches *all, size_t i, uint64_t ms) {
    gateway_partition *p = all->at[i];
    CNK_ASSERT(p->state != WATCHED);
    p->state = ms > 0 ? PAUSED : DUE;
    p->due_ns = now_ns(all) + ms * MS_NS;
}

void cnk_gateway_watches_wait(cnk_gateway_watches *all, int64_t ms, cnk_service_step *next) {
    const uint64_t now = now_ns(all);
    for (size_t i = 0; i < all->count; i++) {
        gateway_partition *p = all->at[i];
        if (p->state == AT_END && (p->watch = watch_for(all->shard, &p->end)) != NULL) {
            p->state = WATCHED;
            cnk_list_push_back(&p->watch->readers, &p->link);
        }
        if (p->state == AT_END) cnk_gateway_watches_pause(all, i, UNWATCHED_MS);
        if (p->state == WATCHED) continue;
        const int64_t left_ms = p->state == PAUSED && p->due_ns > now ? (int64_t)((p->due_ns - now) / MS_NS) + 1 : 0;
        if (left_ms < ms) ms = left_ms;
    }
    cnk_service_sleep(all->task, ms, next);
}

void cnk_gateway_watches_free(cnk_gateway_watches *all) {
    for (size_t i = 0; i < all->count; i++) {
        if (all->at[i]->state == WATCHED) leave(all->at[i]);
        cnk_free(all->at[i]);
    }
    cnk_free(all->at);
}
