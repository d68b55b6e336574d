/* See renames.h. Avro tells a field's earlier name by an alias. Protobuf tells it by the field's number in another version of
 * the subject, which only the node's own registry has at hand. */
#include "schemas/decode/renames.h"

#include <stdio.h>

#include "schemas/schema/proto.h"
#include "schemas/schema/resolve.h"

enum { EARLIER_VERSIONS_MAX = 32 };

typedef struct cnk_decode_rename {
    const cnk_proto_node *message; /* of the whole value; NULL: it is Avro */
    cnk_text parent;               /* the path before the name, with its dot */
    cnk_text before, now;
} cnk_decode_rename;

typedef struct rename_search {
    const cnk_decode_schemas *schemas;
    cnk_decode_entry *entry;
    const cnk_schema *schema;                        /* that names the decoded fields */
    const cnk_schema *earlier[EARLIER_VERSIONS_MAX]; /* the newest first */
    size_t earlier_count;
} rename_search;

/* ---- finding -------------------------------------------------------------------------------------------------------- */

static int list_earlier(rename_search *f) {
    const cnk_decode_entry *e = f->entry;
    char own[CNK_DECODE_SUBJECT_BYTES];
    snprintf(own, sizeof own, "%s-value", f->schemas->topic);

    const cnk_registry_version *written = cnk_registry_id_in_subject(e->image, e->id, own);
    if (!written || e->name.kind == CNK_DECODE_BY_OPTION) written = e->version;
    const cnk_registry_range all = cnk_registry_versions(e->image, written->subject);

    for (size_t i = all.count; i > 0 && f->earlier_count < EARLIER_VERSIONS_MAX; i--) {
        const cnk_registry_version *version = all.at[i - 1];
        if (!e->resolved && version->version >= written->version) continue;
        if (!cnk_registry_may_resolve(&f->schemas->lookup.session->permit, e->image, version)) continue;

        const int rc = cnk_registry_schema(e->image, version, NULL, &f->earlier[f->earlier_count]);
        if (rc == CHRONIK_ENOMEM) return rc;
        if (rc == 0 && f->earlier[f->earlier_count]->type == CNK_SCHEMA_PROTOBUF) f->earlier_count++;
    }
    return 0;
}

/* A query that reads the new name, or the whole object around it, would lose a field. */
static bool is_in_use(const cnk_decode_schemas *s, const cnk_decode_rename *r) {
    const char *path;
    for (size_t n = 0; (path = s->followed_path(s->followed_arg, n)); n++) {
        const size_t len = strlen(path);
        if (len < r->parent.len && r->parent.p[len] == '.' && memcmp(path, r->parent.p, len) == 0) return true;
        if (len <= r->parent.len || memcmp(path, r->parent.p, r->parent.len) != 0) continue;

        const char *name = path + r->parent.len;
        if (cnk_text_equal((cnk_text){name, strcspn(name, ".@")}, r->now)) return true;
    }
    return false;
}

static int add(cnk_decode_entry *e, const cnk_decode_rename *r) {
    for (const cnk_decode_rename *it = e->renames; it && it < e->renames + e->rename_count; it++)
        if (it->message == r->message && cnk_text_equal(it->parent, r->parent) && cnk_text_equal(it->now, r->now))
            return 0;

    if (cnk_array_reserve((void **)&e->renames, &e->rename_capacity, e->rename_count + 1, sizeof *r) != 0)
        return CHRONIK_ENOMEM;
    e->renames[e->rename_count++] = *r;
    return 0;
}

/* Outer names come first, so each `parent` is right when its turn comes. */
static int follow_path(const rename_search *f, const cnk_proto_node *message, const char *path) {
    cnk_text names[CNK_SCHEMA_PATH_NAMES_MAX];
    const char *type = message ? message->full_name : NULL;
    size_t count = cnk_schema_follow(f->schema, NULL, type, path, names);
    for (size_t i = 0; count == 0 && i < f->earlier_count; i++)
        count = cnk_schema_follow(f->schema, f->earlier[i], type, path, names);

    int rc = 0;
    for (size_t i = 0, at = 0; i < count && rc == 0; i++) {
        const cnk_decode_rename r = {message, {path, at}, {path + at, strcspn(path + at, ".")}, names[i]};
        at += r.before.len + 1;
        if (cnk_text_equal(r.before, r.now)) continue;
        if (is_in_use(f->schemas, &r)) break;
        rc = add(f->entry, &r);
    }
    return rc;
}

static int follow_paths(const rename_search *f, const cnk_proto_node *message) {
    const char *path;
    int rc = 0;
    for (size_t n = 0; rc == 0 && (path = f->schemas->followed_path(f->schemas->followed_arg, n)); n++)
        rc = follow_path(f, message, path);
    return rc;
}

int cnk_decode_renames_find(const cnk_decode_schemas *s, cnk_decode_entry *e) {
    if (!e->schema || s->lookup.session->is_plain) return 0;

    rename_search f = {.schemas = s, .entry = e, .schema = e->schema};
    if (e->resolved && e->latest->type == e->type) f.schema = e->latest;
    if (e->type != CNK_SCHEMA_PROTOBUF) return e->type == CNK_SCHEMA_AVRO ? follow_paths(&f, NULL) : 0;

    int rc = list_earlier(&f);
    size_t it = 0;
    for (const cnk_proto_node *node; rc == 0 && f.earlier_count > 0 && (node = cnk_map_next(&f.schema->names, &it));)
        if (node->kind == PROTO_MESSAGE && !node->map_entry) rc = follow_paths(&f, node);
    return rc;
}

/* ---- applying ------------------------------------------------------------------------------------------------------- */

/* Returns the place of the name in the JSON, or 0 if the value lacks that field. */
static size_t place_of(const cnk_decode_rename *r, const cnk_writer *text) {
    cnk_json json;
    size_t at = 0; /* in the parent's path */
    unsigned depth = 1;
    cnk_json_open(&json, text->data, text->len);

    for (cnk_json_type type; (type = cnk_json_next(&json)) > CNK_JSON_END && json.depth >= depth;) {
        if (type != CNK_JSON_NAME || json.depth != depth) continue;

        const bool is_last = at == r->parent.len;
        const cnk_text wanted = is_last ? r->now : (cnk_text){r->parent.p + at, strcspn(r->parent.p + at, ".")};
        if (!cnk_text_equal(json.text, wanted)) continue;
        if (is_last) return (size_t)((const uint8_t *)json.text.p - text->data);

        at += wanted.len + 1;
        depth++;
    }
    return 0;
}

int cnk_decode_renames_apply(const cnk_decode_entry *e, const cnk_schema *schema, const char *message,
                             cnk_writer *json) {
    const cnk_proto_node *type = e->type == CNK_SCHEMA_PROTOBUF ? cnk_proto_message_named(schema, message) : NULL;

    for (const cnk_decode_rename *r = e->renames; r < e->renames + e->rename_count; r++) {
        const size_t at = r->message == type ? place_of(r, json) : 0;
        if (at == 0) continue;
        if (cnk_writer_reserve(json, r->before.len) != 0) return CHRONIK_ENOMEM;

        memmove(json->data + at + r->before.len, json->data + at + r->now.len, json->len - at - r->now.len);
        memcpy(json->data + at, r->before.p, r->before.len);
        json->len = json->len - r->now.len + r->before.len;
    }
    return 0;
}
