/* See version.h. A computed GUID is the MD5 of the text, each reference's name, subject and big-endian version, and the
 * metadata. The hash covers the same bytes. Both are stored elsewhere, so neither may change. */
#include "schemas/registry/version.h"

#include <stdlib.h>

#include <mbedtls/md.h>

#include "platform/base/error.h"
#include "platform/base/json_writer.h"
#include "platform/base/put.h"
#include "platform/base/siphash.h"
#include "schemas/schema/schema.h"

/* ---- memory ------------------------------------------------------------------------------------------------------- */

static bool identify(cnk_registry_version *v) {
    static const uint64_t key[2] = {0, 0};
    cnk_writer all;
    cnk_writer_growing(&all, 0);
    (void)cnk_writer_reserve(&all, v->bytes);
    cnk_write_bytes(&all, v->text.p, v->text.len);
    for (size_t i = 0; i < v->reference_count; i++) {
        cnk_put(&all, v->references[i].name);
        cnk_put(&all, v->references[i].subject);
        cnk_write_be32(&all, (uint32_t)v->references[i].version);
    }
    cnk_put(&all, v->metadata);
    bool ok = all.error == 0;
    if (ok) v->hash = cnk_siphash_of(key, all.data, all.len).part[0];
    if (ok && cnk_uuid_is_zero(&v->guid))
        ok = mbedtls_md(mbedtls_md_info_from_type(MBEDTLS_MD_MD5), all.data, all.len, v->guid.bytes) == 0;
    cnk_writer_free(&all);
    return ok;
}

static size_t room_for(const char *text) { return strlen(text) + 1; }

static const char *keep(char **at, const char *text) {
    const char *copy = memcpy(*at, text, room_for(text));
    *at += room_for(text);
    return copy;
}

cnk_registry_version *cnk_registry_version_copy(const cnk_registry_version *from) {
    const cnk_registry_reference *given = from->references;
    size_t bytes = room_for(from->subject) + room_for(from->type) + room_for(from->metadata) +
                   room_for(from->rule_set) + from->text.len + 1;
    for (size_t i = 0; i < from->reference_count; i++)
        bytes += sizeof *given + room_for(given[i].name) + room_for(given[i].subject);
    cnk_registry_version *v = cnk_calloc(1, sizeof *v + bytes);
    if (!v) return NULL;
    cnk_registry_reference *references = (void *)(v + 1);
    char *at = (char *)(references + from->reference_count);
    *v = (cnk_registry_version){.context_len = from->context_len,
                                .version = from->version,
                                .id = from->id,
                                .references = references,
                                .reference_count = from->reference_count,
                                .guid = from->guid,
                                .deleted = from->deleted,
                                .moved = from->moved,
                                .offset = from->offset,
                                .bytes = bytes,
                                .refs = 1};
    for (size_t i = 0; i < v->reference_count; i++) {
        references[i].name = keep(&at, given[i].name);
        references[i].subject = keep(&at, given[i].subject);
        references[i].version = given[i].version;
    }
    v->subject = keep(&at, from->subject);
    v->type = keep(&at, from->type);
    v->metadata = keep(&at, from->metadata);
    v->rule_set = keep(&at, from->rule_set);
    v->text = (cnk_text){memcpy(at, from->text.p, from->text.len), from->text.len};
    if (identify(v)) return v;
    cnk_free(v);
    return NULL;
}

void cnk_registry_version_unref(cnk_registry_version *v) {
    if (!v || atomic_fetch_sub(&v->refs, 1) > 1) return;
    cnk_registry_parsed *parsed = atomic_load(&v->parsed);
    if (parsed) cnk_schema_unref(parsed->schema);
    cnk_free(parsed);
    cnk_free(v);
}

/* ---- reading ------------------------------------------------------------------------------------------------------ */

int32_t cnk_registry_number(const char *text) {
    const size_t digits = strspn(text, "0123456789");
    const long long number = digits > 0 && !text[digits] ? strtoll(text, NULL, 10) : -1;
    return number <= INT32_MAX ? (int32_t)number : -1;
}

int32_t cnk_registry_member_number(const cnk_json_value *object, const char *name) {
    const cnk_json_value *m = cnk_json_member(object, name);
    return m && (m->type == CNK_JSON_NUMBER || m->type == CNK_JSON_STRING) ? cnk_registry_number(m->text.p) : -1;
}

const char *cnk_registry_member_text(const cnk_json_value *object, const char *name) {
    const cnk_json_value *m = cnk_json_member(object, name);
    return m && m->type == CNK_JSON_STRING && strlen(m->text.p) == m->text.len ? m->text.p : "";
}

static bool has_dash(size_t byte) { return byte == 4 || byte == 6 || byte == 8 || byte == 10; }

bool cnk_registry_guid_read(const char *text, cnk_uuid *ret_guid) {
    static const char digits[] = "0123456789abcdef0123456789ABCDEF";
    cnk_uuid guid;
    for (size_t i = 0; i < sizeof guid.bytes; i++, text += 2) {
        if (has_dash(i) && *text++ != '-') return false;
        const char *high = memchr(digits, text[0], sizeof digits - 1);
        const char *low = high ? memchr(digits, text[1], sizeof digits - 1) : NULL;
        if (!low) return false;
        guid.bytes[i] = (uint8_t)((high - digits) % 16 * 16 + (low - digits) % 16);
    }
    if (!*text) *ret_guid = guid;
    return !*text;
}

void cnk_registry_tree_put(cnk_writer *to, const cnk_json_value *value) {
    const bool object = value->type == CNK_JSON_OBJECT;
    switch (value->type) {
    case CNK_JSON_STRING: cnk_json_text(to, NULL, value->text); return;
    case CNK_JSON_NUMBER: cnk_json_raw(to, NULL, value->text.p); return;
    case CNK_JSON_TRUE:
    case CNK_JSON_FALSE: cnk_json_bool(to, NULL, value->type == CNK_JSON_TRUE); return;
    case CNK_JSON_NULL: cnk_json_null(to, NULL); return;
    default: break;
    }
    (object ? cnk_json_object : cnk_json_array)(to, NULL);
    for (const cnk_json_value *m = value->first; m; m = m->next) {
        if (object) cnk_json_key_text(to, m->name);
        cnk_registry_tree_put(to, m);
    }
    (object ? cnk_json_object_end : cnk_json_array_end)(to);
}

bool cnk_registry_is_empty(const cnk_json_value *value) {
    if (!value || value->type == CNK_JSON_NULL) return true;
    for (const cnk_json_value *m = value->first; m; m = m->next)
        if (!cnk_registry_is_empty(m)) return false;
    return value->type == CNK_JSON_OBJECT || value->type == CNK_JSON_ARRAY;
}

bool cnk_registry_is_unset(const cnk_json_value *value) {
    return cnk_registry_is_empty(value) || value->type == CNK_JSON_FALSE || cnk_json_is(value, "");
}

const char *cnk_registry_json_text(const cnk_json_value *value, cnk_arena *arena) {
    cnk_writer text;
    if (cnk_registry_is_empty(value)) return "";
    cnk_writer_growing(&text, 0);
    cnk_registry_tree_put(&text, value);
    cnk_write_u8(&text, 0);
    char *copy = text.error ? NULL : cnk_arena_alloc(arena, text.len);
    if (copy) memcpy(copy, text.data, text.len);
    cnk_writer_free(&text);
    return copy;
}

static int read_references(const cnk_json_value *list, cnk_arena *arena, chronik_error *err, cnk_registry_version *v) {
    if (cnk_registry_is_empty(list)) return 0;
    if (list->type != CNK_JSON_ARRAY) return cnk_error(err, CHRONIK_EINVAL, 0, "'references' must be an array");
    cnk_registry_reference *r = cnk_arena_alloc(arena, list->count * sizeof *r);
    if (!r) return CHRONIK_ENOMEM;
    v->references = r;
    v->reference_count = list->count;
    for (const cnk_json_value *m = list->first; m; m = m->next, r++) {
        const cnk_json_value *number = cnk_json_member(m, "version");
        *r = (cnk_registry_reference){cnk_registry_member_text(m, "name"),
                                      cnk_registry_plain(cnk_registry_member_text(m, "subject")),
                                      cnk_registry_member_number(m, "version")};
        if (!r->name[0] || !r->subject[0] || !number || (r->version < 1 && !cnk_text_is(number->text, "-1")))
            return cnk_error(err, CHRONIK_EINVAL, 0, "each reference needs a name, a subject and a version");
    }
    return 0;
}

int cnk_registry_version_read(const cnk_json_value *object, cnk_arena *arena, chronik_error *err,
                              cnk_registry_version *ret_version) {
    const cnk_json_value *text = cnk_json_member(object, "schema"), *deleted = cnk_json_member(object, "deleted");
    if (!text || text->type != CNK_JSON_STRING)
        return cnk_error(err, CHRONIK_EINVAL, 0, "the member 'schema' must be a string with the schema's text");
    const char *type = cnk_registry_member_text(object, "schemaType");
    cnk_registry_version v = {.subject = cnk_registry_member_text(object, "subject"),
                              .version = cnk_registry_member_number(object, "version"),
                              .id = cnk_registry_member_number(object, "id"),
                              .type = type[0] ? type : "AVRO",
                              .text = text->text,
                              .metadata = cnk_registry_json_text(cnk_json_member(object, "metadata"), arena),
                              .rule_set = cnk_registry_json_text(cnk_json_member(object, "ruleSet"), arena),
                              .deleted = deleted && deleted->type == CNK_JSON_TRUE};
    if (!v.metadata || !v.rule_set) return CHRONIK_ENOMEM;
    if (v.metadata[0] && v.metadata[0] != '{') return cnk_error(err, CHRONIK_EINVAL, 0, "'metadata' must be an object");
    (void)cnk_registry_guid_read(cnk_registry_member_text(object, "guid"), &v.guid);
    const int rc = read_references(cnk_json_member(object, "references"), arena, err, &v);
    if (rc == 0) *ret_version = v;
    return rc;
}

/* ---- writing ------------------------------------------------------------------------------------------------------ */

void cnk_registry_content_put(cnk_writer *to, const cnk_registry_version *v) {
    char room[40];
    cnk_writer guid;
    cnk_writer_fixed(&guid, room, sizeof room);
    for (size_t i = 0; i < sizeof v->guid.bytes; i++)
        cnk_putf(&guid, "%s%02x", has_dash(i) ? "-" : "", v->guid.bytes[i]);
    if (!cnk_uuid_is_zero(&v->guid)) cnk_json_text(to, "guid", (cnk_text){room, guid.len});
    if (strcmp(v->type, "AVRO") != 0) cnk_json_string(to, "schemaType", v->type);
    if (v->reference_count > 0) cnk_json_array(to, "references");
    for (size_t i = 0; i < v->reference_count; i++) {
        cnk_json_object(to, NULL);
        cnk_json_string(to, "name", v->references[i].name);
        cnk_json_string(to, "subject", v->references[i].subject);
        cnk_json_int(to, "version", v->references[i].version);
        cnk_json_object_end(to);
    }
    if (v->reference_count > 0) cnk_json_array_end(to);
    if (v->metadata[0]) cnk_json_raw(to, "metadata", v->metadata);
    if (v->rule_set[0]) cnk_json_raw(to, "ruleSet", v->rule_set);
    cnk_json_text(to, "schema", v->text);
}

void cnk_registry_version_put(cnk_writer *to, const cnk_registry_version *v) {
    cnk_json_string(to, "subject", v->subject);
    cnk_json_int(to, "version", v->version);
    cnk_json_int(to, "id", v->id);
    cnk_registry_content_put(to, v);
}
