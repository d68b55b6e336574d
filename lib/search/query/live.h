/* Finds the live documents of compacted topics: the newest record of each key, unless that is a tombstone. */
#ifndef CNK_QUERY_LIVE_H
#define CNK_QUERY_LIVE_H

#include "search/query/query.h"

/* Shard 0's thread. True: a read is under way, and cnk_query_go_on follows. False: all open targets are done, or have failed. */
bool cnk_query_live_find(query_search *s);
bool cnk_query_is_live(const search_target *t, const cnk_record *record); /* any thread, afterwards */

/* Returns the greatest offset below this one that is replaced or has no record, or -1. Any thread. */
int64_t cnk_query_replaced_before(const search_target *target, int64_t offset);
/* Returns whether further ones among these offsets may have no record. An index cannot count there. Any thread. */
bool cnk_query_live_doubts(const search_target *target, cnk_offsets offsets);

#endif
