/* See key_forms.h. */
#include "http/gateway/key_forms.h"

#include "schemas/registry/image.h"
#include "schemas/schema/resolve.h"

static cnk_registry_range versions_of(const cnk_gateway_schema *s) {
    if (!s->subject || !s->image) return (cnk_registry_range){0};
    return cnk_registry_versions(s->image,
                                 s->version ? s->version->subject : cnk_registry_subject_for(s->image, s->subject));
}

size_t cnk_gateway_key_versions(const cnk_gateway_schema *s) { return versions_of(s).count; }

typedef struct form {
    cnk_gateway_encoder encoder;
    cnk_text bytes; /* with their frame; p NULL: the key does not fit the version */
} form;

static int encode(const cnk_gateway_encoder *encoder, cnk_text json, cnk_arena *arena, cnk_text *ret_bytes) {
    const void *bytes = json.p;
    size_t len = json.len;

    const int rc = cnk_gateway_encode(encoder, arena, NULL, &bytes, &len);
    if (rc == 0) *ret_bytes = (cnk_text){bytes, len};
    return rc;
}

/* Reads a form as a consumer with another version does, and encodes the result by that version. The plain style drops the
 * Protobuf fields that the version lacks. */
static int convert(const form *from, const form *like, cnk_arena *arena, form *ret_form) {
    const cnk_schema *schema = like->encoder.schema;
    cnk_schema *reader = cnk_schema_resolve(schema, from->encoder.schema, false);
    if (!reader) return CHRONIK_ENOMEM;

    const cnk_schema_style style =
        cnk_schema_type_of(schema) == CNK_SCHEMA_AVRO ? CNK_SCHEMA_ANNOTATED : CNK_SCHEMA_PLAIN;
    const cnk_text payload = {from->bytes.p + CNK_SCHEMA_FRAME_BYTES, from->bytes.len - CNK_SCHEMA_FRAME_BYTES};
    cnk_writer json;
    cnk_writer_growing(&json, 0);
    *ret_form = (form){.encoder = {.schema = schema, .id = like->encoder.id}};

    int rc = cnk_schema_json_as(reader, style, NULL, payload, NULL, &json);
    if (rc == 0)
        rc = encode(&ret_form->encoder, (cnk_text){(const char *)json.data, json.len}, arena, &ret_form->bytes);

    cnk_writer_free(&json);
    cnk_schema_unref(reader);
    return rc;
}

/* A key may have fields that an earlier version lacks. It names the record of that version which a later version reads as this
 * key, so those fields must have their defaults. The newest version that can read the record decides. Returns 0 or ENOMEM. */
static int find_earlier(const form *earlier, const form *newest, cnk_arena *arena, cnk_text *ret_bytes) {
    const cnk_schema_type type = cnk_schema_type_of(earlier->encoder.schema);

    for (const form *later = newest; later > earlier && type != CNK_SCHEMA_JSON; later--) {
        if (!later->bytes.p || cnk_schema_type_of(later->encoder.schema) != type) continue;

        form narrowed, widened, whole;
        int rc = convert(later, earlier, arena, &narrowed);
        if (rc == 0) rc = convert(&narrowed, later, arena, &widened);
        if (rc == 0) rc = convert(later, later, arena, &whole);

        if (rc == 0 && cnk_text_equal(widened.bytes, whole.bytes)) *ret_bytes = narrowed.bytes;
        if (rc == 0 || rc == CHRONIK_ENOMEM) return rc;
    }
    return 0;
}

int cnk_gateway_key_forms(const cnk_gateway_schema *s, cnk_text key, cnk_arena *arena, cnk_text *ret_forms,
                          size_t *ret_count) {
    const cnk_registry_range versions = versions_of(s);
    form *forms = cnk_calloc(versions.count + 1, sizeof *forms);
    if (!forms) return CHRONIK_ENOMEM;

    size_t count = 0;
    int rc = 0;
    ret_forms[count++] = key;

    for (size_t i = versions.count; rc != CHRONIK_ENOMEM && i-- > 0;) {
        form *f = &forms[i];
        chronik_error why = CHRONIK_ERROR_INIT;
        f->encoder = (cnk_gateway_encoder){.id = versions.at[i]->id, .takes_words = true};
        rc = cnk_registry_schema(s->image, versions.at[i], &why, &f->encoder.schema);
        if (rc != 0) continue;

        rc = encode(&f->encoder, key, arena, &f->bytes);
        cnk_text bytes = f->bytes;
        if (rc == CHRONIK_EPROTO) rc = find_earlier(f, &forms[versions.count - 1], arena, &bytes);
        if (bytes.p) ret_forms[count++] = bytes;
    }

    cnk_free(forms);
    *ret_count = count;
    return rc == CHRONIK_ENOMEM ? rc : 0;
}
