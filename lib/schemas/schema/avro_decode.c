/* Turns Avro's binary encoding into JSON, in one pass and without allocating. Bad data fails the reader. */
#include "platform/base/put.h"
#include "schemas/schema/avro.h"
#include "schemas/schema/iso_time.h"

static bool put_value(cnk_schema_output *o, const cnk_avro_type *type, cnk_reader *r);

static cnk_text read_fixed(cnk_reader *r, size_t len) {
    const char *p = (const char *)cnk_read_bytes(r, len);
    return (cnk_text){p, p ? len : 0};
}

/* A negative length becomes too large. */
static cnk_text read_sized(cnk_reader *r) { return read_fixed(r, (size_t)cnk_read_varint(r)); }

static const cnk_avro_member *read_member(const cnk_avro_type *type, cnk_reader *r) {
    const uint64_t index = (uint64_t)cnk_read_varint(r);
    if (index < type->names.count) return &type->members[index];
    cnk_reader_fail(r);
    return NULL;
}

bool cnk_avro_put_time(cnk_writer *to, const cnk_avro_time *unit, int64_t value) {
    cnk_schema_time time = {0};
    if (unit->per_second) {
        const int64_t rest = value % unit->per_second;
        time.seconds = value / unit->per_second - (rest < 0);
        time.nanos = (rest < 0 ? rest + unit->per_second : rest) * (CNK_SCHEMA_SECOND_NANOS / unit->per_second);
    } else {
        time.seconds = value * CNK_SCHEMA_DAY_SECONDS;
    }
    return cnk_schema_put_time(to, time, unit->parts, unit->digits);
}

static void put_integer(cnk_schema_output *o, const cnk_avro_type *type, cnk_reader *r) {
    const cnk_avro_time *time =
        type->debezium_time && o->style == CNK_SCHEMA_ALL_TYPES ? type->debezium_time : type->time;
    const int64_t value = cnk_read_varint(r);
    if (type->kind == CNK_AVRO_INT && value != (int32_t)value)
        cnk_reader_fail(r);
    else if (type->becomes_double && !time)
        cnk_schema_put_real(o->to, cnk_schema_real_bits((double)value, false), false);
    else if (!time || !cnk_avro_put_time(o->to, time, value))
        cnk_schema_put_signed(o->to, value);
}

static void put_float(cnk_writer *to, const cnk_avro_type *type, uint32_t bits) {
    float value;
    memcpy(&value, &bits, sizeof value);
    cnk_schema_put_real(to, type->becomes_double ? cnk_schema_real_bits((double)value, false) : bits,
                        !type->becomes_double);
}

static void put_boolean(cnk_writer *to, cnk_reader *r) {
    const uint8_t value = cnk_read_u8(r);
    if (value > 1) cnk_reader_fail(r);
    cnk_put(to, value ? "true" : "false");
}

static void put_uuid(cnk_schema_output *o, cnk_text bytes) {
    static const size_t groups[] = {4, 2, 2, 2, 6};
    cnk_schema_output_hide(o, bytes);
    for (size_t i = 0, at = 0; i < sizeof groups / sizeof *groups; at += groups[i++]) {
        cnk_write_u8(o->to, i == 0 ? '"' : '-');
        cnk_schema_put_hex(o->to, (cnk_text){bytes.p + at, groups[i]});
    }
    cnk_write_u8(o->to, '"');
}

static void put_bytes(cnk_schema_output *o, const cnk_avro_type *type, cnk_text bytes) {
    if (type->decimal.precision)
        cnk_schema_put_decimal(o->to, bytes, type->decimal.scale);
    else if (type->is_uuid && o->style == CNK_SCHEMA_ALL_TYPES && bytes.p)
        put_uuid(o, bytes);
    else
        cnk_schema_output_bytes(o, bytes);
}

/* False: it needs the form of a record. */
static bool put_variable_decimal(cnk_writer *to, cnk_reader *r) {
    cnk_reader rest = *r;
    const int64_t scale = cnk_read_varint(&rest);
    const cnk_text unscaled = read_sized(&rest);
    if (rest.error || scale != (int32_t)scale || unscaled.len > CNK_SCHEMA_DECIMAL_BYTES_MAX) return false;
    cnk_schema_put_decimal(to, unscaled, (int32_t)scale);
    *r = rest;
    return true;
}

static void put_record(cnk_schema_output *o, const cnk_avro_type *type, bool named, cnk_reader *r) {
    if (type->is_variable_decimal && o->style == CNK_SCHEMA_ALL_TYPES && put_variable_decimal(o->to, r)) return;
    const bool outer = cnk_schema_output_record(o);
    for (size_t i = 0; i < type->names.count; i++) {
        const size_t start = o->to->len;
        if (!cnk_avro_decode_field(o, &type->members[i], r)) return;
        cnk_write_u8(o->to, ',');
        if (!type->members[i].is_dropped) continue;

        o->start -= o->to->len - start; /* the dropped text counts towards the limit, which bounds the work */
        o->to->len = start;
    }
    if (named && !cnk_schema_names_find(&type->names, cnk_text_of(CNK_SCHEMA_BRANCH))) {
        cnk_schema_output_annotation(o, CNK_SCHEMA_BRANCH);
        cnk_schema_output_string(o, cnk_text_of(type->full_name));
        cnk_write_u8(o->to, ',');
    }
    cnk_schema_output_record_end(o, outer);
}

/* Only a field has a place for the name of any branch. Elsewhere the encoder refuses a string or an object with a rival. */
static void name_branch(cnk_schema_output *o, const cnk_avro_member *field, const cnk_avro_member *branch, char first) {
    if (!field) {
        o->has_lost |= first != '"' && first != '{';
        return;
    }
    o->is_annotated = true;
    cnk_put(o->to, ",\"");
    cnk_write_bytes(o->to, field->name.p, field->name.len);
    cnk_put(o->to, CNK_SCHEMA_BRANCH "\":");
    cnk_schema_output_string(o, branch->name);
}

/* `field` has the union as its type; NULL: an array, a map or the schema has. */
static bool put_union(cnk_schema_output *o, const cnk_avro_type *type, const cnk_avro_member *field, cnk_reader *r) {
    const cnk_avro_member *branch = read_member(type, r);
    const size_t start = o->to->len;
    if (!branch) return false;
    if (o->style == CNK_SCHEMA_PLAIN || !cnk_avro_has_choice(type)) return put_value(o, branch->type, r);
    if (!cnk_avro_has_twin(type, branch))
        put_value(o, branch->type, r);
    else if (cnk_schema_output_value(o))
        put_record(o, branch->type, true, r);
    if (r->error || o->to->error) return false;
    const cnk_text json = {(const char *)o->to->data + start, o->to->len - start};
    if (cnk_avro_has_rival(type, branch, json)) name_branch(o, field, branch, json.p[0]);
    return true;
}

bool cnk_avro_decode_field(cnk_schema_output *o, const cnk_avro_member *field, cnk_reader *r) {
    if (field->added) {
        cnk_reader bytes = cnk_reader_of(field->default_bytes.p, field->default_bytes.len);
        return cnk_avro_decode_field(o, field->added, &bytes);
    }

    cnk_schema_output_name(o, field->name, true);
    return field->type->kind == CNK_AVRO_UNION ? put_union(o, field->type, field, r) : put_value(o, field->type, r);
}

/* Returns whether another block follows. A negative count has the block's size behind it. */
static bool put_block(cnk_schema_output *o, const cnk_avro_type *type, cnk_reader *r) {
    const int64_t count = cnk_read_varint(r), size = count < 0 ? cnk_read_varint(r) : 0;
    const uint64_t items = count < 0 ? 0 - (uint64_t)count : (uint64_t)count;
    const uint8_t *start = r->p;
    if (items > CNK_SCHEMA_JSON_VALUES_MAX) return cnk_schema_output_fail(o, CHRONIK_ETOOLARGE);
    for (uint64_t i = 0; i < items; i++) {
        if (type->kind == CNK_AVRO_MAP) {
            const cnk_text key = read_sized(r);
            cnk_schema_output_hide(o, key);
            cnk_schema_output_string(o, key);
            cnk_write_u8(o->to, ':');
        }
        if (!put_value(o, type->items, r)) return false;
        cnk_write_u8(o->to, ',');
    }
    if (count < 0 && r->p - start != size) cnk_reader_fail(r);
    return items > 0;
}

static void put_blocks(cnk_schema_output *o, const cnk_avro_type *type, cnk_reader *r, const char *brackets) {
    cnk_schema_output_open(o, brackets[0]);
    while (put_block(o, type, r)) continue;
    cnk_schema_output_close(o, brackets[1]);
}

static bool put_value(cnk_schema_output *o, const cnk_avro_type *type, cnk_reader *r) {
    const cnk_avro_member *member;
    if (r->error || (type->kind != CNK_AVRO_UNION && !cnk_schema_output_value(o))) return false;
    switch (type->kind) {
    case CNK_AVRO_NULL: cnk_put(o->to, "null"); break;
    case CNK_AVRO_BOOLEAN: put_boolean(o->to, r); break;
    case CNK_AVRO_INT:
    case CNK_AVRO_LONG: put_integer(o, type, r); break;
    case CNK_AVRO_FLOAT: put_float(o->to, type, cnk_read_le32(r)); break;
    case CNK_AVRO_DOUBLE: cnk_schema_put_real(o->to, cnk_read_le64(r), false); break;
    case CNK_AVRO_BYTES: put_bytes(o, type, read_sized(r)); break;
    case CNK_AVRO_FIXED: put_bytes(o, type, read_fixed(r, type->size)); break;
    case CNK_AVRO_STRING: cnk_schema_output_string(o, read_sized(r)); break;
    case CNK_AVRO_RECORD: put_record(o, type, false, r); break;
    case CNK_AVRO_ARRAY: put_blocks(o, type, r, "[]"); break;
    case CNK_AVRO_MAP: put_blocks(o, type, r, "{}"); break;
    case CNK_AVRO_ENUM:
        member = read_member(type, r);
        if (member) cnk_schema_output_name(o, member->name, false);
        break;
    case CNK_AVRO_UNION: return put_union(o, type, NULL, r);
    }
    return true;
}

void cnk_avro_decode(cnk_schema_output *o, const cnk_avro_type *type, bool framed, cnk_reader *data) {
    if (cnk_avro_is_raw(type, framed))
        put_bytes(o, type, read_fixed(data, cnk_reader_left(data)));
    else
        put_value(o, type, data);
    if (data->error || cnk_reader_left(data)) cnk_schema_output_fail(o, CHRONIK_EPROTO);
}
