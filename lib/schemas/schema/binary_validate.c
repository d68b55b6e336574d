/* Validates records in Avro and Protobuf, without allocating. It is stricter than the decoders, which read all that they can. */
#include <inttypes.h>

#include "platform/base/utf8.h"
#include "schemas/schema/validator.h"

static void check_string(cnk_schema_walk *w, const void *text, size_t len) {
    for (const uint8_t *p = text, *end = p + len; p < end && !w->rc;)
        if (end - p >= 8 && !(cnk_load_le64(p) & UINT64_C(0x8080808080808080)))
            p += 8;
        else if (*p < 0x80)
            p++;
        else if (cnk_utf8_next(&p, end) < 0)
            cnk_schema_fail(w, "the string is not UTF-8");
}

/* ---- Avro --------------------------------------------------------------------------------------------------------- */

static void avro_value(cnk_schema_walk *w, const cnk_avro_type *type, cnk_reader *r);

/* A negative length becomes too large. */
static cnk_text avro_sized(cnk_schema_walk *w, cnk_reader *r, bool is_string) {
    const size_t len = (size_t)cnk_read_varint(r);
    const char *p = (const char *)cnk_read_bytes(r, len);
    if (p && is_string) check_string(w, p, len);
    return (cnk_text){p, p ? len : 0};
}

static void avro_choice(cnk_schema_walk *w, const cnk_avro_type *type, cnk_reader *r) {
    const int64_t index = cnk_read_varint(r);
    if (r->error) return;
    if ((uint64_t)index >= type->names.count)
        cnk_schema_fail(w, "the %s %" PRId64,
                        type->kind == CNK_AVRO_ENUM ? "enum has no symbol" : "union has no branch", index);
    else if (type->kind == CNK_AVRO_UNION)
        avro_value(w, type->members[index].type, r);
}

static void avro_record(cnk_schema_walk *w, const cnk_avro_type *type, cnk_reader *r) {
    for (size_t i = 0; i < type->names.count && cnk_schema_enter(w, type->members[i].name.p); i++) {
        avro_value(w, type->members[i].type, r);
        cnk_schema_leave(w);
    }
}

/* A negative count has the block's size behind it. */
static void avro_blocks(cnk_schema_walk *w, const cnk_avro_type *type, cnk_reader *r) {
    char room[CNK_SCHEMA_INDEX_BYTES];
    size_t index = 0;
    for (int64_t count; !w->rc && (count = cnk_read_varint(r)) != 0;) {
        const int64_t size = count < 0 ? cnk_read_varint(r) : 0;
        const uint8_t *start = r->p;
        uint64_t left = count < 0 ? 0 - (uint64_t)count : (uint64_t)count;
        for (; left > 0 && cnk_schema_enter_index(w, index++, room); left--) {
            if (type->kind == CNK_AVRO_MAP) (void)avro_sized(w, r, true);
            avro_value(w, type->items, r);
            cnk_schema_leave(w);
        }
        if (count < 0 && r->p - start != size) cnk_schema_fail(w, "a block has another size than it says");
    }
}

static void avro_int(cnk_schema_walk *w, cnk_reader *r) {
    const int64_t value = cnk_read_varint(r);
    if (value != (int32_t)value) cnk_schema_fail(w, "%" PRId64 " does not fit an int", value);
}

static void avro_value(cnk_schema_walk *w, const cnk_avro_type *type, cnk_reader *r) {
    switch (type->kind) {
    case CNK_AVRO_NULL: break;
    case CNK_AVRO_BOOLEAN:
        if (cnk_read_u8(r) > 1) cnk_schema_fail(w, "a boolean must be the byte 0 or 1");
        break;
    case CNK_AVRO_INT: avro_int(w, r); break;
    case CNK_AVRO_LONG: (void)cnk_read_varint(r); break;
    case CNK_AVRO_FLOAT: (void)cnk_read_le32(r); break;
    case CNK_AVRO_DOUBLE: (void)cnk_read_le64(r); break;
    case CNK_AVRO_BYTES:
    case CNK_AVRO_STRING: (void)avro_sized(w, r, type->kind == CNK_AVRO_STRING); break;
    case CNK_AVRO_FIXED: (void)cnk_read_bytes(r, type->size); break;
    case CNK_AVRO_RECORD: avro_record(w, type, r); break;
    case CNK_AVRO_ARRAY:
    case CNK_AVRO_MAP: avro_blocks(w, type, r); break;
    case CNK_AVRO_ENUM:
    case CNK_AVRO_UNION: avro_choice(w, type, r); break;
    }
    if (r->error) cnk_schema_fail(w, "the data has no whole value of the type %.80s", type->full_name);
}

void cnk_avro_validate(cnk_schema_walk *w, const cnk_avro_type *type, bool framed, cnk_text data) {
    cnk_reader r = cnk_reader_of(data.p, data.len);
    if (cnk_avro_is_raw(type, framed)) return;
    avro_value(w, type, &r);
    if (cnk_reader_left(&r)) cnk_schema_fail(w, "%zu bytes follow the last field", cnk_reader_left(&r));
}

/* ---- Protobuf ----------------------------------------------------------------------------------------------------- */

/* Only proto2 closes its enums. */
static void proto_number(cnk_schema_walk *w, const cnk_proto_node *field, uint64_t value) {
    if (field->type != CNK_PROTO_ENUM || cnk_proto_by_number(field->target.node, (int32_t)value)) return;
    const cnk_proto_node *file = field->target.node;
    while (file->parent) file = file->parent;
    if (file->edition < PROTO_3) cnk_schema_fail(w, "the enum has no value %" PRId32, (int32_t)value);
}

static void proto_packed(cnk_schema_walk *w, const cnk_proto_node *field, cnk_text bytes) {
    cnk_reader r = cnk_reader_of(bytes.p, bytes.len);
    while (r.p < r.end && !r.error && !w->rc)
        proto_number(w, field, cnk_proto_read_number(&r, cnk_proto_types[field->type].wire));
    if (r.error) cnk_schema_fail(w, "the packed numbers are malformed");
}

static void proto_field(cnk_schema_walk *w, const cnk_proto_node *field, const cnk_proto_item *item) {
    const cnk_proto_wire wire = cnk_proto_types[field->wire_type].wire;
    if (item->wire == CNK_PROTO_LEN && field->label == PROTO_REPEATED && cnk_proto_is_number(field->type))
        proto_packed(w, field, item->bytes);
    else if (item->wire != wire)
        cnk_schema_fail(w, "the data has the wire type %d, and the schema's type needs %d", (int)item->wire, (int)wire);
    else if (field->type == CNK_PROTO_MESSAGE || field->type == CNK_PROTO_GROUP)
        cnk_proto_validate(w, field->target.node, item->bytes);
    else if (field->type == CNK_PROTO_STRING)
        check_string(w, item->bytes.p, item->bytes.len);
    else
        proto_number(w, field, item->value);
}

static bool is_extension(cnk_schema_walk *w, const cnk_proto_node *message, int32_t number) {
    for (const cnk_proto_node *range = message->first; range && cnk_schema_step(w, 1); range = range->next)
        if (range->kind == PROTO_EXTENSION_RANGE && number >= range->number && number <= cnk_proto_range_last(range))
            return true;
    return false;
}

static bool has_item(cnk_schema_walk *w, cnk_text data, int32_t number) {
    cnk_reader r = cnk_reader_of(data.p, data.len);
    for (cnk_proto_item item; cnk_schema_step(w, 1) && cnk_proto_read_item(&r, &item);)
        if (item.number == number) return true;
    return false;
}

void cnk_proto_validate(cnk_schema_walk *w, const cnk_proto_node *message, cnk_text data) {
    cnk_reader r = cnk_reader_of(data.p, data.len);
    cnk_proto_item item = {0};
    while (!w->rc && cnk_proto_read_item(&r, &item)) {
        const cnk_proto_node *field = cnk_proto_by_number(message, item.number);
        if (!field && !is_extension(w, message, item.number))
            cnk_schema_fail(w, "%.80s has no field with the number %" PRId32, message->full_name, item.number);
        if (!field || !cnk_schema_enter(w, field->name)) continue;
        proto_field(w, field, &item);
        cnk_schema_leave(w);
    }
    if (r.error) {
        const cnk_proto_node *field = cnk_proto_by_number(message, item.number);
        cnk_schema_fail(w, "%.80s%sthe data is cut off or malformed", field ? field->name : "", field ? ": " : "");
    }
    for (size_t i = 0; i < message->members.count && cnk_schema_step(w, 1); i++) {
        const cnk_proto_node *field = message->by_number[i];
        if (field->required && !has_item(w, data, field->number))
            cnk_schema_fail(w, "the required field \"%.80s\" is missing", field->name);
    }
}
