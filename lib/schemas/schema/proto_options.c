#include "schemas/schema/proto_options.h"

#include <stdlib.h>

#include "schemas/schema/proto.h"
#include "schemas/schema/proto_text.h"
#include "schemas/schema/scalar.h"

/* Below, `from` is the scope in which extensions are named. Within a value it is "", so they have their full names. */

static const char *name_of(cnk_proto_scope *s, const char *from, const cnk_proto_node *field) {
    if (field->kind == PROTO_EXTENSION) return *from ? cnk_proto_spell(s, from, field) : field->full_name;
    return field->type == CNK_PROTO_GROUP ? field->target.node->name : field->name;
}

static bool is_message(const cnk_proto_node *field) { return field->target.node && field->type != CNK_PROTO_ENUM; }

/* ---- from text ---------------------------------------------------------------------------------------------------- */

typedef struct setting {
    cnk_proto_option *option;
    const cnk_proto_node *field; /* NULL: it has no declaration */
    size_t position;
} setting;

static void link_all(cnk_proto_scope *s, const char *from, const cnk_proto_node *message, cnk_proto_options *options,
                     bool nested);

static const cnk_proto_node *find_field(cnk_proto_scope *s, const char *from, const cnk_proto_node *message,
                                        const cnk_proto_option *option, bool nested) {
    if (!option->extension) {
        const cnk_proto_node *field = cnk_proto_by_name(message, cnk_text_of(option->name));
        for (size_t i = 0; !field && i < message->members.count && cnk_schema_step(s->w, 1); i++)
            if (strcmp(name_of(s, "", message->by_number[i]), option->name) == 0) field = message->by_number[i];
        return field;
    }
    const cnk_proto_node *field = nested ? cnk_proto_seek(s, cnk_text_of(option->name)) : NULL;
    if (!field) field = cnk_proto_resolve(s, from, option->name, false);
    if (!field || (field->kind == PROTO_EXTENSION && strcmp(field->source.node->full_name, message->full_name) == 0))
        return field;
    cnk_schema_fail(s->w, "the option %s is no extension of %s", option->name, message->full_name);
    return NULL;
}

static int by_number(const void *left, const void *right) {
    const setting *a = left, *b = right;
    const int32_t m = a->field ? a->field->number : INT32_MAX, n = b->field ? b->field->number : INT32_MAX;
    return m != n ? (m > n) - (m < n) : (a->position > b->position) - (a->position < b->position);
}

static cnk_text spell_value(cnk_schema_walk *w, const cnk_proto_node *field, uint64_t value) {
    const cnk_proto_node *named = field->target.node ? cnk_proto_by_number(field->target.node, (int32_t)value) : NULL;
    return named ? cnk_text_of(cnk_schema_copy(w, cnk_text_of(named->name)))
                 : cnk_proto_spell_number(w, field->type, value);
}

static void link_enum(cnk_schema_walk *w, const cnk_proto_node *field, cnk_proto_option *option) {
    const cnk_proto_node *named = cnk_proto_by_name(field->target.node, option->text);
    if (named) option->value = (uint64_t)named->number;
    if (option->quoted || (!named && !cnk_schema_read_integer(option->text, 0, 32, true, &option->value)))
        cnk_schema_fail(w, "the option %s needs a value of %s", option->name, field->target.node->full_name);
    option->text = spell_value(w, field, option->value);
}

/* Returns false for a default value that a descriptor would leave out. */
static bool link_one(cnk_proto_scope *s, const char *from, const cnk_proto_node *field, cnk_proto_option *option) {
    option->number = field->number;
    option->type = field->wire_type;
    option->repeated = field->label == PROTO_REPEATED;
    option->packed = field->packed;
    if (field->type == CNK_PROTO_ENUM)
        link_enum(s->w, field, option);
    else if (!is_message(field))
        cnk_proto_read_constant(s->w, option, field->type);
    else if (option->text.p)
        cnk_schema_fail(s->w, "the option %s needs a value in braces", option->name);
    else
        link_all(s, from, field->target.node, &option->fields, true);
    return field->presence || option->repeated || field->parent->map_entry || option->value ||
           (option->quoted && option->text.len);
}

static void merge(cnk_schema_walk *w, cnk_proto_option *into, const cnk_proto_option *other) {
    if (into->text.p || other->text.p) cnk_schema_fail(w, "the option %s is set twice", into->name);
    for (cnk_proto_option *field = other->fields.first, *next; field; field = next) {
        next = field->next;
        cnk_proto_append_option(&into->fields, field);
    }
}

static void link_all(cnk_proto_scope *s, const char *from, const cnk_proto_node *message, cnk_proto_options *options,
                     bool nested) {
    setting *settings = cnk_schema_alloc(s->w, options->count, sizeof *settings);
    size_t count = 0;
    if (!settings) return;
    for (cnk_proto_option *option = options->first; option; option = option->next, count++)
        settings[count] = (setting){option, find_field(s, from, message, option, nested), count};
    qsort(settings, count, sizeof *settings, by_number);
    *options = (cnk_proto_options){0};
    for (size_t i = 0; i < count && !s->w->rc;) {
        const cnk_proto_node *field = settings[i].field;
        cnk_proto_option *option = settings[i++].option;
        while (field && field->label != PROTO_REPEATED && i < count && settings[i].field == field)
            merge(s->w, option, settings[i++].option);
        /* The name is copied, since the standard options are freed after linking. */
        if (field) option->name = cnk_schema_copy(s->w, cnk_text_of(name_of(s, nested ? "" : from, field)));
        if (!field || link_one(s, from, field, option)) cnk_proto_append_option(options, option);
    }
}

/* ---- from a descriptor -------------------------------------------------------------------------------------------- */

static void decode_all(cnk_proto_scope *s, const char *from, const cnk_proto_node *message, cnk_text bytes,
                       cnk_proto_options *options);

static void decode_one(cnk_proto_scope *s, const char *from, const cnk_proto_node *field, const cnk_proto_item *item,
                       cnk_proto_options *options) {
    const char *name = cnk_schema_copy(s->w, cnk_text_of(name_of(s, from, field)));
    cnk_proto_option *option = cnk_proto_add_option(s->w, options, name, field->kind == PROTO_EXTENSION);
    if (!option || !cnk_schema_enter(s->w, NULL)) return;
    if (is_message(field)) {
        decode_all(s, "", field->target.node, item->bytes, &option->fields);
    } else {
        option->quoted = !cnk_proto_is_number(field->type);
        option->text =
            option->quoted ? item->bytes : spell_value(s->w, field, cnk_proto_value_of(field->type, item->value));
    }
    cnk_schema_leave(s->w);
}

static void decode_all(cnk_proto_scope *s, const char *from, const cnk_proto_node *message, cnk_text bytes,
                       cnk_proto_options *options) {
    cnk_reader r = cnk_reader_of(bytes.p, bytes.len);
    for (cnk_proto_item item; !s->w->rc && cnk_proto_read_item(&r, &item);) {
        const cnk_proto_node *field = cnk_proto_by_number(message, item.number);
        if (!field) field = cnk_proto_seek(s, cnk_text_of(cnk_proto_extension_key(s->w, message, item.number)));
        if (!field || field->kind == PROTO_FILE ||
            strcmp(field->full_name, "google.protobuf.MessageOptions.map_entry") == 0)
            continue;
        const cnk_proto_wire wire = cnk_proto_types[field->type].wire;
        if (item.wire == wire || (is_message(field) && item.wire == CNK_PROTO_SGROUP))
            decode_one(s, from, field, &item, options);
        if (item.wire != CNK_PROTO_LEN || !cnk_proto_is_number(field->type)) continue;
        cnk_reader packed = cnk_reader_of(item.bytes.p, item.bytes.len);
        while (packed.p < packed.end)
            decode_one(s, from, field, &(cnk_proto_item){.value = cnk_proto_read_number(&packed, wire)}, options);
        if (packed.error) cnk_reader_fail(&r);
    }
    if (r.error) cnk_schema_fail(s->w, "the descriptor has damaged options");
}

void cnk_proto_options_link(cnk_proto_scope *s, const cnk_schema *standard, cnk_proto_node *node) {
    static const char *const messages[PROTO_KINDS] = {
        [PROTO_FILE] = "FileOptions",       [PROTO_MESSAGE] = "MessageOptions",
        [PROTO_FIELD] = "FieldOptions",     [PROTO_EXTENSION] = "FieldOptions",
        [PROTO_ONEOF] = "OneofOptions",     [PROTO_ENUM] = "EnumOptions",
        [PROTO_VALUE] = "EnumValueOptions", [PROTO_SERVICE] = "ServiceOptions",
        [PROTO_METHOD] = "MethodOptions",   [PROTO_EXTENSION_RANGE] = "ExtensionRangeOptions"};
    if (!node->options.count && !node->encoded_options.len) return;
    const cnk_proto_node *message = cnk_proto_message_named(standard, messages[node->kind]);
    const char *from = (node->parent ? node->parent : node)->full_name;
    if (node->options.count)
        link_all(s, from, message, &node->options, false);
    else
        decode_all(s, from, message, node->encoded_options, &node->options);
}

const cnk_proto_option *cnk_proto_options_find(const cnk_proto_options *options, const char *name) {
    static const cnk_proto_option none = {0};
    for (const cnk_proto_option *option = options->first; option; option = option->next)
        if (!option->extension && strcmp(option->name, name) == 0) return option;
    return &none;
}

void cnk_proto_options_write(const cnk_proto_options *options, cnk_writer *to) {
    for (const cnk_proto_option *option = options->first; option && option->number; option = option->next) {
        const int type = option->packed ? CNK_PROTO_BYTES : option->type;
        const size_t start = cnk_proto_begin(to, option->number, type);
        for (; option->packed && option->next && option->next->number == option->number; option = option->next)
            cnk_proto_write_number(to, option->type, option->value);
        if (cnk_proto_is_number(option->type)) cnk_proto_write_number(to, option->type, option->value);
        if (option->quoted) cnk_write_bytes(to, option->text.p, option->text.len);
        cnk_proto_options_write(&option->fields, to);
        cnk_proto_end(to, option->number, type, start);
    }
}
