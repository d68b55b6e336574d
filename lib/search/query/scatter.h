/* Sends subqueries to other nodes, and serves theirs. Shard 0's thread. */
#ifndef CNK_QUERY_SCATTER_H
#define CNK_QUERY_SCATTER_H

#include "search/query/query.h"

/* Sends other nodes the partitions that they have to search, and then begins this node's own scan. */
void cnk_query_scatter(query_search *s);
/* Begins or stops a subquery of another node. An error is for the caller to answer with. */
int cnk_query_serve_peer(cnk_query_service *service, const cnk_asked *asked, cnk_reader question);

#endif
