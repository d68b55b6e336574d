/* The entry to Elasticsearch's API. Shard 0's thread. */
#ifndef CNK_REST_ES_H
#define CNK_REST_ES_H

#include "http/server.h"

int cnk_rest_es(cnk_http_request *request); /* the status, CNK_HTTP_LATER, or CNK_HTTP_ELSEWHERE */

#endif
