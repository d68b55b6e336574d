#include "schemas/schema/proto_scope.h"

#include <stdio.h>

static void add_file(cnk_proto_scope *s, const cnk_schema *schema) {
    void *files = s->files;
    if (!schema || !cnk_schema_step(s->w, s->count / 16)) return;
    for (size_t i = 0; i < s->count; i++)
        if (s->files[i] == schema) return;
    if (!cnk_schema_ok(s->w, cnk_array_reserve(&files, &s->capacity, s->count + 1, sizeof *s->files))) return;
    s->files = files;
    s->files[s->count++] = schema;
}

void cnk_proto_scope_open(cnk_proto_scope *s, cnk_schema_walk *w, const cnk_schema *schema) {
    *s = (cnk_proto_scope){.w = w};
    add_file(s, schema);
    for (size_t i = 0; i < s->count; i++)
        CNK_PROTO_EACH (import, s->files[i]->proto, PROTO_IMPORT)
            if (i == 0 || import->label == PROTO_PUBLIC)
                add_file(s, cnk_schema_find_reference(s->files[i], cnk_text_of(import->name)));
    /* Karapace ignores imports, and lets a file see all that it refers to. */
    for (size_t i = 0; schema->flaw && i < schema->reference_count; i++) add_file(s, schema->references[i].schema);
}

void cnk_proto_scope_close(cnk_proto_scope *s) { cnk_free(s->files); }

cnk_proto_node *cnk_proto_seek(cnk_proto_scope *s, cnk_text full_name) {
    cnk_proto_node *node = NULL;
    for (size_t i = 0; !node && i < s->count && cnk_schema_step(s->w, 1 + full_name.len / 64); i++)
        node = cnk_map_get_bytes(&s->files[i]->names, full_name.p, full_name.len);
    return node;
}

static bool is_type(const cnk_proto_node *node) { return node->kind == PROTO_MESSAGE || node->kind == PROTO_ENUM; }

/* The innermost scope that has the name's first part decides. */
cnk_proto_node *cnk_proto_resolve(cnk_proto_scope *s, const char *from, const char *name, bool type) {
    char full[2 * CNK_SCHEMA_NAME_BYTES_MAX + 2];
    const size_t len = strlen(name), first_len = strcspn(name, ".");
    size_t at = *from ? strlen(from) + 1 : 0;
    if (*name == '.') return cnk_proto_seek(s, cnk_text_of(name + 1));
    if (at + len > sizeof full) return NULL;
    memcpy(full, from, at);
    if (at) full[at - 1] = '.';
    for (;;) {
        memcpy(full + at, name, len);
        cnk_proto_node *first = cnk_proto_seek(s, (cnk_text){full, at + first_len});
        if (first && first_len == len && (!type || is_type(first))) return first;
        if (first && first_len < len && (is_type(first) || first->kind == PROTO_FILE || first->kind == PROTO_SERVICE))
            return cnk_proto_seek(s, (cnk_text){full, at + len});
        if (at == 0 || s->w->rc) return NULL;
        for (at--; at > 0 && full[at - 1] != '.';) at--;
    }
}

static bool names(cnk_proto_scope *s, const char *from, const char *name, const cnk_proto_node *node) {
    const cnk_text first = {name, strcspn(name, ".")};
    if (cnk_schema_name_in(
            first, "enum extend extensions group message oneof option optional repeated required reserved stream"))
        return false;
    for (int type = 1; type < CNK_PROTO_TYPES; type++)
        if (cnk_text_is(first, cnk_proto_types[type].name)) return false;
    return cnk_proto_resolve(s, from, name, false) == node;
}

const char *cnk_proto_spell(cnk_proto_scope *s, const char *from, const cnk_proto_node *node) {
    const cnk_proto_node *file = node;
    while (file->parent) file = file->parent;
    if (s->w->rc) return "";
    if (strcmp(file->name, s->files[0]->proto->name) == 0) {
        for (const cnk_proto_node *outer = node; outer != file; outer = outer->parent) {
            const char *name = node->full_name + (strlen(outer->full_name) - outer->name_len);
            if (names(s, from, name, node)) return name;
        }
    }
    return names(s, from, node->full_name, node) ? node->full_name : cnk_schema_prefix(s->w, '.', node->full_name);
}

const char *cnk_proto_extension_key(cnk_schema_walk *w, const cnk_proto_node *extendee, int32_t number) {
    char digits[12];
    snprintf(digits, sizeof digits, "%d", number);
    return cnk_schema_join(w, extendee->full_name, digits);
}
