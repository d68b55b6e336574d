/* Reads the body of POST /_topics/T/records as records (N12). It does no I/O, and runs on any one thread. */
#ifndef CNK_GATEWAY_LINES_H
#define CNK_GATEWAY_LINES_H

#include "http/gateway/copies.h"
#include "node/dispatch/append.h"

typedef enum cnk_gateway_form {
    CNK_GATEWAY_WHOLE,      /* the body is one value */
    CNK_GATEWAY_TEXT_LINES, /* each line is one */
    CNK_GATEWAY_JSON_LINES, /* likewise, and it must be JSON */
    CNK_GATEWAY_ENVELOPES   /* each line is an object of the type Envelope (dispatch/types.c) */
} cnk_gateway_form;

typedef struct cnk_gateway_lines {
    /* asked */
    cnk_gateway_form form;
    cnk_api_record common; /* the key, partition, timestamp and first headers of each record */
    cnk_gateway_encoder key, value;
    cnk_decode_schemas *schemas; /* finds those that lines name; NULL until the first EAGAIN */
    bool keeps_keys;             /* `given_keys` is wanted */
    /* answered */
    cnk_api_record *records;
    uint32_t *numbers;    /* of each record's line, from 1 */
    cnk_text *given_keys; /* each record's key before its encoding; p is NULL for none, and for one in base64 */
    size_t count;
    size_t bytes;                 /* of all records */
    uint32_t line;                /* after an error: the one at fault; 0: the body as a whole is */
    const char *part;             /* after EPROTO: "key" or "value" */
    bool is_own_schema;           /* after EPROTO: the line has named the schema */
    bool named[CNK_DECODE_PARTS]; /* a line has named its own schema */
    /* lines.c's */
    cnk_text rest, common_key;
} cnk_gateway_lines;

size_t cnk_gateway_lines_count(cnk_gateway_form form, cnk_text content); /* of the records */
/* The records borrow from `content` and from the arena. Lines end with LF or CR LF, and empty ones are left out.
 * EINVAL: a line is malformed. EPROTO: it does not fit a schema. EMESSAGETOOLARGE: the records exceed a limit. ENOMEM.
 * EAGAIN and ELEADERUNAVAILABLE are those of copies.h. After EAGAIN, the next call goes on with the same line. */
int cnk_gateway_lines_read(cnk_gateway_lines *lines, cnk_text content, cnk_arena *arena, chronik_error *err);

#endif
