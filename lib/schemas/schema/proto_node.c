#include "schemas/schema/proto_node.h"

cnk_proto_node *cnk_proto_add(cnk_schema_walk *w, cnk_proto_node *parent, cnk_proto_kind kind) {
    cnk_proto_node *node = cnk_schema_alloc(w, 1, sizeof *node);
    if (!node) return NULL;
    node->kind = kind;
    node->parent = parent;
    node->name = node->full_name = "";
    node->oneof_index = -1;
    if (!parent) return node;
    *(parent->last ? &parent->last->next : &parent->first) = node;
    parent->last = node;
    return node;
}

void cnk_proto_append_option(cnk_proto_options *options, cnk_proto_option *option) {
    *(options->last ? &options->last->next : &options->first) = option;
    options->last = option;
    options->count++;
    option->next = NULL;
}

cnk_proto_option *cnk_proto_add_option(cnk_schema_walk *w, cnk_proto_options *options, const char *name,
                                       bool extension) {
    cnk_proto_option *option = cnk_schema_alloc(w, 1, sizeof *option);
    if (!option) return NULL;
    option->name = name;
    option->extension = extension;
    cnk_proto_append_option(options, option);
    return option;
}

cnk_proto_node **cnk_proto_children(cnk_schema_walk *w, const cnk_proto_node *parent, cnk_proto_kind kind,
                                    size_t *ret_count) {
    size_t count = 0;
    CNK_PROTO_EACH (child, parent, kind) count++;
    cnk_proto_node **children = count ? cnk_schema_alloc(w, count, sizeof *children) : NULL;
    *ret_count = 0;
    if (!children) return NULL;
    CNK_PROTO_EACH (child, parent, kind) children[(*ret_count)++] = child;
    return children;
}

int cnk_proto_compare_numbers(const void *left, const void *right) {
    const cnk_proto_node *a = *(cnk_proto_node *const *)left, *b = *(cnk_proto_node *const *)right;
    if (a->number != b->number) return a->number < b->number ? -1 : 1;
    return (a->index > b->index) - (a->index < b->index);
}

const cnk_proto_node *cnk_proto_by_name(const cnk_proto_node *parent, cnk_text name) {
    const cnk_schema_name *found = cnk_schema_names_find(&parent->members, name);
    return found ? found->item : NULL;
}

const cnk_proto_node *cnk_proto_at_least(const cnk_proto_node *parent, int32_t number) {
    size_t low = 0, high = parent->members.count;
    while (low < high) {
        const size_t middle = (low + high) / 2;
        if (parent->by_number[middle]->number < number)
            low = middle + 1;
        else
            high = middle;
    }
    return low < parent->members.count ? parent->by_number[low] : NULL;
}

const cnk_proto_node *cnk_proto_by_number(const cnk_proto_node *parent, int32_t number) {
    const size_t likely = (size_t)number - 1;
    if (parent->kind == PROTO_MESSAGE && likely < parent->members.count && parent->by_number[likely]->number == number)
        return parent->by_number[likely];
    const cnk_proto_node *found = cnk_proto_at_least(parent, number);
    return found && found->number == number ? found : NULL;
}

const char *cnk_proto_camel_case(cnk_schema_walk *w, const char *name, bool entry) {
    char *camel = cnk_schema_alloc(w, strlen(name) + sizeof "Entry", 1), *p = camel;
    if (!camel) return "";
    for (bool upper = entry; *name; name++) {
        if (*name != '_') *p++ = (char)(upper && *name >= 'a' && *name <= 'z' ? *name - 'a' + 'A' : *name);
        upper = *name == '_';
    }
    if (entry) memcpy(p, "Entry", sizeof "Entry");
    return camel;
}
