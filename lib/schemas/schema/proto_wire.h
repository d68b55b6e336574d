/* Protobuf's wire format, and its types. */
#ifndef CNK_SCHEMA_PROTO_WIRE_H
#define CNK_SCHEMA_PROTO_WIRE_H

#include "platform/base/bytes.h"

enum { CNK_PROTO_NUMBER_MAX = (1 << 29) - 1 };

typedef enum cnk_proto_wire {
    CNK_PROTO_VARINT,
    CNK_PROTO_I64,
    CNK_PROTO_LEN,
    CNK_PROTO_SGROUP,
    CNK_PROTO_EGROUP,
    CNK_PROTO_I32
} cnk_proto_wire;

/* As FieldDescriptorProto numbers them. */
enum {
    CNK_PROTO_DOUBLE = 1,
    CNK_PROTO_FLOAT,
    CNK_PROTO_INT64,
    CNK_PROTO_UINT64,
    CNK_PROTO_INT32,
    CNK_PROTO_FIXED64,
    CNK_PROTO_FIXED32,
    CNK_PROTO_BOOL,
    CNK_PROTO_STRING,
    CNK_PROTO_GROUP,
    CNK_PROTO_MESSAGE,
    CNK_PROTO_BYTES,
    CNK_PROTO_UINT32,
    CNK_PROTO_ENUM,
    CNK_PROTO_SFIXED32,
    CNK_PROTO_SFIXED64,
    CNK_PROTO_SINT32,
    CNK_PROTO_SINT64,
    CNK_PROTO_TYPES
};

typedef struct cnk_proto_type {
    const char *name; /* NULL: the field names a message or an enum */
    cnk_proto_wire wire;
    unsigned bits; /* of an integer */
    bool is_signed;
    int family; /* the types of one family can read each other's data */
} cnk_proto_type;

extern const cnk_proto_type cnk_proto_types[CNK_PROTO_TYPES];

static inline bool cnk_proto_is_number(int type) {
    return cnk_proto_types[type].wire != CNK_PROTO_LEN && type != CNK_PROTO_GROUP;
}

static inline bool cnk_proto_is_key(int type) {
    return type == CNK_PROTO_STRING || type == CNK_PROTO_BOOL || (cnk_proto_types[type].bits && type != CNK_PROTO_ENUM);
}

/* One field on the wire. */
typedef struct cnk_proto_item {
    int32_t number;
    cnk_proto_wire wire;
    uint64_t value;
    cnk_text bytes; /* of LEN and SGROUP */
} cnk_proto_item;

/* Returns false at the end, or once the reader has failed. Groups that nest too deeply fail it with ETOOLARGE. */
bool cnk_proto_read_item(cnk_reader *r, cnk_proto_item *ret_item);
uint64_t cnk_proto_read_number(cnk_reader *r, cnk_proto_wire wire);
/* Returns the value of a number on the wire: an integer extended to 64 bits, or the bits of a real. */
uint64_t cnk_proto_value_of(int type, uint64_t raw);

void cnk_proto_write_number(cnk_writer *to, int type, uint64_t value); /* takes such a value */
/* These two enclose a field's content, and add its tag, and its length or closing tag. */
size_t cnk_proto_begin(cnk_writer *to, int32_t number, int type);
void cnk_proto_end(cnk_writer *to, int32_t number, int type, size_t start);
void cnk_proto_write_varint(cnk_writer *to, int32_t number, int64_t value); /* a whole field */

#endif
