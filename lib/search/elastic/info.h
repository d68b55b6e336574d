/* Routes the requests of Elasticsearch's API, and answers those by which clients test a connection. Shard 0's
 * thread. */
#ifndef CNK_ELASTIC_INFO_H
#define CNK_ELASTIC_INFO_H

#include "platform/http/server.h"

/* Returns whether the request has the form of this API, unless another service has its path. Any thread, as the next. */
bool cnk_elastic_has(const cnk_http_request *request);
/* Gives the request Elasticsearch's form of errors, and the header X-Elastic-Product. */
void cnk_elastic_style(cnk_http_request *request);
/* Serves a request of this API, also below /_documents. Returns the status, CNK_HTTP_LATER or CNK_HTTP_ELSEWHERE. */
int cnk_rest_es(cnk_http_request *request);

#endif
