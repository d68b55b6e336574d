/* Reads the body of POST /_sql. Any thread. */
#ifndef CNK_REST_SQL_REQUEST_H
#define CNK_REST_SQL_REQUEST_H

#include "base/mem.h"
#include "sql/sql.h"

enum { REST_SQL_TIMEOUT_MS = 30000, REST_SQL_TIMEOUT_MS_MAX = 600000, REST_SQL_PARAMS_MAX = 10000 };

typedef struct rest_sql_request {
    cnk_text text;
    cnk_sql_param *params;
    size_t param_count;
    uint64_t limit;
    int64_t timeout_ms;
} rest_sql_request;

/* `body` is JSON, or the statement alone. The request lives in the arena. EINVAL with a sentence, ENOMEM. */
int cnk_rest_sql_request_read(cnk_text body, cnk_arena *arena, chronik_error *err, rest_sql_request *ret_request);
/* Moves its text and its positional parameters into the arena. ENOMEM. */
int cnk_rest_sql_request_keep(rest_sql_request *request, cnk_arena *arena);

#endif
