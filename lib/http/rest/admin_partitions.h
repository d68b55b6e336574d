/* A topic's partitions and options, in detail. Each handler returns the status, or CNK_HTTP_LATER. */
#ifndef CNK_REST_ADMIN_PARTITIONS_H
#define CNK_REST_ADMIN_PARTITIONS_H

#include "platform/http/server.h"

int cnk_rest_partitions_get(cnk_http_request *r);
int cnk_rest_topic_options_get(cnk_http_request *r);

#endif
