/* Turns Protobuf without a schema into JSON, by field numbers. The wire does not tell the types, so these are guesses:
 *
 *     varint          a signed integer
 *     4 or 8 bytes    a real if it has an everyday size, otherwise a signed integer
 *     with a length   printable text; otherwise a message, if it parses; otherwise base64 */
#include <stdlib.h>

#include "platform/base/put.h"
#include "platform/base/utf8.h"
#include "schemas/schema/proto.h"
#include "schemas/schema/scalar.h"

enum { EVERYDAY_EXPONENT_MAX = 50 };

typedef struct occurrence {
    int32_t number;
    uint32_t offset;
} occurrence;

/* Returns 0 if the data is no message. */
static size_t count_items(cnk_text data) {
    cnk_reader r = cnk_reader_of(data.p, data.len);
    size_t count = 0;
    for (cnk_proto_item item; cnk_proto_read_item(&r, &item);) count++;
    return r.error ? 0 : count;
}

static bool is_printable(cnk_text data) {
    for (cnk_reader r = cnk_reader_of(data.p, data.len); r.p < r.end;) {
        const int32_t c = cnk_utf8_next(&r.p, r.end);
        if (c < ' ' && c != '\t' && c != '\n' && c != '\r') return false;
    }
    return true;
}

static void put_fixed(cnk_writer *to, uint64_t bits, bool single) {
    const int exponent = single ? (int)(bits >> 23 & 0xff) - 127 : (int)(bits >> 52 & 0x7ff) - 1023;
    if (abs(exponent) <= EVERYDAY_EXPONENT_MAX)
        cnk_schema_put_real(to, bits, single);
    else
        cnk_schema_put_signed(to, single ? (int32_t)bits : (int64_t)bits);
}

static void put_sized(cnk_schema_output *o, cnk_text data) {
    const bool printable = is_printable(data);
    /* A message that begins with a string as field 1 begins with a line feed. */
    if ((!printable || (data.len && data.p[0] == '\n')) && count_items(data))
        cnk_proto_guess(o, data);
    else if (printable)
        cnk_schema_output_string(o, data);
    else
        cnk_schema_output_bytes(o, data);
}

static void put_item(cnk_schema_output *o, cnk_reader r) {
    cnk_proto_item item;
    if (!cnk_proto_read_item(&r, &item)) return;
    switch (item.wire) {
    case CNK_PROTO_VARINT: cnk_schema_put_signed(o->to, (int64_t)item.value); break;
    case CNK_PROTO_LEN: put_sized(o, item.bytes); break;
    case CNK_PROTO_SGROUP: cnk_proto_guess(o, item.bytes); break;
    default: put_fixed(o->to, item.value, item.wire == CNK_PROTO_I32); break;
    }
}

static int by_number(const void *left, const void *right) {
    const occurrence *a = left, *b = right;
    return a->number != b->number ? a->number - b->number : (a->offset > b->offset) - (a->offset < b->offset);
}

static occurrence *sort_items(cnk_text data, size_t count) {
    occurrence *items = cnk_calloc(count + 1, sizeof *items); /* the number 0 ends them */
    cnk_reader r = cnk_reader_of(data.p, data.len);
    if (!items) return NULL;
    for (size_t i = 0; i < count; i++) {
        cnk_proto_item item;
        items[i].offset = (uint32_t)(data.len - cnk_reader_left(&r));
        if (cnk_proto_read_item(&r, &item)) items[i].number = item.number;
    }
    qsort(items, count, sizeof *items, by_number);
    return items;
}

void cnk_proto_guess(cnk_schema_output *o, cnk_text data) {
    const size_t count = count_items(data);
    o->values += count;
    if (data.len && !count) cnk_schema_output_fail(o, CHRONIK_EPROTO);
    if (data.len > CNK_SCHEMA_JSON_BYTES_MAX) cnk_schema_output_fail(o, CHRONIK_ETOOLARGE);
    occurrence *items = cnk_schema_output_value(o) ? sort_items(data, count) : NULL;
    if (!items) cnk_schema_output_fail(o, CHRONIK_ENOMEM);
    cnk_schema_output_open(o, '{');
    for (size_t i = 0; items && i < count && !o->to->error; i++) {
        const bool first = i == 0 || items[i - 1].number != items[i].number,
                   last = items[i + 1].number != items[i].number;
        if (first) cnk_putf(o->to, "\"%d\":", items[i].number);
        if (first && !last) cnk_schema_output_open(o, '[');
        put_item(o, cnk_reader_of(data.p + items[i].offset, data.len - items[i].offset));
        if (last && !first) cnk_schema_output_close(o, ']');
        cnk_write_u8(o->to, ',');
    }
    cnk_schema_output_close(o, '}');
    cnk_free(items);
}
