/* See image.h. A version's parsed schema is the only part that is set later. Threads may parse it at the same time; the
 * first result stays. */
#include "registry/image.h"

#include "base/error.h"
#include "registry/version.h"
#include "schema/schema.h"

cnk_registry_image *cnk_registry_image_ref(cnk_registry_image *image) {
    if (image) atomic_fetch_add(&image->refs, 1);
    return image;
}

void cnk_registry_image_unref(cnk_registry_image *image) {
    size_t it = 0;
    if (!image || atomic_fetch_sub(&image->refs, 1) > 1) return;
    for (size_t i = 0; i < image->count; i++) cnk_registry_version_unref(image->versions[i]);
    for (void *settings; (settings = cnk_map_next(&image->settings, &it));) cnk_free(settings);
    cnk_map_free(&image->settings);
    cnk_map_free(&image->by_guid);
    cnk_map_free(&image->by_id);
    cnk_free(image->versions);
    cnk_free(image);
}

const cnk_registry_version *cnk_registry_by_id(const cnk_registry_image *image, int32_t id) {
    return image ? cnk_map_get(&image->by_id, (uint32_t)id) : NULL;
}

const cnk_registry_version *cnk_registry_by_guid(const cnk_registry_image *image, const cnk_uuid *guid) {
    return image ? cnk_map_get_bytes(&image->by_guid, guid, sizeof *guid) : NULL;
}

size_t cnk_registry_position(const cnk_registry_image *image, const char *subject, int64_t version) {
    size_t low = 0, high = image ? image->count : 0;
    while (low < high) {
        const size_t middle = low + (high - low) / 2;
        const int order = strcmp(image->versions[middle]->subject, subject);
        if (order < 0 || (order == 0 && image->versions[middle]->version < version))
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

cnk_registry_range cnk_registry_versions(const cnk_registry_image *image, const char *subject) {
    if (!image) return (cnk_registry_range){NULL, 0};
    if (!subject) return (cnk_registry_range){image->versions, image->count};
    const size_t first = cnk_registry_position(image, subject, INT64_MIN);
    return (cnk_registry_range){image->versions + first, cnk_registry_position(image, subject, INT64_MAX) - first};
}

const cnk_registry_version *cnk_registry_by_subject(const cnk_registry_image *image, const char *subject,
                                                    int32_t version) {
    const bool latest = version == CNK_REGISTRY_LATEST;
    if (!image) return NULL;
    for (size_t i = cnk_registry_position(image, subject, latest ? INT64_MAX : (int64_t)version + 1); i > 0; i--) {
        const cnk_registry_version *v = image->versions[i - 1];
        if (strcmp(v->subject, subject) != 0 || v->version < version) break;
        if (!latest || !v->deleted) return v;
    }
    return NULL;
}

const cnk_registry_settings *cnk_registry_settings_of(const cnk_registry_image *image, const char *subject) {
    static const cnk_registry_settings none = {0};
    const cnk_registry_settings *own = image ? cnk_map_get_bytes(&image->settings, subject, strlen(subject) + 1) : NULL;
    return own ? own : &none;
}

/* ---- parsing ------------------------------------------------------------------------------------------------------ */

static int cached(const cnk_registry_image *image, const cnk_registry_version *v, int depth, chronik_error *err,
                  cnk_schema **ret_schema);

/* An invalid text is no error here: it stays invalid, whereas a later image may mend a reference. */
static int parse(const cnk_registry_image *image, const cnk_registry_version *v, int depth, chronik_error *err,
                 cnk_registry_parsed *to) {
    cnk_schema_type type;
    *to = (cnk_registry_parsed){.why = CHRONIK_ERROR_INIT};
    if (!cnk_schema_type_read(cnk_text_of(v->type), &type))
        return cnk_error(err, CHRONIK_EINVAL, 0, "the schemaType '%s' is not AVRO, PROTOBUF or JSON", v->type);
    if (v->reference_count + (size_t)depth > CNK_SCHEMA_REFERENCES_MAX)
        return cnk_error(err, CHRONIK_ETOOLARGE, 0, "it has more than %d references, or they form a cycle",
                         CNK_SCHEMA_REFERENCES_MAX);
    cnk_schema_reference *references = cnk_calloc(v->reference_count + 1, sizeof *references);
    if (!references) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < v->reference_count; i++) {
        const cnk_registry_reference *r = &v->references[i];
        const cnk_registry_version *target = cnk_registry_by_subject(image, r->subject, r->version);
        references[i].name = cnk_text_of(r->name);
        rc = target ? cached(image, target, depth + 1, err, &references[i].schema)
                    : cnk_error(err, CHRONIK_ENOTFOUND, 0, "it refers to version %d of '%s', which does not exist",
                                (int)r->version, r->subject);
    }
    if (rc == 0) to->why.code = cnk_schema_parse(type, v->text, references, v->reference_count, &to->why, &to->schema);
    cnk_free(references);
    return to->why.code == CHRONIK_ENOMEM ? cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory") : rc;
}

static int result_of(const cnk_registry_parsed *parsed, chronik_error *err, cnk_schema **ret_schema) {
    if (!parsed->schema) return cnk_error_because(err, parsed->why.code, &parsed->why);
    *ret_schema = parsed->schema;
    return 0;
}

static int cached(const cnk_registry_image *image, const cnk_registry_version *v, int depth, chronik_error *err,
                  cnk_schema **ret_schema) {
    cnk_registry_parsed *_Atomic *slot = &((cnk_registry_version *)v)->parsed;
    cnk_registry_parsed *first = atomic_load(slot);
    if (first) return result_of(first, err, ret_schema);
    cnk_registry_parsed *own = cnk_malloc(sizeof *own);
    if (!own) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    const int rc = parse(image, v, depth, err, own);
    if (rc || !atomic_compare_exchange_strong(slot, &first, own)) {
        cnk_schema_unref(own->schema);
        cnk_free(own);
    }
    return rc ? rc : result_of(atomic_load(slot), err, ret_schema);
}

int cnk_registry_schema(const cnk_registry_image *image, const cnk_registry_version *v, chronik_error *err,
                        const cnk_schema **ret_schema) {
    cnk_schema *schema = NULL;
    const int rc = cached(image, v, 0, err, &schema);
    if (rc == 0) *ret_schema = schema;
    return rc;
}

int cnk_registry_parse(const cnk_registry_image *image, const cnk_registry_version *v, chronik_error *err,
                       cnk_schema **ret_schema) {
    cnk_registry_parsed parsed;
    const int rc = parse(image, v, 0, err, &parsed);
    return rc ? rc : result_of(&parsed, err, ret_schema);
}
