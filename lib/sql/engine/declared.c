/* A table's fields include nested ones. They are apart from the facts, since they decide no name. */
#include "sql/engine/declared.h"

#include "platform/sql_syntax/pg_types.h"
#include "sql/engine/datum.h"
#include "sql/engine/times.h"

enum { FIELDS_MAX = 2000, DEPTH_MAX = 8 }; /* of the sample's members. Others leave as text */

static sql_declared_field **slot_of(sql_declared *d, cnk_text path) {
    sql_declared_field **at = &d->trie;
    for (uint64_t hash = cnk_sql_hash(0, path.p, path.len); *at && !cnk_text_is(path, (*at)->path);
         hash /= SQL_TRIE_WIDTH)
        at = &(*at)->children[hash % SQL_TRIE_WIDTH];
    return at;
}

const sql_declared_field *cnk_sql_declared_field(const sql_table *t, const char *path) {
    return t->declared && path ? *slot_of(t->declared, cnk_text_of(path)) : NULL;
}

sql_declared_field *cnk_sql_declared_add(sql_budget *b, sql_table *t, cnk_text path) {
    sql_declared *d = t->declared;
    if (!cnk_sql_work(b, 100) || memchr(path.p, 0, path.len)) return NULL;

    sql_declared_field **at = slot_of(d, path);
    if (*at || d->field_count == FIELDS_MAX) return *at;

    const char *copy = cnk_sql_pool_text(b, &t->pool, path);
    *at = copy ? cnk_sql_pool_take(b, &t->pool, sizeof **at) : NULL;
    if (!*at) return NULL;

    **at = (sql_declared_field){.path = copy, .next = d->fields};
    d->field_count++;
    return d->fields = *at;
}

void cnk_sql_declared_state(sql_declared_field *field, sql_type type, uint32_t oid) {
    if (!field->type) {
        field->is_uuid = oid == SQL_OID_UUID && (field->is_uuid || !field->stated);
        field->is_narrow = cnk_sql_oid_is_narrow(oid) && (field->is_narrow || !field->stated);
    }
    field->stated |= 1u << type;
}

/* Behind its date, a time without a zone has only digits and separators. */
static bool has_zone(cnk_text time) {
    for (size_t i = sizeof "2026-12-24"; i < time.len; i++)
        if (!strchr("0123456789:., ", time.p[i])) return true;
    return false;
}

static bool has_nanoseconds(cnk_text time) {
    const char *point = memchr(time.p, '.', time.len), *end = time.p + time.len;
    for (const char *p = point ? point + 1 : end; p < end && *p >= '0' && *p <= '9'; p++)
        if (*p != '0' && p - point > 6) return true;
    return false;
}

/* A text that is no time at all becomes a mark. */
bool cnk_sql_suits_guess(sql_type guess, const cnk_sql_value *v) {
    if (v->type != CNK_SQL_TEXT || guess == SQL_TYPE_TEXT) return v->type == CNK_SQL_TEXT || v->type == CNK_SQL_NULL;
    return !has_nanoseconds(v->text) && (guess == SQL_TYPE_TIMESTAMPTZ || !has_zone(v->text));
}

sql_type cnk_sql_kind_of(cnk_sql_value value) {
    const sql_type type = cnk_sql_datum_open(&value);
    sql_spelled_time time;
    if (type == SQL_TYPE_NUMBER) return value.type == CNK_SQL_INTEGER ? SQL_TYPE_INTEGER : SQL_TYPE_DECIMAL;
    if (type != SQL_TYPE_TEXT || !cnk_sql_time_read(value.text, &time)) return type;
    if (has_nanoseconds(value.text)) return SQL_TYPE_ANY;
    return !time.has_clock ? SQL_TYPE_DATE : has_zone(value.text) ? SQL_TYPE_TIMESTAMPTZ : SQL_TYPE_TIMESTAMP;
}

static sql_type kind_of_member(cnk_json_type type, cnk_text text) {
    switch (type) {
    case CNK_JSON_NULL: return SQL_TYPE_NULL;
    case CNK_JSON_STRING: return cnk_sql_kind_of(cnk_sql_string(text));
    case CNK_JSON_NUMBER:
        return cnk_sql_value_of_number(text).type == CNK_SQL_INTEGER ? SQL_TYPE_INTEGER : SQL_TYPE_DECIMAL;
    case CNK_JSON_TRUE:
    case CNK_JSON_FALSE: return SQL_TYPE_BOOLEAN;
    default: return SQL_TYPE_JSON;
    }
}

/* Members inside a list have no path, so they are passed over. */
void cnk_sql_declared_sample(sql_budget *b, sql_table *t, cnk_text value) {
    char path[SQL_NAME_BYTES_MAX + 1];
    size_t begins[DEPTH_MAX + 2] = {0}, open = 1; /* the objects up to this depth have a path */
    cnk_json json;
    cnk_json_open(&json, value.p, value.len);
    for (cnk_json_type type; cnk_sql_work(b, 20) && (type = cnk_json_next(&json)) > CNK_JSON_END;) {
        const size_t depth = (size_t)json.depth;
        if (depth < open && depth > 0) open = depth;
        if (type != CNK_JSON_NAME || depth != open || json.text.len == 0 ||
            begins[depth] + json.text.len >= sizeof path)
            continue;
        const size_t len = begins[depth] + cnk_json_unescape(json.text, (uint8_t *)path + begins[depth]);
        sql_declared_field *field = cnk_sql_declared_add(b, t, (cnk_text){path, len});
        type = cnk_json_next(&json);
        if (field) field->kinds |= 1u << kind_of_member(type, json.text);
        if (type != CNK_JSON_OBJECT || depth > DEPTH_MAX) continue;
        path[len] = '.';
        begins[++open] = len + 1;
    }
}

void cnk_sql_declared_news(sql_budget *b, sql_table *t, cnk_text path, const sql_fact *fact) {
    if (t->watches_star && !t->declared->fills_star && !t->declared->left_out && !(fact && fact->is_shown))
        t->declared->left_out = cnk_sql_pool_text(b, &t->pool, path);
}

sql_type cnk_sql_declared_type(const sql_table *t, size_t column) {
    const sql_declared_field *field = cnk_sql_declared_field(t, t->columns[column].path);
    return field && t->declared->applies ? field->type : SQL_TYPE_NULL;
}

bool cnk_sql_is_declared_uuid(const sql_table *t, size_t column) {
    const sql_declared_field *field = cnk_sql_declared_field(t, t->columns[column].path);
    return field && t->declared->applies && field->is_uuid;
}

static bool is_stated(const sql_declared_field *field) {
    return field->stated > 1u << SQL_TYPE_AMOUNT && !(field->stated & (field->stated - 1));
}

static unsigned sampled_kinds(const sql_declared_field *field) { return field->kinds & ~(1u << SQL_TYPE_NULL); }

/* An amount is a number, a time or an interval. So if its values are texts and no times, they are intervals. */
sql_type cnk_sql_known_type(const sql_declared_field *field) {
    if (!field) return SQL_TYPE_NULL;
    if (field->type) return field->type;
    if (is_stated(field)) return cnk_sql_type_of_kinds(field->stated);

    const bool is_amount = (field->stated & ~(1u << SQL_TYPE_INTERVAL)) == 1u << SQL_TYPE_AMOUNT;
    return is_amount && sampled_kinds(field) == 1u << SQL_TYPE_TEXT ? SQL_TYPE_INTERVAL : SQL_TYPE_NULL;
}

bool cnk_sql_declared_needs_values(const sql_declared *d) {
    for (const sql_declared_field *it = d->fields; it; it = it->next)
        if (it->stated & 1u << SQL_TYPE_AMOUNT) return true;
    return d->applies && !d->is_fixed;
}

unsigned cnk_sql_declared_kinds(const sql_declared_field *field) {
    const sql_type type = cnk_sql_known_type(field);
    return type ? 1u << type : sampled_kinds(field);
}

bool cnk_sql_is_base64(const sql_table *t, size_t column) {
    const sql_declared_field *field = cnk_sql_declared_field(t, t->columns[column].path);
    return field && t->declared->applies && field->stated == 1u << SQL_TYPE_BYTES &&
           cnk_sql_declared_kinds(field) == field->stated;
}

sql_type cnk_sql_suggested_type(const sql_table *t, size_t column) {
    enum { STRINGS = 1 << SQL_TYPE_TEXT | 1 << SQL_TYPE_DATE | 1 << SQL_TYPE_TIMESTAMP | 1 << SQL_TYPE_TIMESTAMPTZ };
    const sql_declared_field *field = cnk_sql_declared_field(t, t->columns[column].path);
    const unsigned kinds = field && !field->type && !field->is_refuted ? cnk_sql_declared_kinds(field) : 0;
    if (!kinds || (kinds == 1 << SQL_TYPE_INTEGER && !(field->is_narrow && t->is_checked))) return SQL_TYPE_NULL;
    if (kinds == 1 << SQL_TYPE_BOOLEAN && !t->declared->is_view) return SQL_TYPE_NULL;
    if (kinds != 1 << SQL_TYPE_INTERVAL && !t->declared->applies) return SQL_TYPE_NULL;

    return cnk_sql_known_type(field) || !(kinds & ~(unsigned)STRINGS) ? cnk_sql_type_of_kinds(kinds) : SQL_TYPE_NULL;
}

void cnk_sql_suggestion_refute(sql_table *t, const sql_column *way) {
    if (way->how.use != SQL_USE_VALUE || way->how.to != cnk_sql_suggested_type(t, way->source)) return;
    if (t->declared->is_fixed && !way->is_guess) return;

    sql_declared_field *field = *slot_of(t->declared, cnk_text_of(way->path));
    field->is_refuted = t->is_refuted = true;
    if (way->is_guess) field->kinds |= 1u << SQL_TYPE_ANY;
}

bool cnk_sql_guessed_type_fail(sql_budget *b, sql_table *t, const sql_column *way) {
    if (cnk_sql_ok(b)) cnk_sql_suggestion_refute(t, way);

    return cnk_sql_fail(b, CHRONIK_EINVAL,
                        "the newest records of %.60s suggest the type %s for \"%.60s\", but it would change an older "
                        "value. Declare the field in the topic's option sql.columns",
                        t->about.topic, cnk_sql_type_name(way->how.to), way->name);
}
