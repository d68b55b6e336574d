/* Reads a search's request. */
#ifndef CNK_QUERY_PARSE_H
#define CNK_QUERY_PARSE_H

#include "query/query.h"

/* `index`: topics, as the path names them; NULL: all. 200, or the status of the error. */
int cnk_query_read(query_search *s, cnk_text address, cnk_text body, char *index, chronik_error *err);
int cnk_query_read_request(query_search *s, const search_request *request, chronik_error *err); /* all but the topics */
int cnk_query_read_key(query_search *s, cnk_text key); /* instead of its query */
/* With a NUL behind it. False: no memory. */

#endif
