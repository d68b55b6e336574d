/* chronik_schemas_check_move: loads another registry's records as a node does, and lists what a move would change. */
#include <stdarg.h>
#include <stdio.h>

#include <chronik/admin.h>

#include "platform/base/error.h"
#include "schemas/registry/api_config.h"
#include "schemas/registry/likeness.h"
#include "schemas/registry/routes.h"
#include "schemas/schema/schema.h"

enum { FINDING_BYTES = 1024, KEY_SHOWN_BYTES = 200 };

typedef struct survey {
    void (*finding)(void *arg, const char *subject, int32_t version, const char *text);
    void *arg;
    cnk_registry_image *image;
    /* A draft of what Karapace treats otherwise after a permanent delete. It has the versions whose ids Karapace still
     * serves, numbered by those ids, and the levels that Karapace has forgotten. */
    cnk_registry_image *deleted;
    cnk_arena scratch;
    int count;
} survey;

CHRONIK_PRINTF(4, 5) static void report(survey *s, const char *subject, int32_t version, const char *format, ...) {
    char text[FINDING_BYTES];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    if (s->count < INT32_MAX) s->count++;
    s->finding(s->arg, subject, version, text);
}

/* Call it before the record is applied. Only Karapace's tombstones are empty instead of null. */
static int note_deletion(survey *s, const chronik_record *r) {
    const cnk_json_value *key = NULL;
    const bool fits = r->key && r->key_len <= CNK_REGISTRY_BATCH_BYTES_MAX;
    const int rc = fits ? cnk_json_tree(r->key, r->key_len, &s->scratch, NULL, &key) : CHRONIK_EINVAL;
    if (rc) return rc == CHRONIK_ENOMEM ? rc : 0;
    const cnk_json_value *type = cnk_json_member(key, "keytype");
    const char *subject = cnk_registry_plain(cnk_registry_member_text(key, "subject")), *level = NULL;
    if (cnk_json_is(type, "SCHEMA") && r->value && r->value_len == 0 && subject[0]) {
        const int32_t number = cnk_registry_member_number(key, "version");
        const cnk_registry_version *v = number > 0 ? cnk_registry_by_subject(s->image, subject, number) : NULL;
        if (v) {
            const cnk_registry_version gone = {
                .subject = subject, .version = v->id, .type = "", .text = {"", 0}, .metadata = "", .rule_set = ""};
            if (cnk_registry_draft_put(s->deleted, &gone)) return CHRONIK_ENOMEM;
        }
        if (cnk_registry_versions(s->image, subject).count > (v ? 1u : 0u)) return 0;
        level = cnk_registry_settings_of(s->image, subject)->level;
    } else if (!cnk_json_is(type, "CONFIG")) {
        return 0;
    }
    cnk_registry_settings *forgotten = cnk_registry_draft_settings(s->deleted, subject);
    if (forgotten) forgotten->level = level;
    return forgotten ? 0 : CHRONIK_ENOMEM;
}

static void check_deletions(survey *s) {
    size_t it = 0;
    for (size_t i = 0; i < s->deleted->count; i++) {
        const cnk_registry_version *v = s->deleted->versions[i];
        if (!cnk_registry_by_id(s->image, v->version))
            report(s, v->subject, 0,
                   "Karapace still serves the permanently deleted id %d, and Chronik does not. If records have it, "
                   "save its schema, and import it after the move.",
                   (int)v->version);
    }
    for (const cnk_registry_settings *old; (old = cnk_map_next(&s->deleted->settings, &it));)
        if (old->level)
            report(s, old->subject, 0,
                   "Karapace forgot the level %s when the subject was deleted permanently, but it holds in Chronik. "
                   "Delete the subject's config, or set the level that you want.",
                   old->level);
}

static int load(survey *s, const chronik_record *(*next)(void *arg)) {
    for (const chronik_record *r; (r = next(s->arg));) {
        const uint64_t skipped = s->image->skipped;
        if (r->size < sizeof *r) return CHRONIK_EINVAL;
        if (note_deletion(s, r) || cnk_registry_record_apply(s->image, r, &s->scratch)) return CHRONIK_ENOMEM;
        if (s->image->skipped == skipped) continue;
        const size_t len = !r->key ? 0 : r->key_len < KEY_SHOWN_BYTES ? r->key_len : KEY_SHOWN_BYTES;
        report(s, "", 0, "Chronik cannot use the record at offset %lld, and passes over it. Its key is '%.*s'.",
               (long long)r->offset, (int)len, len ? (const char *)r->key : "");
    }
    if (s->image->count >= CNK_REGISTRY_VERSIONS_MAX || s->image->bytes >= CNK_REGISTRY_BYTES_MAX)
        report(s, "", 0, "New versions are refused, because the registry holds at most %d versions and %d MiB.",
               CNK_REGISTRY_VERSIONS_MAX, CNK_REGISTRY_BYTES_MAX >> 20);
    return cnk_registry_draft_finish(s->image);
}

/* Two registries may have stored one schema in different forms. Returns 1, 0 or ENOMEM. */
static int differs(const survey *s, const cnk_registry_version *v, const cnk_registry_version *other) {
    uint64_t first = 0, second = 0;
    if (!other || other->hash == v->hash) return 0;
    if (cnk_registry_likeness_of(s->image, v, &first) || cnk_registry_likeness_of(s->image, other, &second))
        return CHRONIK_ENOMEM;
    return first != second;
}

static int check_id(survey *s, const cnk_registry_version *v) {
    const cnk_registry_version *other = cnk_registry_by_id_in(s->image, cnk_registry_context_at(v), v->id);
    int rc = differs(s, v, other);
    if (rc > 0)
        report(s, v->subject, v->version, "Its id %d gives another schema, that of version %d of '%s'.", (int)v->id,
               (int)other->version, other->subject);
    if (rc != 0 || v->context_len == 0) return rc < 0 ? rc : 0;
    other = cnk_registry_by_id_for(s->image, v->id, v->subject + v->context_len);
    rc = differs(s, v, other);
    if (rc > 0)
        report(s, v->subject, v->version,
               "Searches, SQL and validation know no context, and read its topic's id %d as version %d of '%s'.",
               (int)v->id, (int)other->version, other->subject);
    return rc < 0 ? rc : 0;
}

static int check_version(survey *s, const cnk_registry_version *v, bool first) {
    chronik_error why = CHRONIK_ERROR_INIT;
    cnk_schema *schema = NULL;
    const int rc = cnk_registry_parse(s->image, v, &why, &schema);
    cnk_schema_unref(schema);
    if (rc == CHRONIK_ENOMEM) return rc;
    if (first && !cnk_registry_is_subject(cnk_text_of(v->subject)))
        report(s, v->subject, 0,
               "No request can name this subject: it may have %d bytes of UTF-8, and no control characters.",
               CNK_REGISTRY_SUBJECT_BYTES_MAX);
    if (rc)
        report(s, v->subject, v->version,
               "Chronik serves this schema, but cannot read its records or check a successor against it: %s.",
               why.text);
    if (v->rule_set[0] && v == cnk_registry_by_subject(s->image, v->subject, CNK_REGISTRY_LATEST))
        report(s, v->subject, v->version,
               "Clients get its ruleSet, but new versions are refused, since they would lose it.");
    return check_id(s, v);
}

static int check_settings(survey *s, const cnk_registry_settings *settings) {
    const cnk_json_value *others = NULL;
    if (settings->unknown_mode)
        report(s, settings->subject, 0, "Its mode is unknown to Chronik, and counts as READONLY.");
    const int rc =
        settings->others ? cnk_json_tree(settings->others, strlen(settings->others), &s->scratch, NULL, &others) : 0;
    for (const cnk_json_value *m = others ? others->first : NULL; m; m = m->next)
        if (cnk_registry_is_unapplied(m))
            report(s, settings->subject, 0,
                   "The %ssetting '%s' is kept, but Chronik cannot apply it, and so refuses new versions.",
                   settings->subject[0] ? "" : "global ", m->name.p);
    cnk_arena_reset(&s->scratch);
    return rc;
}

static int check_image(survey *s) {
    const cnk_registry_range all = cnk_registry_versions(s->image, NULL);
    size_t it = 0;
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < all.count; i++)
        rc = check_version(s, all.at[i], i == 0 || strcmp(all.at[i]->subject, all.at[i - 1]->subject) != 0);
    for (const cnk_registry_settings *settings; rc == 0 && (settings = cnk_map_next(&s->image->settings, &it));)
        rc = check_settings(s, settings);
    return rc;
}

int chronik_schemas_check_move(const chronik_record *(*next)(void *arg),
                               void (*finding)(void *arg, const char *subject, int32_t version, const char *text),
                               void *arg, chronik_error *err) {
    survey s = {.finding = finding, .arg = arg};
    if (!next || !finding) return cnk_error(err, CHRONIK_EINVAL, 0, "a callback is NULL");
    cnk_arena_init(&s.scratch, CNK_REGISTRY_ARENA_CHUNK_BYTES, 0);
    int rc = cnk_registry_draft_new(NULL, &s.image);
    if (rc == 0) rc = cnk_registry_draft_new(NULL, &s.deleted);
    if (rc == 0) rc = load(&s, next);
    if (rc == 0) rc = check_image(&s);
    if (rc == 0) check_deletions(&s);
    cnk_registry_image_unref(s.deleted);
    cnk_registry_image_unref(s.image);
    cnk_arena_free(&s.scratch);
    if (rc == 0) return s.count;
    return cnk_error(err, rc, 0, rc == CHRONIK_EINVAL ? "a record lacks CHRONIK_RECORD_INIT" : "out of memory");
}
