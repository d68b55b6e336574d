/* Reads a search's request from its URL and its body. An unsupported option is refused by its name. */
#ifndef CNK_QUERY_PARSE_H
#define CNK_QUERY_PARSE_H

#include "search/query/query.h"

/* Reads a client's request into the search. `index` has the topics as the path names them; NULL: all. Returns 200, or
 * the status of the error. */
int cnk_query_read(query_search *s, cnk_text address, cnk_text body, char *index, chronik_error *err);
/* Reads a request like cnk_query_read, but leaves the choice of topics to the caller. */
int cnk_query_read_request(query_search *s, const search_request *request, chronik_error *err);
/* Replaces the search's query by one for exactly this key. Returns 200, or 503 without memory. */
int cnk_query_read_key(query_search *s, cnk_text key);

#endif
