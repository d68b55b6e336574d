/* Cuts a search's partitions into tasks, runs them, and joins their matches. Shard 0's thread. */
#ifndef CNK_QUERY_SCHEDULE_H
#define CNK_QUERY_SCHEDULE_H

#include "search/query/query.h"

void cnk_query_schedule_add(query_search *s, search_target *t); /* its offsets from `floor` to `low` */
void cnk_query_schedule_begin(query_search *s);
/* After each event. False: no task is left; each target says how far it has been searched. */
bool cnk_query_schedule_step(query_search *s);

#endif
