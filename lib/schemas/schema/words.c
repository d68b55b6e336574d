/* Lists the names and symbols of all types that a schema can reach. Each type is visited once, without recursion. */
#include "platform/base/put.h"
#include "schemas/schema/avro.h"
#include "schemas/schema/proto.h"
#include "schemas/schema/selection.h"

typedef struct lister {
    cnk_writer *to;
    cnk_schema_symbols *symbols; /* NULL: all go to `to` */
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
    if (cnk_avro_has_choice(type)) put_word(l, cnk_text_of(CNK_SCHEMA_BRANCH));
    reach(l, type->items);
    for (size_t i = 0; i < type->names.count; i++) {
        cnk_schema_symbols *s = type->kind == CNK_AVRO_ENUM ? l->symbols : NULL;
        if (s && s->count < CNK_SCHEMA_SYMBOLS_MAX && s->sought(s->arg, type->members[i].name))
            s->at[s->count++] = &type->members[i];
        else if (type->kind != CNK_AVRO_UNION || cnk_avro_has_choice(type))
            put_word(l, type->members[i].name);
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

static void visit_from(lister *l, cnk_schema_type format, const void *type) {
    reach(l, type);
    while (l->count > 0 && !l->any_word) {
        if (format == CNK_SCHEMA_AVRO)
            visit_avro(l, l->open[--l->count]);
        else
            visit_proto(l, l->open[--l->count]);
    }
}

/* Backwards, so that the first symbol is met in the last field that can have one. */
static void find_symbols(lister *l, const cnk_avro_type *record, cnk_schema_symbols *symbols) {
    l->symbols = symbols;
    for (size_t i = record->names.count; i > 0 && symbols->count == 0; i--) {
        symbols->fields = i;
        visit_from(l, CNK_SCHEMA_AVRO, record->members[i - 1].type);
    }
}

bool cnk_schema_words(const cnk_schema *schema, cnk_schema_symbols *symbols, cnk_writer *to) {
    const bool is_avro = schema->type == CNK_SCHEMA_AVRO;
    lister l = {.to = to};
    if (schema->type == CNK_SCHEMA_JSON) return true;
    cnk_put(to, "true false null NaN Infinity \xef\xbf\xbd " CNK_SCHEMA_LOST);
    if (!is_avro) put_word(&l, cnk_text_of(CNK_SCHEMA_UNKNOWN));
    if (is_avro && schema->avro->kind == CNK_AVRO_RECORD) find_symbols(&l, schema->avro, symbols);
    visit_from(&l, schema->type, is_avro ? (const void *)schema->avro : schema->proto);
    cnk_map_free(&l.seen);
    cnk_free(l.open);
    return !l.any_word;
}
