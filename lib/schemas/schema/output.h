/* The JSON text of one record, and its limits. Decoders keep their first error in the writer. */
#ifndef CNK_SCHEMA_OUTPUT_H
#define CNK_SCHEMA_OUTPUT_H

#include "platform/base/base64.h"
#include "platform/base/json.h"
#include "platform/base/utf8.h"
#include "schemas/schema/walk.h"

typedef struct cnk_schema_output {
    cnk_writer *to;
    size_t start, values;
    unsigned depth;
    const cnk_schema *schema; /* has the types of Protobuf's Any */
    cnk_schema_style style;
    cnk_writer *hidden; /* as in cnk_schema_json_as; may be NULL */
    bool is_annotated;  /* the text or the work exceeds that of the plain style */
    bool has_lost;      /* the JSON of the innermost open record lacks some of its data */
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
    const size_t start = o->to->len;
    cnk_json_write(o->to, text.p ? text.p : "", text.len);
    if (o->to->error || o->to->len - start == text.len + 2) return; /* a replaced byte would have made it longer */
    for (const uint8_t *p = (const uint8_t *)text.p, *end = p + text.len; p < end && !o->has_lost;)
        o->has_lost = cnk_utf8_next(&p, end) < 0;
}

static inline void cnk_schema_output_hide(cnk_schema_output *o, cnk_text bytes) {
    if (o->hidden && bytes.len > 0) cnk_write_bytes(o->hidden, &bytes, sizeof bytes);
}

/* Writes an annotation's name and colon. */
static inline void cnk_schema_output_annotation(cnk_schema_output *o, const char *name) {
    o->is_annotated = true;
    cnk_schema_output_name(o, cnk_text_of(name), true);
}

/* Opens a record or a message. The result is for cnk_schema_output_record_end. */
static inline bool cnk_schema_output_record(cnk_schema_output *o) {
    const bool outer_has_lost = o->has_lost;
    o->has_lost = false;
    cnk_schema_output_open(o, '{');
    return outer_has_lost;
}

static inline void cnk_schema_output_record_end(cnk_schema_output *o, bool outer_has_lost) {
    if (o->has_lost && o->style != CNK_SCHEMA_PLAIN) {
        cnk_schema_output_annotation(o, CNK_SCHEMA_LOST);
        cnk_write_bytes(o->to, "true", 4);
    }
    o->has_lost = outer_has_lost;
    cnk_schema_output_close(o, '}');
}

static inline void cnk_schema_output_bytes(cnk_schema_output *o, cnk_text bytes) {
    if (bytes.len > CNK_SCHEMA_JSON_BYTES_MAX) cnk_schema_output_fail(o, CHRONIK_ETOOLARGE);
    cnk_schema_output_hide(o, bytes);
    cnk_write_u8(o->to, '"');
    cnk_base64_write(o->to, CNK_BASE64_STANDARD, bytes.p, bytes.len);
    cnk_write_u8(o->to, '"');
}

#endif
