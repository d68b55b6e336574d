/* Parses .proto text: proto2, proto3 and editions. Like protoc, it makes a nested message for each map and group. */
#include "schemas/schema/proto.h"
#include "schemas/schema/proto_text.h"

typedef struct parser {
    cnk_proto_lexer *l;
    cnk_schema_walk *w;
    cnk_proto_node *file;
    bool is_lenient;
} parser;

static void parse_message(parser *p, cnk_proto_node *message);

static void require(parser *p, bool holds, const char *rule) {
    if (!holds) cnk_schema_fail(p->w, "line %u: %s", p->l->line, rule);
}

static cnk_proto_node *add_named(parser *p, cnk_proto_node *parent, cnk_proto_kind kind, const char *name) {
    cnk_proto_node *node = cnk_proto_add(p->w, parent, kind);
    if (node) node->name = name;
    return node;
}

static cnk_proto_node *declare(parser *p, cnk_proto_node *parent, cnk_proto_kind kind) {
    return add_named(p, parent, kind, cnk_proto_take_word(p->l));
}

/* ---- options ------------------------------------------------------------------------------------------------------ */

/* Takes "= constant". Type 0 is an enum, which the linker checks. */
static cnk_proto_option take_setting(parser *p, const char *name, int type) {
    cnk_proto_option option = {.name = name};
    cnk_proto_expect(p->l, "=");
    cnk_proto_take_constant(p->l, &option);
    if (cnk_proto_types[type].name) cnk_proto_read_constant(p->w, &option, type);
    return option;
}

static bool parse_option(parser *p, cnk_proto_node *node) {
    if (!cnk_proto_accept(p->l, "option")) return false;
    if (node->kind == PROTO_MESSAGE && cnk_proto_accept(p->l, "map_entry"))
        node->map_entry = take_setting(p, "map_entry", CNK_PROTO_BOOL).value;
    else
        cnk_proto_take_option(p->l, &node->options);
    cnk_proto_expect(p->l, ";");
    return true;
}

static void parse_default(parser *p, cnk_proto_node *field) {
    require(p, p->file->edition != PROTO_3, "proto3 has no defaults");
    require(p, field->label != PROTO_REPEATED, "a repeated field has no default");
    field->default_value = take_setting(p, "default", field->type).text;
    if (field->type == CNK_PROTO_BYTES)
        field->default_value = cnk_text_of(cnk_proto_escape(p->w, field->default_value, false));
}

static void parse_json_name(parser *p, cnk_proto_node *field) {
    const cnk_text name = take_setting(p, "json_name", CNK_PROTO_STRING).text;
    if (!cnk_text_is(name, cnk_proto_camel_case(p->w, field->name, false))) field->json_name = name;
}

static void parse_brackets(parser *p, cnk_proto_node *node) {
    const bool field = node->kind == PROTO_FIELD || node->kind == PROTO_EXTENSION;
    if (!cnk_proto_accept(p->l, "[")) return;
    do {
        if (field && cnk_proto_accept(p->l, "default"))
            parse_default(p, node);
        else if (field && cnk_proto_accept(p->l, "json_name"))
            parse_json_name(p, node);
        else
            cnk_proto_take_option(p->l, &node->options);
    } while (cnk_proto_accept(p->l, ","));
    cnk_proto_expect(p->l, "]");
}

/* ---- fields ------------------------------------------------------------------------------------------------------- */

static void parse_number(parser *p, cnk_proto_node *node) {
    cnk_proto_expect(p->l, "=");
    node->number = cnk_proto_take_integer(p->l);
    parse_brackets(p, node);
}

static void parse_type(parser *p, cnk_proto_node *field) {
    for (int type = 1; type < CNK_PROTO_TYPES && !field->type; type++)
        if (cnk_proto_types[type].name && cnk_proto_accept(p->l, cnk_proto_types[type].name)) field->type = type;
    if (!field->type) field->target.name = cnk_proto_take_name(p->l);
}

static void parse_map(parser *p, cnk_proto_node *field) {
    cnk_proto_node *entry = cnk_proto_add(p->w, field->parent, PROTO_MESSAGE);
    for (int number = 1; number <= 2; number++) {
        cnk_proto_node *part = add_named(p, entry, PROTO_FIELD, number == 1 ? "key" : "value");
        if (!entry || !part) return;
        part->number = number;
        part->label = PROTO_OPTIONAL;
        parse_type(p, part);
        cnk_proto_expect(p->l, number == 1 ? "," : ">");
    }
    require(p, cnk_proto_is_key(entry->first->type), "a map's key must be an integer, a bool or a string");
    field->label = PROTO_REPEATED;
    field->name = cnk_proto_take_word(p->l);
    field->target.name = entry->name = cnk_proto_camel_case(p->w, field->name, true);
    entry->map_entry = true;
}

static void parse_group(parser *p, cnk_proto_node *field) {
    cnk_proto_node *message = declare(p, field->parent, PROTO_MESSAGE);
    char *lower = message ? cnk_schema_alloc(p->w, strlen(message->name) + 1, 1) : NULL;
    if (!lower) return;
    for (size_t i = 0; message->name[i]; i++) lower[i] = (char)(message->name[i] == '_' ? '_' : message->name[i] | 32);
    require(p, p->file->edition == PROTO_2, "only proto2 has groups");
    require(p, lower[0] != message->name[0], "a group's name must begin with a capital letter");
    field->name = lower;
    field->type = CNK_PROTO_GROUP;
    field->target.name = message->name;
    parse_number(p, field);
    parse_message(p, message);
}

/* "map" is also a valid name of a type. */
static bool accept_map(parser *p) {
    cnk_proto_lexer ahead = *p->l;
    if (!cnk_proto_accept(&ahead, "map") || !cnk_proto_accept(&ahead, "<")) return false;
    *p->l = ahead;
    return true;
}

static int32_t parse_label(parser *p) {
    const int32_t edition = p->file->edition;
    if (cnk_proto_accept(p->l, "repeated")) return PROTO_REPEATED;
    const int32_t label = cnk_proto_accept(p->l, "optional")   ? PROTO_OPTIONAL
                          : cnk_proto_accept(p->l, "required") ? PROTO_REQUIRED
                                                               : 0;
    require(p, !label || edition <= PROTO_3, "editions have features.field_presence instead of this label");
    require(p, label != PROTO_REQUIRED || edition == PROTO_2, "proto3 has no required fields");
    return label;
}

static void parse_field(parser *p, cnk_proto_node *parent, const char *extendee, int32_t oneof_index) {
    cnk_proto_node *field = cnk_proto_add(p->w, parent, extendee ? PROTO_EXTENSION : PROTO_FIELD);
    if (!field) return;
    const int32_t label = parse_label(p);
    const bool map = accept_map(p), in_oneof = oneof_index >= 0;
    require(p, !label || !(map || in_oneof), "a map, or a field of a oneof, has no label");
    require(p, !map || !(in_oneof || extendee), "a map can be no extension, and no field of a oneof");
    require(p, label || map || in_oneof || p->file->edition != PROTO_2 || p->is_lenient,
            "a field of proto2 must be optional, required or repeated");
    field->label = label ? label : PROTO_OPTIONAL;
    field->proto3_optional = label == PROTO_OPTIONAL && p->file->edition == PROTO_3;
    field->oneof_index = oneof_index;
    field->source.name = extendee;
    if (map) {
        parse_map(p, field);
    } else if (cnk_proto_accept(p->l, "group")) {
        parse_group(p, field);
        return;
    } else {
        parse_type(p, field);
        field->name = cnk_proto_take_word(p->l);
    }
    parse_number(p, field);
    cnk_proto_expect(p->l, ";");
}

static void parse_oneof(parser *p, cnk_proto_node *message, int32_t index) {
    cnk_proto_node *oneof = declare(p, message, PROTO_ONEOF);
    for (cnk_proto_expect(p->l, "{"); cnk_proto_before(p->l, "}");)
        if (!parse_option(p, oneof)) parse_field(p, message, NULL, index);
    require(p, message->last != oneof, "a oneof needs a field");
}

static void parse_extend(parser *p, cnk_proto_node *parent) {
    const char *extendee = cnk_proto_take_name(p->l);
    for (cnk_proto_expect(p->l, "{"); cnk_proto_before(p->l, "}");) parse_field(p, parent, extendee, -1);
}

/* ---- ranges ------------------------------------------------------------------------------------------------------- */

static cnk_proto_node *parse_range(parser *p, cnk_proto_node *parent, cnk_proto_kind kind) {
    const bool in_enum = parent->kind == PROTO_ENUM;
    const int32_t most = in_enum ? INT32_MAX : CNK_PROTO_NUMBER_MAX, first = cnk_proto_take_integer(p->l);
    const int32_t last = !cnk_proto_accept(p->l, "to")   ? first
                         : cnk_proto_accept(p->l, "max") ? most
                                                         : cnk_proto_take_integer(p->l);
    require(p, first <= last && last <= most && (in_enum || first > 0), "the range is empty, or has invalid numbers");
    cnk_proto_node *range = cnk_proto_add(p->w, parent, kind);
    if (!range) return NULL;
    range->number = first;
    range->end = last + !in_enum;
    return range;
}

static bool parse_reserved(parser *p, cnk_proto_node *parent) {
    if (!cnk_proto_accept(p->l, "reserved")) return false;
    do {
        if (p->file->edition <= PROTO_3 && cnk_proto_at_string(p->l))
            add_named(p, parent, PROTO_RESERVED_NAME, cnk_proto_take_string(p->l).p);
        else if (p->file->edition > PROTO_3 && cnk_proto_at_word(p->l))
            declare(p, parent, PROTO_RESERVED_NAME);
        else
            parse_range(p, parent, PROTO_RESERVED_RANGE);
    } while (cnk_proto_accept(p->l, ","));
    cnk_proto_expect(p->l, ";");
    return true;
}

static void parse_extensions(parser *p, cnk_proto_node *message) {
    require(p, p->file->edition != PROTO_3, "proto3 has no ranges for extensions");
    cnk_proto_node *range = parse_range(p, message, PROTO_EXTENSION_RANGE);
    while (cnk_proto_accept(p->l, ",")) parse_range(p, message, PROTO_EXTENSION_RANGE);
    for (const cnk_proto_lexer options = *p->l; range; range = range->next) { /* each range gets its own copy */
        *p->l = options;
        parse_brackets(p, range);
    }
    cnk_proto_expect(p->l, ";");
}

/* ---- definitions -------------------------------------------------------------------------------------------------- */

static void parse_enum(parser *p, cnk_proto_node *node) {
    for (cnk_proto_expect(p->l, "{"); cnk_proto_before(p->l, "}");) {
        if (parse_option(p, node) || parse_reserved(p, node)) continue;
        cnk_proto_node *value = declare(p, node, PROTO_VALUE);
        if (value) parse_number(p, value);
        cnk_proto_expect(p->l, ";");
    }
}

/* "export" and "local" are also valid names of a field's type. */
static int32_t parse_visibility(parser *p) {
    cnk_proto_lexer ahead = *p->l;
    const bool local = cnk_proto_at(&ahead, "local");
    if (!cnk_proto_accept(&ahead, local ? "local" : "export") ||
        !(cnk_proto_accept(&ahead, "message") || cnk_proto_accept(&ahead, "enum")) || !cnk_proto_at_word(&ahead))
        return 0;
    require(p, p->file->edition >= PROTO_2024, "export and local need the edition 2024");
    cnk_proto_take_word(p->l);
    return local ? PROTO_LOCAL : PROTO_EXPORT;
}

static cnk_proto_node *declare_type(parser *p, cnk_proto_node *parent, cnk_proto_kind kind, int32_t visibility) {
    cnk_proto_node *node = declare(p, parent, kind);
    if (node) node->visibility = visibility;
    return node;
}

/* Parses a statement that both files and messages may have. */
static bool parse_common(parser *p, cnk_proto_node *parent) {
    const int32_t visibility = parse_visibility(p);
    if (cnk_proto_accept(p->l, "message"))
        parse_message(p, declare_type(p, parent, PROTO_MESSAGE, visibility));
    else if (cnk_proto_accept(p->l, "enum"))
        parse_enum(p, declare_type(p, parent, PROTO_ENUM, visibility));
    else if (cnk_proto_accept(p->l, "extend"))
        parse_extend(p, parent);
    else
        return parse_option(p, parent);
    return true;
}

static void parse_message(parser *p, cnk_proto_node *message) {
    int32_t oneofs = 0;
    if (!message || !cnk_schema_enter(p->w, NULL)) return;
    for (cnk_proto_expect(p->l, "{"); cnk_proto_before(p->l, "}");) {
        if (cnk_proto_accept(p->l, "oneof"))
            parse_oneof(p, message, oneofs++);
        else if (cnk_proto_accept(p->l, "extensions"))
            parse_extensions(p, message);
        else if (!parse_common(p, message) && !parse_reserved(p, message))
            parse_field(p, message, NULL, -1);
    }
    cnk_schema_leave(p->w);
}

/* Returns whether it is a stream. */
static bool parse_parameter(parser *p, cnk_proto_use *type) {
    cnk_proto_expect(p->l, "(");
    const bool stream = cnk_proto_accept(p->l, "stream");
    type->name = cnk_proto_take_name(p->l);
    cnk_proto_expect(p->l, ")");
    return stream;
}

static void parse_method(parser *p, cnk_proto_node *service) {
    cnk_proto_expect(p->l, "rpc");
    cnk_proto_node *method = declare(p, service, PROTO_METHOD);
    if (!method) return;
    method->client_streaming = parse_parameter(p, &method->source);
    cnk_proto_expect(p->l, "returns");
    method->server_streaming = parse_parameter(p, &method->target);
    if (cnk_proto_accept(p->l, ";")) return;
    for (cnk_proto_expect(p->l, "{"); cnk_proto_before(p->l, "}");)
        if (!parse_option(p, method)) cnk_proto_unexpected(p->l, "an option");
}

static void parse_service(parser *p, cnk_proto_node *service) {
    for (cnk_proto_expect(p->l, "{"); cnk_proto_before(p->l, "}");)
        if (!parse_option(p, service)) parse_method(p, service);
}

/* ---- the file ----------------------------------------------------------------------------------------------------- */

static void parse_syntax(parser *p) {
    const bool edition = cnk_proto_accept(p->l, "edition");
    p->file->edition = PROTO_2;
    if (!edition && !cnk_proto_accept(p->l, "syntax")) return;
    const cnk_text name = take_setting(p, "syntax", CNK_PROTO_STRING).text;
    require(p, cnk_schema_name_in(name, edition ? "2023 2024" : "proto2 proto3"),
            "the syntax must be proto2 or proto3, or the edition 2023 or 2024");
    if (cnk_text_is(name, "proto3")) p->file->edition = PROTO_3;
    if (edition) p->file->edition = cnk_text_is(name, "2023") ? PROTO_2023 : PROTO_2024;
    cnk_proto_expect(p->l, ";");
}

static void parse_package(parser *p) {
    require(p, !*p->file->name, "a file has only one package");
    require(p, !cnk_proto_at(p->l, "."), "a package cannot begin with a dot");
    p->file->name = cnk_proto_take_name(p->l);
    cnk_proto_expect(p->l, ";");
}

static void parse_import(parser *p) {
    const int32_t label = cnk_proto_accept(p->l, "public") ? PROTO_PUBLIC
                          : cnk_proto_accept(p->l, "weak") ? PROTO_WEAK
                                                           : 0;
    cnk_proto_node *import = add_named(p, p->file, PROTO_IMPORT, cnk_proto_take_string(p->l).p);
    if (import) import->label = label;
    cnk_proto_expect(p->l, ";");
}

void cnk_proto_parse(cnk_schema_walk *w, cnk_proto_node *file, cnk_text text, bool is_lenient) {
    cnk_proto_lexer l = cnk_proto_lexer_of(w, text);
    parser p = {&l, w, file, is_lenient};
    for (parse_syntax(&p); cnk_proto_before(&l, "");) {
        if (cnk_proto_accept(&l, "package"))
            parse_package(&p);
        else if (cnk_proto_accept(&l, "import"))
            parse_import(&p);
        else if (cnk_proto_accept(&l, "service"))
            parse_service(&p, declare(&p, file, PROTO_SERVICE));
        else if (!parse_common(&p, file))
            cnk_proto_unexpected(&l, "a statement like \"message\"");
    }
}
