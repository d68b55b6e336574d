/* Keeps what live.c has learnt of a partition's keys, so that the next search reads only the newer records. Shard 0's thread. */
#ifndef CNK_QUERY_KEPT_KEYS_H
#define CNK_QUERY_KEPT_KEYS_H

#include "search/query/query.h"

/* Begins the turn of s->live.target, which has its empty zones. If kept keys still hold, they move to the search. */
void cnk_query_keys_resume(query_search *s);
/* Ends a turn that has read all records. The keys move to the cache, with a copy of the target's results. */
void cnk_query_keys_keep(query_search *s);
/* Frees the keys, and leaves none. */
void cnk_query_keys_clear(search_keys *keys);
/* Returns their memory. */
uint64_t cnk_query_keys_bytes(const search_keys *keys);

#endif
