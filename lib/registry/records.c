/* The format of _schemas, which Confluent's registry and Karapace share. Keys and values are JSON. Compaction compares
 * bytes, so a key has exactly this form:
 *
 *     {"keytype":"SCHEMA","subject":"orders-value","version":1,"magic":1}
 *     {"keytype":"CONFIG","subject":null,"magic":0}                          and so all other types
 *
 *     keytype          value                            a null value
 *     SCHEMA           as in version.h, and `deleted`   removes the version
 *     CONFIG           compatibilityLevel, normalize    unsets both
 *     MODE             mode                             unsets it
 *     DELETE_SUBJECT   version: it and the earlier ones are softly deleted
 *     CLEAR_SUBJECT    any: the softly deleted versions are removed
 *     NOOP             any
 *
 * Each record that Chronik writes has the header chronik.registry (G5). In a NOOP its value is the highest id, as be32
 * (G4). That NOOP has a value and a subject of its own, so compaction keeps it. */
#include "registry/records.h"

#include <strings.h>

#include "base/ascii.h"
#include "base/json_writer.h"
#include "registry/bugs.h"

#define OWN_HEADER "chronik.registry"
#define HIGHEST_ID_SUBJECT "chronik.highest.id"

enum { LOAD_FACTOR = 4 }; /* another registry's topic is read up to this multiple of the limits */

#ifdef CNK_TEST_HOOKS
enum cnk_registry_bug cnk_registry_bug;
#endif

static const char *named(const char *const *names, const char *name) {
    while (*names && strcasecmp(*names, name) != 0) names++;
    return *names;
}

const char *cnk_registry_level_named(const char *name) {
    static const char *const levels[] = {
        "NONE", "BACKWARD", "BACKWARD_TRANSITIVE", "FORWARD", "FORWARD_TRANSITIVE", "FULL", "FULL_TRANSITIVE", NULL};
    return named(levels, name);
}

const char *cnk_registry_mode_named(const char *name) {
    static const char *const modes[] = {"READWRITE", "READONLY", "READONLY_OVERRIDE", "IMPORT", NULL};
    return named(modes, name);
}

const char *cnk_registry_member_flag(const cnk_json_value *object, const char *name) {
    const cnk_json_value *m = cnk_json_member(object, name);
    return m && m->type == CNK_JSON_TRUE ? "true" : m && m->type == CNK_JSON_FALSE ? "false" : NULL;
}

/* ---- reading: each function returns 0, ENOMEM, or another error to skip the record -------------------------------- */

typedef struct entry {
    const cnk_json_value *key, *value; /* value NULL: a tombstone */
    const char *subject;
    const chronik_header *own; /* NULL: another registry wrote it */
    int64_t offset;
    cnk_arena *scratch;
} entry;

static void note_id(cnk_registry_image *draft, int32_t id) {
    if (id > draft->highest_id) draft->highest_id = id;
}

static int apply_schema(cnk_registry_image *draft, const entry *e) {
    cnk_registry_version v;
    const int32_t number = cnk_registry_member_number(e->key, "version");
    if (!e->subject[0] || number < 1) return CHRONIK_EINVAL;
    if (!e->value) {
        cnk_registry_draft_remove(draft, e->subject, number);
        return 0;
    }
    note_id(draft, cnk_registry_member_number(e->value, "id")); /* also of a record that is skipped */
    const int rc = cnk_registry_version_read(e->value, e->scratch, NULL, &v);
    if (rc || v.id < 0) return rc ? rc : CHRONIK_EINVAL;
    if (draft->count / LOAD_FACTOR >= CNK_REGISTRY_VERSIONS_MAX || draft->bytes / LOAD_FACTOR >= CNK_REGISTRY_BYTES_MAX)
        return CHRONIK_ETOOLARGE;
    v.subject = e->subject;
    v.version = number;
    v.offset = e->offset;
    return cnk_registry_draft_put(draft, &v);
}

static int apply_settings(cnk_registry_image *draft, const entry *e) {
    if (draft->settings.count / LOAD_FACTOR >= CNK_REGISTRY_VERSIONS_MAX) return CHRONIK_ETOOLARGE;
    cnk_registry_settings *s = cnk_registry_draft_settings(draft, e->subject);
    if (!s) return CHRONIK_ENOMEM;
    if (cnk_json_is(cnk_json_member(e->key, "keytype"), "MODE")) {
        s->mode = cnk_registry_mode_named(cnk_registry_member_text(e->value, "mode"));
    } else {
        s->level = cnk_registry_level_named(cnk_registry_member_text(e->value, "compatibilityLevel"));
        s->normalize = cnk_registry_member_flag(e->value, "normalize");
    }
    return 0;
}

static int apply_deletion(cnk_registry_image *draft, const entry *e) {
    const int64_t last = cnk_registry_member_number(e->value, "version");
    const size_t end = cnk_registry_position(draft, e->subject, last + 1);
    for (size_t i = cnk_registry_position(draft, e->subject, 0); i < end; i++) {
        if (draft->versions[i]->deleted) continue;
        if (cnk_registry_draft_put(draft, draft->versions[i]))
            return CHRONIK_ENOMEM; /* other images share the old one */
        draft->versions[i]->deleted = true;
    }
    return 0;
}

static int apply_clearing(cnk_registry_image *draft, const entry *e) {
    const cnk_registry_range all = cnk_registry_versions(draft, e->subject[0] ? e->subject : NULL);
    for (size_t i = all.count; e->value && i-- > 0;)
        if (all.at[i]->deleted) cnk_registry_draft_remove(draft, all.at[i]->subject, all.at[i]->version);
    return 0;
}

static int apply_noop(cnk_registry_image *draft, const entry *e) {
    if (REGISTRY_BUG(ID_FORGOTTEN)) return 0;
    if (e->own && e->own->value_len == sizeof(int32_t)) note_id(draft, (int32_t)cnk_load_be32(e->own->value));
    return 0;
}

static int apply(cnk_registry_image *draft, const chronik_record *r, cnk_arena *scratch) {
    static const struct {
        const char *name;
        int (*apply)(cnk_registry_image *draft, const entry *e);
    } types[] = {{"SCHEMA", apply_schema},           {"CONFIG", apply_settings},        {"MODE", apply_settings},
                 {"DELETE_SUBJECT", apply_deletion}, {"CLEAR_SUBJECT", apply_clearing}, {"NOOP", apply_noop}};
    entry e = {.offset = r->offset, .scratch = scratch};
    if (!r->key || r->key_len + r->value_len > CNK_REGISTRY_BATCH_BYTES_MAX) return CHRONIK_EINVAL;
    int rc = cnk_json_tree(r->key, r->key_len, scratch, NULL, &e.key);
    /* Karapace's tombstones may be empty instead of null. */
    if (rc == 0 && r->value_len > 0) rc = cnk_json_tree(r->value, r->value_len, scratch, NULL, &e.value);
    if (rc) return rc;
    e.subject = cnk_registry_member_text(e.key, "subject");
    for (size_t i = 0; i < r->header_count; i++)
        if (cnk_text_is((cnk_text){r->headers[i].name, r->headers[i].name_len}, OWN_HEADER)) e.own = &r->headers[i];
    for (size_t i = 0; i < sizeof types / sizeof types[0]; i++) {
        if (strcmp(cnk_registry_member_text(e.key, "keytype"), types[i].name) != 0) continue;
        draft->foreign = !e.own;
        return types[i].apply(draft, &e);
    }
    return CHRONIK_EINVAL;
}

int cnk_registry_record_apply(cnk_registry_image *draft, const chronik_record *record, cnk_arena *scratch) {
    const int rc = apply(draft, record, scratch);
    cnk_arena_reset(scratch);
    if (rc == CHRONIK_ENOMEM) return rc;
    draft->skipped += rc != 0;
    return 0;
}

int64_t cnk_registry_records_apply(cnk_registry_image *draft, cnk_log_batch_reader *reader) {
    chronik_record record = CHRONIK_RECORD_INIT;
    cnk_arena scratch;
    int64_t count = 0;
    int rc;
    cnk_arena_init(&scratch, CNK_REGISTRY_ARENA_CHUNK_BYTES, 0);
    while ((rc = cnk_log_batch_reader_record(reader, &record, &draft->end)) == 1 &&
           (rc = cnk_registry_record_apply(draft, &record, &scratch)) == 0)
        count++;
    cnk_arena_free(&scratch);
    return rc ? rc : count;
}

/* ---- writing ------------------------------------------------------------------------------------------------------ */

typedef struct record {
    cnk_writer key, value; /* an empty value is a tombstone; `finish` closes any other's brace */
    uint8_t header[sizeof(int32_t)];
    int32_t header_len;
} record;

static void put_subject(cnk_writer *to, const char *subject) {
    cnk_json_string(to, "subject", subject[0] ? subject : NULL);
}

static record begin(const char *type, const char *subject, int32_t version) {
    record r = {0};
    cnk_writer_growing(&r.key, 0);
    cnk_writer_growing(&r.value, 0);
    cnk_json_object(&r.key, NULL);
    cnk_json_string(&r.key, "keytype", type);
    put_subject(&r.key, subject);
    if (version) cnk_json_int(&r.key, "version", version);
    cnk_json_int(&r.key, "magic", version != 0);
    cnk_json_object_end(&r.key);
    return r;
}

static void finish(cnk_registry_change *change, record *r) {
    const cnk_record_header own = {.key = (const uint8_t *)OWN_HEADER,
                                   .key_len = sizeof OWN_HEADER - 1,
                                   .value = r->header,
                                   .value_len = r->header_len};
    if (r->value.len > 0) cnk_json_object_end(&r->value);
    const cnk_record_spec spec = {change->now_ms, r->key.data, r->value.data, r->key.len, r->value.len, &own, 1};
    if (r->key.error || r->value.error) change->error = CHRONIK_ENOMEM;
    if (!change->error) change->error = cnk_batch_builder_add(&change->batch, &spec);
    cnk_writer_free(&r->key);
    cnk_writer_free(&r->value);
}

void cnk_registry_write_version(cnk_registry_change *change, const cnk_registry_version *v, bool deleted) {
    record r = begin("SCHEMA", v->subject, v->version);
    cnk_json_object(&r.value, NULL);
    cnk_registry_version_put(&r.value, v);
    cnk_json_bool(&r.value, "deleted", deleted);
    finish(change, &r);
}

void cnk_registry_write_tombstone(cnk_registry_change *change, const cnk_registry_version *v) {
    record r = begin("SCHEMA", v->subject, v->version);
    finish(change, &r);
}

void cnk_registry_write_highest_id(cnk_registry_change *change, int32_t id) {
    record r = begin("NOOP", HIGHEST_ID_SUBJECT, 0);
    cnk_json_object(&r.value, NULL);
    cnk_store_be32(r.header, (uint32_t)id);
    r.header_len = sizeof r.header;
    finish(change, &r);
}

void cnk_registry_write_deletion(cnk_registry_change *change, const char *subject, int32_t last_version) {
    record r = begin("DELETE_SUBJECT", subject, 0);
    if (last_version) {
        cnk_json_object(&r.value, NULL);
        put_subject(&r.value, subject);
        cnk_json_int(&r.value, "version", last_version);
    }
    finish(change, &r);
}

void cnk_registry_write_config(cnk_registry_change *change, const char *subject, const char *level,
                               const char *normalize) {
    record r = begin("CONFIG", subject, 0);
    if (level || normalize) {
        cnk_json_object(&r.value, NULL);
        put_subject(&r.value, subject);
    }
    if (level) cnk_json_string(&r.value, "compatibilityLevel", level);
    if (normalize) cnk_json_raw(&r.value, "normalize", normalize);
    finish(change, &r);
}

void cnk_registry_write_mode(cnk_registry_change *change, const char *subject, const char *mode) {
    record r = begin("MODE", subject, 0);
    if (mode) {
        cnk_json_object(&r.value, NULL);
        put_subject(&r.value, subject);
        cnk_json_string(&r.value, "mode", mode);
    }
    finish(change, &r);
}
