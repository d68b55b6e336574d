/* Keeps the results of work between searches. The least recently used entries go first, and all go when nothing has been kept for a
 * while. Shard 0's thread. */
#ifndef CNK_QUERY_CACHE_H
#define CNK_QUERY_CACHE_H

#include "search/query/query.h"

/* The first member of a kept value. */
typedef struct search_cached {
    cnk_list link;                             /* search_cache.kept */
    cnk_text key;                              /* it lives in the value */
    size_t bytes;                              /* of the whole value */
    void (*free)(struct search_cached *entry); /* frees the whole value */
} search_cached;

/* Returns the key's entry, which stays in the cache, or NULL. */
search_cached *cnk_query_cache_find(const search_cache *cache, cnk_text key);
/* Gives an entry of the cache to the caller. */
void cnk_query_cache_remove(search_cache *cache, search_cached *entry);
/* Takes an entry, which replaces that of its key. It is freed at once if it cannot be kept. */
void cnk_query_cache_keep(search_cache *cache, search_cached *entry);
/* Frees the entries of all caches, and their timers. */
void cnk_query_caches_drop(cnk_query_service *service);

#endif
