/* Lists the names and symbols of all types that a schema can reach. Each type is visited once, without recursion. */
#include "base/put.h"
#include "schema/avro.h"
#include "schema/proto.h"
#include "schema/selection.h"

typedef struct lister {
    cnk_writer *to;
    cnk_map seen;
    const void **open;
    size_t count, capacity;
    bool any_word; /* also without memory */
} lister;

static void reach(lister *l, const void *type) {
    if (!type || cnk_map_get(&l->seen, (uintptr_t)type)) return;
    if (cnk_map_put(&l->seen, (uintptr_t)type, l) ||
        cnk_array_reserve((void **)&l->open, &l->capacity, l->count + 1, sizeof *l->open))
        l->any_word = true;
    else
        l->open[l->count++] = type;
}

static void put_word(lister *l, cnk_text word) {
    cnk_write_u8(l->to, ' ');
    cnk_write_bytes(l->to, word.p, word.len);
}

static void visit_avro(lister *l, const cnk_avro_type *type) {
    l->any_word |= (type->kind == CNK_AVRO_BYTES || type->kind == CNK_AVRO_FIXED) && !type->decimal.precision;
    reach(l, type->items);
    for (size_t i = 0; i < type->names.count; i++) {
        if (type->kind != CNK_AVRO_UNION) put_word(l, type->members[i].name);
        reach(l, type->members[i].type);
    }
}

static void visit_proto(lister *l, const cnk_proto_node *node) {
    if (node->kind == PROTO_FIELD || node->kind == PROTO_VALUE) put_word(l, cnk_text_of(node->name));
    if (node->kind == PROTO_FIELD) {
        l->any_word |= node->type == CNK_PROTO_BYTES && node->parent->shape != PROTO_AS_DECIMAL;
        reach(l, node->target.node);
    }
    for (const cnk_proto_node *child = node->first; child; child = child->next) reach(l, child);
}

bool cnk_schema_words(const cnk_schema *schema, cnk_writer *to) {
    lister l = {.to = to};
    if (schema->type == CNK_SCHEMA_JSON) return true;
    cnk_put(to, "true false null NaN Infinity \xef\xbf\xbd");
    reach(&l, schema->type == CNK_SCHEMA_AVRO ? (const void *)schema->avro : schema->proto);
    while (l.count > 0 && !l.any_word) {
        if (schema->type == CNK_SCHEMA_AVRO)
            visit_avro(&l, l.open[--l.count]);
        else
            visit_proto(&l, l.open[--l.count]);
    }
    cnk_map_free(&l.seen);
    cnk_free(l.open);
    return !l.any_word;
}
