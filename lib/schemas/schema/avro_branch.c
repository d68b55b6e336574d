/* Tells whether the JSON of a union's value shows its branch. In doubt it does not, which only costs an annotation. */
#include "schemas/schema/avro.h"

enum { COMPARED_BRANCHES_MAX = 64 }; /* so that a value's cost does not grow with its schema */

static bool have_same_names(const cnk_schema_names *a, const cnk_schema_names *b) {
    if (a->count != b->count) return false;
    for (size_t i = 0; i < a->count; i++)
        if (!cnk_text_equal(a->entries[i].name, b->entries[i].name)) return false;
    return true;
}

bool cnk_avro_has_twin(const cnk_avro_type *choice, const cnk_avro_member *branch) {
    if (branch->type->kind != CNK_AVRO_RECORD) return false;
    if (choice->names.count > COMPARED_BRANCHES_MAX) return true;
    for (const cnk_avro_member *other = choice->members; other < choice->members + choice->names.count; other++)
        if (other != branch && other->type->kind == CNK_AVRO_RECORD &&
            have_same_names(&other->type->names, &branch->type->names))
            return true;
    return false;
}

static bool may_hold_string(const cnk_avro_type *type, cnk_text text) {
    switch (type->kind) {
    case CNK_AVRO_STRING: return true;
    case CNK_AVRO_ENUM: return cnk_schema_names_find(&type->names, text) != NULL;
    case CNK_AVRO_BYTES:
    case CNK_AVRO_FIXED: return !type->decimal.precision && text.len % 4 == 0;
    case CNK_AVRO_FLOAT:
    case CNK_AVRO_DOUBLE: return cnk_schema_name_in(text, "NaN Infinity -Infinity");
    default: return (type->time || type->debezium_time) && text.len > 0 && cnk_schema_digit(text.p[0]) <= 9;
    }
}

static bool is_spelled_alike(cnk_text number, bool single) {
    char text[2 * CNK_SCHEMA_REAL_BYTES];
    cnk_writer spelled;
    double value;
    if (!cnk_schema_read_real(number, &value)) return false;
    cnk_writer_fixed(&spelled, text, sizeof text);
    cnk_schema_put_real(&spelled, cnk_schema_real_bits(value, single), single);
    return cnk_text_equal(number, (cnk_text){text, spelled.len});
}

static bool may_hold_number(const cnk_avro_type *type, cnk_text number) {
    const char *point = memchr(number.p, '.', number.len);
    uint64_t integer;
    switch (type->kind) {
    case CNK_AVRO_INT:
    case CNK_AVRO_LONG:
        return cnk_schema_read_integer(number, 10, type->kind == CNK_AVRO_INT ? 32 : 64, true, &integer);
    case CNK_AVRO_FLOAT:
    case CNK_AVRO_DOUBLE: return is_spelled_alike(number, type->kind == CNK_AVRO_FLOAT);
    case CNK_AVRO_RECORD: return type->is_variable_decimal;
    default: return type->decimal.precision && type->decimal.scale == (point ? number.p + number.len - point - 1 : 0);
    }
}

static bool is_rival(const cnk_avro_member *other, const cnk_avro_member *branch, cnk_text json) {
    const cnk_avro_type *type = other->type;
    if (json.p[0] == '"') return may_hold_string(type, (cnk_text){json.p + 1, json.len - 2});
    if (json.p[0] != '{') return other < branch && may_hold_number(type, json); /* a number takes the first branch */
    return type->kind == CNK_AVRO_MAP || (type->kind == CNK_AVRO_RECORD && branch->type->kind == CNK_AVRO_MAP);
}

bool cnk_avro_has_rival(const cnk_avro_type *choice, const cnk_avro_member *branch, cnk_text json) {
    if (strchr("ntf[", json.p[0])) return false; /* a union has at most one null, boolean and array */
    if (choice->names.count > COMPARED_BRANCHES_MAX && branch->type->kind == CNK_AVRO_RECORD && json.p[0] == '{')
        return cnk_schema_names_find(&choice->names, cnk_text_of("map")) != NULL;
    if (choice->names.count > COMPARED_BRANCHES_MAX) return true;
    for (const cnk_avro_member *other = choice->members; other < choice->members + choice->names.count; other++)
        if (other != branch && is_rival(other, branch, json)) return true;
    return false;
}
