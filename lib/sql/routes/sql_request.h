/* Reads the body and the URL of a request to /_sql. Any thread. */
#ifndef CNK_SQL_ROUTES_SQL_REQUEST_H
#define CNK_SQL_ROUTES_SQL_REQUEST_H

#include "platform/base/mem.h"
#include "platform/conf/conf.h"
#include "platform/http/arguments.h"
#include "sql/engine/sql.h"

enum { REST_SQL_TIMEOUT_MS = 30000, REST_SQL_TIMEOUT_MS_MAX = 600000, REST_SQL_PARAMS_MAX = 10000 };

typedef enum rest_sql_format { REST_SQL_JSON, REST_SQL_CSV, REST_SQL_NDJSON } rest_sql_format;

typedef struct rest_sql_request {
    cnk_text text;
    cnk_sql_param *params;
    size_t param_count;
    uint64_t limit;
    bool has_default_limit; /* a statement's own replaces it */
    int64_t timeout_ms;
    rest_sql_format format; /* all but JSON are streams */
    bool exact;
    bool shows_digits; /* not for the calls in C, which give a short fraction as a double */
    bool has_summary;  /* as the last line of CSV or NDJSON */
} rest_sql_request;

extern const cnk_http_param cnk_sql_request_parameters[];

/* Reads a request. `body` is JSON, or the statement alone. The arguments of the `url` stand in
 * for members that the body lacks. The request lives in the arena. EINVAL with a sentence, ENOMEM. */
int cnk_rest_sql_request_read(cnk_text body, const cnk_http_arguments *url, cnk_arena *arena, chronik_error *err,
                              rest_sql_request *ret_request);
/* Returns the request for cnk_executor_prepare, which borrows from this one. */
cnk_sql_request cnk_rest_sql_request_of(const rest_sql_request *request, bool streams);
/* Moves its text and its positional parameters into the arena. ENOMEM. */
int cnk_rest_sql_request_keep(rest_sql_request *request, cnk_arena *arena);

#endif
