/* The JSON text of one record, and its limits. Decoders keep their first error in the writer. */
#ifndef CNK_SCHEMA_OUTPUT_H
#define CNK_SCHEMA_OUTPUT_H

#include "base/base64.h"
#include "base/json.h"
#include "schema/schema.h"

typedef struct cnk_schema_output {
    cnk_writer *to;
    size_t start, values;
    unsigned depth;
} cnk_schema_output;

static inline bool cnk_schema_output_fail(cnk_schema_output *o, int rc) {
    if (!o->to->error) o->to->error = rc;
    return false;
}

/* Counts a value. Returns false once the record has failed. */
static inline bool cnk_schema_output_value(cnk_schema_output *o) {
    if (++o->values > CNK_SCHEMA_JSON_VALUES_MAX || o->to->len - o->start > CNK_SCHEMA_JSON_BYTES_MAX)
        cnk_schema_output_fail(o, CHRONIK_ETOOLARGE);
    return !o->to->error;
}

static inline void cnk_schema_output_open(cnk_schema_output *o, char bracket) {
    if (++o->depth > CNK_SCHEMA_JSON_DEPTH_MAX) cnk_schema_output_fail(o, CHRONIK_ETOOLARGE);
    cnk_write_u8(o->to, (uint8_t)bracket);
}

/* A comma follows each element; the bracket replaces the last one. */
static inline void cnk_schema_output_close(cnk_schema_output *o, char bracket) {
    o->depth--;
    if (!o->to->error && o->to->data[o->to->len - 1] == ',') o->to->len--;
    cnk_write_u8(o->to, (uint8_t)bracket);
}

/* Writes a name that needs no escapes, in quotes. A key gets its colon. */
static inline void cnk_schema_output_name(cnk_schema_output *o, cnk_text name, bool key) {
    uint8_t *p = cnk_write_space(o->to, name.len + 2 + key);
    if (!p) return;
    p[0] = p[name.len + 1] = '"';
    memcpy(p + 1, name.p, name.len);
    if (key) p[name.len + 2] = ':';
}

static inline void cnk_schema_output_string(cnk_schema_output *o, cnk_text text) {
    if (text.len > CNK_SCHEMA_JSON_BYTES_MAX) cnk_schema_output_fail(o, CHRONIK_ETOOLARGE);
    cnk_json_write(o->to, text.p ? text.p : "", text.len);
}

static inline void cnk_schema_output_bytes(cnk_schema_output *o, cnk_text bytes) {
    if (bytes.len > CNK_SCHEMA_JSON_BYTES_MAX) cnk_schema_output_fail(o, CHRONIK_ETOOLARGE);
    cnk_write_u8(o->to, '"');
    cnk_base64_write(o->to, CNK_BASE64_STANDARD, bytes.p, bytes.len);
    cnk_write_u8(o->to, '"');
}

#endif
