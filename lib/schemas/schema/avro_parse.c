/* Parses an Avro schema. Defaults of fields and the characters of namespaces are not checked: registries hold schemas
 * that break these rules, and their records can be read all the same. */
#include <stdio.h>

#include "schemas/schema/avro.h"
#include "schemas/schema/iso_time.h"

typedef struct parser {
    cnk_schema_walk *w;
    cnk_schema *schema;
    const cnk_json_value *at; /* the value that is being read; it stays at the first error */
} parser;

static const cnk_avro_type plain[] = {
    {.kind = CNK_AVRO_NULL, .full_name = "null"},     {.kind = CNK_AVRO_BOOLEAN, .full_name = "boolean"},
    {.kind = CNK_AVRO_INT, .full_name = "int"},       {.kind = CNK_AVRO_LONG, .full_name = "long"},
    {.kind = CNK_AVRO_FLOAT, .full_name = "float"},   {.kind = CNK_AVRO_DOUBLE, .full_name = "double"},
    {.kind = CNK_AVRO_BYTES, .full_name = "bytes"},   {.kind = CNK_AVRO_STRING, .full_name = "string"},
    {.kind = CNK_AVRO_RECORD, .full_name = "record"}, {.kind = CNK_AVRO_RECORD, .full_name = "error"},
    {.kind = CNK_AVRO_ENUM, .full_name = "enum"},     {.kind = CNK_AVRO_FIXED, .full_name = "fixed"},
    {.kind = CNK_AVRO_ARRAY, .full_name = "array"},   {.kind = CNK_AVRO_MAP, .full_name = "map"},
};

static const cnk_avro_time times[] = {
    {"date", CNK_AVRO_INT, CNK_SCHEMA_DATE, 0, 0},
    {"time-millis", CNK_AVRO_INT, CNK_SCHEMA_CLOCK, 3, 1000},
    {"time-micros", CNK_AVRO_LONG, CNK_SCHEMA_CLOCK, 6, 1000000},
    {"timestamp-millis", CNK_AVRO_LONG, CNK_SCHEMA_INSTANT, 3, 1000},
    {"timestamp-micros", CNK_AVRO_LONG, CNK_SCHEMA_INSTANT, 6, 1000000},
    {"timestamp-nanos", CNK_AVRO_LONG, CNK_SCHEMA_INSTANT, 9, 1000000000},
    {"local-timestamp-millis", CNK_AVRO_LONG, CNK_SCHEMA_DATE | CNK_SCHEMA_CLOCK, 3, 1000},
    {"local-timestamp-micros", CNK_AVRO_LONG, CNK_SCHEMA_DATE | CNK_SCHEMA_CLOCK, 6, 1000000},
    {"local-timestamp-nanos", CNK_AVRO_LONG, CNK_SCHEMA_DATE | CNK_SCHEMA_CLOCK, 9, 1000000000},
};

static const cnk_avro_type *parse_type(parser *p, const cnk_json_value *source, const char *space, const char *place);

static void move_to(parser *p, const cnk_json_value *value) {
    if (value && !p->w->rc) p->at = value;
}

/* Counts the values that begin before `wanted` in the text. Returns whether it is in `value`. */
static bool count_before(const cnk_json_value *value, const cnk_json_value *wanted, size_t *count) {
    if (value == wanted) return true;
    ++*count;
    for (const cnk_json_value *v = value->first; v; v = v->next)
        if (count_before(v, wanted, count)) return true;
    return false;
}

/* The tree keeps no positions, so the text is read again up to the value. */
static void add_line(const parser *p, const cnk_json_value *root, cnk_text text) {
    chronik_error *err = p->w->err;
    size_t before = 0, line = 1;
    cnk_json json;
    if (!err || !memchr(text.p, '\n', text.len) || !count_before(root, p->at, &before)) return;
    cnk_json_open(&json, text.p, text.len);
    for (cnk_json_type type; (type = cnk_json_next(&json)) > CNK_JSON_END;)
        if (type != CNK_JSON_NAME && type != CNK_JSON_OBJECT_END && type != CNK_JSON_ARRAY_END && before-- == 0) break;
    for (const char *c = text.p; c < (const char *)json.p; c++) line += *c == '\n';
    const size_t len = strlen(err->text);
    snprintf(err->text + len, sizeof err->text - len, " (line %zu)", line);
}

void cnk_avro_parse(cnk_schema_walk *w, cnk_schema *schema, cnk_text text) {
    const cnk_json_value *source = cnk_schema_read_json(w, text);
    parser p = {w, schema, source};
    if (source) schema->avro = parse_type(&p, source, "", NULL);
    if (source && w->rc == CHRONIK_EINVAL) add_line(&p, source, text);
}

/* ---- names -------------------------------------------------------------------------------------------------------- */

static const cnk_avro_type *find_plain(const char *name, cnk_avro_kind last) {
    for (size_t i = 0; i < sizeof plain / sizeof *plain && plain[i].kind <= last; i++)
        if (strcmp(name, plain[i].full_name) == 0) return &plain[i];
    return NULL;
}

/* Returns "" on failure. */
static const char *string_of(parser *p, const cnk_json_value *value, const char *role) {
    move_to(p, value);
    if (!value || value->type != CNK_JSON_STRING || strlen(value->text.p) != value->text.len)
        cnk_schema_fail(p->w, "expected a string as %s", role);
    else if (value->text.len > CNK_SCHEMA_NAME_BYTES_MAX)
        cnk_schema_exceed(p->w, CNK_SCHEMA_NAME_BYTES_MAX, "bytes in a name");
    else
        return value->text.p;
    return "";
}

/* Decoders write names into JSON without escapes, so even the lenient parser refuses a name that needs one. */
static cnk_text check_name(parser *p, const char *name) {
    const char *c = name;
    while (p->schema->flaw && (uint8_t)*c >= ' ' && *c != '"' && *c != '\\') c++;
    while (*c == '_' || *c & 0x80 || ((*c | 32) >= 'a' && (*c | 32) <= 'z') || (c > name && *c >= '0' && *c <= '9'))
        c++;
    if (*c || c == name)
        cnk_schema_fail(p->w, "the name \"%s\" must have only letters, digits and _, and no digit first", name);
    return cnk_text_of(name);
}

static const char *qualify(parser *p, const char *space, const char *name) {
    const char *dot = strrchr(name, '.');
    return dot == name ? name + 1 : dot ? name : cnk_schema_join(p->w, space, name);
}

static const cnk_avro_type *find_defined(parser *p, const char *name) {
    const size_t len = strlen(name);
    const cnk_avro_type *type = cnk_map_get_bytes(&p->schema->names, name, len);
    for (size_t i = 0; !type && i < p->schema->reference_count && cnk_schema_step(p->w, 1 + len / 64); i++)
        type = cnk_map_get_bytes(&p->schema->references[i].schema->names, name, len);
    return type;
}

static const cnk_avro_type *find_type(parser *p, const char *space, const char *name) {
    const cnk_avro_type *type = find_plain(name, CNK_AVRO_STRING);
    if (!type && *space && !strchr(name, '.')) type = find_defined(p, qualify(p, space, name));
    if (!type) type = find_defined(p, name);
    if (!type) cnk_schema_fail(p->w, "the type \"%s\" is unknown; define it before its use, or add a reference", name);
    return type;
}

/* `space` is NULL for a field. */
static void parse_aliases(parser *p, const cnk_json_value *source, const char *space, cnk_schema_names *aliases) {
    const cnk_json_value *list = cnk_json_member(source, "aliases");
    move_to(p, list);
    if (list && list->type != CNK_JSON_ARRAY) cnk_schema_fail(p->w, "expected an array as \"aliases\"");
    if (!list || !cnk_schema_names_init(p->w, aliases, list->count)) return;
    for (const cnk_json_value *v = list->first; v; v = v->next) {
        const char *alias = string_of(p, v, "an alias");
        cnk_schema_names_add(aliases, cnk_text_of(space ? qualify(p, space, alias) : alias), NULL);
    }
    cnk_schema_names_sort(aliases);
}

static void define(parser *p, cnk_avro_type *type, const char *space) {
    const cnk_json_value *own = cnk_json_member(type->source, "namespace");
    if (own && own->type != CNK_JSON_NULL) space = string_of(p, own, "\"namespace\"");
    type->full_name = qualify(p, space, string_of(p, cnk_json_member(type->source, "name"), "\"name\""));
    const char *dot = strrchr(type->full_name, '.');
    type->name = check_name(p, dot ? dot + 1 : type->full_name).p;
    type->space = dot ? cnk_schema_copy(p->w, (cnk_text){type->full_name, (size_t)(dot - type->full_name)}) : "";
    type->owner = p->schema;
    type->serial = p->schema->names.count;
    if (find_plain(type->name, CNK_AVRO_STRING))
        cnk_schema_fail(p->w, "\"%s\" is the name of a primitive type", type->name);
    parse_aliases(p, type->source, type->space, &type->aliases);
    cnk_schema_define(p->w, p->schema, type->full_name, type);
}

/* ---- types -------------------------------------------------------------------------------------------------------- */

static void parse_field(parser *p, cnk_avro_member *field, const char *space) {
    const cnk_json_value *order = cnk_json_member(field->source, "order");
    field->name = check_name(p, string_of(p, cnk_json_member(field->source, "name"), "a field's \"name\""));
    field->type = parse_type(p, cnk_json_member(field->source, "type"), space, field->name.p);
    field->default_value = cnk_json_member(field->source, "default");
    parse_aliases(p, field->source, NULL, &field->aliases);
    move_to(p, order);
    if (order && !cnk_schema_name_in(order->text, "ascending descending ignore ASCENDING DESCENDING IGNORE"))
        cnk_schema_fail(p->w, "the order of \"%s\" must be ascending, descending or ignore", field->name.p);
}

static void parse_branch(parser *p, cnk_avro_member *branch, const char *space) {
    if (branch->source->type == CNK_JSON_ARRAY) cnk_schema_fail(p->w, "a union cannot contain a union");
    branch->type = parse_type(p, branch->source, space, NULL);
    if (branch->type) branch->name = cnk_text_of(branch->type->full_name);
}

/* `key` names the list of members in the type's source. A union's source is the list itself. */
static void parse_members(parser *p, cnk_avro_type *type, const char *key, const char *space) {
    const cnk_json_value *list = type->kind == CNK_AVRO_UNION ? type->source : cnk_json_member(type->source, key);
    move_to(p, list);
    if (!list || list->type != CNK_JSON_ARRAY)
        cnk_schema_fail(p->w, "%s needs an array as \"%s\"", type->full_name, key);
    if (!list || !cnk_schema_names_init(p->w, &type->names, list->count)) return;
    cnk_avro_member *member = type->members = cnk_schema_alloc(p->w, list->count, sizeof *member);
    for (const cnk_json_value *v = list->first; v && !p->w->rc; v = v->next, member++) {
        member->source = v;
        move_to(p, v);
        if (type->kind == CNK_AVRO_RECORD) parse_field(p, member, space);
        if (type->kind == CNK_AVRO_UNION) parse_branch(p, member, space);
        if (type->kind == CNK_AVRO_ENUM) member->name = check_name(p, string_of(p, v, "a symbol"));
        cnk_schema_names_add(&type->names, member->name, member);
    }
    const char *twice = cnk_schema_names_sort(&type->names);
    move_to(p, list);
    if (twice) cnk_schema_fail(p->w, "\"%s\" occurs twice in the %s", twice, key);
}

static void parse_enum(parser *p, cnk_avro_type *type) {
    const cnk_json_value *symbol = cnk_json_member(type->source, "default");
    parse_members(p, type, "symbols", "");
    move_to(p, symbol);
    type->has_default = symbol && symbol->type != CNK_JSON_NULL;
    if (type->has_default && !cnk_schema_names_find(&type->names, symbol->text))
        cnk_schema_fail(p->w, "the default of %s must be one of its symbols", type->full_name);
}

/* Returns -1 for a member that is no such number. */
static int32_t natural(const cnk_avro_type *type, const char *key, int32_t absent) {
    const cnk_json_value *value = cnk_json_member(type->source, key);
    uint64_t n;
    if (!value) return absent;
    return value->type == CNK_JSON_NUMBER && cnk_schema_read_integer(value->text, 10, 31, false, &n) ? (int32_t)n : -1;
}

static void parse_fixed(parser *p, cnk_avro_type *type) {
    const int32_t size = natural(type, "size", -1);
    move_to(p, cnk_json_member(type->source, "size"));
    if (size < 0) cnk_schema_fail(p->w, "%s needs a number of bytes as \"size\"", type->full_name);
    type->size = (size_t)size;
}

/* The specification says to ignore a logical type that is unknown or invalid. */
static void parse_logical_type(cnk_avro_type *type) {
    const cnk_json_value *name = cnk_json_member(type->source, "logicalType");
    for (size_t i = 0; i < sizeof times / sizeof *times; i++)
        if (type->kind == times[i].kind && cnk_json_is(name, times[i].name)) type->time = &times[i];
    if (!cnk_json_is(name, "decimal")) return;
    if (type->kind != CNK_AVRO_BYTES && (type->size == 0 || type->size > CNK_SCHEMA_DECIMAL_BYTES_MAX)) return;
    const cnk_schema_decimal decimal = {natural(type, "precision", -1), natural(type, "scale", 0)};
    if (decimal.scale >= 0 && decimal.scale <= decimal.precision && decimal.scale <= CNK_SCHEMA_SCALE_MAX)
        type->decimal = decimal;
}

static const cnk_avro_type *parse_definition(parser *p, const cnk_avro_type *kind, const cnk_json_value *source,
                                             const char *space) {
    cnk_avro_type *type = cnk_schema_alloc(p->w, 1, sizeof *type);
    if (!type) return NULL;
    *type = *kind;
    type->source = source;
    if (type->kind >= CNK_AVRO_RECORD && type->kind <= CNK_AVRO_FIXED) define(p, type, space);
    switch (type->kind) {
    case CNK_AVRO_RECORD: parse_members(p, type, "fields", type->space); break;
    case CNK_AVRO_UNION: parse_members(p, type, "union", space); break;
    case CNK_AVRO_ENUM: parse_enum(p, type); break;
    case CNK_AVRO_FIXED: parse_fixed(p, type); break;
    case CNK_AVRO_ARRAY: type->items = parse_type(p, cnk_json_member(source, "items"), space, "items"); break;
    case CNK_AVRO_MAP: type->items = parse_type(p, cnk_json_member(source, "values"), space, "values"); break;
    default: break;
    }
    parse_logical_type(type);
    if (!p->w->rc) cnk_avro_find_debezium_or_uuid(type);
    return type;
}

static const cnk_avro_type *parse_type(parser *p, const cnk_json_value *source, const char *space, const char *place) {
    static const cnk_avro_type any_union = {.kind = CNK_AVRO_UNION, .full_name = "union"};
    const cnk_avro_type *type = NULL;
    move_to(p, source);
    if (!cnk_schema_enter(p->w, place)) return NULL;
    if (!source) {
        cnk_schema_fail(p->w, "the type is missing");
    } else if (source->type == CNK_JSON_ARRAY) {
        type = parse_definition(p, &any_union, source, space);
    } else if (source->type == CNK_JSON_OBJECT) {
        const char *name = string_of(p, cnk_json_member(source, "type"), "\"type\"");
        const cnk_avro_type *kind = find_plain(name, CNK_AVRO_MAP);
        type = kind ? parse_definition(p, kind, source, space) : find_type(p, space, name);
    } else {
        type = find_type(p, space, string_of(p, source, "the name of a type"));
    }
    cnk_schema_leave(p->w);
    return type;
}
