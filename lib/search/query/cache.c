/* See cache.h. */
#include "search/query/cache.h"

/* The least charge bounds the length of the list, which is searched linearly. */
static size_t charge_of(const search_cache *cache, const search_cached *entry) {
    const size_t least = cache->bytes_max / SEARCH_CACHED_MAX;
    return entry->bytes > least ? entry->bytes : least;
}

search_cached *cnk_query_cache_find(const search_cache *cache, cnk_text key) {
    for (cnk_list *l = cache->kept.prev; l != &cache->kept; l = l->prev) {
        search_cached *entry = CNK_CONTAINER(l, search_cached, link);
        if (cnk_text_equal(entry->key, key)) return entry;
    }
    return NULL;
}

void cnk_query_cache_remove(search_cache *cache, search_cached *entry) {
    cache->bytes -= charge_of(cache, entry);
    cnk_list_remove(&entry->link);
}

static void forget(search_cache *cache, search_cached *entry) {
    cnk_query_cache_remove(cache, entry);
    entry->free(entry);
}

static void forget_down_to(search_cache *cache, size_t bytes) {
    while (cache->bytes > bytes) forget(cache, CNK_CONTAINER(cache->kept.next, search_cached, link));
}

static void drop(void *arg) {
    search_cache *cache = arg;
    if (!cache->timer) return;

    const chronik_loop *loop = cache->rt->shards[0].loop;
    loop->ops->timer_free(loop->self, cache->timer);
    cache->timer = NULL;
    forget_down_to(cache, 0);
}

void cnk_query_cache_keep(search_cache *cache, search_cached *entry) {
    const chronik_loop *loop = cache->rt->shards[0].loop;
    const size_t charge = charge_of(cache, entry);
    search_cached *former = cnk_query_cache_find(cache, entry->key);
    if (former) forget(cache, former);

    /* A stopped node leaves no timer on its loop. */
    if (charge > cache->bytes_max || cache->rt->shards[0].draining ||
        (!cache->timer && loop->ops->timer_new(loop->self, drop, cache, &cache->timer))) {
        entry->free(entry);
        return;
    }

    loop->ops->timer_set(loop->self, cache->timer, loop->ops->now_ns(loop->self) + cache->idle_ms * UINT64_C(1000000));
    forget_down_to(cache, cache->bytes_max - charge);
    cnk_list_init(&entry->link);
    cnk_list_push_back(&cache->kept, &entry->link);
    cache->bytes += charge;
}

void cnk_query_caches_drop(cnk_query_service *service) {
    drop(&service->tallies);
    drop(&service->keys);
}
