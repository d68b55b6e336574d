/* The waiting records that a write to a scheduling topic replaces (N24). Any one thread; the work grows with the request. */
#ifndef CNK_GATEWAY_REPLACED_H
#define CNK_GATEWAY_REPLACED_H

#include "http/gateway/lines.h"
#include "http/gateway/schemas.h"

typedef struct cnk_gateway_replaced { /* zeroed at first */
    int32_t kept_schema_id;           /* asked: the forms of this schema get no tombstones; -1: there is none */
    size_t own;                       /* records of the request that a later one of it replaces or cancels */
    cnk_api_append tombstones;        /* for the other forms of the request's keys; there may be none */
} cnk_gateway_replaced;

/* Looks at the keys of lines that are read. Returns 0, ENOMEM, or EINVAL for an empty key, and sets lines->line then. */
int cnk_gateway_replaced_find(cnk_gateway_lines *lines, const cnk_gateway_schema *key_schema, cnk_arena *arena,
                              chronik_error *err, cnk_gateway_replaced *replaced);

#endif
