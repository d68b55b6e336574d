/* Writes the hits of a response, as records or as documents. In the job that writes the response. */
#ifndef CNK_QUERY_HIT_JSON_H
#define CNK_QUERY_HIT_JSON_H

#include "search/query/query.h"

void cnk_query_hits_put(cnk_writer *to,
                        query_search *s); /* of the sorted page, with commas between them; sets page.shown */
void cnk_query_score_put(cnk_writer *to, const query_search *s, const search_hit *hit); /* `hit` may be NULL */

#endif
