/* Serves Elasticsearch's paths that read: searches, counts, documents and mappings. Shard 0's thread. */
#ifndef CNK_REST_ES_SEARCH_H
#define CNK_REST_ES_SEARCH_H

#include "http/rest/rest.h"
#include "platform/http/server.h"

/* Serves a search or another read. Returns the status, CNK_HTTP_LATER, or CNK_HTTP_ELSEWHERE for other paths. */
int cnk_rest_es_search(cnk_http_request *request);

#endif
