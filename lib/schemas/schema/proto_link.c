/* Links a .proto file, in passes over its tree. Each pass relies on those before it, so the first error ends all. */
#include <stdlib.h>

#include "schemas/schema/proto.h"
#include "schemas/schema/proto_options.h"
#include "schemas/schema/proto_text.h"

enum { RESERVED_FIRST = 19000, RESERVED_LAST = 19999 };

typedef struct linker {
    cnk_schema_walk *w;
    cnk_schema *schema;
    const cnk_schema *standard;
    cnk_proto_scope scope;
    int32_t edition;
    const cnk_proto_options *features; /* of the file */
} linker;

typedef void pass(linker *k, cnk_proto_node *node);

static bool is_field(const cnk_proto_node *node) { return node->kind == PROTO_FIELD || node->kind == PROTO_EXTENSION; }

/* ---- names -------------------------------------------------------------------------------------------------------- */

static void declare_package(linker *k, cnk_proto_node *file) {
    const char *package = file->full_name = cnk_schema_join(k->w, "", file->name);
    for (size_t len = 1; package[len - 1]; len++)
        if (package[len] == '.' || !package[len])
            cnk_schema_ok(k->w, cnk_map_put_bytes(&k->schema->names, package, len, file));
}

static void index_members(linker *k, cnk_proto_node *parent, cnk_proto_kind kind) {
    size_t count;
    parent->by_number = cnk_proto_children(k->w, parent, kind, &count);
    if (!count || !cnk_schema_names_init(k->w, &parent->members, count)) return;
    CNK_PROTO_EACH (member, parent, kind) cnk_schema_names_add(&parent->members, cnk_text_of(member->name), member);
    cnk_schema_names_sort(&parent->members);
    qsort(parent->by_number, count, sizeof *parent->by_number, cnk_proto_compare_numbers);
}

static void declare(linker *k, cnk_proto_node *node) {
    size_t counts[PROTO_KINDS] = {0};
    for (cnk_proto_node *child = node->first; child; child = child->next) child->index = counts[child->kind]++;
    node->name_len = strlen(node->name);
    if (node->kind == PROTO_FILE) declare_package(k, node);
    if (node->kind < PROTO_MESSAGE || node->kind > PROTO_METHOD) return;
    const cnk_proto_node *scope = node->kind == PROTO_VALUE ? node->parent->parent : node->parent;
    if (!cnk_proto_is_word(node->name)) cnk_schema_fail(k->w, "the name is invalid");
    node->full_name = cnk_schema_join(k->w, scope->full_name, node->name);
    cnk_schema_define(k->w, k->schema, node->full_name, node);
    index_members(k, node, node->kind == PROTO_ENUM ? PROTO_VALUE : PROTO_FIELD);
}

/* ---- types -------------------------------------------------------------------------------------------------------- */

static void resolve_use(linker *k, const cnk_proto_node *user, cnk_proto_use *use, bool may_be_enum) {
    const char *from = user->parent->full_name, *name = use->name ? use->name : "";
    use->node = cnk_proto_resolve(&k->scope, from, name, true);
    if (!use->node)
        cnk_schema_fail(k->w, "the type \"%s\" is unknown; define it, or import its file", name);
    else if (use->node->kind != PROTO_MESSAGE && !(may_be_enum && use->node->kind == PROTO_ENUM))
        cnk_schema_fail(k->w, "%s is no message", name);
    else
        use->name = cnk_proto_spell(&k->scope, from, use->node);
}

static bool is_entry_part(const cnk_proto_node *part, const char *name, int32_t number) {
    return part && part->kind == PROTO_FIELD && strcmp(part->name, name) == 0 && part->number == number &&
           part->label == PROTO_OPTIONAL && part->type != CNK_PROTO_GROUP;
}

/* A descriptor spells a map as a repeated entry, and so does the text of some registries. */
static bool is_map(linker *k, const cnk_proto_node *field, const cnk_proto_node *entry) {
    return entry->map_entry && field->kind == PROTO_FIELD && field->label == PROTO_REPEATED &&
           entry->members.count == 2 && is_entry_part(entry->first, "key", 1) && cnk_proto_is_key(entry->first->type) &&
           is_entry_part(entry->first->next, "value", 2) && !entry->first->next->next &&
           strcmp(entry->name, cnk_proto_camel_case(k->w, field->name, true)) == 0;
}

static void resolve_type(linker *k, cnk_proto_node *field) {
    const bool group = field->type == CNK_PROTO_GROUP;
    resolve_use(k, field, &field->target, !group);
    if (k->w->rc) return;
    cnk_proto_node *type = field->target.node;
    if (!group) field->type = type->kind == PROTO_ENUM ? CNK_PROTO_ENUM : CNK_PROTO_MESSAGE;
    field->inlined = type->parent == field->parent && !type->inlined && (group || is_map(k, field, type));
    if (field->inlined) type->inlined = true;
    if (group && !field->inlined) cnk_schema_fail(k->w, "a group needs a message of its own");
}

static void resolve_extendee(linker *k, cnk_proto_node *field) {
    bool allowed = false;
    resolve_use(k, field, &field->source, false);
    if (k->w->rc) return;
    for (const cnk_proto_node *n = field->source.node->first; n && cnk_schema_step(k->w, 1); n = n->next)
        allowed |= n->kind == PROTO_EXTENSION_RANGE && field->number >= n->number && field->number < n->end;
    const char *key = cnk_proto_extension_key(k->w, field->source.node, field->number);
    if (!allowed || cnk_proto_by_number(field->source.node, field->number) ||
        cnk_proto_seek(&k->scope, cnk_text_of(key)))
        cnk_schema_fail(k->w, "the number %d is not free for extensions of %s", field->number, field->source.name);
    cnk_schema_define(k->w, k->schema, key, field);
}

static void join_oneofs(linker *k, cnk_proto_node *message) {
    cnk_proto_node **oneofs = cnk_proto_children(k->w, message, PROTO_ONEOF, &message->oneof_count);
    CNK_PROTO_EACH (field, message, PROTO_FIELD) {
        if (field->oneof_index == -1 || field->proto3_optional) continue;
        if ((size_t)field->oneof_index >= message->oneof_count) {
            cnk_schema_fail(k->w, "the oneof of %s is missing", field->name);
            return;
        }
        cnk_proto_node *oneof = field->oneof = oneofs[field->oneof_index];
        if (!oneof->leader || field->number < oneof->number) oneof->number = field->number;
        if (!oneof->leader) oneof->leader = field;
    }
}

static void resolve(linker *k, cnk_proto_node *node) {
    if (node->kind == PROTO_MESSAGE) join_oneofs(k, node);
    if (node->kind == PROTO_EXTENSION) resolve_extendee(k, node);
    if (is_field(node) && !cnk_proto_types[node->type].name) resolve_type(k, node);
    if (node->kind != PROTO_METHOD) return;
    resolve_use(k, node, &node->source, false);
    resolve_use(k, node, &node->target, false);
}

/* ---- features ----------------------------------------------------------------------------------------------------- */

static bool has_feature(linker *k, const cnk_proto_node *field, const char *name, const char *value) {
    if (k->edition <= PROTO_3 || !cnk_schema_step(k->w, k->features->count)) return false;
    const cnk_text own =
        cnk_proto_options_find(&cnk_proto_options_find(&field->options, "features")->fields, name)->text;
    return cnk_text_is(own.p ? own : cnk_proto_options_find(k->features, name)->text, value);
}

static void apply_features(linker *k, cnk_proto_node *node) {
    if (node->kind == PROTO_FILE) k->features = &cnk_proto_options_find(&node->options, "features")->fields;
    if (!is_field(node)) return;
    const cnk_text packed = cnk_proto_options_find(&node->options, "packed")->text;
    const bool repeated = node->label == PROTO_REPEATED, message = node->type == CNK_PROTO_MESSAGE;
    const bool implicit =
        k->edition == PROTO_3 ? !node->proto3_optional : has_feature(k, node, "field_presence", "IMPLICIT");
    const bool expanded = k->edition == PROTO_2 || has_feature(k, node, "repeated_field_encoding", "EXPANDED");
    const bool delimited =
        message && !node->inlined && !node->parent->map_entry && has_feature(k, node, "message_encoding", "DELIMITED");
    node->presence = !repeated && (!implicit || message || node->oneof || node->kind == PROTO_EXTENSION);
    node->required = node->label == PROTO_REQUIRED || has_feature(k, node, "field_presence", "LEGACY_REQUIRED");
    node->packed = repeated && cnk_proto_is_number(node->type) && (packed.p ? cnk_text_is(packed, "true") : !expanded);
    node->wire_type = delimited ? CNK_PROTO_GROUP : node->type;
    if (!node->packed && cnk_text_is(packed, "true")) cnk_schema_fail(k->w, "only repeated numbers can be packed");
}

static void link_options(linker *k, cnk_proto_node *node) { cnk_proto_options_link(&k->scope, k->standard, node); }

/* ---- rules -------------------------------------------------------------------------------------------------------- */

static void check_field(linker *k, const cnk_proto_node *field) {
    const cnk_proto_node *type = field->target.node;
    if (field->number < 1 || field->number > CNK_PROTO_NUMBER_MAX ||
        (field->number >= RESERVED_FIRST && field->number <= RESERVED_LAST))
        cnk_schema_fail(k->w, "the number must be from 1 to %d, and not from %d to %d", CNK_PROTO_NUMBER_MAX,
                        RESERVED_FIRST, RESERVED_LAST);
    if (type && field->default_value.p && (type->kind != PROTO_ENUM || !cnk_proto_by_name(type, field->default_value)))
        cnk_schema_fail(k->w, "the default is no value of %s", type->full_name);
    if (type && type->map_entry && type->inlined && !field->inlined)
        cnk_schema_fail(k->w, "%s belongs to a map", type->name);
}

static void check_members(linker *k, const cnk_proto_node *parent) {
    const cnk_proto_node *first = cnk_proto_of_kind(parent->first, PROTO_VALUE);
    if (parent->kind == PROTO_ENUM && !first) cnk_schema_fail(k->w, "an enum needs a value");
    if (first && first->number && k->edition == PROTO_3)
        cnk_schema_fail(k->w, "in proto3, an enum's first value must be 0");
    const cnk_text allow_alias = cnk_proto_options_find(&parent->options, "allow_alias")->text;
    if (first && (k->schema->flaw || cnk_text_is(allow_alias, "true"))) return;
    for (size_t i = 1; i < parent->members.count; i++) {
        const cnk_proto_node *a = parent->by_number[i - 1], *b = parent->by_number[i];
        if (a->number == b->number) cnk_schema_fail(k->w, "%s and %s have the same number", a->name, b->name);
    }
}

static void check(linker *k, cnk_proto_node *node) {
    if (is_field(node)) check_field(k, node);
    if (node->kind == PROTO_MESSAGE || node->kind == PROTO_ENUM) check_members(k, node);
    if (node->kind == PROTO_RESERVED_NAME && cnk_proto_by_name(node->parent, cnk_text_of(node->name)))
        cnk_schema_fail(k->w, "the name is reserved");
    if (node->kind != PROTO_RESERVED_RANGE && node->kind != PROTO_EXTENSION_RANGE) return;
    const cnk_proto_node *member = cnk_proto_at_least(node->parent, node->number);
    if (member && member->number <= cnk_proto_range_last(node))
        cnk_schema_fail(k->w, "%s has the reserved number %d", member->name, member->number);
}

/* ---- additions ---------------------------------------------------------------------------------------------------- */

/* In a descriptor, each optional field of proto3 has a oneof of its own. */
static void add_synthetic_oneofs(linker *k, cnk_proto_node *message) {
    int32_t index = (int32_t)message->oneof_count;
    CNK_PROTO_EACH (field, message, PROTO_FIELD) {
        cnk_proto_node *oneof =
            field->proto3_optional && field->oneof_index < 0 ? cnk_proto_add(k->w, message, PROTO_ONEOF) : NULL;
        if (!oneof) continue;
        field->oneof_index = index++;
        oneof->name = field->name[0] == '_' ? field->name : cnk_schema_prefix(k->w, '_', field->name);
        for (;; oneof->name = cnk_schema_prefix(k->w, 'X', oneof->name)) {
            oneof->full_name = cnk_schema_join(k->w, message->full_name, oneof->name);
            if (!cnk_proto_seek(&k->scope, cnk_text_of(oneof->full_name))) break;
        }
        cnk_schema_define(k->w, k->schema, oneof->full_name, oneof);
    }
}

/* `types` ends with 0. The fields must be numbered from 1. */
static bool has_fields(const cnk_proto_node *message, const int *types) {
    int32_t count = 0;
    CNK_PROTO_EACH (field, message, PROTO_FIELD) {
        if (field->type != types[count] || field->number != count + 1 || field->label != PROTO_OPTIONAL) return false;
        count++;
    }
    return !types[count];
}

/* A client may upload its own copy of a well-known type, so the fields are checked. */
static void find_shape(linker *k, cnk_proto_node *node) {
    static const int time[] = {CNK_PROTO_INT64, CNK_PROTO_INT32, 0},
                     decimal[] = {CNK_PROTO_BYTES, CNK_PROTO_UINT32, CNK_PROTO_INT32, 0};
    static const int any[] = {
        CNK_PROTO_ENUM, CNK_PROTO_DOUBLE, CNK_PROTO_STRING, CNK_PROTO_BOOL, CNK_PROTO_MESSAGE, CNK_PROTO_MESSAGE, 0};
    static const char wrappers[] = "DoubleValue FloatValue Int64Value UInt64Value Int32Value UInt32Value BoolValue "
                                   "StringValue BytesValue Struct ListValue";
    const cnk_text name = {node->name, node->name_len};
    if (node->parent != k->schema->proto) return;
    if (strcmp(node->full_name, "confluent.type.Decimal") == 0 && has_fields(node, decimal))
        node->shape = PROTO_AS_DECIMAL;
    if (strcmp(node->parent->name, "google.protobuf") != 0) return;
    if (cnk_text_is(name, "Timestamp") && has_fields(node, time)) node->shape = PROTO_AS_TIME;
    if (cnk_text_is(name, "Value") && has_fields(node, any)) node->shape = PROTO_AS_ANY_VALUE;
    if (cnk_text_is(name, "NullValue") && node->kind == PROTO_ENUM) node->shape = PROTO_AS_NULL;
    if (node->kind == PROTO_MESSAGE && node->members.count == 1 && cnk_schema_name_in(name, wrappers))
        node->shape = PROTO_AS_ITS_FIELD;
}

static void visit(linker *k, cnk_proto_node *node, pass *function) {
    if (!cnk_schema_enter(k->w, node->name)) return;
    function(k, node);
    for (cnk_proto_node *child = node->first; child; child = child->next) visit(k, child, function);
    cnk_schema_leave(k->w);
}

void cnk_proto_link(cnk_schema_walk *w, cnk_schema *schema, const cnk_schema *standard) {
    /* Features are options, and also say how the file's own options are encoded. So they are applied twice. */
    static pass *const passes[] = {declare,        resolve, apply_features,       link_options,
                                   apply_features, check,   add_synthetic_oneofs, find_shape};
    linker k = {.w = w, .schema = schema, .standard = standard, .edition = schema->proto->edition};
    cnk_proto_scope_open(&k.scope, w, schema);
    for (size_t i = 0; i < sizeof passes / sizeof *passes; i++) visit(&k, schema->proto, passes[i]);
    cnk_proto_scope_close(&k.scope);
}
