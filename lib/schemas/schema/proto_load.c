/* Loads a .proto file with its imports. Each schema has its own copy of a built-in file, so the process keeps no state. */
#include "schemas/schema/proto.h"

/* The tree also has levels for the file, a map's entry, a field and an option. */
enum { TREE_DEPTH_MAX = CNK_SCHEMA_DEPTH_MAX + 4 };

static cnk_schema *load_built_in(cnk_schema_walk *w, const char *path) {
    cnk_arena *arena = w->arena;
    cnk_schema *schema = cnk_schema_new(w, CNK_SCHEMA_PROTOBUF);
    const char *text = schema ? cnk_proto_built_in(w, path) : NULL;
    if (text) {
        schema->built_in = true;
        cnk_proto_load(w, schema, cnk_text_of(text));
    } else {
        cnk_schema_fail(w, "the import \"%s\" is not built in; add a reference with this name", path);
    }
    w->arena = arena;
    if (!w->rc) return schema;
    cnk_schema_unref(schema);
    return NULL;
}

static void load_import(cnk_schema_walk *w, cnk_schema *schema, const cnk_proto_node *import) {
    const cnk_text path = cnk_text_of(import->name);
    for (const cnk_proto_node *n = schema->proto->first; n != import && cnk_schema_step(w, 1); n = n->next)
        if (n->kind == PROTO_IMPORT && cnk_text_is(path, n->name))
            cnk_schema_fail(w, "\"%s\" is imported twice", path.p);
    if (w->rc || cnk_schema_find_reference(schema, path)) return;
    if (schema->flaw && !cnk_proto_built_in(w, path.p)) return;
    cnk_schema *file = load_built_in(w, path.p);
    if (file) cnk_schema_add_reference(w, schema, (cnk_schema_reference){path, file});
    cnk_schema_unref(file);
}

static bool has_options(const cnk_proto_node *node) {
    for (const cnk_proto_node *child = node->first; child; child = child->next)
        if (has_options(child)) return true;
    return node->options.count || node->encoded_options.len;
}

static void link_file(cnk_schema_walk *w, cnk_schema *schema) {
    if (w->rc) return;
    CNK_PROTO_EACH (import, schema->proto, PROTO_IMPORT) load_import(w, schema, import);
    cnk_schema *standard =
        !w->rc && !schema->built_in && has_options(schema->proto) ? load_built_in(w, CNK_PROTO_DESCRIPTOR_PATH) : NULL;
    w->depth_max = TREE_DEPTH_MAX;
    if (!w->rc) cnk_proto_link(w, schema, schema->built_in ? schema : standard);
    cnk_schema_unref(standard);
}

void cnk_proto_load(cnk_schema_walk *w, cnk_schema *schema, cnk_text text) {
    schema->proto = cnk_proto_add(w, NULL, PROTO_FILE);
    w->depth_max = CNK_SCHEMA_DEPTH_MAX;
    if (schema->proto) cnk_proto_parse(w, schema->proto, text, schema->flaw != NULL);
    link_file(w, schema);
}

bool cnk_proto_load_descriptor(cnk_schema_walk *w, cnk_schema *schema, cnk_text text) {
    size_t len = 0;
    char *bytes = memchr(text.p, ' ', text.len) ? NULL : cnk_schema_alloc(w, text.len, 1);
    if (!bytes || !cnk_base64_decode(CNK_BASE64_STANDARD, text, bytes, &len)) return false;
    schema->proto = cnk_proto_add(w, NULL, PROTO_FILE);
    w->depth_max = TREE_DEPTH_MAX;
    if (schema->proto) cnk_proto_read_descriptor(w, schema->proto, (cnk_text){bytes, len});
    link_file(w, schema);
    return true;
}
