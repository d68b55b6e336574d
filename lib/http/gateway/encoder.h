/* Turns a key's or a value's JSON into the bytes that a schema gives it (N15). It parses, so it belongs in a job. */
#ifndef CNK_GATEWAY_ENCODER_H
#define CNK_GATEWAY_ENCODER_H

#include "platform/base/mem.h"
#include "schemas/schema/schema.h"

typedef struct cnk_gateway_encoder {
    const cnk_schema *schema; /* NULL: the bytes stay as they are */
    int32_t id;               /* -1: the schema is not registered yet */
    const char *message;      /* the Protobuf type; NULL: the schema's first */
    bool bare;                /* the result has no frame with the id */
    bool avro_json;           /* Avro comes in its own JSON encoding */
    bool takes_words;         /* a text that does not fit as JSON is tried as the content of a string */
    cnk_text payload;         /* unless NULL, the encoding. It must decode to the JSON */
} cnk_gateway_encoder;

/* Replaces the bytes by their encoding, which lives in the arena. NULL stays NULL. EPROTO: the JSON does not fit, and
 * `err` names the field. ENOMEM. */
int cnk_gateway_encode(const cnk_gateway_encoder *encoder, cnk_arena *arena, chronik_error *err, const void **bytes,
                       size_t *len);
/* Returns 1 if the JSON is encoded as exactly these bytes, which follow the id. Otherwise 0, or ENOMEM. */
int cnk_gateway_encodes_as(const cnk_gateway_encoder *encoder, cnk_text json, cnk_text payload);

#endif
