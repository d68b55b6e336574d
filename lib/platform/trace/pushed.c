/* See pushed.h. A collector refuses a whole request for one malformed field, and a request has the pushes of many clients. So no byte is passed
 * on unread: the table below names the fields that are copied. It has no cycle, which bounds the recursion. */
#include "platform/trace/pushed.h"

#include <math.h>
#include <stdio.h>

#include "platform/base/ascii.h"
#include "platform/base/json_writer.h"
#include "platform/base/put.h"
#include "platform/trace/protobuf.h"

typedef enum kind {
    UNKNOWN,
    NUMBER,
    FIXED,
    PACKED,
    TEXT,
    /* messages */
    DATA,
    RESOURCE_METRICS,
    RESOURCE,
    SCOPE_METRICS,
    SCOPE,
    METRIC,
    GAUGE,
    SUM,
    HISTOGRAM,
    POINT,
    BUCKETS,
    PAIR,
    VALUE,
    KINDS
} kind;

enum { FIELDS_MAX = 13 };

/* clang-format off */
static const uint8_t fields[KINDS][FIELDS_MAX] = {
    [DATA] =             {[1] = RESOURCE_METRICS},
    [RESOURCE_METRICS] = {[2] = SCOPE_METRICS, TEXT}, /* field 1: copy_resource */
    [RESOURCE] =         {[1] = PAIR},
    [SCOPE_METRICS] =    {[1] = SCOPE, METRIC, TEXT},
    [SCOPE] =            {[1] = TEXT, TEXT, PAIR},
    [METRIC] =           {[1] = TEXT, TEXT, TEXT, [5] = GAUGE, [7] = SUM, [9] = HISTOGRAM},
    [GAUGE] =            {[1] = POINT},
    [SUM] =              {[1] = POINT, NUMBER, NUMBER},
    [HISTOGRAM] =        {[1] = BUCKETS, NUMBER},
    [POINT] =            {[2] = FIXED, FIXED, FIXED, [6] = FIXED, PAIR, NUMBER},
    [BUCKETS] =          {[2] = FIXED, FIXED, FIXED, FIXED, PACKED, PACKED, [9] = PAIR, NUMBER, FIXED, FIXED},
    [PAIR] =             {[1] = TEXT, VALUE},
    [VALUE] =            {[1] = TEXT, NUMBER, NUMBER, FIXED},
};
/* clang-format on */

enum { POINT_DOUBLE = 4, POINT_INTEGER = 6, BUCKETS_COUNT = 4, BUCKETS_SUM = 5 };
enum { VALUE_TEXT = 1, VALUE_BOOL, VALUE_INTEGER, VALUE_DOUBLE };

static kind kind_of(kind message, const cnk_proto_field *f) {
    return f->number < FIELDS_MAX ? fields[message][f->number] : UNKNOWN;
}

/* ---- copying: false means malformed ---------------------------------------------------------------------------------- */

static bool copy_message(kind message, cnk_text bytes, const cnk_pushed_label *labels, cnk_writer *out);

static bool is_reserved(const cnk_pushed_label *labels, cnk_text name) {
    while (labels->name && !cnk_text_is(name, labels->name)) labels++;
    return labels->name != NULL;
}

static bool copy_resource(cnk_text resource_metrics, const cnk_pushed_label *labels, cnk_writer *out) {
    const size_t from = out->len;
    if (!copy_message(RESOURCE, cnk_proto_find(resource_metrics, 1).bytes, labels, out)) return false;
    for (; labels->name; labels++)
        if (labels->value.len > 0) cnk_proto_attribute(out, 1, labels->name, labels->value, 0);
    cnk_proto_wrap(out, 1, from);
    return true;
}

static bool copy_field(kind k, const cnk_proto_field *f, const cnk_pushed_label *labels, cnk_writer *out) {
    const size_t from = out->len;
    if (f->type != (k == NUMBER ? VARINT : k == FIXED ? FIXED64 : SIZED)) return false;
    if (k == PAIR && is_reserved(labels, cnk_proto_find(f->bytes, 1).bytes)) return true;
    switch (k) {
    case NUMBER:
    case FIXED: cnk_proto_head(out, f->number, f->type, f->value); return true;
    case PACKED: cnk_proto_bytes(out, f->number, f->bytes.p, f->bytes.len); return f->bytes.len % 8 == 0;
    case TEXT: cnk_proto_string(out, f->number, f->bytes); return true;
    default:
        if (k == RESOURCE_METRICS && !copy_resource(f->bytes, labels, out)) return false;
        if (!copy_message(k, f->bytes, labels, out)) return false;
        cnk_proto_wrap(out, f->number, from);
        return true;
    }
}

static bool copy_message(kind message, cnk_text bytes, const cnk_pushed_label *labels, cnk_writer *out) {
    cnk_reader r = cnk_reader_of(bytes.p, bytes.len);
    for (cnk_proto_field f; !out->error && cnk_proto_next(&r, &f);)
        if (kind_of(message, &f) != UNKNOWN && !copy_field(kind_of(message, &f), &f, labels, out)) return false;
    return !r.error;
}

int cnk_pushed_copy(cnk_text data, const cnk_pushed_label *labels, cnk_writer *out) {
    return copy_message(DATA, data, labels, out) ? out->error : CHRONIK_EPROTO;
}

/* ---- JSON ------------------------------------------------------------------------------------------------------------ */

static void put_double(cnk_writer *out, uint64_t bits) {
    char text[40];
    double value;
    memcpy(&value, &bits, sizeof value);
    cnk_snprintf(text, sizeof text, "%.15g", value);
    cnk_put(out, isfinite(value) ? text : "null");
}

static void put_label(cnk_writer *out, cnk_text pair) {
    const cnk_text name = cnk_proto_find(pair, 1).bytes, value = cnk_proto_find(pair, 2).bytes;
    cnk_reader r = cnk_reader_of(value.p, value.len);
    cnk_proto_field f;
    if (!cnk_proto_next(&r, &f)) return;
    cnk_json_key_text(out, name);
    switch (f.number) {
    case VALUE_TEXT: cnk_json_text(out, NULL, f.bytes); break;
    case VALUE_BOOL: cnk_json_bool(out, NULL, f.value != 0); break;
    case VALUE_INTEGER: cnk_json_int(out, NULL, (int64_t)f.value); break;
    default: put_double(out, f.value);
    }
}

static void put_value(cnk_writer *out, kind k, cnk_text point) {
    if (k == BUCKETS) {
        cnk_json_uint(out, "count", cnk_proto_find(point, BUCKETS_COUNT).value);
        cnk_json_key(out, "sum");
        put_double(out, cnk_proto_find(point, BUCKETS_SUM).value);
    } else if (cnk_proto_find(point, POINT_DOUBLE).number) {
        cnk_json_key(out, "value");
        put_double(out, cnk_proto_find(point, POINT_DOUBLE).value);
    } else {
        cnk_json_int(out, "value", (int64_t)cnk_proto_find(point, POINT_INTEGER).value);
    }
}

static void put_point(cnk_writer *out, kind k, cnk_text point, cnk_text name) {
    cnk_proto_field f;
    cnk_json_object(out, NULL);
    cnk_json_text(out, "name", name);
    cnk_json_object(out, "labels");
    for (cnk_reader r = cnk_reader_of(point.p, point.len); cnk_proto_next(&r, &f);)
        if (kind_of(k, &f) == PAIR) put_label(out, f.bytes);
    cnk_json_object_end(out);
    put_value(out, k, point);
    cnk_json_object_end(out);
}

static void put_points(cnk_writer *out, kind message, cnk_text bytes, cnk_text name) {
    cnk_proto_field f;
    if (message == METRIC) name = cnk_proto_find(bytes, 1).bytes;
    for (cnk_reader r = cnk_reader_of(bytes.p, bytes.len); !out->error && cnk_proto_next(&r, &f);) {
        const kind k = kind_of(message, &f);
        if (k == POINT || k == BUCKETS)
            put_point(out, k, f.bytes, name);
        else if (k > DATA)
            put_points(out, k, f.bytes, name);
    }
}

void cnk_pushed_json(cnk_text copy, cnk_writer *out) {
    cnk_json_array(out, NULL);
    put_points(out, DATA, copy, cnk_text_of(""));
    cnk_json_array_end(out);
}
