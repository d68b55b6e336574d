/* Steps over the fields of an Avro record, and decodes the wanted ones. It accepts no record that avro_decode.c refuses:
 * it checks the same, and its limits are so low that no record within them reaches a limit there.
 *
 * Each skip_ function returns the place behind its value, or NULL. */
#include <stdio.h>

#include "schemas/schema/avro.h"
#include "schemas/schema/selection.h"

#define INLINE static inline __attribute__((always_inline))

enum { BYTES_MAX = 256 << 10, VALUES_MAX = 4096, DEPTH_MAX = 32 };

struct cnk_schema_selection {
    const cnk_avro_type *record;
    cnk_schema_style style;
    bool wanted[];
};

typedef struct skipper {
    const uint8_t *end;
    size_t values;
    unsigned depth;
    const cnk_schema_symbols *stops; /* it gives up at these; may be NULL */
} skipper;

static bool is_nested(const cnk_avro_type *type) {
    for (size_t i = 0; type->kind == CNK_AVRO_UNION && i < type->names.count; i++)
        if (is_nested(type->members[i].type)) return true;
    return type->kind == CNK_AVRO_ARRAY ? is_nested(type->items)
                                        : type->kind == CNK_AVRO_RECORD || type->kind == CNK_AVRO_MAP;
}

/* The name of a field's branch comes with the field. */
static bool wants_field(const cnk_avro_member *field, cnk_schema_wants *wants, const void *arg) {
    char name[CNK_SCHEMA_NAME_BYTES_MAX + sizeof CNK_SCHEMA_BRANCH];
    if (field->is_dropped) return false;
    if (field->added) field = field->added;
    if (wants(arg, field->name, is_nested(field->type))) return true;
    if (!cnk_avro_has_choice(field->type)) return false;
    snprintf(name, sizeof name, "%s" CNK_SCHEMA_BRANCH, field->name.p);
    return wants(arg, cnk_text_of(name), false);
}

cnk_schema_selection *cnk_schema_select(const cnk_schema *schema, cnk_schema_style style, cnk_schema_wants *wants,
                                        const void *arg) {
    if (schema->type != CNK_SCHEMA_AVRO || schema->avro->kind != CNK_AVRO_RECORD) return NULL;
    const cnk_avro_type *record = schema->avro;
    if (record->is_variable_decimal || wants(arg, cnk_text_of(CNK_SCHEMA_LOST), false)) return NULL;
    cnk_schema_selection *s = cnk_malloc(sizeof *s + record->names.count * sizeof s->wanted[0]);
    bool all = true;
    if (!s) return NULL;
    s->record = record;
    s->style = style;
    for (size_t i = 0; i < record->names.count; i++) all &= s->wanted[i] = wants_field(&record->members[i], wants, arg);
    if (!all && record->names.count <= VALUES_MAX) return s;
    cnk_free(s);
    return NULL;
}

/* *ret is the number in zigzag form: twice a positive one, and odd for a negative one. */
INLINE const uint8_t *skip_varint(const uint8_t *p, const uint8_t *end, uint64_t *ret) {
    if (p == end) return NULL;
    *ret = *p & 127;
    for (unsigned shift = 7; *p++ & 128; shift += 7) {
        if (p == end || (shift == 63 && *p > 1)) return NULL;
        *ret |= (uint64_t)(*p & 127) << shift;
    }
    return p;
}

/* A number from 0 up to below `limit`. */
INLINE const uint8_t *skip_count(const uint8_t *p, const uint8_t *end, size_t limit, uint64_t *ret) {
    p = skip_varint(p, end, ret);
    if (!p || *ret & 1) return NULL;
    *ret >>= 1;
    return *ret < limit ? p : NULL;
}

INLINE const uint8_t *skip_fixed(const uint8_t *p, const uint8_t *end, uint64_t len) {
    return len <= (size_t)(end - p) ? p + len : NULL;
}

INLINE const uint8_t *skip_sized(const uint8_t *p, const uint8_t *end, size_t limit) {
    uint64_t len = 0;
    p = skip_count(p, end, limit, &len);
    return p ? skip_fixed(p, end, len) : NULL;
}

static size_t limit_of(const cnk_avro_type *type) {
    return type->decimal.precision ? (size_t)CNK_SCHEMA_DECIMAL_BYTES_MAX : (size_t)BYTES_MAX;
}

INLINE const uint8_t *skip_symbol(const skipper *s, const cnk_avro_type *type, const uint8_t *p) {
    uint64_t n = 0;
    p = skip_count(p, s->end, type->names.count, &n);
    for (size_t i = 0; p && s->stops && i < s->stops->count; i++)
        if (s->stops->at[i] == &type->members[n]) return NULL;
    return p;
}

static const uint8_t *skip_container(skipper *s, const cnk_avro_type *type, const uint8_t *p);

INLINE const uint8_t *skip_value(skipper *s, const cnk_avro_type *type, const uint8_t *p, const uint8_t *end) {
    uint64_t n = 0;
    if (type->kind == CNK_AVRO_UNION) {
        p = skip_count(p, end, type->names.count, &n);
        if (!p) return NULL;
        type = type->members[n].type;
    }
    switch (type->kind) {
    case CNK_AVRO_NULL: return p;
    case CNK_AVRO_BOOLEAN: return p < end && *p <= 1 ? p + 1 : NULL;
    case CNK_AVRO_INT: p = skip_varint(p, end, &n); return n <= UINT32_MAX ? p : NULL;
    case CNK_AVRO_LONG: return skip_varint(p, end, &n);
    case CNK_AVRO_FLOAT: return skip_fixed(p, end, sizeof(float));
    case CNK_AVRO_DOUBLE: return skip_fixed(p, end, sizeof(double));
    case CNK_AVRO_STRING: return skip_sized(p, end, SIZE_MAX);
    case CNK_AVRO_BYTES: return skip_sized(p, end, limit_of(type));
    case CNK_AVRO_FIXED: return type->size < limit_of(type) ? skip_fixed(p, end, type->size) : NULL;
    case CNK_AVRO_ENUM: return skip_symbol(s, type, p);
    default: return skip_container(s, type, p);
    }
}

static const uint8_t *skip_items(skipper *s, const cnk_avro_type *type, const uint8_t *p, uint64_t count) {
    s->values += count;
    if (s->values > VALUES_MAX) return NULL;
    for (size_t i = 0; p && i < count; i++) {
        if (type->kind == CNK_AVRO_MAP) p = skip_sized(p, s->end, SIZE_MAX);
        if (p) p = skip_value(s, type->kind == CNK_AVRO_RECORD ? type->members[i].type : type->items, p, s->end);
    }
    return p;
}

static const uint8_t *skip_container(skipper *s, const cnk_avro_type *type, const uint8_t *p) {
    uint64_t count = 0;
    if (++s->depth > DEPTH_MAX) return NULL;
    if (type->kind == CNK_AVRO_RECORD)
        p = skip_items(s, type, p, type->names.count);
    else
        while (p && (p = skip_count(p, s->end, VALUES_MAX, &count)) && count > 0) p = skip_items(s, type, p, count);
    s->depth--;
    return p;
}

bool cnk_schema_json_selected(const cnk_schema_selection *selection, const void *data, size_t len, cnk_writer *to) {
    const cnk_avro_member *fields = selection->record->members;
    const size_t count = selection->record->names.count;
    const uint8_t *p = data, *end = p + len;
    skipper s = {.end = end, .values = count};
    cnk_schema_output o = {.to = to, .start = to->len, .style = selection->style};
    if (len > BYTES_MAX) return false;
    cnk_schema_output_open(&o, '{');
    for (size_t i = 0; i < count; i++) {
        const uint8_t *begin = p;
        p = skip_value(&s, fields[i].type, p, end);
        if (!p) return false;
        if (!selection->wanted[i]) continue;
        cnk_reader value = cnk_reader_of(begin, (size_t)(p - begin));
        if (o.values > 0) cnk_write_u8(to, ',');
        if (!cnk_avro_decode_field(&o, &fields[i], &value) || value.error || cnk_reader_left(&value)) return false;
    }
    cnk_schema_output_close(&o, '}');
    return p == end && !to->error;
}

bool cnk_schema_lacks_symbols(const cnk_schema *schema, const cnk_schema_symbols *symbols, cnk_text data) {
    const uint8_t *p = (const uint8_t *)data.p;
    skipper s = {.end = p + data.len, .stops = symbols};
    return skip_items(&s, schema->avro, p, symbols->fields) != NULL;
}
