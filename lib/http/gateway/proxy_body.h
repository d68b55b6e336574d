/* Reads the body with which a client of Confluent's REST Proxy produces (N19). It does no I/O, and runs on any one thread. */
#ifndef CNK_GATEWAY_PROXY_BODY_H
#define CNK_GATEWAY_PROXY_BODY_H

#include "node/dispatch/append.h"
#include "schemas/decode/decode.h"

typedef struct cnk_gateway_proxy_body {
    /* asked */
    bool binary;       /* keys and values are strings in base64. Otherwise they are any JSON */
    int32_t partition; /* of the records that name none; -1: their keys choose */
    /* answered */
    cnk_api_record *records; /* JSON is kept as its text, without the blanks between tokens */
    size_t count;
    struct {
        cnk_text text; /* p NULL: the body has none */
        int32_t id;    /* -1: likewise */
        bool used;     /* some record has this part */
    } schemas[CNK_DECODE_PARTS];
} cnk_gateway_proxy_body;

/* All that it answers lives in the arena. EINVAL: the body is no JSON. EPROTO: it has another shape.
 * EMESSAGETOOLARGE: it has too many records. ENOMEM. */
int cnk_gateway_proxy_body_read(cnk_gateway_proxy_body *body, cnk_text content, cnk_arena *arena, chronik_error *err);

#endif
