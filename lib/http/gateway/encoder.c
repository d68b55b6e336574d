/* See encoder.h. */
#include "http/gateway/encoder.h"

#include "platform/base/error.h"
#include "platform/base/json.h"
#include "schemas/registry/call.h"

/* Returns 1 if the payload decodes to the JSON in this style. Otherwise 0, or ENOMEM. */
static int decodes_to(const cnk_gateway_encoder *e, const char *message, cnk_schema_style style, cnk_text json) {
    cnk_writer text;
    cnk_writer_growing(&text, 0);
    const int rc = cnk_schema_json_as(e->schema, style, message, e->payload, NULL, &text);
    const bool same = rc == 0 && cnk_text_equal(json, (cnk_text){(const char *)text.data, text.len});
    cnk_writer_free(&text);
    return rc == CHRONIK_ENOMEM ? rc : same;
}

/* The line may come from a topic or a cluster with another style. */
static int copy_payload(const cnk_gateway_encoder *e, cnk_text json, cnk_writer *to, chronik_error *err) {
    const cnk_text data = e->payload;
    const char *message = e->message ? e->message : "";
    int rc = 0;
    for (int style = 0; rc == 0 && style <= CNK_SCHEMA_PLAIN; style++)
        rc = decodes_to(e, e->bare ? message : NULL, (cnk_schema_style)style, json);
    const bool same = rc == 1 && (e->bare || strcmp(message, cnk_schema_message_of(e->schema, data.p, data.len)) == 0);
    if (rc == CHRONIK_ENOMEM) return rc;
    if (!same) return cnk_error(err, CHRONIK_EPROTO, 0, "it differs from the schema's member 'stored'. Remove that");
    cnk_write_bytes(to, data.p, data.len);
    return to->error;
}

static int encode(const cnk_gateway_encoder *e, cnk_text json, cnk_writer *to, chronik_error *err) {
    if (e->payload.p) return copy_payload(e, json, to, err);
    if (e->avro_json) return cnk_schema_encode_avro_json(e->schema, !e->bare, json, to, err);
    return cnk_schema_encode(e->schema, e->message ? e->message : "", !e->bare, json, to, err);
}

static int encode_as_string(const cnk_gateway_encoder *e, cnk_text words, cnk_writer *to) {
    cnk_writer json;
    if (!cnk_registry_is_utf8(words)) return CHRONIK_EINVAL;
    cnk_writer_growing(&json, 0);
    cnk_json_write(&json, words.p, words.len);
    const int rc = json.error ? json.error : encode(e, (cnk_text){(const char *)json.data, json.len}, to, NULL);
    cnk_writer_free(&json);
    return rc;
}

int cnk_gateway_encodes_as(const cnk_gateway_encoder *e, cnk_text json, cnk_text payload) {
    cnk_writer out;
    cnk_writer_growing(&out, 0);
    const int rc = encode(e, json, &out, NULL);
    const bool same = rc == 0 && out.len == payload.len && (out.len == 0 || memcmp(out.data, payload.p, out.len) == 0);
    cnk_writer_free(&out);
    return rc == CHRONIK_ENOMEM ? rc : same;
}

int cnk_gateway_encode(const cnk_gateway_encoder *e, cnk_arena *arena, chronik_error *err, const void **bytes,
                       size_t *len) {
    chronik_error why = CHRONIK_ERROR_INIT;
    const cnk_text json = {*bytes, *len};
    cnk_writer out;
    if (!e->schema || !json.p) return 0;
    cnk_writer_growing(&out, 0);
    if (!e->bare) {
        cnk_write_u8(&out, 0);
        cnk_write_be32(&out, (uint32_t)e->id);
    }
    int rc = out.error ? out.error : encode(e, json, &out, &why);
    if (rc == CHRONIK_EINVAL && e->takes_words) rc = encode_as_string(e, json, &out);
    void *copy = rc ? NULL : cnk_arena_alloc(arena, out.len);
    if (copy) {
        if (out.len) memcpy(copy, out.data, out.len);
        *bytes = copy;
        *len = out.len;
    }
    cnk_writer_free(&out);
    if (rc && rc != CHRONIK_ENOMEM && e->id < 0)
        return cnk_error(err, CHRONIK_EPROTO, 0, "does not fit the schema: %s", why.text);
    if (rc && rc != CHRONIK_ENOMEM)
        return cnk_error(err, CHRONIK_EPROTO, 0, "does not fit the schema with the id %d: %s", (int)e->id, why.text);
    return copy ? 0 : CHRONIK_ENOMEM;
}
