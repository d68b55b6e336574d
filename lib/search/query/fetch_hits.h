/* Reads the records of the hits that the index has chosen. */
#ifndef CNK_QUERY_FETCH_HITS_H
#define CNK_QUERY_FETCH_HITS_H

#include "search/query/query.h"

bool cnk_query_fetch_hits(query_search *s); /* true: it reads, and then goes on with the walk; false: no hit is bare */
void cnk_query_bare_free(search_bare *bare);

#endif
