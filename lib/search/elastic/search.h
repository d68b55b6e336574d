/* Serves Elasticsearch's paths that read: searches, counts, documents and mappings. Shard 0's thread. */
#ifndef CNK_ELASTIC_SEARCH_H
#define CNK_ELASTIC_SEARCH_H

#include "node/api/api.h"
#include "platform/http/server.h"

/* Serves a search or another read. Returns the status, CNK_HTTP_LATER, or CNK_HTTP_ELSEWHERE for other paths. */
int cnk_elastic_search(cnk_http_request *request);

#endif
