#include "schemas/schema/proto_wire.h"

#include "schemas/schema/scalar.h"

const cnk_proto_type cnk_proto_types[CNK_PROTO_TYPES] = {
    [CNK_PROTO_DOUBLE] = {"double", CNK_PROTO_I64, 0, false, CNK_PROTO_DOUBLE},
    [CNK_PROTO_FLOAT] = {"float", CNK_PROTO_I32, 0, false, CNK_PROTO_FLOAT},
    [CNK_PROTO_INT64] = {"int64", CNK_PROTO_VARINT, 64, true, CNK_PROTO_INT64},
    [CNK_PROTO_UINT64] = {"uint64", CNK_PROTO_VARINT, 64, false, CNK_PROTO_INT64},
    [CNK_PROTO_INT32] = {"int32", CNK_PROTO_VARINT, 32, true, CNK_PROTO_INT64},
    [CNK_PROTO_FIXED64] = {"fixed64", CNK_PROTO_I64, 64, false, CNK_PROTO_FIXED64},
    [CNK_PROTO_FIXED32] = {"fixed32", CNK_PROTO_I32, 32, false, CNK_PROTO_FIXED32},
    [CNK_PROTO_BOOL] = {"bool", CNK_PROTO_VARINT, 0, false, CNK_PROTO_INT64},
    [CNK_PROTO_STRING] = {"string", CNK_PROTO_LEN, 0, false, CNK_PROTO_BYTES},
    [CNK_PROTO_GROUP] = {NULL, CNK_PROTO_SGROUP, 0, false, CNK_PROTO_GROUP},
    [CNK_PROTO_MESSAGE] = {NULL, CNK_PROTO_LEN, 0, false, CNK_PROTO_MESSAGE},
    [CNK_PROTO_BYTES] = {"bytes", CNK_PROTO_LEN, 0, false, CNK_PROTO_BYTES},
    [CNK_PROTO_UINT32] = {"uint32", CNK_PROTO_VARINT, 32, false, CNK_PROTO_INT64},
    [CNK_PROTO_ENUM] = {NULL, CNK_PROTO_VARINT, 32, true, CNK_PROTO_INT64},
    [CNK_PROTO_SFIXED32] = {"sfixed32", CNK_PROTO_I32, 32, true, CNK_PROTO_FIXED32},
    [CNK_PROTO_SFIXED64] = {"sfixed64", CNK_PROTO_I64, 64, true, CNK_PROTO_FIXED64},
    [CNK_PROTO_SINT32] = {"sint32", CNK_PROTO_VARINT, 32, true, CNK_PROTO_SINT64},
    [CNK_PROTO_SINT64] = {"sint64", CNK_PROTO_VARINT, 64, true, CNK_PROTO_SINT64},
};

uint64_t cnk_proto_read_number(cnk_reader *r, cnk_proto_wire wire) {
    return wire == CNK_PROTO_VARINT ? cnk_read_uvarint(r) : wire == CNK_PROTO_I64 ? cnk_read_le64(r) : cnk_read_le32(r);
}

static void read_item(cnk_reader *r, unsigned depth, cnk_proto_item *item);

static void read_group(cnk_reader *r, unsigned depth, cnk_proto_item *group) {
    const uint8_t *start = r->p;
    cnk_proto_item inner = {0};
    if (depth == CNK_SCHEMA_JSON_DEPTH_MAX) *r = (cnk_reader){r->end, r->end, CHRONIK_ETOOLARGE};
    while (!r->error && inner.wire != CNK_PROTO_EGROUP) {
        group->bytes = (cnk_text){(const char *)start, (size_t)(r->p - start)};
        read_item(r, depth + 1, &inner);
    }
    if (!r->error && inner.number != group->number) cnk_reader_fail(r);
}

static void read_item(cnk_reader *r, unsigned depth, cnk_proto_item *item) {
    const uint32_t tag = cnk_read_uvarint32(r);
    *item = (cnk_proto_item){.number = (int32_t)(tag >> 3), .wire = (cnk_proto_wire)(tag & 7)};
    if (item->number == 0 || (tag & 7) > CNK_PROTO_I32 || (item->wire == CNK_PROTO_EGROUP && depth == 0)) {
        cnk_reader_fail(r);
    } else if (item->wire == CNK_PROTO_LEN) {
        item->bytes.len = cnk_read_uvarint(r);
        item->bytes.p = (const char *)cnk_read_bytes(r, item->bytes.len);
    } else if (item->wire == CNK_PROTO_SGROUP) {
        read_group(r, depth, item);
    } else if (item->wire != CNK_PROTO_EGROUP) {
        item->value = cnk_proto_read_number(r, item->wire);
    }
}

bool cnk_proto_read_item(cnk_reader *r, cnk_proto_item *ret_item) {
    if (r->p == r->end) return false;
    read_item(r, 0, ret_item);
    return !r->error;
}

uint64_t cnk_proto_value_of(int type, uint64_t raw) {
    const cnk_proto_type *t = &cnk_proto_types[type];
    if (t->bits == 32) raw = (uint32_t)raw;
    if (t->family == CNK_PROTO_SINT64) return raw >> 1 ^ (0 - (raw & 1));
    return t->bits == 32 && t->is_signed ? (uint64_t)(int32_t)raw : raw;
}

void cnk_proto_write_number(cnk_writer *to, int type, uint64_t value) {
    const cnk_proto_type *t = &cnk_proto_types[type];
    if (t->family == CNK_PROTO_SINT64)
        cnk_write_varint(to, (int64_t)value);
    else if (t->wire == CNK_PROTO_VARINT)
        cnk_write_uvarint(to, value);
    else if (t->wire == CNK_PROTO_I64)
        cnk_write_le64(to, value);
    else
        cnk_write_le32(to, (uint32_t)value);
}

size_t cnk_proto_begin(cnk_writer *to, int32_t number, int type) {
    cnk_write_uvarint(to, (uint64_t)number << 3 | cnk_proto_types[type].wire);
    return to->len;
}

void cnk_proto_end(cnk_writer *to, int32_t number, int type, size_t start) {
    if (cnk_proto_types[type].wire == CNK_PROTO_LEN) cnk_schema_insert_varint(to, start, to->len - start);
    if (type == CNK_PROTO_GROUP) cnk_write_uvarint(to, (uint64_t)number << 3 | CNK_PROTO_EGROUP);
}

void cnk_proto_write_varint(cnk_writer *to, int32_t number, int64_t value) {
    cnk_proto_begin(to, number, CNK_PROTO_INT64);
    cnk_write_uvarint(to, (uint64_t)value);
}
