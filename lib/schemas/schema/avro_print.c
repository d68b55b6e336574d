/* Prints an Avro schema, with its attributes in the order of Avro's Java library. Unlike the specification's Parsing
 * Canonical Form, the text keeps defaults, aliases, documentation and properties. */
#include "platform/base/json_writer.h"
#include "schemas/schema/avro.h"
#include "schemas/schema/tree.h"

#define NAMED "type name namespace doc aliases "

typedef struct printer {
    cnk_schema_walk *w;
    const cnk_schema *schema;
    cnk_writer *to;
    bool normalized, resolved;
    size_t defined;
    cnk_map written; /* of a resolved schema: the names that are defined so far */
} printer;

static void print_type(printer *p, const cnk_avro_type *type, const char *space);

void cnk_avro_print(cnk_schema_walk *w, const cnk_schema *schema, cnk_schema_form form, cnk_writer *to) {
    printer p = {w, schema, to, cnk_schema_is_sorted(form), form == CNK_SCHEMA_RESOLVED, 0, {0}};
    print_type(&p, schema->avro, "");
    cnk_map_free(&p.written);
}

static void print_attribute(printer *p, const cnk_json_value *source, const char *key) {
    const cnk_json_value *value = cnk_json_member(source, key);
    if (!value) return;
    cnk_json_key(p->to, key);
    cnk_schema_tree_print(p->w, value, p->normalized, p->to);
}

static void print_properties(printer *p, const cnk_json_value *source, const char *attributes) {
    cnk_schema_tree_print_members(p->w, source, attributes, p->normalized, p->to);
}

static const char *relative(const char *full_name, const char *space) {
    const char *dot = strrchr(full_name, '.');
    return dot && *space && cnk_text_is((cnk_text){full_name, (size_t)(dot - full_name)}, space) ? dot + 1 : full_name;
}

static void print_aliases(printer *p, const cnk_schema_names *aliases, const char *space) {
    if (aliases->count) cnk_json_array(p->to, "aliases");
    for (size_t i = 0; i < aliases->count; i++) {
        const cnk_text alias = aliases->entries[i].name;
        /* An alias outside of all namespaces begins with a dot. */
        const bool outside = *space && !strchr(alias.p, '.');
        cnk_json_string(p->to, NULL, outside ? cnk_schema_prefix(p->w, '.', alias.p) : relative(alias.p, space));
    }
    if (aliases->count) cnk_json_array_end(p->to);
}

static void print_field(printer *p, const cnk_avro_member *field, const char *space) {
    cnk_json_object(p->to, NULL);
    cnk_json_string(p->to, "name", field->name.p);
    cnk_json_key(p->to, "type");
    print_type(p, field->type, space);
    print_attribute(p, field->source, "doc");
    print_attribute(p, field->source, "default");
    if (!cnk_json_is(cnk_json_member(field->source, "order"), "ascending")) print_attribute(p, field->source, "order");
    print_aliases(p, &field->aliases, "");
    print_properties(p, field->source, "name type doc default order aliases");
    cnk_json_object_end(p->to);
}

static void print_members(printer *p, const cnk_avro_type *type, const char *space) {
    cnk_json_array(p->to, NULL);
    for (size_t i = 0; i < type->names.count; i++) {
        if (type->kind == CNK_AVRO_RECORD)
            print_field(p, &type->members[i], space);
        else
            print_type(p, type->members[i].type, space);
    }
    cnk_json_array_end(p->to);
}

static void print_definition(printer *p, const cnk_avro_type *type, const char *space) {
    p->defined++;
    cnk_json_object(p->to, NULL);
    cnk_json_string(p->to, "type", cnk_json_member(type->source, "type")->text.p);
    cnk_json_string(p->to, "name", type->name);
    if (strcmp(type->space, space) != 0) cnk_json_string(p->to, "namespace", type->space);
    print_attribute(p, type->source, "doc");
    if (type->kind == CNK_AVRO_RECORD) {
        cnk_json_key(p->to, "fields");
        print_members(p, type, type->space);
        print_properties(p, type->source, NAMED "fields");
    } else if (type->kind == CNK_AVRO_ENUM) {
        print_attribute(p, type->source, "symbols");
        print_attribute(p, type->source, "default");
        print_properties(p, type->source, NAMED "symbols default");
    } else {
        print_attribute(p, type->source, "size");
        print_properties(p, type->source, NAMED "size");
    }
    print_aliases(p, &type->aliases, type->space);
    cnk_json_object_end(p->to);
}

static bool has_properties(const cnk_avro_type *type) {
    for (const cnk_json_value *v = type->source ? type->source->first : NULL; v; v = v->next)
        if (!cnk_text_is(v->name, "type")) return true;
    return false;
}

/* Returns true where a named type gets its definition, and notes that. */
static bool begin_definition(printer *p, const cnk_avro_type *type) {
    if (!p->resolved) return type->owner == p->schema && type->serial == p->defined;
    const size_t len = strlen(type->full_name);
    return type->name && !cnk_map_get_bytes(&p->written, type->full_name, len) &&
           cnk_schema_ok(p->w, cnk_map_put_bytes(&p->written, type->full_name, len, p));
}

static void print_type(printer *p, const cnk_avro_type *type, const char *space) {
    const bool map = type->kind == CNK_AVRO_MAP;
    if (!cnk_schema_enter(p->w, NULL)) return; /* references add up their depths */
    if (type->kind == CNK_AVRO_UNION) {
        print_members(p, type, space);
    } else if (begin_definition(p, type)) {
        print_definition(p, type, space);
    } else if (type->name || !has_properties(type)) {
        cnk_json_string(p->to, NULL, relative(type->full_name, space));
    } else {
        cnk_json_object(p->to, NULL);
        cnk_json_string(p->to, "type", type->full_name);
        if (type->items) {
            cnk_json_key(p->to, map ? "values" : "items");
            print_type(p, type->items, space);
        }
        print_properties(p, type->source, map ? "type values" : type->items ? "type items" : "type");
        cnk_json_object_end(p->to);
    }
    cnk_schema_leave(p->w);
}
