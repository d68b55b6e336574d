/* Checks the parameters in a request's address against a table. The same table describes them in /openapi.json. Any thread. */
#ifndef CNK_HTTP_ARGUMENTS_H
#define CNK_HTTP_ARGUMENTS_H

#include <chronik/error.h>

#include "platform/base/bytes.h"
#include "platform/base/mem.h"

typedef enum cnk_http_param_kind {
    CNK_HTTP_TEXT,     /* any bytes, or none */
    CNK_HTTP_TEXTS,    /* the same, and it may come several times */
    CNK_HTTP_FLAG,     /* true or false; without a value it is true. Its number is 1 or 0 */
    CNK_HTTP_NUMBER,   /* a whole number from `min` to `max`, and not negative */
    CNK_HTTP_DURATION, /* 500ms, 30s, 5m, 2h or 0. Its number, `min` and `max` are milliseconds */
} cnk_http_param_kind;

typedef struct cnk_http_param {
    const char *name;
    cnk_http_param_kind kind;
    int64_t min, max;
    const char *description;
} cnk_http_param;

typedef struct cnk_http_argument {
    const char *name;
    cnk_text text; /* decoded, with a NUL behind it. It may contain NULs, too */
    int64_t number;
} cnk_http_argument;

typedef struct cnk_http_arguments { /* in the order of the address */
    cnk_http_argument *at;
    size_t count;
} cnk_http_arguments;

/* Reads a query into the arena. `table` may be NULL. EINVAL names the parameter that is unknown, repeated or wrong. ENOMEM. */
int cnk_http_arguments_read(const cnk_http_param *table, const char *query, cnk_arena *arena, chronik_error *err,
                            cnk_http_arguments *ret_arguments);
/* Returns a parameter's value. Its pointer is NULL if the request has no such parameter. */
cnk_text cnk_http_arg_text(const cnk_http_arguments *arguments, const char *name);
/* Returns the number of a flag, a number or a duration, or `otherwise` if the request has no such parameter. */
int64_t cnk_http_arg_number(const cnk_http_arguments *arguments, const char *name, int64_t otherwise);
/* Writes the table as OpenAPI's parameter objects, without the brackets of their list. `table` may be NULL. */
void cnk_http_parameters_put(cnk_writer *to, const cnk_http_param *table);

#endif
