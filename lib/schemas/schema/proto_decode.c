/* Turns a Protobuf message into JSON.
 *
 * Fields may come in any order, and more than once: the last scalar wins, messages merge, and a oneof keeps its last
 * field. So a first pass chains the items of each field, and a second writes the fields by number.
 *
 * The chains live on a stack of cells, and link by index, since the stack may move. An open message has one head for each
 * field, one for each oneof, and then its items. Cell 0 is empty: it ends each chain, and is each type's default. */
#include "platform/base/put.h"
#include "schemas/schema/iso_time.h"
#include "schemas/schema/proto.h"
#include "schemas/schema/scalar.h"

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

static cnk_text bytes_of(cell item) { return (cnk_text){item.bytes, item.value}; }
static bool is_message(const cnk_proto_node *field) {
    return field->type == CNK_PROTO_MESSAGE || field->type == CNK_PROTO_GROUP;
}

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

static void append(cell *cells, uint32_t head, uint32_t added) {
    cells[cells[head].last ? cells[head].last : head].next = added;
    cells[head].last = added;
}

static void hide_items(decoder *d, uint32_t first) {
    for (uint32_t item = first; d->o->hidden && item; item = d->cells[item].next)
        if (d->cells[item].bytes) cnk_schema_output_hide(d->o, bytes_of(d->cells[item]));
}

static void chain(decoder *d, uint32_t heads, const cnk_proto_node *field, const cnk_proto_item *item) {
    const uint32_t added = push(d, 1), head = heads + (uint32_t)field->index;
    cell *cells = d->cells;
    if (!added) return;
    if (field->oneof) {
        cell *oneof = &cells[heads + field->parent->members.count + field->oneof->index];
        if (oneof->last != head) hide_items(d, cells[oneof->last].next);
        if (oneof->last != head) cells[oneof->last] = (cell){0};
        oneof->last = head;
    }
    if (field->label != PROTO_REPEATED && !is_message(field)) hide_items(d, cells[head].last);
    cells[added] = (cell){.bytes = item->bytes.p, .value = item->bytes.p ? item->bytes.len : item->value};
    append(cells, head, added);
}

/* The head is made with the first unknown field. */
static void chain_unknown(decoder *d, uint32_t *head, cnk_text item) {
    cnk_schema_output_hide(d->o, item);
    if (d->o->style == CNK_SCHEMA_PLAIN) return;
    d->o->is_annotated = true;
    if (!*head && (*head = push(d, 1))) d->cells[*head] = (cell){0};
    const uint32_t added = *head ? push(d, 1) : 0;
    if (!added) return;
    d->cells[added] = (cell){.bytes = item.p, .value = item.len};
    append(d->cells, *head, added);
}

/* Reads the item `first`, and if `merged` the rest of its chain. Returns the index of the heads, or 0.
 * *unknown is 0 at first, and becomes the head of the unknown fields if there are any. */
static uint32_t scan(decoder *d, const cnk_proto_node *message, uint32_t first, bool merged, uint32_t *unknown) {
    const size_t count = message->members.count + message->oneof_count;
    const uint32_t heads = push(d, count);
    if (!heads) return 0;
    memset(d->cells + heads, 0, count * sizeof *d->cells);
    for (uint32_t part = first; part; part = merged ? d->cells[part].next : 0) {
        cnk_reader r = cnk_reader_of(d->cells[part].bytes, d->cells[part].value);
        cnk_proto_item item;
        for (const uint8_t *begin = r.p; !d->o->to->error && cnk_proto_read_item(&r, &item); begin = r.p) {
            const cnk_proto_node *field = cnk_proto_field_of(message, &item);
            if (field)
                chain(d, heads, field, &item);
            else
                chain_unknown(d, unknown, (cnk_text){(const char *)begin, (size_t)(r.p - begin)});
        }
        if (r.error) cnk_schema_output_fail(d->o, r.error);
    }
    return d->o->to->error ? 0 : heads;
}

/* ---- the second pass ---------------------------------------------------------------------------------------------- */

static cell last_of(const decoder *d, uint32_t head) { return d->cells[d->cells[head].last]; }

static void put_enum(cnk_schema_output *o, const cnk_proto_node *type, int32_t number) {
    const cnk_proto_node *value = cnk_proto_by_number(type, number);
    o->has_lost |= type->shape == PROTO_AS_NULL && number != 0;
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
    case CNK_PROTO_STRING: cnk_schema_output_string(o, bytes_of(item)); return;
    case CNK_PROTO_BYTES: cnk_schema_output_bytes(o, bytes_of(item)); return;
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
    uint32_t unknown = 0;
    const uint32_t heads = scan(d, entry, item, false, &unknown);
    if (!heads) return;
    d->o->has_lost |= unknown != 0;
    hide_items(d, d->cells[heads + entry->by_number[0]->index].last);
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

/* One word that begins with a digit, so that a search rarely has to look at it. */
static void put_unknown(decoder *d, uint32_t head) {
    cnk_schema_output_annotation(d->o, CNK_SCHEMA_UNKNOWN);
    cnk_put(d->o->to, "\"0x");
    for (uint32_t item = d->cells[head].next; item; item = d->cells[item].next)
        cnk_schema_put_hex(d->o->to, bytes_of(d->cells[item]));
    cnk_put(d->o->to, "\",");
}

/* Adds the content of an Any, if its type is known and its bytes fit that. */
static void put_unpacked(decoder *d, uint32_t heads) {
    cnk_schema_output *o = d->o;
    const cnk_proto_node *type = cnk_proto_message_at_url(o->schema, bytes_of(last_of(d, heads)));
    const cnk_schema_output before = *o;
    const size_t len = o->to->len;
    if (!type || o->to->error) return;
    d->steps += o->schema->reference_count;
    o->hidden = NULL; /* it has all these bytes already */
    cnk_schema_output_annotation(o, CNK_SCHEMA_UNPACKED);
    put_message(d, type, d->cells[heads + 1].last, false);
    cnk_write_u8(o->to, ',');
    o->hidden = before.hidden;
    o->has_lost = before.has_lost; /* the field `value` has it */
    if (o->to->error != CHRONIK_EPROTO) return;
    o->start -= o->to->len - len; /* the dropped text counts towards the limit, which bounds the work */
    o->depth = before.depth;
    o->to->len = len;
    o->to->error = 0;
}

static void put_fields(decoder *d, const cnk_proto_node *message, uint32_t heads, uint32_t unknown) {
    const bool outer = cnk_schema_output_record(d->o);
    for (size_t i = 0; i < message->members.count; i++) {
        const cnk_proto_node *field = message->by_number[i];
        if (field->presence && !d->cells[heads + field->index].last) continue;
        cnk_schema_output_name(d->o, (cnk_text){field->name, field->name_len}, true);
        put_field(d, field, heads);
        cnk_write_u8(d->o->to, ',');
    }
    if (d->o->style != CNK_SCHEMA_PLAIN && cnk_proto_is_any(message)) put_unpacked(d, heads);
    if (unknown) put_unknown(d, unknown);
    cnk_schema_output_record_end(d->o, outer);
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
    const size_t start = d->o->to->len;
    put_field(d, message->by_number[i], heads);
    d->o->depth--;
    if (message->shape != PROTO_AS_ANY_VALUE || d->o->to->error) return;
    /* A Value without a kind reads like its null, and NaN like its string. */
    const bool is_quoted = d->o->to->data[start] == '"';
    d->o->has_lost |= !d->cells[heads + i].last || (message->by_number[i]->type == CNK_PROTO_DOUBLE && is_quoted);
}

/* Returns false if the message has no form of its own, or these values do not fit that. */
static bool put_well_known(decoder *d, const cnk_proto_node *message, uint32_t heads) {
    if (message->shape == PROTO_AS_DECIMAL)
        cnk_schema_put_decimal(d->o->to, bytes_of(last_of(d, heads)), (int32_t)last_of(d, heads + 2).value);
    else if (message->shape == PROTO_AS_ITS_FIELD || message->shape == PROTO_AS_ANY_VALUE)
        put_unwrapped(d, message, heads);
    else
        return message->shape == PROTO_AS_TIME && put_time(d, heads);
    return true;
}

static void put_message(decoder *d, const cnk_proto_node *message, uint32_t first, bool merged) {
    uint32_t unknown = 0;
    const uint32_t heads = cnk_schema_output_value(d->o) ? scan(d, message, first, merged, &unknown) : 0;
    if (!heads) return;
    if (put_well_known(d, message, heads))
        d->o->has_lost |= unknown != 0;
    else
        put_fields(d, message, heads, unknown);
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
