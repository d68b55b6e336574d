/* A search's reservation of memory. Shard 0's thread, while no job has the search's page. */
#ifndef CNK_QUERY_RESERVE_H
#define CNK_QUERY_RESERVE_H

#include "search/query/query.h"

#define SEARCH_ENOFIT CHRONIK_ENOSPC /* the search can never fit into the node's memory budget */

/* Returns the bytes to reserve before a client's search begins. They always fit into the pool. */
uint64_t cnk_query_reserve_estimate(const query_search *s);
/* Reserves the search's results so far, and `work_bytes`. Otherwise it fails the search with EBUSY or SEARCH_ENOFIT. */
void cnk_query_reserve_work(query_search *s, uint64_t work_bytes);
/* Reserves the results and the response, or fails the search likewise. */
void cnk_query_reserve_response(query_search *s);
/* Reserves another node's response, in addition to all else. Returns false if it does not fit. A job may have the page. */
bool cnk_query_reserve_received(query_search *s, uint64_t bytes);

#endif
