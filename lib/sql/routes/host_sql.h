/* Lets the route /_sql serve chronik_sql with typed values, and makes the events of cursors. */
#ifndef CNK_SQL_ROUTES_HOST_SQL_H
#define CNK_SQL_ROUTES_HOST_SQL_H

#include <chronik/sql.h>

#include "node/dispatch/host_request.h"
#include "sql/executor/answer.h"
#include "sql/routes/sql_request.h"

typedef struct api_host_sql { /* in its call's arena */
    rest_sql_request request;
    chronik_sql_cursor *cursor; /* NULL: the call is chronik_sql */
    void (*answer_by_status)(api_host_request *q, int status);
    size_t column_count, warning_count, warnings_at; /* warnings_at: in the response */
    uint64_t rows_left;
    bool truncated;
} api_host_sql;

/* Checks a host's arguments, and copies them into the arena. Any thread. EINVAL with a sentence, ENOMEM. */
int cnk_rest_host_sql_copy(const char *statement, const chronik_sql_param *params, size_t param_count, int timeout_ms,
                           cnk_arena *arena, chronik_error *err, rest_sql_request *ret_request);

/* Shard 0's thread. The first two accept any waiter. */
const rest_sql_request *cnk_rest_host_sql_of(const cnk_http_conn *waiter); /* NULL: it is no chronik_sql */
void cnk_rest_host_sql_count(const cnk_http_conn *waiter, const cnk_executor_answer *answer); /* before the response */
/* Prepares the event for the getters, once the call has its counts and its response. Returns 0 or ENOMEM. */
int cnk_rest_host_sql_read(api_host_request *q);

#endif
