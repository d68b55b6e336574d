/* See draft.h. A draft shares its base's versions, and copies the list and the settings. */
#include "schemas/registry/draft.h"

#include "schemas/registry/keys.h"

static int reserve(cnk_registry_image *draft, size_t count) {
    return cnk_array_reserve((void **)&draft->versions, &draft->capacity, count, sizeof(cnk_registry_version *));
}

static int inherit(cnk_registry_image *draft, const cnk_registry_image *base) {
    size_t it = 0;
    for (; draft->count < base->count; draft->count++) {
        draft->versions[draft->count] = base->versions[draft->count];
        atomic_fetch_add(&base->versions[draft->count]->refs, 1);
    }
    for (const cnk_registry_settings *from; (from = cnk_map_next(&base->settings, &it));) {
        if (!from->mode && !cnk_registry_has_config(from)) continue;
        cnk_registry_settings *to = cnk_registry_draft_settings(draft, from->subject);
        if (!to) return CHRONIK_ENOMEM;
        *to = *from;
        to->others = from->others ? cnk_strdup(from->others) : NULL;
        to->alias = from->alias ? cnk_strdup(from->alias) : NULL;
        if ((from->others && !to->others) || (from->alias && !to->alias)) return CHRONIK_ENOMEM;
    }
    draft->topic_id = base->topic_id;
    draft->end = base->end;
    draft->last_offset = base->last_offset;
    draft->highest_id = base->highest_id;
    draft->bytes = base->bytes;
    draft->skipped = base->skipped;
    draft->foreign = base->foreign;
    draft->ids_by_context = base->ids_by_context;
    memcpy(draft->purged_ms, base->purged_ms, sizeof draft->purged_ms);
    return cnk_registry_keys_inherit(draft, base);
}

int cnk_registry_draft_new(const cnk_registry_image *base, cnk_registry_image **ret_draft) {
    cnk_registry_image *draft = cnk_calloc(1, sizeof *draft);
    if (!draft) return CHRONIK_ENOMEM;
    atomic_init(&draft->refs, 1);
    if (reserve(draft, base ? base->count + 1 : 1) || (base && inherit(draft, base))) {
        cnk_registry_image_unref(draft);
        return CHRONIK_ENOMEM;
    }
    *ret_draft = draft;
    return 0;
}

static bool holds(const cnk_registry_image *draft, size_t at, const char *subject, int32_t version) {
    return at < draft->count && draft->versions[at]->version == version &&
           strcmp(draft->versions[at]->subject, subject) == 0;
}

static void release(cnk_registry_image *draft, size_t at) {
    draft->bytes -= draft->versions[at]->bytes;
    cnk_registry_version_unref(draft->versions[at]);
}

int cnk_registry_draft_put(cnk_registry_image *draft, const cnk_registry_version *version) {
    cnk_registry_version *v = reserve(draft, draft->count + 1) ? NULL : cnk_registry_version_copy(version);
    if (!v) return CHRONIK_ENOMEM;
    const size_t at = cnk_registry_position(draft, v->subject, v->version);
    if (holds(draft, at, v->subject, v->version))
        release(draft, at);
    else
        memmove(draft->versions + at + 1, draft->versions + at, (draft->count++ - at) * sizeof(cnk_registry_version *));
    draft->versions[at] = v;
    draft->bytes += v->bytes;
    return 0;
}

void cnk_registry_draft_remove(cnk_registry_image *draft, const char *subject, int32_t version) {
    const size_t at = cnk_registry_position(draft, subject, version);
    if (!holds(draft, at, subject, version)) return;
    release(draft, at);
    memmove(draft->versions + at, draft->versions + at + 1, (--draft->count - at) * sizeof(cnk_registry_version *));
}

cnk_registry_settings *cnk_registry_draft_settings(cnk_registry_image *draft, const char *subject) {
    const size_t size = strlen(subject) + 1;
    cnk_registry_settings *s = cnk_map_get_bytes(&draft->settings, subject, size);
    if (s || !(s = cnk_calloc(1, sizeof *s + size))) return s;
    memcpy(s->subject, subject, size);
    if (cnk_map_put_bytes(&draft->settings, s->subject, size, s) == 0) return s;
    cnk_free(s);
    return NULL;
}

/* Among a context's versions with one id, the oldest record counts. So a stray record cannot give an id another meaning. */
static int index_id(cnk_registry_image *draft, size_t context, cnk_registry_version *v) {
    const uint64_t key = cnk_registry_id_key(context, v->id);
    const cnk_registry_version *other = cnk_map_get(&draft->by_id, key);
    const bool guest = v->context_len > 0, other_guest = other && other->context_len > 0;
    const bool wins = !other || (guest == other_guest ? v->offset < other->offset : other_guest);
    return wins ? cnk_map_put(&draft->by_id, key, v) : 0;
}

static int index_context(cnk_registry_image *draft, size_t at, size_t *capacity) {
    cnk_registry_version *v = draft->versions[at];
    if (at == 0 || !cnk_text_equal(cnk_registry_context_at(v), cnk_registry_context_at(draft->versions[at - 1]))) {
        if (cnk_array_reserve((void **)&draft->contexts, capacity, draft->context_count + 1, sizeof *draft->contexts))
            return CHRONIK_ENOMEM;
        draft->contexts[draft->context_count++] = at;
    }
    return index_id(draft, draft->contexts[draft->context_count - 1], v);
}

int cnk_registry_draft_finish(cnk_registry_image *draft) {
    size_t capacity = 0;
    for (size_t i = 0; i < draft->count; i++) {
        cnk_registry_version *v = draft->versions[i];
        draft->has_moved |= v->moved;
        if (v->context_len > 0 && index_context(draft, i, &capacity)) return CHRONIK_ENOMEM;
        if ((v->context_len == 0 || !draft->ids_by_context) && index_id(draft, SIZE_MAX, v)) return CHRONIK_ENOMEM;
        const cnk_registry_version *other = cnk_registry_by_guid(draft, &v->guid);
        if ((!other || v->offset < other->offset) && cnk_map_put_bytes(&draft->by_guid, &v->guid, sizeof v->guid, v))
            return CHRONIK_ENOMEM;
    }
    return 0;
}
