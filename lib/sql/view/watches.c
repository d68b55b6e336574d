/* See watches.h. A watch stays armed from round to round, until it fires. */
#include "sql/view/watches.h"

#include "platform/base/mem.h"

typedef struct view_watch {
    view_watches *all;
    cnk_watch here;
    cnk_leader_watch there;
    bool canceled;
} view_watch;

static void on_news(cnk_watcher *watcher) {
    view_watches *all = CNK_CONTAINER(watcher, view_watches, watcher);
    while (cnk_watch_next(watcher)) continue;
    all->changed(all);
}

static void on_off(cnk_watch *watch) { on_news(watch->watcher); }

static void on_leader(cnk_leader_watch *watch) {
    view_watches *all = CNK_CONTAINER(watch, view_watch, there)->all;
    all->changed(all);
}

void cnk_view_watches_init(view_watches *all, cnk_shard *shard, void (*changed)(view_watches *watches)) {
    *all = (view_watches){.changed = changed};
    cnk_watcher_init(&all->watcher, shard, on_news, on_off);
}

/* After a load the parts may have another order. */
static bool is_same(const cnk_route *a, const cnk_route *b) {
    return a->partition == b->partition && cnk_uuid_equal(&a->topic_id, &b->topic_id);
}

static bool arm(view_watch *w, const cnk_context *context, const cnk_service_bound *b) {
    cnk_shard *shard = w->all->watcher.shard;
    if (!cnk_broker_cluster(cnk_shard_broker(shard)) || cnk_broker_is_led_here(shard, &b->route)) {
        if (w->here.state != CNK_WATCH_IDLE) return is_same(&w->here.route, &b->route);
        w->here.route = b->route;
        return cnk_watch_arm(&w->all->watcher, &w->here, b->high_watermark, b->start);
    }
    const cnk_fetch_part told = {.route = b->route, .high_watermark = b->high_watermark, .log_start_offset = b->start};
    w->there.context = context;
    w->there.done = on_leader;
    return w->there.state ? is_same(&w->there.route, &b->route) : cnk_broker_watch(shard, &w->there, &told) == 0;
}

bool cnk_view_watches_arm(view_watches *all, const cnk_service_bounds *bounds) {
    if (cnk_array_reserve((void **)&all->at, &all->capacity, bounds->part_count, sizeof(view_watch *)) != 0)
        return false;
    for (; all->count < bounds->part_count; all->count++) {
        if (!(all->at[all->count] = cnk_calloc(1, sizeof(view_watch)))) return false;
        all->at[all->count]->all = all;
    }
    for (size_t i = 0; i < bounds->part_count; i++)
        if (!arm(all->at[i], bounds->context, &bounds->parts[i])) return false;
    return true;
}

bool cnk_view_watches_close(view_watches *all) {
    bool idle = true;
    for (size_t i = 0; i < all->count; i++) {
        view_watch *w = all->at[i];
        if (!w->canceled) (void)cnk_broker_watch_cancel(&w->there);
        w->canceled = true;
        if (!cnk_watch_disarm(&w->here) || w->there.state) idle = false;
    }
    if (!idle) return false;
    for (size_t i = 0; i < all->count; i++) cnk_free(all->at[i]);
    cnk_free(all->at);
    cnk_watcher_close(&all->watcher);
    return true;
}
