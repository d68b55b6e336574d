/* A search's fetches and jobs. */
#ifndef CNK_QUERY_JOBS_H
#define CNK_QUERY_JOBS_H

#include "query/query.h"

void cnk_query_go_on(query_search *s);
/* `done` follows, possibly from inside, and finds the result in s->part. cnk_query_hand_over gives that to a job. Then comes cnk_query_fetch_end. */
void cnk_query_fetch(query_search *s, const search_target *t, int64_t offset, uint32_t bytes,
                     void (*done)(cnk_fetch *op));
void cnk_query_hand_over(query_search *s, int64_t offset, int64_t (*step)(chronik_job *job),
                         void (*done)(chronik_job *job));
void cnk_query_fetch_end(query_search *s);
uint32_t cnk_query_bytes_for(const search_target *t, int64_t offsets); /* that a fetch of so many asks for */
int64_t cnk_query_window_take(search_target *t); /* offsets in the next window; the one after it may be larger */
/* These also in a job. The page is full, and as many have been counted as somebody wants to know of. */
bool cnk_query_has_enough(const query_search *s);
/* A record of s->now, for the aggregations and the page. `known` NULL: it is whole; else it is bare. */
int cnk_query_take_match(query_search *s, const cnk_record *record, const cnk_values *known);
/* The caller's context, with the deadline of one read at another node. */
const cnk_context *cnk_query_context(query_search *s);

#endif
