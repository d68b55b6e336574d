/* A format is a kind in the high 32 bits, and a detail: the schema's id, or a hash of an object's first name. */
#include "sql/engine/key_formats.h"

#include "platform/base/crc32c.h"

/* A key of 8 bytes may have a schema's id too, so the later kinds decide. */
enum kind { PLAIN = 1, STRING, OBJECT, ENVELOPE, INT, LONG, BYTES, FRAMED };

static const char *const advice[] = {
    [STRING] = "are JSON strings. Write (_decoded_key::json #>> '{}')::text = x",
    [OBJECT] = "are JSON objects. Name a field, as in _decoded_key::json ->> 'id' = x",
    [ENVELOPE] = "are JSON with a schema. Name a field, as in _decoded_key::json -> 'payload' ->> 'id' = x",
    [INT] = "have 4 bytes. For integers, write _key = decode(right(lpad(to_hex(x), 16, '0'), 8), 'hex')",
    [LONG] = ("have 8 bytes. For integers, write _key = decode(lpad(to_hex(x), 16, '0'), 'hex'); for Avro or Protobuf, "
              "_decoded_key = x"),
    [BYTES] = "are binary. Write _key = decode(x, 'hex'); for Avro or Protobuf, _decoded_key = x",
    [FRAMED] = "have a schema id. Write _decoded_key = x; for a record's field, _decoded_key::json ->> 'id' = x"};

static uint64_t format(enum kind kind, uint32_t detail) { return (uint64_t)kind << 32 | detail; }

static uint64_t format_of(cnk_text key, bool is_text) {
    const uint8_t *p = (const uint8_t *)key.p;
    if (key.len == 0) return format(PLAIN, 0);

    if (!is_text || p[0] < ' ') {
        const uint32_t id = key.len > 5 && p[0] == 0 ? cnk_load_be32(p + 1) : 0;
        if (key.len == sizeof(int32_t)) return format(INT, 0);
        if (key.len == sizeof(int64_t)) return format(LONG, id);
        return format(id ? FRAMED : BYTES, id);
    }

    const uint8_t *colon = p[0] == '{' && p[key.len - 1] == '}' ? memchr(p, ':', key.len) : NULL;
    if (!colon) return format(p[0] == '"' && p[key.len - 1] == '"' ? STRING : PLAIN, 0);

    const uint8_t *payload = cnk_text_is((cnk_text){key.p, (size_t)(colon - p)}, "{\"schema\"")
                                 ? memmem(p, key.len, "\"payload\"", strlen("\"payload\""))
                                 : NULL;
    const uint8_t *end = payload ? payload : colon + (colon[1] == ' ');
    return format(payload ? ENVELOPE : OBJECT, cnk_crc32c(0, p, (size_t)(end - p)));
}

void cnk_sql_key_formats_add(sql_key_formats *to, const cnk_sql_value *key) {
    if (key->type == CNK_SQL_NULL) return;

    const uint64_t own = cnk_sql_is_number(key) ? format(PLAIN, 0) : format_of(key->text, key->type == CNK_SQL_TEXT);
    cnk_sql_key_formats_merge(to, (sql_key_formats){own, own});
}

bool cnk_sql_keys_are_encoded(sql_key_formats keys) { return keys.high >> 32 > PLAIN; }

bool cnk_sql_all_keys_are_encoded(sql_key_formats keys) { return keys.low >> 32 > PLAIN; }

bool cnk_sql_key_has_schema(const cnk_sql_value *key) {
    return key->type >= CNK_SQL_TEXT && format_of(key->text, key->type == CNK_SQL_TEXT) >> 32 == FRAMED;
}

static bool has_one_id(sql_key_formats f) { return f.low == f.high && (uint32_t)f.high != 0; }

const char *cnk_sql_key_formats_advice(sql_key_formats keys, sql_key_formats others) {
    const uint64_t a = keys.high, b = others.high;
    if (!cnk_sql_keys_are_encoded(keys) || b == 0 || a == b || ((uint32_t)a && (uint32_t)a == (uint32_t)b)) return NULL;
    if (a >> 32 == LONG && b >> 32 == LONG && !(has_one_id(keys) && has_one_id(others))) return NULL;
    return advice[a >> 32];
}
