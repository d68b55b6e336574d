/* See rights.h. */
#include "schemas/registry/rights.h"

#include "platform/base/mem.h"

bool cnk_registry_may_describe(const cnk_permit *permit, const char *subject) {
    return cnk_permit_allows(permit, CNK_RIGHT_DESCRIBE, cnk_shard_topic_of_subject(cnk_text_of(subject)));
}

static bool has_same_schema(const cnk_registry_version *a, const cnk_registry_version *b) {
    if (a->id == b->id && cnk_text_equal(cnk_registry_context_at(a), cnk_registry_context_at(b))) return true;
    return a->hash == b->hash && cnk_uuid_equal(&a->guid, &b->guid);
}

bool cnk_registry_may_resolve(const cnk_permit *permit, const cnk_registry_image *image,
                              const cnk_registry_version *version) {
    const cnk_registry_range all = cnk_registry_versions(image, NULL);
    if (!permit->confined || cnk_registry_may_describe(permit, version->subject)) return true;

    for (size_t i = 0; i < all.count; i++)
        if (has_same_schema(all.at[i], version) && cnk_registry_may_describe(permit, all.at[i]->subject)) return true;
    return false;
}

/* Follows the references of the versions that the user may describe. Each version enters `pending` once. */
static bool reaches(const cnk_permit *permit, const cnk_registry_image *image, const cnk_registry_version *sought,
                    bool *seen, size_t *pending) {
    size_t count = 0;
    for (size_t i = 0; i < image->count; i++) {
        const cnk_registry_version *v = image->versions[i];
        seen[i] = v->reference_count > 0 && (!permit->confined || cnk_registry_may_describe(permit, v->subject));
        if (seen[i]) pending[count++] = i;
    }

    while (count > 0) {
        const cnk_registry_version *from = image->versions[pending[--count]];
        for (size_t i = 0; i < from->reference_count; i++) {
            const cnk_registry_version *to = cnk_registry_referred(image, from, &from->references[i]);
            if (!to) continue;
            if (to == sought) return true;

            const size_t at = cnk_registry_position(image, to->subject, to->version);
            if (!seen[at]) pending[count++] = at;
            seen[at] = true;
        }
    }
    return false;
}

int cnk_registry_is_referred(const cnk_permit *permit, const cnk_registry_image *image,
                             const cnk_registry_version *version) {
    bool *seen = cnk_calloc(image->count, sizeof *seen);
    size_t *pending = cnk_calloc(image->count, sizeof *pending);
    const int rc = seen && pending ? reaches(permit, image, version, seen, pending) : CHRONIK_ENOMEM;

    cnk_free(seen);
    cnk_free(pending);
    return rc;
}
