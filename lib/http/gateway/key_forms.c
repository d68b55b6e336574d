/* See key_forms.h. */
#include "http/gateway/key_forms.h"

#include "schemas/registry/image.h"

static cnk_registry_range versions_of(const cnk_gateway_schema *s) {
    if (!s->subject || !s->image) return (cnk_registry_range){0};
    return cnk_registry_versions(s->image,
                                 s->version ? s->version->subject : cnk_registry_subject_for(s->image, s->subject));
}

size_t cnk_gateway_key_versions(const cnk_gateway_schema *s) { return versions_of(s).count; }

int cnk_gateway_key_forms(const cnk_gateway_schema *s, cnk_text key, cnk_arena *arena, cnk_text *ret_forms,
                          size_t *ret_count) {
    const cnk_registry_range versions = versions_of(s);
    size_t count = 0;
    ret_forms[count++] = key;

    for (size_t i = 0; i < versions.count; i++) {
        cnk_gateway_encoder encoder = {.id = versions.at[i]->id, .takes_words = true};
        chronik_error why = CHRONIK_ERROR_INIT;
        const void *bytes = key.p;
        size_t len = key.len;

        int rc = cnk_registry_schema(s->image, versions.at[i], &why, &encoder.schema);
        if (rc == 0) rc = cnk_gateway_encode(&encoder, arena, &why, &bytes, &len);
        if (rc == CHRONIK_ENOMEM) return rc;
        if (rc == 0) ret_forms[count++] = (cnk_text){bytes, len};
    }

    *ret_count = count;
    return 0;
}
