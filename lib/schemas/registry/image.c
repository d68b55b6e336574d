/* See image.h. A version's parsed schema is the only part that is set later. Threads may parse it at the same time; the
 * first result stays. */
#include "schemas/registry/image.h"

#include "platform/base/error.h"
#include "schemas/registry/version.h"
#include "schemas/schema/schema.h"

cnk_registry_image *cnk_registry_image_ref(cnk_registry_image *image) {
    if (image) atomic_fetch_add(&image->refs, 1);
    return image;
}

void cnk_registry_image_unref(cnk_registry_image *image) {
    size_t it = 0;
    if (!image || atomic_fetch_sub(&image->refs, 1) > 1) return;
    for (size_t i = 0; i < image->count; i++) cnk_registry_version_unref(image->versions[i]);
    for (cnk_registry_settings *s; (s = cnk_map_next(&image->settings, &it));) {
        cnk_free(s->others);
        cnk_free(s->alias);
        cnk_free(s);
    }
    it = 0;
    for (void *keys; (keys = cnk_map_next(&image->odd_keys, &it));) cnk_free(keys);
    cnk_map_free(&image->odd_keys);
    cnk_free(image->contexts);
    cnk_map_free(&image->settings);
    cnk_map_free(&image->by_guid);
    cnk_map_free(&image->by_id);
    cnk_free(image->versions);
    cnk_free(image);
}

/* ---- subjects ----------------------------------------------------------------------------------------------------- */

/* A subject in two pieces. The prefix is empty, or a context. */
typedef struct name {
    cnk_text prefix;
    const char *rest;
} name;

static name whole(const char *subject) { return (name){{"", 0}, subject}; }

static name in_context(const cnk_registry_image *image, size_t i, const char *subject) {
    return (name){cnk_registry_context_at(image->versions[image->contexts[i]]), subject};
}

static name name_of(const cnk_registry_version *from, const cnk_registry_reference *r) {
    return cnk_registry_context_of(r->subject).len ? whole(r->subject)
                                                   : (name){cnk_registry_context_at(from), r->subject};
}

static int compare(const char *subject, name n) {
    const int order = strncmp(subject, n.prefix.p, n.prefix.len);
    return order ? order : strcmp(subject + n.prefix.len, n.rest);
}

static size_t position(const cnk_registry_image *image, name n, int64_t version) {
    size_t low = 0, high = image ? image->count : 0;
    while (low < high) {
        const size_t middle = low + (high - low) / 2;
        const int order = compare(image->versions[middle]->subject, n);
        if (order < 0 || (order == 0 && image->versions[middle]->version < version))
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static cnk_registry_range versions_of(const cnk_registry_image *image, name n) {
    const size_t first = position(image, n, INT64_MIN);
    return (cnk_registry_range){image->versions + first, position(image, n, INT64_MAX) - first};
}

static const cnk_registry_version *by_name(const cnk_registry_image *image, name n, int32_t version) {
    const bool latest = version == CNK_REGISTRY_LATEST;
    if (!image) return NULL;
    for (size_t i = position(image, n, latest ? INT64_MAX : (int64_t)version + 1); i > 0; i--) {
        const cnk_registry_version *v = image->versions[i - 1];
        if (compare(v->subject, n) != 0 || v->version < version) break;
        if (!latest || !v->deleted) return v;
    }
    return NULL;
}

cnk_text cnk_registry_context_of(const char *subject) {
    const char *end = strncmp(subject, ":.", 2) == 0 ? strchr(subject + 2, ':') : NULL;
    return (cnk_text){subject, end ? (size_t)(end + 1 - subject) : 0};
}

size_t cnk_registry_purge_slot(const char *subject) {
    const char *bare = subject + cnk_registry_context_of(subject).len;
    return (size_t)(cnk_hash_bytes(bare, strlen(bare)) % CNK_REGISTRY_PURGE_SLOTS);
}

const char *cnk_registry_plain(const char *subject) {
    while (strncmp(subject, ":.:", 3) == 0) subject += 3;
    return subject;
}

const char *cnk_registry_unaliased(const cnk_registry_image *image, const char *subject) {
    const char *plain = cnk_registry_plain(subject), *alias = cnk_registry_settings_of(image, plain)->alias;
    return alias ? alias : plain;
}

/* The number of contexts in which a reader also looks for this subject. */
static size_t other_contexts(const cnk_registry_image *image, const char *subject) {
    return image && cnk_registry_context_of(subject).len == 0 ? image->context_count : 0;
}

const char *cnk_registry_subject_for(const cnk_registry_image *image, const char *subject) {
    subject = cnk_registry_unaliased(image, subject);
    const cnk_registry_version *v = by_name(image, whole(subject), CNK_REGISTRY_LATEST);
    for (size_t i = 0; !v && i < other_contexts(image, subject); i++)
        v = by_name(image, in_context(image, i, subject), CNK_REGISTRY_LATEST);
    return v ? v->subject : subject;
}

size_t cnk_registry_position(const cnk_registry_image *image, const char *subject, int64_t version) {
    return position(image, whole(subject), version);
}

cnk_registry_range cnk_registry_versions(const cnk_registry_image *image, const char *subject) {
    if (!image) return (cnk_registry_range){NULL, 0};
    return subject ? versions_of(image, whole(subject)) : (cnk_registry_range){image->versions, image->count};
}

const cnk_registry_version *cnk_registry_by_subject(const cnk_registry_image *image, const char *subject,
                                                    int32_t version) {
    return by_name(image, whole(subject), version);
}

const cnk_registry_version *cnk_registry_referred(const cnk_registry_image *image, const cnk_registry_version *from,
                                                  const cnk_registry_reference *reference) {
    return by_name(image, name_of(from, reference), reference->version);
}

bool cnk_registry_refers(const cnk_registry_version *from, const char *subject, int32_t first, int32_t last) {
    for (size_t i = 0; i < from->reference_count; i++) {
        const cnk_registry_reference *r = &from->references[i];
        if (r->version >= first && r->version <= last && compare(subject, name_of(from, r)) == 0) return true;
    }
    return false;
}

const cnk_registry_settings *cnk_registry_settings_of(const cnk_registry_image *image, const char *subject) {
    static const cnk_registry_settings none = {0};
    const cnk_registry_settings *own = image ? cnk_map_get_bytes(&image->settings, subject, strlen(subject) + 1) : NULL;
    return own ? own : &none;
}

/* ---- ids ---------------------------------------------------------------------------------------------------------- */

const cnk_registry_version *cnk_registry_by_id(const cnk_registry_image *image, int32_t id) {
    return image ? cnk_map_get(&image->by_id, cnk_registry_id_key(SIZE_MAX, id)) : NULL;
}

const cnk_registry_version *cnk_registry_by_id_in(const cnk_registry_image *image, cnk_text context, int32_t id) {
    if (!image || context.len == 0) return cnk_registry_by_id(image, id);
    const cnk_registry_version *v =
        cnk_map_get(&image->by_id, cnk_registry_id_key(position(image, (name){context, ""}, INT64_MIN), id));
    return v && cnk_text_equal(cnk_registry_context_at(v), context) ? v : NULL;
}

static const cnk_registry_version *with_id(cnk_registry_range all, int32_t id) {
    for (size_t i = all.count; i-- > 0;)
        if (all.at[i]->id == id) return all.at[i];
    return NULL;
}

const cnk_registry_version *cnk_registry_id_in_subject(const cnk_registry_image *image, int32_t id,
                                                       const char *subject) {
    subject = cnk_registry_unaliased(image, subject);
    const cnk_registry_version *v = with_id(cnk_registry_versions(image, subject), id);
    for (size_t i = 0; !v && i < other_contexts(image, subject); i++)
        v = with_id(versions_of(image, in_context(image, i, subject)), id);
    return v;
}

const cnk_registry_version *cnk_registry_by_id_for(const cnk_registry_image *image, int32_t id, const char *subject) {
    if (!image || !subject) return cnk_registry_by_id(image, id);
    const cnk_registry_version *v = image->context_count ? cnk_registry_id_in_subject(image, id, subject) : NULL;
    return cnk_registry_by_id_in(
        image, v ? cnk_registry_context_at(v) : cnk_registry_context_of(cnk_registry_unaliased(image, subject)), id);
}

const cnk_registry_version *cnk_registry_by_guid(const cnk_registry_image *image, const cnk_uuid *guid) {
    return image ? cnk_map_get_bytes(&image->by_guid, guid, sizeof *guid) : NULL;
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
        const cnk_registry_version *target = cnk_registry_referred(image, v, r);
        references[i].name = cnk_text_of(r->name);
        rc = target ? cached(image, target, depth + 1, err, &references[i].schema)
                    : cnk_error(err, CHRONIK_ENOTFOUND, 0, "it refers to version %d of '%s', which does not exist",
                                (int)r->version, r->subject);
    }
    if (rc == 0)
        to->why.code = cnk_schema_parse_leniently(type, v->text, references, v->reference_count, &to->why, &to->schema);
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
