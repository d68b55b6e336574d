/* Compatibility of .proto files. Messages are paired by name, and fields by number. Imported messages count where a field
 * uses them. Enums may change freely, since a reader keeps unknown numbers. */
#include "schemas/schema/proto.h"

typedef struct comparison {
    cnk_schema_checker *c;
    const cnk_schema *reader, *writer;
} comparison;

static void check_message(comparison *k, const cnk_proto_node *reader, const cnk_proto_node *writer);

static const char *type_of(const cnk_proto_node *field) {
    if (cnk_proto_is_map(field)) return "a map";
    return field->target.node ? field->target.node->full_name : cnk_proto_types[field->type].name;
}

/* A map is a repeated entry on the wire, and Karapace stores it so. */
static bool is_entry_of(const cnk_proto_node *map, const cnk_proto_node *field) {
    return cnk_proto_is_map(map) && field->label == PROTO_REPEATED && field->wire_type == CNK_PROTO_MESSAGE &&
           strcmp(map->target.node->full_name, field->target.node->full_name) == 0;
}

static void check_type(comparison *k, const cnk_proto_node *read, const cnk_proto_node *written) {
    const int family = cnk_proto_types[read->wire_type].family, other = cnk_proto_types[written->wire_type].family;
    const bool scalars = cnk_proto_types[family].name && cnk_proto_types[other].name;
    const char *kind = NULL;
    if (is_entry_of(read, written) || is_entry_of(written, read))
        check_message(k, read->target.node, written->target.node);
    else if (family != other || cnk_proto_is_map(read) != cnk_proto_is_map(written))
        kind = scalars ? "FIELD_SCALAR_KIND_CHANGED" : "FIELD_KIND_CHANGED";
    else if (!scalars && strcmp(type_of(read), type_of(written)) != 0)
        kind = "FIELD_NAMED_TYPE_CHANGED";
    else if (!scalars && cnk_proto_message_named(k->writer, type_of(written)) != written->target.node)
        check_message(k, read->target.node, written->target.node); /* check_messages does not reach it */
    if (kind)
        cnk_schema_reason(k->c, kind, "field %d is %s for the reader, and %s for the writer", read->number,
                          type_of(read), type_of(written));
    if (!kind && cnk_proto_is_number(read->type) &&
        (read->label == PROTO_REPEATED) != (written->label == PROTO_REPEATED))
        cnk_schema_reason(k->c, "FIELD_NUMERIC_LABEL_CHANGED", "field %d is repeated in only one of the schemas",
                          read->number);
}

/* One of the two may be NULL. */
static void check_field(comparison *k, const cnk_proto_node *read, const cnk_proto_node *written) {
    if (!cnk_schema_enter(&k->c->walk, (read ? read : written)->name)) return;
    if (read && written) check_type(k, read, written);
    if (read && read->required && !(written && written->required))
        cnk_schema_reason(k->c, "REQUIRED_FIELD_ADDED", "only the reader requires field %d", read->number);
    if (!read && written->required)
        cnk_schema_reason(k->c, "REQUIRED_FIELD_REMOVED", "the reader lacks the required field %d", written->number);
    cnk_schema_leave(&k->c->walk);
}

/* The writer must not be able to set two fields of one of the reader's oneofs. */
static void check_moves(cnk_schema_checker *c, const cnk_proto_node *reader, const cnk_proto_node *writer) {
    const cnk_proto_node **seen = cnk_schema_alloc(&c->walk, reader->oneof_count, sizeof *seen);
    CNK_PROTO_EACH (read, reader, PROTO_FIELD) {
        const cnk_proto_node *written = seen && read->oneof ? cnk_proto_by_number(writer, read->number) : NULL;
        if (!written) continue;
        const cnk_proto_node *other = seen[read->oneof->index];
        seen[read->oneof->index] = written;
        if (other && (!other->oneof || other->oneof != written->oneof))
            cnk_schema_reason(
                c, other->oneof || written->oneof ? "FIELD_MOVED_TO_EXISTING_ONEOF" : "MULTIPLE_FIELDS_MOVED_TO_ONEOF",
                "the writer may set both %s and %s, but the reader's oneof %s keeps only one", other->name,
                written->name, read->oneof->name);
    }
}

/* A oneof may go as a whole. It stays as long as the reader has its name or one of its fields. */
static void check_removals(cnk_schema_checker *c, const cnk_proto_node *reader, const cnk_proto_node *writer) {
    cnk_schema_names oneofs;
    bool *stays = cnk_schema_alloc(&c->walk, writer->oneof_count, sizeof *stays);
    if (!stays || !cnk_schema_names_init(&c->walk, &oneofs, reader->oneof_count)) return;
    CNK_PROTO_EACH (written, writer, PROTO_FIELD)
        if (written->oneof && cnk_proto_by_number(reader, written->number)) stays[written->oneof->index] = true;
    CNK_PROTO_EACH (oneof, reader, PROTO_ONEOF)
        if (oneof->leader) cnk_schema_names_add(&oneofs, cnk_text_of(oneof->name), oneof);
    cnk_schema_names_sort(&oneofs);
    CNK_PROTO_EACH (written, writer, PROTO_FIELD) {
        const cnk_schema_name *oneof =
            written->oneof ? cnk_schema_names_find(&oneofs, cnk_text_of(written->oneof->name)) : NULL;
        const cnk_proto_node *read = cnk_proto_by_number(reader, written->number);
        if (oneof && (!read || read->oneof != oneof->item))
            cnk_schema_reason(c, "ONEOF_FIELD_REMOVED", "the reader's oneof %s lacks the field %s", oneof->name.p,
                              written->name);
        else if (!read && written->oneof && stays[written->oneof->index])
            cnk_schema_reason(c, "ONEOF_FIELD_REMOVED", "the reader keeps fields of the oneof %s, but lacks %s",
                              written->oneof->name, written->name);
    }
}

static void check_message(comparison *k, const cnk_proto_node *reader, const cnk_proto_node *writer) {
    if (reader == writer || !cnk_schema_first_visit(k->c, reader, writer)) return;
    CNK_PROTO_EACH (read, reader, PROTO_FIELD) check_field(k, read, cnk_proto_by_number(writer, read->number));
    CNK_PROTO_EACH (written, writer, PROTO_FIELD)
        if (!cnk_proto_by_number(reader, written->number)) check_field(k, NULL, written);
    check_moves(k->c, reader, writer);
    check_removals(k->c, reader, writer);
}

static void check_messages(comparison *k, const cnk_proto_node *parent) {
    CNK_PROTO_EACH (writer, parent, PROTO_MESSAGE) {
        if ((writer->map_entry && writer->inlined) || !cnk_schema_enter(&k->c->walk, writer->name)) continue;
        const cnk_proto_node *reader =
            cnk_map_get_bytes(&k->reader->names, writer->full_name, strlen(writer->full_name));
        if (reader && reader->kind == PROTO_MESSAGE) {
            check_message(k, reader, writer);
            check_messages(k, writer);
        } else {
            cnk_schema_reason(k->c, "MESSAGE_REMOVED", "the reader lacks this message");
        }
        cnk_schema_leave(&k->c->walk);
    }
}

void cnk_proto_check(cnk_schema_checker *c, const cnk_schema *reader, const cnk_schema *writer) {
    if (strcmp(reader->proto->name, writer->proto->name) != 0)
        cnk_schema_reason(c, "PACKAGE_CHANGED", "the reader's package is \"%s\", and the writer's \"%s\"",
                          reader->proto->name, writer->proto->name);
    else
        check_messages(&(comparison){c, reader, writer}, writer->proto);
}
