/* Encodes a key or a value from its text, as searches show it. It parses schemas, so it belongs in a job. */
#ifndef CNK_SCHEMAS_ROUTES_ENCODE_TEXT_H
#define CNK_SCHEMAS_ROUTES_ENCODE_TEXT_H

#include <chronik/error.h>

#include "platform/base/bytes.h"
#include "schemas/registry/rights.h"

typedef struct cnk_rest_target {
    const cnk_registry_image *image;
    const cnk_registry_version *version;
    const cnk_permit *permit; /* for the original's schema */
    const char *subject;      /* NULL: only an id was asked for */
    const char *message;      /* the Protobuf type; NULL: the original's, or else the schema's first */
    unsigned part;            /* CNK_DECODE_KEY or CNK_DECODE_VALUE */
} cnk_rest_target;

/* The stored key or value that a text was decoded from. Each member may be null. */
typedef struct cnk_rest_original {
    cnk_text bytes;
    cnk_text header;     /* the value of __key_schema_id or __value_schema_id */
    const char *message; /* its Protobuf type */
} cnk_rest_original;

/* Replaces the content of `to` with a frame and the JSON's payload. Errors: those of cnk_schema_encode. */
int cnk_rest_encode_json(const cnk_rest_target *target, cnk_text json, cnk_writer *to, chronik_error *err);

/* Does the same for a text with a NUL behind it, and keeps all that the original says and the text does not.
 * *ret_is_bare: the original's header names the result's schema and type, so the result has no frame. */
int cnk_rest_encode_text(const cnk_rest_target *target, cnk_text text, const cnk_rest_original *original,
                         cnk_writer *to, chronik_error *err, bool *ret_is_bare);

#endif
