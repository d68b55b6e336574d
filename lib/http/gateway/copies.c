/* See copies.h. */
#include "http/gateway/copies.h"

#include "node/dispatch/types.h"
#include "platform/base/base64.h"
#include "platform/base/error.h"
#include "schemas/registry/version.h"

bool cnk_gateway_has_schema_header(const cnk_record_spec *record, unsigned part, cnk_decode_frame *ret) {
    bool has = false;
    for (size_t i = 0; i < record->header_count; i++) has |= cnk_decode_header(&record->headers[i], part, ret);
    return has;
}

static int read_name(const cnk_json_value *v, chronik_error *err, cnk_decode_name *ret) {
    const cnk_text text = cnk_api_text(v, "guid");
    const int64_t id = cnk_api_number(v, "id");
    cnk_uuid guid;
    if (text.p ? id >= 0 || !cnk_registry_guid_read(text.p, &guid) : id <= 0)
        return cnk_error(err, CHRONIK_EINVAL, 0, "key_schema and value_schema need either an id or a guid");
    *ret = (cnk_decode_name){.kind = text.p ? CNK_DECODE_BY_GUID : CNK_DECODE_BY_ID};
    if (text.p)
        memcpy(ret->bytes, guid.bytes, sizeof guid.bytes);
    else
        cnk_store_be32(ret->bytes, (uint32_t)id);
    return 0;
}

static int find(cnk_decode_schemas *schemas, const cnk_decode_name *name, chronik_error *err, cnk_decode_entry **ret) {
    char text[CNK_DECODE_NAME_TEXT];
    const int rc = schemas && schemas->topic ? cnk_decode_schemas_get(schemas, name, ret) : CHRONIK_EAGAIN;
    if (rc || !(*ret)->problem) return rc;
    cnk_decode_name_format(name, text);
    if ((*ret)->problem == CNK_DECODE_UNAVAILABLE)
        return cnk_error(err, CHRONIK_ELEADERUNAVAILABLE, 0, "the schema %s is not known (%s). Try again", text,
                         schemas->lookup.why);
    return cnk_error(err, CHRONIK_EPROTO, 0, "names the schema %s: %s", text, cnk_decode_problem_text((*ret)->problem));
}

static int read_payload(cnk_text coded, cnk_arena *arena, chronik_error *err, cnk_text *ret) {
    char *bytes = cnk_arena_alloc(arena, coded.len + 1);
    if (!bytes) return CHRONIK_ENOMEM;
    ret->p = bytes;
    if (cnk_base64_decode(CNK_BASE64_STANDARD, coded, bytes, &ret->len)) return 0;
    return cnk_error(err, CHRONIK_EINVAL, 0, "the schema's member 'stored' is not base64");
}

/* Readers go by the header, so the bytes get no prefix, and must be of the header's schema and type. */
static int follow_header(const cnk_decode_frame *header, const cnk_decode_name *name, chronik_error *err,
                         cnk_gateway_encoder *e) {
    const char *message = cnk_schema_message_of(e->schema, header->indexes.p, header->indexes.len);
    if (memcmp(&header->name, name, sizeof *name) != 0 || (e->message && strcmp(e->message, message) != 0))
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "the header __key_schema_id or __value_schema_id names another schema or message than the "
                         "line does. Remove the header");
    e->message = message;
    e->bare = true;
    return 0;
}

int cnk_gateway_encoder_of(const cnk_json_value *v, const cnk_record_spec *record, unsigned part,
                           cnk_decode_schemas *schemas, cnk_arena *arena, chronik_error *err,
                           cnk_gateway_encoder *ret) {
    const cnk_json_value *prefix = cnk_json_member(v, "prefix");
    const cnk_text stored = cnk_api_text(v, "stored"), format = cnk_api_text(v, "format");
    cnk_decode_name name = {0};
    cnk_decode_frame header = {0};
    cnk_decode_entry *entry = NULL;
    int rc = read_name(v, err, &name);
    const cnk_decode_name sought = cnk_decode_name_for(name, part);
    if (!rc) rc = find(schemas, &sought, err, &entry);
    if (rc || !entry) return rc;
    if (format.p && strcmp(format.p, cnk_schema_type_name(entry->type)) != 0)
        return cnk_error(err, CHRONIK_EPROTO, 0, "names a schema that has the format %s in this registry",
                         cnk_schema_type_name(entry->type));
    *ret = (cnk_gateway_encoder){.schema = entry->schema,
                                 .id = name.kind == CNK_DECODE_BY_ID ? (int32_t)cnk_load_be32(name.bytes) : entry->id,
                                 .message = cnk_api_text(v, "message").p,
                                 .bare = prefix && prefix->type == CNK_JSON_FALSE};
    if (cnk_gateway_has_schema_header(record, part, &header)) rc = follow_header(&header, &name, err, ret);
    if (!rc && !ret->bare && ret->id <= 0)
        return cnk_error(err, CHRONIK_EINVAL, 0, "the registry tells no id for this guid. Keep the record's header");
    return rc || !stored.p ? rc : read_payload(stored, arena, err, &ret->payload);
}
