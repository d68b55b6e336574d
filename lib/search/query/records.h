/* Copies a search's hits into an event of the C API.  The copies lie in the call's arena, since the event may outlive
 * the node. Shard 0's thread. */
#ifndef CNK_QUERY_RECORDS_H
#define CNK_QUERY_RECORDS_H

#include "node/client/call.h"
#include "search/query/query.h"

/* Gives the call the answer's hits, its total and the missing partitions, after cnk_query_answer. 0 or ENOMEM. */
int cnk_query_records_copy(const query_search *s, client_call *call);

#endif
