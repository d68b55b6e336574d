/* Prints .proto text.
 *
 * Records name their message by its index, so each message keeps its index, also in the normalized form. Maps and groups
 * take indexes, too. Nested messages therefore follow the fields, except for those that must precede a map or a group. */
#include <stdlib.h>

#include "platform/base/put.h"
#include "schemas/schema/proto.h"
#include "schemas/schema/proto_text.h"

typedef struct printer {
    cnk_schema_walk *w;
    cnk_writer *to;
    bool normalized, unordered, stripped;
    int32_t edition;
    unsigned indent;
    bool gap; /* a blank line precedes the next statement */
} printer;

/* The messages of a file or a message that are still to be printed. */
typedef struct pending {
    cnk_proto_node *next;
    size_t taken; /* indexes from `next` on that maps and groups have taken */
} pending;

typedef int order(const void *left, const void *right);
typedef void statement(printer *p, const cnk_proto_node *node);

static void print_message_body(printer *p, const cnk_proto_node *message);

/* ---- layout ------------------------------------------------------------------------------------------------------- */

static void put(printer *p, const char *a, const char *b, const char *c) {
    cnk_put(p->to, a);
    cnk_put(p->to, b);
    cnk_put(p->to, c);
}

static void begin_line(printer *p, const char *text) {
    if (p->gap && !p->to->error && p->to->data[p->to->len - 2] != '{') cnk_put(p->to, "\n");
    p->gap = false;
    for (unsigned i = 0; i < p->indent; i++) cnk_put(p->to, "  ");
    cnk_put(p->to, text);
}

static void open_block(printer *p) {
    cnk_put(p->to, " {\n");
    p->indent++;
}

static void begin_block(printer *p, const char *keyword, const char *name) {
    p->gap = true;
    begin_line(p, keyword);
    put(p, " ", name, "");
    open_block(p);
}

static void begin_type(printer *p, const cnk_proto_node *type) {
    static const char *const keywords[][3] = {{"message", "local message", "export message"},
                                              {"enum", "local enum", "export enum"}};
    const bool marked = p->edition == PROTO_2024 && type->visibility >= PROTO_LOCAL && type->visibility <= PROTO_EXPORT;
    begin_block(p, keywords[type->kind == PROTO_ENUM][marked ? type->visibility : 0], type->name);
}

static void end_block(printer *p) {
    p->indent--;
    p->gap = false;
    begin_line(p, "}\n");
    p->gap = true;
}

static void put_string(printer *p, cnk_text text) { put(p, "\"", cnk_proto_escape(p->w, text, true), "\""); }

/* ---- orders ------------------------------------------------------------------------------------------------------- */

static const cnk_proto_node *node_at(const void *element) { return *(cnk_proto_node *const *)element; }
static int by_name(const void *a, const void *b) { return strcmp(node_at(a)->name, node_at(b)->name); }

/* An enum's first value is its default. */
static int values_by_number(const void *a, const void *b) {
    const int first = (node_at(b)->index == 0) - (node_at(a)->index == 0);
    return first ? first : cnk_proto_compare_numbers(a, b);
}

/* The next two keep the fields of a oneof together. */
static int fields_by_number(const void *left, const void *right) {
    const cnk_proto_node *a = node_at(left), *b = node_at(right);
    const int32_t distance = (a->oneof ? a->oneof : a)->number - (b->oneof ? b->oneof : b)->number;
    return distance ? distance : a->number - b->number;
}

static int fields_as_declared(const void *left, const void *right) {
    const cnk_proto_node *a = node_at(left), *b = node_at(right);
    const int distance = (int)(a->oneof ? a->oneof->leader : a)->index - (int)(b->oneof ? b->oneof->leader : b)->index;
    return distance ? distance : (int)a->index - (int)b->index;
}

static void print_all(printer *p, const cnk_proto_node *parent, cnk_proto_kind kind, order *normal, statement *print) {
    size_t count;
    cnk_proto_node **children = cnk_proto_children(p->w, parent, kind, &count);
    if (count && p->normalized) qsort(children, count, sizeof *children, normal);
    for (size_t i = 0; i < count; i++) print(p, children[i]);
    p->gap |= count > 0;
}

/* ---- options ------------------------------------------------------------------------------------------------------ */

static void put_value(printer *p, const cnk_proto_option *option) {
    if (option->quoted || (p->unordered && option->text.p))
        put_string(p, option->text);
    else
        cnk_put(p->to, option->text.p ? option->text.p : option->fields.first ? "{ " : "{}");
    for (const cnk_proto_option *field = option->fields.first; field; field = field->next) {
        put(p, field->extension ? "[" : "", field->name, field->extension ? "]: " : ": ");
        if (field->repeated) cnk_put(p->to, "[");
        for (; field->repeated && field->next && field->next->number == field->number; field = field->next) {
            put_value(p, field);
            cnk_put(p->to, ", ");
        }
        put_value(p, field);
        put(p, field->repeated ? "]" : "", field->next ? ", " : " }", "");
    }
}

static void put_option(printer *p, const cnk_proto_option *option) {
    put(p, option->extension ? "(" : "", option->name, option->extension ? ") = " : " = ");
    put_value(p, option);
}

/* Karapace keeps a file's standard options, and that an enum's value is deprecated. */
static bool is_kept(const printer *p, const cnk_proto_node *node, const cnk_proto_option *option) {
    if (!p->stripped || (node->kind == PROTO_FILE && !option->extension)) return true;
    return node->kind == PROTO_VALUE && strcmp(option->name, "deprecated") == 0 && cnk_text_is(option->text, "true");
}

static void print_options(printer *p, const cnk_proto_node *node) {
    if (node->map_entry && !p->stripped) begin_line(p, "option map_entry = true;\n");
    for (const cnk_proto_option *option = node->options.first; option; option = option->next) {
        if (!is_kept(p, node, option)) continue;
        begin_line(p, "option ");
        put_option(p, option);
        cnk_put(p->to, ";\n");
    }
    p->gap = true;
}

static void put_default(printer *p, const cnk_proto_node *field) {
    const char *quote = field->type == CNK_PROTO_BYTES ? "\"" : ""; /* such a default has its escapes */
    if (field->type == CNK_PROTO_STRING)
        put_string(p, field->default_value);
    else
        put(p, quote, cnk_schema_copy(p->w, field->default_value), quote);
}

static void put_brackets(printer *p, const cnk_proto_node *node) {
    size_t count = 0;
    if (node->default_value.p && !p->stripped) {
        put(p, count++ ? ", " : " [", "default = ", "");
        put_default(p, node);
    }
    if (node->json_name.p && !p->stripped) {
        put(p, count++ ? ", " : " [", "json_name = ", "");
        put_string(p, node->json_name);
    }
    for (const cnk_proto_option *option = node->options.first; option; option = option->next) {
        if (!is_kept(p, node, option)) continue;
        cnk_put(p->to, count++ ? ", " : " [");
        put_option(p, option);
    }
    if (count) cnk_put(p->to, "]");
}

/* ---- statements --------------------------------------------------------------------------------------------------- */

static void print_import(printer *p, const cnk_proto_node *import) {
    const bool weak = import->label == PROTO_WEAK && !p->stripped;
    begin_line(p, import->label == PROTO_PUBLIC ? "import public " : weak ? "import weak " : "import ");
    put_string(p, cnk_text_of(import->name));
    cnk_put(p->to, ";\n");
}

static void print_range(printer *p, const cnk_proto_node *range) {
    const int64_t last = cnk_proto_range_last(range);
    begin_line(p, range->kind == PROTO_RESERVED_RANGE ? "reserved " : "extensions ");
    cnk_putf(p->to, "%d", range->number);
    if (last == (range->parent->kind == PROTO_ENUM ? INT32_MAX : CNK_PROTO_NUMBER_MAX))
        cnk_put(p->to, " to max");
    else if (last != range->number)
        cnk_putf(p->to, " to %lld", (long long)last);
    put_brackets(p, range);
    cnk_put(p->to, ";\n");
}

static void print_reserved_name(printer *p, const cnk_proto_node *node) {
    begin_line(p, "reserved ");
    if (p->edition > PROTO_3)
        cnk_put(p->to, node->name);
    else
        put_string(p, cnk_text_of(node->name));
    cnk_put(p->to, ";\n");
}

static void print_head(printer *p, const cnk_proto_node *node) {
    print_options(p, node);
    if (p->stripped && node->kind == PROTO_ENUM) return;
    print_all(p, node, PROTO_RESERVED_RANGE, cnk_proto_compare_numbers, print_range);
    print_all(p, node, PROTO_RESERVED_NAME, by_name, print_reserved_name);
}

static void print_value(printer *p, const cnk_proto_node *value) {
    begin_line(p, value->name);
    cnk_putf(p->to, " = %d", value->number);
    put_brackets(p, value);
    cnk_put(p->to, ";\n");
}

static void print_enum(printer *p, const cnk_proto_node *node) {
    begin_type(p, node);
    print_head(p, node);
    print_all(p, node, PROTO_VALUE, values_by_number, print_value);
    end_block(p);
}

static void print_method(printer *p, const cnk_proto_node *method) {
    begin_line(p, "rpc ");
    put(p, method->name, method->client_streaming ? "(stream " : "(", method->source.name);
    put(p, method->server_streaming ? ") returns (stream " : ") returns (", method->target.name,
        method->options.count ? ")" : ");\n");
    if (!method->options.count) return;
    open_block(p);
    print_options(p, method);
    end_block(p);
}

static void print_service(printer *p, const cnk_proto_node *service) {
    begin_block(p, "service", service->name);
    print_options(p, service);
    print_all(p, service, PROTO_METHOD, by_name, print_method);
    end_block(p);
}

/* ---- fields and messages ------------------------------------------------------------------------------------------ */

static const char *type_of(const cnk_proto_node *field) {
    return field->target.node ? field->target.name : cnk_proto_types[field->type].name;
}

static const char *label_of(const printer *p, const cnk_proto_node *field) {
    if (cnk_proto_is_map(field) && !p->stripped) return "map<";
    if (field->label != PROTO_OPTIONAL) return field->label == PROTO_REPEATED ? "repeated " : "required ";
    return field->proto3_optional || (p->edition == PROTO_2 && !field->oneof) ? "optional " : "";
}

static void print_field(printer *p, const cnk_proto_node *field, pending *messages) {
    const cnk_proto_node *type = field->target.node;
    const bool inlined = field->inlined && !p->stripped, group = inlined && field->type == CNK_PROTO_GROUP;
    messages->taken += inlined;
    begin_line(p, label_of(p, field));
    if (group) {
        put(p, "group ", type->name, "");
    } else if (inlined) {
        put(p, type_of(type->by_number[0]), ", ", type_of(type->by_number[1]));
        put(p, "> ", field->name, "");
    } else {
        put(p, type_of(field), " ", field->name);
    }
    cnk_putf(p->to, " = %d", field->number);
    put_brackets(p, field);
    if (group) {
        open_block(p);
        print_message_body(p, type);
    } else {
        cnk_put(p->to, ";\n");
    }
}

/* Prints the messages before the next free index of a map or a group. */
static void print_pending(printer *p, pending *messages) {
    for (; messages->next; messages->next = cnk_proto_of_kind(messages->next->next, PROTO_MESSAGE)) {
        if (!messages->next->inlined || p->stripped) {
            begin_type(p, messages->next);
            print_message_body(p, messages->next);
        } else if (messages->taken) {
            messages->taken--;
        } else {
            return;
        }
    }
}

static void print_fields(printer *p, const cnk_proto_node *message, pending *messages) {
    size_t count;
    cnk_proto_node **fields = cnk_proto_children(p->w, message, PROTO_FIELD, &count);
    /* A group can be the type of a record, so it must keep its place. */
    bool sorted = p->normalized;
    for (size_t i = 0; i < count; i++) sorted &= fields[i]->type != CNK_PROTO_GROUP || p->stripped;
    if (count) qsort(fields, count, sizeof *fields, sorted ? fields_by_number : fields_as_declared);
    for (size_t i = 0, end; i < count;) {
        const cnk_proto_node *oneof = fields[i]->oneof;
        bool inlined = fields[i]->inlined;
        for (end = i + 1; oneof && end < count && fields[end]->oneof == oneof; end++) inlined |= fields[end]->inlined;
        if (inlined && !(sorted && p->unordered)) print_pending(p, messages);
        if (oneof) begin_block(p, "oneof", oneof->name);
        if (oneof) print_options(p, oneof);
        while (i < end) print_field(p, fields[i++], messages);
        if (oneof) end_block(p);
    }
}

static void print_definitions(printer *p, const cnk_proto_node *parent) {
    pending messages = {cnk_proto_of_kind(parent->first, PROTO_MESSAGE), 0};
    print_fields(p, parent, &messages);
    if (!p->stripped) print_all(p, parent, PROTO_EXTENSION_RANGE, cnk_proto_compare_numbers, print_range);
    print_pending(p, &messages);
    CNK_PROTO_EACH (field, parent, PROTO_EXTENSION) {
        if (p->stripped) break;
        begin_block(p, "extend", field->source.name);
        print_field(p, field, &messages);
        end_block(p);
        print_pending(p, &messages);
    }
    print_all(p, parent, PROTO_ENUM, by_name, print_enum);
}

static void print_message_body(printer *p, const cnk_proto_node *message) {
    print_head(p, message);
    print_definitions(p, message);
    end_block(p);
}

void cnk_proto_print(cnk_schema_walk *w, const cnk_proto_node *file, cnk_schema_form form, cnk_writer *to) {
    static const char *const editions[] = {"proto2", "proto3", "2023", "2024"};
    printer p = {.w = w,
                 .to = to,
                 .normalized = cnk_schema_is_sorted(form),
                 .unordered = form >= CNK_SCHEMA_UNORDERED,
                 .stripped = form == CNK_SCHEMA_STRIPPED,
                 .edition = file->edition,
                 .gap = true};
    put(&p, file->edition > PROTO_3 ? "edition = \"" : "syntax = \"", editions[file->edition - PROTO_2], "\";\n");
    if (*file->name) put(&p, "package ", file->name, ";\n");
    print_all(&p, file, PROTO_IMPORT, by_name, print_import);
    print_options(&p, file);
    print_definitions(&p, file);
    if (!p.stripped) print_all(&p, file, PROTO_SERVICE, by_name, print_service);
}
