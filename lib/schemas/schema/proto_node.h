/* The model of a .proto file: a tree of declarations, shaped like a FileDescriptorProto. */
#ifndef CNK_SCHEMA_PROTO_NODE_H
#define CNK_SCHEMA_PROTO_NODE_H

#include "schemas/schema/names.h"
#include "schemas/schema/proto_wire.h"

typedef enum cnk_proto_kind {
    PROTO_FILE,
    PROTO_IMPORT,
    PROTO_MESSAGE,
    PROTO_FIELD,
    PROTO_EXTENSION,
    PROTO_ONEOF,
    PROTO_ENUM,
    PROTO_VALUE,
    PROTO_SERVICE,
    PROTO_METHOD,
    PROTO_EXTENSION_RANGE,
    PROTO_RESERVED_RANGE,
    PROTO_RESERVED_NAME,
    PROTO_KINDS
} cnk_proto_kind;

/* These have their numbers from descriptor.proto. */
enum { PROTO_OPTIONAL = 1, PROTO_REQUIRED, PROTO_REPEATED };
enum { PROTO_2 = 998, PROTO_3, PROTO_2023, PROTO_2024 };
enum { PROTO_PUBLIC = 10, PROTO_WEAK };
enum { PROTO_LOCAL = 1, PROTO_EXPORT };
enum { PROTO_MAP_ENTRY_OPTION = 7 };

/* The JSON of a well-known type. */
typedef enum cnk_proto_shape {
    PROTO_AS_DECLARED,
    PROTO_AS_TIME,
    PROTO_AS_DECIMAL,
    PROTO_AS_ITS_FIELD, /* a wrapper, Struct or ListValue */
    PROTO_AS_ANY_VALUE,
    PROTO_AS_NULL
} cnk_proto_shape;

typedef struct cnk_proto_options {
    struct cnk_proto_option *first, *last;
    size_t count;
} cnk_proto_options;

/* An option, or a field within its value. Each element of a list is an option of its own. */
typedef struct cnk_proto_option {
    struct cnk_proto_option *next;
    const char *name;
    bool extension, quoted;
    cnk_text text; /* a word, a number, or a string without escapes. Null: the value is a message */
    cnk_proto_options fields;

    /* From its declaration. Number 0: it has none. */
    int32_t number, type;
    bool repeated, packed;
    uint64_t value;
} cnk_proto_option;

typedef struct cnk_proto_node cnk_proto_node;

typedef struct cnk_proto_use {
    const char *name; /* NULL: none. Once linked, the canonical spelling */
    cnk_proto_node *node;
} cnk_proto_use;

struct cnk_proto_node {
    cnk_proto_kind kind;
    cnk_proto_node *parent, *first, *last, *next;
    const char *name;      /* a file's is its package, an import's its path */
    const char *full_name; /* without a leading dot */
    cnk_proto_options options;
    cnk_text encoded_options; /* of a descriptor */
    int32_t number, end;      /* `end` belongs to the range only in an enum */
    int32_t label;            /* of a field, or PROTO_PUBLIC or PROTO_WEAK */
    int32_t visibility;       /* of a message or an enum: 0, PROTO_LOCAL or PROTO_EXPORT */
    int32_t type, oneof_index, proto3_optional, client_streaming, server_streaming, edition;
    cnk_proto_use source; /* the message that a field extends; a method's input */
    cnk_proto_use target; /* a field's type; a method's output */
    cnk_text default_value, json_name;
    bool map_entry;

    /* The linker sets the rest. */
    bool inlined; /* a map or a group, and its message: one statement declares both */
    bool presence, required, packed;
    int32_t wire_type; /* like `type`, but GROUP for a delimited message */
    cnk_proto_shape shape;
    size_t index; /* among the siblings of its kind */
    size_t name_len;
    cnk_proto_node *oneof;      /* of a field; never a synthetic one */
    cnk_proto_node *leader;     /* a oneof's first field; the oneof's `number` is the least of its fields */
    cnk_schema_names members;   /* fields or values */
    cnk_proto_node **by_number; /* the same */
    size_t oneof_count;
};

cnk_proto_node *cnk_proto_add(cnk_schema_walk *w, cnk_proto_node *parent, cnk_proto_kind kind);
cnk_proto_option *cnk_proto_add_option(cnk_schema_walk *w, cnk_proto_options *options, const char *name,
                                       bool extension);
void cnk_proto_append_option(cnk_proto_options *options, cnk_proto_option *option);

/* Returns the first node of the kind from `node` on. */
static inline cnk_proto_node *cnk_proto_of_kind(cnk_proto_node *node, cnk_proto_kind kind) {
    while (node && node->kind != kind) node = node->next;
    return node;
}
#define CNK_PROTO_EACH(child, parent, kind)                                                                            \
    for (cnk_proto_node *child = cnk_proto_of_kind((parent)->first, kind); child;                                      \
         child = cnk_proto_of_kind(child->next, kind))

/* Returns an array of the children of one kind, in the arena. On failure the count is 0. */
cnk_proto_node **cnk_proto_children(cnk_schema_walk *w, const cnk_proto_node *parent, cnk_proto_kind kind,
                                    size_t *ret_count);
int cnk_proto_compare_numbers(const void *left, const void *right); /* sorts such an array stably */

/* These find a field or a value. */
const cnk_proto_node *cnk_proto_by_name(const cnk_proto_node *parent, cnk_text name);
const cnk_proto_node *cnk_proto_by_number(const cnk_proto_node *parent, int32_t number);
const cnk_proto_node *cnk_proto_at_least(const cnk_proto_node *parent, int32_t number);

static inline bool cnk_proto_is_map(const cnk_proto_node *field) {
    return field->inlined && field->type == CNK_PROTO_MESSAGE;
}
static inline int64_t cnk_proto_range_last(const cnk_proto_node *range) {
    return (int64_t)range->end - (range->parent->kind != PROTO_ENUM);
}

/* Turns unit_price into unitPrice, or with `entry` into UnitPriceEntry. */
const char *cnk_proto_camel_case(cnk_schema_walk *w, const char *name, bool entry);

#endif
