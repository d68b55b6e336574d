/* Turns JSON into Avro's binary encoding.
 *
 * "@type" in a record, or "FIELD@type" beside a field, names a union's branch. Without these the encoder takes the branch
 * that holds the value exactly as the decoder would write it; if there is none, the one that holds it after rounding, or
 * with defaults. It refuses a value that two branches hold. Only a number within a record takes the first, since the
 * decoder annotates the others (avro_branch.c).
 * A value that fits no branch may name one, as {"BRANCH": value}. In Avro's own JSON encoding, which is `tagged`, all do. */
#include "platform/base/utf8.h"
#include "schemas/schema/avro.h"
#include "schemas/schema/iso_time.h"

enum { TRIAL_STEPS = 4, SCALAR_TEXT_BYTES_MAX = 64, UUID_TEXT_BYTES = 36 };

typedef struct encoder {
    cnk_schema_walk *w;
    cnk_writer *to;
    size_t start;
    bool exact;
    bool in_record;
    bool tagged;     /* it is Avro's own JSON encoding, which has bytes as defaults have them */
    bool in_default; /* defaults know no logical types, and have a character for each byte */
} encoder;

static void write_value(encoder *e, const cnk_avro_type *type, const cnk_json_value *value);

static int64_t take_time(encoder *e, const cnk_avro_time *unit, const cnk_json_value *value) {
    const cnk_schema_time time = cnk_schema_take_time(e->w, value, unit->parts);
    if (!unit->per_second) return time.seconds / CNK_SCHEMA_DAY_SECONDS;
    const int64_t unit_nanos = CNK_SCHEMA_SECOND_NANOS / unit->per_second;
    __extension__ const __int128 count = (__int128)time.seconds * unit->per_second + time.nanos / unit_nanos;
    if (time.nanos % unit_nanos || count != (int64_t)count)
        cnk_schema_fail(e->w, "%s cannot hold this time", unit->name);
    return (int64_t)count;
}

static int64_t take_integer(encoder *e, const cnk_avro_type *type, const cnk_json_value *value) {
    const cnk_avro_time *time = type->time ? type->time : type->debezium_time;
    if (time && value->type != CNK_JSON_NUMBER) return take_time(e, time, value);
    return (int64_t)cnk_schema_take_integer(e->w, value, type->kind == CNK_AVRO_INT ? 32 : 64, true);
}

static void write_latin1(encoder *e, const cnk_json_value *value) {
    cnk_reader r = cnk_reader_of(value->text.p, value->text.len);
    bool valid = value->type == CNK_JSON_STRING;
    while (valid && r.p < r.end) {
        const int32_t c = cnk_utf8_next(&r.p, r.end);
        valid = c <= UINT8_MAX;
        cnk_write_u8(e->to, (uint8_t)c);
    }
    if (!valid && e->tagged) cnk_schema_fail(e->w, "expected a string of the characters U+0000 to U+00FF");
    if (!valid) cnk_schema_fail(e->w, "the field is missing, and its default is invalid");
}

static void write_uuid(encoder *e, cnk_text text) {
    static const size_t groups[] = {8, 4, 4, 4, 12};
    for (size_t i = 0, at = 0; i < sizeof groups / sizeof *groups; at += groups[i++] + 1)
        if ((i > 0 && text.p[at - 1] != '-') || !cnk_schema_read_hex((cnk_text){text.p + at, groups[i]}, e->to))
            cnk_schema_fail(e->w, "expected a UUID");
}

static void write_bytes(encoder *e, const cnk_avro_type *type, const cnk_json_value *value, bool sized) {
    const size_t start = e->to->len;
    if (type->kind == CNK_AVRO_STRING)
        cnk_schema_take_string(e->w, value, e->to);
    else if (e->in_default || e->tagged)
        write_latin1(e, value);
    else if (type->decimal.precision)
        cnk_schema_take_decimal(e->w, value, &type->decimal, type->size, e->to);
    else if (type->is_uuid && value->type == CNK_JSON_STRING && value->text.len == UUID_TEXT_BYTES)
        write_uuid(e, value->text);
    else
        cnk_schema_take_bytes(e->w, value, e->to);
    const size_t len = e->to->len - start;
    if (sized) cnk_schema_insert_varint(e->to, start, 2 * len);
    if (type->kind == CNK_AVRO_FIXED && len != type->size && !e->to->error)
        cnk_schema_fail(e->w, "expected %zu bytes", type->size);
}

static void write_enum(encoder *e, const cnk_avro_type *type, const cnk_json_value *value) {
    const cnk_schema_name *symbol = cnk_schema_names_find(&type->names, value->text);
    if (symbol)
        cnk_write_varint(e->to, (int64_t)symbol->position);
    else
        cnk_schema_fail(e->w, "expected a symbol of %s", type->full_name);
}

static void write_variable_decimal(encoder *e, const cnk_json_value *value) {
    const size_t start = e->to->len;
    const int64_t scale = cnk_schema_take_decimal(e->w, value, NULL, 0, e->to).scale;
    cnk_schema_insert_varint(e->to, start, 2 * (e->to->len - start));
    cnk_schema_insert_varint(e->to, start, (uint64_t)(scale < 0 ? -2 * scale - 1 : 2 * scale));
}

static void write_branch(encoder *e, const cnk_avro_type *type, size_t index, const cnk_json_value *value) {
    cnk_write_varint(e->to, (int64_t)index);
    write_value(e, type->members[index].type, value);
}

static void write_branch_called(encoder *e, const cnk_avro_type *type, const cnk_json_value *name,
                                const cnk_json_value *value) {
    const cnk_schema_name *branch = cnk_schema_names_find(&type->names, name->text);
    if (branch)
        write_branch(e, type, branch->position, value);
    else
        cnk_schema_fail(e->w, "\"%s\" must be the full name of a branch, such as %s", name->name.p,
                        type->names.count ? type->members[type->names.count - 1].name.p : "none");
}

/* Returns the field that a member FIELD@type annotates, if it is a union; otherwise NULL. */
static const cnk_schema_name *annotated_field(const cnk_avro_type *type, cnk_text name) {
    const char *end = strrchr(name.p, '@');
    const cnk_schema_name *field = cnk_schema_names_find(&type->names, (cnk_text){name.p, (size_t)(end - name.p)});
    return field && strcmp(end, CNK_SCHEMA_BRANCH) == 0 && type->members[field->position].type->kind == CNK_AVRO_UNION
               ? field
               : NULL;
}

/* Returns the members FIELD@type by the positions of their fields, for cnk_free. NULL: there are none. */
static const cnk_json_value **read_annotations(encoder *e, const cnk_avro_type *type, const cnk_json_value *object) {
    const cnk_json_value **names = NULL;
    for (const cnk_json_value *v = object->first; (v = cnk_schema_next_annotation(e->w, &type->names, v));
         v = v->next) {
        const cnk_schema_name *field = annotated_field(type, v->name);
        if (field && !names && !(names = cnk_calloc(type->names.count, sizeof *names)))
            cnk_schema_ok(e->w, CHRONIK_ENOMEM);
        else if (e->tagged || (!field && !cnk_text_is(v->name, CNK_SCHEMA_BRANCH)))
            cnk_schema_no_field(e->w, v);
        else if (field)
            names[field->position] = v;
        else if (!cnk_json_is(v, type->full_name))
            cnk_schema_fail(e->w, "\"" CNK_SCHEMA_BRANCH "\" must be %s", type->full_name);
    }
    return names;
}

static void write_record(encoder e, const cnk_avro_type *type, const cnk_json_value *value) {
    const cnk_json_value **given = cnk_schema_names_match(e.w, &type->names, value, NULL);
    const cnk_json_value **branches = given ? read_annotations(&e, type, value) : NULL;
    encoder defaults = {e.w, e.to, e.start, .in_default = true};
    e.in_record = true;
    for (size_t i = 0; given && i < type->names.count && cnk_schema_enter(e.w, type->members[i].name.p); i++) {
        const cnk_avro_member *field = &type->members[i];
        if (given[i] && given[i]->type != CNK_JSON_NULL && branches && branches[i])
            write_branch_called(&e, field->type, branches[i], given[i]);
        else if (given[i])
            write_value(&e, field->type, given[i]);
        else if (field->default_value && !e.exact)
            write_value(&defaults, field->type, field->default_value);
        else
            cnk_schema_fail(e.w, "the field is missing, and has no default");
        cnk_schema_leave(e.w);
    }
    cnk_free(branches);
    cnk_free(given);
}

static void write_block(encoder *e, const cnk_avro_type *type, const cnk_json_value *value) {
    const bool map = type->kind == CNK_AVRO_MAP;
    if (value->type != (map ? CNK_JSON_OBJECT : CNK_JSON_ARRAY))
        cnk_schema_fail(e->w, "expected an %s", map ? "object" : "array");
    if (value->count) cnk_write_varint(e->to, (int64_t)value->count);
    for (const cnk_json_value *v = value->first; v && cnk_schema_enter(e->w, v->name.p); v = v->next) {
        if (map) cnk_write_varint(e->to, (int64_t)v->name.len);
        cnk_write_bytes(e->to, v->name.p, v->name.len);
        write_value(e, type->items, v);
        cnk_schema_leave(e->w);
    }
    cnk_write_u8(e->to, 0);
}

/* Writes the first branch from `i` on that holds the value, and returns its index; the number of branches if none does. */
static size_t try_branches(encoder e, const cnk_avro_type *type, size_t i, const cnk_json_value *value) {
    const size_t start = e.to->len;
    for (e.w->quiet++; i < type->names.count; i++) {
        cnk_schema_step(e.w, TRIAL_STEPS);
        write_branch(&e, type, i, value);
        if (e.w->rc != CHRONIK_EINVAL || e.w->is_final) break;
        e.w->rc = 0;
        e.to->len = start;
    }
    e.w->quiet--;
    return i;
}

/* Returns false if no branch holds the value. */
static bool write_fitting(encoder e, const cnk_avro_type *type, const cnk_json_value *value, bool exact) {
    e.exact = exact;
    const size_t count = type->names.count, first = try_branches(e, type, 0, value), end = e.to->len;
    if (first == count) return false;
    if (e.in_default || e.w->rc || (value->type == CNK_JSON_NUMBER && (e.in_record || !exact))) return true;
    const size_t second = try_branches(e, type, first + 1, value);
    e.to->len = end;
    if (second == count || e.w->rc) return true;
    e.w->is_final = true; /* otherwise a branch of an outer union could take the value */
    cnk_schema_fail(e.w, "the value fits the branches %s and %s; name one, as in {\"%s\": …}",
                    type->members[first].name.p, type->members[second].name.p, type->members[second].name.p);
    return true;
}

/* Returns false unless the value is an object whose one member is named after a branch. */
static bool write_named(encoder *e, const cnk_avro_type *type, const cnk_json_value *value) {
    const cnk_json_value *member = value->type == CNK_JSON_OBJECT && value->count == 1 ? value->first : NULL;
    const cnk_schema_name *branch = member ? cnk_schema_names_find(&type->names, member->name) : NULL;
    if (branch && cnk_schema_enter(e->w, NULL)) {
        write_branch(e, type, branch->position, member);
        cnk_schema_leave(e->w);
    }
    return branch != NULL;
}

static void write_tagged(encoder *e, const cnk_avro_type *type, const cnk_json_value *value) {
    if (!write_named(e, type, value))
        cnk_schema_fail(e->w, "a union needs an object whose one member is named after a branch, such as %s",
                        type->names.count ? type->members[type->names.count - 1].name.p : "none");
}

/* Returns whether "@type" may be a key of a map, or a field of a schema that was moved in. */
static bool may_be_data(encoder *e, const cnk_avro_type *choice) {
    cnk_schema_step(e->w, choice->names.count / 4);
    for (size_t i = 0; i < choice->names.count; i++) {
        const cnk_avro_type *type = choice->members[i].type;
        if (type->kind == CNK_AVRO_MAP || cnk_schema_names_find(&type->names, cnk_text_of(CNK_SCHEMA_BRANCH)))
            return true;
    }
    return false;
}

static void write_union(encoder *e, const cnk_avro_type *type, const cnk_json_value *value) {
    const cnk_schema_name *null = cnk_schema_names_find(&type->names, cnk_text_of("null"));
    const cnk_json_value *name = cnk_json_member(value, CNK_SCHEMA_BRANCH);
    if (null && value->type == CNK_JSON_NULL)
        write_branch(e, type, null->position, value);
    else if (e->tagged)
        write_tagged(e, type, value);
    else if (null && type->names.count == 2)
        write_branch(e, type, 1 - null->position, value);
    else if (name && !may_be_data(e, type))
        write_branch_called(e, type, name, value);
    else if (!write_fitting(*e, type, value, true) && (e->exact || !write_fitting(*e, type, value, false)) &&
             !write_named(e, type, value))
        cnk_schema_fail(e->w, "the value fits no branch of the union");
}

/* Fails unless the bytes from `start` on decode to the number as it is written. */
static void check_exact(encoder *e, const cnk_avro_type *type, cnk_text number, size_t start) {
    char text[SCALAR_TEXT_BYTES_MAX];
    cnk_reader data = cnk_reader_of(e->to->data + start, e->to->len - start);
    cnk_writer decoded;
    cnk_writer_fixed(&decoded, text, sizeof text);
    const cnk_schema_style style = type->is_variable_decimal ? CNK_SCHEMA_ALL_TYPES : CNK_SCHEMA_PLAIN;
    cnk_avro_decode(&(cnk_schema_output){.to = &decoded, .style = style}, type, false, &data);
    cnk_schema_step(e->w, TRIAL_STEPS);
    if (!decoded.error && !cnk_text_equal(number, (cnk_text){text, decoded.len}))
        cnk_schema_fail(e->w, "the number would change");
}

static void write_value(encoder *e, const cnk_avro_type *type, const cnk_json_value *value) {
    const size_t start = e->to->len;
    if (start - e->start > CNK_SCHEMA_JSON_BYTES_MAX)
        cnk_schema_exceed(e->w, CNK_SCHEMA_JSON_BYTES_MAX, "bytes in a record");
    if (!cnk_schema_step(e->w, (value->name.len + value->text.len) / 16)) return;
    switch (type->kind) {
    case CNK_AVRO_NULL:
        if (value->type != CNK_JSON_NULL) cnk_schema_fail(e->w, "expected null");
        break;
    case CNK_AVRO_BOOLEAN: cnk_write_u8(e->to, cnk_schema_take_bool(e->w, value)); break;
    case CNK_AVRO_INT:
    case CNK_AVRO_LONG: cnk_write_varint(e->to, take_integer(e, type, value)); break;
    case CNK_AVRO_FLOAT: cnk_write_le32(e->to, (uint32_t)cnk_schema_take_real(e->w, value, true)); break;
    case CNK_AVRO_DOUBLE: cnk_write_le64(e->to, cnk_schema_take_real(e->w, value, false)); break;
    case CNK_AVRO_BYTES:
    case CNK_AVRO_STRING: write_bytes(e, type, value, true); break;
    case CNK_AVRO_FIXED: write_bytes(e, type, value, false); break;
    case CNK_AVRO_RECORD:
        if (type->is_variable_decimal && value->type == CNK_JSON_NUMBER)
            write_variable_decimal(e, value);
        else
            write_record(*e, type, value);
        break;
    case CNK_AVRO_ENUM: write_enum(e, type, value); break;
    case CNK_AVRO_ARRAY:
    case CNK_AVRO_MAP: write_block(e, type, value); break;
    case CNK_AVRO_UNION: write_union(e, type, value); break;
    }
    if (cnk_schema_ok(e->w, e->to->error) && e->exact && !e->in_default && value->type == CNK_JSON_NUMBER &&
        type->kind != CNK_AVRO_UNION)
        check_exact(e, type, value->text, start);
}

void cnk_avro_encode(cnk_schema_walk *w, const cnk_avro_type *type, bool framed, bool tagged,
                     const cnk_json_value *value, cnk_writer *to) {
    encoder e = {.w = w, .to = to, .start = to->len, .tagged = tagged};
    if (cnk_avro_is_raw(type, framed))
        write_bytes(&e, type, value, false);
    else
        write_value(&e, type, value);
}

void cnk_avro_encode_default(cnk_schema_walk *w, const cnk_avro_member *field, cnk_writer *to) {
    write_value(&(encoder){w, to, to->len, .in_default = true}, field->type, field->default_value);
}
