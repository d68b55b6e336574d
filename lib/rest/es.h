/* The entry to Elasticsearch's API. Shard 0's thread. */
#ifndef CNK_REST_ES_H
#define CNK_REST_ES_H

#include "http/server.h"

/* Elasticsearch's own clients refuse a server whose first answer lacks this header. */
#define CNK_REST_ES_PRODUCT_HEADER "X-Elastic-Product: Elasticsearch\r\n"

int cnk_rest_es(cnk_http_request *request); /* the status, CNK_HTTP_LATER, or CNK_HTTP_ELSEWHERE */

#endif
