/* The names that a .proto file can see: its own, those of its imports, and those of their public imports.
 *
 * A schema's map of names has each declaration under its full name, the file under each part of its package, and each
 * extension also under "EXTENDEE.NUMBER". */
#ifndef CNK_SCHEMA_PROTO_SCOPE_H
#define CNK_SCHEMA_PROTO_SCOPE_H

#include "schemas/schema/parsed.h"
#include "schemas/schema/proto_node.h"

typedef struct cnk_proto_scope {
    cnk_schema_walk *w;
    const cnk_schema **files; /* the file itself comes first */
    size_t count, capacity;
} cnk_proto_scope;

void cnk_proto_scope_open(cnk_proto_scope *s, cnk_schema_walk *w, const cnk_schema *schema);
void cnk_proto_scope_close(cnk_proto_scope *s);

cnk_proto_node *cnk_proto_seek(cnk_proto_scope *s, cnk_text full_name);
/* Looks a name up by protoc's rules, from the full name `from` outwards. `type`: only a message or an enum will do. */
cnk_proto_node *cnk_proto_resolve(cnk_proto_scope *s, const char *from, const char *name, bool type);
/* Returns the canonical name for a node: the shortest within the file's package, and otherwise the full one. */
const char *cnk_proto_spell(cnk_proto_scope *s, const char *from, const cnk_proto_node *node);
const char *cnk_proto_extension_key(cnk_schema_walk *w, const cnk_proto_node *extendee, int32_t number);

#endif
