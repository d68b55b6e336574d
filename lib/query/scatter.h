/* Sends subqueries to other nodes, and serves theirs. Shard 0's thread. */
#ifndef CNK_QUERY_SCATTER_H
#define CNK_QUERY_SCATTER_H

#include "query/query.h"

void cnk_query_scatter(query_search *s); /* asks other nodes, where they are needed; then walks */
int cnk_query_serve_peer(cnk_query_service *service, const cnk_asked *asked, cnk_reader question); /* by another node */

#endif
