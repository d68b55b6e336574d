/* A parsed schema, as the three formats see it. */
#ifndef CNK_SCHEMA_PARSED_H
#define CNK_SCHEMA_PARSED_H

#include <stdatomic.h>

#include "schemas/schema/walk.h"

struct cnk_schema {
    atomic_size_t holders;
    cnk_schema_type type;
    cnk_arena arena;
    cnk_schema_reference *references; /* the direct ones first, then theirs, then built-in imports; each is held */
    size_t reference_count, reference_capacity;
    bool built_in;
    const char *flaw; /* not NULL: the strict parser has refused it for this reason, and the parsers are lenient */
    cnk_map names;    /* the schema's own definitions, by full name */
    union {
        const struct cnk_avro_type *avro;
        struct cnk_proto_node *proto;
        const cnk_json_value *json;
    };
};

static inline bool cnk_schema_is_sorted(cnk_schema_form form) {
    return form == CNK_SCHEMA_NORMALIZED || form >= CNK_SCHEMA_UNORDERED;
}

/* Makes an empty schema, and lets the walk allocate from its arena. */
cnk_schema *cnk_schema_new(cnk_schema_walk *w, cnk_schema_type type);
bool cnk_schema_add_reference(cnk_schema_walk *w, cnk_schema *schema, cnk_schema_reference reference);
cnk_schema *cnk_schema_find_reference(const cnk_schema *schema, cnk_text name);
/* Fails if the name is taken. The name is borrowed. */
bool cnk_schema_define(cnk_schema_walk *w, cnk_schema *schema, const char *name, void *definition);

#endif
