/* A text lacks the Protobuf type, the branch of a top-level union, and the version that is part of a key's bytes.
 * The original has them. Its id may be another registry's, so its payload is kept only if it decodes to the text. */
#include "schemas/routes/encode_text.h"

#include "platform/base/error.h"
#include "platform/base/json.h"
#include "platform/http/server.h"
#include "schemas/decode/decode.h"
#include "schemas/schema/schema.h"

typedef struct source {
    const cnk_registry_version *version; /* NULL: it names none that this image has */
    const cnk_schema *schema;            /* NULL: likewise, or that one is invalid */
    cnk_text payload;                    /* with Protobuf's indexes; null: there are no bytes */
    cnk_text indexes;                    /* of the header; null: no header names a schema */
} source;

typedef struct reading {
    bool fits, is_string, is_same;
} reading;

static bool is_avro(const cnk_registry_version *v) { return strcmp(v->type, "AVRO") == 0; }

static bool is_union(const cnk_registry_version *v) {
    return is_avro(v) && v->text.p[strspn(v->text.p, " \t\r\n")] == '[';
}

static int begin_frame(const cnk_rest_target *t, cnk_writer *to) {
    cnk_writer_free(to);
    cnk_writer_growing(to, CNK_HTTP_CONTENT_MAX);
    cnk_write_u8(to, 0);
    cnk_write_be32(to, (uint32_t)t->version->id);
    return to->error;
}

int cnk_rest_encode_json(const cnk_rest_target *t, cnk_text json, cnk_writer *to, chronik_error *err) {
    const cnk_schema *schema = NULL;
    int rc = cnk_registry_schema(t->image, t->version, err, &schema);
    if (!rc) rc = begin_frame(t, to);
    return rc ? rc : cnk_schema_encode(schema, t->message ? t->message : "", true, json, to, err);
}

static int encode_string(const cnk_rest_target *t, cnk_text text, cnk_writer *to, chronik_error *err) {
    cnk_writer quoted;
    cnk_writer_growing(&quoted, 0);
    cnk_json_write(&quoted, text.p, text.len);
    const cnk_text json = {(const char *)quoted.data, quoted.len};
    const int rc = quoted.error ? quoted.error : cnk_rest_encode_json(t, json, to, err);
    cnk_writer_free(&quoted);
    return rc;
}

static char first_of(cnk_text text) { return text.p[strspn(text.p, " \t")]; }

/* Avro's single string has no quotes. An object that does not fit a union never becomes that union's string. */
static int encode_alone(const cnk_rest_target *t, cnk_text text, cnk_writer *to, chronik_error *err) {
    const char first = first_of(text);
    const bool has_quotes = is_avro(t->version) && first == '"';
    int rc = has_quotes ? CHRONIK_EINVAL : cnk_rest_encode_json(t, text, to, err);
    if (rc != CHRONIK_EINVAL || !is_avro(t->version) || (is_union(t->version) && (first == '{' || first == '[')))
        return rc;
    rc = encode_string(t, text, to, NULL);
    return rc == CHRONIK_EINVAL && has_quotes ? cnk_rest_encode_json(t, text, to, err) : rc;
}

static const cnk_registry_version *version_named(const cnk_rest_target *t, const cnk_decode_name *name) {
    cnk_uuid guid;
    if (name->kind == CNK_DECODE_BY_ID)
        return cnk_registry_by_id_for(t->image, (int32_t)cnk_load_be32(name->bytes), t->version->subject);
    memcpy(guid.bytes, name->bytes, sizeof guid.bytes);
    return cnk_registry_by_guid(t->image, &guid);
}

/* The payload lives in `room`. */
static int read_source(const cnk_rest_target *t, const cnk_rest_original *o, cnk_writer *room, source *ret) {
    const cnk_record_header header = {.key = (const uint8_t *)"__key_schema_id",
                                      .key_len = sizeof "__key_schema_id" - 1,
                                      .value = (const uint8_t *)o->header.p,
                                      .value_len = (int32_t)o->header.len};
    const cnk_record record = {.key = (const uint8_t *)o->bytes.p, .key_len = (int32_t)o->bytes.len};
    cnk_decode_frame frames[CNK_DECODE_PARTS] = {0}, *frame = &frames[CNK_DECODE_KEY];
    frame->data = o->bytes;
    const bool is_named = cnk_decode_header(&header, CNK_DECODE_KEY, frame) || cnk_decode_frames(&record, frames);
    if (frame->indexes.p) frame->data = o->bytes;
    if (frame->indexes.len) cnk_write_bytes(room, frame->indexes.p, frame->indexes.len);
    if (frame->data.len) cnk_write_bytes(room, frame->data.p, frame->data.len);
    *ret = (source){.version = is_named ? version_named(t, &frame->name) : NULL, .indexes = frame->indexes};
    if (ret->version && !cnk_registry_may_resolve(t->permit, t->image, ret->version)) ret->version = NULL;
    if (o->bytes.p) ret->payload = (cnk_text){room->len ? (const char *)room->data : "", room->len};
    if (ret->version && cnk_registry_schema(t->image, ret->version, NULL, &ret->schema) == CHRONIK_ENOMEM)
        return CHRONIK_ENOMEM;
    return room->error;
}

/* The plain style is left out: a text without its members with an @ is an edited one. Returns 0 or ENOMEM. */
static int read_as(const cnk_schema *schema, cnk_text payload, cnk_text text, reading *ret) {
    int rc = 0;
    *ret = (reading){0};
    for (int style = 0; schema && payload.p && !rc && !ret->is_same && style < CNK_SCHEMA_PLAIN; style++) {
        cnk_writer json;
        cnk_writer_growing(&json, 0);
        rc = cnk_schema_json_as(schema, (cnk_schema_style)style, NULL, payload, NULL, &json);
        if (!rc) {
            cnk_text shown = {(const char *)json.data, json.len};
            ret->fits = true;
            ret->is_string = cnk_schema_type_of(schema) == CNK_SCHEMA_AVRO && *shown.p == '"';
            if (ret->is_string) shown.len = cnk_json_unescape((cnk_text){shown.p + 1, shown.len - 2}, json.data);
            ret->is_same = cnk_text_equal(shown, text);
        }
        cnk_writer_free(&json);
    }
    return rc == CHRONIK_ENOMEM ? rc : 0;
}

static int encode_union(const cnk_rest_target *t, cnk_text text, reading was, cnk_writer *to, chronik_error *err) {
    if (was.is_string && was.is_same) return encode_string(t, text, to, err);
    if (was.is_string && first_of(text) != '{' && !encode_string(t, text, to, NULL)) return 0;
    if (!was.fits && !strchr("\"{[", first_of(text)) && !encode_string(t, text, to, NULL) &&
        !cnk_rest_encode_json(t, text, to, NULL))
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "it fits two branches, and no stored bytes tell which. Name one, as in {\"string\":\"5\"}");
    return encode_alone(t, text, to, err);
}

static int encode_as(cnk_rest_target t, cnk_text text, const source *s, cnk_writer *to, chronik_error *err) {
    const cnk_schema *schema = NULL;
    reading was = {0}, now = {0};
    int rc = cnk_registry_schema(t.image, t.version, err, &schema);
    if (!rc) rc = read_as(schema, s->payload, text, &now);
    if (!rc && s->schema != schema) rc = read_as(s->schema, s->payload, text, &was);
    if (rc) return rc;
    const cnk_text indexes = s->indexes.p ? s->indexes : s->payload;
    const char *type = indexes.len ? cnk_schema_message_of(schema, indexes.p, indexes.len) : "";
    if (!t.message && indexes.len && (s->schema || now.fits))
        t.message = cnk_schema_message_of(s->schema ? s->schema : schema, indexes.p, indexes.len);
    const bool is_same_type = !*type || (t.message && strcmp(t.message, type) == 0);
    if (now.is_same && is_same_type && (!was.fits || was.is_string == now.is_string)) {
        if (!begin_frame(&t, to) && s->payload.len) cnk_write_bytes(to, s->payload.p, s->payload.len);
        return to->error;
    }
    if (s->payload.p && is_union(t.version)) return encode_union(&t, text, was.fits ? was : now, to, err);
    return encode_alone(&t, text, to, err);
}

/* Takes the frame off, if the header says the same. */
static bool strip_frame(const source *s, cnk_writer *w) {
    const size_t len = CNK_SCHEMA_FRAME_BYTES + s->indexes.len;
    if (!s->indexes.p || !s->schema || w->len < len || (int32_t)cnk_load_be32(w->data + 1) != s->version->id ||
        memcmp(w->data + CNK_SCHEMA_FRAME_BYTES, s->indexes.p, s->indexes.len) != 0 ||
        (s->indexes.len > 0) != (cnk_schema_type_of(s->schema) == CNK_SCHEMA_PROTOBUF))
        return false;
    memmove(w->data, w->data + len, w->len - len);
    w->len -= len;
    return true;
}

int cnk_rest_encode_text(const cnk_rest_target *target, cnk_text text, const cnk_rest_original *original,
                         cnk_writer *to, chronik_error *err, bool *ret_is_bare) {
    cnk_rest_target t = *target;
    cnk_writer room;
    source s;
    cnk_writer_growing(&room, 0);
    if (!t.message) t.message = original->message;
    int rc = read_source(&t, original, &room, &s);
    /* A key's bytes decide its partition and its compaction, so it keeps its version of the subject if it fits that. */
    cnk_rest_target own = t;
    own.version = t.part == CNK_DECODE_KEY && t.subject && s.version
                      ? cnk_registry_id_in_subject(t.image, s.version->id, t.subject)
                      : NULL;
    if (!rc) {
        rc = own.version ? encode_as(own, text, &s, to, NULL) : CHRONIK_EINVAL;
        if (rc && rc != CHRONIK_ENOMEM) rc = encode_as(t, text, &s, to, err);
    }
    *ret_is_bare = !rc && strip_frame(&s, to);
    cnk_writer_free(&room);
    return rc;
}
