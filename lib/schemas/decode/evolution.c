/* See evolution.h. An entry's image of _schemas has all versions, so only an outside registry needs more lookups. */
#include "schemas/decode/evolution.h"

#include <stdio.h>

#include "schemas/schema/resolve.h"

enum { DOWNLOADED_VERSIONS_MAX = 32 }; /* of value.schema's subject; any earlier one counts as different */

bool cnk_decode_reads_latest(const cnk_meta_topic *topic) {
    const char *version = topic ? cnk_meta_topic_config(topic, CNK_DECODE_READER_OPTION) : NULL;
    return !version || strcmp(version, "latest") == 0;
}

/* ---- records without an id ------------------------------------------------------------------------------------------ */

/* Returns 1 if the entry's schema would misread the records of this version, which may be NULL; 0; or ENOMEM. */
static int misreads(const cnk_decode_schemas *s, const cnk_decode_entry *e, const cnk_registry_image *image,
                    const cnk_registry_version *version) {
    const cnk_schema *writer = NULL;
    int rc = version ? cnk_registry_schema(image, version, NULL, &writer) : CHRONIK_ENOTFOUND;
    if (rc == 0) rc = cnk_schema_changes(e->schema, writer, s->message, "");
    return rc == CHRONIK_ENOMEM ? rc : rc > 0 && rc & CNK_SCHEMA_MISREAD;
}

static int compare_versions(cnk_decode_schemas *s, const cnk_decode_entry *e) {
    const cnk_registry_range all = cnk_registry_versions(e->image, e->version->subject);
    const int32_t latest = e->version->version;
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < all.count; i++) rc = misreads(s, e, e->image, all.at[i]);

    for (int32_t n = latest - 1; rc == 0 && n > 0 && s->lookup.session->decode->outside; n--) {
        cnk_decode_name name = {.kind = CNK_DECODE_OPTION_VERSION};
        cnk_decode_entry *earlier = NULL;
        cnk_store_be32(name.bytes, (uint32_t)n);
        rc = latest - n > DOWNLOADED_VERSIONS_MAX ? 1 : cnk_decode_schemas_get(s, &name, &earlier);
        s->lookup.is_optional = true;
        if (rc == 0) rc = misreads(s, e, earlier->image, earlier->version);
    }
    if (rc != 1) return rc;

    snprintf(
        s->version_note, sizeof s->version_note,
        "Values of %.249s without a schema id may be decoded wrongly: the versions of %.100s differ in their "
        "encoding, and the latest applies to all. Set value.schema to a subject that has only the writer's version.",
        s->topic, s->option);
    return 0;
}

/* ---- records with an id --------------------------------------------------------------------------------------------- */

/* A topic without a subject of its own takes that of the id, as with the strategies that use a record's name. */
static const cnk_registry_version *latest_in_image(const cnk_decode_schemas *s, const cnk_decode_entry *e) {
    char own[CNK_DECODE_SUBJECT_BYTES];
    snprintf(own, sizeof own, "%s-%s", s->topic, e->part == CNK_DECODE_KEY ? "key" : "value");

    const cnk_registry_version *written = cnk_registry_id_in_subject(e->image, e->id, own);
    const cnk_registry_version *latest =
        cnk_registry_by_subject(e->image, written ? written->subject : own, CNK_REGISTRY_LATEST);
    if (!latest) latest = cnk_registry_by_subject(e->image, e->version->subject, CNK_REGISTRY_LATEST);
    return latest && cnk_registry_may_resolve(&s->lookup.session->permit, e->image, latest) ? latest : NULL;
}

/* Sets e->latest, unless there is no such schema. */
static int find_latest(cnk_decode_schemas *s, cnk_decode_entry *e) {
    const cnk_decode_name name = {.kind =
                                      e->part == CNK_DECODE_KEY ? CNK_DECODE_KEY_SUBJECT : CNK_DECODE_VALUE_SUBJECT};
    cnk_decode_entry *subject = e;
    int rc = s->lookup.session->decode->outside ? cnk_decode_schemas_get(s, &name, &subject) : 0;
    s->lookup.is_optional = s->evolution != CNK_DECODE_RESOLVES;
    if (rc) return rc;

    if (subject->problem == CNK_DECODE_UNAVAILABLE && s->evolution == CNK_DECODE_RESOLVES)
        cnk_decode_schemas_note(s, subject, subject->problem);
    const cnk_registry_version *latest = subject == e ? latest_in_image(s, e) : subject->version;
    if (!latest) return 0;

    /* The cached version of an outside registry may be older than a record. */
    if (latest->hash == e->version->hash || (subject != e && latest->id < e->id))
        e->latest = e->schema;
    else
        rc = cnk_registry_schema(subject->image, latest, NULL, &e->latest);
    if (rc) e->latest = NULL;
    e->latest_image = cnk_registry_image_ref(subject->image);
    return rc == CHRONIK_ENOMEM ? rc : 0;
}

/* Returns the first of the reader's paths that has one of these changes in *ret_path, or else NULL. Returns 0 or ENOMEM. */
static int find_change(const cnk_decode_schemas *s, const cnk_decode_entry *e, int sought,
                       char room[CNK_DECODE_PATH_BYTES], const char **ret_path) {
    const char *message = e->has_other_messages ? NULL : e->message;
    int changes = cnk_schema_changes(e->latest, e->schema, message, "");

    *ret_path = changes > 0 && changes & sought ? "" : NULL;
    for (size_t n = 0; *ret_path && s->paths && (*ret_path = s->paths(s->paths_arg, e->part, n, room)); n++) {
        changes = cnk_schema_changes(e->latest, e->schema, message, *ret_path);
        if (changes < 0 || changes & sought) break;
    }
    return changes < 0 ? changes : 0;
}

/* Resolving costs time, and the use of the index. So a schema stays as it is if the reader would see no change. */
int cnk_decode_evolution_compare(cnk_decode_schemas *s, cnk_decode_entry *e) {
    char room[CNK_DECODE_PATH_BYTES];
    const char *changed = "";
    if (!e->schema || e->type == CNK_SCHEMA_JSON) return 0;
    if (e->name.kind == CNK_DECODE_BY_OPTION) return compare_versions(s, e);
    if (s->evolution < CNK_DECODE_COMPARES) return 0;

    int rc = e->latest_image ? 0 : find_latest(s, e);
    if (rc || !e->latest || e->latest == e->schema) return rc;

    e->is_outdated = true;
    if (s->evolution != CNK_DECODE_RESOLVES) return 0;
    if (s->paths) rc = find_change(s, e, CNK_SCHEMA_DIFFERS | CNK_SCHEMA_UNFIT, room, &changed);
    if (rc || !changed) return rc;

    e->resolved = cnk_schema_resolve(e->latest, e->schema, s->reads_envelopes); /* not for a pinned view */
    return e->resolved ? 0 : CHRONIK_ENOMEM;
}

static void write_note(cnk_decode_schemas *s, const cnk_decode_entry *e, const char *path) {
    char id[CNK_DECODE_NAME_TEXT], field[100] = "some fields";
    cnk_decode_name_format(&e->name, id);
    if (path[0]) snprintf(field, sizeof field, "the field \"%.80s\"", path);

    s->is_unfit = s->evolution == CNK_DECODE_RESOLVES;
    if (s->is_unfit)
        snprintf(s->version_note, sizeof s->version_note,
                 "Records of %.249s with the schema %s do not fit the latest version in %s. Register a version that "
                 "reads them, or set the topic option " CNK_DECODE_READER_OPTION "=writer.",
                 s->topic, id, field);
    else
        snprintf(s->version_note, sizeof s->version_note,
                 "Records of %.249s were read with the older schema %s, and the latest version changes %s. For its "
                 "names and defaults, set the topic option " CNK_DECODE_READER_OPTION "=latest%s.",
                 s->topic, id, field, s->lookup.session->is_for_view ? ", then create the view again" : "");
}

int cnk_decode_evolution_note(cnk_decode_schemas *s) {
    const int sought = s->evolution == CNK_DECODE_RESOLVES ? CNK_SCHEMA_UNFIT : CNK_SCHEMA_DIFFERS;
    char room[CNK_DECODE_PATH_BYTES];
    const char *path;

    for (size_t i = 0; i < s->count && !s->version_note[0]; i++) {
        cnk_decode_entry *e = s->at[i];
        if (!e->is_outdated || e->is_checked) continue;
        e->is_checked = true;

        const int rc = find_change(s, e, sought, room, &path);
        if (rc) return rc;
        if (path) write_note(s, e, path);
    }
    return 0;
}
