/* Chooses how an envelope's key or value is encoded, so that a record from printer.h gets its bytes again (N21).
 * It parses schemas, so it belongs in a job. */
#ifndef CNK_GATEWAY_COPIES_H
#define CNK_GATEWAY_COPIES_H

#include "http/gateway/encoder.h"
#include "platform/base/json.h"
#include "schemas/decode/schemas.h"

/* Returns whether a header of the record names the schema of this part. If so, it sets the frame's name and indexes. */
bool cnk_gateway_has_schema_header(const cnk_record_spec *record, unsigned part, cnk_decode_frame *ret_frame);

/* Makes the encoder that a line's key_schema or value_schema describes. The record has the line's headers.
 *
 *     EAGAIN               `schemas` is not begun, or needs cnk_decode_schemas_wait. Call this again then.
 *     EINVAL               The description is malformed, or contradicts a header.
 *     EPROTO               The registry has no such schema.
 *     ELEADERUNAVAILABLE   The registry cannot be read (U5).
 *     ENOMEM */
int cnk_gateway_encoder_of(const cnk_json_value *description, const cnk_record_spec *record, unsigned part,
                           cnk_decode_schemas *schemas, cnk_arena *arena, chronik_error *err,
                           cnk_gateway_encoder *ret_encoder);

#endif
