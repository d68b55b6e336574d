/* In the schema, a struct has "fields". Each has its name in "field", and its logical type in "name". */
#include "schemas/decode/connect.h"

#include "platform/base/assert.h"
#include "platform/base/base64.h"

enum { SCHEMA_BYTES_MAX = 4 << 20, DEPTH_MAX = 64, ARENA_CHUNK_BYTES = 16 << 10 };
enum { BASE64_BYTES_MAX = CNK_SCHEMA_DECIMAL_BYTES_MAX / 3 * 4 };

static bool is_container(cnk_json_type token) { return token == CNK_JSON_OBJECT || token == CNK_JSON_ARRAY; }

/* Reads the rest of a value that has begun with this token. */
static bool skip(cnk_json *json, cnk_json_type token) {
    const unsigned outside = json->depth - is_container(token);

    while (token > CNK_JSON_END && json->depth > outside) token = cnk_json_next(json);
    return token > CNK_JSON_END;
}

static bool int32_of(cnk_text digits, int32_t *ret) {
    uint64_t value;
    if (!cnk_schema_read_integer(digits, 10, 32, true, &value)) return false;

    *ret = (int32_t)value;
    return true;
}

/* ---- the schema ----------------------------------------------------------------------------------------------------- */

static cnk_connect_kind kind_of(cnk_connect_type *type) {
    const cnk_json_value *base = cnk_json_member(type->source, "type"), *name = cnk_json_member(type->source, "name");
    const cnk_json_value *scale = cnk_json_member(cnk_json_member(type->source, "parameters"), "scale");

    type->time = cnk_avro_connect_time(name);
    if (type->time) return CNK_CONNECT_TIME;

    type->has_scale = scale && int32_of(scale->text, &type->scale);
    if (cnk_json_is(name, "org.apache.kafka.connect.data.Decimal")) return CNK_CONNECT_DECIMAL;
    if (cnk_json_is(name, CNK_AVRO_VARIABLE_DECIMAL)) return CNK_CONNECT_VARIABLE_DECIMAL;

    if (cnk_json_is(base, "struct")) return CNK_CONNECT_STRUCT;
    if (cnk_json_is(base, "array")) return CNK_CONNECT_ARRAY;
    return cnk_json_is(base, "map") ? CNK_CONNECT_MAP : CNK_CONNECT_OTHER;
}

static cnk_connect_type *compile(cnk_arena *arena, const cnk_json_value *source, int depth);

/* Links an inner type at *end, and returns the next end. NULL: no memory. */
static cnk_connect_type **add_inner(cnk_arena *arena, cnk_connect_type *outer, cnk_connect_type **end,
                                    const cnk_json_value *source, int depth) {
    if (!end || !(*end = compile(arena, source, depth + 1))) return NULL;

    outer->converts |= (*end)->converts;
    return &(*end)->next;
}

/* `source` may be NULL. Returns NULL without memory. */
static cnk_connect_type *compile(cnk_arena *arena, const cnk_json_value *source, int depth) {
    const cnk_json_value *field = cnk_json_member(source, "field"), *fields = cnk_json_member(source, "fields");
    cnk_connect_type *type = cnk_arena_alloc(arena, sizeof *type);
    if (!type) return NULL;

    *type = (cnk_connect_type){.source = source, .field = field && field->text.p ? field->text : cnk_text_of("")};
    type->kind = depth > DEPTH_MAX ? CNK_CONNECT_OTHER : kind_of(type);
    type->converts = type->kind > CNK_CONNECT_OTHER && type->kind < CNK_CONNECT_STRUCT;

    cnk_connect_type **end = &type->first;
    if (type->kind == CNK_CONNECT_ARRAY) end = add_inner(arena, type, end, cnk_json_member(source, "items"), depth);
    if (type->kind == CNK_CONNECT_MAP) {
        end = add_inner(arena, type, end, cnk_json_member(source, "keys"), depth);
        end = add_inner(arena, type, end, cnk_json_member(source, "values"), depth);
    }
    for (const cnk_json_value *it = type->kind == CNK_CONNECT_STRUCT && fields ? fields->first : NULL; it;
         it = it->next)
        end = add_inner(arena, type, end, it, depth);
    return end ? type : NULL;
}

void cnk_connect_free(cnk_connect *c) {
    if (c->generation) cnk_arena_free(&c->arena);
    c->schema = (cnk_text){0};
    c->root = NULL;
}

/* Removes white space and the word from the text's start. Returns false, and leaves the text, if no such word is there. */
static bool take_word(cnk_text *json, const char *word) {
    const char *p = json->p, *end = p + json->len;
    while (p < end && (*p == ' ' || *p == '\n' || *p == '\r' || *p == '\t')) p++;

    for (; *word; word++, p++)
        if (p == end || *p != *word) return false;

    *json = (cnk_text){p, (size_t)(end - p)};
    return true;
}

bool cnk_search_begins_envelope(cnk_text json) {
    static const char schema[] = "\"schema\"";
    if (!take_word(&json, "{")) return false;

    return take_word(&json, schema) ||
           (take_word(&json, "\"payload\"") && memmem(json.p, json.len, schema, sizeof schema - 1));
}

static bool take_name(cnk_text *rest, const char *before, const char *name) {
    cnk_text text = *rest;
    if (!take_word(&text, before) || !take_word(&text, name) || !take_word(&text, ":")) return false;

    *rest = text;
    return true;
}

static bool take_value(cnk_text *rest, size_t bytes_max) {
    cnk_json json;
    cnk_json_open(&json, rest->p, rest->len < bytes_max ? rest->len : bytes_max);
    if (!skip(&json, cnk_json_next(&json))) return false;

    *rest = (cnk_text){(const char *)json.p, rest->len - (size_t)((const char *)json.p - rest->p)};
    return true;
}

static int take_schema(cnk_connect *c, cnk_text *rest) {
    const cnk_text text = *rest;
    if (c->root && text.len > c->schema.len && memcmp(text.p, c->schema.p, c->schema.len) == 0) {
        *rest = (cnk_text){text.p + c->schema.len, text.len - c->schema.len};
        return 1;
    }
    if (!take_word(&(cnk_text){text.p, text.len}, "{") || !take_value(rest, SCHEMA_BYTES_MAX)) return 0;

    cnk_connect_free(c);
    cnk_arena_init(&c->arena, ARENA_CHUNK_BYTES, 0);
    c->generation++;

    const size_t len = text.len - rest->len;
    const cnk_json_value *schema = NULL;
    char *copy = cnk_arena_alloc(&c->arena, len);
    if (!copy || cnk_json_tree(text.p, len, &c->arena, NULL, &schema)) return CHRONIK_ENOMEM;

    c->schema = (cnk_text){memcpy(copy, text.p, len), len};
    c->root = compile(&c->arena, schema, 0);
    return c->root ? 1 : CHRONIK_ENOMEM;
}

/* JsonConverter writes the schema first. It also reads the other order, which a producer with sorted names writes. */
int cnk_connect_find(cnk_connect *c, cnk_text text) {
    static const char schema[] = "\"schema\"", payload[] = "\"" CNK_CONNECT_PAYLOAD "\"";
    cnk_text rest = text;

    if (take_name(&rest, "{", payload)) {
        c->payload_at = text.len - rest.len;
        return take_value(&rest, rest.len) && take_name(&rest, ",", schema) ? take_schema(c, &rest) : 0;
    }

    const int rc = take_name(&rest, "{", schema) ? take_schema(c, &rest) : 0;
    if (rc <= 0 || !take_name(&rest, ",", payload)) return rc < 0 ? rc : 0;

    c->payload_at = text.len - rest.len;
    return 1;
}

/* ---- the payload ---------------------------------------------------------------------------------------------------- */

typedef struct converter {
    cnk_json json;
    const uint8_t *copied; /* the bytes before this are written */
    cnk_writer *to;
} converter;

static void copy_until(converter *v, const void *end) {
    cnk_write_bytes(v->to, v->copied, (size_t)((const uint8_t *)end - v->copied));
    v->copied = end;
}

/* Replaces the value from `begin` to the reader's place, unless the text is no base64. `scale` may be NULL. An unreadable
 * decimal becomes a text with the cause, since its base64 could pass for a number. */
static void put_decimal(converter *v, const void *begin, cnk_text base64, const int32_t *scale) {
    uint8_t unscaled[BASE64_BYTES_MAX];
    const char *cause = !scale                         ? "\"a decimal without a scale\""
                        : base64.len > sizeof unscaled ? "\"a decimal of over 512 bytes\""
                                                       : NULL;
    size_t len = cause ? 0 : cnk_json_unescape(base64, unscaled);
    const cnk_text text = {(const char *)unscaled, len};
    if (!cause && (len == 0 || !cnk_base64_decode(CNK_BASE64_STANDARD, text, unscaled, &len))) return;

    copy_until(v, begin);
    if (cause)
        cnk_write_bytes(v->to, cause, strlen(cause));
    else
        cnk_schema_put_decimal(v->to, (cnk_text){text.p, len}, *scale);
    v->copied = v->json.p;
}

static void put_time(converter *v, const cnk_avro_time *unit) {
    uint64_t value;
    if (!cnk_schema_read_integer(v->json.text, 10, unit->kind == CNK_AVRO_INT ? 32 : 64, true, &value)) return;

    copy_until(v, v->json.text.p);
    if (cnk_avro_put_time(v->to, unit, (int64_t)value)) v->copied = v->json.p;
}

static bool convert_variable_decimal(converter *v) {
    const uint8_t *begin = v->json.p - 1;
    cnk_text scale = cnk_text_of(""), base64 = scale;
    cnk_json_type token;
    int32_t places;

    while ((token = cnk_json_next(&v->json)) == CNK_JSON_NAME) {
        const cnk_text name = v->json.text;
        token = cnk_json_next(&v->json);
        if (token == CNK_JSON_NUMBER && cnk_text_is(name, "scale")) scale = v->json.text;
        if (token == CNK_JSON_STRING && cnk_text_is(name, "value")) base64 = v->json.text;
        if (!skip(&v->json, token)) return false;
    }

    if (token == CNK_JSON_OBJECT_END) put_decimal(v, begin, base64, int32_of(scale, &places) ? &places : NULL);
    return token == CNK_JSON_OBJECT_END;
}

static bool is_named(const cnk_json *json, const cnk_connect_type *field) {
    uint8_t plain[1024];
    if (!json->escaped || json->text.len > sizeof plain) return cnk_text_equal(json->text, field->field);

    return cnk_text_equal((cnk_text){(const char *)plain, cnk_json_unescape(json->text, plain)}, field->field);
}

/* Members come in the order of the fields, so the search begins behind the last one. */
static const cnk_connect_type *field_of(const cnk_json *json, const cnk_connect_type *type,
                                        const cnk_connect_type *last) {
    if (last && last->next && is_named(json, last->next)) return last->next;

    const cnk_connect_type *field = type->first;
    while (field && !is_named(json, field)) field = field->next;
    return field;
}

static bool convert(converter *v, const cnk_connect_type *type, cnk_json_type token);

static bool convert_members(converter *v, const cnk_connect_type *type) {
    const cnk_connect_type *inner = NULL;
    cnk_json_type token;

    while ((token = cnk_json_next(&v->json)) == CNK_JSON_NAME) {
        inner = type->kind == CNK_CONNECT_MAP ? type->first->next : field_of(&v->json, type, inner);
        if (!convert(v, inner, cnk_json_next(&v->json))) return false;
    }
    return token == CNK_JSON_OBJECT_END;
}

/* The elements have the types from `inner` on, and further ones the last of these. */
static bool convert_elements(converter *v, const cnk_connect_type *inner) {
    for (cnk_json_type token; (token = cnk_json_next(&v->json)) != CNK_JSON_ARRAY_END;) {
        if (!convert(v, inner, token)) return false;
        if (inner->next) inner = inner->next;
    }
    return true;
}

/* A map whose keys are no strings is a list of pairs. */
static bool convert_pairs(converter *v, const cnk_connect_type *map) {
    cnk_connect_type pair = {.kind = CNK_CONNECT_ARRAY, .converts = true, .first = map->first};
    return convert_elements(v, &pair);
}

/* `type` may be NULL. A value of another form than its type's stays as it is. */
static bool convert(converter *v, const cnk_connect_type *type, cnk_json_type token) {
    const cnk_connect_kind kind = type && type->converts ? type->kind : CNK_CONNECT_OTHER;

    if (kind == CNK_CONNECT_TIME && token == CNK_JSON_NUMBER) put_time(v, type->time);
    if (kind == CNK_CONNECT_DECIMAL && token == CNK_JSON_STRING)
        put_decimal(v, v->json.text.p - 1, v->json.text, type->has_scale ? &type->scale : NULL);

    if (token == CNK_JSON_OBJECT && kind == CNK_CONNECT_VARIABLE_DECIMAL) return convert_variable_decimal(v);
    if (token == CNK_JSON_OBJECT && (kind == CNK_CONNECT_STRUCT || kind == CNK_CONNECT_MAP))
        return convert_members(v, type);
    if (token == CNK_JSON_ARRAY && kind == CNK_CONNECT_ARRAY) return convert_elements(v, type->first);
    if (token == CNK_JSON_ARRAY && kind == CNK_CONNECT_MAP) return convert_pairs(v, type);
    return skip(&v->json, token);
}

bool cnk_connect_write(const cnk_connect *c, cnk_text text, cnk_writer *to) {
    CNK_ASSERT(c->payload_at <= text.len);

    converter v = {.copied = (const uint8_t *)text.p, .to = to};
    cnk_json_open(&v.json, text.p + c->payload_at, text.len - c->payload_at);
    if (!convert(&v, c->root, cnk_json_next(&v.json))) return false;

    copy_until(&v, text.p + text.len);
    return true;
}
