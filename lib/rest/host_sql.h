/* Lets the route /_sql serve chronik_sql with typed values. Shard 0's thread. Both accept any waiter. */
#ifndef CNK_REST_HOST_SQL_H
#define CNK_REST_HOST_SQL_H

#include "executor/answer.h"
#include "rest/host_request.h"
#include "rest/sql_request.h"

const rest_sql_request *cnk_rest_host_sql_of(const cnk_http_conn *waiter); /* NULL: it is no chronik_sql */
void cnk_rest_host_sql_count(const cnk_http_conn *waiter, const cnk_executor_answer *answer); /* before the response */

#endif
