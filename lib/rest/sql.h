/* The routes below /_sql. Shard 0's thread. */
#ifndef CNK_REST_SQL_H
#define CNK_REST_SQL_H

#include "rest/rest.h"

int cnk_rest_sql(cnk_http_request *request); /* a status, CNK_HTTP_LATER or CNK_HTTP_ELSEWHERE */

#endif
