/* Turns a Protobuf message into JSON.
 *
 * Fields may come in any order, and more than once: the last scalar wins, messages merge, and a oneof keeps its last
 * field. So a first pass chains the items of each field, and a second writes the fields by number.
 *
 * The chains live on a stack of cells, and link by index, since the stack may move. An open message has one head for each
 * field, one for each oneof, and then its items. Cell 0 is empty: it ends each chain, and is each type's default. */
#include "base/put.h"
#include "schema/iso_time.h"
#include "schema/proto.h"
#include "schema/scalar.h"

enum { CELLS_FIRST = 64, CELLS_MAX = 2 * CNK_SCHEMA_JSON_VALUES_MAX };

typedef struct cell {
    const char *bytes; /* NULL: a number */
    uint64_t value;    /* the number, or the length */
    uint32_t next;
    uint32_t last; /* in a field's head: its last item. In a oneof's: the head of its field */
} cell;

typedef struct decoder {
    cnk_schema_output *o;
    cell *cells; /* at first on the caller's stack */
    size_t count, capacity, steps;
} decoder;

static void put_message(decoder *d, const cnk_proto_node *message, uint32_t first, bool merged);

/* ---- the first pass ----------------------------------------------------------------------------------------------- */

static bool grow(decoder *d, size_t capacity) {
    const bool first = d->capacity == CELLS_FIRST;
    cell *cells = cnk_realloc(first ? NULL : d->cells, capacity * sizeof *cells);
    if (!cells) return cnk_schema_output_fail(d->o, CHRONIK_ENOMEM);
    if (first) memcpy(cells, d->cells, d->count * sizeof *cells);
    d->cells = cells;
    d->capacity = capacity;
    return true;
}

/* Returns the index of the first new cell, or 0. */
static uint32_t push(decoder *d, size_t count) {
    const size_t first = d->count;
    d->steps += count;
    if (first + count > CELLS_MAX || d->steps > CNK_SCHEMA_STEPS_MAX)
        return cnk_schema_output_fail(d->o, CHRONIK_ETOOLARGE);
    if (first + count > d->capacity && !grow(d, (first + count) * 3 / 2)) return 0;
    d->count += count;
    return (uint32_t)first;
}

static void chain(decoder *d, uint32_t heads, const cnk_proto_node *field, const cnk_proto_item *item) {
    const uint32_t added = push(d, 1), head = heads + (uint32_t)field->index;
    cell *cells = d->cells;
    if (!added) return;
    if (field->oneof) {
        cell *oneof = &cells[heads + field->parent->members.count + field->oneof->index];
        if (oneof->last != head) cells[oneof->last] = (cell){0};
        oneof->last = head;
    }
    cells[added] = (cell){.bytes = item->bytes.p, .value = item->bytes.p ? item->bytes.len : item->value};
    cells[cells[head].last ? cells[head].last : head].next = added;
    cells[head].last = added;
}

/* Like Protobuf's own parsers, this takes an item of another wire type for an unknown field. */
static bool fits(const cnk_proto_node *field, cnk_proto_wire wire) {
    return wire == cnk_proto_types[field->wire_type].wire ||
           (wire == CNK_PROTO_LEN && field->label == PROTO_REPEATED && cnk_proto_is_number(field->type));
}

/* Reads the item `first`, and if `merged` the rest of its chain. Returns the index of the heads, or 0. */
static uint32_t scan(decoder *d, const cnk_proto_node *message, uint32_t first, bool merged) {
    const size_t count = message->members.count + message->oneof_count;
    const uint32_t heads = push(d, count);
    if (!heads) return 0;
    memset(d->cells + heads, 0, count * sizeof *d->cells);
    for (uint32_t part = first; part; part = merged ? d->cells[part].next : 0) {
        cnk_reader r = cnk_reader_of(d->cells[part].bytes, d->cells[part].value);
        for (cnk_proto_item item; !d->o->to->error && cnk_proto_read_item(&r, &item);) {
            const cnk_proto_node *field = cnk_proto_by_number(message, item.number);
            if (field && fits(field, item.wire)) chain(d, heads, field, &item);
        }
        if (r.error) cnk_schema_output_fail(d->o, r.error);
    }
    return d->o->to->error ? 0 : heads;
}

/* ---- the second pass ---------------------------------------------------------------------------------------------- */

static cell last_of(const decoder *d, uint32_t head) { return d->cells[d->cells[head].last]; }
static bool is_message(const cnk_proto_node *field) {
    return field->type == CNK_PROTO_MESSAGE || field->type == CNK_PROTO_GROUP;
}

static void put_enum(cnk_schema_output *o, const cnk_proto_node *type, int32_t number) {
    const cnk_proto_node *value = cnk_proto_by_number(type, number);
    if (type->shape == PROTO_AS_NULL)
        cnk_put(o->to, "null");
    else if (value)
        cnk_schema_output_name(o, (cnk_text){value->name, value->name_len}, false);
    else
        cnk_schema_put_signed(o->to, number);
}

static void put_scalar(cnk_schema_output *o, const cnk_proto_node *field, cell item) {
    if (!cnk_schema_output_value(o)) return;
    switch (field->type) {
    case CNK_PROTO_STRING: cnk_schema_output_string(o, (cnk_text){item.bytes, item.value}); return;
    case CNK_PROTO_BYTES: cnk_schema_output_bytes(o, (cnk_text){item.bytes, item.value}); return;
    case CNK_PROTO_DOUBLE:
    case CNK_PROTO_FLOAT: cnk_schema_put_real(o->to, item.value, field->type == CNK_PROTO_FLOAT); return;
    case CNK_PROTO_BOOL: cnk_put(o->to, item.value ? "true" : "false"); return;
    case CNK_PROTO_ENUM: put_enum(o, field->target.node, (int32_t)item.value); return;
    default: break;
    }
    if (cnk_proto_types[field->type].is_signed)
        cnk_schema_put_signed(o->to, (int64_t)cnk_proto_value_of(field->type, item.value));
    else
        cnk_schema_put_unsigned(o->to, cnk_proto_value_of(field->type, item.value));
}

static void put_singular(decoder *d, const cnk_proto_node *field, uint32_t head) {
    if (is_message(field))
        put_message(d, field->target.node, d->cells[head].next, true);
    else
        put_scalar(d->o, field, last_of(d, head));
}

static void put_packed(cnk_schema_output *o, const cnk_proto_node *field, cell item) {
    cnk_reader r = cnk_reader_of(item.bytes, item.value);
    while (r.p < r.end && !o->to->error) {
        put_scalar(o, field, (cell){.value = cnk_proto_read_number(&r, cnk_proto_types[field->type].wire)});
        cnk_write_u8(o->to, ',');
    }
    if (r.error) cnk_schema_output_fail(o, r.error);
}

static void put_entry(decoder *d, const cnk_proto_node *entry, uint32_t item) {
    const bool text = entry->by_number[0]->type == CNK_PROTO_STRING;
    const uint32_t heads = scan(d, entry, item, false);
    if (!heads) return;
    if (!text) cnk_write_u8(d->o->to, '"');
    put_singular(d, entry->by_number[0], heads);
    cnk_put(d->o->to, text ? ":" : "\":");
    put_singular(d, entry->by_number[1], heads + 1);
    d->count = heads;
}

static void put_repeated(decoder *d, const cnk_proto_node *field, uint32_t head) {
    const bool map = cnk_proto_is_map(field);
    cnk_schema_output_value(d->o);
    cnk_schema_output_open(d->o, map ? '{' : '[');
    for (uint32_t item = d->cells[head].next; item && !d->o->to->error; item = d->cells[item].next) {
        const bool packed = d->cells[item].bytes && cnk_proto_is_number(field->type);
        if (packed)
            put_packed(d->o, field, d->cells[item]);
        else if (map)
            put_entry(d, field->target.node, item);
        else if (is_message(field))
            put_message(d, field->target.node, item, false);
        else
            put_scalar(d->o, field, d->cells[item]);
        if (!packed) cnk_write_u8(d->o->to, ',');
    }
    cnk_schema_output_close(d->o, map ? '}' : ']');
}

static void put_field(decoder *d, const cnk_proto_node *field, uint32_t heads) {
    if (field->label == PROTO_REPEATED)
        put_repeated(d, field, heads + (uint32_t)field->index);
    else
        put_singular(d, field, heads + (uint32_t)field->index);
}

static void put_fields(decoder *d, const cnk_proto_node *message, uint32_t heads) {
    cnk_schema_output_open(d->o, '{');
    for (size_t i = 0; i < message->members.count; i++) {
        const cnk_proto_node *field = message->by_number[i];
        if (field->presence && !d->cells[heads + field->index].last) continue;
        cnk_schema_output_name(d->o, (cnk_text){field->name, field->name_len}, true);
        put_field(d, field, heads);
        cnk_write_u8(d->o->to, ',');
    }
    cnk_schema_output_close(d->o, '}');
}

static bool put_time(decoder *d, uint32_t heads) {
    const cnk_schema_time time = {(int64_t)last_of(d, heads).value, (int32_t)last_of(d, heads + 1).value};
    const int digits = time.nanos % 1000 ? 9 : time.nanos % 1000000 ? 6 : time.nanos ? 3 : 0;
    return cnk_schema_put_time(d->o->to, time, CNK_SCHEMA_INSTANT, digits);
}

/* Writes the one field that is set. The message has no brackets, but counts as a level. */
static void put_unwrapped(decoder *d, const cnk_proto_node *message, uint32_t heads) {
    size_t i = message->members.count - 1;
    while (i > 0 && !d->cells[heads + i].last) i--;
    if (++d->o->depth > CNK_SCHEMA_JSON_DEPTH_MAX) cnk_schema_output_fail(d->o, CHRONIK_ETOOLARGE);
    put_field(d, message->by_number[i], heads);
    d->o->depth--;
}

static void put_message(decoder *d, const cnk_proto_node *message, uint32_t first, bool merged) {
    const uint32_t heads = cnk_schema_output_value(d->o) ? scan(d, message, first, merged) : 0;
    if (!heads) return;
    if (message->shape == PROTO_AS_DECIMAL) {
        const cell unscaled = last_of(d, heads);
        cnk_schema_put_decimal(d->o->to, (cnk_text){unscaled.bytes, unscaled.value},
                               (int32_t)last_of(d, heads + 2).value);
    } else if (message->shape == PROTO_AS_ITS_FIELD || message->shape == PROTO_AS_ANY_VALUE) {
        put_unwrapped(d, message, heads);
    } else if (message->shape != PROTO_AS_TIME || !put_time(d, heads)) {
        put_fields(d, message, heads);
    }
    d->count = heads;
}

void cnk_proto_decode(cnk_schema_output *o, const cnk_proto_node *message, cnk_text data) {
    cell cells[CELLS_FIRST];
    cells[0] = (cell){0};
    cells[1] = (cell){.bytes = data.p, .value = data.len};
    decoder d = {.o = o, .cells = cells, .count = 2, .capacity = CELLS_FIRST};
    put_message(&d, message, 1, false);
    if (d.cells != cells) cnk_free(d.cells);
}
