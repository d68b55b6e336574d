/* Functions on JSON. A list also serves as an array. Of repeated names the first counts, as for fields. */
#include "platform/base/ascii.h"
#include "schemas/decode/connect.h"
#include "search/match/values.h"
#include "sql/engine/arithmetic.h"
#include "sql/engine/call.h"
#include "sql/engine/decimal.h"
#include "sql/engine/keys.h"
#include "sql/engine/nested.h"

enum { AS_JSON, AS_VALUE, AS_TEXT };
static const cnk_text none = {NULL, 0};

static bool next(sql_call *c, sql_members *m) {
    return cnk_sql_members_next(m) && cnk_sql_work(c->budget, 20 + 3 * (m->name.len + m->value.len));
}

static char first_of(cnk_text json) {
    json = cnk_sql_trimmed(json);
    return (char)(json.len ? json.p[0] : '\0');
}

/* ---- finding -------------------------------------------------------------------------------------------------------- */

static int64_t count_of(sql_call *c, cnk_text json) {
    sql_members m;
    int64_t count = 0;
    for (cnk_sql_members_open(&m, json); next(c, &m);) count++;
    return count;
}

/* A negative index counts from the end. */
static cnk_text element_of(sql_call *c, cnk_text json, int64_t index) {
    sql_members m;
    if (first_of(json) != '[') return none;
    if (index < 0) index += count_of(c, json);
    for (cnk_sql_members_open(&m, json); index >= 0 && next(c, &m); index--)
        if (index == 0) return m.value;
    return none;
}

static cnk_text member_of(sql_call *c, cnk_text json, cnk_text name) {
    sql_members m;
    if (first_of(json) != '{') return none;
    for (cnk_sql_members_open(&m, json); next(c, &m);)
        if (cnk_sql_members_at(&m, name, &c->room)) return m.value;
    return none;
}

static size_t bytes_before(cnk_text text, const char *ends) {
    size_t len = 0;
    while (len < text.len && (!text.p[len] || !strchr(ends, text.p[len]))) len++;
    return len;
}

/* Takes .name, ."name", [2] or [#-1] off the path. The first name needs no dot. Returns false if it is none of these. */
static bool follow_step(sql_call *c, cnk_text *path, cnk_text *json) {
    const bool is_index = path->p[0] == '[';
    cnk_text step = cnk_sql_behind(*path, is_index || path->p[0] == '.');
    const bool is_quoted = !is_index && step.len > 0 && step.p[0] == '"', is_closed = is_index || is_quoted;
    int64_t index;
    step = cnk_sql_behind(step, is_quoted);
    const size_t len = bytes_before(step, is_index ? "]" : is_quoted ? "\"" : ".[");
    if (is_closed && len == step.len) return false;
    *path = cnk_sql_behind(step, len + is_closed);
    step.len = len;
    if (!is_index) {
        *json = member_of(c, *json, step);
        return true;
    }
    const bool from_end = len > 0 && step.p[0] == '#';
    if (from_end && len == 1)
        *json = none;
    else if (cnk_sql_integer_read(cnk_sql_behind(step, from_end), &index))
        *json = from_end && index >= 0 ? none : element_of(c, *json, index);
    else
        return false;
    return true;
}

/* Follows a path of SQLite, such as $.items[0].name. */
static cnk_text follow(sql_call *c, cnk_text json, cnk_text whole_path, bool needs_root) {
    char quoted[SQL_QUOTE_BYTES];
    const bool has_root = whole_path.len > 0 && whole_path.p[0] == '$';
    cnk_text path = cnk_sql_behind(whole_path, has_root);
    bool is_path = has_root ? path.len == 0 || path.p[0] == '.' || path.p[0] == '[' : !needs_root && path.len > 0;
    while (is_path && path.len > 0 && cnk_sql_work(c->budget, 20)) is_path = follow_step(c, &path, &json);
    if (!is_path && needs_root)
        cnk_sql_reject(c, "%s is not a path like '$.items[0].name'",
                       cnk_sql_datum_quote(cnk_sql_string(whole_path), quoted));
    return is_path ? json : none;
}

/* digits.c chooses the call's type. */
static void keep_digits(sql_call *c, cnk_text fraction) {
    const bool is_long = c->budget->is_checked && cnk_sql_is_too_long(fraction);
    if (is_long || (c->type == SQL_TYPE_DECIMAL && cnk_sql_has_own_digits(fraction)))
        c->result = cnk_sql_blob(fraction);
}

static void give(sql_call *c, cnk_text json, int form) {
    const char first = first_of(json);
    if (!first) return;
    if (form != AS_JSON && (first == '"' || first == 'n' || (form == AS_VALUE && first != '{' && first != '['))) {
        c->result = cnk_sql_json_unwrap(json, &c->room);
        if (c->result.type == CNK_SQL_REAL) keep_digits(c, cnk_sql_trimmed(json));
        return;
    }
    cnk_sql_json_add_compact(&c->room, json);
    c->result = cnk_sql_room_value(&c->room, form == AS_VALUE ? CNK_SQL_BLOB : CNK_SQL_TEXT);
}

/* `json` lacks the member. Kafka Connect's JsonConverter wraps keys and values as {"schema":…,"payload":…}. */
static void warn_of_envelope(sql_call *c, cnk_text json, cnk_text name) {
    static const char text[] = "A member is missing in JSON, but stands in the payload of Kafka Connect's envelope. "
                               "Write x -> 'payload' ->> 'name'.";
    if (!cnk_search_is_envelope(json.p, (int64_t)json.len) || !cnk_sql_would_warn(c->shared, (uintptr_t)text)) return;

    const cnk_text payload = member_of(c, json, cnk_text_of("payload"));
    if (payload.p && member_of(c, payload, name).p) cnk_sql_warn(c->shared, text);
}

/* A text is a member's name. If no member has it, it is a path. */
static void arrow(sql_call *c) {
    const cnk_text json = cnk_sql_text_at(c, 0), name = cnk_sql_text_at(c, 1);
    const cnk_sql_value key = cnk_sql_value_canonical(c->args[1]);
    cnk_text found = key.type == CNK_SQL_INTEGER ? element_of(c, json, key.integer) : none;
    if (key.type == CNK_SQL_TEXT) found = member_of(c, json, name);
    if (key.type == CNK_SQL_TEXT && !found.p && bytes_before(name, "$.[") < name.len)
        found = follow(c, json, name, false);
    if (key.type == CNK_SQL_TEXT && !found.p) warn_of_envelope(c, json, name);
    give(c, found, c->variant);
}

static cnk_text child_of(sql_call *c, cnk_text json, cnk_text key) {
    int64_t index;
    return first_of(json) == '[' && cnk_sql_integer_read(key, &index) ? element_of(c, json, index)
                                                                      : member_of(c, json, key);
}

static void extract_path(sql_call *c) {
    cnk_text json = cnk_sql_text_at(c, 0);
    for (size_t i = 1; i < c->count; i++) json = child_of(c, json, cnk_sql_text_at(c, i));
    give(c, json, c->variant);
}

/* Follows a path of PostgreSQL, such as {items,0,name}. */
static void arrow_path(sql_call *c) {
    cnk_text json = cnk_sql_text_at(c, 0), path = cnk_sql_trimmed(cnk_sql_text_at(c, 1));
    if (path.len < 2 || path.p[0] != '{' || path.p[path.len - 1] != '}' || bytes_before(path, "\"\\") < path.len) {
        cnk_sql_reject(
            c, "#> and #>> take a path like '{items,0,name}', without quotes inside. Else write x -> 'a' -> 'b'");
        return;
    }
    for (path = (cnk_text){path.p + 1, path.len - 1}; path.len > 1 && cnk_sql_work(c->budget, 20);) {
        const size_t len = bytes_before(path, ",}");
        json = child_of(c, json, cnk_sql_trimmed((cnk_text){path.p, len}));
        path = cnk_sql_behind(path, len + 1);
    }
    give(c, json, c->variant);
}

enum { OF_ARRAY, OF_FIELD, BEFORE_SUBSCRIPT };

/* A field's list may be meant as JSON. PostgreSQL gives NULL unless each dimension has a subscript. */
static void subscript(sql_call *c) {
    const cnk_sql_value key = cnk_sql_value_canonical(c->args[1]);
    if (c->variant && key.type == CNK_SQL_INTEGER && key.integer < 1) cnk_sql_warn(c->shared, SQL_SUBSCRIPT_WARNING);
    if (key.type == CNK_SQL_TEXT) give(c, member_of(c, cnk_sql_text_at(c, 0), key.text), AS_VALUE);
    if (key.type != CNK_SQL_INTEGER || key.integer < 1) return;

    const cnk_text element = element_of(c, cnk_sql_text_at(c, 0), key.integer - 1);
    if (element.len > 0 && element.p[0] == '[' && c->variant != BEFORE_SUBSCRIPT)
        cnk_sql_differs(c->shared, SQL_DIFFERS_DIMENSIONS);
    give(c, element, AS_VALUE);
}

/* Returns the first argument, or its part that the path in the second one names. */
static cnk_text part_of(sql_call *c, size_t path) {
    return path < c->count ? follow(c, cnk_sql_text_at(c, 0), cnk_sql_text_at(c, path), true) : cnk_sql_text_at(c, 0);
}

static void extract(sql_call *c) {
    if (c->count == 2) {
        give(c, part_of(c, 1), AS_VALUE);
        return;
    }
    for (size_t i = 1; i < c->count; i++) {
        cnk_sql_room_put(&c->room, i == 1 ? '[' : ',');
        const cnk_text part = part_of(c, i);
        cnk_sql_json_add_compact(&c->room, part.p ? part : cnk_text_of("null"));
    }
    cnk_sql_room_put(&c->room, ']');
    c->result = cnk_sql_room_value(&c->room, CNK_SQL_BLOB);
}

/* ---- asking --------------------------------------------------------------------------------------------------------- */

static void array_length(sql_call *c) {
    char quoted[SQL_QUOTE_BYTES];
    const cnk_text json = part_of(c, 1);
    if (!json.p) return;

    if (first_of(json) != '[' && c->budget->is_checked)
        cnk_sql_reject(c, "%s is no list, and so has no length. Write CASE WHEN jsonb_typeof(x) = 'array' THEN … END",
                       cnk_sql_datum_quote(cnk_sql_string(json), quoted));
    c->result = cnk_sql_integer(first_of(json) == '[' ? count_of(c, json) : 0);
}

/* Counts the elements of all dimensions. */
static void cardinality(sql_call *c) {
    const cnk_text text = cnk_sql_text_at(c, 0);
    cnk_json json;
    int inside = 0; /* the depth of the outermost open object */
    c->result = cnk_sql_integer(0);
    cnk_json_open(&json, text.p, text.len);
    for (cnk_json_type type; first_of(text) == '[' && (type = cnk_json_next(&json)) > CNK_JSON_END;) {
        if (inside) {
            if ((int)json.depth < inside) inside = 0;
            continue;
        }
        if (type == CNK_JSON_OBJECT) inside = (int)json.depth;
        c->result.integer += type == CNK_JSON_OBJECT || type == CNK_JSON_STRING || type == CNK_JSON_NUMBER ||
                             type == CNK_JSON_TRUE || type == CNK_JSON_FALSE || type == CNK_JSON_NULL;
    }
}

static void doubt_names(sql_call *c) {
    const cnk_text json = cnk_sql_text_at(c, 0);
    c->result = c->args[0];
    if (memchr(json.p, '{', json.len) && cnk_sql_json_add_canonical(&c->room, json))
        cnk_sql_differs(c->shared, SQL_DIFFERS_REPEATED_NAME);
}

static void rank(sql_call *c) {
    cnk_sql_key_add_json(&c->room, cnk_sql_text_at(c, 0), true);
    c->result = cnk_sql_room_value(&c->room, CNK_SQL_BLOB);
}

/* To PostgreSQL an empty array has no dimension. */
static void dimension_length(sql_call *c) {
    const int64_t count = first_of(cnk_sql_text_at(c, 0)) == '[' ? count_of(c, cnk_sql_text_at(c, 0)) : 0;
    if (cnk_sql_integer_at(c, 1) != 1)
        cnk_sql_reject(c, "array_length() takes the dimension 1. For an inner list, write array_length(x[1], 1)");
    if (count > 0) c->result = cnk_sql_integer(count);
}

/* The variant asks for PostgreSQL's names in place of SQLite's. */
static void type_of(sql_call *c) {
    static const char firsts[] = "{[\"tfn";
    static const char *const names[][8] = {
        {"object", "array", "text", "true", "false", "null", "integer", "real"},
        {"object", "array", "string", "boolean", "boolean", "null", "number", "number"}};
    const cnk_text json = part_of(c, 1);
    if (!first_of(json)) return;
    const char *at = strchr(firsts, first_of(json));
    c->result = cnk_sql_string(cnk_text_of(names[c->variant][at                                     ? at - firsts
                                                             : bytes_before(json, ".eE") < json.len ? 7
                                                                                                    : 6]));
}

static void is_valid(sql_call *c) {
    c->result = cnk_sql_integer(c->args[0].type != CNK_SQL_NULL && cnk_sql_json_is_valid(cnk_sql_text_at(c, 0)));
}

static bool is_equal(sql_call *c, cnk_text a, cnk_text b) {
    if (first_of(a) == '"' && !memchr(a.p, '\\', a.len) && !memchr(b.p, '\\', b.len))
        return cnk_text_equal(cnk_sql_trimmed(a), cnk_sql_trimmed(b));
    return cnk_sql_work(c->budget, 200 + 4 * (a.len + b.len)) &&
           cnk_sql_compare(c->shared, SQL_TYPE_JSON, SQL_USE_EQUAL, false, cnk_sql_string(a), cnk_sql_string(b)) == 0;
}

static bool contains(sql_call *c, cnk_text whole, cnk_text part, int depth);

static bool has_member_like(sql_call *c, cnk_text whole, const sql_members *wanted, int depth) {
    sql_members m;
    for (cnk_sql_members_open(&m, whole); next(c, &m);)
        if ((m.type == CNK_JSON_ARRAY || is_equal(c, m.name, wanted->name)) &&
            contains(c, m.value, wanted->value, depth + 1))
            return true;
    return false;
}

static bool contains(sql_call *c, cnk_text whole, cnk_text part, int depth) {
    enum { DEPTH_MAX = 32 };
    const char first = first_of(part);
    sql_members m = {.value = part};
    if (depth > DEPTH_MAX)
        return cnk_sql_reject(c, "@> compares JSON that is nested up to %d times. Pick a part with ->", DEPTH_MAX);
    if (first != '{' && first != '[' && first_of(whole) == '[')
        return depth == 0 && has_member_like(c, whole, &m, depth);
    if (first != '{' && first != '[') return first_of(whole) != '{' && is_equal(c, whole, part);
    for (cnk_sql_members_open(&m, part); first == first_of(whole) && next(c, &m);)
        if (!has_member_like(c, whole, &m, depth)) return false;
    return first == first_of(whole);
}

/* The variant is the place of the whole. */
static void containment(sql_call *c) {
    c->result =
        cnk_sql_integer(contains(c, cnk_sql_text_at(c, (size_t)c->variant), cnk_sql_text_at(c, !c->variant), 0));
}

/* No array contains NULL, as a JSON list does. The variant keeps the result of JSON. */
static void array_containment(sql_call *c) {
    const cnk_text whole = cnk_sql_text_at(c, 0), part = cnk_sql_text_at(c, 1);
    sql_members m;

    c->result = cnk_sql_integer(contains(c, whole, part, 0));
    if (first_of(whole) != '[' || first_of(part) != '[') return;
    if (!c->result.integer && (first_of(cnk_sql_behind(whole, 1)) == '[' || first_of(cnk_sql_behind(part, 1)) == '['))
        cnk_sql_differs(c->shared, SQL_DIFFERS_DIMENSIONS);

    for (cnk_sql_members_open(&m, part); c->result.integer && next(c, &m);) {
        if (m.value.p[0] != 'n') continue;
        c->result.integer = c->variant;
    }
}

static void has_key(sql_call *c) {
    const cnk_text json = cnk_sql_text_at(c, 0), name = cnk_sql_text_at(c, 1);
    if (first_of(json) != '{') cnk_sql_json_add(&c->room, cnk_sql_string(name));
    c->result =
        cnk_sql_integer(first_of(json) == '{' ? member_of(c, json, name).p != NULL
                                              : contains(c, json, cnk_sql_room_value(&c->room, CNK_SQL_TEXT).text, 0));
}

/* ---- making --------------------------------------------------------------------------------------------------------- */

static void compact(sql_call *c) { give(c, cnk_sql_text_at(c, 0), AS_JSON); }

static void quote(sql_call *c) {
    cnk_sql_json_add(&c->room, c->args[0]);
    cnk_sql_give_text(c);
}

static void array(sql_call *c) {
    cnk_sql_room_put(&c->room, '[');
    for (size_t i = 0; i < c->count; i++) {
        if (i > 0) cnk_sql_room_put(&c->room, ',');
        cnk_sql_json_add(&c->room, c->args[i]);
    }
    cnk_sql_room_put(&c->room, ']');
    cnk_sql_give_text(c);
}

static void object(sql_call *c) {
    bool repeats = false;
    if (c->count % 2) cnk_sql_reject(c, "an object takes names and values in pairs: json_object('a', 1, 'b', 2)");
    cnk_sql_room_put(&c->room, '{');
    for (size_t i = 0; i + 1 < c->count; i += 2) {
        if (i > 0) cnk_sql_room_put(&c->room, ',');
        cnk_sql_add_member(c, c->args[i], c->args[i + 1]);
        for (size_t k = 0; k < i; k += 2) repeats |= cnk_sql_value_compare(&c->args[k], &c->args[i]) == 0;
    }
    cnk_sql_room_put(&c->room, '}');

    if (repeats && c->budget->is_checked) cnk_sql_json_keep_last_members(&c->room);
    cnk_sql_give_text(c);
}

static void add_part(sql_call *c, const sql_members *m, cnk_text value) {
    if (c->room.buffer->len > 1) cnk_sql_room_put(&c->room, ',');
    if (m && m->type == CNK_JSON_OBJECT) cnk_sql_room_add(&c->room, m->name);
    if (m && m->type == CNK_JSON_OBJECT) cnk_sql_room_put(&c->room, ':');
    cnk_sql_json_add_compact(&c->room, value);
}

static bool has_name(sql_call *c, cnk_text object, cnk_text name) {
    sql_members m;
    for (cnk_sql_members_open(&m, object); next(c, &m);)
        if (is_equal(c, m.name, name)) return true;
    return false;
}

/* Two objects merge, and the second one's members win. Other values are joined as lists. */
static void merge_texts(sql_call *c, cnk_text a, cnk_text b) {
    const bool are_objects = first_of(a) == '{' && first_of(b) == '{';
    sql_members m;
    cnk_sql_room_put(&c->room, are_objects ? '{' : '[');
    for (int i = 0; i < 2; i++) {
        const cnk_text json = i ? b : a;
        const bool has_parts = are_objects || first_of(json) == '[';
        if (!has_parts) add_part(c, NULL, json);
        for (cnk_sql_members_open(&m, json); has_parts && next(c, &m);)
            if (i || !are_objects || !has_name(c, b, m.name)) add_part(c, &m, m.value);
    }
    cnk_sql_room_put(&c->room, are_objects ? '}' : ']');
    cnk_sql_give_text(c);
}

static void merge(sql_call *c) { merge_texts(c, cnk_sql_text_at(c, 0), cnk_sql_text_at(c, 1)); }

/* The variant is the place of the integer. */
static void append(sql_call *c) {
    char room[CNK_DIGITS_MAX];
    const cnk_text number = cnk_digits(cnk_sql_integer_at(c, (size_t)c->variant), room);
    merge_texts(c, c->variant ? cnk_sql_text_at(c, 0) : number, c->variant ? number : cnk_sql_text_at(c, 1));
}

/* Fields merge if both are objects or lists, of which one may be spelled as a text. Otherwise they are joined as texts. */
static void join_fields(sql_call *c) {
    const sql_reading how = {.from = SQL_TYPE_ANY, .to = SQL_TYPE_TEXT, .cuts = c->shared->is_released};
    cnk_sql_value v[2] = {c->args[0], c->args[1]};
    const bool has_json = cnk_sql_datum_type(v[0]) == SQL_TYPE_JSON || cnk_sql_datum_type(v[1]) == SQL_TYPE_JSON;
    for (size_t i = 0; i < 2; i++)
        if (!cnk_sql_read_or_fail(c->shared, how, (cnk_text){"", 0}, &v[i], &c->shared->keys[i])) return;
    if (has_json && cnk_sql_json_is_container(v[0].text) && cnk_sql_json_is_container(v[1].text)) {
        merge_texts(c, v[0].text, v[1].text);
        c->result.type = CNK_SQL_BLOB;
        return;
    }
    cnk_sql_room_add(&c->room, v[0].text);
    cnk_sql_room_add(&c->room, v[1].text);
    cnk_sql_give_text(c);
}

static void without(sql_call *c) {
    const cnk_text json = cnk_sql_text_at(c, 0);
    sql_members m;
    if (first_of(json) != '{')
        cnk_sql_reject(c, "only an object has a member to leave out. For a list, write json_remove(x, '$[0]')");
    cnk_sql_room_put(&c->room, '{');
    for (cnk_sql_members_open(&m, json); next(c, &m);)
        if (!cnk_sql_members_at(&m, cnk_sql_text_at(c, 1), &c->room)) add_part(c, &m, m.value);
    cnk_sql_room_put(&c->room, '}');
    cnk_sql_give_text(c);
}

static void array_to_string(sql_call *c) {
    sql_members m;
    bool is_first = true;
    for (cnk_sql_members_open(&m, cnk_sql_text_at(c, 0)); next(c, &m);) {
        sql_room scratch = {c->budget, &c->shared->keys[0], false};
        scratch.buffer->len = 0;
        if (m.value.p[0] == 'n') continue;
        if (strchr("tf[", m.value.p[0])) cnk_sql_differs(c->shared, SQL_DIFFERS_JSON_TEXT);
        if (!is_first) cnk_sql_room_add(&c->room, cnk_sql_text_at(c, 1));
        cnk_sql_room_add(&c->room, m.value.p[0] == '"' ? cnk_sql_json_unwrap(m.value, &scratch).text : m.value);
        is_first = false;
    }
    cnk_sql_give_text(c);
}

/* Takes the columns value and type of SQLite's json_each. */
static void item(sql_call *c) {
    const cnk_text type = cnk_sql_text_at(c, 1);
    c->result = cnk_sql_is_among(type, "true false") ? cnk_sql_blob(type) : c->args[0];
    if (cnk_sql_is_among(type, "object array")) c->result = cnk_sql_blob(cnk_sql_text_at(c, 0));
    if (c->result.type == CNK_SQL_REAL && cnk_text_is(type, "integer"))
        cnk_sql_differs(c->shared, SQL_DIFFERS_ROUNDED_PART);

    sql_decimal d;
    if (c->budget->is_checked && cnk_sql_is_inexact(&c->result) && cnk_sql_decimal_of(&c->result, &d))
        cnk_sql_give_decimal(c, d);
}

/* Takes such an item and its type, which is NULL only where an outer join has found no element. */
static void json_item(sql_call *c) {
    if (c->args[1].type != CNK_SQL_NULL) quote(c);
}

enum { FAILS = SQL_CAN_FAIL, NULLS = SQL_TAKES_NULL };
#define ORDER "'{\"a\":[1,\"b\"]}'"

/* clang-format off */
static const sql_function rows[] = {
    {"->", "json, any -> json", arrow, AS_JSON, 0, ORDER " -> 'a'", "[1,\"b\"]", NULL},
    {"->>", "json, any -> text", arrow, AS_TEXT, 0, ORDER " -> 'a' ->> 1", "b", NULL},
    {"#>", "json, text -> json", arrow_path, AS_JSON, FAILS, ORDER " #> '{a,1}'", "\"b\"", NULL},
    {"#>>", "json, text -> text", arrow_path, AS_TEXT, FAILS, ORDER " #>> '{a,1}'", "b", NULL},
    {" subscript", "json, any -> any", subscript, OF_ARRAY, 0, "(ARRAY[7, 8])[1]", "7", NULL},
    {"@>", "json, json -> boolean", containment, 0, FAILS, ORDER " @> '{\"a\":[1]}'", "true", NULL},
    {"<@", "json, json -> boolean", containment, 1, FAILS, "'[1]' <@ '[1,2]'", "true", NULL},
    {"? jsonb_exists", "json, text -> boolean", has_key, 0, 0, "jsonb_exists(" ORDER ", 'a')", "true", NULL},
    {"||", "document, document -> json", merge, 0, 0, "json_object('a', 1, 'b', 1) || '{\"a\":2}'", "{\"b\":1,\"a\":2}", NULL},
    {"||", "json, integer -> json", append, 1, SQL_EXACT_TYPES, "ARRAY[7] || 8", "[7,8]", NULL},
    {"||", "integer, json -> json", append, 0, SQL_EXACT_TYPES, "6 || ARRAY[7]", "[6,7]", NULL},
    {"||", "nested, nested -> any", join_fields, 0, 0, "x || x", "44", NULL},
    {"-", "json, name -> json", without, 0, FAILS, "json_object('a', 1, 'b', 2) - 'a'", "{\"b\":2}", NULL},
    {"json_extract", "json, text, text* -> any", extract, 0, FAILS, "json_extract(" ORDER ", '$.a[0]')", "1", NULL},
    {"json_extract_path jsonb_extract_path", "json, text, text* -> json", extract_path, AS_JSON, 0, "json_extract_path(" ORDER ", 'a', '1')", "\"b\"", NULL},
    {"json_extract_path_text jsonb_extract_path_text", "json, text, text* -> text", extract_path, AS_TEXT, 0, "json_extract_path_text(" ORDER ", 'a', '1')", "b", NULL},
    {"json_extract_string", "text, text -> text", NULL, 0, 0, "json_extract_string('{\"n\":7}', 'n')", "7", "json_extract_string($1+)"},
    {"json_extract_int", "text, text -> integer", NULL, 0, 0, "json_extract_int('{\"n\":\"7\"}', 'n')", "7", "json_extract_int($1+)"},
    {"json_extract_float", "text, text -> float", NULL, 0, 0, "json_extract_float('{\"n\":7}', 'n')", "7.0", "json_extract_float($1+)"},
    {"json_array_length jsonb_array_length", "json, text? -> integer", array_length, 0, FAILS, "json_array_length('[7,8]')", "2", NULL},
    {"cardinality", "json -> integer", cardinality, 0, 0, "cardinality(ARRAY[7, 8])", "2", NULL},
    {"array_length", "json, integer -> integer", dimension_length, 0, FAILS, "array_length(ARRAY[7, 8], 1)", "2", NULL},
    {"json_type", "json, text? -> text", type_of, 0, FAILS, "json_type(" ORDER ", '$.a[0]')", "integer", NULL},
    {"json_typeof jsonb_typeof", "json -> text", type_of, 1, 0, "json_typeof('7')", "number", NULL},
    {"json_valid", "text -> boolean", is_valid, 0, NULLS, "json_valid('{')", "false", NULL},
    {"json", "json -> json", compact, 0, 0, "json('[7, 8]')", "[7,8]", NULL},
    {"to_json to_jsonb", "any -> json", quote, 0, 0, "to_json('a'::text)", "\"a\"", NULL},
    {"json_quote", "any -> json", quote, 0, NULLS, "json_quote(NULL)", "null", NULL},
    {"json_array json_build_array jsonb_build_array", "any* -> json", array, 0, NULLS, "json_array(1, 'b')", "[1,\"b\"]", NULL},
    {"json_object json_build_object jsonb_build_object", "any* -> json", object, 0, FAILS | NULLS, "json_build_object('a', 1)", "{\"a\":1}", NULL},
    {"json_remove", "json, text* -> json", NULL, 0, FAILS, "json_remove(" ORDER ", '$.a[0]')", "{\"a\":[\"b\"]}", "json_remove($1+)"},
    {"array_to_string", "json, text -> text", array_to_string, 0, 0, "array_to_string(ARRAY['a', 'b'], '-')", "a-b", NULL},
    {" value_arrow", "json, any -> any", arrow, AS_VALUE, SQL_INTERNAL, "x ->> 'a'", NULL, NULL},
    {" value_path", "json, text -> any", arrow_path, AS_VALUE, FAILS | SQL_INTERNAL, "x #>> '{a}'", NULL, NULL},
    {" field_subscript", "json, any -> any", subscript, OF_FIELD, SQL_INTERNAL, "items[1]", NULL, NULL},
    {" inner_subscript", "json, any -> any", subscript, BEFORE_SUBSCRIPT, SQL_INTERNAL, "items[1][1]", NULL, NULL},
    {" array_contains", "json, json -> boolean", array_containment, 0, FAILS | SQL_INTERNAL, "items @> ARRAY[1]", NULL, NULL},
    {" view_contains", "json, json -> boolean", array_containment, 1, FAILS | SQL_INTERNAL, "items @> ARRAY[1]", NULL, NULL},
    {" jsonb", "json -> json", doubt_names, 0, SQL_INTERNAL, "x::jsonb", NULL, NULL},
    {" rank", "json -> bytes", rank, 0, FAILS | SQL_INTERNAL, "ORDER BY x::jsonb", NULL, NULL},
    {" item", "text, text -> any", item, 0, SQL_INTERNAL, "unnest(items)", NULL, NULL},
    {" json_item", "any, text -> json", json_item, 0, NULLS | SQL_INTERNAL, "jsonb_array_elements(items)", NULL, NULL},
};
/* clang-format on */

const sql_section cnk_sql_jsons = SQL_SECTION("JSON and lists", rows);
