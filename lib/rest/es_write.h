/* Elasticsearch's paths that write. Shard 0's thread. */
#ifndef CNK_REST_ES_WRITE_H
#define CNK_REST_ES_WRITE_H

#include "http/server.h"
#include "rest/rest.h"

int cnk_rest_es_write(cnk_http_request *request); /* the status, CNK_HTTP_LATER or CNK_HTTP_ELSEWHERE */

#endif
