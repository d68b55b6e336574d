/* Turns JSON into a Protobuf message, with its fields in the order of their numbers. null leaves a field unset.
 * As in Protobuf's own JSON, a field also goes by its JSON name, and an integer may stand in quotes. */
#include "schemas/schema/iso_time.h"
#include "schemas/schema/proto.h"
#include "schemas/schema/scalar.h"

static bool holds_null(const cnk_proto_node *field) {
    const cnk_proto_node *type = field->target.node;
    return type && field->label != PROTO_REPEATED &&
           (type->shape == PROTO_AS_NULL || type->shape == PROTO_AS_ANY_VALUE);
}

static uint64_t take_enum(cnk_schema_walk *w, const cnk_proto_node *type, const cnk_json_value *value) {
    const cnk_proto_node *named = cnk_proto_by_name(type, value->text);
    if (named) return (uint64_t)named->number;
    if (value->type == CNK_JSON_NUMBER) return cnk_schema_take_integer(w, value, 32, true);
    if (value->type != CNK_JSON_NULL || type->shape != PROTO_AS_NULL)
        cnk_schema_fail(w, "expected a value of %s", type->full_name);
    return 0;
}

static uint64_t take_number(cnk_schema_walk *w, const cnk_proto_node *field, const cnk_json_value *value) {
    const cnk_proto_type *type = &cnk_proto_types[field->type];
    if (field->type == CNK_PROTO_ENUM) return take_enum(w, field->target.node, value);
    if (field->type == CNK_PROTO_BOOL) return cnk_schema_take_bool(w, value);
    if (!type->bits) return cnk_schema_take_real(w, value, field->type == CNK_PROTO_FLOAT);
    const cnk_json_value unquoted = {.type = CNK_JSON_NUMBER, .text = value->text};
    return cnk_schema_take_integer(w, value->type == CNK_JSON_STRING ? &unquoted : value, type->bits, type->is_signed);
}

static void write_item(cnk_schema_walk *w, const cnk_proto_node *field, const cnk_json_value *value, cnk_writer *to) {
    const bool numeric = cnk_proto_is_number(field->type);
    const uint64_t number = numeric ? take_number(w, field, value) : 0;
    const bool empty = numeric ? number == 0 : cnk_json_is(value, "");
    if (empty && !field->presence && field->label != PROTO_REPEATED && !field->parent->map_entry) return;
    const size_t start = cnk_proto_begin(to, field->number, field->wire_type);
    if (numeric)
        cnk_proto_write_number(to, field->type, number);
    else if (field->type == CNK_PROTO_STRING)
        cnk_schema_take_string(w, value, to);
    else if (field->type == CNK_PROTO_BYTES)
        cnk_schema_take_bytes(w, value, to);
    else
        cnk_proto_encode(w, field->target.node, value, to);
    cnk_proto_end(to, field->number, field->wire_type, start);
}

static void write_entry(cnk_schema_walk *w, const cnk_proto_node *field, const cnk_json_value *member, cnk_writer *to) {
    cnk_proto_node *const *parts = field->target.node->by_number;
    cnk_json_value key = {.type = CNK_JSON_STRING, .text = member->name};
    if (parts[0]->type != CNK_PROTO_STRING)
        key.type = cnk_text_is(key.text, "true")    ? CNK_JSON_TRUE
                   : cnk_text_is(key.text, "false") ? CNK_JSON_FALSE
                                                    : CNK_JSON_NUMBER;
    const size_t start = cnk_proto_begin(to, field->number, CNK_PROTO_MESSAGE);
    write_item(w, parts[0], &key, to);
    write_item(w, parts[1], member, to);
    cnk_proto_end(to, field->number, CNK_PROTO_MESSAGE, start);
}

static void write_packed(cnk_schema_walk *w, const cnk_proto_node *field, const cnk_json_value *array, cnk_writer *to) {
    const size_t start = cnk_proto_begin(to, field->number, CNK_PROTO_BYTES);
    for (const cnk_json_value *v = array->first; v; v = v->next)
        cnk_proto_write_number(to, field->type, take_number(w, field, v));
    cnk_proto_end(to, field->number, CNK_PROTO_BYTES, start);
}

static void write_field(cnk_schema_walk *w, const cnk_proto_node *field, const cnk_json_value *value, cnk_writer *to) {
    const bool map = cnk_proto_is_map(field);
    if (!cnk_schema_enter(w, field->parent->shape ? NULL : field->name)) return;
    if (field->label != PROTO_REPEATED)
        write_item(w, field, value, to);
    else if (value->type != (map ? CNK_JSON_OBJECT : CNK_JSON_ARRAY))
        cnk_schema_fail(w, "expected an %s", map ? "object" : "array");
    else if (field->packed && value->count)
        write_packed(w, field, value, to);
    else
        for (const cnk_json_value *v = value->first; v && !w->rc; v = v->next)
            (map ? write_entry : write_item)(w, field, v, to);
    cnk_schema_leave(w);
}

static bool is_json_name(const void *item, cnk_text name) {
    const cnk_proto_node *field = item;
    if (field->json_name.p) return cnk_text_equal(field->json_name, name);
    size_t at = 0;
    for (const char *p = field->name; *p; p++) {
        const bool upper = p > field->name && p[-1] == '_' && *p >= 'a' && *p <= 'z';
        if (*p != '_' && (at == name.len || name.p[at++] != (upper ? *p - 'a' + 'A' : *p))) return false;
    }
    return at == name.len;
}

static void write_unknown(cnk_schema_walk *w, const cnk_proto_node *message, const cnk_json_value *value,
                          cnk_writer *to) {
    const size_t start = to->len;
    bool valid = value->type == CNK_JSON_STRING && strncmp(value->text.p, "0x", 2) == 0 &&
                 cnk_schema_read_hex((cnk_text){value->text.p + 2, value->text.len - 2}, to);
    if (!cnk_schema_ok(w, to->error) || (valid && to->len == start)) return;
    cnk_reader r = cnk_reader_of(valid ? to->data + start : NULL, valid ? to->len - start : 0);
    for (cnk_proto_item item; valid && cnk_proto_read_item(&r, &item);) valid = !cnk_proto_field_of(message, &item);
    if (!valid || r.error)
        cnk_schema_fail(w, "\"" CNK_SCHEMA_UNKNOWN "\" must be 0x and the hexadecimal bytes of fields that %s lacks",
                        message->full_name);
}

/* Replaces a message's bytes by its JSON, in which equal messages are equal. */
static void to_json(cnk_schema_walk *w, const cnk_proto_node *type, cnk_writer *bytes) {
    cnk_writer json;
    cnk_writer_growing(&json, 0);
    if (cnk_schema_ok(w, bytes->error))
        cnk_proto_decode(&(cnk_schema_output){.to = &json, .schema = w->schema}, type,
                         (cnk_text){(const char *)bytes->data, bytes->len});
    if (json.error == CHRONIK_ENOMEM) cnk_schema_ok(w, json.error);
    cnk_schema_step(w, json.len / 16);
    cnk_writer_free(bytes);
    *bytes = json;
}

static void check_unpacked(cnk_schema_walk *w, const cnk_proto_node *type, const cnk_json_value *packed,
                           const cnk_json_value *unpacked) {
    cnk_writer a, b;
    cnk_writer_growing(&a, 0);
    cnk_writer_growing(&b, 0);
    cnk_schema_take_bytes(w, packed, &a);
    to_json(w, type, &a);
    cnk_proto_encode(w, type, unpacked, &b);
    to_json(w, type, &b);
    if (!w->rc && (a.error || b.error || a.len != b.len || memcmp(a.data, b.data, a.len) != 0))
        cnk_schema_fail(w, "it differs from \"value\". Remove the one that you did not edit");
    cnk_writer_free(&a);
    cnk_writer_free(&b);
}

/* `given` has the Any's two fields. With both forms of its content, the bytes count, and the other form must agree. */
static void write_unpacked(cnk_schema_walk *w, const cnk_proto_node *any, const cnk_json_value **given,
                           const cnk_json_value *value, cnk_writer *to) {
    const cnk_json_value *url = given[any->by_number[0]->index], *packed = given[any->by_number[1]->index];
    const cnk_proto_node *type = url ? cnk_proto_message_at_url(w->schema, url->text) : NULL;
    if (!cnk_schema_enter(w, CNK_SCHEMA_UNPACKED)) return;
    if (!type) {
        cnk_schema_fail(w, "\"type_url\" must name a message of the schema or its references");
    } else if (packed) {
        check_unpacked(w, type, packed, value);
    } else {
        const size_t start = cnk_proto_begin(to, any->by_number[1]->number, CNK_PROTO_BYTES);
        cnk_proto_encode(w, type, value, to);
        cnk_proto_end(to, any->by_number[1]->number, CNK_PROTO_BYTES, start);
    }
    cnk_schema_leave(w);
}

static bool is_given(const cnk_proto_node *message, const cnk_json_value **given, const cnk_json_value *member) {
    for (size_t i = 0; i < message->members.count; i++)
        if (given[i] == member) return true;
    return false;
}

static void write_annotations(cnk_schema_walk *w, const cnk_proto_node *message, const cnk_json_value **given,
                              const cnk_json_value *object, cnk_writer *to) {
    for (const cnk_json_value *v = object->first; (v = cnk_schema_next_annotation(w, &message->members, v));
         v = v->next) {
        if (is_given(message, given, v)) continue; /* a JSON name may have an @ */
        if (cnk_text_is(v->name, CNK_SCHEMA_UNKNOWN))
            write_unknown(w, message, v, to);
        else if (cnk_text_is(v->name, CNK_SCHEMA_UNPACKED) && cnk_proto_is_any(message))
            write_unpacked(w, message, given, v, to);
        else
            cnk_schema_no_field(w, v);
    }
}

static void write_fields(cnk_schema_walk *w, const cnk_proto_node *message, const cnk_json_value *object,
                         cnk_writer *to) {
    const cnk_json_value **given = cnk_schema_names_match(w, &message->members, object, is_json_name);
    bool *chosen = cnk_calloc(message->oneof_count + 1, sizeof *chosen);
    if (!chosen) cnk_schema_ok(w, CHRONIK_ENOMEM);
    for (size_t i = 0; i < message->members.count && !w->rc; i++) {
        const cnk_proto_node *field = message->by_number[i], *oneof = field->oneof;
        const cnk_json_value *value = given[field->index];
        if (!value || (value->type == CNK_JSON_NULL && !holds_null(field))) {
            if (field->required) cnk_schema_fail(w, "the required field \"%s\" is missing", field->name);
            continue;
        }
        if (oneof && chosen[oneof->index])
            cnk_schema_fail(w, "only one field of the oneof \"%s\" may be set", oneof->name);
        if (oneof) chosen[oneof->index] = true;
        write_field(w, field, value, to);
    }
    if (!w->rc) write_annotations(w, message, given, object, to);
    cnk_free(chosen);
    cnk_free(given);
}

static void write_time(cnk_schema_walk *w, const cnk_json_value *value, cnk_writer *to) {
    const cnk_schema_time time = cnk_schema_take_time(w, value, CNK_SCHEMA_INSTANT);
    if (time.seconds) cnk_proto_write_varint(to, 1, time.seconds);
    if (time.nanos) cnk_proto_write_varint(to, 2, time.nanos);
}

static void write_decimal(cnk_schema_walk *w, const cnk_json_value *value, cnk_writer *to) {
    const size_t start = cnk_proto_begin(to, 1, CNK_PROTO_BYTES);
    const cnk_schema_decimal decimal = cnk_schema_take_decimal(w, value, NULL, 0, to);
    cnk_proto_end(to, 1, CNK_PROTO_BYTES, start);
    cnk_proto_write_varint(to, 2, decimal.precision);
    if (decimal.scale) cnk_proto_write_varint(to, 3, decimal.scale);
}

void cnk_proto_encode(cnk_schema_walk *w, const cnk_proto_node *message, const cnk_json_value *value, cnk_writer *to) {
    static const size_t field_of_value[] = {
        [CNK_JSON_NULL] = 0,  [CNK_JSON_NUMBER] = 1, [CNK_JSON_STRING] = 2, [CNK_JSON_TRUE] = 3,
        [CNK_JSON_FALSE] = 3, [CNK_JSON_OBJECT] = 4, [CNK_JSON_ARRAY] = 5};
    if (message->shape == PROTO_AS_TIME && value->type != CNK_JSON_OBJECT)
        write_time(w, value, to);
    else if (message->shape == PROTO_AS_DECIMAL)
        write_decimal(w, value, to);
    else if (message->shape == PROTO_AS_ITS_FIELD)
        write_field(w, message->by_number[0], value, to);
    else if (message->shape == PROTO_AS_ANY_VALUE)
        write_field(w, message->by_number[field_of_value[value->type]], value, to);
    else
        write_fields(w, message, value, to);
}
