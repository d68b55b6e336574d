/* Only scalars get a type. Lists, maps, unions with a choice and most of Protobuf's well-known types are left to their values. */
#include "sql/executor/field_types.h"

#include <stdio.h>

#include "schemas/schema/avro.h"
#include "schemas/schema/iso_time.h"
#include "schemas/schema/proto.h"

enum { PATH_BYTES = 256, DEPTH_MAX = 8, NESTED_MAX = 2000 /* since a type may contain itself */ };

typedef struct walk {
    const cnk_sql_scan *scan;
    bool has_all_types;
    size_t nested_count;
    char path[PATH_BYTES];
} walk;

/* Appends a name to the path's first `len` bytes. Returns the new length, or 0 if the field is left out. */
static size_t enter(walk *w, size_t len, cnk_text name, int depth) {
    if (depth > DEPTH_MAX || (depth > 0 && ++w->nested_count > NESTED_MAX)) return 0;
    const size_t room = sizeof w->path - len;
    const size_t added = (size_t)snprintf(w->path + len, room, "%s%.*s", len ? "." : "", (int)name.len, name.p);
    return added < room ? len + added : 0;
}

static const char *type_of_time(const cnk_avro_time *time) {
    if (!(time->parts & CNK_SCHEMA_DATE)) return "time";
    return !(time->parts & CNK_SCHEMA_CLOCK) ? "date" : time->parts & CNK_SCHEMA_ZONE ? "timestamptz" : "timestamp";
}

/* Debezium writes columns of these types as strings with a name. */
static const char *type_of_string(const cnk_json_value *name) {
    if (cnk_json_is(name, "io.debezium.data.Uuid")) return "uuid";
    if (cnk_json_is(name, "io.debezium.data.Json")) return "json";
    return cnk_json_is(name, "io.debezium.time.ZonedTimestamp") ? "timestamptz" : "text";
}

static const char *type_of_avro(const walk *w, const cnk_avro_type *type) {
    const cnk_avro_time *time = type->debezium_time && w->has_all_types ? type->debezium_time : type->time;
    if (time) return type_of_time(time);
    if (type->decimal.precision || (type->is_variable_decimal && w->has_all_types)) return "numeric";
    switch (type->becomes_double ? CNK_AVRO_DOUBLE : type->kind) {
    case CNK_AVRO_BOOLEAN: return "boolean";
    case CNK_AVRO_INT: return "integer";
    case CNK_AVRO_LONG: return "bigint";
    case CNK_AVRO_FLOAT:
    case CNK_AVRO_DOUBLE: return "float8";
    case CNK_AVRO_STRING:
        return type_of_string(w->has_all_types ? cnk_json_member(type->source, "connect.name") : NULL);
    case CNK_AVRO_ENUM: return "text";
    case CNK_AVRO_BYTES:
    case CNK_AVRO_FIXED: return type->is_uuid && w->has_all_types ? "text" : "bytea";
    default: return NULL;
    }
}

static const cnk_avro_type *without_null(const cnk_avro_type *type) {
    if (type->kind != CNK_AVRO_UNION || type->names.count == 0 || cnk_avro_has_choice(type)) return type;
    return type->members[type->members[0].type->kind == CNK_AVRO_NULL ? type->names.count - 1 : 0].type;
}

static void walk_avro(walk *w, const cnk_avro_type *record, size_t len, int depth) {
    for (size_t i = 0; record->kind == CNK_AVRO_RECORD && i < record->names.count; i++) {
        const cnk_avro_member *field = record->members[i].added ? record->members[i].added : &record->members[i];
        if (field->is_dropped) continue;

        const cnk_avro_type *type = without_null(field->type);
        const size_t end = enter(w, len, field->name, depth);
        const char *name = type_of_avro(w, type);
        if (end && (name || type->kind != CNK_AVRO_RECORD)) w->scan->take_type(w->scan, (cnk_text){w->path, end}, name);
        if (end && !name) walk_avro(w, type, end, depth + 1);
    }
}

/* An enum shows an unknown value as its number, which a text holds too. */
static const char *type_of_proto(int32_t type) {
    switch (type) {
    case CNK_PROTO_BOOL: return "boolean";
    case CNK_PROTO_FLOAT:
    case CNK_PROTO_DOUBLE: return "float8";
    case CNK_PROTO_STRING:
    case CNK_PROTO_ENUM: return "text";
    case CNK_PROTO_BYTES: return "bytea";
    case CNK_PROTO_UINT64: /* its values tell whether they fit a bigint */
    case CNK_PROTO_FIXED64:
    case CNK_PROTO_MESSAGE:
    case CNK_PROTO_GROUP: return NULL;
    case CNK_PROTO_INT32:
    case CNK_PROTO_SINT32:
    case CNK_PROTO_SFIXED32: return "integer";
    default: return "bigint";
    }
}

/* `message` is the field's type, or NULL. A wrapper such as Int64Value is its one field. */
static const char *type_of_field(const cnk_proto_node *field, const cnk_proto_node *message) {
    if (!message || message->shape != PROTO_AS_ITS_FIELD) return type_of_proto(field->type);

    CNK_PROTO_EACH (only, message, PROTO_FIELD)
        if (only->label != PROTO_REPEATED) return type_of_proto(only->type);
    return NULL;
}

static void walk_proto(walk *w, const cnk_proto_node *message, size_t len, int depth) {
    if (!message || message->shape != PROTO_AS_DECLARED) return;
    CNK_PROTO_EACH (field, message, PROTO_FIELD) {
        const size_t end = enter(w, len, cnk_text_of(field->name), depth);
        const bool is_list = field->label == PROTO_REPEATED;
        const cnk_proto_node *inner = is_list || type_of_proto(field->type) ? NULL : field->target.node;

        if (end && inner && inner->shape == PROTO_AS_DECLARED)
            walk_proto(w, inner, end, depth + 1);
        else if (end)
            w->scan->take_type(w->scan, (cnk_text){w->path, end}, is_list ? NULL : type_of_field(field, inner));
    }
}

static const char *type_of_connect(const cnk_connect_type *type) {
    static const char *const plain[][2] = {{"int8", "integer"},    {"int16", "integer"}, {"int32", "integer"},
                                           {"int64", "bigint"},    {"float", "float8"},  {"double", "float8"},
                                           {"boolean", "boolean"}, {"bytes", "bytea"}};
    const cnk_json_value *base = cnk_json_member(type->source, "type");

    if (type->kind == CNK_CONNECT_TIME) return type_of_time(type->time);
    if (type->kind == CNK_CONNECT_DECIMAL || type->kind == CNK_CONNECT_VARIABLE_DECIMAL) return "numeric";
    if (cnk_json_is(base, "string")) return type_of_string(cnk_json_member(type->source, "name"));

    for (size_t i = 0; i < sizeof plain / sizeof *plain; i++)
        if (cnk_json_is(base, plain[i][0])) return plain[i][1];
    return NULL;
}

static void walk_connect(walk *w, const cnk_connect_type *type, cnk_text name, size_t len, int depth) {
    const size_t end = enter(w, len, name, depth);
    const char *own = type_of_connect(type);

    if (end && type->kind != CNK_CONNECT_STRUCT) w->scan->take_type(w->scan, (cnk_text){w->path, end}, own);
    for (const cnk_connect_type *it = type->first; end && it && type->kind == CNK_CONNECT_STRUCT; it = it->next)
        walk_connect(w, it, it->field, end, depth + 1);
}

static void tell_envelope(executor_field_types *told, const cnk_connect *envelope, const cnk_sql_scan *scan) {
    if (told->root == envelope && told->fingerprint == envelope->generation) return;

    *told = (executor_field_types){envelope->generation, envelope};
    walk_connect(&(walk){.scan = scan}, envelope->root, cnk_text_of(CNK_CONNECT_PAYLOAD), 0, 0);
}

void cnk_executor_field_types_tell(executor_field_types *told, const cnk_decoder *decoder, const cnk_sql_scan *scan) {
    if (decoder->enveloped >> CNK_DECODE_VALUE & 1)
        tell_envelope(told, &decoder->parts[CNK_DECODE_VALUE].envelope, scan);

    const cnk_decode_entry *entry =
        decoder->known & 1u << CNK_DECODE_VALUE ? decoder->parts[CNK_DECODE_VALUE].entry : NULL;
    if (!entry || !entry->schema || entry->type == CNK_SCHEMA_JSON) return;
    const bool is_avro = entry->type == CNK_SCHEMA_AVRO;
    const cnk_schema *schema = cnk_decoder_schema(decoder, CNK_DECODE_VALUE);
    const void *root = is_avro ? (const void *)schema->avro
                               : cnk_proto_message_named(schema, cnk_decoder_message(decoder, CNK_DECODE_VALUE));
    if (told->root == root && told->fingerprint == entry->fingerprint) return;
    *told = (executor_field_types){entry->fingerprint, root};
    walk w = {.scan = scan, .has_all_types = cnk_decode_style(&decoder->schemas) == CNK_SCHEMA_ALL_TYPES};
    if (is_avro)
        walk_avro(&w, without_null(root), 0, 0);
    else
        walk_proto(&w, root, 0, 0);
}
