/* Compatibility by the rules of schema resolution in Avro's specification. The kinds of reasons have the names of Avro's
 * Java library. As there, logical types do not count. */
#include "schemas/schema/avro.h"

static bool is_number(const cnk_avro_type *type) { return type->kind >= CNK_AVRO_INT && type->kind <= CNK_AVRO_DOUBLE; }
static bool is_text(const cnk_avro_type *type) { return type->kind == CNK_AVRO_BYTES || type->kind == CNK_AVRO_STRING; }

static bool kinds_match(const cnk_avro_type *reader, const cnk_avro_type *writer) {
    if (is_number(reader) && is_number(writer)) return reader->kind >= writer->kind;
    return reader->kind == writer->kind || (is_text(reader) && is_text(writer));
}

static bool names_match(const cnk_avro_type *reader, const cnk_avro_type *writer) {
    return !reader->name || strcmp(reader->name, writer->name) == 0 ||
           cnk_schema_names_find(&reader->aliases, cnk_text_of(writer->full_name));
}

static const cnk_avro_member *find_member(cnk_schema_checker *c, const cnk_avro_type *type, cnk_text name) {
    const cnk_schema_name *found = cnk_schema_names_find(&type->names, name);
    cnk_schema_step(&c->walk, 2 + name.len / 64);
    return found ? found->item : NULL;
}

static const cnk_avro_type *find_branch(cnk_schema_checker *c, const cnk_avro_type *reader,
                                        const cnk_avro_type *writer) {
    const cnk_avro_member *same = find_member(c, reader, cnk_text_of(writer->full_name));
    if (same && same->type->kind == writer->kind) return same->type;
    for (size_t i = 0; i < reader->names.count && cnk_schema_step(&c->walk, 1); i++) {
        const cnk_avro_type *branch = reader->members[i].type;
        if (kinds_match(branch, writer) && names_match(branch, writer)) return branch;
    }
    return NULL;
}

const cnk_avro_type *cnk_avro_match(cnk_schema_checker *c, const cnk_avro_type *reader, const cnk_avro_type *writer) {
    if (reader->kind == CNK_AVRO_UNION) reader = find_branch(c, reader, writer);
    return reader && kinds_match(reader, writer) && names_match(reader, writer) && reader->size == writer->size ? reader
                                                                                                                : NULL;
}

static bool holds(cnk_schema_checker *c, const cnk_avro_type *type, const cnk_json_value *value);

static bool holds_members(cnk_schema_checker *c, const cnk_avro_type *type, const cnk_json_value *value) {
    for (const cnk_json_value *v = value->first; v; v = v->next) {
        const cnk_avro_member *field = type->items ? NULL : find_member(c, type, v->name);
        if ((type->items || field) && !holds(c, field ? field->type : type->items, v)) return false;
    }
    for (size_t i = 0; i < type->names.count && cnk_schema_step(&c->walk, 1 + value->count / 8); i++)
        if (!type->members[i].default_value && !cnk_json_member(value, type->members[i].name.p)) return false;
    return true;
}

/* Whether a default is a value of the type. As in Avro 1.12, a union's default may fit any branch. */
static bool holds(cnk_schema_checker *c, const cnk_avro_type *type, const cnk_json_value *value) {
    const bool number = value->type == CNK_JSON_NUMBER, string = value->type == CNK_JSON_STRING;
    if (!cnk_schema_step(&c->walk, 1)) return false;
    switch (type->kind) {
    case CNK_AVRO_NULL: return value->type == CNK_JSON_NULL;
    case CNK_AVRO_BOOLEAN: return value->type == CNK_JSON_TRUE || value->type == CNK_JSON_FALSE;
    case CNK_AVRO_INT:
    case CNK_AVRO_LONG: return number && !strpbrk(value->text.p, ".eE");
    case CNK_AVRO_FLOAT:
    case CNK_AVRO_DOUBLE: return number || (string && cnk_schema_name_in(value->text, "NaN Infinity -Infinity"));
    case CNK_AVRO_ENUM: return string && find_member(c, type, value->text);
    case CNK_AVRO_ARRAY: return value->type == CNK_JSON_ARRAY && holds_members(c, type, value);
    case CNK_AVRO_MAP:
    case CNK_AVRO_RECORD: return value->type == CNK_JSON_OBJECT && holds_members(c, type, value);
    case CNK_AVRO_UNION:
        for (size_t i = 0; i < type->names.count; i++)
            if (holds(c, type->members[i].type, value)) return true;
        return false;
    default: return string;
    }
}

static void check_field(cnk_schema_checker *c, const cnk_avro_member *field, const cnk_avro_type *writer) {
    const cnk_avro_member *written = find_member(c, writer, field->name);
    for (size_t i = 0; !written && i < field->aliases.count; i++)
        written = find_member(c, writer, field->aliases.entries[i].name);
    if (!cnk_schema_enter(&c->walk, field->name.p)) return;
    if (written)
        cnk_avro_check(c, field->type, written->type);
    else if (!field->default_value)
        cnk_schema_reason(c, "READER_FIELD_MISSING_DEFAULT_VALUE",
                          "the writer lacks this field, so the reader needs a default for it");
    else if (!holds(c, field->type, field->default_value))
        cnk_schema_reason(c, "READER_FIELD_MISSING_DEFAULT_VALUE",
                          "the writer lacks this field, and the reader's default is no value of its type %s",
                          field->type->full_name);
    cnk_schema_leave(&c->walk);
}

static void check_named(cnk_schema_checker *c, const cnk_avro_type *reader, const cnk_avro_type *writer) {
    if (!names_match(reader, writer))
        cnk_schema_reason(c, "NAME_MISMATCH", "the reader's %s needs the writer's name %s as an alias",
                          reader->full_name, writer->full_name);
    if (reader->size != writer->size)
        cnk_schema_reason(c, "FIXED_SIZE_MISMATCH", "the reader has %zu bytes, and the writer %zu", reader->size,
                          writer->size);
    if (reader->kind == CNK_AVRO_RECORD)
        for (size_t i = 0; i < reader->names.count && !c->walk.rc; i++) check_field(c, &reader->members[i], writer);
    if (reader->kind != CNK_AVRO_ENUM || reader->has_default) return;
    for (size_t i = 0; i < writer->names.count; i++)
        if (!find_member(c, reader, writer->members[i].name))
            cnk_schema_reason(c, "MISSING_ENUM_SYMBOLS", "the reader's %s needs the symbol %s, or a default",
                              reader->full_name, writer->members[i].name.p);
}

void cnk_avro_check(cnk_schema_checker *c, const cnk_avro_type *reader, const cnk_avro_type *writer) {
    if (reader == writer || !cnk_schema_step(&c->walk, 1)) return;
    if (writer->kind == CNK_AVRO_UNION) {
        for (size_t i = 0; i < writer->names.count; i++) cnk_avro_check(c, reader, writer->members[i].type);
    } else if (reader->kind == CNK_AVRO_UNION) {
        const cnk_avro_type *branch = find_branch(c, reader, writer);
        if (branch)
            cnk_avro_check(c, branch, writer);
        else
            cnk_schema_reason(c, "MISSING_UNION_BRANCH", "the reader's union lacks the writer's %s", writer->full_name);
    } else if (!kinds_match(reader, writer)) {
        cnk_schema_reason(c, "TYPE_MISMATCH", "the reader's %s cannot hold the writer's %s", reader->full_name,
                          writer->full_name);
    } else if (reader->items && cnk_schema_enter(&c->walk, NULL)) {
        cnk_avro_check(c, reader->items, writer->items);
        cnk_schema_leave(&c->walk);
    } else if (reader->name && cnk_schema_first_visit(c, reader, writer)) {
        check_named(c, reader, writer);
    }
}
