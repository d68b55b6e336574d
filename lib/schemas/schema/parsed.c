#include "schemas/schema/parsed.h"

enum { CHUNK_BYTES = 2048 };

cnk_schema *cnk_schema_new(cnk_schema_walk *w, cnk_schema_type type) {
    cnk_schema *schema = cnk_calloc(1, sizeof *schema);
    if (!schema) {
        cnk_schema_ok(w, CHRONIK_ENOMEM);
        return NULL;
    }
    atomic_init(&schema->holders, 1);
    schema->type = type;
    cnk_arena_init(&schema->arena, CHUNK_BYTES, 0);
    w->arena = &schema->arena;
    return schema;
}

cnk_schema *cnk_schema_ref(cnk_schema *schema) {
    atomic_fetch_add(&schema->holders, 1);
    return schema;
}

void cnk_schema_unref(cnk_schema *schema) {
    if (!schema || atomic_fetch_sub(&schema->holders, 1) > 1) return;
    for (size_t i = 0; i < schema->reference_count; i++) cnk_schema_unref(schema->references[i].schema);
    cnk_free(schema->references);
    cnk_map_free(&schema->names);
    cnk_arena_free(&schema->arena);
    cnk_free(schema);
}

cnk_schema_type cnk_schema_type_of(const cnk_schema *schema) { return schema->type; }

size_t cnk_schema_memory_bytes(const cnk_schema *schema) {
    size_t bytes = sizeof *schema + schema->arena.total + CHUNK_BYTES + schema->names.capacity * sizeof(cnk_map_slot);
    for (size_t i = 0; i < schema->reference_count; i++)
        if (schema->references[i].schema->built_in) bytes += cnk_schema_memory_bytes(schema->references[i].schema);
    return bytes + schema->reference_capacity * sizeof *schema->references;
}

bool cnk_schema_add_reference(cnk_schema_walk *w, cnk_schema *schema, cnk_schema_reference reference) {
    void *references = schema->references;
    for (size_t i = 0; i < schema->reference_count; i++)
        if (schema->references[i].schema == reference.schema &&
            cnk_text_equal(schema->references[i].name, reference.name))
            return true;
    if (schema->reference_count >= CNK_SCHEMA_REFERENCES_MAX && !reference.schema->built_in)
        return cnk_schema_exceed(w, CNK_SCHEMA_REFERENCES_MAX, "references");
    reference.name.p = cnk_schema_copy(w, reference.name);
    const int rc =
        cnk_array_reserve(&references, &schema->reference_capacity, schema->reference_count + 1, sizeof reference);
    schema->references = references;
    if (!cnk_schema_ok(w, rc)) return false;
    cnk_schema_ref(reference.schema);
    schema->references[schema->reference_count++] = reference;
    return true;
}

cnk_schema *cnk_schema_find_reference(const cnk_schema *schema, cnk_text name) {
    for (size_t i = 0; i < schema->reference_count; i++)
        if (cnk_text_equal(schema->references[i].name, name)) return schema->references[i].schema;
    return NULL;
}

bool cnk_schema_define(cnk_schema_walk *w, cnk_schema *schema, const char *name, void *definition) {
    if (cnk_map_get_bytes(&schema->names, name, strlen(name))) return cnk_schema_fail(w, "%s is defined twice", name);
    return cnk_schema_ok(w, cnk_map_put_bytes(&schema->names, name, strlen(name), definition));
}
