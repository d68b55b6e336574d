/* Schemas in Avro, Protobuf and JSON Schema: parse, print, compare, and turn their records into JSON and back.
 *
 * A parsed schema is immutable, and its reference count is atomic: any threads may use it at once. Arguments are
 * borrowed. A function that fails leaves its writer as it was, and usable. */
#ifndef CNK_SCHEMA_SCHEMA_H
#define CNK_SCHEMA_SCHEMA_H

#include "platform/base/bytes.h"

enum {
    CNK_SCHEMA_TEXT_BYTES_MAX = 1 << 20,
    CNK_SCHEMA_MEMORY_BYTES_MAX = 64 << 20, /* of one parsed schema */
    CNK_SCHEMA_NAME_BYTES_MAX = 1024,       /* with the namespace */
    CNK_SCHEMA_DEPTH_MAX = 64,
    CNK_SCHEMA_REFERENCES_MAX = 256, /* indirect references count too */
    CNK_SCHEMA_JSON_BYTES_MAX = 16 << 20,
    CNK_SCHEMA_JSON_VALUES_MAX = 1000000,
    CNK_SCHEMA_JSON_DEPTH_MAX = 100,
    CNK_SCHEMA_STEPS_MAX = 10000000, /* of one compatibility check or encoding */
    CNK_SCHEMA_REASONS_MAX = 20,
    CNK_SCHEMA_FRAME_BYTES = 5
};

typedef enum cnk_schema_type { CNK_SCHEMA_AVRO, CNK_SCHEMA_PROTOBUF, CNK_SCHEMA_JSON } cnk_schema_type;

/* Returns "AVRO", "PROTOBUF" or "JSON". */
const char *cnk_schema_type_name(cnk_schema_type type);
/* Finds the type of such a name. Returns false if there is none. */
bool cnk_schema_type_read(cnk_text name, cnk_schema_type *ret_type);

/* ---- schemas ------------------------------------------------------------------------------------------------------ */

typedef struct cnk_schema cnk_schema;

typedef struct cnk_schema_reference {
    cnk_text name; /* an Avro type, the path of a Protobuf import, or the address in a $ref */
    cnk_schema *schema;
} cnk_schema_reference;

/* Parses a schema. Protobuf is .proto text, or a FileDescriptorProto in base64; built-in imports need no reference.
 * `references` are the direct ones, and the schema keeps them alive.
 * EINVAL: the schema is invalid. ETOOLARGE: it exceeds a limit. ENOMEM. */
int cnk_schema_parse(cnk_schema_type type, cnk_text text, const cnk_schema_reference *references, size_t count,
                     chronik_error *err, cnk_schema **ret_schema);
/* Parses, like cnk_schema_parse, a schema that a registry has stored already. It accepts flaws that other registries
 * allow, and that do not keep records from being read: more characters in Avro's names, imports that are not the
 * references' names, fields of proto2 without a label, and aliases in an enum without allow_alias. */
int cnk_schema_parse_leniently(cnk_schema_type type, cnk_text text, const cnk_schema_reference *references,
                               size_t count, chronik_error *err, cnk_schema **ret_schema);
/* Returns the message with which cnk_schema_parse refuses the schema, or NULL if it has no flaw. */
const char *cnk_schema_flaw(const cnk_schema *schema);
/* Drops Protobuf's `export` and `local`, and returns whether there were any. The caller must be the only holder. */
bool cnk_schema_drop_visibility(cnk_schema *schema);
/* Takes a reference, and returns the schema. */
cnk_schema *cnk_schema_ref(cnk_schema *schema);
/* Gives a reference back; the last one frees the schema. NULL-safe. */
void cnk_schema_unref(cnk_schema *schema);
/* Returns the language that the schema is written in. */
cnk_schema_type cnk_schema_type_of(const cnk_schema *schema);
/* Estimates the schema's memory. Built-in imports count, and other references do not. */
size_t cnk_schema_memory_bytes(const cnk_schema *schema);

typedef enum cnk_schema_form {
    CNK_SCHEMA_CANONICAL,  /* two schemas are the same if this text and their references are */
    CNK_SCHEMA_NORMALIZED, /* also sorted, wherever the order means nothing */
    CNK_SCHEMA_SERIALIZED, /* Protobuf: a FileDescriptorProto in base64. Others: canonical */
    CNK_SCHEMA_RESOLVED,   /* Avro: with the definitions of its references. Others: canonical */
    CNK_SCHEMA_UNORDERED, /* normalized; Protobuf's maps lose their indexes, and options have quotes; only for comparing */
    CNK_SCHEMA_STRIPPED /* unordered, and without what Karapace drops from a Protobuf descriptor */
} cnk_schema_form;

/* Appends the text, without a NUL. A canonical or normalized text parses again, and is its own canonical form.
 * ETOOLARGE: such a text exceeds CNK_SCHEMA_TEXT_BYTES_MAX. Or the writer's error. */
int cnk_schema_print(const cnk_schema *schema, cnk_schema_form form, cnk_writer *to);

/* Returns the number of reasons why `reader` cannot read the records of `writer`; 0 means compatible. For BACKWARD, the
 * reader is the new schema. `reasons` may be NULL; it gets a line "KIND at PLACE: sentence\n" for each reason.
 * ETOOLARGE: the check exceeds CNK_SCHEMA_STEPS_MAX. ENOMEM. */
int cnk_schema_check(const cnk_schema *reader, const cnk_schema *writer, cnk_writer *reasons, chronik_error *err);

/* ---- records ------------------------------------------------------------------------------------------------------
 * A framed value is the byte 0, a schema's id in 4 bytes, and the payload. A Protobuf payload begins with the indexes of
 * its message type. The functions below take and write payloads.
 *
 * `message` names a Protobuf message type, with or without its package; "" is the file's first. */

/* Returns whether the value begins like a frame. */
static inline bool cnk_schema_frame(const void *value, size_t len, int32_t *ret_id) {
    const uint8_t *p = value;
    if (len < CNK_SCHEMA_FRAME_BYTES || p[0] != 0 || p[1] > INT8_MAX) return false;
    *ret_id = (int32_t)cnk_load_be32(p + 1);
    return true;
}

/* README.md lists the members with an @, and the additional logical types. */
typedef enum cnk_schema_style {
    CNK_SCHEMA_ANNOTATED, /* members with an @ tell what the values alone would lose */
    CNK_SCHEMA_ALL_TYPES, /* annotated, and Debezium's types and UUIDs are converted too */
    CNK_SCHEMA_PLAIN      /* the values alone. Stored views depend on these bytes, so they never change */
} cnk_schema_style;

/* Appends a record as annotated JSON text, which may be any JSON value. With `message` NULL the data is a frame's payload;
 * otherwise it had no frame. EPROTO: the data does not fit the schema, or does not end with the record.
 * ENOTFOUND: there is no such message type. ETOOLARGE: the record exceeds a limit. Or the writer's error. */
int cnk_schema_json(const cnk_schema *schema, const char *message, const void *data, size_t len, cnk_writer *to);
/* Appends a record like cnk_schema_json, in any style. `hidden`, unless NULL, gets a cnk_text for each part of the data
 * that the JSON does not show as a text value, such as bytes and the keys of maps. The caller checks that writer's
 * error. */
int cnk_schema_json_as(const cnk_schema *schema, cnk_schema_style style, const char *message, cnk_text data,
                       cnk_writer *hidden, cnk_writer *to);

/* Returns the full name of a Protobuf payload's message type, which lives as long as the schema; otherwise "". */
const char *cnk_schema_message_of(const cnk_schema *schema, const void *payload, size_t len);

/* Encodes JSON as a record, the reverse of cnk_schema_json. Appends a frame's payload if `framed`, otherwise the bare
 * record. A JSON Schema's record is only checked to be JSON. It never guesses a union's branch, and takes JSON of all
 * styles. EINVAL, naming the field. ENOTFOUND, ETOOLARGE, ENOMEM. */
int cnk_schema_encode(const cnk_schema *schema, const char *message, bool framed, cnk_text json, cnk_writer *to,
                      chronik_error *err);
/* Encodes like cnk_schema_encode, from Avro's own JSON encoding: a union's value is null or {"BRANCH": value}, bytes
 * are the characters U+0000 to U+00FF, and logical types count as their base types. The schema must be Avro's. */
int cnk_schema_encode_avro_json(const cnk_schema *schema, bool framed, cnk_text json, cnk_writer *to,
                                chronik_error *err);

/* Appends Protobuf without a schema as JSON, by field numbers: {"1":7,"2":{"1":"text"},"3":[1,2]}. The types are
 * guesses. `framed`: the data is a frame's payload. EPROTO: it is empty, or no Protobuf. ETOOLARGE, ENOMEM. */
int cnk_schema_json_by_numbers(bool framed, const void *data, size_t len, cnk_writer *to);

/* Reads an integer of 32 or 64 bits; the result is sign-extended. Base 0 allows C's octal and hexadecimal numbers. */
bool cnk_schema_read_integer(cnk_text text, unsigned base, unsigned bits, bool is_signed, uint64_t *ret_value);

enum { CNK_SCHEMA_DECIMAL_BYTES_MAX = 512 };

/* Appends a decimal as a number of JSON. `unscaled` is in two's complement, big-endian. If it is too long, the writer
 * gets ETOOLARGE. */
void cnk_schema_put_decimal(cnk_writer *to, cnk_text unscaled, int32_t scale);

#endif
