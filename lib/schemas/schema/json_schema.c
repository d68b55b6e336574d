/* Parses a JSON Schema. A $ref leads into the schema itself or into one of its references; no address is ever fetched. */
#include "schemas/schema/json_schema.h"

#include "schemas/schema/names.h"
#include "schemas/schema/scalar.h"

#define KEYWORD(name, shape, rule, types)                                                                              \
    { name, CNK_JSON_SCHEMA_##shape, CNK_JSON_SCHEMA_##rule, CNK_JSON_##types }

static const cnk_json_schema_keyword keywords[] = {
    KEYWORD("type", TYPES, SPECIAL, ALL_TYPES),
    KEYWORD("properties", NAMED, SPECIAL, OBJECTS),
    KEYWORD("additionalProperties", SCHEMAS, SPECIAL, OBJECTS),
    KEYWORD("required", ARRAY, SPECIAL, OBJECTS),
    KEYWORD("enum", ARRAY, SPECIAL, ALL_TYPES),
    KEYWORD("items", SCHEMAS, SPECIAL, ARRAYS),
    KEYWORD("$ref", STRING, SPECIAL, ALL_TYPES),
    KEYWORD("allOf", SCHEMAS, SPECIAL, ALL_TYPES),
    KEYWORD("anyOf", SCHEMAS, SPECIAL, ALL_TYPES),
    KEYWORD("oneOf", SCHEMAS, SPECIAL, ALL_TYPES),
    KEYWORD("definitions", NAMED, FREE, ALL_TYPES),
    KEYWORD("$defs", NAMED, FREE, ALL_TYPES),
    KEYWORD("minimum", NUMBER, LOWER, NUMBERS),
    KEYWORD("maximum", NUMBER, UPPER, NUMBERS),
    KEYWORD("exclusiveMinimum", VALUE, LOWER, NUMBERS),
    KEYWORD("exclusiveMaximum", VALUE, UPPER, NUMBERS),
    KEYWORD("minLength", NUMBER, LOWER, STRINGS),
    KEYWORD("maxLength", NUMBER, UPPER, STRINGS),
    KEYWORD("minItems", NUMBER, LOWER, ARRAYS),
    KEYWORD("maxItems", NUMBER, UPPER, ARRAYS),
    KEYWORD("minProperties", NUMBER, LOWER, OBJECTS),
    KEYWORD("maxProperties", NUMBER, UPPER, OBJECTS),
    KEYWORD("const", VALUE, SPECIAL, ALL_TYPES),
    KEYWORD("multipleOf", NUMBER, DIVISOR, NUMBERS),
    KEYWORD("pattern", STRING, DROPPABLE, STRINGS),
    KEYWORD("format", STRING, DROPPABLE, ALL_TYPES),
    KEYWORD("uniqueItems", VALUE, DROPPABLE, ARRAYS),
    KEYWORD("additionalItems", SCHEMAS, SPECIAL, ARRAYS),
    KEYWORD("contains", SCHEMAS, CONTAINS, ARRAYS),
    KEYWORD("propertyNames", SCHEMAS, WIDER, OBJECTS),
    KEYWORD("not", SCHEMAS, NARROWER, ALL_TYPES),
    KEYWORD("if", SCHEMAS, CONDITION, ALL_TYPES),
    KEYWORD("then", SCHEMAS, SPECIAL, ALL_TYPES),
    KEYWORD("else", SCHEMAS, SPECIAL, ALL_TYPES),
    KEYWORD("dependencies", NAMED, DEPENDENCIES, OBJECTS),
    KEYWORD("dependentRequired", VALUE, DEPENDENCIES, OBJECTS),
    KEYWORD("dependentSchemas", NAMED, DEPENDENCIES, OBJECTS),
    KEYWORD("unevaluatedItems", SCHEMAS, SPECIAL, ARRAYS),
    KEYWORD("unevaluatedProperties", SCHEMAS, SPECIAL, OBJECTS),
    KEYWORD("patternProperties", NAMED, SPECIAL, OBJECTS),
    KEYWORD("prefixItems", SCHEMAS, SPECIAL, ARRAYS),
    KEYWORD("minContains", NUMBER, SPECIAL, ARRAYS),
    KEYWORD("maxContains", NUMBER, SPECIAL, ARRAYS),
    KEYWORD("$dynamicRef", STRING, DROPPABLE, ALL_TYPES),
    KEYWORD("$dynamicAnchor", STRING, DROPPABLE, ALL_TYPES),
    KEYWORD("$recursiveRef", STRING, DROPPABLE, ALL_TYPES),
    KEYWORD("$recursiveAnchor", VALUE, DROPPABLE, ALL_TYPES),
};

const cnk_json_schema_keyword *cnk_json_schema_keyword_of(const cnk_json_value *member) {
    for (size_t i = 0; i < sizeof keywords / sizeof *keywords; i++)
        if (member->name.p[0] == keywords[i].name[0] && cnk_text_is(member->name, keywords[i].name))
            return &keywords[i];
    return NULL;
}

unsigned cnk_json_schema_types(const cnk_json_value *type) {
    static const char *const names[] = {"integer", "number", "string", "boolean", "null", "array", "object"};
    enum { COUNT = sizeof names / sizeof *names };
    unsigned types = 0;
    if (!type) return (1u << COUNT) - 1;
    for (unsigned i = 0; i < COUNT; i++)
        if (cnk_json_is(type, names[i])) return 1u << i | cnk_json_is(type, "number"); /* integers are numbers */
    if (type->type != CNK_JSON_ARRAY || type->count > COUNT) return 0;
    for (const cnk_json_value *v = type->first; v; v = v->next) {
        if (v->type != CNK_JSON_STRING || !cnk_json_schema_types(v)) return 0;
        types |= cnk_json_schema_types(v);
    }
    return types;
}

/* ---- $ref --------------------------------------------------------------------------------------------------------- */

/* Reads one step of a JSON pointer in a URI's fragment (RFC 6901), and returns its length. */
static size_t read_step(const char **pointer, char *ret_name) {
    const char *p = *pointer + 1;
    size_t len = 0;
    while (*p && *p != '/') {
        if (*p == '%' && cnk_schema_digit(p[1]) < 16 && cnk_schema_digit(p[2]) < 16) {
            ret_name[len++] = (char)(cnk_schema_digit(p[1]) * 16 + cnk_schema_digit(p[2]));
            p += 3;
        } else if (*p == '~' && (p[1] == '0' || p[1] == '1')) {
            ret_name[len++] = p[1] == '0' ? '~' : '/';
            p += 2;
        } else {
            ret_name[len++] = *p++;
        }
    }
    *pointer = p;
    return len;
}

static const cnk_json_value *follow(cnk_schema_walk *w, const cnk_json_value *at, const char *pointer) {
    char *room = cnk_schema_alloc(w, strlen(pointer), 1);
    while (at && *pointer) {
        if (!room || !at->count || !cnk_schema_step(w, at->count / 16)) return NULL;
        const cnk_text name = {room, read_step(&pointer, room)};
        uint64_t index = UINT64_MAX;
        if (at->type == CNK_JSON_ARRAY && !cnk_schema_read_integer(name, 10, 32, false, &index)) return NULL;
        for (at = at->first; at && index-- > 0 && !cnk_text_equal(at->name, name);) at = at->next;
    }
    return at;
}

static cnk_text last_segment(cnk_text address) {
    size_t start = address.len;
    while (start > 0 && address.p[start - 1] != '/') start--;
    return (cnk_text){address.p + start, address.len - start};
}

/* Finds the document at an address, and sets *schema to its owner. A relative address matches by its file name. */
static const cnk_json_value *find_document(cnk_schema_walk *w, const cnk_schema **schema, cnk_text address) {
    const cnk_schema *from = *schema, *found = cnk_schema_find_reference(from, address);
    const cnk_json_value *embedded = cnk_map_get_bytes(&from->names, address.p, address.len);
    if (embedded) return embedded;
    for (size_t i = 0; !found && i < from->reference_count &&
                       cnk_schema_step(w, 1 + (address.len + from->references[i].name.len) / 64);
         i++)
        if (cnk_text_equal(last_segment(from->references[i].name), last_segment(address)))
            found = from->references[i].schema;
    if (found) *schema = found;
    return found ? found->json : NULL;
}

static const cnk_json_value *resolve(cnk_schema_walk *w, const cnk_schema *schema, const cnk_json_value *base,
                                     const char *ref) {
    const cnk_text address = {ref, strcspn(ref, "#")};
    const char *fragment = ref + address.len + (ref[address.len] == '#');
    if (address.len) base = find_document(w, &schema, address);
    if (!base) return NULL;
    if (*fragment && *fragment != '/') return cnk_map_get_bytes(&schema->names, fragment, strlen(fragment));
    const cnk_json_value *target = follow(w, base, fragment);
    return target ? target : follow(w, schema->json, fragment);
}

/* Notes each $id and $anchor. A $ref may lead anywhere, so this pass and the next look at the whole tree. */
static void note_names(cnk_schema_walk *w, cnk_schema *schema, const cnk_json_value *parent) {
    for (const cnk_json_value *v = parent->first; v && !w->rc; v = v->next) {
        if (v->count) note_names(w, schema, v);
        if (v->type != CNK_JSON_STRING || !cnk_schema_name_in(v->name, "$id id $anchor $dynamicAnchor")) continue;
        const char *name = v->text.p + (v->text.p[0] == '#');
        cnk_schema_ok(w, cnk_map_put_bytes(&schema->names, name, strcspn(name, "#"), (void *)parent));
    }
}

static void link_refs(cnk_schema_walk *w, const cnk_schema *schema, const cnk_json_value *base,
                      const cnk_json_value *parent) {
    const cnk_json_value *id = cnk_json_member(parent, "$id");
    if (id && id->text.len && id->text.p[0] != '#') base = parent;
    for (cnk_json_value *v = parent->first; v && !w->rc; v = v->next) {
        if (v->count) link_refs(w, schema, base, v);
        if (v->type == CNK_JSON_STRING && cnk_schema_name_in(v->name, "$ref $dynamicRef $recursiveRef"))
            v->first = (cnk_json_value *)resolve(w, schema, base, v->text.p);
    }
}

/* ---- validity ----------------------------------------------------------------------------------------------------- */

static void validate(cnk_schema_walk *w, const cnk_json_value *schema);

static void expect(cnk_schema_walk *w, const cnk_json_value *member, bool valid, const char *wanted) {
    if (!valid) cnk_schema_fail(w, "\"%s\" must be %s", member->name.p, wanted);
}

static void validate_keyword(cnk_schema_walk *w, const cnk_json_value *member, cnk_json_schema_shape shape) {
    switch (shape) {
    case CNK_JSON_SCHEMA_VALUE: return;
    case CNK_JSON_SCHEMA_NUMBER: expect(w, member, member->type == CNK_JSON_NUMBER, "a number"); return;
    case CNK_JSON_SCHEMA_STRING: expect(w, member, member->type == CNK_JSON_STRING, "a string"); return;
    case CNK_JSON_SCHEMA_ARRAY: expect(w, member, member->type == CNK_JSON_ARRAY, "an array"); return;
    case CNK_JSON_SCHEMA_TYPES:
        expect(w, member, cnk_json_schema_types(member) != 0,
               "object, array, string, number, integer, boolean or null");
        return;
    case CNK_JSON_SCHEMA_NAMED: expect(w, member, member->type == CNK_JSON_OBJECT, "an object"); break;
    case CNK_JSON_SCHEMA_SCHEMAS:
        if (cnk_schema_name_in(member->name, "allOf anyOf oneOf prefixItems")) {
            expect(w, member, member->type == CNK_JSON_ARRAY, "an array");
        } else if (member->type != CNK_JSON_ARRAY || !cnk_text_is(member->name, "items")) {
            validate(w, member);
            return;
        }
    }
    for (const cnk_json_value *v = member->first; v; v = v->next)
        if (v->type != CNK_JSON_ARRAY || !cnk_text_is(member->name, "dependencies")) validate(w, v);
}

static void validate(cnk_schema_walk *w, const cnk_json_value *schema) {
    const cnk_json_value *ref = cnk_json_member(schema, "$ref");
    if (schema->type == CNK_JSON_TRUE || schema->type == CNK_JSON_FALSE || !cnk_schema_enter(w, schema->name.p)) return;
    if (schema->type != CNK_JSON_OBJECT) cnk_schema_fail(w, "a schema must be an object, true or false");
    for (const cnk_json_value *v = schema->first; v && !w->rc; v = v->next) {
        const cnk_json_schema_keyword *keyword = cnk_json_schema_keyword_of(v);
        if (keyword) validate_keyword(w, v, keyword->shape);
    }
    if (ref && !w->rc && ref->text.p[0] == '#' && !cnk_json_schema_target(ref))
        cnk_schema_fail(w, "the $ref \"%s\" has no target", ref->text.p);
    cnk_schema_leave(w);
}

void cnk_json_schema_parse(cnk_schema_walk *w, cnk_schema *schema, cnk_text text) {
    schema->json = cnk_schema_read_json(w, text);
    if (!schema->json) return;
    note_names(w, schema, schema->json);
    link_refs(w, schema, schema->json, schema->json);
    validate(w, schema->json);
}

void cnk_json_schema_decode(cnk_schema_output *o, const void *data, size_t len) {
    cnk_json json;
    cnk_json_open(&json, data, len);
    if (len > CNK_SCHEMA_JSON_BYTES_MAX) cnk_schema_output_fail(o, CHRONIK_ETOOLARGE);
    for (cnk_json_type type; !o->to->error && (type = cnk_json_next(&json)) != CNK_JSON_END;)
        if (type == CNK_JSON_ERROR) cnk_schema_output_fail(o, CHRONIK_EPROTO);
    cnk_write_bytes(o->to, data, len);
}
