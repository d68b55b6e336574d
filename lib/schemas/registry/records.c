/* The format of _schemas, which Confluent's registry and Karapace share. Keys and values are JSON. Compaction compares
 * bytes, so Chronik writes a key in exactly this form, and remembers other forms (keys.h):
 *
 *     {"keytype":"SCHEMA","subject":"orders-value","version":1,"magic":1}
 *     {"keytype":"CONFIG","subject":null,"magic":0}                          and so all other types
 *
 *     keytype          value                            a null value
 *     SCHEMA           as in version.h, and `deleted`   removes the version
 *     CONFIG           compatibilityLevel, normalize,   unsets all
 *                      and others, which are kept
 *     MODE             mode                             unsets it
 *     DELETE_SUBJECT   version: it and the earlier ones are softly deleted
 *     CLEAR_SUBJECT    any: the softly deleted versions are removed
 *     CONTEXT          any: contexts count their own ids
 *     NOOP             any
 *
 * Each record that Chronik writes has the header chronik.registry (G5). In a NOOP its value is the highest id, as be32
 * (G4). That NOOP has a value and a subject of its own, so compaction keeps it. In a SCHEMA its value is empty, or
 * one byte if the version is moved (G8). */
#include "schemas/registry/records.h"

#include <strings.h>

#include "platform/base/ascii.h"
#include "platform/base/json_writer.h"
#include "platform/base/put.h"
#include "schemas/registry/archive.h"
#include "schemas/registry/keys.h"

#define OWN_HEADER "chronik.registry"
#define HIGHEST_ID_SUBJECT "chronik.highest.id"

enum { LOAD_FACTOR = 4 };       /* another registry's topic is read up to this multiple of the limits */
enum { TIDY_BYTES = 64 << 10 }; /* of the keys that one change tidies up */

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

static void put_subject(cnk_writer *to, const char *subject) {
    cnk_json_string(to, "subject", subject[0] ? subject : NULL);
}

static void put_key(cnk_writer *to, const char *type, const char *subject, int32_t version) {
    cnk_json_object(to, NULL);
    cnk_json_string(to, "keytype", type);
    put_subject(to, subject);
    if (version) cnk_json_int(to, "version", version);
    cnk_json_int(to, "magic", version != 0);
    cnk_json_object_end(to);
}

static cnk_text text_of(const cnk_writer *w) { return (cnk_text){(const char *)w->data, w->len}; }

/* ---- reading: each function returns 0, ENOMEM, or another error to skip the record -------------------------------- */

typedef struct entry {
    const cnk_json_value *key, *value; /* value NULL: a tombstone */
    const char *subject;
    const chronik_header *own; /* NULL: another registry wrote it */
    int64_t offset, time_ms;
    cnk_arena *scratch;
    bool archives; /* it comes from the source of an archive */
    bool keeps;    /* and it is about the subject of a promoted topic */
} entry;

static void note_id(cnk_registry_image *draft, int32_t id) {
    if (id > draft->highest_id) draft->highest_id = id;
}

static void note_purge(cnk_registry_image *draft, const char *subject, int64_t time_ms) {
    int64_t *purged_ms = &draft->purged_ms[cnk_registry_purge_slot(subject)];
    if (time_ms > *purged_ms) *purged_ms = time_ms;
}

/* The source begins a subject anew after its permanent deletion. Then the kept versions from that number on must yield. */
static int archive_replaced(cnk_registry_image *draft, const cnk_registry_version *v) {
    const cnk_registry_version *old = cnk_registry_by_subject(draft, v->subject, v->version);
    if (!old || old->id == v->id) return 0;

    for (;;) {
        const cnk_registry_range all = cnk_registry_versions(draft, v->subject);
        if (all.count == 0 || all.at[all.count - 1]->version < v->version) return 0;
        if (cnk_registry_archive_version(draft, all.at[all.count - 1]) != 0) return CHRONIK_ENOMEM;
    }
}

static int apply_schema(cnk_registry_image *draft, const entry *e) {
    cnk_registry_version v;
    const int32_t number = cnk_registry_member_number(e->key, "version");
    if (!e->subject[0] || number < 1) return CHRONIK_EINVAL;
    if (!e->value) {
        note_purge(draft, e->subject, e->time_ms);
        const cnk_registry_version *old = cnk_registry_by_subject(draft, e->subject, number);
        if (old && e->archives && !cnk_registry_is_archived(old)) return cnk_registry_archive_version(draft, old);

        cnk_registry_draft_remove(draft, e->subject, number);
        return 0;
    }
    note_id(draft, cnk_registry_member_number(e->value, "id")); /* also of a record that is skipped */
    const int rc = cnk_registry_version_read(e->value, e->scratch, NULL, &v);
    if (rc || v.id < 0) return rc ? rc : CHRONIK_EINVAL;
    if (draft->count / LOAD_FACTOR >= CNK_REGISTRY_VERSIONS_MAX || draft->bytes / LOAD_FACTOR >= CNK_REGISTRY_BYTES_MAX)
        return CHRONIK_ETOOLARGE;
    v.subject = e->subject;
    v.context_len = cnk_registry_context_of(e->subject).len;
    v.moved = !e->own || e->own->value_len > 0;
    v.version = number;
    v.offset = e->offset;
    if (e->keeps && archive_replaced(draft, &v) != 0) return CHRONIK_ENOMEM;
    return cnk_registry_draft_put(draft, &v);
}

/* Confluent's registry may add a record's own offset and time to its value. */
static bool is_other(const cnk_registry_settings *s, const cnk_json_value *m) {
    if (cnk_text_is(m->name, "compatibilityLevel")) return !s->level && !cnk_registry_is_unset(m);
    return m->type != CNK_JSON_NULL && !cnk_text_is(m->name, "subject") && !cnk_text_is(m->name, "normalize") &&
           !cnk_text_is(m->name, "offset") && !cnk_text_is(m->name, "ts");
}

/* Frees the writer, and replaces a string by its text, or by NULL if it has none. */
static int take_text(cnk_writer *from, char **text) {
    cnk_free(*text);
    if (from->len > 0) cnk_write_u8(from, 0);
    *text = from->len > 0 && !from->error ? cnk_memdup(from->data, from->len) : NULL;
    const bool failed = from->error || (from->len > 0 && !*text);
    cnk_writer_free(from);
    return failed ? CHRONIK_ENOMEM : 0;
}

static int keep_others(cnk_registry_settings *s, const cnk_json_value *value) {
    cnk_writer others;
    cnk_writer_growing(&others, 0);
    for (const cnk_json_value *m = value && value->type == CNK_JSON_OBJECT ? value->first : NULL; m; m = m->next) {
        if (!is_other(s, m)) continue;
        if (others.len == 0) cnk_json_object(&others, NULL);
        cnk_json_key_text(&others, m->name);
        cnk_registry_tree_put(&others, m);
    }
    if (others.len > 0) cnk_json_object_end(&others);
    return take_text(&others, &s->others);
}

/* Only a subject can be an alias. A target without a context lies in that of the alias. */
static int keep_alias(cnk_registry_settings *s, const char *target) {
    const cnk_text context = cnk_registry_context_of(s->subject);
    cnk_writer alias;
    cnk_writer_growing(&alias, 0);
    if (s->subject[context.len] && target[cnk_registry_context_of(target).len]) {
        if (cnk_registry_context_of(target).len == 0) cnk_write_bytes(&alias, context.p, context.len);
        cnk_put(&alias, target);
    }
    return take_text(&alias, &s->alias);
}

static int apply_settings(cnk_registry_image *draft, const entry *e) {
    if (draft->settings.count / LOAD_FACTOR >= CNK_REGISTRY_VERSIONS_MAX) return CHRONIK_ETOOLARGE;
    cnk_registry_settings *s = cnk_registry_draft_settings(draft, e->subject);
    if (!s) return CHRONIK_ENOMEM;
    if (cnk_json_is(cnk_json_member(e->key, "keytype"), "MODE")) {
        const char *name = cnk_registry_member_text(e->value, "mode");
        s->unknown_mode = name[0] && !cnk_registry_mode_named(name);
        s->mode = cnk_registry_mode_named(s->unknown_mode ? "READONLY" : name);
        return 0;
    }
    s->level = cnk_registry_level_named(cnk_registry_member_text(e->value, "compatibilityLevel"));
    s->normalize = cnk_registry_member_flag(e->value, "normalize");
    const int rc = keep_others(s, e->value);
    return rc ? rc : keep_alias(s, cnk_registry_plain(cnk_registry_member_text(e->value, "alias")));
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

/* A move shifts no unseen version to an index below `i`. */
static int archive_deleted(cnk_registry_image *draft, const char *subject) {
    for (size_t i = 0; i < draft->count;) {
        const cnk_registry_version *v = draft->versions[i];
        if (!v->deleted || cnk_registry_is_archived(v) || (subject[0] && strcmp(v->subject, subject) != 0))
            i++;
        else if (cnk_registry_archive_version(draft, v) != 0)
            return CHRONIK_ENOMEM;
    }
    return 0;
}

static int apply_clearing(cnk_registry_image *draft, const entry *e) {
    const cnk_registry_range all = cnk_registry_versions(draft, e->subject[0] ? e->subject : NULL);
    for (size_t i = 0; e->value && i < all.count; i++)
        if (all.at[i]->deleted) note_purge(draft, all.at[i]->subject, e->time_ms);
    if (e->value && e->archives) return archive_deleted(draft, e->subject);

    for (size_t i = all.count; e->value && i-- > 0;)
        if (all.at[i]->deleted) cnk_registry_draft_remove(draft, all.at[i]->subject, all.at[i]->version);
    return 0;
}

static int apply_noop(cnk_registry_image *draft, const entry *e) {
    if (e->own && e->own->value_len == sizeof(int32_t)) note_id(draft, (int32_t)cnk_load_be32(e->own->value));
    return 0;
}

static int apply_context(cnk_registry_image *draft, const entry *e) {
    (void)e;
    draft->ids_by_context = true;
    return 0;
}

static int note_key(cnk_registry_image *draft, const chronik_record *r, const entry *e, const char *type) {
    cnk_writer usual;
    cnk_writer_growing(&usual, 0);
    put_key(&usual, type, e->subject, strcmp(type, "SCHEMA") == 0 ? cnk_registry_member_number(e->key, "version") : 0);
    const int rc = usual.error
                       ? CHRONIK_ENOMEM
                       : cnk_registry_keys_note(draft, text_of(&usual), (cnk_text){r->key, r->key_len}, !e->value);
    cnk_writer_free(&usual);
    return rc;
}

/* Returns whether the record deletes a live version of its subject, or the subject's configuration. */
static bool is_deletion(const cnk_registry_image *draft, const entry *e, const char *type) {
    if (strcmp(type, "DELETE_SUBJECT") == 0) return e->value != NULL;
    if (strcmp(type, "CONFIG") == 0) return e->value == NULL;

    const int32_t number = cnk_registry_member_number(e->key, "version");
    const cnk_registry_version *old = number > 0 ? cnk_registry_by_subject(draft, e->subject, number) : NULL;
    if (strcmp(type, "SCHEMA") != 0 || !old || old->deleted) return false;

    const cnk_json_value *deleted = cnk_json_member(e->value, "deleted");
    return !e->value || (deleted && deleted->type == CNK_JSON_TRUE);
}

static int apply(cnk_registry_image *draft, const chronik_record *r, const cnk_registry_archive *archive,
                 cnk_arena *scratch) {
    static const struct {
        const char *name;
        int (*apply)(cnk_registry_image *draft, const entry *e);
        bool has_tombstones;
    } types[] = {{"SCHEMA", apply_schema, true},
                 {"CONFIG", apply_settings, true},
                 {"MODE", apply_settings, true},
                 {"DELETE_SUBJECT", apply_deletion, true},
                 {"CLEAR_SUBJECT", apply_clearing, false},
                 {"CONTEXT", apply_context, false},
                 {"NOOP", apply_noop, false}};
    entry e = {.offset = r->offset, .time_ms = r->timestamp_ms, .scratch = scratch};
    if (!r->key || r->key_len + r->value_len > CNK_REGISTRY_BATCH_BYTES_MAX) return CHRONIK_EINVAL;
    int rc = cnk_json_tree(r->key, r->key_len, scratch, NULL, &e.key);
    /* Karapace's tombstones may be empty instead of null. */
    if (rc == 0 && r->value_len > 0) rc = cnk_json_tree(r->value, r->value_len, scratch, NULL, &e.value);
    if (rc) return rc;
    e.subject = cnk_registry_plain(cnk_registry_member_text(e.key, "subject"));
    e.archives = archive && r->offset < archive->end;
    e.keeps = archive && cnk_registry_archive_keeps(archive, e.subject, r->offset);
    for (size_t i = 0; i < r->header_count; i++)
        if (cnk_text_is((cnk_text){r->headers[i].name, r->headers[i].name_len}, OWN_HEADER)) e.own = &r->headers[i];
    for (size_t i = 0; i < sizeof types / sizeof types[0]; i++) {
        if (strcmp(cnk_registry_member_text(e.key, "keytype"), types[i].name) != 0) continue;
        draft->foreign = !e.own;
        if (e.keeps && is_deletion(draft, &e, types[i].name)) return 0;

        rc = types[i].apply(draft, &e);
        return rc || !types[i].has_tombstones ? rc : note_key(draft, r, &e, types[i].name);
    }
    return CHRONIK_EINVAL;
}

static int apply_or_skip(cnk_registry_image *draft, const chronik_record *record, const cnk_registry_archive *archive,
                         cnk_arena *scratch) {
    const int rc = apply(draft, record, archive, scratch);
    cnk_arena_reset(scratch);
    if (rc == CHRONIK_ENOMEM) return rc;
    draft->skipped += rc != 0;
    draft->last_offset = record->offset;
    return 0;
}

int cnk_registry_record_apply(cnk_registry_image *draft, const chronik_record *record, cnk_arena *scratch) {
    return apply_or_skip(draft, record, NULL, scratch);
}

int64_t cnk_registry_records_apply(cnk_registry_image *draft, cnk_log_batch_reader *reader,
                                   const cnk_registry_archive *archive) {
    chronik_record record = CHRONIK_RECORD_INIT;
    cnk_arena scratch;
    int64_t count = 0;
    int rc;
    cnk_arena_init(&scratch, CNK_REGISTRY_ARENA_CHUNK_BYTES, 0);
    while ((rc = cnk_log_batch_reader_record(reader, &record, &draft->end)) == 1 &&
           (rc = apply_or_skip(draft, &record, archive, &scratch)) == 0)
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

/* `type` NULL: the caller writes the key. */
static record begin(const char *type, const char *subject, int32_t version) {
    record r = {0};
    cnk_writer_growing(&r.key, 0);
    cnk_writer_growing(&r.value, 0);
    if (type) put_key(&r.key, type, subject, version);
    return r;
}

static void add(cnk_registry_change *change, cnk_text key, const record *r) {
    const cnk_record_header own = {.key = (const uint8_t *)OWN_HEADER,
                                   .key_len = sizeof OWN_HEADER - 1,
                                   .value = r->header,
                                   .value_len = r->header_len};
    const cnk_record_spec spec = {
        change->now_ms, (const uint8_t *)key.p, r->value.data, key.len, r->value.len, &own, 1};
    if (!change->error) change->error = cnk_batch_builder_add(&change->batch, &spec);
}

/* Writes a tombstone for each spelling of a key. The usual one comes last, and so ends the key's entry (keys.c). */
static void bury(cnk_registry_change *change, cnk_text usual) {
    static const record tombstone;
    const cnk_registry_keys *keys =
        change->image ? cnk_map_get_bytes(&change->image->odd_keys, usual.p, usual.len) : NULL;
    cnk_text rest = keys ? keys->odd : (cnk_text){NULL, 0};
    for (cnk_text key; cnk_registry_keys_next(&rest, &key);) add(change, key, &tombstone);
    add(change, usual, &tombstone);
}

/* Completes the deletes of earlier writers that left a spelling behind. */
static void tidy(cnk_registry_change *change) {
    size_t it = 0, bytes = 0;
    for (const cnk_registry_keys *keys; (keys = cnk_map_next(&change->image->odd_keys, &it));) {
        if (!keys->gone || bytes + keys->usual.len + keys->odd.len > TIDY_BYTES) continue;
        if (bytes == 0) cnk_registry_write_highest_id(change, change->image->highest_id);
        bytes += keys->usual.len + keys->odd.len;
        bury(change, keys->usual);
    }
}

static void finish(cnk_registry_change *change, record *r) {
    const bool first = !change->begun;
    change->begun = true;
    if (first && change->id_leap > 0)
        cnk_registry_write_highest_id(change, change->image ? change->image->highest_id : 0);
    if (first && change->image) tidy(change);
    if (r->value.len > 0) cnk_json_object_end(&r->value);
    if (r->key.error || r->value.error)
        change->error = CHRONIK_ENOMEM;
    else if (r->value.len > 0)
        add(change, text_of(&r->key), r);
    else
        bury(change, text_of(&r->key));
    cnk_writer_free(&r->key);
    cnk_writer_free(&r->value);
}

void cnk_registry_write_version(cnk_registry_change *change, const cnk_registry_version *v, bool deleted) {
    record r = begin("SCHEMA", v->subject, v->version);
    cnk_json_object(&r.value, NULL);
    cnk_registry_version_put(&r.value, v);
    cnk_json_bool(&r.value, "deleted", deleted);
    r.header_len = v->moved;
    finish(change, &r);
}

void cnk_registry_write_tombstone(cnk_registry_change *change, const cnk_registry_version *v) {
    record r = begin("SCHEMA", v->subject, v->version);
    finish(change, &r);
}

void cnk_registry_write_highest_id(cnk_registry_change *change, int32_t id) {
    record r = begin("NOOP", HIGHEST_ID_SUBJECT, 0);
    cnk_json_object(&r.value, NULL);
    cnk_store_be32(r.header, id > INT32_MAX - change->id_leap ? INT32_MAX : (uint32_t)(id + change->id_leap));
    r.header_len = sizeof r.header;
    finish(change, &r);
}

static void put_context(cnk_writer *to, cnk_text context) {
    cnk_json_string(to, "tenant", "default");
    cnk_json_text(to, "context", (cnk_text){context.p + 1, context.len - 2});
}

void cnk_registry_write_context(cnk_registry_change *change, cnk_text context) {
    record r = begin(NULL, "", 0);
    cnk_json_object(&r.key, NULL);
    cnk_json_string(&r.key, "keytype", "CONTEXT");
    put_context(&r.key, context);
    cnk_json_int(&r.key, "magic", 0);
    cnk_json_object_end(&r.key);
    cnk_json_object(&r.value, NULL);
    put_context(&r.value, context);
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
                               const char *normalize, const cnk_json_value *others) {
    record r = begin("CONFIG", subject, 0);
    if (level || normalize || others) {
        cnk_json_object(&r.value, NULL);
        put_subject(&r.value, subject);
    }
    if (level) cnk_json_string(&r.value, "compatibilityLevel", level);
    if (normalize) cnk_json_raw(&r.value, "normalize", normalize);
    for (const cnk_json_value *m = others; m; m = m->next) {
        cnk_json_key_text(&r.value, m->name);
        cnk_registry_tree_put(&r.value, m);
    }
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
