/* Scans the partitions, from the newest records back. Shard 0's thread. */
#ifndef CNK_QUERY_SCAN_H
#define CNK_QUERY_SCAN_H

#include "search/query/query.h"

/* Searches the targets that are neither `afar` nor `begun`. Ends with s->walked, possibly from inside. */
void cnk_query_scan(query_search *s);

#endif
