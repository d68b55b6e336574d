/* See resolve.h. Protobuf names its fields by number, so the reader decodes the writer's records by itself. */
#include "schemas/schema/resolve.h"

#include "schemas/schema/proto.h"

enum { SCRATCH_CHUNK_BYTES = 16 << 10, UNRELATED = CNK_SCHEMA_UNFIT | CNK_SCHEMA_MISREAD };

const char *cnk_schema_path_below(const char *path, const char *name) {
    const size_t len = strcspn(path, ".@");
    if (len == 0) return "";
    if (!cnk_text_is((cnk_text){path, len}, name)) return NULL;
    return path[len] == '.' ? path + len + 1 : "";
}

static int changes_of_type(int32_t read, int32_t written) {
    const bool widens = (read == CNK_PROTO_INT64 && (written == CNK_PROTO_INT32 || written == CNK_PROTO_UINT32)) ||
                        (read == CNK_PROTO_UINT64 && written == CNK_PROTO_UINT32) ||
                        (read == CNK_PROTO_SINT64 && written == CNK_PROTO_SINT32);
    if (read == written || widens) return 0;
    return read == CNK_PROTO_BYTES && written == CNK_PROTO_STRING ? CNK_SCHEMA_DIFFERS : CNK_SCHEMA_ALL_CHANGES;
}

/* Also compares two values of enums. */
static int changes_of_field(const cnk_proto_node *read, const cnk_proto_node *written) {
    if (written->label == PROTO_REPEATED && read->label != PROTO_REPEATED) return CNK_SCHEMA_ALL_CHANGES;

    const bool is_alike = strcmp(read->name, written->name) == 0 && read->presence == written->presence &&
                          (read->label == PROTO_REPEATED) == (written->label == PROTO_REPEATED) &&
                          cnk_proto_is_map(read) == cnk_proto_is_map(written);
    return changes_of_type(read->wire_type, written->wire_type) | (is_alike ? 0 : CNK_SCHEMA_DIFFERS);
}

/* Compares two messages, or two enums. */
static void compare(cnk_schema_resolver *r, const cnk_proto_node *reader, const cnk_proto_node *writer,
                    const char *path) {
    if ((!*path && !cnk_schema_first_visit(&r->c, reader, writer)) || !cnk_schema_enter(&r->c.walk, NULL)) return;
    cnk_schema_step(&r->c.walk, reader->members.count + writer->members.count);

    CNK_PROTO_EACH (read, reader, PROTO_FIELD)
        if (!read->presence && !cnk_proto_by_number(writer, read->number) && cnk_schema_path_below(path, read->name))
            r->changes |= CNK_SCHEMA_DIFFERS;

    for (size_t i = 0; i < writer->members.count; i++) {
        const cnk_proto_node *written = cnk_proto_by_number(writer, writer->by_number[i]->number); /* not an alias */
        const cnk_proto_node *read = cnk_proto_by_number(reader, written->number);
        const cnk_proto_node *namesake = cnk_proto_by_name(reader, cnk_text_of(written->name));
        const char *rest = cnk_schema_path_below(path, written->name);
        if (!rest && read) rest = cnk_schema_path_below(path, read->name);
        if (!rest) continue;

        r->changes |= read ? changes_of_field(read, written) : CNK_SCHEMA_DIFFERS;
        if (namesake && namesake->number != written->number) r->changes = CNK_SCHEMA_ALL_CHANGES;
        if (read && read->type == written->type && read->target.node)
            compare(r, read->target.node, written->target.node, read->label == PROTO_REPEATED ? "" : rest);
    }
    cnk_schema_leave(&r->c.walk);
}

static void compare_named(cnk_schema_resolver *r, const cnk_schema *reader, const cnk_schema *writer, const char *name,
                          const char *path) {
    const cnk_proto_node *read = cnk_proto_message_named(reader, name),
                         *written = cnk_proto_message_named(writer, name);
    if (read && written && strcmp(read->name, written->name) == 0)
        compare(r, read, written, path);
    else if (written)
        r->changes |= UNRELATED;
}

int cnk_schema_changes(const cnk_schema *reader, const cnk_schema *writer, const char *message, const char *path) {
    cnk_arena scratch;
    cnk_schema_resolver r = {.c.walk = {.arena = &scratch, .depth_max = CNK_SCHEMA_WALK_DEPTH_MAX}};
    if (reader->type != writer->type) return UNRELATED;
    if (reader == writer || writer->type == CNK_SCHEMA_JSON) return 0;

    cnk_arena_init(&scratch, SCRATCH_CHUNK_BYTES, 0);
    if (writer->type == CNK_SCHEMA_AVRO) {
        (void)cnk_avro_resolve(&r, reader->avro, writer->avro, path);
    } else if (message) {
        compare_named(&r, reader, writer, message, path);
    } else {
        size_t it = 0;
        for (const cnk_proto_node *node; (node = cnk_map_next(&writer->names, &it));)
            if (node->kind == PROTO_MESSAGE && !node->map_entry)
                compare_named(&r, reader, writer, node->full_name, path);
    }
    cnk_map_free(&r.c.seen);
    cnk_arena_free(&scratch);

    if (r.c.walk.rc == CHRONIK_ENOMEM) return CHRONIK_ENOMEM;
    return r.c.walk.rc ? CNK_SCHEMA_ALL_CHANGES : r.changes;
}

cnk_schema *cnk_schema_resolve(const cnk_schema *reader, const cnk_schema *writer, bool adopts_times) {
    if (reader->type != writer->type) return cnk_schema_ref((cnk_schema *)writer);
    if (reader->type != CNK_SCHEMA_AVRO) return cnk_schema_ref((cnk_schema *)reader);

    cnk_schema_resolver r = {.c.walk.depth_max = CNK_SCHEMA_WALK_DEPTH_MAX, .adopts_times = adopts_times};
    cnk_schema *resolved = cnk_schema_new(&r.c.walk, CNK_SCHEMA_AVRO);
    if (!resolved) return NULL;

    resolved->avro = cnk_avro_resolve(&r, reader->avro, writer->avro, "");
    cnk_map_free(&r.c.seen);
    if (r.c.walk.rc || cnk_avro_is_raw(resolved->avro, true) || cnk_avro_is_raw(writer->avro, true))
        resolved->avro = writer->avro;
    if (r.c.walk.rc != CHRONIK_ENOMEM) return resolved;

    cnk_schema_unref(resolved);
    return NULL;
}

/* ---- renamed fields ------------------------------------------------------------------------------------------------- */

/* Takes the path's first name. The rest is NULL behind the last one. */
static cnk_text take_name(const char **path) {
    const cnk_text name = {*path, strcspn(*path, ".")};
    *path = name.p[name.len] ? name.p + name.len + 1 : NULL;
    return name;
}

/* Returns the record that the type is, or that its union has first; or NULL. */
static const cnk_avro_type *record_in(const cnk_avro_type *type) {
    for (size_t i = 0; type->kind == CNK_AVRO_UNION && i < type->names.count; i++)
        if (type->members[i].type->kind == CNK_AVRO_RECORD) return type->members[i].type;
    return type->kind == CNK_AVRO_RECORD ? type : NULL;
}

/* A name beats an alias. */
static const cnk_avro_member *avro_field_of(const cnk_avro_type *record, cnk_text name) {
    const cnk_schema_name *named = cnk_schema_names_find(&record->names, name);
    if (named) return named->item;

    for (const cnk_avro_member *field = record->members; field < record->members + record->names.count; field++)
        for (size_t i = 0; i < field->aliases.count; i++)
            if (cnk_text_equal(field->aliases.entries[i].name, name)) return field;
    return NULL;
}

static size_t follow_avro(const cnk_avro_type *record, const char *path, cnk_text *ret_names) {
    size_t count = 0;
    while (record && path && count < CNK_SCHEMA_PATH_NAMES_MAX) {
        const cnk_avro_member *field = avro_field_of(record, take_name(&path));
        if (!field) return 0;

        ret_names[count++] = field->name;
        record = record_in(field->type);
    }
    return count;
}

static const cnk_proto_node *message_in(const cnk_proto_node *field) {
    return field && field->type == CNK_PROTO_MESSAGE && field->label != PROTO_REPEATED ? field->target.node : NULL;
}

/* A number with another type is another field. */
static const cnk_proto_node *successor_in(const cnk_proto_node *message, const cnk_proto_node *old) {
    const cnk_proto_node *field = cnk_proto_by_number(message, old->number);
    if (!field || (field->label == PROTO_REPEATED) != (old->label == PROTO_REPEATED)) return NULL;
    return changes_of_type(field->wire_type, old->wire_type) == 0 ? field : NULL;
}

static size_t follow_proto(const cnk_proto_node *message, const cnk_proto_node *earlier, const char *path,
                           cnk_text *ret_names) {
    size_t count = 0;
    while (message && path && count < CNK_SCHEMA_PATH_NAMES_MAX) {
        const cnk_text name = take_name(&path);
        const cnk_proto_node *old = earlier ? cnk_proto_by_name(earlier, name) : NULL;
        const cnk_proto_node *field = cnk_proto_by_name(message, name);
        if (!field && old) field = successor_in(message, old);
        if (!field) return 0;

        ret_names[count++] = cnk_text_of(field->name);
        message = message_in(field);
        earlier = message_in(old);
    }
    return count;
}

size_t cnk_schema_follow(const cnk_schema *schema, const cnk_schema *earlier, const char *message, const char *path,
                         cnk_text ret_names[CNK_SCHEMA_PATH_NAMES_MAX]) {
    if (schema->type == CNK_SCHEMA_AVRO) return follow_avro(record_in(schema->avro), path, ret_names);
    if (schema->type != CNK_SCHEMA_PROTOBUF) return 0;

    return follow_proto(cnk_proto_message_named(schema, message),
                        earlier ? cnk_proto_message_named(earlier, message) : NULL, path, ret_names);
}
