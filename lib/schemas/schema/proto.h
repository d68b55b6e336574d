/* Protobuf: parses, prints and compares schemas, and converts their records. A function leaves its error in the walk,
 * checker or output that it gets.
 *
 *     text ──────── parse ──►┐                        ┌─► print ─► text
 *                            ├─► tree ─► link ─► tree ┤
 *     descriptor ─── read ──►┘                        └─► write ─► descriptor */
#ifndef CNK_SCHEMA_PROTO_H
#define CNK_SCHEMA_PROTO_H

#include "schemas/schema/check.h"
#include "schemas/schema/output.h"
#include "schemas/schema/parsed.h"
#include "schemas/schema/proto_node.h"
#include "schemas/schema/proto_wire.h"

#define CNK_PROTO_DESCRIPTOR_PATH "google/protobuf/descriptor.proto"

/* Builds schema->proto from text, and loads its built-in imports. */
void cnk_proto_load(cnk_schema_walk *w, cnk_schema *schema, cnk_text text);
/* Builds schema->proto from the text and returns true, if the text is a descriptor in base64. That tree may only be
 * printed. */
bool cnk_proto_load_descriptor(cnk_schema_walk *w, cnk_schema *schema, cnk_text text);
/* Returns the text of a built-in file, in the arena, or NULL. */
const char *cnk_proto_built_in(cnk_schema_walk *w, const char *path);

/* Parses .proto text into the tree below `file`, and resolves no names. */
void cnk_proto_parse(cnk_schema_walk *w, cnk_proto_node *file, cnk_text text, bool is_lenient);
/* Appends the file as .proto text in the given form. */
void cnk_proto_print(cnk_schema_walk *w, const cnk_proto_node *file, cnk_schema_form form, cnk_writer *to);
/* Reads a binary FileDescriptorProto into the tree below `file`. */
void cnk_proto_read_descriptor(cnk_schema_walk *w, cnk_proto_node *file, cnk_text bytes);
/* Appends the binary descriptor of a node and its children. */
void cnk_proto_write_descriptor(const cnk_proto_node *node, cnk_writer *to);
/* Resolves names and options, and checks the rules of the language. `standard` is descriptor.proto, if there are options. */
void cnk_proto_link(cnk_schema_walk *w, cnk_schema *schema, const cnk_schema *standard);
/* Gives the checker each reason why `reader` cannot read the records of `writer`. */
void cnk_proto_check(cnk_schema_checker *c, const cnk_schema *reader, const cnk_schema *writer);

/* Returns the message of this name, with or without its package, or NULL. An empty name means the file's first
 * message. */
const cnk_proto_node *cnk_proto_message_named(const cnk_schema *schema, const char *name);
/* Reads the indexes at a payload's start and returns their message, or NULL. A payload without indexes has the first
 * message. If `file` is NULL, it only skips them. */
const cnk_proto_node *cnk_proto_read_indexes(const cnk_proto_node *file, cnk_reader *payload);
/* Appends the indexes that name the message at a payload's start. */
void cnk_proto_write_indexes(const cnk_proto_node *message, cnk_writer *to);
/* Returns whether the message is google.protobuf.Any. */
bool cnk_proto_is_any(const cnk_proto_node *message);
/* Returns the message that an Any's address names, of the schema or its references; or NULL. */
const cnk_proto_node *cnk_proto_message_at_url(const cnk_schema *schema, cnk_text url);
/* Returns an item's field. Like Protobuf's own parsers, it takes an item of another wire type for unknown: NULL. */
static inline const cnk_proto_node *cnk_proto_field_of(const cnk_proto_node *message, const cnk_proto_item *item) {
    const cnk_proto_node *field = cnk_proto_by_number(message, item->number);
    if (!field || item->wire == cnk_proto_types[field->wire_type].wire) return field;
    return item->wire == CNK_PROTO_LEN && field->label == PROTO_REPEATED && cnk_proto_is_number(field->type) ? field
                                                                                                             : NULL;
}

/* Writes a record of this message type as JSON. */
void cnk_proto_decode(cnk_schema_output *o, const cnk_proto_node *message, cnk_text data);
/* Writes a record without a schema as JSON, by field numbers. The types are guesses. */
void cnk_proto_guess(cnk_schema_output *o, cnk_text data);
/* Appends a JSON value as a record of this message type, without indexes. */
void cnk_proto_encode(cnk_schema_walk *w, const cnk_proto_node *message, const cnk_json_value *value, cnk_writer *to);

#endif
