/* The fields of forwarded operations as bytes. A table describes a struct, and one codec reads all tables (E2).
 * forward_codec.c has the format. Any thread. */
#ifndef CNK_REQUEST_FORWARD_CODEC_H
#define CNK_REQUEST_FORWARD_CODEC_H

#include "platform/base/bytes.h"
#include "platform/base/mem.h"

typedef enum cnk_field_type {
    CNK_FIELD_END,   /* ends a table */
    CNK_FIELD_INT,   /* signed, of 1, 2, 4 or 8 bytes */
    CNK_FIELD_UINT,  /* unsigned, likewise */
    CNK_FIELD_BOOL,  /* bool */
    CNK_FIELD_ERROR, /* int: 0 or CHRONIK_E* */
    CNK_FIELD_TEXT,  /* cnk_text; it may be null */
    CNK_FIELD_UUID,  /* cnk_uuid */
    CNK_FIELD_ARRAY  /* a pointer to structs, and a size_t that counts them */
} cnk_field_type;

/* A released tag keeps its meaning. Zero, false and null are not sent, so they must mean "as without this field". */
typedef struct cnk_field {
    uint16_t tag; /* from 1, ascending in a table */
    uint8_t type;
    bool must;             /* a node that does not know the tag refuses the message; otherwise it skips the field */
    uint32_t offset, size; /* of the member; ARRAY: the size of an item */
    uint32_t limit;        /* UINT: values are below it; 0: any */
    uint32_t count_offset; /* ARRAY */
    const struct cnk_field *items; /* ARRAY; no table may contain itself */
} cnk_field;

/* A table: {{CNK_FIELD(1, INT, s, a)}, {CNK_FIELD(2, BOOL, s, b), .must = true}, {0}} */
#define CNK_FIELD(number, TYPE, of, member)                                                                            \
    .tag = (number), .type = CNK_FIELD_##TYPE, .offset = offsetof(of, member), .size = sizeof(((of *)0)->member)
#define CNK_FIELD_ITEMS(number, of, member, count, table)                                                              \
    .tag = (number), .type = CNK_FIELD_ARRAY, .offset = offsetof(of, member), .size = sizeof(*((of *)0)->member),      \
    .count_offset = offsetof(of, count), .items = (table)

/* Appends the struct's fields. `fields` NULL: it has none. A failure is the writer's error. */
void cnk_request_fields_write(cnk_writer *w, const cnk_field *fields, const void *from);

/* Reads one struct. Sets every member of the table, and no other. Texts and arrays are copied into the arena. After
 * an error the members are unspecified. Returns 0, or
 *  - EPROTO: the bytes are malformed, or a value does not fit its member;
 *  - EUNSUPPORTED: an unknown field must be understood;
 *  - ENOMEM, also at the arena's limit. */
int cnk_request_fields_read(cnk_reader *r, const cnk_field *fields, cnk_arena *arena, void *to);

#endif
