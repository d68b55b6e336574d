/* Elasticsearch's paths that read. Shard 0's thread. */
#ifndef CNK_REST_ES_SEARCH_H
#define CNK_REST_ES_SEARCH_H

#include "http/server.h"
#include "rest/rest.h"

int cnk_rest_es_search(cnk_http_request *request); /* the status, CNK_HTTP_LATER, or ELSEWHERE: it is no path for it */

#endif
